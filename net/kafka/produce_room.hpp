// Clients drop or reorder records that the write queue refuses. So a Produce request stays unread
// until that queue is likely to have room.
#pragma once

#include "storage/base/append.hpp"
#include "storage/base/check.hpp"

#include <unordered_map>

namespace cairn::net::kafka {

/// Counts the bytes of the open requests. Pure. Owner: one thread.
class produce_room {
public:
  explicit produce_room(std::uint64_t limit_bytes) : limit_bytes_(limit_bytes) {}

  [[nodiscard]] bool has_room() const { return all_bytes_ <= limit_bytes_; }
  /// A request within an equal share of the limit need not wait behind the others. With such
  /// requests, the total may reach twice the limit.
  [[nodiscard]] bool is_within_share(queue_key key, std::uint64_t bytes) const {
    const auto found = bytes_.find(key);
    const bool is_new = found == bytes_.end();
    const std::uint64_t share_bytes = limit_bytes_ / (bytes_.size() + (is_new ? 1 : 0));
    return (is_new ? 0 : found->second) + bytes <= share_bytes &&
           all_bytes_ + bytes <= 2 * limit_bytes_;
  }

  void add(queue_key key, std::uint64_t bytes) {
    if (bytes > 0) bytes_[key] += bytes;
    all_bytes_ += bytes;
  }
  void remove(queue_key key, std::uint64_t bytes) {
    if (bytes == 0) return;
    const auto found = bytes_.find(key);
    CAIRN_CHECK(found != bytes_.end() && bytes <= found->second, "{} bytes were not added", bytes);
    all_bytes_ -= bytes;
    found->second -= bytes;
    if (found->second == 0) bytes_.erase(found);
  }

private:
  const std::uint64_t limit_bytes_;
  std::uint64_t all_bytes_ = 0;
  std::unordered_map<queue_key, std::uint64_t> bytes_;
};

}  // namespace cairn::net::kafka
