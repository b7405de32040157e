#pragma once
// The checks of `cairn doctor`. They block, and add findings to `into`. A node that cannot be
// checked is a problem, because scripts take "no problems" as permission to restart a node.

#include "apps/session/session.hpp"
#include "net/explain/explain.hpp"
#include "proto/backup_page.hpp"

#include <boost/json/object.hpp>
#include <map>

namespace cairn::console {

/// The limit of the alert CairnDiskSlow. The alert uses recent syncs; the doctor has only the mean.
inline constexpr std::uint64_t k_slow_sync_ms = 100;
/// As in the alert CairnDiskFull.
inline constexpr std::uint64_t k_free_bytes_min = 1'000'000'000;

/// Where a page such as "docs/runbooks/damage.md" is on this machine: installed with this program,
/// or in the checkout that it was built in. If neither has it, where the package would put it.
[[nodiscard]] std::string manual_page(std::string_view page);

/// Asks the session's node, and then each member. With `only_node`, the
/// other members' own checks are left out. Changes nothing.
/// invalid_argument: `only_node` is not a member. Otherwise the errors of its client.
[[nodiscard]] status check_cluster(cli::command_session& session, const std::string& only_node,
                                   std::vector<finding>& into);

/// True for the problem that the cluster has no leader, or one without a majority.
[[nodiscard]] bool is_about_no_leader(const finding& one);
/// Leaves one problem for each member that is down, and one for a missing leader, each with its
/// runbook. `explain` repeats them under each topic that they affect.
void sum_up_outage(const std::vector<cli::listed_member>& members, std::vector<finding>& all);

/// Reports the other clusters that `node` has found. `metrics` is its GET /metrics.
void check_other_clusters(const std::string& node, std::string_view metrics,
                          std::vector<finding>& into);
/// Names each of `list` (URL[,URL]) that is not in the session's cluster.
void compare_servers(cli::command_session& session, const std::string& list,
                     std::vector<finding>& into);

/// Checks the addresses that Kafka clients are told. `members` are those of GET /v1/cluster.
/// Connects to nothing, and adds nothing if no member has a Kafka port.
void check_kafka_addresses(const std::vector<cli::listed_member>& members,
                           std::vector<finding>& into);

/// Reports the conflicts in GET /v1/settings, which covers members that are down too.
void check_settings(const cli::cluster_api& api, std::vector<finding>& into);
/// Notes the quotas that are nearly used up.
void check_quotas(const cli::cluster_api& api, std::vector<finding>& into);
/// Names the nodes that lack a change of the cluster's rules, or a revocation. `facts`: as below.
void check_access(const cli::cluster_api& api,
                  const std::map<std::string, boost::json::object>& facts,
                  std::vector<finding>& into);
/// Names the subjects whose issued tokens end soon, and are not replaced.
void check_tokens(const cli::cluster_api& api, std::vector<finding>& into);
/// Compares the flags in `facts`, which has GET /v1/node by node id. If the cluster `has_settings`,
/// it leaves their flags to check_settings().
void compare_flags(const std::map<std::string, boost::json::object>& facts, bool has_settings,
                   std::vector<finding>& into);

/// Finds the topics whose cleanup.policy=compact or compression.type is from a cluster version in
/// which it had no effect, and still has none.
class dormant_topics {
public:
  /// Pass the pages of a backup's list of streams. corruption.
  [[nodiscard]] status take(const proto::backup_page& page);
  /// Adds a note for each. `spared`: the cluster version keeps the retention away from them.
  void report(bool spared, std::vector<finding>& into) const;

private:
  std::map<std::string, std::uint64_t> bytes_;  // by the stream of partition 0
  std::map<std::string, std::string> codecs_;   // likewise
};

/// Checks a data directory, or a directory that will become one, and its disk. Writes to a
/// temporary file there; a node may be running. invalid_argument: not a directory.
[[nodiscard]] status check_directory(const std::string& path, std::vector<finding>& into);

}  // namespace cairn::console
