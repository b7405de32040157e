// Metrics of the log and its Raft group, collected at each scrape.

#include "apps/metrics/node_metrics.hpp"

#include <prometheus/metric_type.h>

namespace cairn::apps {

namespace {

using prometheus::MetricType;

double as_double(std::uint64_t value) {
  return static_cast<double>(value);
}

/// Adds families that have one sample each, all with the same labels.
class singles {
public:
  singles(metric_families& to, metric_labels labels) : to_(to), labels_(std::move(labels)) {}

  void gauge(const char* name, const char* help, double value) {
    add_sample(add_family(to_, name, help, MetricType::Gauge), labels_, value);
  }
  void counter(const char* name, const char* help, double value) {
    add_sample(add_family(to_, name, help, MetricType::Counter), labels_, value);
  }

private:
  metric_families& to_;
  const metric_labels labels_;
};

/// Families with one sample per peer, in the order of add().
class per_peer {
public:
  per_peer(metric_families& to, std::string log) : to_(to), log_(std::move(log)) {}

  /// @returns the family's number for sample().
  std::size_t add(const char* name, const char* help) {
    add_family(to_, name, help, MetricType::Gauge);
    return to_.size() - 1;
  }
  void sample(std::size_t family, const std::string& peer, double value) {
    add_sample(to_[family], {{"log", log_}, {"peer", peer}}, value);
  }

private:
  metric_families& to_;
  const std::string log_;
};

// Followers have contacts too: the leader, and candidates that ask for votes.
void collect_contacts(const node_metric_sources& from, const actors::raft_report& report,
                      metric_families& to) {
  per_peer peers(to, from.log);
  const auto contact =
      peers.add("cairn_raft_peer_last_contact_seconds",
                "Time since the last Raft message from the peer; absent if there was none");
  for (const auto& peer : report.others) {
    if (peer.last_contact_ms == actors::k_unknown || peer.name.empty()) continue;
    peers.sample(contact, peer.name, as_double(peer.last_contact_ms) / 1e3);
  }
}

// Only the leader knows all clocks.
void collect_clocks(const node_metric_sources& from, const actors::raft_report& report,
                    metric_families& to) {
  per_peer nodes(to, from.log);
  const auto ahead =
      nodes.add("cairn_wrong_clock_seconds",
                "How far a node's clock is ahead of the majority (negative: behind); "
                "reported by the leader, only for wrong clocks");
  for (const auto& wrong : report.wrong_clocks)
    nodes.sample(ahead, wrong.node, static_cast<double>(wrong.ahead_ms) / 1e3);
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
               found == counts.end() ? 0 : as_double(found->second));
  }
}

void collect_peers(const node_metric_sources& from, const actors::raft_report& report,
                   const std::map<raft::node_id, std::string>& names, metric_families& to) {
  per_peer peers(to, from.log);
  const auto lag =
      peers.add("cairn_raft_peer_lag_entries", "Log entries that are not on the peer's disk yet");
  const auto records =
      peers.add("cairn_raft_peer_lag_records", "Records that are not on the peer's disk yet");
  const auto in_flight = peers.add("cairn_raft_peer_in_flight_bytes",
                                   "Bytes of entries sent to the peer but not acknowledged yet");
  const auto flows =
      peers.add("cairn_raft_peer_replicating",
                "1 during normal replication to the peer; 0 while the leader searches for the last "
                "common entry or sends a snapshot");
  const auto active =
      peers.add("cairn_raft_peer_active", "1 if the peer answered within the election timeout");
  for (const auto& peer : report.peers) {
    const auto name = names.find(peer.node);
    if (name == names.end()) continue;
    const auto behind = [](std::uint64_t all, std::uint64_t there) {
      return as_double(all > there ? all - there : 0);
    };
    // A new leader knows a peer's progress only after its first response. 0 would look as if the
    // whole log were missing.
    if (peer.replicating() || peer.match.value() > 0) {
      peers.sample(lag, name->second, behind(report.last.value(), peer.match.value()));
      peers.sample(records, name->second,
                   behind(report.next_offset.value(), peer.match_offset.value()));
    }
    peers.sample(in_flight, name->second, as_double(peer.window_bytes));
    peers.sample(flows, name->second, peer.replicating() ? 1 : 0);
    peers.sample(active, name->second, peer.active ? 1 : 0);
  }
}

void collect_streams(const node_metric_sources& from, singles& log) {
  const actors::streams_summary now = from.streams->summary();
  log.gauge("cairn_streams", "Streams that exist", as_double(now.streams));
  log.gauge("cairn_streams_max", "Streams that the cluster allows", as_double(now.streams_max));
  log.gauge("cairn_log_idempotency_keys", "Idempotency keys remembered", as_double(now.keys));
  log.gauge("cairn_log_producers", "Producers remembered", as_double(now.producers));
  log.counter("cairn_log_replayed_appends_total", "Retried appends that got the original receipt",
              as_double(now.replays));
  const auto files = from.admission->stream_counts.get();
  log.gauge("cairn_streams_disk_bytes", "Size of checkpoints, run tables and cleaned segments",
            as_double(files->state_bytes + files->table_bytes));
  log.gauge("cairn_streams_dead_bytes", "Estimated disk space that cleaning could free",
            as_double(files->dead_bytes));
  log.gauge("cairn_streams_damaged_files",
            "Damaged run tables and cleaned segments that are not repaired yet",
            as_double(files->damaged_files));
  log.counter("cairn_streams_checkpoints_total", "Checkpoints written",
              as_double(files->checkpoints));
  log.counter("cairn_streams_rewritten_bytes_total", "Bytes that the cleaner has written",
              as_double(files->rewritten_bytes));
  log.counter("cairn_streams_freed_bytes_total", "Bytes that the cleaner has freed",
              as_double(files->freed_bytes));
  log.counter("cairn_streams_copied_bytes_total", "Bytes of streams copied from other nodes",
              as_double(files->copied_bytes));
}

}  // namespace

