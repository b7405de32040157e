// An owner who changes rules and tokens, with a naive second implementation of both.
#pragma once

#include "apps/sim/cluster/page_reader.hpp"
#include "proto/access.hpp"

#include <set>

namespace cairn::sim {

/// Is in every rule and token, and in nothing else.
inline constexpr std::string_view k_tenant_mark = "tenant-";

struct access_counts {
  std::uint64_t patches = 0;  ///< that have changed a rule
  std::uint64_t revoked = 0;
  std::uint64_t expired = 0;
};

/// It uses the machines' consumer_port, and must outlive them. Its checks fail the run.
class access_operator {
public:
  /// Starts it. It works until the faults stop. @pre nothing is committed yet.
  access_operator(std::uint64_t seed, operator_surroundings around);
  access_operator(access_operator&&) = delete;

  /// The next committed entry.
  void apply(const raft::entry& e);
  /// Stands for the machine's gatekeeper. Call it at each start, before the replica exists.
  void watch(const machine& m);
  /// It has the rules and tokens of its position. If it decides requests by them, it has told its
  /// gatekeeper of each change, and has never used newer ones. Cheap if nothing has changed.
  void check(const machine& m);
  /// It must decide requests. @pre it is a member, and has applied all.
  void check_member(const machine& m);

  [[nodiscard]] const access_counts& counts() const { return counts_; }

private:
  struct version {
    std::uint64_t position = 0;  // from here on
    std::uint64_t revision = 0;
    std::set<std::string> rules{};
    std::map<std::string, unix_ms> tokens{};  // by id, when they expire
    std::uint64_t changes = 0;                // so far, without new tokens
  };
  struct gatekeeper {
    bool is_told = false;  // since the last check
    std::size_t version = 0;
    std::uint64_t changes = 0;
    std::uint64_t durable_changes = 0;  // that it has used; outlives the process
  };

  void send(machine& m);
  [[nodiscard]] v1::AccessCommand draw(unix_ms now_ms);
  [[nodiscard]] errc follow(const v1::AccessCommand& c, unix_ms entry_ms, version& to);

  testing::sim_random random_;
  operator_surroundings world_;
  page_reader turns_;
  std::vector<version> versions_;  // the first is empty; then one for each command
  std::set<std::tuple<log_index, std::string, errc>> outcomes_;  // with the command
  std::map<raft::node_id, gatekeeper> gatekeepers_;
  std::uint64_t last_token_ = 0;
  access_counts counts_;
};

}  // namespace cairn::sim
