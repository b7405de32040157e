#include "apps/cairn/append/raw_json.hpp"

#include "net/records/json_text.hpp"
#include "storage/base/check.hpp"

#include <simdjson.h>

namespace cairn::cli {

std::string_view members_of(std::string_view json) {
  json = net::trim_json(json);
  return json.starts_with('{') ? net::trim_json(json.substr(1, json.size() - 2)) : "";
}

raw_member take_raw_member(std::string_view& members) {
  const std::string_view member = net::take_json_element(members);
  std::size_t end = 1;
  while (member.at(end) != '"')
    end += member[end] == '\\' ? 2U : 1U;
  return {text_of_string(member.substr(0, end + 1)),
          net::trim_json(member.substr(member.find(':', end) + 1))};
}

std::string_view member_json(std::string_view json, std::string_view name) {
  for (std::string_view rest = members_of(json); !rest.empty();) {
    if (const raw_member member = take_raw_member(rest); member.name == name) return member.value;
  }
  return {};
}

std::string text_of_string(std::string_view json) {
  CAIRN_CHECK(json.size() > 1 && json.starts_with('"'), "not a JSON string");
  std::string_view text = json.substr(1, json.size() - 2);
  if (text.find('\\') == std::string_view::npos) return std::string(text);
  simdjson::dom::parser unescaper;
  const auto failure = unescaper.parse(json.data(), json.size()).get(text);
  CAIRN_CHECK(failure == simdjson::SUCCESS, "an invalid JSON string");
  return std::string(text);
}

}  // namespace cairn::cli
