#include "proto/record_filter.hpp"

#include "proto/json_tokens.hpp"
#include "storage/base/text.hpp"

#include <bit>
#include <cstring>
#include <fmt/format.h>

namespace cairn::proto {
namespace {

using filter_part = record_filter::part;
using filter_test = record_filter::test;

/// One for each name, each `[]`, and a star.
constexpr std::size_t k_name_ends_max = 2 * record_filter::k_path_names_max + 1;

error malformed_condition(std::string_view why) {
  return {
      errc::invalid_argument,
      fmt::format("{}; expected key=TEXT, header.NAME=TEXT, value=TEXT or value.PATH=TEXT, also "
                  "with != (is not), ^= (starts with) or *= (contains)",
                  why)};
}

/// The numbers in `set` for which `holds` is true.
template <class Predicate>
std::uint32_t subset_where(std::uint32_t set, Predicate holds) {
  std::uint32_t subset = 0;
  for (; set != 0; set &= set - 1) {
    const auto number = static_cast<unsigned>(std::countr_zero(set));
    if (holds(number)) subset |= 1U << number;
  }
  return subset;
}

/// memmem() first builds a table, which costs more than searching a small record. So this looks
/// for three of the bytes, at 16 places at a time, and searches only if they are there.
bool has_substring(std::string_view text, std::string_view wanted) {
  using lanes = signed char __attribute__((vector_size(16)));
  if (wanted.empty()) return true;
  if (text.size() < wanted.size()) return false;
  const std::size_t last = wanted.size() - 1;
  if (const std::size_t places = text.size() - last; places >= sizeof(lanes)) {
    const auto have_byte = [&](std::size_t place, std::size_t byte) -> lanes {
      lanes loaded;
      std::memcpy(&loaded, text.data() + place + byte, sizeof loaded);
      return loaded == static_cast<signed char>(wanted[byte]);
    };
    lanes seen{};
    for (std::size_t next = 0; next < places; next += sizeof(lanes)) {
      const std::size_t place = std::min(next, places - sizeof(lanes));
      seen |= have_byte(place, 0) & have_byte(place, last - last / 3) & have_byte(place, last);
    }
    const auto halves = std::bit_cast<std::array<std::uint64_t, 2>>(seen);
    if ((halves[0] | halves[1]) == 0) return false;
  }
  // find() may take quadratic time, so it gets only small texts.
  if (text.size() <= 256) return text.contains(wanted);
  return ::memmem(text.data(), text.size(), wanted.data(), wanted.size()) != nullptr;
}

/// Resolves the escapes of a JSON string, at least in its first `bytes_min`. May use `buffer`.
std::string_view comparable_text(std::string_view escaped, std::string& buffer,
                                 std::size_t bytes_min = record_filter::k_bytes_max) {
  if (!escaped.contains('\\')) return escaped;
  buffer = unescaped_json(escaped, bytes_min);
  return buffer;
}

/// Sets `name_ends` and `clue`. A name prefers to end at the next dot, so a plain path wins, and a
/// member that is called `tags[]` or `a*` wins over the signs.
status index_path(record_filter::condition& c) {
  const std::string_view path = c.name;
  std::size_t names = 0;
  std::size_t arrays = 0;
  for (std::size_t begin = 0; begin <= path.size(); ++names) {
    std::string_view name = path.substr(begin, path.find('.', begin) - begin);
    if (name.empty() && begin != 0) return malformed_condition("a name is empty");
    const std::size_t end = begin + name.size();
    const auto may_end = [&] {
      if (begin != 0) c.name_ends.push_back(static_cast<std::uint16_t>(begin + name.size()));
    };
    may_end();
    if (end == path.size() && c.how == filter_test::contains) {
      name.remove_suffix(1);
      may_end();
    }
    for (; name.ends_with("[]"); ++arrays) {
      name.remove_suffix(2);
      may_end();
    }
    if (begin == 0 && !name.empty()) return malformed_condition("unknown field");
    if (name.size() >= c.clue.size()) c.clue = name;
    begin = end + 1;
  }
  if (std::max(names - 1, arrays) <= record_filter::k_path_names_max) return {};
  return error{errc::invalid_argument, fmt::format("a path may have at most {0} names and {0} []",
                                                   record_filter::k_path_names_max)};
}

result<record_filter::condition> parse_condition(std::string_view text) {
  const std::size_t equals = text.find('=');
  if (equals == std::string_view::npos) return malformed_condition("it has no '='");
  std::string_view field = text.substr(0, equals);
  // As a part of the name, these would match nothing.
  if (field.ends_with('<') || field.ends_with('>') || field.ends_with('~'))
    return malformed_condition("ranges and patterns are not supported");
  record_filter::condition parsed;
  parsed.text = text.substr(equals + 1);
  if (field.ends_with('*')) {
    parsed.how = filter_test::contains;
  } else if (field.ends_with('^') || field.ends_with('!')) {
    parsed.how = field.ends_with('^') ? filter_test::starts : filter_test::differs;
    field.remove_suffix(1);
  }
  const auto take = [&](std::string_view word) {
    if (field.starts_with(word)) parsed.name = field.substr(word.size());
    return field.starts_with(word);
  };
  if (take("header.")) {
    parsed.of = filter_part::header;
    if (parsed.name.empty()) return malformed_condition("a name is empty");
  } else if (take("value")) {
    parsed.of = parsed.plain_name().empty() ? filter_part::value : filter_part::path;
    if (auto good = parsed.of == filter_part::path ? index_path(parsed) : status(); !good)
      return good.error();
  } else if (!take("key") || !parsed.plain_name().empty()) {
    return malformed_condition("unknown field");
  }
  return parsed;
}

/// The number of the name_end that this member leads to from `at`; beyond all, if there is none.
std::size_t rank_of_member(const record_filter::condition& c, std::size_t at,
                           std::string_view name) {
  const std::size_t end = at + 1 + name.size();
  for (std::size_t rank = 0; rank < c.name_ends.size(); ++rank) {
    if (c.name_ends[rank] != end) continue;
    const bool is_named = c.name[at] == '.' && !name.empty() &&
                          std::string_view(c.name.data() + at + 1, name.size()) == name;
    return is_named ? rank : k_name_ends_max;
  }
  return k_name_ends_max;
}

/// True if the path goes on with `[]`, or as in jq with `.[]`, and that is not the start of a name.
bool starts_with_array(const record_filter::condition& c, std::size_t at) {
  std::string_view step = c.plain_name().substr(std::min(at, c.plain_name().size()));
  if (step.starts_with('.')) step.remove_prefix(1);
  step = step.substr(0, step.find('.'));
  while (step.starts_with("[][]"))
    step.remove_prefix(2);
  return step == "[]";
}

}  // namespace

/// What a record, or a part of it, has of the fields of conditions.
struct alignas(8) record_filter::finding {  // so that it is returned in registers
  condition_set found = 0;
  condition_set hits = 0;
  condition_set starred = 0;  ///< the field's name has the star of `*=`

