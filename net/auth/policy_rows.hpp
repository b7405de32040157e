#pragma once
// The rows of a policy file, in the forms of CSV that spreadsheets and editors write
// (docs/reference/security.md). Thread-safe.
//
// A row never spans lines, and what is skipped cannot be a rule. So no stray quote or misspelt
// first row makes a rule disappear.

#include "storage/base/result.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace cairn::net {

struct policy_row {
  std::size_t line = 0;  ///< from 1
  std::string text;      ///< as written, in UTF-8, without its line end
  /// Without quotes and outer spaces. The first and the last one exist and are not empty.
  std::vector<std::string> cells;
};

/// Leaves out comments, empty rows, `sep=` and the header. Refuses the characters that
/// look_alikes.hpp describes. invalid_argument: "line 3: ...", or the file is not text.
[[nodiscard]] result<std::vector<policy_row>> read_policy_rows(std::string_view file);
/// Likewise for one line in UTF-8, which is no header. None for a comment or an empty row.
[[nodiscard]] result<std::vector<std::string>> read_policy_cells(std::string_view line);

}  // namespace cairn::net
