#include "apps/sim/world.hpp"

#include "apps/sim/cluster/direct_reads.hpp"
#include "apps/sim/faults/member_replacer.hpp"
#include "apps/sim/faults/recovery_drill.hpp"
#include "apps/sim/model/history_checker.hpp"
#include "apps/sim/workloads/backups/backup_operator.hpp"
#include "apps/sim/workloads/keys/keyed_clients.hpp"
#include "apps/sim/workloads/undo/undo_operator.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::sim {
namespace {

/// After the faults stop, the group must elect a leader, commit and converge within this time.
constexpr std::uint64_t k_liveness_ns = 60 * k_ns_per_s;
/// A running node answers every append, read and request within this time.
constexpr std::uint64_t k_answer_ns = 30 * k_ns_per_s;
constexpr std::uint64_t k_mishap_ms = 1000;

}  // namespace

world::world(std::uint64_t seed, const swarm& config)
    : seed_(seed),
      swarm_(config),
      random_(seed * 0x9e3779b97f4a7c15U + 1),
      time_(random_.next()),
      net_(time_, random_.next(), config.nodes, config.net,
           [this](const packet& p) { deliver(p); }),
      clients_(config.clients) {
  for (std::uint64_t i = 0; i < config.nodes; ++i) {
    machines_.push_back(std::make_unique<machine>(random_.next(), raft::node_id(i + 1)));
    const std::uint64_t skew = random_.below(2 * config.clock_skew_percent + 1);
    machines_.back()->tick_ns =
        500'000 * (100 + skew - config.clock_skew_percent);  // 50 ms, skewed
  }
  // Membership changes are not combined with permanent damage to a minority.
  flips_max_ = config.member_ms == 0 ? (config.voters - 1) / 2 : 0;
  if (config.workers != 0) checker_ = std::make_unique<delivery_checker>(model_);
  if (config.topic_ms != 0) groups_ = std::make_unique<group_checker>();
  if (config.topic_ms + config.keyed_ms != 0)
    gaps_ = std::make_unique<gap_checker>(model_, config.clock_jump_ms + config.wrong_clocks == 0);
  if (config.upload_ms != 0) bucket_ = std::make_shared<watched_bucket>(random_.next());
  if (config.founders != 0) swarm_.voters = config.founders;
  if (config.founders + config.standbys != 0) {
    replacer_ = std::make_unique<member_replacer>(
        random_.next(),
        member_replacer::surroundings{
            swarm_, time_, machines_, faults_, [this] { return leader(); },
            [this](std::uint64_t index, raft::member_change one) { propose_members(index, {one}); },
            [this](std::uint64_t index, const std::string& why) { fail(index, why); }});
  }
  const operator_surroundings around{swarm_, time_, failure_,
                                     [this](std::function<void(machine&)> what) {
                                       on_machine(random_.coin() ? leader_or_any() : any_machine(),
                                                  0, std::move(what));
                                     },
                                     [this](const std::string& why) { fail(k_world, why); }};
  if (config.backup_ms != 0) {
    backups_ = std::make_unique<backup_operator>(random_.next(), around, model_,
                                                 bucket_ ? &bucket_->objects() : nullptr);
  }
  if (config.undo_ms != 0)
    undos_ = std::make_unique<undo_operator>(random_.next(), around, model_, flags_);
  if (config.access_ms != 0) access_ = std::make_unique<access_operator>(random_.next(), around);
  if (config.quota_ms != 0)
    quotas_ = std::make_unique<quota_operator>(random_.next(), around, model_);
  if (config.standbys != 0) add_standbys();
}

void world::add_standbys() {
  const std::uint64_t first = swarm_.nodes - swarm_.standbys;
  CAIRN_CHECK(swarm_.voters <= first, "a standby would start as a voter");
  for (std::uint64_t far = first; far < swarm_.nodes; ++far) {
    for (std::uint64_t near = 0; near < first; ++near)
      net_.set_distance(near, far, swarm_.distance_ms * k_ns_per_ms);
  }
  standbys_ = std::make_unique<standby_site>(
      random_.next(),
      standby_site::surroundings{
          swarm_, time_, machines_, model_, flags_, faults_, appends_ok_,
          [this](std::uint64_t index) { end(index, testing::crash_keep::at_random); },
          [this](std::uint64_t index) { start(index); },
          [this](std::uint64_t index, const std::string& why) { fail(index, why); }});
}

