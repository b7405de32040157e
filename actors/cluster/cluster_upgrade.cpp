// The ClusterActor's part in rolling upgrades (docs/internals/adr/0055-cluster-versions.md).
#include "actors/cluster/cluster_actor.hpp"

#include <algorithm>

namespace cairn::actors {

std::uint32_t cluster_state::version_max_of(const proto::cluster_member& member) const {
  if (member.number == config_.self.number) return config_.versions.max;
  const auto found = linked_.find(member.node_id);
  return found == linked_.end() ? 0 : found->second;
}

// Only current links count, because a member that is down may return with an older program.
std::uint32_t cluster_state::common_version(
    const std::vector<proto::cluster_member>& members) const {
  std::uint32_t common = config_.versions.max;
  for (const auto& member : members)
    common = std::min(common, version_max_of(member));
  // Otherwise a member that stops before it has announced its flags would stop all retention.
  const bool lacks_flags = std::ranges::any_of(members, [](const auto& one) { return !one.flags; });
  return common >= proto::k_cluster_version_settings && lacks_flags ? 0 : common;
}

// An older leader ignores Kafka addresses and flags in an announcement, and drops those of all
// members whenever it changes the configuration. Announcing them again to it is of no use.
bool cluster_state::announcement_lost() const {
  const auto* const known = context_.by_number(config_.self.number);
  if (known == nullptr) return false;
  if (known->peer != config_.self.peer) return true;  // a copy of this node has announced its own
  if (version_ >= proto::k_cluster_version_kafka && known->kafka != config_.self.kafka) return true;
  if (check_takes_standbys(version_) && known->standby != config_.self.standby &&
      !members_->is_voter(raft::node_id(known->number)))
    return true;
  const auto* const leader = context_.by_number(leadership_.leader.value());
  const std::uint32_t of_leader = leader != nullptr ? version_max_of(*leader) : 0;
  std::optional<member_flags> kept = config_.self.flags;
  if (kept && known->flags && of_leader < proto::k_cluster_version_whole_copies)
    kept->values.transaction_timeout_max_ms = known->flags->values.transaction_timeout_max_ms;
  if (kept && known->flags && of_leader < proto::k_cluster_version_undo) {
    kept->values.undo_ms = known->flags->values.undo_ms;
    kept->values.backup_keep_days = known->flags->values.backup_keep_days;
  }
  return known->flags != kept && of_leader >= proto::k_cluster_version_settings;
}

void cluster_state::tick_version() {
  if (context_.version > version_) {
    self_->request(config_.raft, caf::infinite, ask_raft{})
        .then([this](const raft_report& group) { follow_version(group); },
              [](const caf::error&) {});
  }
  if (!leads() || running_ || !waiting_.empty()) return;
  if (common_version(current_members(*members_, context_)) <= context_.version) return;
  const auto timeout = std::chrono::nanoseconds(config_.answer_timeout);
  submit({.what = upgrade_request{},
          .deadline_ns = now_ns() + static_cast<std::uint64_t>(timeout.count())});
}

// Operations run one at a time, so no older node can join between this check and the entry.
void cluster_state::raise_version(const raft_report& group) {
  auto context = context_of(*group.members);
  if (!context) return failed(context.code(), context.error().detail);
  const std::uint32_t common = common_version(current_members(*group.members, *context));
  if (common <= context->version) return complete_ok();
  context->version = common;
  propose({.changes = {}, .context = *std::move(context)}, [this] { complete_ok(); });
}

void cluster_state::follow_version(const raft_report& group) {
  if (group.members_index > group.commit) return;  // another leader may still replace the entry
  const auto context = context_of(*group.members);
  if (!context || context->version <= version_) return;
  version_ = context->version;
  if (config_.versions.on_raised) config_.versions.on_raised(version_);
  events_.at(log_level::info, event_kind::node)
      .field("state", "upgraded")
      .say("the cluster now has version {}; programs that do not support it are refused", version_);
  // A member may have been downgraded before the entry was committed. Its next hello is refused.
  for (const auto& [node, version_max] : linked_) {
    if (version_max < version_ && connected_.erase(node) != 0) config_.hub->forget(node);
  }
  if (removed_.empty()) update_links();
  publish();
}

}  // namespace cairn::actors
