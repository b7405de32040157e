// Finds a group's first unread record in the copy of a partition, which has other offsets. Pure.
#pragma once

#include "proto/record_codec.hpp"
#include "storage/base/checksum.hpp"

#include <algorithm>
#include <unordered_map>

namespace cairn::moving {

/// Both clusters end with the same records, so N unread records are the copy's last N. Compaction
/// removes other records in each cluster, but always the oldest of a key. Then this holds per key.
///
/// Pass the unread records to want(). Then pass the end of the copy to count(), and again to
/// find().
class unread_search {
public:
  explicit unread_search(bool is_compacted) : is_compacted_(is_compacted) {}

  void want(const proto::new_record& record) {
    ++keys_[key_of(record)].unread;
    ++lacking_;
  }
  void count(const proto::new_record& record) {
    if (const auto key = keys_.find(key_of(record)); key != keys_.end()) ++key->second.left;
    --lacking_;
  }
  void find(std::uint64_t offset, const proto::new_record& record) {
    const auto key = keys_.find(key_of(record));
    if (key == keys_.end()) return;
    if (!found_ && key->second.left <= key->second.unread) found_ = offset;
    --key->second.left;
  }

  /// False: the copy has lost records between the two reads, so found() may be too high.
  [[nodiscard]] bool is_sure() const {
    return std::ranges::all_of(keys_, [](const auto& key) { return key.second.left == 0; });
  }
  /// True if retention has taken unread records from the copy. With compaction, nobody can tell.
  [[nodiscard]] bool lacks_records() const { return !is_compacted_ && lacking_ > 0; }
  /// Nothing: the copy has no unread record.
  [[nodiscard]] std::optional<std::uint64_t> found() const { return found_; }

private:
  struct tally {
    std::int64_t unread = 0;
    std::int64_t left = 0;  // in the copy, from the next record of find() on
  };

  [[nodiscard]] std::uint64_t key_of(const proto::new_record& record) const {
    return is_compacted_ && record.key ? checksum64(*record.key) : 0;
  }

  bool is_compacted_;
  std::int64_t lacking_ = 0;
  std::unordered_map<std::uint64_t, tally> keys_;
  std::optional<std::uint64_t> found_;
};

}  // namespace cairn::moving
