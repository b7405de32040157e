#pragma once
// The first rows of a CSV file, and what they suggest about its delimiter and its header. Pure.

#include "apps/cairn/append/csv_row.hpp"

#include <cstdint>
#include <span>

namespace cairn::cli {

/// The header is settled on this many rows below it.
inline constexpr std::size_t k_csv_sample_rows = 100;

/// What the user has decided. Zero: find it out.
struct csv_options {
  char delimiter = 0;
  std::uint64_t header_line = 0;
  std::optional<text_encoding> encoding{};  ///< none: UTF-8
  bool is_named_tsv = false;                ///< a tab wins, unless another delimiter fits better
  bool has_no_header = false;
  std::vector<std::string> columns{};  ///< the names for has_no_header; none: column_1 and so on
  bool renames_columns = false;        ///< those whose name is missing or repeated
};

struct sample_row : csv_row {
  std::uint64_t line = 0;
  std::uint64_t next_line = 0;
  bool follows_blank = false;

  /// Takes the lines of one row from `rest`, which starts at `line`. It may stay open.
  [[nodiscard]] static sample_row take(std::string_view& rest, std::uint64_t line,
                                       const csv_dialect& dialect);
  [[nodiscard]] std::size_t width() const { return fault.empty() ? fields.size() : 0; }
};
/// Never empty, except for count_of_width().
using sample_rows = std::span<const sample_row>;

/// The start of the input as one dialect reads it, without its title, blank rows and repeated
/// headers.
struct csv_sample {
  csv_dialect dialect;
  std::vector<sample_row> rows{};  ///< the first one would be the header
  bool has_title = false;
  bool may_be_padded = false;  ///< empty fields after the last column mean nothing

  /// The number of rows that speak for the delimiter.
  [[nodiscard]] std::size_t support() const;
  /// Higher is better: a table whose rows all fit, and else the most rows that do.
  [[nodiscard]] std::size_t rank() const;
};

/// One sample for each delimiter that is possible, the most likely first. None: there are no rows.
[[nodiscard]] std::vector<csv_sample> samples_of(std::string_view start, csv_options options);

[[nodiscard]] std::size_t count_of_width(sample_rows rows, std::size_t width);

/// True for numbers, amounts, dates and times.
[[nodiscard]] bool is_figure(std::string_view field);

/// True if the first row has a word above a column that has only figures, and at least `least`.
[[nodiscard]] bool labels_figures(sample_rows rows, std::size_t least);

/// True if a word of the first row comes again in its column, which a name rarely does.
[[nodiscard]] bool recurs_below(sample_rows rows);

enum class row_look : std::uint8_t { names, doubtful, values };
/// What the first row seems to hold. `names` also if nothing speaks for either.
[[nodiscard]] row_look look_of(sample_rows rows);

}  // namespace cairn::cli
