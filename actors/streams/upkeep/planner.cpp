#include "actors/streams/upkeep/planner.hpp"

#include <algorithm>
#include <utility>

namespace cairn::actors {
namespace {

bool frees_space(upkeep_job job) {
  return job == upkeep_job::make_room || job == upkeep_job::compact || job == upkeep_job::erase ||
         job == upkeep_job::clean;
}

}  // namespace

upkeep_job planner::next(const upkeep_facts& facts) {
  using enum upkeep_job;
  // Second copies come twice, because the jobs between them write new files too.
  static constexpr std::array k_order{repair,    checkpoint, commit,  second_copies,
                                      make_room, let_go,     compact, erase,
                                      clean,     scrub,      merge,   second_copies};
  CAIRN_CHECK(turn_.step_begun_ns == k_never_ns, "the last job has not ended");
  while (turn_.place < k_order.size()) {
    const upkeep_job job = k_order[turn_.place++];
    if (facts.now_ns < ready_ns(job, facts) || (turn_.has_failed && !frees_space(job))) continue;
    turn_.step_begun_ns = facts.now_ns;
    return job;
  }
  const turn last = std::exchange(turn_, {});
  if (last.has_failed) pause_until_ns_ = facts.now_ns + k_look_again_ns;
  rest_until_ns_ = std::max(rest_until_ns_, facts.now_ns + std::min(last.owed_ns, k_rest_ns_max));
  return idle;
}

void planner::ended(const result<pace>& step, const disk_space& space, std::uint64_t now_ns) {
  CAIRN_CHECK(turn_.step_begun_ns <= now_ns, "no job is running");
  const std::uint64_t took_ns = now_ns - std::exchange(turn_.step_begun_ns, k_never_ns);
  turn_.has_failed |= !step;
  if (step && (!space.is_short || *step == pace::search))
    turn_.owed_ns += rest_after(*step, took_ns);
}

std::uint64_t planner::ready_ns(upkeep_job job, const upkeep_facts& facts) const {
  using enum upkeep_job;
  if (facts.copying && (job == repair || frees_space(job))) return k_never_ns;
  std::uint64_t at_ns = facts.due_ns.at(static_cast<std::size_t>(job));
  if (job == erase || job == compact)
    at_ns = std::max(at_ns, std::min(rest_until_ns_, facts.erasure_urgent_ns));
  if (job == clean) at_ns = std::max(at_ns, rest_until_ns_);
  return job == repair ? at_ns : std::max(at_ns, pause_until_ns_);  // a reader may wait for it
}

std::uint64_t planner::wake_ns(const upkeep_facts& facts) const {
  return std::min({facts.now_ns + k_look_again_ns, ready_ns(upkeep_job::compact, facts),
                   ready_ns(upkeep_job::erase, facts), ready_ns(upkeep_job::clean, facts)});
}

}  // namespace cairn::actors
