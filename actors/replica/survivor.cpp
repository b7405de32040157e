#include "actors/replica/survivor.hpp"

#include "actors/replica/promotion.hpp"
#include "actors/streams/live/stream_holes.hpp"
#include "actors/streams/stream_store.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// `follows`: the leader of this node's term is another node, and has the whole tail too.
tail_trust trust_under(const raft::configuration& members, raft::node_id self, bool follows) {
  const std::size_t holders = (raft::holds(members.voters, self) ? 1U : 0U) + (follows ? 1U : 0U);
  if (!members.joint() && 2 * holders >= members.voters.size()) return tail_trust::sure;
  // A standby hears of a commit only with its next batch. A doubt would give its last records other
  // idempotency keys in nearly every failover of a busy cluster.
  return follows && raft::holds(standbys_of(members), self) ? tail_trust::assumed
                                                            : tail_trust::doubted;
}

}  // namespace

tail_trust trust_in_tail(const raft::boot_state& boot, raft::node_id self) {
  if (boot.last <= std::max(boot.committed, boot.start.index)) return tail_trust::sure;
  const bool follows = boot.state.vote != self && boot.terms.back().term == boot.state.term;
  tail_trust least = trust_under(boot.start_config, self, follows);
  for (const auto& [index, members] : boot.configs) {
    const tail_trust trust = trust_under(members, self, follows);
    least = index <= boot.committed ? trust : std::max(least, trust);
  }
  return least;
}

result<survivor> examine_survivor(log_store& store) {
  const auto incomplete = [&store] {
    return error{errc::unavailable,
                 fmt::format("{} has not finished copying the log: use another node, or a backup",
                             store.config().directory)};
  };
  if (store.blank()) return incomplete();
  const auto streams = store.load_streams();
  if (!streams) return streams.error();
  const auto boot = store.boot_state();
  if (!boot) return boot.error();
  // A copied state is ahead of the log until that has been reset.
  if (store.streams()->summary().applied.entry.index > store.publisher().published())
    return incomplete();
  // The new cluster commits these, and they may delete what is missing.
  std::vector<append_outcome> outcomes;
  for (const raft::entry& e : streams->unapplied) {
    if (auto applied = store.streams()->apply(e, outcomes); !applied) return applied.error();
  }
  auto holes = find_holes(*store.streams(), store.log().start().next_offset);
  if (!holes && holes.code() != errc::corruption) return holes.error();
  const bool is_stale = store.streams()->with_state(
      [&](const auto& state, const auto&) { return store.streams()->is_stale(state); });
  return survivor{.boot = *boot,
                  .unconfirmed_count = streams->unapplied.size(),
                  .half_filled = boot->last < streams->store->whole_at() || is_stale,
                  .holes = holes ? *std::move(holes) : decltype(survivor::holes){}};
}

}  // namespace cairn::actors
