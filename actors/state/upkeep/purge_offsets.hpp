// The offsets in a stream's row of compaction that say which tombstones are gone. All functions are
// pure. See docs/internals/adr/0093-gaps-and-compaction.md.
#pragma once

#include "proto/cairn/v1/compaction.pb.h"
#include "proto/record_codec.hpp"

namespace cairn::actors {

/// The records start at `offset`. Those from before the first call count as tombstones.
inline void note_tombstones(v1::CompactionRow& row, byte_span records, std::uint64_t offset) {
  if (!row.has_tombstones_end()) row.set_tombstones_end(offset);
  proto::batch_reader reader(records);
  for (proto::record_view record; reader.next(record);) {
    if (record.tombstone) row.set_tombstones_end(offset + reader.position());
  }
}

/// No tombstone at or above this offset is purged, here or in the source of a copy.
[[nodiscard]] inline std::uint64_t end_of_purged(const v1::CompactionRow& row) {
  const std::uint64_t end = row.has_tombstones_end() ? row.tombstones_end() : UINT64_MAX;
  return std::max(std::min(row.purged_offset(), end), row.inherited_purge());
}

/// The source of a copy that ends at `next_offset` had purged the tombstones below `offset`. That
/// may be beyond the end, if the copy is of an earlier point.
inline void inherit_from_source(v1::CompactionRow& row, std::uint64_t offset,
                                std::uint64_t next_offset) {
  if (!row.has_gaps() || next_offset == 0) return;  // it lacks no tombstone
  // If the last offset has its record, no tombstone is missing there, and raise_purged() has room.
  const bool ends_in_gap =
      row.latest().stable_offset() == next_offset && row.records_end() < next_offset;
  row.set_inherited_purge(std::min(offset, ends_in_gap ? next_offset : next_offset - 1));
}

/// Purges up to the earlier `compacted_offset`, and lets the present one wait for the next purge.
inline void raise_purged(v1::CompactionRow& row) {
  // Backups and exports notice a purge only by a rise. A copy that has inherited 5 may still have a
  // tombstone at 4. So its first purge shows at least 6, and waits until it is compacted that far.
  const bool is_first_in_copy = row.purged_offset() == 0 && row.inherited_purge() != 0;
  const bool must_wait = is_first_in_copy && row.compacted_offset() <= row.inherited_purge();
  // Programs wait for the last record of a partition, so it stays.
  if (!must_wait && row.records_end() > row.purged_offset())
    row.set_purged_offset(std::min(row.earlier_offset(), row.records_end() - 1));
  if (is_first_in_copy && row.purged_offset() != 0)
    row.set_inherited_purge(row.inherited_purge() + 1);
  row.set_earlier_offset(row.compacted_offset() > row.earlier_offset() ? row.compacted_offset()
                                                                       : 0);
  row.set_earlier_ms(row.compacted_ms());
}

}  // namespace cairn::actors
