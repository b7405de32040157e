#include "actors/replica/survivor.hpp"

#include "actors/streams/live/stream_holes.hpp"
#include "actors/streams/stream_store.hpp"

#include <fmt/format.h>

namespace cairn::actors {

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
