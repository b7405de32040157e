#include "net/http/cloud_event.hpp"

#include "net/text/scan.hpp"
#include "storage/base/text.hpp"

#include <algorithm>

namespace cairn::net {
namespace {

bool is_event_attribute(const header_field& field) {
  return field.name.size() > 3 && iequals(field.name.substr(0, 3), "ce-");
}

/// The content of a quoted string. Anything else stays as it is.
std::string without_quoting(std::string_view value) {
  if (!value.starts_with('"')) return std::string(value);
  std::string inner;
  for (std::size_t i = 1; i < value.size(); ++i) {
    if (value[i] == '"') return i + 1 == value.size() ? inner : std::string(value);
    if (value[i] == '\\' && i + 1 < value.size()) ++i;
    inner += value[i];
  }
  return std::string(value);
}

}  // namespace

bool is_binary_cloud_event(const request_head& head) {
  constexpr std::string_view k_structured = "application/cloudevents";
  return std::ranges::any_of(head.fields, is_event_attribute) &&
         !iequals(head.content_type.value_or("").substr(0, k_structured.size()), k_structured);
}

std::vector<event_attribute> event_attributes(const request_head& head) {
  std::vector<event_attribute> all;
  for (const header_field& field : head.fields) {
    if (!is_event_attribute(field)) continue;
    event_attribute one;
    for (const char c : field.name)
      one.name += c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    const std::string sent = without_quoting(field.value);
    // A sender that writes "100%" has encoded nothing.
    if (!percent_decode(sent, one.value) || !is_utf8(one.value)) one.value = sent;
    const auto first = std::ranges::find(all, one.name, &event_attribute::name);
    if (first == all.end()) {
      all.push_back(std::move(one));
    } else {
      first->value += ',' + one.value;
    }
  }
  return all;
}

}  // namespace cairn::net
