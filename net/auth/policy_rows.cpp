#include "net/auth/policy_rows.hpp"

#include "net/auth/look_alikes.hpp"
#include "net/auth/policy_rule.hpp"
#include "net/text/saved_text.hpp"
#include "net/text/scan.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

#include <algorithm>

namespace cairn::net {

namespace {

using cell_list = std::vector<std::string>;

/// The separator that follows the first cell. Names may contain semicolons, but the kind of a rule
/// cannot. Tabs separate only if nothing else follows them.
char separator_of(std::string_view line, char declared) {
  bool quoted = false;
  bool after_tab = false;
  for (const char c : trimmed(line)) {
    if (!quoted && c != '\t' && (c == ',' || c == ';' || c == declared)) return c;
    if (after_tab && c != ' ' && c != '\t') return '\t';
    if (c == '"') quoted = !quoted;
    if (c == '\t' && !quoted) after_tab = true;
  }
  return ',';
}

/// Splits as RFC 4180 does, but allows spaces around quotes, and counts a run of tabs as one
/// separator. Replaces the quotes that it has understood with spaces in `line`.
result<cell_list> split_cells(std::string& line, char separator) {
  cell_list cells;
  for (std::size_t at = 0; (at = line.find_first_not_of(" \t", at)) != std::string::npos;) {
    std::string cell;
    const bool quoted = line[at] == '"';
    for (bool open = quoted; open;) {
      const auto close = line.find('"', at + 1);
      if (close == std::string::npos)
        return invalid("a quote (U+0022) is not closed; a cell cannot have line breaks");
      cell.append(line, at + 1, close - at - 1);
      line[at] = line[close] = ' ';
      at = close + 1;
      open = line[at] == '"';
      if (open) cell += '"';
    }
    const auto end = std::min(line.find(separator, at), line.size());
    const auto rest = trimmed(std::string_view(line).substr(at, end - at));
    if (quoted && !rest.empty()) return invalid("text follows a closing quote (U+0022)");
    if (const auto text = quoted ? trimmed(cell) : rest; !text.empty() || !cells.empty())
      cells.emplace_back(text);
    at = end + 1;
  }
  // A spreadsheet that expects the other separator keeps the line in one cell, and pads it. Only
  // the policy can tell whether the semicolon at the end of a `g` or `r` row belongs to the name.
  const char* const padding = separator != ','                    ? ", \t"
                              : !cells.empty() && cells[0] == "p" ? "; \t"
                                                                  : "";
  while (!cells.empty() && cells.back().erase(cells.back().find_last_not_of(padding) + 1).empty())
    cells.pop_back();
  return cells;
}

/// None for a comment or an empty row.
result<cell_list> cells_of(std::string_view written, char declared) {
  for (std::string line(written);;) {
    const std::size_t size = line.size();
    auto cells = trimmed(line).starts_with('#') ? cell_list{"#"}
                                                : split_cells(line, separator_of(line, declared));
    if (!cells) return cells;
    if (!cells->empty() && cells->front().starts_with('#')) {
      if (auto checked = check_comment_characters(line); !checked) return checked.error();
      return cell_list{};
    }
    if (auto checked = check_rule_characters(line); !checked) return checked.error();
    // As part of an id, a comment would silently undo a revocation.
    if (written.contains(" #")) return invalid("a comment needs a line of its own");
    // A whole line that was pasted into one cell.
    if (cells->size() != 1 || cells->front().size() == size) return cells;
    line = cells->front();
  }
}

/// The separator that a line such as `sep=;` declares, or 0.
char declared_by(std::string_view line) {
  if (line.starts_with('"')) line.remove_prefix(1);
  const bool declares = line.size() >= 5 && iequals(line.substr(0, 4), "sep=") &&
                        std::string_view(",;\t|").contains(line[4]) &&
                        line.find_first_not_of("\",;\t ", 5) == std::string_view::npos;
  return declares ? line[4] : '\0';
}

std::string letters_of(std::string_view cell) {
  std::string letters;
  for (const char c : cell) {
    if (c >= 'a' && c <= 'z') letters += c;
    if (c >= 'A' && c <= 'Z') letters += static_cast<char>(c - 'A' + 'a');
  }
  return letters;
}

/// Columns may have any names. `g` and `r` rows are too short for a header, and a `p` row gives
/// itself away by its kind, its action or its effect, even if two of them are misspelt.
bool is_header(const cell_list& cells) {
  if (cells.size() < 4 || std::ranges::count(cells, "") > 0) return false;
  const auto action_column = letters_of(cells[3]);
  const bool may_name_kind = action_column == "action" || action_column == "act";
  return std::ranges::none_of(cells, [&](const std::string& cell) {
    const auto word = letters_of(cell);
    return word == "deny" || word == "allow" || parse_action(word).ok() ||
           (!may_name_kind && (word == "p" || word == "g" || word == "r"));
  });
}

}  // namespace

result<std::vector<std::string>> read_policy_cells(std::string_view line) {
  line.remove_suffix(line.size() - (line.find_last_not_of("\r\n") + 1));
  if (line.find_first_of("\r\n") != std::string_view::npos)
    return invalid("expected one rule, without a line break");
  return cells_of(without_byte_order_mark(line), ',');
}

result<std::vector<policy_row>> read_policy_rows(std::string_view file) {
  const auto decoded = decode_saved_text(file);
  if (!decoded) return decoded.error();
  std::string_view text = *decoded;
  text.remove_suffix(text.size() - (text.find_last_not_of("\r\n") + 1));
  // Editors disagree about a lone CR in a file with LF, so there it is refused as a character.
  const char* const line_end = text.contains('\n') ? "\n" : "\r";
  std::vector<policy_row> rows;
  cell_list header;
  char declared = ',';
  for (std::size_t line = 1; !text.empty(); ++line) {
    // On any line, because files may have been joined.
    auto one = without_byte_order_mark(take_until(text, line_end));
    one.remove_suffix(one.size() - (one.find_last_not_of('\r') + 1));
    if (const char separator = declared_by(one); separator != '\0') {
      declared = separator;
      continue;
    }
    auto cells = cells_of(one, declared);
    if (!cells) return invalid("line {}: {}", line, cells.error().detail);
    if (rows.empty() && header.empty() && is_header(*cells)) header = *cells;
    if (cells->empty() || *cells == header) continue;
    CAIRN_CHECK(!cells->front().empty() && !cells->back().empty(), "line {} is not trimmed", line);
    rows.push_back({line, std::string(one), *std::move(cells)});
  }
  return rows;
}

}  // namespace cairn::net
