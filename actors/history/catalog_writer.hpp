// Says when the catalog is outdated, and builds the next one. The list of streams may be far larger
// than the rest, so a catalog has it only if it has changed.
#pragma once

#include "actors/history/bucket_tenure.hpp"

namespace cairn::actors {

struct built_catalog {
  v1::CatalogRow row;
  std::string bytes;
};

/// For one leader. Owner: one thread. Does no I/O.
class catalog_writer {
public:
  /// The references must outlive this.
  catalog_writer(storage::env& env, const applied_streams& streams, const bucket_tenure& tenure)
      : env_(env), streams_(streams), tenure_(tenure) {}

  [[nodiscard]] bool is_due(const v1::HistoryRow& head);
  /// @pre the open job of `head` is for a catalog.
  [[nodiscard]] built_catalog build(const v1::HistoryRow& head, const std::string& cluster_id);

private:
  /// Nothing: the bucket has it already.
  [[nodiscard]] std::optional<std::string> changed_streams(const v1::HistoryRow& head);

  storage::env& env_;
  const applied_streams& streams_;
  const bucket_tenure& tenure_;
  // The last list that was built.
  std::optional<std::uint64_t> version_;
  std::uint64_t hash_ = 0;
  bool has_new_streams_ = false;  // since the last catalog
  // No catalog is due before, for changed packs and for changed streams.
  std::uint64_t packs_at_ns_ = 0;
  std::uint64_t streams_at_ns_ = 0;
};

}  // namespace cairn::actors
