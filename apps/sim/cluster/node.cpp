#include "apps/sim/cluster/node.hpp"

#include "actors/recorder/replay.hpp"
#include "apps/sim/cluster/bucket_advice.hpp"
#include "apps/sim/cluster/cluster.hpp"
#include "apps/sim/cluster/raft_checks.hpp"

namespace cairn::sim {

node::node(cluster& of, std::uint64_t number, std::uint64_t seed)
    : owner(of),
      id(number),
      index(number - 1),
      disk(seed),
      durable(disk, k_log_directory),
      raft_random_(~seed) {}

void node::note(std::string_view what, std::uint64_t a, std::uint64_t b, std::uint64_t c) const {
  owner.note_of(id.value(), what, a, b, c);
}

void node::fail(const std::string& why) const {
  owner.fail(why, id.value());
}

void node::set_clocks() {
  disk.set_monotonic_ns(owner.now_ns() + 1);
  disk.set_now_ms(owner.true_ms() + wall_offset_ms);
  if (replica) replica->set_time({disk.monotonic_ns(), disk.now_ms()});
}

void node::later(std::uint64_t delay_ns, std::function<void()> what) {
  owner.after(delay_ns, [this, planned_in = life, what = std::move(what)]() mutable {
    if (life != planned_in || !up() || !owner.ok()) return;
    if (is_paused) return while_paused_.push_back(std::move(what));
    set_clocks();
    what();
  });
}

std::uint64_t node::disk_delay_ns() const {
  return owner.random.below(owner.options[opt::disk_delay_us] * 1000);
}

void node::disk_job(std::function<void()> what, std::uint64_t written_bytes) {
  disk_free_ns = std::max(owner.now_ns(), disk_free_ns) + 1 + disk_delay_ns();
  if (const std::uint64_t rate = owner.options[opt::disk_kib_per_s] * k_kib_bytes; rate != 0)
    disk_free_ns += written_bytes * k_ns_per_s / rate;
  later(disk_free_ns - owner.now_ns(), std::move(what));
}

void node::pause() {
  CAIRN_CHECK(up() && !is_paused, "node {} cannot pause", id.value());
  note("pauses");
  is_paused = true;
}

void node::resume() {
  if (!std::exchange(is_paused, false)) return;
  note("resumes: events", while_paused_.size());
  for (auto& what : std::exchange(while_paused_, {}))
    later(0, std::move(what));
}

node_config node::config() const {
  const swarm& s = owner.options;
  const cluster_settings& flags = owner.flags.of(index);
  node_config made;
  actors::log_store_config& files = made.store;
  files.directory = k_log_directory;
  files.log.segment_bytes = s[opt::segment_bytes];
  files.log.index_bytes = 8192;
  files.log.prefill_bytes = 4096;
  files.log.spare_segments_max = 0;
  files.retention = {s[opt::segment_ms], flags.retention_bytes, flags.retention_ms};
  files.undo_ms = flags.undo_ms;
  files.history = {s[opt::compress_ms], flags.erase_within_ms, owner.bucket, flags.history_after_ms,
                   s[opt::cache_bytes]};
  files.history.settle_ms = s[opt::settle_ms];
  files.history.key_table_bytes = s[opt::key_table_bytes];
  files.history.table_block_bytes = index * 32 * k_kib_bytes;  // none, or a few blocks
  files.history.open_tables_max = 2 * index;
  files.history.listed_tables_max = 2 + 4 * index;

  made.replica.version_assumed = proto::k_cluster_version_max;
  made.replica.tick_ns = 50'000'000;
  made.replica.clock_set_from_ms = actors::log_clock::k_year_2020_ms;
  raft::core_config& core = made.replica.core;
  core.self = id;
  if (s[opt::small_windows] != 0) {  // down to one entry per message, and one message in flight
    core.append_bytes_max = s[opt::append_bytes];
    core.peer_window_bytes = 3 * s[opt::append_bytes];
    core.window_bytes_max = 2000;
    core.uncommitted_bytes_max = 20'000;
    core.promote_lag_entries_max = 5;
    made.replica.window = {.first_bytes = 2000, .least_bytes = 500};
  }
  owner.tell(&observer::configure, *this, made);
  return made;
}

result<std::unique_ptr<actors::log_store>> node::open_store(storage::env& on) const {
  storage::recovery_report report;
  return actors::log_store::open(on, config().store,
                                 std::make_shared<actors::admission_control>(actors::log_limits{}),
                                 std::make_shared<actors::log_observer>(), report);
}

void node::start() {
  if (up() || ruined || is_away) return;
  ++life;
  set_clocks();
  auto opened = open_store(disk);
  if (!opened) return start_failed(opened.error());
  store = std::move(*opened);
  auto loaded = store->load_streams();
  if (!loaded) return start_failed(loaded.error());
  const auto boot = store->boot_state();
  if (!boot) return fail("does not start: " + boot.error().detail);
  note("starts: last entry, term, start", boot->last.value(), boot->state.term.value(),
       boot->start.index.value());
  fail(check_recovered(*this, *boot));
  if (!owner.ok()) return;
  streams = std::move(loaded->store);
  owner.tell(&observer::opened, *this);
  start_replica(*boot, std::move(loaded->unapplied));
  owner.tell(&observer::files_changed, *this);
  disk_free_ns = 0;
  driver = std::make_unique<replica_driver>(*this);
  if (started_with.repairs) repair = std::make_unique<repair_driver>(*this);
  if (owner.bucket) keeper = std::make_unique<keeper_driver>(*this);
  upkeep = std::make_unique<upkeep_driver>(*this);
  driver->drive_soon();
  owner.links_changed();
}

void node::start_replica(const raft::boot_state& boot, std::vector<raft::entry> unapplied) {
  started_with = config();
  actors::replica_config& rules = started_with.replica;
  if (const std::uint64_t bytes = owner.options[opt::recorder_bytes]; bytes != 0) {
    rules.recorder = std::make_shared<actors::flight_recorder>(
        bytes, actors::recorder_identity{"n", "c", "default", "sim", rules.core, rules.tick_ns});
  }
  rules.streams = store->streams();
  replica = std::make_unique<actors::replica>(rules, boot, raft_random_, std::move(unapplied));
  if (owner.flags.context().empty()) owner.version = std::max(owner.version, rules.version_assumed);
  port = std::make_unique<replica_port>(*this);
  reads = std::make_unique<read_port>(*this);
  consumers = std::make_unique<consumer_port>(*this);
  set_clocks();
  status = replica->core().status();
  status.commit = boot.start.index;  // so that a single voter's commits at its start are checked
}

void node::start_failed(const error& why) {
  note("does not start: code", static_cast<std::uint64_t>(why.code));
  store.reset();
  ruined = why.code == errc::corruption && flipped;
  if (ruined) return;
  if (!owner.has_faults() || why.code != errc::io_error)
    return fail("does not start: " + why.detail);
  disk.crash();
  start_later();
}

void node::start_later() {
  owner.after(1 + owner.random.below(owner.options[opt::down_ms] * k_ns_per_ms),
              [this] { start(); });
}

void node::check_recording() const {
  // A recorder stays empty while the core's state is too large for it.
  if (!started_with.replica.recorder || started_with.replica.recorder->counts().images == 0) return;
  owner.counts.add("cluster", "replays");
  const auto dump = actors::decode_dump(started_with.replica.recorder->dump("simulation", 0));
  const std::string wrong = dump ? actors::first_mismatch(*dump) : dump.error().detail;
  if (!wrong.empty()) fail("the recording does not replay: " + wrong);
}

void node::crash(testing::crash_keep keep) {
  if (!up()) return;
  note(keep == testing::crash_keep::all ? "is killed" : "loses power");
  check_recording();
  driver->break_off();
  flip_rot();  // the repair at startup is not simulated
  rot.clear();
  disk.crash(keep);
  consumers.reset();
  reads.reset();
  port.reset();
  repair.reset();
  keeper.reset();
  upkeep.reset();
  driver.reset();
  streams.reset();
  replica.reset();
  started_with = {};
  store.reset();
  while_paused_.clear();
  is_paused = false;
  ++life;
  owner.counts.add("cluster", "restarts");
  owner.tell(&observer::stopped, *this);
  owner.links_changed();
  start_later();
}

void node::send(append_item item) {
  later(0, [this, item = std::move(item)]() mutable {
    item.deadline_ns = owner.now_ns() + k_ns_per_s;
    const auto taken = port->submit(replica_port::k_operator, item, [](const append_outcome&) {});
    if (!taken) note("refuses an operator: code", static_cast<std::uint64_t>(taken.code()));
    driver->drive_soon();
  });
}

void node::change_members(std::vector<raft::member_change> changes) {
  later(0, [this, request = owner.next_id(), changes = std::move(changes)] {
    note("membership change: request", request);
    port->expect_answer(request);
    replica->change_membership(request, changes, owner.flags.context());
    driver->drive_soon();
  });
}

void node::transfer_leadership(raft::node_id to) {
  later(0, [this, request = owner.next_id(), to] {
    note("leadership transfer: request, target", request, to.value());
    port->expect_answer(request);
    replica->transfer(request, to);
    driver->drive_soon();
  });
}

void node::flip_rot() {
  for (const rotten_bit& bit : rot) {
    if (disk.exists(bit.path)) disk.flip_bit(bit.path, bit.position, bit.bit);
  }
}

bool node::mend_tables() const {
  if (!rotten_tables && !rotten_records) return true;
  bool is_whole = true;
  const auto tables = store->streams()->tables();
  for (const auto& table : tables->files) {
    const record_offset begin(table->begin);
    static_cast<void>(streams->repair(begin));  // if it mends the table, it reads no records
    is_whole &= streams->repair(begin).ok();
  }
  return is_whole;
}

std::string node::describe() const {
  const raft::core_status& s = status;
  std::string text = fmt::format(
      "node {}: {} role {} term {} leader {} log ({}, {}] of term {} commit {} visible {} "
      "durable {} voters {} joint {} fenced {} writing {}\n",
      id.value(), ruined ? "ruined" : (up() ? "up" : "down"), static_cast<int>(s.as),
      s.term.value(), s.leader.value(), s.start.index.value(), s.last.index.value(),
      s.last.term.value(), s.commit.value(), s.visible.value(), s.durable.value(),
      s.config.voters.size(), s.config.joint(), s.fenced, up() && driver->is_writing());
  if (capacity_bytes)
    text += fmt::format("  disk: {} of {} bytes used\n", disk.used_bytes(), *capacity_bytes);
  for (const rotten_bit& bit : rot)
    text += fmt::format("  rotten: entry {} in {}\n", bit.entry.value(), bit.path);
  for (const auto& [other, peer] : s.peers) {
    text += fmt::format("  peer {}: match {} next {} state {} window {}\n", other.value(),
                        peer.match.value(), peer.next.value(), static_cast<int>(peer.state),
                        peer.window_bytes);
  }
  if (!up()) return text;
  if (const auto why = streams->counts().unready; !why.empty())
    text += fmt::format("  not ready: {}\n", why);
  if (const auto why = store->admission().uploads.get()->trouble; !why.empty())
    text += fmt::format("  bucket: {}\n", why);
  if (keeper && leads()) text += fmt::format("  history: {}\n", head_of(*store).ShortDebugString());
  return text;
}

}  // namespace cairn::sim
