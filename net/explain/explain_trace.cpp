#include "net/explain/explain_trace.hpp"

#include "net/explain/human.hpp"
#include "proto/trace_words.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::console {

namespace {

std::uint64_t end_ns_of(const v1::TraceStep& step) {
  return step.at_ns() + step.took_ns();
}

bool is_on_a_disk(const v1::TraceStep& step) {
  return step.actor() == "log" || step.what() == proto::step::k_acknowledged;
}

std::string wait_text(const v1::Trace& trace, const v1::TraceStep& step) {
  if (step.actor() == "log") return "waiting for the disk of " + step.node();
  if (is_on_a_disk(step)) return "waiting for " + step.node() + ", which completed the majority";
  if (step.node() == trace.leader()) return "waiting in the queue of " + step.node();
  return fmt::format("the round trip to {}", trace.leader());
}

}  // namespace

bool waited_for(const v1::Trace& trace, const v1::TraceStep& step) {
  if (step.took_ns() == 0) return false;
  if (!is_on_a_disk(step)) return true;
  std::uint64_t committed_ns = trace.total_ns();
  for (const auto& one : trace.steps()) {
    if (one.what().starts_with(proto::step::k_committed)) committed_ns = one.at_ns();
  }
  const v1::TraceStep* last = nullptr;
  for (const auto& one : trace.steps()) {
    const bool durable =
        one.what().starts_with(proto::step::k_synced) || one.what() == proto::step::k_acknowledged;
    // The followers may commit it alone, but the answer still waits for the leader's disk.
    if (durable && one.node() == trace.leader() && end_ns_of(one) > committed_ns)
      return step.node() == trace.leader();
    if (!durable || end_ns_of(one) > committed_ns) continue;
    if (last == nullptr || end_ns_of(one) > end_ns_of(*last)) last = &one;
  }
  return step.node() == (last == nullptr ? trace.leader() : last->node());
}

const v1::TraceStep* longest_wait(const v1::Trace& trace) {
  const v1::TraceStep* longest = nullptr;
  for (const auto& step : trace.steps()) {
    if (!waited_for(trace, step) || step.took_ns() > trace.total_ns()) continue;
    if (longest == nullptr || step.took_ns() > longest->took_ns()) longest = &step;
  }
  return longest;
}

std::string headline(const v1::Trace& trace) {
  auto text = fmt::format("This append took {}.", short_time_text(trace.total_ns()));
  const auto* longest = longest_wait(trace);
  if (longest == nullptr) return text;
  // On a busy machine, threads wait for a processor longer than for any disk.
  std::uint64_t between_ns = trace.total_ns();
  for (const auto& step : trace.steps()) {
    if (waited_for(trace, step)) between_ns -= std::min(between_ns, step.took_ns());
  }
  return fmt::format(
      "{} {} % of it was {}.", text,
      std::max(between_ns, longest->took_ns()) * 100 / trace.total_ns(),
      between_ns > longest->took_ns() ? "waiting between the steps" : wait_text(trace, *longest));
}

}  // namespace cairn::console
