#include "apps/cairn/append/record_labels.hpp"

#include "net/text/json_out.hpp"
#include "proto/json_path.hpp"
#include "proto/json_tokens.hpp"
#include "storage/base/invalid.hpp"

namespace cairn::cli {

namespace {

/// A JSON string, or null. A number stays as it was written.
result<std::string> label_json(const record_label& label, std::string_view json) {
  std::string_view text = label.text;
  if (label.is_field) {
    text = member_json(json, label.text);
    if (text.empty()) text = proto::find_json_path(json, label.text).value_or("");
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

std::string_view member_json(std::string_view json, std::string_view name) {
  proto::json_tokens tokens(json);
  if (!tokens.enter_object()) return {};
  for (std::string_view written; tokens.next_member(written);) {
    const std::string_view value = tokens.take_value();
    const bool has_escapes = written.contains('\\');
    if (has_escapes ? proto::unescaped_json(written, SIZE_MAX) == name : written == name)
      return value;
  }
  return {};
}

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