world::~world() = default;

actors::log_store_config world::store_config(std::uint64_t index) const {
  actors::log_store_config config;
  config.directory = k_log_directory;
  config.log.segment_bytes = swarm_.segment_bytes;
  config.log.index_bytes = 8192;
  config.log.prefill_bytes = 4096;
  config.log.spare_segments_max = 0;
  const cluster_settings& flags = flags_.of(index);
  config.retention = {swarm_.segment_ms, flags.retention_bytes, flags.retention_ms};
  config.undo_ms = flags.undo_ms;
  const bool strays = swarm_.mishap == bucket_mishap::own_bucket && index == 0 && faults_;
  config.history = {swarm_.compress_ms, flags.erase_within_ms,
                    strays ? bucket_->elsewhere() : bucket_, flags.history_after_ms,
                    swarm_.cache_bytes};
  config.history.key_table_bytes = swarm_.key_table_bytes;
  config.history.table_block_bytes = index * 32 * k_kib_bytes;  // none, or a few blocks
  config.history.open_tables_max = 2 * index;
  config.history.listed_tables_max = 2 + 4 * index;
  return config;
}

result<std::unique_ptr<actors::log_store>> world::open_store(std::uint64_t index,
                                                             testing::sim_env& disk) const {
  storage::recovery_report report;
  return actors::log_store::open(disk, store_config(index),
                                 std::make_shared<actors::admission_control>(actors::log_limits{}),
                                 std::make_shared<actors::log_observer>(), report);
}

actors::replica_config world::replica_config(std::uint64_t index) const {
  actors::replica_config config;
  // Some clusters start with the old rules. A node that restarts brings the new ones.
  config.version_assumed = proto::k_cluster_version_max;
  if (time_.now_ns() < swarm_.upgrade_at_ms * k_ns_per_ms)
    config.version_assumed = swarm_.old_version;
  if (seed_ % 8 == 0 && !gaps_ && swarm_.mishap == bucket_mishap::none &&
      time_.now_ns() < k_ns_per_s)
    config.version_assumed = proto::k_cluster_version_restore;
  config.core.self = machines_[index]->node;
  config.tick_ns = 50'000'000;
  config.clock_set_from_ms = actors::log_clock::k_year_2020_ms;
  if (swarm_.small_disks != 0) config.room_wanted_bytes = swarm_.segment_bytes / 8;
  if (!swarm_.small_windows) return config;
  // Down to one entry per message, and one message in flight.
  config.core.append_bytes_max = swarm_.append_bytes;
  config.core.peer_window_bytes = 3 * swarm_.append_bytes;
  config.core.window_bytes_max = 2000;
  config.core.uncommitted_bytes_max = 20'000;
  config.core.promote_lag_entries_max = 5;
  return config;
}

// A new group: the first voters hold one configuration entry, the others nothing.
void world::bootstrap() {
  raft::configuration first;
  first.context = flags_.context();
  for (std::uint64_t i = 0; i < swarm_.voters; ++i)
    first.voters.push_back(machines_[i]->node);
  raft::persist_batch batch;
  batch.ticket = raft::persist_ticket(1);
  batch.state = raft::hard_state{term_id(1), raft::k_nobody};
  raft::entry entry;
  entry.index = log_index(1);
  entry.term = term_id(1);
  entry.kind = raft::entry_kind::config;
  entry.payload = raft::encode(first);
  entry.timestamp_ms = k_epoch_ms;
  written_[{entry.index, entry.term}] = entry;
  batch.entries.push_back(std::move(entry));
  for (std::uint64_t i = 0; i < machines_.size(); ++i) {
    machine& m = *machines_[i];
    if (i < swarm_.wrong_clocks && random_.coin()) m.wall_offset_ms = -k_epoch_ms;
    set_clocks(m);
    if (i < swarm_.voters) {
      auto store = open_store(i, m.disk);
      if (!store) return fail(i, "cannot create a log: " + store.error().detail);
      const status done = (*store)->write(batch);
      if (!done) return fail(i, "cannot write the first entry: " + done.error().detail);
      m.durable.reload();
      m.sure_to = m.durable.last();
    }
    start(i);
  }
}

