#include "apps/cairn/append/csv_header.hpp"

#include "apps/session/visible_text.hpp"
#include "net/text/json_out.hpp"
#include "net/text/scan.hpp"
#include "storage/base/invalid.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace cairn::cli {

namespace {

/// Nothing tells the encodings of Windows apart, except a reader who knows the words.
std::string not_utf8(std::string_view field, const csv_dialect& dialect) {
  if (dialect.has_mark) return "invalid UTF-8";
  constexpr std::size_t k_context_bytes = 15;
  const auto odd = static_cast<std::size_t>(
      std::ranges::find_if(field, [](char c) { return static_cast<unsigned char>(c) >= 0x80; }) -
      field.begin());
  const auto piece = field.substr(odd - std::min(odd, k_context_bytes), 2 * k_context_bytes);
  std::string text =
      "invalid UTF-8. Name the file's encoding, which depends on its language, such as cp932 for "
      "Japanese";
  std::string_view lead = ". The text reads";
  for (const char* const name : {"windows-1250", "windows-1251", "windows-1252"}) {
    const auto encoding = text_encoding::named(name);
    if (const auto read = encoding ? encoding->to_utf8(piece) : std::nullopt)
      text += fmt::format("{} '{}' with --encoding {}", std::exchange(lead, ","),
                          visible_text(*read), name);
  }
  return text;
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
      if (&sample != &chosen || !is_apart || !has_words || !labels_figures(table, is_odd ? 1 : 2) ||
          recurs_below(table))
        continue;
      return invalid("line {}: this looks like names or units, not values", row.line);
    }
    if (!is_apart && !(has_words && row.width() > first.width())) continue;
    if (count > count_of_width(table, first.width()) &&
        (&sample == &chosen || count > chosen.support())) {
      return invalid("line {}: the rows from here on have {} fields, but line {} has {}", row.line,
                     row.width(), first.line, first.fields.size());
    }
  }
  return {};
}

std::string_view name_in(const std::string& field) {
  const std::string_view name = without_spaces(field);
  // A space in front has kept the quotes from being read as such.
  if (field.starts_with(' ') && name.size() > 1 && name.front() == '"' && name.back() == '"')
    return name.substr(1, name.size() - 2);
  return name;
}

/// Fills in `to.names` from `given`, which has a field for each column of the `values`.
status name_columns(const std::vector<std::string>& given, sample_rows values, bool renames,
                    csv_header& to) {
  std::set<std::string> taken;
  for (const std::string& field : given)
    taken.emplace(name_in(field));
  std::set<std::string> seen;
  for (std::size_t i = 0; i < given.size(); ++i) {
    std::string& name = to.names.emplace_back(name_in(given[i]));
    const auto has_value = [&](const sample_row& row) {
      return row.width() == given.size() && !without_spaces(row.fields[i]).empty();
    };
    const bool is_used = !name.empty() || std::ranges::any_of(values, has_value);
    if (!is_used && !renames) continue;
    if (name.empty() && i == 0) name = "index";
    if (!name.empty() && seen.insert(name).second) continue;
    if (!renames && name.empty())
      return invalid("line {}: column {} has values but no name", to.line, i + 1);
    if (!renames)
      return invalid("line {}: the name '{}' is repeated", to.line,
                     visible_text(name.substr(0, 100)));
    name = fmt::format("{}_{}", name.empty() ? "column" : name, i + 1);
    while (!taken.insert(name).second)
      name += '_';
  }
  return {};
}

/// Refuses a first row that is probably not the header, and warns if it only may not be.
status check_first_row(const std::vector<csv_sample>& samples, std::vector<std::string>& warnings) {
  const csv_sample& best = samples.front();
  const std::uint64_t line = best.rows.front().line;
  if (best.has_title && best.rows.size() == 1)
    return invalid("line {}: this is a header without rows, or a row that is too wide", line);
  for (const csv_sample& sample : samples) {
    if (auto alone = check_no_later_header(sample, best); !alone) return alone;
  }
  const row_look look = look_of(best.rows);
  if (look == row_look::values) return invalid("line {}: this looks like values, not names", line);
  // A header may start with '#' too, so only a sentence of four words or more is refused.
  const std::string& start = best.rows.front().fields.front();
  const bool may_be_comment = start.starts_with('#') && best.rows.size() > 1 &&
                              std::ranges::none_of(best.rows[1].fields, is_figure);
  if (may_be_comment && std::ranges::count(start, ' ') > 3)
    return invalid("line {}: this looks like a comment, not names", line);
  if (may_be_comment) {
    warnings.push_back(
        fmt::format("line {} is taken as the header; if it is a comment, use --header-line {}",
                    line, best.rows[1].line));
  } else if (best.has_title) {
    warnings.push_back(
        fmt::format("the header is in line {}; the title above it is skipped", line));
  } else if (look == row_look::doubtful || best.rows.size() == 1) {
    warnings.push_back(fmt::format(
        "line {} is taken as the header, and is not stored; a file without one needs --no-header",
        line));
  }
  return {};
}

