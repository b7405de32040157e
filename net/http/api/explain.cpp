// GET /v1/explain and POST /v1/trace: the console's commands of the same names.
#include "net/explain/explain.hpp"

#include "net/explain/explain_trace.hpp"
#include "net/http/api/inspect.hpp"
#include "net/http/api/inspect_json.hpp"
#include "proto/trace_words.hpp"

namespace cairn::net {

namespace {

/// `said`: the node's answers about its facts, replica, log and events, in this order.
console::node_view view_of(const std::string& node,
                           const std::vector<outcome<inspect_answer>>& said) {
  const auto error_at = [&](std::size_t i) {
    const auto* failed = std::get_if<failure>(&said[i]);
    return failed ? std::optional(error{failed->code, failed->detail}) : std::nullopt;
  };
  const auto answer_at = [&](std::size_t i) {
    return std::get<inspect_answer>(said[i]).what.get();
  };
  console::node_view view;
  view.node = node;
  view.silent = error_at(0);
  if (view.silent) return view;
  view.facts = answer_at(0)->node_facts();
  view.no_raft = error_at(1);
  if (!view.no_raft) view.raft = answer_at(1)->raft();
  if (!error_at(2)) view.log = answer_at(2)->log_state();
  if (!error_at(3)) {
    const auto& events = answer_at(3)->events().events();
    view.events.assign(events.begin(), events.end());
  }
  return view;
}

void append_explanation(std::string& out, const std::string& via, const cluster_answers& all) {
  console::situation seen;
  seen.via = via;
  seen.members = all.members;
  for (const auto& [node, said] : all.by_node) {
    const auto* known = console::member_in(seen, node);
    if (node != via && known != nullptr && known->state() == "left") continue;
    const auto& view = seen.nodes.emplace_back(view_of(node, said));
    if (!view.silent && (node == via || seen.now_ms == 0)) seen.now_ms = view.facts.now_ms();
  }
  const auto findings = console::explain(seen);
  member(out, "headline", console::headline(seen, findings));
  const auto* leader = console::leader_in(seen);
  append_json_key(out, "leader");
  append_or_null(out, leader == nullptr ? std::string() : leader->node);
  const bool bad = std::ranges::count(findings, console::weight::bad, &console::finding::how) > 0;
  member(out, "severity", console::weight_name(bad ? console::weight::bad : console::weight::good));
  member(out, "removed", console::via_was_removed(seen));
  // The browser console compares it with the lag of each subscription.
  if (leader != nullptr && leader->log && leader->log->retention_ms() != 0)
    member(out, "retention_ms", leader->log->retention_ms());
  list_member(out, "lagging", console::lagging_in(seen),
              [&](const std::string& node) { append_json_string(out, node); });
  list_member(out, "findings", findings, [&](const console::finding& one) {
    out += '{';
    member(out, "topic", one.topic);
    member(out, "severity", console::weight_name(one.how));
    member(out, "text", one.text);
    member(out, "advice", one.advice);
    out += '}';
  });
}

std::string trace_json(const v1::Trace& trace) {
  std::string out = "{";
  member(out, "headline", console::headline(trace));
  member(out, "stream", proto::k_trace_stream);
  members(out, trace, "offset term index entry_node leader durable_on replicas total_ns");
  list_member(out, "steps", trace.steps(), [&](const v1::TraceStep& step) {
    members(out += '{', step, "node actor what at_ns took_ns");
    member(out, "waited", console::waited_for(trace, step));
    out += '}';
  });
  return out += "}\n";
}

}  // namespace

void run_explain(exchange& x, const request_head&, std::string_view) {
  std::vector questions{asking(&inspect_request::mutable_node_facts),
                        asking(&inspect_request::mutable_raft), asking_log_totals(),
                        asking(&inspect_request::mutable_events)};
  answer_from_all(x, std::move(questions), [&x](std::string& out, const cluster_answers& all) {
    append_explanation(out, x.service().node.node_id(), all);
  });
}

std::optional<problem> check_trace(exchange& x, check_input& in) {
  x.body_limit_bytes = k_kib_bytes;
  return check_json_only(x, in);
}

void run_trace(exchange& x, const request_head&, std::string_view body) {
  if (!body.empty() && body != "{}") return x.fail(bad_argument("the body must be empty or {}"));
  constexpr std::chrono::milliseconds k_deadline{5'000};
  x.inspect(asking(&inspect_request::mutable_trace), k_deadline,
            [&x](const outcome<inspect_answer>& got) {
              if (const auto* answer = std::get_if<inspect_answer>(&got))
                return x.answer(200, k_json_type, trace_json(answer->what->trace()));
              // Collecting the times can fail after the record was stored.
              if (std::get<failure>(got).code == errc::unavailable)
                x.outcome = write_outcome::unknown;
              x.fail(std::get<failure>(got));
            });
}

}  // namespace cairn::net
