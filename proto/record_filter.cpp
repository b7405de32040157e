#include "proto/record_filter.hpp"

#include "proto/json_tokens.hpp"
#include "storage/base/text.hpp"

#include <array>
#include <bit>
#include <cstring>
#include <fmt/format.h>

namespace cairn::proto {
namespace {

error malformed_condition(std::string_view why) {
  return {errc::invalid_argument,
          fmt::format("{}; expected key=TEXT, header.NAME=TEXT or value.PATH=TEXT, also with != "
                      "(is not) or ^= (starts with)",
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
/// for three of the bytes, at 16 places at a time, and asks memmem() only if they are there.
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
  return ::memmem(text.data(), text.size(), wanted.data(), wanted.size()) != nullptr;
}

/// Resolves the escapes of a JSON string, as far as a condition can tell. May use `buffer`.
std::string_view comparable_text(std::string_view escaped, std::string& buffer) {
  if (escaped.find('\\') == std::string_view::npos) return escaped;
  buffer = unescaped_json(escaped, record_filter::k_bytes_max);
  return buffer;
}

}  // namespace

result<record_filter::condition> record_filter::parse_condition(std::string_view text) {
  const std::size_t equals = text.find('=');
  if (equals == std::string_view::npos) return malformed_condition("it has no '='");
  std::string_view field = text.substr(0, equals);
  // As a part of the name, these would match nothing, and nobody would be told.
  if (field.ends_with('<') || field.ends_with('>') || field.ends_with('~'))
    return malformed_condition("ranges and patterns are not supported");
  condition parsed;
  parsed.text = text.substr(equals + 1);
  parsed.is_prefix = field.ends_with('^');
  parsed.is_negated = field.ends_with('!');
  if (parsed.is_prefix || parsed.is_negated) field.remove_suffix(1);
  if (field.starts_with("header.")) {
    parsed.of = part::header;
    parsed.path.emplace_back(field.substr(field.find('.') + 1));
  } else if (field.starts_with("value.")) {
    parsed.of = part::value;
    for (std::size_t dot = field.find('.'); dot != std::string_view::npos;) {
      field.remove_prefix(dot + 1);
      dot = field.find('.');
      parsed.path.emplace_back(field.substr(0, dot));
    }
  } else if (field != "key") {
    return malformed_condition("unknown field");
  }
  if (std::ranges::any_of(parsed.path, [](const std::string& name) { return name.empty(); }))
    return malformed_condition("a name is empty");
  if (parsed.path.size() <= k_path_names_max) return parsed;
  return error{errc::invalid_argument,
               fmt::format("a path may have at most {} names", k_path_names_max)};
}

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
  (added.of == part::value ? of_value_ : outside_value_) |= bit;
  const auto same = std::ranges::find_if(choices_, [&](condition_set choice) {
    return added.has_field_of(conditions_[static_cast<unsigned>(std::countr_zero(choice))]);
  });
  if (added.is_negated) {
    negated_ |= bit;
  } else if (same != choices_.end()) {
    *same |= bit;
  } else {
    choices_.push_back(bit);
  }
  conditions_.push_back(std::move(added));
}

bool record_filter::condition::has_field_of(const condition& other) const {
  if (of != other.of) return false;
  return of == part::header ? iequals(path[0], other.path[0]) : path == other.path;
}

bool record_filter::condition::is_hit_by(std::string_view field) const {
  return is_prefix ? field.starts_with(text) : field == text;
}

bool record_filter::condition::is_hit_outside_value(const record_view& record) const {
  if (of == part::key) return record.key && is_hit_by(as_text(*record.key));
  for (const header_view& header : record.headers) {
    if (!header.is_null && iequals(header.name, path[0]) && is_hit_by(as_text(header.value)))
      return true;
  }
  return false;
}

bool record_filter::meets_choices(condition_set hits) const {
  return std::ranges::all_of(choices_, [&](condition_set choice) { return (choice & hits) != 0; });
}

bool record_filter::matches(const record_view& record) const {
  condition_set hits = subset_where(
      outside_value_, [&](unsigned n) { return conditions_[n].is_hit_outside_value(record); });
  condition_set open = record.kind == value_kind::json && !record.tombstone ? of_value_ : 0;
  if ((hits & negated_) != 0 || !meets_choices(hits | open)) return false;
  if (open == 0) return true;
  // Without escapes, a value has the text of each hit literally. Most values end here.
  const std::string_view value = as_text(record.value);
  const bool has_escapes = value.find('\\') != std::string_view::npos;
  if (!has_escapes) {
    open =
        subset_where(open, [&](unsigned n) { return has_substring(value, conditions_[n].text); });
    if (!meets_choices(hits | open)) return false;
    if (open == 0) return true;
  }
  json_tokens json(value);
  hits |= hits_in(json, open, 0, has_escapes);
  return (hits & negated_) == 0 && meets_choices(hits);
}

record_filter::condition_set record_filter::hits_in(json_tokens& json, condition_set open,
                                                    std::size_t depth, bool has_escapes) const {
  if (!json.enter_object()) return hits_of_token(json.take_value(), open, depth, has_escapes);
  open = subset_where(open, [&](unsigned n) { return conditions_[n].path.size() > depth; });
  condition_set hits = 0;
  std::string buffer;
  for (std::string_view name; json.next_member(name);) {
    if (has_escapes) name = comparable_text(name, buffer);
    const condition_set named =
        subset_where(open, [&](unsigned n) { return conditions_[n].path[depth] == name; });
    if (named == 0) {
      json.take_value();
    } else {  // of repeated names, the last counts
      hits = (hits & ~named) | hits_in(json, named, depth + 1, has_escapes);
    }
  }
  return hits;
}

record_filter::condition_set record_filter::hits_of_token(std::string_view token,
                                                          condition_set open, std::size_t depth,
                                                          bool has_escapes) const {
  if (token.starts_with('[')) return 0;
  if (token.starts_with('"')) token = token.substr(1, token.size() - 2);
  std::string buffer;
  if (has_escapes) token = comparable_text(token, buffer);
  return subset_where(open, [&](unsigned n) {
    return conditions_[n].path.size() == depth && conditions_[n].is_hit_by(token);
  });
}

}  // namespace cairn::proto