/// Its errors give no advice about the header.
result<csv_header> header_of(const std::vector<csv_sample>& samples, const csv_options& options) {
  const bool is_chosen_by_user = options.header_line != 0;
  if (is_chosen_by_user && (samples.empty() || samples[0].rows[0].line != options.header_line))
    return invalid("line {}: --header-line points to no column names", options.header_line);
  if (samples.empty()) return csv_header();
  const csv_sample& best = samples.front();
  const sample_row& first = best.rows.front();
  for (const sample_row& row : best.rows) {
    if (const auto bad = std::ranges::find_if_not(row.fields, net::is_utf8);
        bad != row.fields.end())
      return invalid("line {}: {}", row.line, not_utf8(*bad, best.dialect));
  }
  if (samples.size() > 1 && best.rank() > 0 && best.rank() == samples[1].rank()) {
    const auto name = [](char c) { return c == '\t' ? "tab" : fmt::format("'{}'", c); };
    return invalid("line {}: both {} and {} fit as the delimiter; choose one with --delimiter",
                   first.line, name(best.dialect.delimiter), name(samples[1].dialect.delimiter));
  }
  const sample_rows values = sample_rows(best.rows).subspan(options.has_no_header ? 0 : 1);
  csv_header made{.dialect = best.dialect,
                  .line = first.line,
                  .next_line = options.has_no_header ? first.line : first.next_line,
                  .has_rows = !values.empty(),
                  .may_be_padded = best.may_be_padded};
  if (!is_chosen_by_user && !options.has_no_header) {
    if (auto good = check_first_row(samples, made.warnings); !good) return good.error();
  }
  if (!first.fault.empty()) return invalid("line {}: {}", first.line, first.fault);
  if (!options.has_no_header) made.fields = first.fields;
  std::vector<std::string> given = options.has_no_header ? options.columns : first.fields;
  if (given.empty()) {
    while (given.size() < first.width())
      given.push_back(fmt::format("column_{}", given.size() + 1));
  } else if (given.size() > first.width() || !first.is_blank(given.size())) {
    return invalid("line {}: the row has {} fields, but --columns names {}", first.line,
                   first.width(), given.size());
  }
  if (auto good = name_columns(given, values, options.renames_columns, made); !good)
    return good.error();
  return made;
}

/// True if the row `at` looks like a header, and those above it like no rows of a table.
bool starts_table(sample_rows rows, std::size_t at) {
  const sample_rows table = rows.subspan(at);
  const std::size_t width = table.front().width();
  const auto filled = [](const sample_row& row) {
    return row.fields.size() - static_cast<std::size_t>(std::ranges::count(row.fields, ""));
  };
  if (width < 2 || count_of_width(table, width) <= std::max<std::size_t>(1, table.size() / 2) ||
      filled(table.front()) * 2 < width)
    return false;
  const auto is_remark = [&](const sample_row& row) {
    return filled(row) * 2 <= width || row.fields[0].starts_with('#');
  };
  const sample_row& row = table.front();
  const bool stands_out = (std::ranges::all_of(rows.first(at), is_remark) && !is_remark(row)) ||
                          (row.follows_blank && rows[at - 1].width() != width);
  const bool is_early = row.follows_blank || count_of_width(rows.first(at), width) <= 2;
  if (!stands_out &&
      !(is_early && std::ranges::none_of(row.fields, is_figure) && labels_figures(table, 1)))
    return false;
  return look_of(table) == row_look::names && !labels_figures(rows.first(at), 2);
}

/// Tries options on the start of a file that was refused, and advises those that work.
class csv_adviser {
public:
  csv_adviser(std::string_view start, const csv_options& given) : start_(start), given_(given) {}

