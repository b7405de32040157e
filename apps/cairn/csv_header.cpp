#include "apps/cairn/csv_header.hpp"

#include "apps/cairn/visible_text.hpp"
#include "net/text/json_out.hpp"
#include "net/text/saved_text.hpp"
#include "net/text/scan.hpp"
#include "storage/base/invalid.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <set>
#include <span>

namespace cairn::cli {

namespace {

constexpr std::string_view k_csv_not_utf8 =
    "invalid UTF-8; for a file from Excel on Windows use --encoding windows-1252";

struct sample_row : csv_row {
  std::uint64_t line = 0;
  std::uint64_t next_line = 0;
  bool follows_blank = false;

  [[nodiscard]] std::size_t width() const { return fault.empty() ? fields.size() : 0; }
};
using sample_rows = std::span<const sample_row>;

/// The start of the input as one dialect reads it, without its title and blank rows.
struct csv_sample {
  csv_dialect dialect;
  std::vector<sample_row> rows{};  ///< the first one would be the header
  bool has_title = false;
};

csv_sample sample_of(std::string_view rest, std::uint64_t line, csv_dialect dialect,
                     bool may_have_title) {
  csv_sample sample{dialect};
  bool follows_blank = false;
  while (!rest.empty() && sample.rows.size() <= k_csv_sample_rows) {
    sample_row row;
    row.line = line;
    for (; !rest.empty() && (line == row.line || row.is_open); ++line)
      row.add(net::without_byte_order_mark(net::take_until(rest, "\n")), dialect);
    if (std::exchange(row.is_open, false)) row.fault = "a quote is left open";
    row.next_line = line;
    row.follows_blank = std::exchange(follows_blank, row.is_blank());
    if (follows_blank) continue;
    if (!row.is_blank(1) && std::exchange(may_have_title, false) && row.follows_blank &&
        row.fault.empty()) {
      sample.has_title = !sample.rows.empty();
      sample.rows.clear();
    }
    sample.rows.push_back(std::move(row));
  }
  return sample;
}

std::size_t count_of_width(sample_rows rows, std::size_t width) {
  return static_cast<std::size_t>(std::ranges::count(rows, width, &sample_row::width));
}

/// The number of rows that speak for the sample's delimiter.
std::size_t support_for(const csv_sample& sample) {
  const std::size_t width = sample.rows.front().width();
  return width < 2 ? 0 : count_of_width(sample.rows, width);
}

/// Higher is better: a table whose rows all fit, and else the most rows that do.
std::size_t rank_of(const csv_sample& sample) {
  const std::size_t support = support_for(sample);
  return support > 1 && support == sample.rows.size() ? SIZE_MAX : support;
}

/// True for numbers, amounts, dates and times.
bool is_figure(std::string_view field) {
  const auto is_letter = [](unsigned char c) {
    return std::isalpha(c) != 0 && c != 'e' && c != 'E' && c != 'T' && c != 'Z';
  };
  return field.find_first_of("0123456789") != std::string_view::npos &&
         std::ranges::none_of(field, is_letter);
}

bool is_no_value(std::string_view field) {
  static constexpr std::array<std::string_view, 13> k_words{
      "", "-", "--", "?", ".", "na", "n/a", "#n/a", "nan", "null", "none", "unknown", "tbd"};
  std::string lower(without_spaces(field));
  for (char& c : lower)
    c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return std::ranges::find(k_words, lower) != k_words.end();
}

/// True if the first row has a word above a column that has only figures, and at least `least`.
bool labels_figures(sample_rows rows, std::size_t least) {
  const std::vector<std::string>& labels = rows.front().fields;
  for (std::size_t column = 0; column < labels.size(); ++column) {
    if (is_no_value(labels[column])) continue;
    std::size_t figures = 0;
    std::size_t words = 0;
    for (const sample_row& row : rows.subspan(1)) {
      if (row.width() == labels.size() && !is_no_value(row.fields[column]))
        ++(is_figure(row.fields[column]) ? figures : words);
    }
    if (figures >= least && words == 0) return true;
  }
  return false;
}

error not_the_header(std::uint64_t line, std::string_view why, std::uint64_t likely_line) {
  return invalid(
      "line {}: {}. If there is text above the header, or a header of two rows, choose the "
      "header with --header-line {}",
      line, why, likely_line);
}

/// Refuses a later row that starts a table of its own, unless more rows speak for the `chosen` one.
status check_no_later_header(const csv_sample& sample, const csv_sample& chosen) {
  const sample_rows rows = sample.rows;
  const sample_row& first = rows.front();
  for (std::size_t at = 1; at < rows.size(); ++at) {
    const sample_row& row = rows[at];
    const sample_rows table = rows.subspan(at);
    const bool has_words = std::ranges::none_of(row.fields, is_figure);
    const bool is_apart = at == 1 || row.follows_blank;
    const std::size_t count = count_of_width(table, row.width());
    if (row.width() < 2 || count < 2) continue;
    if (row.width() == first.width()) {
      // One figure is enough if there is a second sign.
      const bool is_odd = row.fields[0].empty() || std::ranges::any_of(first.fields, is_figure);
      if (&sample != &chosen || !is_apart || !has_words || !labels_figures(table, is_odd ? 1 : 2))
        continue;
      auto why = not_the_header(row.line, "this looks like names or units, not values", row.line);
      why.detail += fmt::format(
          ". Or use --header-line {}, which stores this line unless you add --from-line {}",
          first.line, row.next_line);
      return why;
    }
    if (!is_apart && !(has_words && row.width() > first.width())) continue;
    if (count > count_of_width(table, first.width()) &&
        (&sample == &chosen || count > support_for(chosen))) {
      return not_the_header(row.line,
                            fmt::format("the rows from here on have {} fields, but line {} has {}",
                                        row.width(), first.line, first.fields.size()),
                            row.line);
    }
  }
  return {};
}

result<std::vector<std::string>> names_of(sample_rows rows, bool is_chosen_by_user) {
  const sample_row& header = rows.front();
  const sample_rows below = rows.subspan(1);
  const auto full = std::ranges::max_element(below, {}, [](const sample_row& row) {
    return std::ranges::count_if(row.fields, [](const auto& field) { return !field.empty(); });
  });
  const auto refuse = [&](const std::string& why) {
    return is_chosen_by_user || below.empty() ? invalid("line {}: {}", header.line, why)
                                              : not_the_header(header.line, why, full->line);
  };
  if (!header.fault.empty()) return refuse(std::string(header.fault));
  std::vector<std::string> names;
  std::set<std::string_view> seen;
  for (const std::string& field : header.fields) {
    std::string_view name = without_spaces(field);
    // A space in front has kept the quotes from being read as such.
    if (field.starts_with(' ') && name.size() > 1 && name.front() == '"' && name.back() == '"')
      name = name.substr(1, name.size() - 2);
    const auto has_value = [&](const sample_row& row) {
      return row.width() == header.width() && !without_spaces(row.fields[names.size()]).empty();
    };
    if (name.empty() && std::ranges::any_of(below, has_value)) {
      if (!names.empty())
        return refuse(fmt::format("column {} has values but no name", names.size() + 1));
      name = "index";
    }
    if (!name.empty() && !seen.insert(name).second)
      return refuse(fmt::format("the name '{}' is repeated; rename one of the columns",
                                visible_text(name.substr(0, 100))));
    names.emplace_back(name);
  }
  return names;
}

/// One sample for each delimiter that is possible, the most likely first. None: there are no rows.
std::vector<csv_sample> samples_of(std::string_view start, csv_options options) {
  std::string_view rest = net::without_byte_order_mark(start);
  if (rest.size() != start.size()) options.is_windows_1252 = false;  // the mark knows better
  const std::string_view first = rest.substr(rest.starts_with('"') ? 1 : 0);
  const bool has_sep = first.starts_with("sep=") && first.size() > 4 &&
                       first.find_first_not_of("\",;\t\r", 5) == first.find('\n');
  if (has_sep && options.delimiter == 0) options.delimiter = first[4];
  const std::uint64_t line = std::max<std::uint64_t>(options.header_line, has_sep ? 2 : 1);
  for (std::uint64_t i = 1; i < line && !rest.empty(); ++i)
    std::ignore = net::take_until(rest, "\n");
  std::vector<csv_sample> samples;
  for (const char delimiter : options.delimiter != 0 ? std::string{options.delimiter} : ",;\t") {
    const auto read = [&](bool is_spaced) {
      return sample_of(rest, line, {delimiter, is_spaced, options.is_windows_1252},
                       options.header_line == 0);
    };
    csv_sample sample = read(true);
    if (sample.rows.empty()) return {};
    samples.push_back(sample.rows.front().unspaced == 0 ? std::move(sample) : read(false));
  }
  std::ranges::stable_sort(samples, std::greater(), rank_of);
  return samples;
}

}  // namespace

result<csv_header> find_csv_header(std::string_view start, csv_options options) {
  const std::vector<csv_sample> samples = samples_of(start, options);
  const bool is_chosen_by_user = options.header_line != 0;
  if (is_chosen_by_user && (samples.empty() || samples[0].rows[0].line != options.header_line))
    return invalid("line {}: --header-line points to no column names", options.header_line);
  if (samples.empty()) return csv_header();
  const csv_sample& best = samples.front();
  const sample_row& header = best.rows.front();
  for (const sample_row& row : best.rows) {
    if (!std::ranges::all_of(row.fields, net::is_utf8))
      return invalid("line {}: {}", row.line, k_csv_not_utf8);
  }
  if (best.has_title && best.rows.size() == 1)
    return not_the_header(header.line, "this is a header without rows, or a row that is too wide",
                          header.line);
  if (samples.size() > 1 && rank_of(best) > 0 && rank_of(best) == rank_of(samples[1])) {
    const auto name = [](char c) { return c == '\t' ? "tab" : fmt::format("'{}'", c); };
    return invalid("line {}: both {} and {} fit as the delimiter; choose one with --delimiter",
                   header.line, name(best.dialect.delimiter), name(samples[1].dialect.delimiter));
  }
  for (const csv_sample& sample : samples) {
    if (is_chosen_by_user) break;
    if (const auto alone = check_no_later_header(sample, best); !alone) return alone.error();
  }
  auto names = names_of(best.rows, is_chosen_by_user);
  if (!names) return names.error();
  return csv_header{.dialect = best.dialect,
                    .names = std::move(*names),
                    .line = header.line,
                    .next_line = header.next_line,
                    .has_title = best.has_title,
                    .has_rows = best.rows.size() > 1};
}

result<std::string> csv_header::object_of(const csv_row& row) const {
  if (!row.fault.empty()) return invalid("{}", row.fault);
  if (row.fields.size() != names.size()) {
    return invalid("the row has {} field{}, but the header in line {} has {}", row.fields.size(),
                   row.fields.size() == 1 ? "" : "s", line, names.size());
  }
  std::string object = "{";
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (!net::is_utf8(row.fields[i])) return invalid("{}", k_csv_not_utf8);
    if (names[i].empty()) {
      if (without_spaces(row.fields[i]).empty()) continue;
      return invalid("column {} has a value but no name", i + 1);
    }
    if (object.size() > 1) object += ',';
    net::append_json_string(object, names[i]);
    net::append_json_string(object += ':', row.fields[i]);
  }
  object += '}';
  return object;
}

}  // namespace cairn::cli
