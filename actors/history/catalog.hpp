// A catalog is an object that names all packs of a cluster. It shows a copy of the cluster that
// another one uses the bucket, and lets a recovery or a restore find the packs without the log. See
// docs/internals/formats/history.md.
#pragma once

#include "actors/state/upkeep/history_table.hpp"
#include "storage/files/spool.hpp"
#include "storage/objects/object_store.hpp"

namespace cairn::actors {

[[nodiscard]] std::string encode_catalog(const v1::Catalog& catalog);
/// Its packs are well formed, and cover the positions from 0 without a gap. Nothing: damaged.
[[nodiscard]] std::optional<v1::Catalog> decode_catalog(std::string_view bytes);
/// Blocks. Errors of the store. corruption: the object is damaged for good.
[[nodiscard]] result<v1::Catalog> read_catalog(storage::object_store& from,
                                               const std::string& name);
/// The same, but without `streams`, which are checked and never in memory at once.
[[nodiscard]] result<v1::Catalog> read_catalog_without_streams(storage::object_store& from,
                                                               const std::string& name);

/// Encodes a catalog whose list of streams is never in memory at once. One thread.
class spooled_catalog {
public:
  explicit spooled_catalog(std::string directory);
  void add_streams(std::string_view part);
  /// Call it once. `rest` has the other fields. limit_reached: the list is too long for an object;
  /// errors of the spool. @pre `rest` has no streams.
  [[nodiscard]] result<shared_bytes> finish(const v1::Catalog& rest);

private:
  storage::spool bytes_;
  status written_;
};

}  // namespace cairn::actors
