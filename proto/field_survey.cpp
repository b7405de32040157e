#include "proto/field_survey.hpp"

#include "proto/json_tokens.hpp"
#include "proto/record_filter.hpp"
#include "storage/base/text.hpp"

#include <bit>
#include <cctype>
#include <fmt/format.h>

namespace cairn::proto {
namespace {

/// It studies the first records, and later ones that have a name of the path, up to these limits.
constexpr std::uint64_t k_studied_records = 8;
constexpr std::size_t k_studied_bytes_max = 256 * 1024;
constexpr std::size_t k_studied_depth_max = 24;
constexpr std::size_t k_shown_bytes_max = 100;
constexpr std::string_view k_condition_separators = " \t\n,;&|";

/// The weight of a cause for has_second_condition(). No record is studied for such a condition.
constexpr std::size_t k_joined_weight = SIZE_MAX - 1;

std::string shown_text(std::string_view text) {
  return clean_text(text, k_shown_bytes_max) + (text.size() > k_shown_bytes_max ? "..." : "");
}

void add_shown_name(std::string& list, std::string_view name) {
  if (list.ends_with(", ...")) return;
  list += list.empty() ? "" : ", ";
  list += list.size() > k_shown_bytes_max ? "..." : shown_text(name);
}

std::string field_of(const record_filter::condition& c) {
  constexpr std::array<std::string_view, 4> k_words{"key", "header.", "value", "value"};
  return std::string(k_words.at(static_cast<std::size_t>(c.of))).append(c.plain_name());
}

/// Passes `[]` or an index, as other tools write them. False: the path goes on otherwise.
bool take_array_step(std::string_view& path) {
  const std::size_t open = path.starts_with(".[") ? 1 : 0;
  if (path.empty()) return false;
  const std::size_t end = std::min(path.find_first_not_of("0123456789*", open + 1), path.size());
  const std::string_view next = path.substr(end, 1);
  const bool has_brackets = path[open] == '[' && next == "]";
  if (!has_brackets && (path[0] != '.' || end == 1 || (!next.empty() && next != "."))) return false;
  path.remove_prefix(end + (has_brackets ? 1 : 0));
  return true;
}

/// Follows a path through one value, without regard to case and arrays.
class path_study {
public:
  path_study(const record_filter::condition& c, field_survey::cause& best) : c_(c), best_(best) {}

  void study(const record_view& record, std::size_t bytes_max) {
    if (record.tombstone) return note(1, "tombstones have no value");
    if (record.kind == value_kind::json) {
      json_tokens json(as_text(record.value).substr(0, bytes_max));
      return look(json, {"value", c_.plain_name()});
    }
    note(2, fmt::format("values that are stored as {} have no paths; append them as JSON, or "
                        "search with {}",
                        record.kind == value_kind::text ? "text" : "bytes", with("value", "*=")));
  }

private:
  struct place {
    std::string field;  ///< as this value spells it
    std::string_view rest;
    std::string_view slip{};  ///< the latest difference from the path
    std::size_t depth = 0;
  };

  void look(json_tokens& json, place at) {
    if (++at.depth > k_studied_depth_max) return void(json.take_value());
    if (json.enter_array()) return look_in_array(json, std::move(at));
    while (at.rest.starts_with("[]") && take_array_step(at.rest))
      at.slip = "it has [] where there is no array";
    if (json.enter_object()) return look_in_object(json, at);
    const std::string_view token = json.take_value();
    if (best_.weight == SIZE_MAX) return;
    if (at.rest.empty()) {
      constexpr std::array<std::string_view, 4> k_signs{"=", "!=", "^=", "*="};
      // Without a slip, the member was replaced by a later one of its name.
      if (at.slip.empty()) return;
      const std::string_view sign = k_signs.at(static_cast<std::size_t>(c_.how));
      return note(SIZE_MAX, fmt::format("{}; try {}", at.slip, with(at.field, sign)));
    }
    const bool is_string = token.starts_with('"');
    note_at(at, is_string
                    ? "is a string, which has no paths; search it with " + with(at.field, "*=")
                    : "is not an object");
  }

  void look_in_array(json_tokens& json, place at) {
    const bool is_plain = at.rest.starts_with("[]") || at.rest.starts_with(".[]");
    if (take_array_step(at.rest) && !is_plain) {
      at.slip = "a path takes [] for any element, and no index";
    } else if (!is_plain) {
      at.slip = "there is an array on the way";
    }
    if (!json.next_element()) return note_at(at, "is an empty array");
    at.field += "[]";
    do {
      look(json, at);
    } while (json.next_element());
  }

  void look_in_object(json_tokens& json, const place& at) {
    std::string names;
    for (std::string_view escaped; json.next_member(escaped);) {
      const std::string name = unescaped_json(escaped, record_filter::k_bytes_max);
      add_shown_name(names, name);
      const std::size_t end = name.size() + 1;
      if (!at.rest.starts_with('.') || !iequals(at.rest.substr(1, name.size()), name) ||
          (end < at.rest.size() && at.rest[end] != '.' && at.rest[end] != '[')) {
        json.take_value();
        continue;
      }
      const bool is_exact = at.rest.substr(1, name.size()) == name;
      look(json, {at.field + '.' + name, at.rest.substr(end),
                  is_exact ? at.slip : "names are case-sensitive", at.depth});
    }
    if (names.empty()) return note_at(at, "is an empty object");
    note_at(at,
            (at.rest.empty() ? "is an object; name one of its members: " : "has other members: ") +
                names);
  }

