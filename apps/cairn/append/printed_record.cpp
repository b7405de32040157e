#include "apps/cairn/append/printed_record.hpp"

#include "apps/cairn/append/record_labels.hpp"
#include "net/records/append_body.hpp"
#include "net/records/json_text.hpp"
#include "net/text/json_out.hpp"
#include "proto/json_tokens.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <vector>

namespace cairn::cli {

namespace {

using printed_members = std::map<std::string, std::string_view, std::less<>>;

constexpr std::string_view k_not_printed = "this is not a record as 'cairn read' prints it";

/// In the order of the new object.
constexpr std::array<std::string_view, 10> k_kept_members{
    "key",         "key_base64", "producer_timestamp", "producer_timestamp_ms", "headers",
    "header_list", "value",      "value_text",         "value_base64",          "tombstone"};
constexpr std::array<std::string_view, 5> k_dropped_members{"offset", "timestamp", "position",
                                                            "stream", "headers_base64"};

struct raw_member {
  std::string name;
  std::string_view value;  ///< as it is written
};

/// None if `json` is no object.
std::vector<raw_member> raw_members_of(std::string_view json) {
  std::vector<raw_member> all;
  proto::json_tokens tokens(json);
  if (!tokens.enter_object()) return all;
  for (std::string_view name; tokens.next_member(name);)
    all.push_back({proto::unescaped_json(name, SIZE_MAX), tokens.take_value()});
  return all;
}

/// `headers` as a header_list, if only a Kafka client could have sent them. Otherwise empty.
std::string list_of_odd_headers(std::string_view headers) {
  const std::vector<raw_member> all = raw_members_of(headers);
  std::vector<proto::header_view> names;
  names.reserve(all.size());
  for (const raw_member& one : all)
    names.push_back({one.name, {}});
  if (net::check_record({{}, {}, names, proto::value_kind::bytes, {}}, UINT64_MAX)) return {};
  std::string list;
  for (const raw_member& one : all) {
    net::append_json_string(list += list.empty() ? R"([{"name":)" : R"(,{"name":)", one.name);
    list.append(R"(,"value":)").append(one.value) += '}';
  }
  return list + ']';
}

status check_printed(const printed_members& members) {
  for (const auto& [name, value] : members) {
    if (std::ranges::count(k_kept_members, name) + std::ranges::count(k_dropped_members, name) == 0)
      return invalid("{}: it has the member '{}'", k_not_printed, clean_text(name, 64));
    if (name.starts_with("key") && !value.starts_with('"'))
      return invalid("the member '{}' must be a string", name);
  }
  if (members.contains("headers_base64") && !members.contains("header_list"))
    return invalid("{}: it has headers_base64, but no header_list", k_not_printed);
  const bool has_value = std::ranges::any_of(members, [](const auto& one) {
    return one.first.starts_with("value") || one.first == "tombstone";
  });
  return has_value ? status() : invalid("{}: it has no value", k_not_printed);
}

}  // namespace

result<printed_record> parse_printed_record(std::string_view json, string_kind strings) {
  if (net::trim_json(json).starts_with('['))
    return invalid(
        R"(this is an array; to load its records, append the output of "jq -c '.[]' FILE")");
  printed_members members;
  for (const raw_member& one : raw_members_of(json)) {
    if (one.value == "null" && one.name != "value") continue;  // as jq writes a missing member
    if (!members.emplace(one.name, one.value).second)
      return invalid("the member '{}' is repeated", clean_text(one.name, 64));
  }
  const auto find = [&members](std::string_view name) {
    const auto found = members.find(name);
    return found == members.end() ? std::string_view() : found->second;
  };
  printed_record made{{}, find("stream")};
  const bool is_event = find("event") == R"("deleted")" || find("event") == R"("trimmed")";
  if (is_event && members.contains("position") && !made.stream.empty()) return made;
  if (auto good = check_printed(members); !good) return good.error();
  const std::string list = list_of_odd_headers(find("headers"));
  if (!list.empty()) members.emplace("header_list", list);
  if (members.contains("header_list")) members.erase("headers");
  // A string from a Kafka client is always text.
  const bool is_from_kafka =
      members.contains("producer_timestamp") || members.contains("producer_timestamp_ms");
  if ((is_from_kafka || strings == string_kind::text) && find("value").starts_with('"') &&
      members.emplace("value_text", find("value")).second)
    members.erase("value");
  made.may_be_text = strings == string_kind::unknown && find("value").starts_with('"');
  for (const std::string_view name : k_kept_members) {
    const std::string_view value = find(name);
    if (value.empty()) continue;
    made.object.append(made.object.empty() ? "{\"" : ",\"").append(name).append("\":") += value;
  }
  made.object += '}';
  return made;
}

bool looks_printed(std::string_view json) {
  return (json.starts_with(R"({"offset":)") || json.starts_with(R"({"position":)")) &&
         !member_json(json, "timestamp").empty() &&
         parse_printed_record(json, string_kind::json).ok();
}

}  // namespace cairn::cli
