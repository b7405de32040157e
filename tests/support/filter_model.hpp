#pragma once
// The rules of filters in their plainest form. It shares no code with proto::record_filter.

#include "net/records/json_text.hpp"
#include "proto/record_codec.hpp"

#include <algorithm>
#include <boost/json/parse.hpp>
#include <map>
#include <vector>

namespace cairn::testing {

/// The texts of a record, by the fields that conditions name.
using model_fields = std::multimap<std::string, std::string>;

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

/// @pre `json` is valid.
inline void add_model_fields(model_fields& to, const std::string& path, std::string_view json) {
  json = net::trim_json(json);
  if (json[0] == '[') return;
  if (json[0] != '{') {
    to.emplace(path, json[0] == '"' ? model_string(json) : std::string(json));
    return;
  }
  std::map<std::string, std::string_view> members;
  for (auto rest = net::trim_json(json.substr(1, json.size() - 2)); !rest.empty();) {
    const std::string_view member = net::take_json_element(rest);
    std::size_t quote = 1;
    while (member[quote] != '"')
      quote += member[quote] == '\\' ? 2U : 1U;
    members[model_string(member.substr(0, quote + 1))] = member.substr(member.find(':', quote) + 1);
  }
  for (const auto& [name, value] : members) {
    if (name.find('.') == std::string::npos) add_model_fields(to, (path + '.').append(name), value);
  }
}

/// @pre the conditions are well-formed, and a value of the kind `json` is valid.
inline bool model_matches(const std::vector<std::string>& conditions,
                          const proto::record_view& record) {
  model_fields fields;
  if (record.key) fields.emplace("key", as_text(*record.key));
  for (const proto::header_view& header : record.headers) {
    if (!header.is_null)
      fields.emplace("header." + model_lower(std::string(header.name)), as_text(header.value));
  }
  if (record.kind == proto::value_kind::json && !record.tombstone)
    add_model_fields(fields, "value", as_text(record.value));

  std::map<std::string, bool> wanted;
  for (const std::string& condition : conditions) {
    std::string field = condition.substr(0, condition.find('='));
    const std::string text = condition.substr(field.size() + 1);
    const char sign = field.back();
    if (sign == '!' || sign == '^') field.pop_back();
    if (field.starts_with("header.")) field = model_lower(field);
    const bool found = std::ranges::any_of(fields, [&](const auto& one) {
      return one.first == field &&
             (sign == '^' ? one.second.starts_with(text) : one.second == text);
    });
    if (sign == '!' && found) return false;
    if (sign != '!') wanted[field] = wanted[field] || found;
  }
  return std::ranges::all_of(wanted, [](const auto& one) { return one.second; });
}

}  // namespace cairn::testing
