// What a node checks and fills in before it passes on a client's request: the rules about cluster
// versions, subjects and partitions. A gateway port runs them, and so does the simulator.
#pragma once

#include "proto/command.hpp"
#include "storage/base/cluster_settings.hpp"

#include <functional>

namespace cairn {
struct read_request;
}

namespace cairn::actors {

class applied_streams;

/// unsupported: a cluster of `version` does not have `feature`, which came with `needed`.
[[nodiscard]] status require_version(std::uint32_t version, std::uint32_t needed,
                                     std::string_view feature);

/// Invariant: a write that passes has nothing that the cluster's version forbids, so every member
/// can apply it. No clock, thread or CAF. Owner: one thread.
class request_rules {
public:
  struct node_facts {
    std::string id{};
    member_flags flags{};
    std::uint64_t max_record_bytes = 0;  ///< for streams without their own limit
    bool auto_create = true;
  };

  /// `cluster_version` must never fall. It may take a lock: it is called only for a request that
  /// needs more than its last answer.
  request_rules(node_facts node, std::function<std::uint32_t()> cluster_version)
      : node_(std::move(node)), cluster_version_(std::move(cluster_version)) {}

  /// Adjusts `parts` and encodes them. The removal of a topic's first partition becomes that of
  /// all. `streams` is null until the log is open. The version is not known then, so a write
  /// that passes is left empty, and the caller must refuse it. Errors, in this order:
  /// - invalid_argument: it creates a stream with a partition's name.
  /// - forbidden, or unavailable without `streams`: see command::spares_groups.
  /// - unsupported: the cluster's version is too low.
  /// - invalid_argument: it needs a bucket that this node lacks, or check_patch() refuses it.
  [[nodiscard]] result<append_item> prepare_write(std::span<proto::command> parts,
                                                  const applied_streams* streams);
  /// unsupported: the reader could not continue on an older member.
  [[nodiscard]] status check_read(const read_request& request);

private:
  [[nodiscard]] bool has_version(std::uint32_t needed);
  [[nodiscard]] status require(std::uint32_t needed, std::string_view feature);
  [[nodiscard]] status spare_groups_here(proto::command& c, const applied_streams* streams);
  [[nodiscard]] status check_features(const proto::command& c);
  [[nodiscard]] status check_settings(proto::command& c);
  [[nodiscard]] status check_flags(const proto::command& c, const applied_streams& streams) const;

  node_facts node_;
  std::function<std::uint32_t()> cluster_version_;
  std::uint32_t version_ = 0;  // its last answer
};

}  // namespace cairn::actors