void world::note(std::uint64_t index, std::string_view what, std::uint64_t a, std::uint64_t b,
                 std::uint64_t c) {
  trace_.add(time_.now_ns(), index + 1, what, a, b, c);
}

void world::fail(std::uint64_t index, const std::string& why) {
  if (!failure_.empty()) return;
  failure_ = fmt::format("{:.6f} s, {}: {}", static_cast<double>(time_.now_ns()) / 1e9,
                         index == k_world ? "world" : fmt::format("node {}", index + 1), why);
}

void world::plan_all() {
  for (std::uint64_t i = 0; i < clients_.size(); ++i)
    client_soon(i);
  plan(fault_kind::power_cut, swarm_.power_cut_ms);
  plan(fault_kind::kill, swarm_.kill_ms);
  plan(fault_kind::pause, swarm_.pause_ms);
  plan(fault_kind::partition, swarm_.partition_ms);
  plan(fault_kind::isolate, swarm_.isolate_ms);
  plan(fault_kind::clog, swarm_.clog_ms);
  plan(fault_kind::sync_error, swarm_.sync_error_ms);
  plan(fault_kind::disk_full, swarm_.disk_full_ms);
  plan(fault_kind::disk_hang, swarm_.disk_hang_ms);
  plan(fault_kind::bit_flip, swarm_.bit_flip_ms);
  plan(fault_kind::rot, swarm_.rot_ms);
  plan(fault_kind::file_rot, swarm_.file_rot_ms);
  plan(fault_kind::clock_jump, swarm_.clock_jump_ms);
  plan(fault_kind::members, replacer_ ? 0 : swarm_.member_ms);
  plan(fault_kind::transfer, swarm_.transfer_ms);
  plan(fault_kind::manage, swarm_.manage_ms);
  plan(fault_kind::trim, swarm_.trim_ms);
  plan(fault_kind::large_loss, swarm_.large_loss_ms);
  plan(fault_kind::durable, swarm_.durable_ms);
  plan_small_disks();
  plan(fault_kind::subscribe, checker_ ? swarm_.subscribe_ms : 0);
  restart_workers();
  plan(fault_kind::topic, swarm_.topic_ms);
  start_kafka_clients();
  watch_deaths();
  set_bucket_down(false);
  plan(fault_kind::outage, swarm_.outage_ms);
  plan(fault_kind::flags, swarm_.flag_ms);
  announce_flags();
  plan(fault_kind::mishap, swarm_.mishap == bucket_mishap::none ? 0 : k_mishap_ms);
  tend_bucket();
  start_keyed_clients();
}

run_report world::run() {
  bootstrap();
  plan_all();
  const std::uint64_t fault_end_ns = swarm_.fault_ms * k_ns_per_ms;
  while (failure_.empty() && time_.run_one(fault_end_ns)) {
  }
  if (failure_.empty()) calm_down();
  if (failure_.empty()) end_mishap();
  if (failure_.empty()) wait_for_agreement();
  if (failure_.empty() && backups_) {
    backups_->finish();
    run_until("waits after the last backup", [this] { return calls_.empty() && converged(); });
  }
  if (failure_.empty()) wait_for_rounds();
  if (failure_.empty()) wait_for_erasure();
  if (failure_.empty()) wait_for_uploads();
  if (failure_.empty()) settle_kafka();
  if (failure_.empty()) drain_subscriptions();
  if (failure_.empty() && undos_ && !undos_->is_settled()) {
    run_until("waits until removals end",
              [this] { return undos_->is_settled() && calls_.empty() && converged(); });
  }
  if (failure_.empty()) wait_for_expiry();
  if (failure_.empty()) wait_for_usage();
  if (failure_.empty()) check_answers();
  if (failure_.empty()) check_disks();
  if (failure_.empty()) check_streams();
  if (failure_.empty()) check_history();
  return report();
}