void collect_log(const node_metric_sources& from, metric_families& to) {
  singles log(to, {{"log", from.log}});
  const auto& admission = *from.admission;
  log.gauge("cairn_log_queued_appends", "Appends accepted but not yet answered",
            as_double(admission.queued_appends()));
  log.gauge("cairn_log_queued_bytes", "Payload bytes accepted but not yet answered",
            as_double(admission.queued_bytes()));
  log.gauge("cairn_log_waiting_readers", "Reads waiting for new records",
            as_double(admission.waiting_readers.count()));
  log.gauge("cairn_log_cold_reads", "Reads waiting for the disk",
            as_double(admission.cold_reads.count()));
  log.gauge("cairn_log_segments", "Segments of the log", as_double(admission.segment_count.load()));
  log.counter("cairn_log_segment_restarts_total", "Segment actors restarted after a fault",
              as_double(admission.segment_restarts.load()));
  log.counter("cairn_log_checked_bytes_total", "Bytes of the log read to look for damage",
              as_double(admission.checked_bytes.load()));
  log.counter("cairn_log_repaired_entries_total",
              "Damaged entries replaced with a copy from another member",
              as_double(admission.repaired_entries.load()));
  log.gauge("cairn_log_damaged_entries", "Damaged entries that are not repaired yet",
            as_double(admission.damaged_entries.load()));
  collect_streams(from, log);
  log.gauge("cairn_log_size_bytes", "Size of the log on disk",
            as_double(admission.size_bytes.load()));
  log.gauge("cairn_log_first_position", "Records of all streams below this position have expired",
            as_double(from.streams->summary().applied.first_position.value()));
  log.gauge("cairn_log_next_position", "Position of the next record, as seen by readers",
            as_double(from.reader->end_offset().value()));
  log.gauge("cairn_log_fenced", "1 after a failed write or sync; the log then rejects all writes",
            admission.fenced() ? 1 : 0);
  log.gauge("cairn_log_disk_full", "1 while appends are refused because the disk is full",
            admission.disk_full() ? 1 : 0);
  const auto free = from.env->free_bytes(from.data_dir);
  if (!free) return;
  singles(to, {}).gauge("cairn_disk_free_bytes",
                        "Free bytes on the file system of the data directory", as_double(*free));
}

void collect_group(const node_metric_sources& from, metric_families& to) {
  singles group(to, {{"log", from.log}});
  const auto facts = *from.raft->get();
  group.gauge("cairn_raft_term", "Current Raft term", as_double(facts.lead.term.value()));
  group.gauge("cairn_raft_leads", "1 while this node is the leader",
              facts.lead.as == raft::role::leader ? 1 : 0);
  group.gauge("cairn_raft_leader_known", "1 while this node knows the leader",
              facts.lead.leader == raft::k_nobody ? 0 : 1);
  const auto cluster = from.cluster->get();
  std::map<raft::node_id, std::string> names;
  std::uint64_t linked = 0;
  std::uint32_t version_max = 0;
  auto& links = add_family(to, "cairn_peer_link_up",
                           "1 while this node has a link to the other member", MetricType::Gauge);
  for (const auto& member : cluster->members) {
    names.emplace(raft::node_id(member.number), member.node);
    if (member.linked) ++linked;
    if (member.node != from.node_id) {
      add_sample(links, {{"peer", member.node}}, member.linked ? 1 : 0);
    } else {
      version_max = member.version_max;
    }
  }
  singles whole(to, {});
  whole.gauge("cairn_cluster_members", "Members of the cluster",
              as_double(cluster->members.size()));
  whole.gauge("cairn_cluster_members_linked", "Members with a link to this node, including itself",
              as_double(linked));
  whole.gauge("cairn_cluster_version", "Cluster version in effect", cluster->version);
  whole.gauge("cairn_cluster_version_max", "Highest cluster version that this node allows",
              version_max);
  const auto report = from.raft->report.get();
  if (!report->members) return;
  group.gauge("cairn_raft_last_index", "Index of the last entry in this node's log",
              as_double(report->last.value()));
  group.gauge("cairn_raft_durable_index", "Index of the last entry on this node's disk",
              as_double(report->durable.value()));
  group.gauge("cairn_raft_commit_index",
              "Index of the last entry that this node knows to be committed",
              as_double(report->commit.value()));
  collect_peers(from, *report, names, to);
  collect_contacts(from, *report, to);
  collect_clocks(from, *report, to);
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
