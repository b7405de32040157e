// An owner who changes rules and tokens, with a naive second implementation of both.
#pragma once

#include "apps/sim/cluster/part.hpp"
#include "proto/access.hpp"

#include <set>

namespace cairn::sim {
namespace opt {

inline constexpr option access_ms{"access_ms"};  ///< rules change, or a token is issued or revoked

}  // namespace opt

class access_operator final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::access_ms] != 0; }
  using part::part;

  void start() override;
  /// It must decide requests.
  void check_member(node& n) override;
  void after_commit(const raft::entry& e) override;
  /// Stands for the node's gatekeeper.
  void opened(node& n) override;
  /// It has the rules and tokens of its position. If it decides requests by them, it has told its
  /// gatekeeper of each change, and has never used newer ones. Cheap if nothing has changed.
  void stepped(node& n, const raft::core_status& before) override;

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

  void change(node& n);
  [[nodiscard]] v1::AccessCommand draw_command(unix_ms now_ms);
  [[nodiscard]] errc follow(const v1::AccessCommand& c, unix_ms entry_ms, version& to);

  std::vector<version> versions_{version{}};  // the first is empty; then one for each command
  std::set<std::tuple<log_index, std::string, errc>> outcomes_;  // with the command
  std::map<raft::node_id, gatekeeper> gatekeepers_;
  std::uint64_t last_token_ = 0;
};

}  // namespace cairn::sim