run_report world::report() const {
  run_report report;
  report.broken = failure_;
  report.trace_hash = trace_.hash();
  report.event_count = time_.event_count();
  report.virtual_ns = time_.now_ns();
  report.appends_ok = appends_ok_;
  report.replays = replays_;
  report.cleanings = cleanings_;
  report.cuts_read = cuts_read_;
  report.copies = copies_;
  report.mishaps = mishaps_;
  if (bucket_) report.packs = bucket_->packs().size();
  for (const auto& [stream, calls] : histories_)
    report.reads_ok += calls.reads.size();
  report.leaders = truth_.leader_count();
  report.restarts = restarts_;
  for (const auto& m : machines_)
    report.removed += m->is_removed;
  if (checker_) report.deliveries = checker_->counts();
  if (gaps_) report.gaps = gaps_->counts();
  if (backups_) report.backups = backups_->counts();
  if (undos_) report.undos = undos_->counts();
  if (standbys_) report.standbys = standbys_->counts();
  if (access_) report.access = access_->counts();
  if (quotas_) report.quotas = quotas_->counts();
  if (groups_) report.kafka = groups_->counts;
  for (const attempts& tried : attempts_) {
    const append_call& append = tried.parts[0].second;
    if (append.fate == append_fate::failed) ++report.appends_failed;
    if (append.fate == append_fate::unknown) ++report.appends_unknown;
  }
  if (!failure_.empty()) report.last_events = trace_.text() + states();
  return report;
}

void world::calm_down() {
  note(k_world, "faults stop");
  faults_ = false;
  phase_ = work_phase::stopped;  // until the group agrees
  swarm_.disk_delay_us = std::min<std::uint64_t>(swarm_.disk_delay_us, 3000);
  swarm_.down_ms = 1;
  ++cut_number_;
  net_.heal(true);
  set_bucket_down(false);
  fit_small_disks();
  // The nodes with a Kafka port may have been removed or ruined.
  if (swarm_.member_ms != 0 || swarm_.bit_flip_ms != 0) swarm_.without_kafka = 0;
  for (std::uint64_t i = 0; i < machines_.size(); ++i) {
    machine& m = *machines_[i];
    // A follower refuses writes while its clock and the leader's are not set. It may coordinate.
    if (swarm_.without_kafka != 0 && m.wall_offset_ms == -k_epoch_ms) m.wall_offset_ms = 0;
    m.disk.clear_faults();
    m.disk.set_capacity_bytes(m.capacity_bytes);
    m.disk_free_ns = std::min(m.disk_free_ns, time_.now_ns() + 6 * k_ns_per_s);
    resume(i);
    start(i);
    update_seat(i);
  }
  links_changed();
}

void world::wait_for_agreement() {
  const std::uint64_t end_ns = time_.now_ns() + k_liveness_ns;
  const std::uint64_t acknowledged = appends_ok_;
  std::uint64_t look_ns = time_.now_ns();
  bool quiet = false;
  while (failure_.empty()) {
    if (!time_.run_one(end_ns)) {
      return fail(k_world, "liveness: the group did not agree in time");
    }
    if (time_.now_ns() < look_ns) continue;
    look_ns = time_.now_ns() + 20 * k_ns_per_ms;
    // Clients continue until a new append is acknowledged.
    if (!quiet && appends_ok_ > acknowledged && leader()) {
      quiet = true;
      swarm_.think_ms = 2 * k_liveness_ns / k_ns_per_ms;
    }
    if (quiet && calls_.empty() && converged()) return;
  }
}

bool world::converged() const {
  const auto leads = leader();
  if (!leads || (standbys_ && !standbys_->is_settled())) return false;
  const raft::core& first = machines_[*leads]->replica->core();
  if (first.members().joint() || first.commit_index() != first.log().last_index()) return false;
  if (first.members().context.text() != flags_.context().text()) return false;
  for (const raft::node_id node : first.members().members()) {
    const machine& m = *machines_[node.value() - 1];
    if (m.ruined) continue;
    if (!m.up() || m.writing || !m.rot.empty()) return false;
    if (m.status.visible != first.commit_index() || m.status.leader != first.leader()) return false;
    if (m.replica->range().next != truth_.end()) return false;
    if (!m.streams->counts().unready.empty()) return false;
  }
  return true;
}

void world::check_answers() {
  for (const auto& [call, open] : calls_) {
    if (time_.now_ns() - open.begun_ns > k_answer_ns) {
      return fail(open.machine, fmt::format("call {} was never answered", call));
    }
  }
}

