#pragma once
// A node's answers to the questions of net::identity_guard
// (docs/internals/adr/0104-one-history.md).

#include "apps/cairnd/other_clusters.hpp"
#include "apps/node/data_directory.hpp"
#include "apps/node/node_actors.hpp"
#include "net/peer/identity_guard.hpp"
#include "storage/base/latest.hpp"
#include "storage/base/retirement.hpp"

#include <atomic>
#include <memory>
#include <string>

namespace cairn::apps {

/// Thread-safe. Must outlive the hub, as must the arguments of its constructor.
class node_guard {
public:
  node_guard(const std::atomic<std::uint32_t>& cluster_version, shared_retirement retirement,
             other_clusters& others)
      : cluster_version_(cluster_version), retirement_(std::move(retirement)), others_(others) {}

  [[nodiscard]] net::identity_guard for_hub(const node_identity& identity);
  /// True if all members answer probes.
  [[nodiscard]] bool is_active() const;
  /// Until this call, the process does not claim to be the member. `address` is its peer address.
  void watch(const node_actors& actors, std::string address);
  void log_opened(std::uint64_t number, const raft::boot_state& boot);
  /// From now on, another process may take this one's place.
  void resign() { resigned_ = true; }

private:
  struct sources {
    std::shared_ptr<const actors::admission_control> admission;
    std::shared_ptr<const actors::cluster_view> cluster;
    std::shared_ptr<const actors::raft_view> raft;
    std::string address;
  };
  [[nodiscard]] net::member_progress progress() const;
  [[nodiscard]] bool has_removed(const net::peer_hello& hello) const;
  [[nodiscard]] net::peer_standing standing() const;

  const std::atomic<std::uint32_t>& cluster_version_;
  shared_retirement retirement_;
  other_clusters& others_;
  latest<sources> sources_;
  latest<net::member_progress> at_start_;
  std::atomic<bool> resigned_ = false;
};

}  // namespace cairn::apps
