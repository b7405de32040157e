// Deletes the objects that the committed state calls trash, when their grace has passed. A pack
// also stays until each standby has applied the entry that has trashed it: a standby that is silent
// may have been recovered, and shows that in the bucket only with its takeover.
#pragma once

#include "actors/history/rewrite_watch.hpp"

namespace cairn::actors {

/// See bucket_tenure. Above 0.
[[nodiscard]] std::uint64_t bucket_interval_ms(const cluster_settings& settings);

struct due_object {
  std::uint64_t job = 0;
  std::string name;
  bool for_good = false;
};

/// For one leader. Owner: one thread, which waits for the network. Nothing here is durable.
class trash_collector {
public:
  /// All must outlive this.
  trash_collector(history_context& node, bucket_tenure& tenure, const rewrite_watch& rewrites)
      : node_(node), tenure_(tenure), rewrites_(rewrites) {}

  /// Deletes some objects, and returns the command that says so.
  [[nodiscard]] maybe_command collect(const cluster_settings& settings);
  /// Why objects stay although they are due. Empty: none do.
  [[nodiscard]] const std::string& trouble() const {
    return deleting_.trouble.empty() ? standby_trouble_ : deleting_.trouble;
  }

private:
  /// When this leader first saw an object in the trash. The rows do not name their entries.
  struct sighting {
    log_index applied;
    std::uint64_t at_ns = 0;
  };

  [[nodiscard]] std::vector<due_object> find_due(const cluster_settings& settings);
  void watch_trash(const stream_state& state);
  /// The standbys that may not know of it yet.
  [[nodiscard]] std::vector<std::string> who_lacks(const sighting& seen,
                                                   const round_progress& members) const;

  history_context& node_;
  bucket_tenure& tenure_;
  const rewrite_watch& rewrites_;
  std::map<std::uint64_t, sighting> sightings_;  // by job; only of what waits for standbys
  log_index newest_;                             // of the sightings
  backoff deleting_;
  std::string standby_trouble_;
};

}  // namespace cairn::actors
