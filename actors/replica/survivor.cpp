#include "actors/replica/survivor.hpp"

#include "actors/raft/quorum.hpp"
#include "actors/replica/promotion.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/streams/live/stream_holes.hpp"
#include "actors/streams/stream_store.hpp"
#include "proto/cluster_context.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// True if a configuration that is in effect at the commit index, or later, passes the test.
bool any_since_commit(const raft::boot_state& boot, const auto& test) {
  bool found = test(boot.start_config);
  for (const auto& [index, members] : boot.configs)
    found = test(members) || (found && index > boot.committed);
  return found;
}

}  // namespace

// Whoever sent the last entry had the same configurations before it: see standbys_since().
bool got_only_committed(const raft::boot_state& boot, raft::node_id self) {
  return !any_since_commit(boot, [self](const raft::configuration& members) {
    if (!raft::holds(standbys_of(members), self)) return true;
    const auto context = proto::decode_cluster_context(members.context.span());
    return !context || context->version < proto::k_cluster_version_proofs;
  });
}

// The leader that sent the tail is no witness: it may have crashed before its own sync.
bool has_doubtful_tail(const raft::boot_state& boot, raft::node_id self) {
  if (boot.last <= std::max(boot.committed, boot.start.index)) return false;
  const auto goes_on_without = [self](const raft::configuration& members) {
    return members.joint() ||  // the others may have left it already
           raft::is_quorum(members, [self](raft::node_id node) { return node != self; });
  };
  return any_since_commit(boot, goes_on_without) && !got_only_committed(boot, self);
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
  const auto stable_now = [&store] {
    return store.streams()->with_state([](const stream_state& state, const auto&) {
      return record_offset(state.transactions().first_open_under("").value_or(
          state.applied().next_position.value()));
    });
  };
  const record_offset stable_before_tail = stable_now();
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
                  .stable_before_tail = stable_before_tail,
                  .stable = stable_now(),
                  .half_filled = boot->last < streams->store->whole_at() || is_stale,
                  .holes = holes ? *std::move(holes) : decltype(survivor::holes){}};
}

}  // namespace cairn::actors
