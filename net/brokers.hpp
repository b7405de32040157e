// The members of a cluster as Kafka clients see them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace cairn::net {

struct broker {
  std::uint64_t number = 0;
  std::vector<std::string> addresses;  ///< HOST:PORT of each Kafka listener; may be none
  std::string zone;
  bool votes = true;
  bool linked = true;    ///< this node reaches it, or is it
  bool is_gone = false;  ///< not linked, and marked as failed some seconds ago
  bool is_standby = false;
};

/// What this node knows, without asking another.
struct broker_list {
  std::string cluster_id;       ///< empty: it is not a member yet
  std::vector<broker> members;  ///< by number
  std::uint64_t self = 0;
  std::uint64_t leader = 0;       ///< 0: it has none, or has lost its link
  std::uint64_t coordinator = 0;  ///< of all groups and transactions; 0: there is no leader
  std::string unsupported{};      ///< why the cluster cannot serve Kafka clients yet; usually empty
  std::string no_transactions{};  ///< why it serves them without transactions; usually empty
  std::uint64_t term = 0;         ///< of `leader`
  bool has_fetch_codecs = false;  ///< see proto::k_cluster_version_fetch_codecs
};

}  // namespace cairn::net
