// Shows and changes the cluster's settings.
#include "net/http/api/handlers.hpp"
#include "net/http/api/json_members.hpp"
#include "net/records/stream_bodies.hpp"
#include "proto/settings_codec.hpp"

namespace cairn::net {
namespace {

std::string settings_report_json(const settings_report& report) {
  std::string out = R"({"settings":{)";
  for (std::size_t i = 0; i < k_cluster_settings.size(); ++i) {
    const cluster_setting& setting = k_cluster_settings[i];
    append_json_key(out, setting.name);
    member(out += '{', "value", report.values.*setting.value);
    member(out, "source", report.set[i] ? "set" : "flags");
    out += R"(,"flags":{)";
    for (const auto& [node, flags] : report.members) {
      append_json_key(out, node);
      append_or_null(out, flags ? std::optional(flags->values.*setting.value) : std::nullopt);
    }
    out += "}}";
  }
  list_member(out += '}', "conflicts", conflicts_of(report), [&](const settings_conflict& one) {
    member(out += '{', "setting", k_cluster_settings[one.setting].name);
    member(out, "text", one.what + '.');
    member(out, "advice", one.advice + '.');
    out += '}';
  });
  return out += "}\n";
}

void answer_cluster_settings(exchange& x) {
  x.describe_settings(x.parameters.read.linearizable, [&x](const outcome<settings_report>& got) {
    if (const auto* report = std::get_if<settings_report>(&got))
      return x.answer(200, k_json_type, settings_report_json(*report));
    if (x.outcome == write_outcome::not_a_write) return x.fail(std::get<failure>(got));
    // The change is stored, so it must not look rejected.
    x.fail(
        failure{errc::outcome_unknown, "cannot read the changed settings: see GET /v1/settings"});
  });
}

}  // namespace

void run_describe_settings(exchange& x, const request_head&, std::string_view) {
  answer_cluster_settings(x);
}

void run_patch_settings(exchange& x, const request_head&, std::string_view body) {
  const auto patch = parse_settings_patch(body);
  if (!patch) return x.fail(patch.error());
  for (const auto& [number, value] : *patch) {
    x.who.audit(fmt::format("the request sets {} to {}", k_cluster_settings[number].name,
                            value ? std::to_string(*value) : "the flags' value"));
  }
  const std::string encoded = proto::encode_patch(*patch);
  proto::command c{.what = proto::op::patch_settings{encoded}};
  // A write completes after this node has applied it.
  x.write({&c, 1}, [&x](const append_receipt&) { answer_cluster_settings(x); });
}

}  // namespace cairn::net
