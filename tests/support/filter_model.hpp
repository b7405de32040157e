#pragma once
// The rules of filters in their plainest form. It shares no code with proto::record_filter.

#include "net/records/json_text.hpp"
#include "proto/record_codec.hpp"

#include <algorithm>
#include <boost/json/parse.hpp>
#include <map>
#include <vector>

namespace cairn::testing {

inline std::string model_lower(std::string text) {
  for (char& c : text) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return text;
}

inline std::string model_string(std::string_view quoted) {
  const boost::json::value parsed = boost::json::parse(quoted);
  return {parsed.as_string().begin(), parsed.as_string().end()};
}

/// What a record has of a condition's field.
struct model_text {
  std::string text;
  bool has_star = false;  ///< its name ends with the star of `*=`
};
using model_texts = std::vector<model_text>;

/// The elements of an array, or the members of an object with their names.
inline std::vector<std::string_view> model_items(std::string_view json) {
  std::vector<std::string_view> items;
  for (auto rest = net::trim_json(json.substr(1, json.size() - 2)); !rest.empty();)
    items.push_back(net::trim_json(net::take_json_element(rest)));
  return items;
}

inline std::map<std::string, std::string_view> model_members(std::string_view json) {
  std::map<std::string, std::string_view> members;
  for (const std::string_view member : model_items(json)) {
    std::size_t quote = 1;
    while (member[quote] != '"')
      quote += member[quote] == '\\' ? 2U : 1U;
    members[model_string(member.substr(0, quote + 1))] = member.substr(member.find(':', quote) + 1);
  }
  return members;
}

inline std::string model_token(std::string_view json) {
  return json[0] == '"' ? model_string(json) : std::string(json);
}

/// The same text with its strings in quotes, but without their escapes.
inline std::string model_unescaped(std::string_view json) {
  std::string text;
  for (std::size_t open = 0; (open = json.find('"')) != std::string_view::npos;) {
    std::size_t close = open + 1;
    while (json[close] != '"')
      close += json[close] == '\\' ? 2U : 1U;
    text.append(json.substr(0, open + 1)).append(model_string(json.substr(open, close + 1 - open)));
    text += '"';
    json.remove_prefix(close + 1);
  }
  return text.append(json);
}

/// `path` is what is left of it, with the star of `*=` if `contains`. @pre `json` is valid.
inline model_texts model_follow(std::string_view json, const std::string& path, bool contains) {
  json = net::trim_json(json);
  const auto is_signs = [contains](std::string text, bool is_last) {
    if (is_last && contains && text.ends_with('*')) text.pop_back();
    while (text.ends_with("[]"))
      text.resize(text.size() - 2);
    return text.empty();
  };
  model_texts found;
  if (json[0] == '[') {
    const std::string rest = path.substr(path.starts_with('.') ? 1 : 0);
    const std::size_t dot = rest.find('.');
    if (!rest.starts_with("[]") || !is_signs(rest.substr(0, dot), dot == std::string::npos))
      return {};
    for (const std::string_view element : model_items(json))
      std::ranges::copy(model_follow(element, rest.substr(2), contains), std::back_inserter(found));
    return found;
  }
  if (json[0] != '{') {
    if (path.empty() || (contains && path == "*"))
      return {{model_token(json), path.empty() && contains}};
    return {};
  }
  if (!path.starts_with('.')) return {};
  const auto members = model_members(json);
  // First the names that end before the first dot, the longest first. Then those with one dot...
  for (std::size_t begin = 1, end = 0; end < path.size(); begin = end + 1) {
    end = std::min(path.find('.', begin), path.size());
    for (std::size_t cut = end; cut >= std::max<std::size_t>(begin, 2); --cut) {
      const auto member = members.find(path.substr(1, cut - 1));
      if (member == members.end() || !is_signs(path.substr(cut, end - cut), end == path.size()))
        continue;
      found = model_follow(member->second, path.substr(cut), contains);
      if (!found.empty()) return found;
    }
  }
  return {};
}

struct model_condition {
  explicit model_condition(const std::string& whole)
      : field(whole.substr(0, whole.find('='))),
        text(whole.substr(field.size() + 1)),
        sign(field.back()) {
    if (sign == '!' || sign == '^') field.pop_back();
    if (field.starts_with("header.")) field = model_lower(field);
  }

  /// @pre a value of the kind `json` is valid.
  [[nodiscard]] model_texts texts_in(const proto::record_view& record) const {
    const std::string plain = field.substr(0, field.size() - (sign == '*' ? 1 : 0));
    model_texts found;
    if (plain == "key" && record.key) found.push_back({std::string(as_text(*record.key))});
    for (const std::string& name : {field, plain}) {
      if (!found.empty()) break;
      for (const proto::header_view& header : record.headers) {
        if (!header.is_null && "header." + model_lower(std::string(header.name)) == name)
          found.push_back({std::string(as_text(header.value)), name != plain});
      }
    }
    if (!field.starts_with("value") || record.tombstone) return found;
    const std::string_view value = as_text(record.value);
    const bool is_json = record.kind == proto::value_kind::json;
    if (plain == "value" && sign == '*' && is_json && net::trim_json(value)[0] != '"')
      return {{std::string(net::trim_json(value))}, {model_unescaped(net::trim_json(value))}};
    if (plain == "value")
      return {{is_json ? model_token(net::trim_json(value)) : std::string(value)}};
    return is_json ? model_follow(value, field.substr(5), sign == '*') : found;
  }

  [[nodiscard]] bool is_hit_by(const model_text& one) const {
    if (sign == '*' && !one.has_star) return one.text.find(text) != std::string::npos;
    return sign == '^' ? one.text.starts_with(text) : one.text == text;
  }

  std::string field;  ///< with the star of `*=`
  std::string text;
  char sign;
};

/// @pre the conditions are well-formed, and a value of the kind `json` is valid.
inline bool model_matches(const std::vector<std::string>& conditions,
                          const proto::record_view& record) {
  std::map<std::string, bool> wanted;
  for (const std::string& condition : conditions) {
    const model_condition c(condition);
    const model_texts texts = c.texts_in(record);
    const bool hit = std::ranges::any_of(texts, [&](const auto& one) { return c.is_hit_by(one); });
    if (c.sign == '!' || (c.sign == '*' && std::ranges::none_of(texts, &model_text::has_star))) {
      if (hit == (c.sign == '!')) return false;
    } else {
      wanted[c.field] = wanted[c.field] || hit;
    }
  }
  return std::ranges::all_of(wanted, [](const auto& one) { return one.second; });
}

/// True if the record has the field of each condition. @pre as above.
inline bool model_has_fields(const std::vector<std::string>& conditions,
                             const proto::record_view& record) {
  return std::ranges::none_of(conditions, [&](const std::string& condition) {
    return model_condition(condition).texts_in(record).empty();
  });
}

}  // namespace cairn::testing
