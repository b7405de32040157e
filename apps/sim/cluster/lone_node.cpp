#include "apps/sim/cluster/lone_node.hpp"

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/rules/merge_rules.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/streams/recovery_writes.hpp"
#include "apps/sim/base/scheduler.hpp"
#include "apps/sim/cluster/bucket_advice.hpp"
#include "proto/cairn/v1/compaction.pb.h"
#include "proto/settings_codec.hpp"

namespace cairn::sim {
namespace {

template <class Result>
Result surely(Result outcome) {
  CAIRN_CHECK(outcome.ok(), "a good disk fails: {}", outcome.error().detail);
  return outcome;
}

}  // namespace

bool lone_node::can_copy(const node& from) {
  if (!from.up() || !from.driver->is_between_writes() || from.flipped || !from.rot.empty())
    return false;
  const actors::stream_store_counts counts = from.streams->counts();
  const log_index applied = from.store->streams()->summary().applied.entry.index;
  return applied == from.status.visible && applied == from.status.last.index &&
         counts.unready.empty() && counts.history.local_from <= counts.history.next_position &&
         head_of(*from.store).has_catalog();
}

lone_node::lone_node(const node& from, std::uint64_t seed,
                     std::shared_ptr<storage::object_target> target, const std::string& cluster_id)
    : disk_(from.disk.clone_crashed(seed, testing::crash_keep::all)) {
  disk_->set_capacity_bytes(std::nullopt);
  actors::log_store_config config = from.store->config();
  config.history.target = std::move(target);
  open(config);
  last_ms_ = surely(store_->boot_state())->last_timestamp_ms;
  static_cast<void>(surely(store_->publisher().publish(from.status.visible)));
  streams_ = std::move(surely(store_->load_streams())->store);
  streams_->set_members(from.id, {from.id});
  keeper_ = std::make_unique<actors::history_keeper>(
      *disk_, actors::keeper_config(config, cluster_id), store_->streams(), store_->reader());
  keeper_->set_voters(from.id, {from.id});
  keeper_->set_leading(true);
}

lone_node::lone_node(std::uint64_t seed, unix_ms now_ms)
    : disk_(std::make_unique<testing::sim_env>(seed)) {
  disk_->set_now_ms(now_ms);
  actors::log_store_config config;
  config.directory = k_log_directory;
  config.log = {.segment_bytes = 16 * k_kib_bytes, .prefill_bytes = 4096, .spare_segments_max = 0};
  open(config);
  streams_ = std::move(surely(store_->load_streams())->store);
  commit(actors::encode_control({{}, 0, proto::k_cluster_version_max}), 0);
}

lone_node::lone_node(const lone_node& from, std::uint64_t seed)
    : disk_(from.disk_->clone_crashed(seed, testing::crash_keep::all)), last_ms_(from.last_ms_) {
  disk_->set_now_ms(from.disk_->now_ms());
  open(from.store_->config());
  static_cast<void>(surely(store_->publisher().publish(from.store_->publisher().published())));
  streams_ = std::move(surely(store_->load_streams())->store);
}

void lone_node::rest(std::uint64_t ms) {
  disk_->set_now_ms(disk_->now_ms() + static_cast<unix_ms>(ms));
  disk_->set_monotonic_ns(disk_->monotonic_ns() + ms * k_ns_per_ms);
  streams_->set_members(raft::node_id(1), {raft::node_id(1)});
  if (const actors::stream_effects stored = streams_->work(); stored.trim)
    store_->trim(*stored.trim);
}

void lone_node::open(const actors::log_store_config& config) {
  storage::recovery_report report;
  store_ = *surely(actors::log_store::open(
      *disk_, config, std::make_shared<actors::admission_control>(actors::log_limits{}),
      std::make_shared<actors::log_observer>(), report));
}

std::uint64_t lone_node::work(std::uint64_t now_ns) {
  disk_->set_monotonic_ns(now_ns + 1);
  disk_->set_now_ms(k_epoch_ms + static_cast<unix_ms>(now_ns / k_ns_per_ms));
  end_removals();
  finish_round();
  const actors::history_effects kept = keeper_->work();
  store_->admission().uploads.set(kept.status);
  if (kept.command) keeper_->command_ended(write(*kept.command).code);
  const actors::stream_effects stored = streams_->work();
  if (stored.trim) store_->trim(*stored.trim);
  return std::max(now_ns + k_ns_per_ms, kept.command ? 0 : std::min(kept.due_ns, stored.due_ns));
}

void lone_node::end_removals() {
  actors::applied_streams& streams = *store_->streams();
  if (streams.summary().rules < proto::k_cluster_version_undo) return;
  streams.watch_removals(disk_->monotonic_ns());
  actors::expiry_time now;
  // This log's time stands still while it is ahead. The monotonic clock still guards new rows.
  now.settled_ms = now.log_ms = std::max(disk_->now_ms(), last_ms_ + unix_ms{k_erase_ms});
  // The time for retention stays, because the model does not follow this node.
  const unix_ms settled_ms = streams.with_state([](const actors::stream_state& state, const auto&) {
    return state.tables().streams.clock().known().settled_ms;
  });
  if (std::string due = streams.removal_control({now, true}); !due.empty())
    commit(actors::encode_control({{}, settled_ms, 0, std::move(due)}), 0);
}

void lone_node::finish_round() {
  actors::applied_streams& streams = *store_->streams();
  const auto bodies = streams.with_state([&](const actors::stream_state& state, const auto&) {
    return streams.rounds.take_commands(state, {}, disk_->monotonic_ns(), 0);
  });
  // It begins no round, because the model does not follow this node.
  for (const std::string& body : bodies) {
    if (v1::CompactionCommand c; c.ParseFromString(body) && c.has_finish())
      write(item_of({.what = proto::op::compaction{body}}));
  }
}

append_outcome lone_node::write(const append_item& item) {
  return commit(item.payload, item.record_count).at(0);
}

status lone_node::restore(std::string_view bytes) {
  const auto page = proto::decode_page({nullptr, as_byte_span(bytes)});
  if (!page) return page.error();
  proto::command c{.what = proto::op::restore{as_byte_span(bytes),
                                              static_cast<std::uint32_t>(page->positions())}};
  if (page->step == proto::restore_step::none)
    c.what = proto::op::consumer{page->runs.at(0).bytes.text()};
  const auto encode = [&](const actors::stream_state& state, const auto&) {
    if (!proto::begins_merge(*page)) return item_of(c);
    return actors::encode_merge(state.tables(), {page->streams[0].name, proto::op::merge{bytes}});
  };
  const append_outcome outcome = write(store_->streams()->with_state(encode));
  return outcome.code == errc::none ? status() : error{outcome.code, outcome.detail};
}

void lone_node::expire_everything() {
  commit(actors::encode_control({store_->log().next_offset()}), 0);
}

std::vector<append_outcome> lone_node::commit(const shared_bytes& payload,
                                              std::uint32_t positions) {
  last_ms_ = std::max(last_ms_, disk_->now_ms());
  const raft::entry e{.index = store_->log().next_index(),
                      .term = std::max(store_->term(), term_id(1)),
                      .kind = positions == 0 ? raft::entry_kind::control : raft::entry_kind::data,
                      .record_count = positions,
                      .base_offset = store_->log().next_offset(),
                      .timestamp_ms = last_ms_,
                      .payload = payload};
  raft::persist_batch batch;
  if (e.term != store_->term()) batch.state = raft::hard_state{e.term, raft::k_nobody};
  batch.ticket = raft::persist_ticket(e.index.value());
  batch.entries.push_back(e);
  std::vector<append_outcome> outcomes;
  static_cast<void>(surely(store_->write(batch)));
  static_cast<void>(surely(store_->publisher().publish(e.index)));
  static_cast<void>(surely(store_->streams()->apply(e, outcomes)));
  return outcomes;
}

void lone_node::abort_transactions() {
  const auto entries = store_->streams()->with_state(
      [](const auto& state, const auto&) { return actors::recovery_writes(state); });
  for (const append_item& entry : entries)
    write(entry);
  store_->streams()->with_state([](const actors::stream_state& state, const auto&) {
    CAIRN_CHECK(state.transactions().all().empty(), "a transactional id outlives the recovery");
  });
}

record_offset lone_node::erase_everything() {
  std::vector<append_item> trims;
  store_->streams()->with_state([&](const actors::stream_state& state, const auto&) {
    for (const auto* const s : state.streams())
      trims.push_back(item_of({.stream = s->name, .what = proto::op::trim{s->next_offset}}));
  });
  for (const append_item& trim : trims)
    write(trim);
  const std::string patch =
      proto::encode_patch({{setting_number("erase_within_ms").value(), k_erase_ms}});
  const record_offset end = store_->log().next_offset();
  write(item_of({.what = proto::op::patch_settings{patch}}));
  return end;
}

}  // namespace cairn::sim
