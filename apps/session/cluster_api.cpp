#include "apps/session/cluster_api.hpp"

#include "net/client/server_address.hpp"

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

error lacks_field(std::string_view name) {
  return {errc::corruption, fmt::format("invalid response from the node: it lacks '{}'", name)};
}

/// A missing list must not pass for an empty one.
result<json_answer> with_list(result<json_answer> answer, std::string_view name) {
  if (answer && !answer->fields[name].is_array()) return lacks_field(name);
  return answer;
}

boost::json::value number_or_null(std::optional<std::uint64_t> number) {
  return number ? boost::json::value(*number) : boost::json::value();
}

}  // namespace

result<json_answer> json_answer_in(const result<std::string>& body) {
  if (!body) return body.error();
  if (auto fields = parse_object(*body)) return json_answer{*body, *std::move(fields)};
  return error{errc::corruption, "invalid response from the node: " + body->substr(0, 200)};
}

result<json_answer> cluster_api::get(const std::string& target) const {
  return json_answer_in(send("GET", target));
}

status cluster_api::for_each(const std::string& target, std::string_view list,
                             const row_handler& take) const {
  CAIRN_CHECK(target.contains('?'), "{} has no query", target);
  for (std::string after;;) {
    const auto page = with_list(get(target + after), list);
    if (!page) return page.error();
    const auto number = net::number_of(page->fields, "next");
    const std::string next = number ? std::to_string(*number) : net::text_of(page->fields, "next");
    if (!std::ranges::all_of(objects_in(page->fields, list), take) || next.empty()) return {};
    after = "&after=" + net::url_escaped(next);
  }
}

result<members_answer> cluster_api::members() const {
  const auto answer = with_list(get("/v1/cluster"), "members");
  if (!answer) return answer.error();
  const boost::json::object& fields = answer->fields;
  if (!fields.contains("node")) return lacks_field("node");
  members_answer all{answer->json, text_in(fields, "node"),
                     net::number_of(fields, "cluster_version")};
  if (!fields.contains("cluster_version")) all.cluster_version = 1;
  for (boost::json::object& one : objects_in(fields, "members")) {
    if (!one.contains("id")) return lacks_field("id");
    all.members.push_back({text_in(one, "id"), text_in(one, "state"), text_in(one, "role"),
                           text_in(one, "http"), text_in(one, "peer"), text_in(one, "zone"),
                           text_in(one, "version"), net::number_of(one, "max_cluster_version"),
                           strings_in(one, "kafka"), one["standby"] == true});
  }
  return all;
}

result<listed_quota> quota_in(const boost::json::object& row) {
  const auto bytes_max = net::number_of(row, "bytes_max");
  if (!bytes_max || !row.contains("prefix")) return lacks_field(bytes_max ? "prefix" : "bytes_max");
  return listed_quota{net::text_of(row, "prefix"), *bytes_max, net::number_of(row, "bytes")};
}

result<quotas_answer> cluster_api::quotas() const {
  const auto answer = with_list(get("/v1/quotas"), "quotas");
  if (!answer) return answer.error();
  quotas_answer all{answer->json};
  for (const auto& row : objects_in(answer->fields, "quotas")) {
    const auto quota = quota_in(row);
    if (!quota) return quota.error();
    all.quotas.push_back(*quota);
  }
  return all;
}

result<std::string> cluster_api::set_quota(const std::string& prefix,
                                           std::optional<std::uint64_t> bytes_max) const {
  const boost::json::object change{{"prefix", prefix}, {"bytes_max", number_or_null(bytes_max)}};
  return send("PATCH", "/v1/quotas", boost::json::serialize(change));
}

result<settings_answer> settings_answer_in(const result<std::string>& body) {
  const auto answer = json_answer_in(body);
  if (!answer) return answer.error();
  if (!answer->fields.contains("settings")) return lacks_field("settings");
  const auto& listed = net::object_of(answer->fields, "settings");
  settings_answer all{answer->json};
  for (std::size_t i = 0; i < k_cluster_settings.size(); ++i) {
    const cluster_setting& setting = k_cluster_settings[i];
    const auto& one = net::object_of(listed, setting.name);
    const auto value = net::number_of(one, "value");
    all.report.values.*setting.value = value.value_or(0);
    if (!listed.contains(setting.name)) continue;  // an older node
    if (!value) return lacks_field("value");
    all.values[setting.name] = *value;
    if (text_in(one, "source") == "set") all.report.set[i] = value;
    const auto& flags = net::object_of(one, "flags");
    for (const auto& flag : flags) {
      auto& its = all.report.members.emplace(std::string(flag.key()), member_flags{}).first->second;
      its->values.*setting.value = net::number_of(flags, flag.key()).value_or(0);
    }
  }
  for (const auto& one : objects_in(answer->fields, "conflicts"))
    all.conflicts.emplace_back(text_in(one, "text"), text_in(one, "advice"));
  return all;
}

result<settings_answer> cluster_api::settings() const {
  return settings_answer_in(send("GET", "/v1/settings"));
}

std::optional<std::uint64_t> cluster_api::setting(std::string_view name) const {
  const auto all = settings();
  return all && all->values.contains(name) ? std::optional(all->values.at(name)) : std::nullopt;
}

result<std::string> cluster_api::set_setting(const std::string& name,
                                             std::optional<std::uint64_t> value) const {
  const boost::json::object change{{name, number_or_null(value)}};
  return send("PATCH", "/v1/settings", boost::json::serialize(change));
}

result<rules_answer> cluster_api::rules() const {
  const auto answer = with_list(get("/v1/policy"), "rules");
  if (!answer) return answer.error();
  const auto revision = net::number_of(answer->fields, "revision");
  if (!revision) return lacks_field("revision");
  return rules_answer{answer->json, *revision, strings_in(answer->fields, "rules")};
}

result<std::string> cluster_api::change_rules(const boost::json::object& patch) const {
  return send("PATCH", "/v1/policy", boost::json::serialize(patch));
}

status cluster_api::removals(const std::string& prefix, const row_handler& take) const {
  return for_each("/v1/removals?consistency=linearizable&prefix=" + net::url_escaped(prefix),
                  "removals", take);
}

result<std::vector<listed_disk>> cluster_api::disks() const {
  const auto answer = with_list(get("/v1/node?cluster=true"), "nodes");
  if (!answer) return answer.error();
  std::vector<listed_disk> all;
  for (const auto& one : objects_in(answer->fields, "nodes")) {
    if (one.contains("error")) continue;
    const auto bytes = net::number_of(one, "disk_bytes");
    const auto free_bytes = net::number_of(one, "disk_free_bytes");
    if (!bytes || !free_bytes) return lacks_field(bytes ? "disk_free_bytes" : "disk_bytes");
    all.push_back({text_in(one, "node"), *bytes, *free_bytes,
                   net::number_of(one, "state_bytes").value_or(0),
                   net::number_of(one, "state_bytes_max").value_or(0)});
  }
  return all;
}

result<json_answer> cluster_api::log_totals() const {
  const auto totals = get("/v1/log?segments=false");
  return totals.code() == errc::invalid_argument ? log() : totals;
}

}  // namespace cairn::cli