  void add(const finding& other, condition_set only = ~0U) {
    found |= other.found & only;
    hits |= other.hits & only;
    starred |= other.starred & only;
  }

  void add_field(unsigned number, const condition& c, std::string_view field, bool has_star) {
    const bool is_hit = c.how == test::starts                  ? field.starts_with(c.text)
                        : c.how == test::contains && !has_star ? has_substring(field, c.text)
                                                               : field == c.text;
    add({~0U, is_hit ? ~0U : 0, has_star ? ~0U : 0}, 1U << number);
  }

  void add_headers(unsigned number, const condition& c, const record_view& record, bool has_star) {
    for (const header_view& header : record.headers) {
      if (!header.is_null && iequals(header.name, has_star ? c.name : c.plain_name()))
        add_field(number, c, as_text(header.value), has_star);
    }
  }
};

result<record_filter> record_filter::parse(std::vector<std::string> conditions) {
  record_filter filter;
  std::size_t bytes = 0;
  for (const std::string& text : conditions) {
    const std::size_t number = filter.conditions_.size();
    const auto refusal = [&](std::string_view why) {
      return error{errc::invalid_argument,
                   fmt::format("where[{}] is '{}': {}", number, clean_text(text, 100), why)};
    };
    bytes += text.size();
    if (number == k_conditions_max)
      return refusal(fmt::format("a filter may have at most {} conditions", k_conditions_max));
    if (bytes > k_bytes_max)
      return refusal(fmt::format("the conditions may have at most {} bytes together", k_bytes_max));
    auto parsed = parse_condition(text);
    if (!parsed) return refusal(parsed.error().detail);
    filter.add(*std::move(parsed));
  }
  filter.texts_ = std::move(conditions);
  return filter;
}

void record_filter::add(condition added) {
  const condition_set bit = 1U << conditions_.size();
  (added.of == part::path ? of_paths_ : outside_paths_) |= bit;
  if (added.how == test::contains) containing_ |= bit;
  const auto same = std::ranges::find_if(choices_, [&](condition_set choice) {
    const condition& other = conditions_[static_cast<unsigned>(std::countr_zero(choice))];
    return added.of == other.of &&
           (added.of == part::header ? iequals(added.name, other.name) : added.name == other.name);
  });
  if (added.how == test::differs) {
    negated_ |= bit;
  } else if (same != choices_.end()) {
    *same |= bit;
  } else {
    choices_.push_back(bit);
  }
  conditions_.push_back(std::move(added));
}

bool record_filter::is_met(condition_set hits, condition_set starred) const {
  return std::ranges::all_of(choices_, [&](condition_set choice) {
    const condition_set all = (choice & starred) != 0 ? 0 : choice & containing_;
    return (all & hits) == all && (all == choice || (choice & ~all & hits) != 0);
  });
}

record_filter::verdict record_filter::examine(const record_view& record,
                                              condition_set sought) const {
  finding got = outside_paths_ == 0 ? finding() : find_outside_paths(record);
  condition_set open = record.kind == value_kind::json && !record.tombstone ? of_paths_ : 0;
  const auto may_match = [&] { return (got.hits & negated_) == 0 && is_met(got.hits | open, ~0U); };
  if (outside_paths_ != 0 && !may_match()) {
    open &= sought;
    if (open == 0) return {false, got.found};
  }
  // Without escapes, a value has the names and the text of each hit literally. Most end here.
  const std::string_view value = as_text(record.value);
  if (open != 0 && !value.contains('\\')) {
    open = subset_where(open, [&](unsigned n) {
      const condition& c = conditions_[n];
      return has_substring(value, ((sought >> n) & 1U) != 0 ? c.clue : c.text);
    });
    if ((got.hits | open) == 0) return {choices_.empty(), got.found};
    if (!may_match()) {
      open &= sought;
      if (open == 0) return {false, got.found};
    }
  }
  if (json_tokens json(value); open != 0) got.add(find_in(json, open, {}));
  return {(got.hits & negated_) == 0 && is_met(got.hits, got.starred), got.found, open};
}

[[gnu::noinline]] record_filter::finding record_filter::find_outside_paths(
    const record_view& record) const {
  finding got;
  condition_set of_json = 0;
  for (condition_set left = outside_paths_; left != 0; left &= left - 1) {
    const auto n = static_cast<unsigned>(std::countr_zero(left));
    const condition& c = conditions_[n];
    if (c.of == part::header) {
      if (c.how == test::contains) got.add_headers(n, c, record, true);
      if (((got.found >> n) & 1U) == 0) got.add_headers(n, c, record, false);
    } else if (c.of == part::key) {
      if (record.key) got.add_field(n, c, as_text(*record.key), false);
    } else if (!record.tombstone && record.kind == value_kind::json) {
      of_json |= 1U << n;
    } else if (!record.tombstone) {
      got.add_field(n, c, as_text(record.value), false);
    }
  }
  if (of_json == 0) return got;
  const std::string_view json = trimmed_json(as_text(record.value));
  got.add(find_in_token(json, of_json));
  // Writers escape what they like, such as all that is not ASCII, and the user cannot know.
  const condition_set unmet = of_json & containing_ & ~got.hits;
  if (unmet != 0 && !json.starts_with('"') && json.contains('\\'))
    got.add(find_in_token(unescaped_json(json, SIZE_MAX), unmet));
  return got;
}

// A value is reached by one sequence of names, so it is visited once for all readings of all paths.
[[gnu::noinline]] record_filter::finding record_filter::find_in(json_tokens& json,
                                                                condition_set open,
                                                                const path_places& at) const {
  if (json.enter_object()) return find_in_object(json, open, at);
  finding got;
  if (json.enter_array()) {
    path_places inner{};
    open = subset_where(open, [&](unsigned n) {
      inner[n] = static_cast<std::uint16_t>(at[n] + (conditions_[n].name[at[n]] == '.' ? 3 : 2));
      return starts_with_array(conditions_[n], at[n]);
    });
    while (json.next_element()) {
      if (open == 0) {
        json.take_value();
      } else {
        got.add(find_in(json, open, inner));
      }
    }
    return got;
  }
  const std::string_view token = json.take_value();
  const condition_set ended =
      subset_where(open, [&](unsigned n) { return at[n] >= conditions_[n].plain_name().size(); });
  const condition_set starred = subset_where(
      ended & containing_, [&](unsigned n) { return at[n] == conditions_[n].name.size(); });
  return ended == 0 ? got : find_in_token(token, ended, starred);
}

record_filter::finding record_filter::find_in_object(json_tokens& json, condition_set open,
                                                     const path_places& at) const {
  finding got;  // of the first rank, which is mostly the only one
  std::optional<std::array<finding, k_name_ends_max>> by_rank;
  std::array<std::uint8_t, k_conditions_max> ranks{};
  std::size_t ranks_end = 0;
  path_places inner{};
  std::string buffer;
  for (std::string_view name; json.next_member(name);) {
    // Names are short, so a call of memchr() would cost more.
    if (std::ranges::find(name, '\\') != name.end()) name = comparable_text(name, buffer);
    const condition_set named = subset_where(open, [&](unsigned n) {
      const std::size_t rank = rank_of_member(conditions_[n], at[n], name);
      if (rank == k_name_ends_max) return false;
      ranks[n] = static_cast<std::uint8_t>(rank);
      inner[n] = conditions_[n].name_ends[rank];
      return true;
    });
    if (named == 0) {
      json.take_value();
      continue;
    }
    const finding member = find_in(json, named, inner);
    for (condition_set left = named; left != 0; left &= left - 1) {
      const auto n = static_cast<unsigned>(std::countr_zero(left));
      if (ranks[n] != 0 && !by_rank) by_rank.emplace();
      finding& earlier = ranks[n] != 0 && by_rank ? (*by_rank)[ranks[n]] : got;
      finding latest;  // of repeated names, the last counts
      latest.add(earlier, ~(1U << n));
      latest.add(member, 1U << n);
      earlier = latest;
      ranks_end = std::max<std::size_t>(ranks_end, ranks[n] + 1U);
    }
  }
  for (std::size_t rank = 1; by_rank && rank < ranks_end; ++rank)
    got.add((*by_rank)[rank], ~got.found);
  return got;
}

record_filter::finding record_filter::find_in_token(std::string_view token, condition_set open,
                                                    condition_set starred) const {
  std::string buffer;
  if (token.starts_with('"')) {
    token = comparable_text(token.substr(1, token.size() - 2), buffer,
                            (open & containing_) != 0 ? SIZE_MAX : k_bytes_max);
  }
  finding got;
  for (; open != 0; open &= open - 1) {
    const auto n = static_cast<unsigned>(std::countr_zero(open));
    got.add_field(n, conditions_[n], token, ((starred >> n) & 1U) != 0);
  }
  return got;
}

}  // namespace cairn::proto
