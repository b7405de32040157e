// How much of each stream is live on this node's disk. It keeps only what is *absent*: dead, or
// moved to the bucket. So an append counts without any work, and most streams need no entry.
#pragma once

#include "actors/state/rows/id_table.hpp"
#include "actors/state/streams/stream_row.hpp"

namespace cairn::actors {

struct stream_usage {
  std::uint64_t bytes = 0;
  std::uint64_t records = 0;
};

/// Neither replicated nor saved, so no outcome may depend on it. The usage_meter fills it.
/// Pure. Owner: one thread at a time.
class usage_table {
public:
  /// False: of() may count records that were absent before this state was loaded.
  [[nodiscard]] bool is_measured() const { return is_measured_; }
  /// The last measurement plus later appends.
  [[nodiscard]] stream_usage of(const stream_row& s) const {
    const stream_usage* const found = absent_.find(s.id);
    const stream_usage absent = found == nullptr ? stream_usage{} : *found;
    const std::uint64_t lowest = s.limited ? s.limited->floor.offset : 0;
    return {s.total_bytes - absent.bytes, s.next_offset - std::max(absent.records, lowest)};
  }

  /// Tell the quota_table of the difference.
  void set_absent(const stream_row& s, const stream_usage& absent) {
    CAIRN_CHECK(absent.bytes <= s.total_bytes && absent.records <= s.next_offset,
                "stream {} lacks more than it has ever had", s.id);
    if (absent.bytes == 0 && absent.records == 0) return absent_.erase(s.id);
    absent_[s.id] = absent;
  }
  void remove(const stream_row& s) { absent_.erase(s.id); }
  void set_measured() { is_measured_ = true; }

private:
  id_table<stream_usage> absent_;
  bool is_measured_ = false;
};

}  // namespace cairn::actors