// Storage must recover its data after a clean or unclean stop. We did not wait for removed members,
// so they may be in the middle of a write.
void world::check_disks() {
  for (const auto& m : machines_) {
    if (!m->up() || m->writing || m->unfinished) continue;
    const auto copy = m->disk.clone_durable(seed_);
    const auto opened = open_store(m->node.value() - 1, *copy);
    if (!opened) return fail(m->node.value() - 1, "could not restart: " + opened.error().detail);
    const auto streams = (*opened)->load_streams();
    if (streams && broken_rows_of(**opened) != 0)
      return fail(m->node.value() - 1, "would drop broken rows of its state at a restart");
    if (!streams && !m->flipped)
      return fail(m->node.value() - 1, "could not restart: " + streams.error().detail);
    const auto found = (*opened)->boot_state();
    if (!found) return fail(m->node.value() - 1, "could not restart: " + found.error().detail);
    const raft::boot_state& boot = *found;
    if (boot.last != m->status.durable || boot.next_offset != m->status.next_offset) {
      return fail(
          m->node.value() - 1,
          fmt::format("would restart at entry {}, position {}, not at entry {}, position {}",
                      boot.last.value(), boot.next_offset.value(), m->status.durable.value(),
                      m->status.next_offset.value()));
    }
  }
}

void world::check_history() {
  for (const attempts& tried : attempts_) {
    const append_call& first = tried.parts[0].second;
    if (first.fate == append_fate::failed && model_.find_value(first.values[0]) != nullptr)
      return fail(k_world, "a rejected append was stored");
    for (const auto& [stream, part] : tried.parts) {
      if (!part.values.empty())
        histories_[stream].appends.push_back(
            {first.invoked, first.responded, first.fate, part.values, part.base});
    }
  }
  for (std::uint64_t stream = 0; stream < swarm_.lasting_streams; ++stream) {
    const auto found = find_violation(histories_[stream]);
    if (found)
      fail(k_world,
           fmt::format("history of {}: {}: {}", stream_name(stream), found->rule, found->detail));
  }
}

std::string world::states() const {
  std::string text;
  for (const auto& m : machines_) {
    const raft::core_status& s = m->status;
    text += fmt::format(
        "node {}: {} role {} term {} leader {} log ({}, {}] of term {} commit {} visible {} "
        "durable "
        "{} voters {} joint {} fenced {} writing {}\n",
        m->node.value(), m->ruined ? "ruined" : (m->up() ? "up" : "down"), static_cast<int>(s.as),
        s.term.value(), s.leader.value(), s.start.index.value(), s.last.index.value(),
        s.last.term.value(), s.commit.value(), s.visible.value(), s.durable.value(),
        s.config.voters.size(), s.config.joint(), s.fenced, m->writing != nullptr);
    if (m->capacity_bytes)
      text +=
          fmt::format("  disk: {} of {} bytes used\n", m->disk.used_bytes(), *m->capacity_bytes);
    if (const auto why = m->up() ? m->streams->counts().unready : ""; !why.empty())
      text += fmt::format("  not ready: {}\n", why);
    if (const auto why = m->up() ? m->store->admission().uploads.get()->trouble : ""; !why.empty())
      text += fmt::format("  bucket: {}\n", why);
    if (bucket_ && m->up() && s.as == raft::role::leader)
      text += fmt::format("  history: {}\n", head_of(*m->store).ShortDebugString());
    if (gaps_ && m->up()) {
      const actors::stream_store_counts counts = m->streams->counts();
      for (const actors::round_wait& one : counts.compaction.waits)
        text += fmt::format("  the round waits: node {} {}\n", one.node.value(), one.reason);
      text += gaps_->text_of(*m->store);
    }
    for (const auto& [node, peer] : s.peers) {
      text += fmt::format("  peer {}: match {} next {} state {} window {}\n", node.value(),
                          peer.match.value(), peer.next.value(), static_cast<int>(peer.state),
                          peer.window_bytes);
    }
  }
  for (const group_member& m : members_) {
    text += fmt::format("member '{}' of {}: step {} generation {} owns '{}'\n", m.id, m.group,
                        static_cast<int>(m.next), m.generation, m.owned);
  }
  if (gaps_) text += gaps_->text();
  if (!checker_) return text;
  for (const auto& [name, s] : checker_->subscriptions().all()) {
    text += fmt::format("{} rows {} behind {}\n", s->describe(0).ShortDebugString(),
                        s->ranges().size(), s->is_behind());
  }
  return text;
}

}  // namespace cairn::sim
