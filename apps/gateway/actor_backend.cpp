#include "apps/gateway/actor_backend.hpp"

#include "actors/cluster/coordinator_choice.hpp"
#include "apps/gateway/actor_port.hpp"

#include <fmt/format.h>

namespace cairn::apps {
namespace {

// librdkafka looks for a new coordinator only while it still dials the old one, so a broker must
// stay listed through a failover. But not for ever: admin clients wait for every listed broker.
bool has_failed_long_ago(const node_actors& node, std::string_view member) {
  constexpr unix_ms k_listed_ms = 10'000;
  const auto report = node.membership_view().get();
  const actors::member_status* const seen = report->find(member);
  return seen == nullptr || (seen->state >= swim::member_state::failed &&
                             std::abs(node.env().now_ms() - seen->since_ms) > k_listed_ms);
}

}  // namespace

actor_backend::actor_backend(node_actors& actors, append_rules settings)
    : queued_appends("appends in the write queue", actors.config().limits.queued_appends_max),
      queued_bytes("bytes in the write queue", actors.config().limits.queued_bytes_max),
      actors_(actors),
      settings_(std::move(settings)) {}

std::unique_ptr<net::backend_port> actor_backend::open_port(std::function<void()> wake) {
  return std::make_unique<actor_port>(*this, fmt::format("gateway-{}", ports_++), std::move(wake));
}

const std::string& actor_backend::node_id() const {
  return actors_.config().node_id;
}

std::vector<std::string> actor_backend::unready_reasons() const {
  if (actors_.config().retirement.is_retired()) return {actors_.config().retirement.reason()};
  if (!actors_.has_log()) return {actors_.why_no_log()};
  auto reasons = actors_.admission()->unready_reasons(actors_.env().monotonic_ns());
  if (auto why = *actors_.cluster_view()->unready.get(); !why.empty())
    reasons.push_back(std::move(why));
  if (actors_.streams()->awaits_access())
    reasons.emplace_back("this node waits for a leader to bring its rules and tokens up to date");
  return reasons;
}

std::chrono::milliseconds actor_backend::leaderless_for() const {
  const std::uint64_t since_ns =
      actors_.has_log() ? actors_.raft_view()->get()->leaderless_since_ns : 0;
  if (since_ns == 0) return {};
  return std::chrono::milliseconds((actors_.env().monotonic_ns() - since_ns) / 1'000'000);
}

std::uint64_t actor_backend::max_record_bytes(std::string_view stream) const {
  const std::uint64_t own = actors_.has_log() ? actors_.streams()->max_record_bytes(stream) : 0;
  return own != 0 ? own : settings_.max_record_bytes;
}

std::optional<record_offset> actor_backend::next_offset(std::string_view stream) const {
  return actors_.has_log() ? actors_.streams()->next_offset(stream) : std::nullopt;
}

std::optional<topic_info> actor_backend::topic_of(std::string_view stream) const {
  return actors_.has_log() ? actors_.streams()->topic_of(stream) : std::nullopt;
}

std::optional<topic_info> actor_backend::topic_of(std::uint64_t stream_id) const {
  return actors_.has_log() ? actors_.streams()->topic_of(stream_id) : std::nullopt;
}

net::broker_list actor_backend::brokers() const {
  if (!actors_.has_log()) return {};
  const auto cluster = actors_.cluster_view()->get();
  const auto lead = actors_.raft_view()->get()->lead;
  const std::uint64_t leader = lead.leader.value();
  net::broker_list all{.cluster_id = cluster->cluster_id, .members = {}, .self = cluster->number};
  for (const auto& one : cluster->members) {
    all.members.push_back({one.number, one.kafka, one.zone, one.role == "voter", one.linked,
                           !one.linked && has_failed_long_ago(actors_, one.node_id), one.standby});
    if (one.number == leader && one.linked) all.leader = leader;
  }
  all.coordinator = actors::coordinator_of(*cluster, all.leader);
  all.term = lead.term.value();
  all.has_fetch_codecs = cluster->version >= proto::k_cluster_version_fetch_codecs;
  const auto why_not = [&](std::uint32_t needed, std::string_view feature) {
    const status allowed = actors::require_version(cluster->version, needed, feature);
    return allowed ? std::string() : allowed.error().detail;
  };
  all.unsupported = why_not(proto::k_cluster_version_kafka, "the Kafka port");
  if (all.unsupported.empty())
    all.no_transactions = why_not(proto::k_cluster_version_gaps, "the use of transactions");
  return all;
}

}  // namespace cairn::apps
