// How much of each stream is live on this node's disk. It keeps only what is *absent*: dead, or
// moved to the bucket. So an append counts without any work, and most streams need no entry.
#pragma once

#include "actors/state/rows/id_table.hpp"
#include "actors/state/rows/state_table.hpp"
#include "actors/state/streams/stream_row.hpp"

namespace cairn::actors {

struct stream_usage {
  std::uint64_t bytes = 0;
  std::uint64_t records = 0;
};

/// What a pass of the usage_meter has found in one stream.
struct stream_measure {
  stream_usage absent{};
  stream_usage moved{};  ///< all before its first run on this disk, live or not; 0 without a bucket
  std::uint64_t tombstone_bytes = 0;  ///< only of a compacted stream whose quota is near
};

/// Neither replicated nor saved, so no outcome may depend on it. The usage_meter fills it.
/// Pure. Owner: one thread at a time.
class usage_table final : public state_table {
public:
  explicit usage_table(table_list& tables) : state_table(tables) {}

  /// False: of() may count records that were absent before this state was loaded.
  [[nodiscard]] bool is_measured() const { return is_measured_; }
  /// The last measurement plus later appends.
  [[nodiscard]] stream_usage of(const stream_row& s) const {
    const stream_usage absent = find(absent_, s);
    const std::uint64_t lowest = s.limited ? s.limited->floor.offset : 0;
    return {s.total_bytes - absent.bytes, s.next_offset - std::max(absent.records, lowest)};
  }

  [[nodiscard]] stream_usage moved(const stream_row& s) const { return find(moved_, s); }
  [[nodiscard]] std::uint64_t tombstone_bytes(const stream_row& s) const {
    return find(tombstones_, s).bytes;
  }

  /// Tell the quota_table of the differences.
  void set(const stream_row& s, const stream_measure& found) {
    CAIRN_CHECK(found.absent.bytes <= s.total_bytes && found.absent.records <= s.next_offset,
                "stream {} lacks more than it has ever had", s.id);
    put(absent_, s, found.absent);
    put(moved_, s, found.moved);
    put(tombstones_, s, {found.tombstone_bytes});
  }
  void remove(const stream_row& s) { set(s, {}); }
  void set_measured() { is_measured_ = true; }

  void count_memory(state_bytes& to) const override {
    to[state_part::streams] +=
        absent_.memory_bytes() + moved_.memory_bytes() + tombstones_.memory_bytes();
  }

private:
  using figures = id_table<stream_usage>;

  [[nodiscard]] static stream_usage find(const figures& in, const stream_row& s) {
    const stream_usage* const found = in.find(s.id);
    return found == nullptr ? stream_usage{} : *found;
  }
  static void put(figures& in, const stream_row& s, const stream_usage& value) {
    if (value.bytes == 0 && value.records == 0) return in.erase(s.id);
    in[s.id] = value;
  }

  figures absent_;
  figures moved_;
  figures tombstones_;
  bool is_measured_ = false;
};

}  // namespace cairn::actors
