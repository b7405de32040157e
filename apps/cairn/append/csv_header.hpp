#pragma once
// Finds the delimiter and the names of a CSV file (docs/reference/input.md). A stored record cannot
// be corrected, so a start that can be read in two ways is an error. Pure.

#include "apps/cairn/append/csv_sample.hpp"
#include "storage/base/result.hpp"

#include <cstdint>

namespace cairn::cli {

struct csv_header {
  csv_dialect dialect{};
  /// Valid UTF-8. Empty for a column that is dropped; all others differ. None: an empty file.
  std::vector<std::string> names{};
  std::vector<std::string> fields{};  ///< as the file has them; none: it has no header
  std::uint64_t line = 1;             ///< its first line, from 1
  std::uint64_t next_line = 1;        ///< where the rows start
  bool has_rows = false;
  bool may_be_padded = false;           ///< see csv_sample
  std::vector<std::string> warnings{};  ///< what was skipped or guessed

  /// True if `row` is this header again, as in files that were joined.
  [[nodiscard]] bool is_repeated_by(const csv_row& row) const;
  /// True if `row` has the same names in another order, and they are words.
  [[nodiscard]] bool is_reordered_by(const csv_row& row) const;

  /// The row as a JSON object on one line. invalid_argument: why it does not fit this header.
  [[nodiscard]] result<std::string> object_of(const csv_row& row) const;
};

/// `start` has the first lines of the input. invalid_argument: "line 3: ...". It names only
/// options with which all of `start` can be stored.
[[nodiscard]] result<csv_header> find_csv_header(std::string_view start,
                                                 const csv_options& options);

}  // namespace cairn::cli