  /// A condition with another field, as the user can type it.
  [[nodiscard]] std::string with(std::string_view field, std::string_view sign) const {
    return shown_text(field).append(sign).append(shown_text(c_.text) == c_.text ? c_.text : "TEXT");
  }
  void note_at(const place& at, std::string_view what) {
    const std::size_t weight = 3 + c_.plain_name().size() - at.rest.size() + at.depth;
    if (weight > best_.weight) note(weight, fmt::format("{} {}", shown_text(at.field), what));
  }
  void note(std::size_t weight, std::string text) {
    if (weight > best_.weight) best_ = {weight, std::move(text)};
  }

  const record_filter::condition& c_;
  field_survey::cause& best_;
};

[[gnu::noinline]] void study_record(const record_filter::condition& c, const record_view& record,
                                    std::size_t bytes_max, field_survey::cause& best) {
  if (c.of == record_filter::part::header) {
    std::string names;
    for (const header_view& header : record.headers) {
      if (!header.is_null) add_shown_name(names, header.name);
    }
    if (!names.empty()) best = {1, "there are other headers: " + names};
    if (best.weight == 0) best.text = "the first ones have no headers";
  } else if (c.of == record_filter::part::key) {
    best.text = "they were appended without keys";
  } else {
    path_study(c, best).study(record, bytes_max);
  }
}

}  // namespace

bool has_second_condition(std::string_view text) {
  for (std::size_t at = text.find_first_of(k_condition_separators); at != text.npos;
       at = text.find_first_of(k_condition_separators, at + 1)) {
    const std::size_t equals = text.find_first_of("=<>", at);
    if (equals == text.npos) break;
    std::string_view field = text.substr(at + 1, equals - at - 1);
    field = field.substr(0, field.find_last_not_of("!^* ") + 1);
    if (field == "key" || field == "value" || field.starts_with("header.") ||
        field.starts_with("value.") || field.starts_with("value["))
      return true;
  }
  return false;
}

bool has_bare_condition(std::string_view text) {
  const auto is_in_name = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '_' || c == '.' || c == '-';
  };
  for (std::size_t at = text.find_first_of(k_condition_separators); at != text.npos;
       at = text.find_first_of(k_condition_separators, at + 1)) {
    const std::string_view rest = text.substr(at + 1);
    const auto size =
        static_cast<std::size_t>(std::ranges::find_if_not(rest, is_in_name) - rest.begin());
    const std::size_t sign = size == 0 ? rest.npos : rest.find_first_not_of("!^* ", size);
    if (sign != rest.npos && (rest[sign] == '=' || rest[sign] == '<' || rest[sign] == '>'))
      return true;
  }
  return false;
}

field_survey::field_survey(const record_filter& filter)
    : filter_(&filter),
      missing_((1U << filter.conditions().size()) - 1),
      causes_(filter.conditions().size()) {
  for (std::size_t n = 0; n < causes_.size(); ++n) {
    const std::string_view text = filter.parsed(n).text;
    if (has_second_condition(text) || has_bare_condition(text)) causes_[n].weight = k_joined_weight;
  }
}

// A scan spends most of its time here, so the first tests of the filter are inlined.
[[gnu::flatten]] bool field_survey::examine(const record_view& record) {
  const record_filter::verdict got = filter_->examine(record, missing_);
  if (missing_ == 0) return got.matches;
  for (std::uint32_t found = missing_ & got.found; found != 0; found &= found - 1) {
    const auto n = static_cast<unsigned>(std::countr_zero(found));
    const bool is_negated = filter_->parsed(n).how == record_filter::test::differs;
    if (causes_[n].weight != k_joined_weight || got.matches != is_negated) missing_ &= ~(1U << n);
  }
  const std::uint32_t studied = missing_ & (records_++ < k_studied_records ? ~0U : got.parsed);
  if (studied == 0 || studied_bytes_ >= k_studied_bytes_max) return got.matches;
  // One large value must leave some of the limit to others.
  const std::size_t bytes = std::min(record.value.size(), k_studied_bytes_max / 4);
  for (std::size_t n = 0; n < causes_.size() && studied_bytes_ < k_studied_bytes_max; ++n) {
    if (((studied >> n) & 1U) == 0 || causes_[n].weight >= k_joined_weight) continue;
    studied_bytes_ += bytes;
    study_record(filter_->parsed(n), record, bytes, causes_[n]);
  }
  return got.matches;
}

std::string field_survey::warning() const {
  constexpr std::size_t k_warning_bytes_max = 600;  // and one more field; it must fit a header
  std::string text;
  std::vector<std::string> told;
  for (std::size_t n = 0; records_ > 0 && n < causes_.size(); ++n) {
    if (((missing_ >> n) & 1U) == 0 || text.size() > k_warning_bytes_max) continue;
    if (causes_[n].weight == k_joined_weight) {
      if (!has_second_condition(filter_->parsed(n).text))
        return fmt::format(
            "'{}' is compared as one text; for several conditions, repeat where, and write each "
            "field in full, as in value.NAME",
            shown_text(filter_->parsed(n).text));
      return fmt::format(
          "where[{}] is one condition, with the text '{}'; repeat where for each condition", n,
          shown_text(filter_->parsed(n).text));
    }
    std::string field = shown_text(field_of(filter_->parsed(n)));
    if (std::ranges::find(told, field) != told.end()) continue;
    text += fmt::format("{}no examined record has the field {}{}{}", text.empty() ? "" : " | ",
                        field, causes_[n].text.empty() ? "" : ": ", causes_[n].text);
    told.push_back(std::move(field));
  }
  return text;
}

}  // namespace cairn::proto
