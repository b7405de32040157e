#pragma once
// Decides whether a process that claims to be a member may link. A copy of a disk has the ids of
// its original, so only the member's stored address can tell them apart. Pure: the caller probes.

#include "net/peer/hello.hpp"
#include "net/peer/link_table.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace cairn::net {

class newcomer_table {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// Longer than the longest pause between two dials, so that the newcomer's next hello finds it.
  static constexpr std::chrono::seconds k_finding_life{5};
  /// For probes that run and findings together. Further newcomers wait.
  static constexpr std::size_t k_findings_max = 64;

  /// A finding counts only for the newcomer that caused it. The process that answered an earlier
  /// probe may have ended before this newcomer started.
  struct question {
    std::string node;
    std::uint64_t incarnation = 0;  ///< of the newcomer
    std::string address;            ///< the member's stored one; empty: it is not a member

    auto operator<=>(const question&) const = default;
  };

  enum class verdict : std::uint8_t {
    admit,
    probe,        ///< wait; the caller must probe the address, and call found() once
    wait,         ///< for a probe, or for the process at the address to know that it is the member
    linked_else,  ///< wait, because the link to another process still answers
    copy,         ///< another process with this data directory runs at the address
  };

  /// `linked`: the link to this node; null: there is none.
  [[nodiscard]] verdict judge(const question& asked, const std::string& data_id,
                              const link_table::link* linked, time_point now);
  /// `holder`: the process at the address, if it has the member's node id and cluster.
  void found(const question& asked, std::optional<peer_hello> holder, time_point now);

  /// This process needs no probe when it links again, until another one has had the link.
  void trust(const std::string& node, std::uint64_t incarnation) { trusted_[node] = incarnation; }
  void forget(const std::string& node) { trusted_.erase(node); }

private:
  struct finding {
    std::optional<time_point> at;  ///< nothing: the probe runs
    std::optional<peer_hello> holder;
  };

  std::map<std::string, std::uint64_t> trusted_;
  std::map<question, finding> findings_;
};

}  // namespace cairn::net
