// Compares the objects in a bucket with those that a state names. Pure.
#pragma once

#include "actors/state/upkeep/history_table.hpp"
#include "storage/objects/object_store.hpp"

namespace cairn::actors {

/// A copy of a history_table, so that the state is not locked during a comparison.
struct known_objects {
  /// Without packs, it suits a listing of the catalogs alone.
  explicit known_objects(const history_table& history, bool with_packs = true);

  v1::HistoryRow head;
  std::vector<pack_row> packs;
  std::map<std::uint64_t, v1::TrashRow> trash;
};

/// Objects that are neither packs nor catalogs by their names are in none of these.
struct bucket_difference {
  std::set<std::string> catalogs;  ///< all in the listing
  std::set<std::string> own;       ///< the catalogs that this log has begun, listed or not
  std::set<std::string> foreign;   ///< catalogs that show a writer with another log
  std::set<std::string> unknown;   ///< packs that the state does not name, and such old catalogs
  std::vector<pack_row> missing;   ///< by position; also those of the wrong size
  std::set<std::string> damaged_catalogs;  ///< of the two newest, those of the wrong size
  std::string wrong_size;                  ///< describes the first such pack; empty: there is none
  std::set<std::uint64_t> returned;        ///< jobs of trash that was deleted, and is listed
  bool has_known_pack = false;

  [[nodiscard]] v1::BucketFindings findings() const;
};

/// Says that the pack's object has `size_bytes` instead of its own size.
[[nodiscard]] std::string about_size(const v1::PackRow& pack, std::uint64_t size_bytes);

/// @pre no job has begun or ended while `listed` was made.
[[nodiscard]] bucket_difference compare(const known_objects& known,
                                        const storage::object_list& listed);

}  // namespace cairn::actors