  /// Sentences to follow the error, or nothing.
  std::string advice(const std::vector<csv_sample>& samples) {
    const sample_rows rows = samples.front().rows;
    const bool is_open = given_.header_line == 0 && !given_.has_no_header;
    const bool has_later = is_open && offer_later_header(samples);
    if (is_open && !has_later && look_of(rows) != row_look::names) {
      csv_options without = given_;
      without.has_no_header = true;
      if (works(without)) text_ += ". If the file has no header, use --no-header";
    }
    // With the wrong delimiter, anything is a table of one column.
    const bool may_be_first =
        is_open && (rows.front().width() > 1 || (!has_later && obstacle_.empty()));
    if (works(renaming(given_))) {
      text_ += ". To add the column's number to such names, use --rename-columns";
    } else if (const auto flags = may_be_first ? flags_for(rows.front().line) : "";
               !flags.empty()) {
      std::string own = fmt::format(". If line {} has the names, use {}", rows.front().line, flags);
      if (rows.size() > 1 && (has_later || labels_figures(rows.subspan(1), 1))) {
        own += fmt::format(", which stores line {} unless you add --from-line {}", rows[1].line,
                           rows[1].next_line);
      }
      // Of two good headers, the one that loses no row comes first.
      const bool is_comment = rows.front().fields.front().starts_with('#');
      text_.insert(has_later && !is_comment && !flags.ends_with("columns") ? 0 : text_.size(), own);
    }
    return text_.empty() ? obstacle_ : text_;
  }

private:
  static csv_options renaming(csv_options options) {
    options.renames_columns = true;
    return options;
  }

  bool offer_later_header(const std::vector<csv_sample>& samples) {
    for (const csv_sample& sample : samples) {
      std::size_t at = 1;
      while (at < sample.rows.size() && !starts_table(sample.rows, at))
        ++at;
      const std::string flags = at < sample.rows.size() ? flags_for(sample.rows[at].line) : "";
      if (flags.empty()) continue;
      text_ += fmt::format(
          ". If there is text above the header, or a header of two rows, use {}, "
          "which skips the lines above",
          flags);
      return true;
    }
    return false;
  }

  /// Empty: this line cannot be the header.
  std::string flags_for(std::uint64_t line) {
    csv_options options = given_;
    options.header_line = line;
    if (works(options)) return fmt::format("--header-line {}", line);
    return works(renaming(options)) ? fmt::format("--header-line {} --rename-columns", line) : "";
  }

  bool works(const csv_options& options) {
    const auto header = header_of(samples_of(start_, options), options);
    if (!header) return false;
    std::string_view rest = start_;
    std::uint64_t line = 1;
    for (; line < header->next_line; ++line)
      std::ignore = net::take_until(rest, "\n");
    while (!rest.empty()) {
      const sample_row row = sample_row::take(rest, line, header->dialect);
      line = row.next_line;
      if (row.is_open || row.is_blank()) continue;  // `start_` may end inside a row
      const auto object = header->object_of(row);
      if (object) continue;
      if (obstacle_.empty()) {
        obstacle_ = fmt::format(". Correct the file: a table from line {} on fails in line {}: {}",
                                header->line, row.line, object.error().detail);
      }
      return false;
    }
    return true;
  }

  std::string_view start_;
  const csv_options& given_;
  std::string text_;
  std::string obstacle_;  // of the most likely option
};

}  // namespace

result<csv_header> find_csv_header(std::string_view start, const csv_options& options) {
  const std::vector<csv_sample> samples = samples_of(start, options);
  auto header = header_of(samples, options);
  if (header || samples.empty()) return header;
  return invalid("{}{}", header.error().detail, csv_adviser(start, options).advice(samples));
}

bool csv_header::is_repeated_by(const csv_row& row) const {
  return row.fault.empty() && std::ranges::equal(row.fields, fields, {}, name_in, name_in);
}

bool csv_header::is_reordered_by(const csv_row& row) const {
  if (!row.fault.empty() || row.fields.size() != fields.size() ||
      std::ranges::find(fields, row.fields[0]) == fields.end() || row.fields == fields ||
      std::ranges::any_of(fields, is_figure))
    return false;
  using names_set = std::multiset<std::string_view>;
  return names_set(fields.begin(), fields.end()) == names_set(row.fields.begin(), row.fields.end());
}

result<std::string> csv_header::object_of(const csv_row& row) const {
  if (!row.fault.empty()) return invalid("{}", row.fault);
  const std::size_t width = std::min(row.fields.size(), names.size());
  if (row.fields.size() > width
          ? !may_be_padded || !row.is_blank(width)
          : !std::ranges::all_of(std::span(names).subspan(width), &std::string::empty)) {
    return invalid("the row has {} field{}, but {}line {} has {}", row.fields.size(),
                   row.fields.size() == 1 ? "" : "s", fields.empty() ? "" : "the header in ", line,
                   names.size());
  }
  std::string object = "{";
  for (std::size_t i = 0; i < width; ++i) {
    if (!net::is_utf8(row.fields[i])) return invalid("{}", not_utf8(row.fields[i], dialect));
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
