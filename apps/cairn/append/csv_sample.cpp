#include "apps/cairn/append/csv_sample.hpp"

#include "net/text/saved_text.hpp"
#include "net/text/scan.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <optional>
#include <utility>

namespace cairn::cli {

namespace {

constexpr std::string_view k_csv_digits = "0123456789";

/// Gives the header's width to rows that differ from it only in delimiters at their end.
void even_out(csv_sample& sample) {
  const sample_row& header = sample.rows.front();
  const std::size_t width = header.width();
  if (width == 0) return;
  // If the last column can be empty, a row that is too long may have an unquoted delimiter.
  sample.may_be_padded =
      header.is_blank(width - 1) || std::ranges::none_of(sample.rows, [&](const sample_row& row) {
        return row.width() == width && row.is_blank(width - 1);
      });
  for (sample_row& row : sample.rows) {
    if (row.width() > width ? sample.may_be_padded && row.is_blank(width)
                            : header.is_blank(row.width()))
      row.fields.resize(width);
  }
}

csv_sample sample_of(std::string_view rest, std::uint64_t line, const csv_dialect& dialect,
                     bool may_have_title) {
  csv_sample sample{dialect};
  bool follows_blank = false;
  while (!rest.empty() && sample.rows.size() <= k_csv_sample_rows) {
    sample_row row = sample_row::take(rest, line, dialect);
    if (std::exchange(row.is_open, false)) row.fault = "a quote is left open";
    line = row.next_line;
    row.follows_blank = std::exchange(follows_blank, row.is_blank());
    if (follows_blank) continue;
    if (!row.is_blank(1) && std::exchange(may_have_title, false) && row.follows_blank &&
        row.fault.empty()) {
      sample.has_title = !sample.rows.empty();
      sample.rows.clear();
    }
    if (sample.rows.empty() || row.fields != sample.rows.front().fields)
      sample.rows.push_back(std::move(row));
  }
  if (!sample.rows.empty()) even_out(sample);
  return sample;
}

bool is_no_value(std::string_view field) {
  static constexpr std::array<std::string_view, 13> k_words{
      "", "-", "--", "?", ".", "na", "n/a", "#n/a", "nan", "null", "none", "unknown", "tbd"};
  std::string lower(without_spaces(field));
  for (char& c : lower)
    c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return std::ranges::find(k_words, lower) != k_words.end();
}

/// What stands below the first row, without "n/a" and the like.
std::vector<std::string_view> values_in(sample_rows rows, std::size_t column) {
  std::vector<std::string_view> values;
  for (const sample_row& row : rows.subspan(1)) {
    if (row.width() == rows.front().width() && !is_no_value(row.fields[column]))
      values.push_back(without_spaces(row.fields[column]));
  }
  return values;
}

std::optional<double> number_in_field(std::string_view field) {
  double number = 0;
  const auto [end, failure] = std::from_chars(field.begin(), field.end(), number);
  return failure == std::errc() && end == field.end() ? std::optional(number) : std::nullopt;
}

bool is_year(std::string_view field) {
  const auto number = number_in_field(field);
  return field.size() == 4 && number >= 1800 && number <= 2100;
}

/// `text` without any of the `parts`.
std::string without_parts(std::string_view text, std::initializer_list<std::string_view> parts) {
  std::string rest(text);
  for (const std::string_view part : parts) {
    for (auto at = rest.find(part); at != std::string::npos; at = rest.find(part, at))
      rest.erase(at, part.size());
  }
  return rest;
}

/// The kind of an amount, however it shows its sign and its thousands: "€-12.40", "(1,200.00)",
/// "12.40 DR", "1 200,00 Kč". Empty for anything else.
std::string_view kind_of_amount(std::string_view field) {
  constexpr std::size_t k_amount_bytes_max = 64;
  if (field.size() > k_amount_bytes_max) return {};
  const std::string text = without_parts(field, {" ", "\u00a0", "\u202f", "'", "’"});
  const std::size_t first = text.find_first_of(k_csv_digits);
  if (first == std::string::npos) return {};
  const std::size_t end = text.find_last_of(k_csv_digits) + 1;
  const std::string_view number = std::string_view(text).substr(first, end - first);
  if (number.find_first_not_of("0123456789.,") != std::string_view::npos) return {};
  const std::size_t point = number.find_last_of(".,");
  const bool has_cents = point != std::string_view::npos && point + 3 == number.size() &&
                         number.find(number[point]) == point;
  const std::string unit = without_parts(text.substr(0, first) + text.substr(end),
                                         {"-", "+", "−", "–", "(", ")", "CR", "DR", "Cr", "Dr"});
  // Names such as "65+", "(1)", "FY 2024" and "q0.25" are no amounts.
  if (unit.empty()) {
    const bool is_plain = end == text.size() && std::ranges::count(number, '.') < 2 &&
                          std::isalpha(static_cast<unsigned char>(text.front())) == 0;
    return has_cents || is_plain ? "0" : "";
  }
  // U+20A0 to U+20BF are the currency signs, such as that of the euro.
  const bool is_sign = unit == "$" || unit == "£" || unit == "¥" ||
                       (unit.size() == 3 && unit >= "\u20a0" && unit <= "\u20bf");
  constexpr std::size_t k_code_bytes_max = 6;
  return is_sign || (has_cents && unit.size() > 1 && unit.size() <= k_code_bytes_max) ? "$0" : "";
}

/// Equal for values of one kind, such as two numbers, dates or addresses. Empty for a word.
std::string kind_of_value(std::string_view field) {
  if (field.starts_with("{\"")) return "json";
  if (field.contains("://")) return "url";
  if (field.find('.', field.find('@', 1)) != std::string_view::npos) return "mail";
  if (const auto amount = kind_of_amount(field); !amount.empty()) return std::string(amount);
  if (!is_figure(field)) return {};
  std::string marks(number_in_field(field) ? "" : field.substr(field.starts_with('-') ? 1 : 0));
  std::erase_if(marks, [](char c) { return (c >= '0' && c <= '9') || c == '.' || c == ','; });
  return marks + (std::ranges::count(field, '.') > 1 ? "0.0.0" : "0");
}

/// True for "8 Kč" and "-12,40 Kč", although only the second is surely an amount.
bool share_unit(std::string_view one, std::string_view other) {
  const auto unit_of = [](std::string_view field) {
    if (field.find_first_of(k_csv_digits) == std::string_view::npos) return std::string();
    std::string unit(field.substr(field.starts_with('-') ? 1 : 0));
    std::erase_if(unit, [](char c) { return std::string_view("0123456789., ").contains(c); });
    return unit;
  };
  const std::string unit = unit_of(one);
  return !unit.empty() && unit == unit_of(other);
}

/// True for "0,1,2", as pandas names columns, and for "size,10,20,50".
bool numbers_columns(const sample_row& row) {
  if (row.fields.size() == 1) return row.fields[0] == "0";
  std::vector<double> numbers;
  for (const std::string& field : row.fields) {
    if (const auto number = number_in_field(without_spaces(field))) numbers.push_back(*number);
  }
  if (numbers.size() < 2 ||
      std::ranges::adjacent_find(numbers, std::greater_equal()) != numbers.end())
    return false;
  const bool counts = numbers.back() - numbers.front() == static_cast<double>(numbers.size() - 1);
  if (is_figure(row.fields[0])) return counts && row.fields[0] == "0";
  return counts || numbers.size() > 2;
}

}  // namespace

sample_row sample_row::take(std::string_view& rest, std::uint64_t line,
                            const csv_dialect& dialect) {
  sample_row row;
  row.line = line;
  for (; !rest.empty() && (line == row.line || row.is_open); ++line)
    row.add(net::without_byte_order_mark(net::take_until(rest, "\n")), dialect);
  row.next_line = line;
  return row;
}

std::size_t csv_sample::support() const {
  const std::size_t width = rows.front().width();
  return width < 2 ? 0 : count_of_width(rows, width);
}

std::size_t csv_sample::rank() const {
  const std::size_t count = support();
  return count > 1 && count == rows.size() ? SIZE_MAX : count;
}

std::vector<csv_sample> samples_of(std::string_view start, csv_options options) {
  std::string_view rest = net::without_byte_order_mark(start);
  const bool has_mark = rest.size() != start.size();
  if (has_mark) options.encoding.reset();  // the mark knows better
  const std::string_view first = rest.substr(rest.starts_with('"') ? 1 : 0);
  const bool has_sep = first.starts_with("sep=") && first.size() > 4 &&
                       first.find_first_not_of("\",;\t\r", 5) == first.find('\n');
  if (has_sep && options.delimiter == 0) options.delimiter = first[4];
  const std::uint64_t line = std::max<std::uint64_t>(options.header_line, has_sep ? 2 : 1);
  for (std::uint64_t i = 1; i < line && !rest.empty(); ++i)
    std::ignore = net::take_until(rest, "\n");
  std::vector<csv_sample> samples;
  for (const char delimiter : options.delimiter != 0 ? std::string{options.delimiter} : ",;\t|") {
    const auto read = [&](bool is_spaced) {
      return sample_of(rest, line, {delimiter, is_spaced, options.encoding, has_mark},
                       options.header_line == 0 && !options.has_no_header);
    };
    csv_sample sample = read(true);
    if (sample.rows.empty()) return {};
    if (sample.rows.front().unspaced > 0) sample = read(false);
    const std::size_t best = samples.empty() ? 0 : samples.front().rank();
    if (delimiter == '\t' && options.is_named_tsv && sample.rank() >= best) samples.clear();
    // Values often are lists with '|', so it must fit better than the others, or follow a title.
    if (delimiter == '|' && !samples.empty() && sample.rank() <= best &&
        (best > 0 || sample.rows.size() < 2 ||
         !labels_figures(sample_rows(sample.rows).subspan(1), 1)))
      continue;
    samples.push_back(std::move(sample));
    std::ranges::stable_sort(samples, std::greater(), &csv_sample::rank);
  }
  return samples;
}

std::size_t count_of_width(sample_rows rows, std::size_t width) {
  return static_cast<std::size_t>(std::ranges::count(rows, width, &sample_row::width));
}

bool is_figure(std::string_view field) {
  const std::size_t first_digit = field.find_first_of(k_csv_digits);
  if (first_digit == std::string_view::npos) return false;
  for (std::size_t i = 0; i < field.size(); ++i) {
    const auto c = static_cast<unsigned char>(field[i]);
    // In UTF-8, signs such as those of currencies start with 0xc2 or 0xe2.
    const bool is_letter = std::isalpha(c) != 0 || (c > 0xc2 && c != 0xe2);
    if (is_letter && (i < first_digit || (c != 'e' && c != 'E' && c != 'T' && c != 'Z')))
      return false;
  }
  return true;
}

bool labels_figures(sample_rows rows, std::size_t least) {
  for (std::size_t column = 0; column < rows.front().width(); ++column) {
    const std::string& label = rows.front().fields[column];
    if (is_no_value(label) || is_figure(label)) continue;
    const auto values = values_in(rows, column);
    if (values.size() >= least && std::ranges::all_of(values, is_figure)) return true;
  }
  return false;
}

bool recurs_below(sample_rows rows) {
  for (std::size_t column = 0; column < rows.front().width(); ++column) {
    const std::string_view word = without_spaces(rows.front().fields[column]);
    if (!is_figure(word) && std::ranges::count(values_in(rows, column), word) > 0) return true;
  }
  return false;
}

row_look look_of(sample_rows rows) {
  const sample_row& first = rows.front();
  std::size_t alike = 0;
  std::size_t unlike = 0;
  std::size_t odd_figures = 0;  // of the unlike ones: perhaps only written in another way
  for (std::size_t column = 0; column < first.width(); ++column) {
    const std::string_view top = without_spaces(first.fields[column]);
    const auto values = values_in(rows, column);
    if (values.empty() || (is_no_value(top) && (column > 0 || !top.empty()))) continue;
    const std::string kind = kind_of_value(top);
    const auto count = std::ranges::count_if(values, [&](std::string_view value) {
      return is_year(top) ? is_year(value) : kind_of_value(value) == kind || share_unit(top, value);
    });
    if (top.empty() || count * 2 < std::ssize(values)) {
      ++unlike;
      if (is_figure(top) && !is_year(top)) ++odd_figures;
    } else if (!kind.empty()) {
      ++alike;
    }
  }
  if (unlike > 0) {
    const bool may_be_values = alike > unlike || (alike > 0 && odd_figures == unlike);
    return may_be_values && !numbers_columns(first) ? row_look::doubtful : row_look::names;
  }
  if (alike > 0) return numbers_columns(first) ? row_look::doubtful : row_look::values;
  return recurs_below(rows) ? row_look::doubtful : row_look::names;
}

}  // namespace cairn::cli
