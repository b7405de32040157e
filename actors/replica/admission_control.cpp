#include "actors/replica/admission_control.hpp"

#include "actors/replica/log_clock.hpp"
#include "proto/unready_words.hpp"

#include <fmt/format.h>

namespace cairn::actors {

admission_control::admission_control(const log_limits& limits, shared_retirement of_node)
    : waiting_readers(limits.waiting_readers_max),
      cold_reads(limits.cold_reads_max),
      segment_reads_max(limits.segment_reads_max),
      disk_turns(limits.disk_turns),
      retirement(std::move(of_node)),
      appends_(limits.queued_appends_max),
      bytes_(limits.queued_bytes_max) {}

bool admission_control::admit_append(std::uint64_t bytes) {
  if (appends_.try_add(1)) {
    if (bytes_.try_add_or_alone(bytes)) return true;
    appends_.remove(1);
  }
  count_refused();
  return false;
}

void admission_control::release_appends(std::uint64_t count, std::uint64_t bytes) {
  appends_.remove(count);
  bytes_.remove(bytes);
}

void admission_control::fence(std::string reason, bool reads_too) {
  const std::lock_guard lock(mutex_);
  if (reads_too) reads_fenced_.store(true, std::memory_order_release);
  if (fenced_.load(std::memory_order_relaxed)) return;
  fence_reason_ = std::move(reason);
  fenced_.store(true, std::memory_order_release);
}

std::string admission_control::closed_reason() const {
  if (retirement.is_retired()) return retirement.reason();
  if (fenced()) {
    const std::lock_guard lock(mutex_);
    return fence_reason_;
  }
  return closing() ? "the node is shutting down" : "";
}

std::vector<std::string> admission_control::unready_reasons(std::uint64_t now_ns) const {
  std::vector<std::string> reasons;
  if (auto closed = closed_reason(); !closed.empty()) reasons.push_back(std::move(closed));
  if (disk_full()) reasons.emplace_back(proto::k_unready_disk_full);
  if (auto why = stream_counts.get()->unready; !why.empty()) reasons.push_back(std::move(why));
  if (clock_unset.load(std::memory_order_relaxed)) reasons.emplace_back(log_clock::k_not_set);
  const auto since = write_since_ns_.load();
  if (since != 0 && now_ns > since + k_hung_write_ns) {
    reasons.push_back(fmt::format("a write to the disk has not returned for {} s",
                                  (now_ns - since) / 1'000'000'000));
  }
  return reasons;
}

}  // namespace cairn::actors
