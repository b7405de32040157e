#pragma once
// Explains the state of a cluster in sentences, as a pure function of the nodes' answers. Sentences
// name their source (which node, when) and, if something is wrong, what to do.

#include "proto/cairn/v1/inspect.pb.h"
#include "storage/base/result.hpp"

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::console {

/// The answers of one node. Everything except `log` is set unless `silent` is.
struct node_view {
  std::string node;
  std::optional<error> silent;  ///< why it did not answer
  v1::NodeFacts facts;
  v1::RaftState raft;
  std::optional<error> no_raft;  ///< it answers, but has no replica of the log
  std::optional<v1::LogState> log;
  std::vector<v1::Event> events;  ///< in ascending order
};

struct situation {
  std::string via;
  std::int64_t now_ms = 0;
  v1::MemberList members;        ///< as seen by `via`
  std::vector<node_view> nodes;  ///< all members, by name
};

/// RaftPeer::last_contact_ms of a peer that has not answered this leader yet.
inline constexpr auto k_no_contact_ms = std::numeric_limits<std::uint64_t>::max();
/// Older events are not reported.
inline constexpr std::int64_t k_recent_ms = 600'000;

/// As in docs/alerts.yml.
inline constexpr std::uint64_t k_standby_lag_ms_max = 60'000;

/// The role that operators see, of a MemberState, RaftPeer or RaftState.
[[nodiscard]] std::string role_text(const auto& member) {
  return member.standby() ? "standby" : member.role();
}

/// False: the leader does not know the peer's log yet, so match_index is 0.
[[nodiscard]] inline bool match_is_known(const v1::RaftPeer& peer) {
  return peer.match_index() > 0 || peer.state() == "replicate";
}

enum class weight : std::uint8_t { good, note, bad };
[[nodiscard]] std::string_view weight_name(weight how);

struct finding {
  std::string_view topic;  ///< one of k_topics
  weight how = weight::good;
  std::string text;      ///< a sentence or two
  std::string advice{};  ///< what to do; may be empty
};

inline constexpr std::string_view k_topic_leader = "leader";
inline constexpr std::string_view k_topic_election = "election";
inline constexpr std::string_view k_topic_replicas = "replicas";
inline constexpr std::string_view k_topic_writes = "writes";
inline constexpr std::string_view k_topic_nodes = "nodes";
inline constexpr std::string_view k_topic_subscriptions = "subscriptions";
inline constexpr std::string_view k_topic_transactions = "transactions";
inline constexpr std::string_view k_topics[] = {
    k_topic_leader,        k_topic_election,     k_topic_replicas, k_topic_writes,
    k_topic_subscriptions, k_topic_transactions, k_topic_nodes};

/// In the order of k_topics. Each topic has at least one sentence, except `subscriptions` and
/// `nodes` if nothing is wrong, and `transactions` if none is open. A removed node has only one
/// finding.
[[nodiscard]] std::vector<finding> explain(const situation& seen);

/// The leader and the most serious problem, in one line. `findings` are those of explain().
[[nodiscard]] std::string headline(const situation& seen, const std::vector<finding>& findings);

/// The replicas that do not keep up with the leader, for any reason. Empty without a leader.
[[nodiscard]] std::vector<std::string> lagging_in(const situation& seen);
/// True if `seen.via` was removed from its cluster, and so cannot know the cluster's state.
[[nodiscard]] bool via_was_removed(const situation& seen);

/// The leader of the highest term. Null: none answered.
[[nodiscard]] const node_view* leader_in(const situation& seen);
/// Null: unknown name.
[[nodiscard]] const node_view* node_in(const situation& seen, std::string_view node);
/// SWIM's record of the node, or null.
[[nodiscard]] const v1::MemberState* member_in(const situation& seen, std::string_view node);

// The parts of explain().
void explain_leader(const situation& seen, std::vector<finding>& into);
void explain_election(const situation& seen, std::vector<finding>& into);
void explain_replicas(const situation& seen, std::vector<finding>& into);
void explain_pace(const situation& seen, std::vector<finding>& into);
void explain_writes(const situation& seen, std::vector<finding>& into);
void explain_subscriptions(const situation& seen, std::vector<finding>& into);
void explain_transactions(const situation& seen, std::vector<finding>& into);
void explain_nodes(const situation& seen, std::vector<finding>& into);
void explain_memory(const situation& seen, std::vector<finding>& into);

/// "n1", "n1 and n2", "n1, n2 and n3".
[[nodiscard]] std::string names_text(const std::vector<std::string>& names);
/// Why a node is unavailable: "it was marked as failed by n3 at ...".
[[nodiscard]] std::string absence_text(const situation& seen, std::string_view node);

}  // namespace cairn::console
