#pragma once
// Plans membership changes. Pure: functions take the current configuration and return what to
// propose with core::change_membership. Raft uses numbers and operators use names;
// configuration::context maps them (proto/cluster_context.hpp).

#include "actors/raft/configuration.hpp"
#include "proto/cluster_context.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace cairn::actors {

/// A change: arguments of raft::change_membership.
struct roster_change {
  std::vector<raft::member_change> changes;  ///< empty: only the context changes
  proto::cluster_context context;
};

/// The response to a node that announces itself.
struct admission {
  std::uint64_t number = 0;  ///< of the node
  bool known = false;        ///< already a member
  bool needed = false;       ///< propose `change` first
  roster_change change;
};

/// The configuration of a new cluster with `first` as its only voter, number 1.
[[nodiscard]] raft::configuration bootstrap_configuration(
    std::string_view cluster_id, proto::cluster_member first,
    std::uint32_t version = proto::k_cluster_version_first);

/// unsupported: a node that allows versions up to `version_max` cannot be in a cluster of
/// `version`.
[[nodiscard]] status check_version(std::string_view node_id, std::uint32_t version_max,
                                   std::uint32_t version);

/// unavailable: a cluster of `version` may have a leader that would promote a standby.
[[nodiscard]] status check_takes_standbys(std::uint32_t version);

/// The configuration with which `survivor` continues the log of `old` alone, as cluster
/// `cluster_id`. The numbers of the old members stay used, because the log still names them.
[[nodiscard]] raft::configuration recovery_configuration(proto::cluster_context old,
                                                         std::string_view cluster_id,
                                                         proto::cluster_member survivor);

/// The context of a configuration. corruption: missing or invalid, or it lacks a member.
[[nodiscard]] result<proto::cluster_context> context_of(const raft::configuration& config);

/// Only current members, without removed ones.
[[nodiscard]] std::vector<proto::cluster_member> current_members(
    const raft::configuration& config, const proto::cluster_context& context);

/// Decides about `node`, which claims to belong to `cluster_id` (empty: none yet, and node.number
/// is 0). A returning member keeps its number and role and may have new addresses. A new one gets a
/// new number and starts as a learner. A voter never becomes a standby.
///
/// Permanent refusals: invalid_argument (invalid description), already_exists (member of another
/// cluster, id in use with another data directory, or copied data), not_found (removed), too_large
/// (cluster full). `detail` says what the operator can do.
[[nodiscard]] result<admission> admit(const raft::configuration& config,
                                      const proto::cluster_member& node,
                                      std::string_view cluster_id);

/// The change that removes node `node_id`. not_found: unknown member; invalid_argument: the last
/// voter.
[[nodiscard]] result<roster_change> removal(const raft::configuration& config,
                                            std::string_view node_id);

/// The change that promotes a learner to voter. @pre `number` is a learner of `config`.
[[nodiscard]] result<roster_change> promotion(const raft::configuration& config,
                                              raft::node_id number);

}  // namespace cairn::actors
