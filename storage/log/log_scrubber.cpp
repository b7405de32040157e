#include "storage/log/log_scrubber.hpp"

#include "storage/log/damaged_log.hpp"
#include "storage/log/log_shared.hpp"
#include "storage/log/segmented_log.hpp"

#include <algorithm>
#include <utility>

namespace cairn::storage {

namespace {

/// The published part of a segment. `next` is the segment after it, if there is one.
check_limit published_part(const log_shared& shared, const segment& part, const segment* next) {
  store_extent extent = empty_extent(part.header);
  extent.frames = part.published_entries.load(std::memory_order_acquire);
  extent.next_index = part.header.base_index.plus(extent.frames);
  // This may be too high if more has been published since.
  extent.end_bytes = part.published_bytes.load(std::memory_order_relaxed);
  const bool whole = next != nullptr && next->header.base_index == extent.next_index;
  extent.next_offset = whole ? next->header.base_offset
                             : record_offset(shared.visible_end.load(std::memory_order_acquire));
  return {extent, whole && !shared.unopened};
}

}  // namespace

log_scrubber::log_scrubber(std::shared_ptr<log_shared> shared) : shared_(std::move(shared)) {}

std::unique_ptr<segment_check> log_scrubber::check(log_index from,
                                                   const skip_handler& skipped) const {
  const auto list = shared_->segments();
  const auto after = std::ranges::upper_bound(
      *list, from, {}, [](const auto& part) { return part->header.base_index; });
  const auto begun = static_cast<std::size_t>(after - list->begin());
  for (std::size_t i = begun == 0 ? 0 : begun - 1; i < list->size(); ++i) {
    const auto& part = (*list)[i];
    const segment* const next = i + 1 < list->size() ? (*list)[i + 1].get() : nullptr;
    const check_limit limit = published_part(*shared_, *part, next);
    if (limit.extent.frames == 0) break;
    if (next == nullptr && limit.extent.next_index <= from) break;
    auto store = shared_->environment.open(part->store_path, open_mode::read);
    if (store.code() == errc::not_found && restore_header(*part)) {
      store = shared_->environment.open(part->store_path, open_mode::read);
    }
    if (!store) {
      if (skipped && !removed(*part)) skipped(*part, store.error());
      continue;
    }
    auto begun_check = std::make_unique<segment_check>(part, std::move(*store), limit);
    if (part->sealed) begun_check->bypass_cache();
    return begun_check;
  }
  return nullptr;
}

std::vector<log_index> log_scrubber::take_suspects() const {
  return shared_->cache.suspects.take();
}

status log_scrubber::replace(damaged_range& range, std::span<const frame_input> entries) const {
  if (shared_->unopened) {
    range.committed = shared_->unopened->committed;
    if (range.loose_end) range.end_bytes = k_segment_bytes_max;
  }
  auto done = replace_frames(shared_->environment, range, entries);
  if (done && range.where->sealed) range.where->index_suspect = true;
  return done;
}

bool log_scrubber::correct_header(const damaged_range& range) const {
  segment& part = *range.where;
  const std::lock_guard lock(part.handles_mutex);  // keeps the file from being recycled
  if (part.removed) return false;
  const auto store = shared_->environment.open(part.store_path, open_mode::read_write);
  if (!store || !correct_frame_header(**store, part.header.identity, range.first_index(),
                                      range.before.end_bytes))
    return false;
  if (part.sealed) part.index_suspect = true;
  return true;
}

bool log_scrubber::restore_header(segment& part) const {
  return restore_store_header(shared_->environment, part);
}

bool log_scrubber::removed(segment& part) const {
  const std::lock_guard lock(part.handles_mutex);
  return part.removed;
}

log_index log_scrubber::last_index() const {
  return log_index(shared_->visible_index.load(std::memory_order_acquire));
}

std::uint64_t log_scrubber::size_bytes() const {
  const auto all = shared_->segments();  // another thread may replace the list meanwhile
  if (all->empty()) return 0;
  return all->back()->bytes_before + all->back()->published_bytes - all->front()->bytes_before;
}

}  // namespace cairn::storage
