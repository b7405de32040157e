#include "apps/sim/workloads/standby/site_loss.hpp"

#include "actors/replica/survivor.hpp"
#include "actors/streams/recovery_writes.hpp"
#include "apps/sim/cluster/node.hpp"
#include "apps/sim/workloads/backups/restored_stream.hpp"

namespace cairn::sim {
namespace {

result<std::unique_ptr<actors::log_store>> open_survivor(storage::env& disk) {
  actors::log_store_config config;
  config.directory = k_log_directory;
  config.log = {.segment_bytes = 128 * k_kib_bytes,
                .index_bytes = 8192,
                .prefill_bytes = 4096,
                .spare_segments_max = 0};
  storage::recovery_report report;
  return actors::log_store::open(disk, config,
                                 std::make_shared<actors::admission_control>(actors::log_limits{}),
                                 std::make_shared<actors::log_observer>(), report);
}

/// The rows cover cursors, subscriptions, identities, rules, tokens and quotas.
status check_survivors_rows(actors::applied_streams& got, std::span<const raft::entry> entries) {
  actors::applied_streams wanted;
  std::vector<append_outcome> outcomes;
  for (const raft::entry& e : entries) {
    if (auto applied = wanted.apply(e, outcomes); !applied) return applied;
  }
  if (got.take_checkpoint(true).rows.blocks == wanted.take_checkpoint(true).rows.blocks) return {};
  return error{errc::internal, fmt::format("its state is not that of entry {}", entries.size())};
}

std::string judge_survivors_stream(const actors::log_store& store, const std::string& name,
                                   const past_records& then) {
  const auto got = read_restored(store, name);
  if (!got) return "cannot be read: " + got.error().detail;
  if (got->bounds.next.value() != then.next()) return fmt::format("must end at {}", then.next());
  std::string wrong = then.check_written(*got);
  if (wrong.empty()) wrong = then.check_shown(*got, 0);
  return wrong.empty() ? then.check_missing(*got, got->bounds.lowest.value(), true) : wrong;
}

status check_survivors_records(storage::env& disk, const model& records, std::uint64_t position) {
  const auto opened = open_survivor(disk);
  if (!opened) return opened.error();
  actors::log_store& store = **opened;
  const auto shown = store.publisher().publish(raft::prior(store.log().next_index()));
  if (!shown) return shown.error();
  const auto loaded = store.load_streams();
  if (!loaded) return loaded.error();
  if (store.streams()->tables()->local_from != 0) return {};  // left to the recovery_drill
  std::map<std::uint64_t, std::string> names;
  store.streams()->with_state([&names](const actors::stream_state& state, const auto&) {
    for (const auto* const s : state.streams())
      names[s->id] = s->name;
  });
  for (const auto& [id, name] : names) {
    const std::string wrong = judge_survivors_stream(store, name, {*records.find(id), position});
    if (!wrong.empty())
      return error{errc::internal, fmt::format("at position {}, {} {}", position, name, wrong)};
  }
  return {};
}

}  // namespace

result<bool> try_recovery(storage::env& disk, raft::node_id survivor,
                          std::span<const raft::entry> committed, const model& records) {
  auto opened = open_survivor(disk);
  if (!opened) return opened.error();
  actors::log_store& store = **opened;
  const auto found = actors::examine_survivor(store);
  if (!found) return found.error();
  if (found->half_filled || !found->holes.empty())
    return error{errc::unavailable, "it has not finished copying"};
  const std::uint64_t last = found->boot.last.value();
  if (last > committed.size() || committed[last - 1].term != store.log().last_term()) {
    if (!actors::got_only_committed(found->boot, survivor)) return false;
    return error{errc::internal, fmt::format("it trusts entry {}, which is not committed", last)};
  }

  raft::configuration alone;
  alone.voters = {survivor};
  const auto aborts = store.streams()->with_state(
      [](const auto& state, const auto&) { return actors::recovery_writes(state); });
  status done = check_survivors_rows(*store.streams(), committed.first(last));
  if (done) done = store.force_configuration(alone, aborts);
  if (done) done = store.close();
  opened->reset();
  if (done) done = check_survivors_records(disk, records, found->boot.next_offset.value());
  if (!done) return error{errc::internal, done.error().detail};
  return true;
}

}  // namespace cairn::sim
