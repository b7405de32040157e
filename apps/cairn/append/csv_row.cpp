#include "apps/cairn/append/csv_row.hpp"

#include <algorithm>

namespace cairn::cli {

namespace {

/// Moves the text up to the closing quote from `rest` to `field`. False: the line has none.
bool take_quoted(std::string_view& rest, std::string& field) {
  while (true) {
    const std::size_t quote = rest.find('"');
    field += rest.substr(0, quote);
    if (quote == std::string_view::npos) {
      field += '\n';
      return false;
    }
    rest.remove_prefix(quote + 1);
    if (!rest.starts_with('"')) return true;
    field += '"';
    rest.remove_prefix(1);
  }
}

/// True for `"Jaws" (1975)`. Most programs that write tabs do not quote.
bool has_literal_quotes(std::string_view rest) {
  std::string_view field = rest.substr(0, rest.find_first_of("\t\r")).substr(1);
  std::string quoted;
  return take_quoted(field, quoted) && !without_spaces(field).empty();
}

/// Reads the row's last field from `rest`. True: a delimiter follows it.
bool take_field(csv_row& row, std::string_view& rest, char delimiter) {
  const bool is_quoted =
      row.is_open || (rest.starts_with('"') && !(delimiter == '\t' && has_literal_quotes(rest)));
  if (is_quoted) {
    if (!row.is_open) rest.remove_prefix(1);
    row.is_open = !take_quoted(rest, row.fields.back());
    if (row.is_open) return false;
  }
  const std::size_t end = rest.find(delimiter);
  const bool is_last = end == std::string_view::npos;
  const std::string_view text = rest.substr(0, is_last ? rest.find_last_not_of('\r') + 1 : end);
  if (text.contains('\r')) {
    row.fault = R"(a CR outside quotes; if CR ends the rows, convert it: tr '\r' '\n' < FILE)";
  } else if (!is_quoted) {
    row.fields.back() = text;
  } else if (!without_spaces(text).empty()) {
    row.fault = "a quote is left open, or a quote inside a quoted field is not doubled";
  }
  if (!is_last) rest.remove_prefix(end + 1);
  return !is_last && row.fault.empty();
}

}  // namespace

void csv_row::add(std::string_view line, const csv_dialect& dialect) {
  if (!is_open) *this = {.fields = {std::string()}};
  bytes += line.size() + 1;
  std::optional<std::string> converted;
  if (dialect.encoding) {
    converted = dialect.encoding->to_utf8(line);
    if (!converted) {
      fault = "this is not text in the encoding that --encoding names; try another";
      is_open = false;
      return;
    }
    line = *converted;
  }
  while (take_field(*this, line, dialect.delimiter)) {
    if (fields.size() == k_csv_fields_max) {
      fault = "a row has more than 16,384 fields";
      return;
    }
    fields.emplace_back();
    if (line.starts_with(' ')) {
      if (dialect.is_spaced) line.remove_prefix(1);
    } else if (!line.empty() && line.front() != '\r') {
      ++unspaced;
    }
  }
}

bool csv_row::is_blank(std::size_t first) const {
  return fault.empty() &&
         std::all_of(fields.begin() + static_cast<std::ptrdiff_t>(first), fields.end(),
                     [](const std::string& field) { return without_spaces(field).empty(); });
}

std::string_view without_spaces(std::string_view text) {
  for (std::size_t before = 0; before != text.size();) {
    before = text.size();
    for (const std::string_view space : {" ", "\t", "\u00a0"}) {
      if (text.starts_with(space)) text.remove_prefix(space.size());
      if (text.ends_with(space)) text.remove_suffix(space.size());
    }
  }
  return text;
}

}  // namespace cairn::cli
