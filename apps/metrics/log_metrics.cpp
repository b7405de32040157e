// Metrics of the log and its Raft group, collected at each scrape.

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "actors/streams/applied_streams.hpp"
#include "apps/metrics/node_metrics.hpp"

#include <prometheus/metric_type.h>

namespace cairn::apps {

namespace {

using prometheus::MetricType;

/// A family of gauges with one sample for each peer. Valid until the next family is added.
auto per_peer(const node_metric_sources& from, metric_families& to, const char* name,
              const char* help) {
  return [&from, &family = add_family(to, name, help, MetricType::Gauge)](const std::string& peer,
                                                                          auto value) {
    add_sample(family, {{"log", from.log}, {"peer", peer}}, value);
  };
}

void collect_elections(const node_metric_sources& from, const actors::raft_report& report,
                       metric_families& to) {
  auto& all =
      add_family(to, "cairn_raft_elections_total",
                 "Elections seen by this node, one per term, by cause", MetricType::Counter);
  const auto counts = report.election_counts;
  for (auto cause = raft::election_cause::start; cause <= raft::election_cause::only_voter;
       cause = static_cast<raft::election_cause>(static_cast<int>(cause) + 1)) {
    const auto found = counts.find(cause);
    add_sample(all, {{"log", from.log}, {"cause", std::string(raft::to_string(cause))}},
               found == counts.end() ? 0 : found->second);
  }
}

void collect_peers(const node_metric_sources& from, const v1::RaftState& raft,
                   metric_families& to) {
  using peer = const v1::RaftPeer&;
  const auto each = [&](const char* name, const char* help, auto known, auto value) {
    const auto sample = per_peer(from, to, name, help);
    for (peer one : raft.peers()) {
      if (!one.node().empty() && known(one)) sample(one.node(), std::invoke(value, one));
    }
  };
  const auto led = [](peer p) { return !p.state().empty(); };
  const auto flows = [](peer p) { return p.state() == "replicate"; };
  // A new leader knows a peer's progress only after its first response. 0 would look as if the
  // whole log were missing.
  const auto placed = [&](peer p) { return flows(p) || p.match_index() > 0; };
  each("cairn_raft_peer_lag_entries", "Log entries that are not on the peer's disk yet", placed,
       [&](peer p) { return raft.last_index() - std::min(raft.last_index(), p.match_index()); });
  const log_jumps jumps = from.streams->jumps();
  each("cairn_raft_peer_lag_records", "Records that are not on the peer's disk yet", placed,
       [&](peer p) {
         return jumps.distance(record_offset(p.match_offset()), record_offset(raft.next_offset()));
       });
  each("cairn_raft_peer_in_flight_bytes",
       "Bytes of entries sent to the peer but not acknowledged yet", led,
       &v1::RaftPeer::in_flight_bytes);
  each("cairn_raft_peer_replicating",
       "1 during normal replication to the peer; 0 while the leader searches for the last "
       "common entry or sends a snapshot",
       led, flows);
  each("cairn_raft_peer_active", "1 if the peer answered within the election timeout", led,
       &v1::RaftPeer::active);
  each(
      "cairn_standby_lag_seconds",
      "Age of the first committed entry that the standby lacks; reported by the leader",
      [&](peer p) { return led(p) && p.standby(); },
      [](peer p) { return static_cast<double>(p.lag_ms()) / 1e3; });
  // Followers have contacts too: the leader, and candidates that ask for votes.
  each(
      "cairn_raft_peer_last_contact_seconds",
      "Time since the last Raft message from the peer; absent if there was none",
      [](peer p) { return p.last_contact_ms() != actors::k_unknown; },
      [](peer p) { return static_cast<double>(p.last_contact_ms()) / 1e3; });
  const auto ahead = per_peer(from, to, "cairn_wrong_clock_seconds",
                              "How far a node's clock is ahead of the majority (negative: behind); "
                              "reported by the leader, only for wrong clocks");
  for (const auto& wrong : raft.wrong_clocks())
    ahead(wrong.node(), static_cast<double>(wrong.ahead_ms()) / 1e3);
}

void collect_quotas(const node_metric_sources& from, metric_families& to) {
  const std::vector<quota_info> all = from.streams->with_state(
      [](const actors::stream_state& state, const auto&) { return state.quotas().list(); });
  auto& limits =
      add_family(to, "cairn_quota_bytes_max", "The quota of a prefix", MetricType::Gauge);
  for (const quota_info& one : all)
    add_sample(limits, {{"log", from.log}, {"prefix", one.prefix}}, one.bytes_max);
  auto& sums = add_family(to, "cairn_quota_bytes",
                          "Live bytes under a prefix with a quota; absent until they are measured",
                          MetricType::Gauge);
  for (const quota_info& one : all) {
    if (one.bytes) add_sample(sums, {{"log", from.log}, {"prefix", one.prefix}}, *one.bytes);
  }
}

// An undo writes its streams one after the other, so the newest write counts.
void collect_undos(const node_metric_sources& from, singles& log) {
  unix_ms written_ms = 0;
  const auto count = from.streams->with_state([&](const actors::stream_state& state, const auto&) {
    for (const auto& [id, hold] : state.kept().holds())
      written_ms = std::max<unix_ms>(written_ms, hold.written_ms());
    return state.kept().holds().size();
  });
  log.gauge("cairn_undo_unfinished_streams", "Streams whose undo holds removed records", count);
  log.gauge("cairn_undo_written_timestamp_seconds",
            "When an undo last wrote to one of its unfinished streams; 0: there is none",
            static_cast<double>(written_ms) / 1e3);
}

void collect_streams(const node_metric_sources& from, singles& log) {
  const actors::streams_summary now = from.streams->summary();
  log.gauge("cairn_streams", "Streams that exist", now.streams);
  log.gauge("cairn_streams_max", "Streams that the cluster allows", now.streams_max);
  log.gauge("cairn_log_idempotency_keys", "Idempotency keys remembered", now.keys);
  log.gauge("cairn_log_producers", "Producers remembered", now.producers);
  log.gauge("cairn_log_state_bytes",
            "Estimated memory of streams, cursors, idempotency keys and other replicated state",
            from.streams->memory_used().total());
  log.gauge("cairn_log_state_bytes_max",
            "Size of that state at which this node, as the leader, refuses writes that add to it",
            from.streams->memory.budget_bytes());
  log.gauge("cairn_log_memory_bytes_max", "Memory that this node may use",
            from.streams->memory.process_bytes_max());
  log.counter("cairn_log_replayed_appends_total", "Retried appends that got the original receipt",
              now.replays);
  const auto files = from.admission->stream_counts.get();
  log.gauge("cairn_streams_disk_bytes", "Size of checkpoints, run tables and cleaned segments",
            files->state_bytes + files->table_bytes);
  log.gauge("cairn_streams_dead_bytes", "Estimated disk space that cleaning could free",
            files->dead_bytes);
  log.gauge("cairn_streams_saved_bytes", "Disk space that compression saves", files->saved_bytes);
  log.gauge("cairn_undo_removals", "Removals that can be undone", now.kept_removals);
  log.gauge("cairn_undo_bytes", "Estimated disk space of the records that are kept for an undo",
            files->undo_bytes);
  collect_undos(from, log);
  log.gauge("cairn_erasure_position",
            "Records that died before this position are gone from all members",
            from.streams->jumps().shown_limit(files->erasure.erased_to).value());
  log.gauge("cairn_erasure_deadline_seconds", "The setting erase_within_ms; 0: none",
            static_cast<double>(files->erasure.within_ms) / 1e3);
  log.gauge("cairn_erasure_delay_seconds",
            "How long erasure has lagged behind the log; 0 without a deadline",
            static_cast<double>(files->erasure.delay_ms) / 1e3);
  log.gauge("cairn_streams_damaged_files",
            "Damaged run tables and cleaned segments that are not repaired yet",
            files->damaged_files);
  log.counter("cairn_streams_checkpoints_total", "Checkpoints written", files->checkpoints);
  log.counter("cairn_streams_rewritten_bytes_total", "Bytes that the cleaner has written",
              files->rewritten_bytes);
  log.counter("cairn_streams_freed_bytes_total", "Bytes freed by cleaning or compression",
              files->freed_bytes);
  log.counter("cairn_streams_copied_bytes_total", "Bytes of streams copied from other nodes",
              files->copied_bytes);
}

void collect_compaction(const node_metric_sources& from, metric_families& to) {
  const actors::compaction_status now = from.admission->stream_counts.get()->compaction;
  singles log{to, {{"log", from.log}}};
  log.gauge("cairn_compaction_round", "The last round of compaction that has begun", now.round);
  log.gauge("cairn_compaction_finished_round",
            "The last round that all members and packs have passed", now.finished);
  log.gauge("cairn_compaction_delay_seconds", "How long this node has waited for a round to finish",
            static_cast<double>(now.delay_ms) / 1e3);
  const auto overdue =
      per_peer(from, to, "cairn_compaction_overdue",
               "Only for members that hold up a round; 1 if an operator should act");
  for (const actors::round_wait& wait : now.waits)
    overdue(wait.name, now.is_overdue ? 1 : 0);
}

void collect_history(const node_metric_sources& from, singles& log) {
  const actors::history_counts counts = from.admission->stream_counts.get()->history;
  const auto uploads =
      from.admission->uploads.get()->with_silence(from.bucket.get(), from.env->monotonic_ns());
  log.gauge("cairn_history_bytes", "Size of the packs in the bucket", counts.bytes);
  log.gauge("cairn_history_packs", "Packs in the bucket", counts.packs);
  log.gauge("cairn_history_position", "All positions below this one are in the bucket",
            from.streams->jumps().shown_limit(counts.next_position).value());
  log.gauge("cairn_history_cache_bytes", "Disk space of the cache for the bucket",
            counts.cache_bytes);
  log.gauge("cairn_history_delay_seconds", "How long uploads have been behind; 0: they are not",
            static_cast<double>(uploads.delay_ms(from.env->monotonic_ns())) / 1e3);
  log.gauge("cairn_history_trouble", "1 if this node's work with the bucket fails",
            uploads.trouble.empty() && !counts.lacks_target ? 0 : 1);
  log.gauge("cairn_history_writes", "1 if this node leads and may upload", uploads.writes ? 1 : 0);
  const auto found = from.streams->with_state([](const actors::stream_state& state, const auto&) {
    return state.history().head().findings();
  });
  log.gauge("cairn_history_unknown_packs", "Packs in the bucket that the log does not name",
            found.unknown_packs());
  log.gauge("cairn_history_missing_packs", "Packs that the log names and the bucket lacks",
            found.missing_packs());
  log.counter("cairn_history_reads_total", "GET requests for parts of packs", counts.reads);
  log.counter("cairn_history_read_bytes_total", "Bytes read from the bucket", counts.read_bytes);
  log.counter("cairn_history_read_failures_total", "Failed reads from the bucket",
              counts.read_failures);
}

void collect_settings(const node_metric_sources& from, metric_families& to) {
  const settings_report report = from.streams->report_settings();
  auto& values = add_family(to, "cairn_settings_value", "Cluster settings in effect on this node",
                            MetricType::Gauge);
  for (const cluster_setting& setting : k_cluster_settings)
    add_sample(values, {{"setting", std::string(setting.name)}}, report.values.*setting.value);
  singles{to, {}}.gauge("cairn_settings_conflicts",
                        "Cluster settings whose flags differ or are ignored",
                        conflicts_of(report).size());
}

// Looks in the order in which work is handed on, so that none is missed on its way.
bool upkeep_is_idle(const node_metric_sources& from) {
  const log_index applied = from.streams->summary().applied.entry.index;
  if (applied == log_index{} || from.admission->bucket_idle_at.load() < applied) return false;
  const std::uint64_t confirmed = from.streams->confirmed_to().value();
  return confirmed <= from.streams->tables()->local_from &&
         from.admission->files_idle_at.load() == applied && !from.admission->log_has_chores &&
         !from.admission->fenced();
}

}  // namespace

void collect_log(const node_metric_sources& from, metric_families& to) {
  singles log{to, {{"log", from.log}}};
  const auto& admission = *from.admission;
  // First, so that the values after a 1 include all the work.
  log.gauge("cairn_upkeep_idle", "1 if no work on files or the bucket is due or running",
            upkeep_is_idle(from) ? 1 : 0);
  log.gauge("cairn_log_queued_appends", "Appends accepted but not yet answered",
            admission.queued_appends());
  log.gauge("cairn_log_queued_bytes", "Payload bytes accepted but not yet answered",
            admission.queued_bytes());
  log.gauge("cairn_log_waiting_readers", "Reads waiting for new records",
            admission.waiting_readers.count());
  log.gauge("cairn_log_cold_reads", "Reads waiting for the disk", admission.cold_reads.count());
  log.gauge("cairn_log_segments", "Segments of the log", admission.segment_count.load());
  log.counter("cairn_log_segment_restarts_total", "Segment actors restarted after a fault",
              admission.segment_restarts.load());
  log.counter("cairn_log_checked_bytes_total", "Bytes of the log read to look for damage",
              admission.checked_bytes.load());
  log.counter("cairn_log_repaired_entries_total",
              "Damaged entries replaced with a copy from another member",
              admission.repaired_entries.load());
  log.gauge("cairn_log_damaged_entries", "Damaged entries that are not repaired yet",
            admission.damaged_entries.load());
  collect_streams(from, log);
  collect_quotas(from, to);
  collect_compaction(from, to);
  collect_history(from, log);
  collect_settings(from, to);
  log.gauge("cairn_log_size_bytes", "Size of the log on disk", admission.size_bytes.load());
  log.gauge(
      "cairn_log_first_position",
      "Records below this position have expired, except in spared topics and compacted streams",
      from.streams->jumps().shown_limit(from.streams->summary().applied.first_position).value());
  log.gauge("cairn_log_next_position", "Position of the next record, as seen by readers",
            from.reader->end_offset().value());
  log.gauge("cairn_log_fenced", "1 after a failed write or sync; the log then rejects all writes",
            admission.fenced() ? 1 : 0);
  log.gauge("cairn_log_unready", "1 while the log makes /readyz fail, as with a stuck write",
            admission.unready_reasons(from.env->monotonic_ns()).empty() ? 0 : 1);
  log.gauge("cairn_log_disk_full", "1 while appends are refused because the disk is full",
            admission.disk_full() ? 1 : 0);
  const auto free = from.env->free_bytes(from.data_dir);
  if (!free) return;
  singles{to, {}}.gauge("cairn_disk_free_bytes",
                        "Free bytes on the file system of the data directory", *free);
}

void collect_group(const node_metric_sources& from, metric_families& to) {
  singles group{to, {{"log", from.log}}};
  const auto facts = *from.raft->get();
  group.gauge("cairn_raft_term", "Current Raft term", facts.lead.term.value());
  group.gauge("cairn_raft_leads", "1 while this node is the leader",
              facts.lead.as == raft::role::leader ? 1 : 0);
  group.gauge("cairn_raft_leader_known", "1 while this node knows the leader",
              facts.lead.leader == raft::k_nobody ? 0 : 1);
  const auto cluster = from.cluster->get();
  std::uint64_t linked = 0;
  std::uint32_t version_max = 0;
  auto& links = add_family(to, "cairn_peer_link_up",
                           "1 while this node has a link to the other member", MetricType::Gauge);
  for (const auto& member : cluster->members) {
    if (member.linked) ++linked;
    if (member.node_id != from.node_id) {
      add_sample(links, {{"peer", member.node_id}}, member.linked ? 1 : 0);
    } else {
      version_max = member.version_max;
    }
  }
  singles whole{to, {}};
  whole.gauge("cairn_cluster_members", "Members of the cluster", cluster->members.size());
  whole.gauge("cairn_cluster_members_linked", "Members with a link to this node, including itself",
              linked);
  whole.gauge("cairn_cluster_version", "Cluster version in effect", cluster->version);
  whole.gauge("cairn_cluster_version_max", "Highest cluster version that this node allows",
              version_max);
  const auto report = from.raft->report.get();
  if (!report->members) return;
  group.gauge("cairn_raft_last_index", "Index of the last entry in this node's log",
              report->last.value());
  group.gauge("cairn_raft_durable_index", "Index of the last entry on this node's disk",
              report->durable.value());
  group.gauge("cairn_raft_commit_index",
              "Index of the last entry that this node knows to be committed",
              report->commit.value());
  collect_peers(from, *report->shown, to);
  collect_elections(from, *report, to);
}

void collect_stages(const node_metric_sources& from, metric_families& to) {
  auto& stages = add_family(
      to, "cairn_append_stage_seconds",
      "Time that appends spend in each stage: queue, write, sync, replicate, commit and answer on "
      "the leader, forward on other nodes, total on the node that received the append",
      MetricType::Histogram);
  const auto totals = from.times->stages();
  for (std::size_t i = 0; i < totals.size(); ++i) {
    add_times(stages,
              {{"log", from.log},
               {"stage", std::string(to_string(static_cast<actors::append_stage>(i)))}},
              totals[i]);
  }
  auto& peers =
      add_family(to, "cairn_raft_peer_ack_seconds",
                 "Time from an append's entry on the leader to the peer's acknowledgement that it "
                 "is on disk",
                 MetricType::Histogram);
  for (const auto& [peer, times] : from.times->peers())
    add_times(peers, {{"log", from.log}, {"peer", peer}}, times);
}

}  // namespace cairn::apps
