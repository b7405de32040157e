// A catalog is an object that names all packs of a cluster. It shows a copy of the cluster that
// another one uses the bucket, and lets a recovery or a restore find the packs without the log. See
// docs/internals/formats/history.md.
#pragma once

#include "actors/state/upkeep/history_table.hpp"
#include "storage/objects/object_store.hpp"

namespace cairn::actors {

[[nodiscard]] std::string encode_catalog(const v1::Catalog& catalog);
/// Its packs are well formed, and cover the positions from 0 without a gap. Nothing: damaged.
[[nodiscard]] std::optional<v1::Catalog> decode_catalog(std::string_view bytes);
/// Blocks. Errors of the store. corruption: the object is damaged for good.
[[nodiscard]] result<v1::Catalog> read_catalog(storage::object_store& from,
                                               const std::string& name);

}  // namespace cairn::actors
