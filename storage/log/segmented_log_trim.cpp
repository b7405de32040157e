// Removes entries from the front (retention) and from the back (a conflict on a Raft follower).

#include "storage/files/slot_file.hpp"
#include "storage/log/durable_mark.hpp"
#include "storage/log/log_shared.hpp"
#include "storage/log/log_start.hpp"
#include "storage/log/recovery.hpp"
#include "storage/log/segmented_log.hpp"
#include "storage/log/spare_segments.hpp"

#include <algorithm>
#include <utility>

namespace cairn::storage {

status segmented_log::trim_prefix(record_offset offset) {
  if (auto s = refusal(); !s) return s;
  if (offset.value() > std::max(shared_->visible_end.load(), shared_->lowest.load())) {
    return error{errc::invalid_argument,
                 fmt::format("cannot trim before offset {}: the log ends at {}", offset.value(),
                             shared_->visible_end.load())};
  }
  const record_offset lowest = std::max(offset, lowest_offset());
  // Do this even if the lowest offset is unchanged: the segment that was active at the last trim
  // may be sealed now.
  const std::size_t count = count_below(lowest);
  if (count == 0 && lowest == lowest_offset()) return {};
  // The configuration at the new start will be read from the file, so first remove truncated ones
  // from it.
  if (count > 0 && configs_changed_) {
    if (auto s = save_configs(); !s) return s.code() == errc::io_error ? fence(s) : s;
  }
  // Save the new start first, so that recovery knows that the files below it are leftovers.
  log_start next = start_after(count);
  next.lowest = lowest;
  if (auto s = save_start(next); !s) return s;
  shared_->lowest.store(lowest.value(), std::memory_order_release);
  return remove_front(count);
}

log_start segmented_log::start_after(std::size_t count) const {
  log_start next = start_;
  const auto list = shared_->segments();
  for (std::size_t i = 0; i < count; ++i) {
    const store_extent& gone = (*list)[i]->extent;
    next.index = log_index(gone.next_index.value() - 1);
    next.first_offset = gone.next_offset;
    if (gone.frames == 0) continue;
    next.term = gone.last_term;
    next.last_timestamp_ms = gone.last_timestamp_ms;
  }
  return next;
}

// Entries without records at the end of a segment may not be visible yet.
bool segmented_log::may_go(const segment& part) {
  const log_index next = part.extent.next_index;
  if (!part.sealed || next.value() > shared_->visible_index.load() + 1) return false;
  return next <= first_held_;
}

std::size_t segmented_log::count_below(record_offset offset) {
  // The list goes out of scope before files are removed: any holder of the list may be reading
  // them.
  const auto list = shared_->segments();
  const auto keep = std::ranges::find_if(
      *list, [&](const auto& part) { return part->extent.next_offset > offset || !may_go(*part); });
  return static_cast<std::size_t>(keep - list->begin());
}

status segmented_log::remove_front(std::size_t count) {
  if (count == 0) return {};
  segment_list list = *shared_->segments();
  const auto removed = list.slice(0, count);
  list.splice(0, count);
  shared_->set_segments(std::move(list));
  status first_failure;
  for (const auto& part : removed) {
    sealed_bytes_ -= part->extent.end_bytes;
    shared_->cache.forget(part);
    auto gone = env_.remove(part->index_path);
    // If we hold the only reference, the file has no readers and can be recycled.
    const bool unused = part.use_count() == 1;
    if (!unused || !spares_->recycle(part->store_path, part->extent.end_bytes)) {
      if (auto s = env_.remove(part->store_path); !s && gone) gone = s;
    }
    if (!gone && first_failure) first_failure = gone;
  }
  if (auto s = env_.sync_directory(directory_); !s) return fence(s);
  return first_failure;
}

status segmented_log::truncate_suffix(log_index first_removed) {
  if (auto s = refusal(); !s) return s;
  CAIRN_CHECK(first_removed >= first_index() && first_removed <= next_index_,
              "truncate from index {} of a log of {}..{}", first_removed.value(),
              first_index().value(), next_index_.value());
  if (first_removed == next_index_) return {};
  segment_list list = *shared_->segments();
  std::size_t kept = list.size();
  while (kept > 1 && list[kept - 1]->header.base_index >= first_removed)
    --kept;
  const std::shared_ptr<segment> target = list[kept - 1];

  const auto kept_extent = extent_before(target, first_removed.since(target->header.base_index));
  if (!kept_extent) return kept_extent.error();
  const std::uint64_t position = kept_extent->end_bytes;
  const record_offset end = kept_extent->next_offset;
  CAIRN_CHECK(end.value() >= shared_->visible_end.load() &&
                  first_removed.value() > shared_->visible_index.load(),
              "truncating entry {} at offset {} that readers saw", first_removed.value(),
              end.value());

  // Do this first: a concurrent publisher must not use a removed entry to find the end of the last
  // one kept.
  shared_->unpublished.truncate(log_index(first_removed.value() - 1), {end, position});
  // The mark must never be too high, even after a power cut, so lower it durably before removing
  // anything. The kept part of the active segment may not be synced yet.
  set_mark(*target, target->sealed ? position : std::min(position, target->durable_bytes));
  if (auto s = mark_->sync(); !s) return fence(s);
  while (list.size() > kept) {
    const auto last = list.back();
    list.splice(list.size() - 1, 1);
    if (last != active_) sealed_bytes_ -= last->extent.end_bytes;
    shared_->cache.forget(last);
    for (const auto& path : {last->store_path, last->index_path}) {
      if (auto s = env_.remove(path); !s) return fence(s);
    }
    // One by one from the end, so that a crash leaves no gap.
    if (auto s = env_.sync_directory(directory_); !s) return fence(s);
  }
  shared_->set_segments(std::move(list));
  if (target != active_) {
    sealed_bytes_ -= target->extent.end_bytes;
    if (auto s = reopen_for_writing(target); !s) return fence(s);
  }
  if (auto s = cut_active(*kept_extent); !s) return fence(s);
  forget_configs_from(first_removed);
  if (configs_changed_) {
    if (auto s = save_configs(); s.code() == errc::io_error) return fence(s);
  }
  return {};
}

result<store_extent> segmented_log::extent_before(const std::shared_ptr<segment>& target,
                                                  std::uint64_t entries_kept) {
  if (entries_kept >= target->extent.frames) return target->extent;
  store_extent extent = empty_extent(target->header);
  if (entries_kept == 0) return extent;
  // Take the cut position from the frame itself, so that a corrupt index entry cannot cut into a
  // kept frame.
  const auto last = shared_->cache.read_header(target, entries_kept - 1);
  if (!last) return last.error();
  extent.end_bytes = last->position;
  extent.frames = entries_kept - 1;
  extent.add(last->header);
  extent.first_term = target->extent.first_term;
  extent.first_timestamp_ms = target->extent.first_timestamp_ms;
  return extent;
}

status segmented_log::reopen_for_writing(const std::shared_ptr<segment>& target) {
  // An active index is never rebuilt, so it must not inherit a wrong entry.
  if (target->sealed) target->index_suspect = true;
  std::vector<index_entry> entries;
  auto read = shared_->cache.use(target, false, [&](const segment_handles& handles) -> status {
    auto all = handles.read_entries(target->extent.frames);
    if (!all) return all.error();
    entries = std::move(*all);
    return {};
  });
  if (!read) return read;
  const std::lock_guard no_readers(target->reopen_mutex);
  target->index_suspect = false;
  {
    // Once we hold the lock, a chore that seals the segment has finished or will do nothing.
    const std::lock_guard lock(target->handles_mutex);
    target->sealed = false;
  }
  auto writable = std::make_shared<segment_handles>();
  auto store = env_.open(target->store_path, open_mode::read_write);
  if (!store) return store.error();
  writable->store = std::move(*store);
  if (auto s = open_writable_index(env_, target->index_path, entries, index_bytes(), *writable);
      !s) {
    return s;
  }
  shared_->cache.drop(target);
  {
    const std::lock_guard lock(target->handles_mutex);
    target->handles = std::move(writable);
  }
  target->durable_bytes = target->extent.end_bytes;
  target->allocated_bytes = target->filled_bytes = target->extent.end_bytes;
  target->syncs = 0;
  active_ = target;
  room_end_ = 0;
  roll_before_next_ = false;
  return {};
}

status segmented_log::cut_active(const store_extent& kept) {
  segment& target = *active_;
  if (kept.frames < target.extent.frames) {
    CAIRN_CHECK(target.published_entries <= kept.frames,
                "{}: cutting to {} entries, readers saw {}", target.store_path, kept.frames,
                target.published_entries.load());
    // Truncate instead of writing zeros, because truncation is atomic. If only some zeros reached
    // the disk, recovery would take the frames after them as proof that the gap had been durable.
    if (auto s = target.handles->store->truncate(kept.end_bytes); !s) return s;
    if (auto s = target.handles->store->sync_data(); !s) return s;
    auto size = target.handles->store->size_bytes();
    if (!size) return size.error();
    target.allocated_bytes = std::min(target.allocated_bytes, *size);
    target.filled_bytes = std::min(target.filled_bytes, target.allocated_bytes);
    room_end_ = std::min(room_end_, target.allocated_bytes);
    target.advance(kept);
    target.durable_bytes = std::min(target.durable_bytes, kept.end_bytes);
  }
  next_offset_ = target.extent.next_offset;
  next_index_ = target.extent.next_index;
  // An empty segment cannot be followed by another: both would have the same name.
  if (target.extent.frames == 0) roll_before_next_ = false;
  note_last_entry();
  durable_offset_ = std::min(durable_offset_, next_offset_);
  durable_index_ = std::min(durable_index_, log_index(next_index_.value() - 1));
  return {};
}

std::size_t segmented_log::segment_count() const {
  return shared_->segments()->size();
}

log_index segmented_log::active_base_index() const {
  return active_ ? active_->header.base_index : next_index_;
}

}  // namespace cairn::storage
