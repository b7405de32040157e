#include "apps/cairn/record_labels.hpp"

#include "net/records/json_text.hpp"
#include "net/text/json_out.hpp"
#include "storage/base/invalid.hpp"

#include <simdjson.h>

namespace cairn::cli {

namespace {

/// The JSON of the member `name`; empty if there is none. @pre `json` is valid
std::string_view member_json(std::string_view json, std::string_view name) {
  json = net::trim_json(json);
  if (!json.starts_with('{')) return {};
  for (auto rest = net::trim_json(json.substr(1, json.size() - 2)); !rest.empty();) {
    const std::string_view member = net::take_json_element(rest);
    std::size_t end = 1;
    while (member.at(end) != '"')
      end += member[end] == '\\' ? 2U : 1U;
    std::string_view found = member.substr(1, end - 1);
    simdjson::dom::parser unescaper;
    if (found.find('\\') != std::string_view::npos &&
        unescaper.parse(std::string(member.substr(0, end + 1))).get(found) != simdjson::SUCCESS)
      continue;
    if (found == name) return net::trim_json(member.substr(member.find(':', end) + 1));
  }
  return {};
}

/// A JSON string, or null. A number stays as it was written.
result<std::string> label_json(const record_label& label, std::string_view json) {
  std::string_view text = label.text;
  if (label.is_field) {
    text = member_json(json, label.text);
    if (text.empty()) return invalid("the record has no field '{}'", label.text);
    if (text.starts_with('{') || text.starts_with('['))
      return invalid("the field '{}' must be a string or a number", label.text);
    if (text.starts_with('"') || text == "null") return std::string(text);
  }
  std::string quoted;
  net::append_json_string(quoted, text);
  return quoted;
}

}  // namespace

result<std::string> record_labels::members_for(std::string_view json) const {
  std::string out;
  if (key) {
    const auto value = label_json(*key, json);
    if (!value) return value.error();
    if (*value == "null") return invalid("the key's field '{}' is null", key->text);
    out = R"("key":)" + *value + ',';
  }
  if (headers.empty()) return out;
  out += R"("headers":{)";
  for (const auto& [name, label] : headers) {
    const auto value = label_json(label, json);
    if (!value) return value.error();
    if (label.is_field && (*value == "null" || *value == R"("")")) continue;
    if (!out.ends_with('{')) out += ',';
    net::append_json_string(out, name);
    out += ':' + *value;
  }
  return out + "},";
}

}  // namespace cairn::cli
