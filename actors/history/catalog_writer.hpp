// Says when the catalog is outdated, and builds the next one. The list of streams may be far larger
// than the rest, so a catalog has it only if it has changed.
#pragma once

#include "actors/history/bucket_tenure.hpp"
#include "actors/history/catalog.hpp"

namespace cairn::actors {

/// For one leader. Owner: one thread. Does not use the bucket.
class catalog_writer {
public:
  /// `tenure` must outlive this.
  catalog_writer(const history_context& node, const bucket_tenure& tenure)
      : node_(node), tenure_(tenure) {}

  [[nodiscard]] bool is_due(const v1::HistoryRow& head);
  /// Returns its bytes, and fills in `row`. A list that has no room is left out with a warning,
  /// because uploads wait for the catalog, and may be what frees the disk.
  /// @pre the open job of `head` is for a catalog.
  [[nodiscard]] shared_bytes build(const v1::HistoryRow& head, v1::CatalogRow& row,
                                   std::vector<std::string>& warnings);

private:
  /// True if the bucket has the last list that was built.
  [[nodiscard]] bool is_stored(const v1::HistoryRow& head) const;
  /// True if the list must be stored. It has then been added to `to`, unless that is null.
  [[nodiscard]] bool has_changed_streams(const v1::HistoryRow& head, spooled_catalog* to);

  const history_context& node_;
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
