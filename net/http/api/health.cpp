// livez, readyz, metrics, openapi.json.
#include "net/http/api/handlers.hpp"
#include "net/http/api/inspect.hpp"
#include "net/http/api/json_members.hpp"
#include "net/http/http_metrics.hpp"
#include "proto/unready_words.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <array>
#include <fmt/ranges.h>

namespace cairn::net {

namespace {

constexpr std::string_view k_metrics_type = "text/plain; version=0.0.4; charset=utf-8";

void answer_readiness(exchange& x, const std::vector<std::string>& reasons) {
  if (reasons.empty()) return x.answer(200, k_json_type, "{\"status\":\"ready\"}\n");
  problem unready = failure{errc::unavailable, fmt::format("{}", fmt::join(reasons, "; "))};
  list_member(unready.facts, "reasons", reasons,
              [&](const std::string& reason) { append_json_string(unready.facts, reason); });
  if (x.context().cluster_id.empty()) unready = std::move(unready).with_fact("state", "joining");
  x.fail(unready);
}

/// 200 means: this node votes or is a standby, and has stored and applied all that was committed
/// before the request. `reasons` are those of the plain check.
void answer_in_sync(exchange& x, std::vector<std::string> reasons) {
  // Clients must reach a full node, to read and to free space.
  const bool full = std::erase(reasons, proto::k_unready_disk_full) > 0;
  const broker_list cluster = x.service().node.brokers();
  const auto self = std::ranges::find(cluster.members, cluster.self, &broker::number);
  if (reasons.empty() && (self == cluster.members.end() || !(self->votes || self->is_standby)))
    reasons.emplace_back("this node is not a voter yet");
  // A full leader may lack room for the first entry of its term, which a linearizable read waits
  // for. It has all committed entries, and steps down without a majority.
  if (!reasons.empty() || (full && cluster.leader == cluster.self))
    return answer_readiness(x, reasons);
  // Only the wait matters, so it asks about no stream.
  x.read(set_query{}, true, [&x](const outcome<set_reply>& got) {
    if (std::holds_alternative<set_reply>(got)) return answer_readiness(x, {});
    answer_readiness(x, {"this node is behind, or reaches no leader: see /v1/explain"});
  });
}

void append_metric_label(std::string& out, std::string_view name, std::string_view value) {
  out.append(name).append("=\"");
  for (const char c : value) {
    if (c == '\\' || c == '"' || c == '\n') out += '\\';
    out += c == '\n' ? 'n' : c;
  }
  out += '"';
}

/// The text format of Prometheus, without the help.
std::string relayed_metrics_text(const v1::MetricList& list) {
  std::string out;
  for (const auto& metric : list.families()) {
    out += fmt::format("# TYPE {} {}\n", metric.name(), metric.type());
    for (const auto& sample : metric.samples()) {
      out.append(metric.name()).append(sample.suffix());
      char separator = '{';
      for (const auto& label : sample.labels()) {
        out += std::exchange(separator, ',');
        append_metric_label(out, label.first, label.second);
      }
      out += fmt::format("{} {}\n", sample.labels().empty() ? "" : "}", sample.value());
    }
  }
  return out;
}

}  // namespace

// Ignores Accept: probes send all kinds of values and need only the status.
std::optional<problem> check_health(exchange&, check_input&) {
  return std::nullopt;
}

void run_livez(exchange& x, const request_head&, std::string_view) {
  if (x.route->pattern == "/livez") return x.answer(200, k_json_type, "{\"status\":\"ok\"}\n");
  // Some mean readiness by /healthz. But a probe that restarts nodes must never depend on others.
  x.answer(200, k_json_type,
           R"({"status":"ok","detail":"as /livez; /readyz tells whether it serves requests"})"
           "\n");
}

// The header is for probes that must work with older nodes too: they ignore it, but would refuse
// the parameter.
std::optional<problem> check_readyz(exchange& x, check_input& in) {
  auto check = in.query.take("check");
  for (const header_field& field : in.head.cairn_fields) {
    if (!check && iequals(field.name, "Cairn-Check")) check = field.value;
  }
  if (check && *check != "in-sync")
    return bad_argument(fmt::format("unknown check '{}': expected in-sync", *check));
  x.parameters.read.linearizable = check.has_value();
  return std::nullopt;
}

void run_readyz(exchange& x, const request_head&, std::string_view) {
  std::vector<std::string> reasons = x.service().node.unready_reasons();
  if (x.service().draining) reasons.emplace_back("the gateway is stopping");
  if (x.parameters.read.linearizable) return answer_in_sync(x, std::move(reasons));
  answer_readiness(x, reasons);
}

std::optional<problem> check_metrics(exchange& x, check_input& in) {
  if (auto wrong = take_node(x, in.query)) return wrong;
  constexpr std::array<std::string_view, 1> offers{"text/plain"};
  std::size_t chosen = 0;
  return negotiate_or_refuse(in.head, offers, chosen);
}

void run_metrics(exchange& x, const request_head&, std::string_view) {
  x.context().flush_metrics();
  if (x.parameters.node.empty())
    return x.answer(200, k_metrics_type, format_metrics(*x.context().config.registry));
  v1::InspectRequest question = asking(&inspect_request::mutable_metrics);
  question.set_node(x.parameters.node);
  x.inspect(std::move(question), k_inspect_deadline, [&x](const inspect_answer& got) {
    if (got.what->metrics().more() == 0)
      return x.answer(200, k_metrics_type, relayed_metrics_text(got.what->metrics()));
    x.fail(failure{errc::unavailable, "too many metrics to pass on: ask that node directly"});
  });
}

void run_openapi(exchange& x, const request_head&, std::string_view) {
  x.answer(200, k_json_type, openapi_text());
}

}  // namespace cairn::net
