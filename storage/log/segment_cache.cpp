#include "storage/log/log_shared.hpp"

#include <algorithm>

namespace cairn::storage {
namespace {

/// Opens only the store, and reads nothing. It leaves all trouble to a thread that may block.
result<std::shared_ptr<segment_handles>> open_unread(env& env, const segment& target) {
  if (!target.sealed || target.index_suspect)
    return error{errc::would_block, "segment has no index"};
  auto store = env.open(target.store_path, open_mode::read_write);
  if (!store) return error{errc::would_block, store.error().detail};
  auto handles = std::make_shared<segment_handles>();
  handles->store = std::move(*store);
  handles->sealed = std::make_unique<sealed_index>(env, target.index_path, target.entries.load());
  return handles;
}

}  // namespace

std::shared_ptr<const frame_starts> segment_cache::starts(const segment& part, index_search& index,
                                                          std::uint64_t first) {
  CAIRN_CHECK(first % sealed_index::k_block_entries == 0, "entry {} begins no block", first);
  const std::pair key(part.header.base_index.value(), first);
  if (auto known = starts_.find(key)) return known;
  auto read = std::make_shared<frame_starts>();
  for (std::uint64_t i = 0; i < read->size() && first + i < index.size(); ++i)
    (*read)[i] = index.at(first + i).position;
  if (!index.outcome()) return nullptr;
  starts_.put(key, read);
  return read;
}

void segment_cache::drop_starts(const segment& part) {
  const std::uint64_t base = part.header.base_index.value();
  starts_.erase({base, 0}, {base, UINT64_MAX});
}

result<std::shared_ptr<segment_handles>> segment_cache::acquire(
    const std::shared_ptr<segment>& target, bool cached_only) {
  const auto touch = [&] {
    target->last_used.store(clock_.fetch_add(1, std::memory_order_relaxed) + 1,
                            std::memory_order_relaxed);
  };
  std::shared_ptr<segment_handles> handles;
  {
    std::unique_lock lock(target->handles_mutex, std::defer_lock);
    // The lock holder may be waiting for the disk.
    if (!cached_only) {
      lock.lock();
    } else if (!lock.try_lock()) {
      return error{errc::would_block, "segment is being opened or sealed"};
    }
    // The writer owns the active segment's index, so only sealed indexes are ever suspect.
    if (target->handles && !target->index_suspect.load(std::memory_order_relaxed)) {
      touch();
      return target->handles;
    }
    if (target->removed) {
      if (cached_only) return error{errc::would_block, "segment is not open"};
      return error{errc::offset_trimmed, fmt::format("{} has been trimmed", target->store_path)};
    }
    auto opened = cached_only ? open_unread(env_, *target) : open_sealed_handles(env_, *target);
    if (opened.code() == errc::not_found) {
      return error{errc::corruption, fmt::format("{} is missing", target->store_path)};
    }
    // Out of descriptors. Tell the reader to retry instead of reporting a full disk.
    if (opened.code() == errc::disk_full) return error{errc::overloaded, opened.error().detail};
    if (!opened) return opened.error();
    target->handles = *opened;
    handles = *opened;
  }
  // A segment that was cheap to open stays only if its previous use was recent enough. Otherwise a
  // page across more segments than fit would close each of them just before it is needed again.
  if (!cached_only) touch();
  adopt(target);
  touch();
  return handles;
}

result<located_header> segment_cache::read_header(const std::shared_ptr<segment>& target,
                                                  std::uint64_t number) {
  located_header found;
  auto done = use(target, false, [&](const segment_handles& handles) -> status {
    auto index = handles.search(number + 1, false);
    found.position = index.at(number).position;
    if (!index.outcome()) return index.outcome();
    frame_header_bytes bytes{};
    auto count = handles.store->pread(bytes, found.position);
    if (!count) return count.error();
    const auto head = byte_span(bytes).first(*count);
    const auto frame = decode_frame_header(head, target->header.identity);
    const log_index wanted = target->header.base_index.plus(number);
    if (frame && frame->index == wanted) {
      found.header = *frame;
      return {};
    }
    const auto unknown = unknown_in_frame(head, target->header.identity);
    if (!unknown.empty()) return unknown_frame(target->store_path, found.position, unknown);
    return error{errc::corruption, fmt::format("{}: damaged frame at byte {}: no entry {}",
                                               target->store_path, found.position, wanted.value())};
  });
  if (!done) return done.error();
  return found;
}

void segment_cache::adopt(const std::shared_ptr<segment>& target) {
  {
    const std::lock_guard lock(mutex_);
    if (std::ranges::find(open_, target) == open_.end()) open_.push_back(target);
  }
  evict_beyond_limit();
}

void segment_cache::drop(const std::shared_ptr<segment>& target) {
  drop_starts(*target);  // its entries may be replaced
  {
    const std::lock_guard lock(mutex_);
    std::erase(open_, target);
  }
  const std::lock_guard lock(target->handles_mutex);
  target->handles.reset();
}

void segment_cache::forget(const std::shared_ptr<segment>& target) {
  drop(target);
  const std::lock_guard lock(target->handles_mutex);
  target->removed = true;
  target->handles.reset();
}

void segment_cache::evict_beyond_limit() {
  std::vector<std::shared_ptr<segment>> victims;
  {
    const std::lock_guard lock(mutex_);
    while (open_.size() > open_max_) {
      const auto oldest = std::ranges::min_element(
          open_, {}, [](const auto& s) { return s->last_used.load(std::memory_order_relaxed); });
      victims.push_back(*oldest);
      open_.erase(oldest);
    }
  }
  for (const auto& victim : victims) {
    const std::unique_lock lock(victim->handles_mutex, std::try_to_lock);
    if (!lock.owns_lock()) {
      // Another thread is opening or sealing it and may block on the disk. We may be the log's
      // writer, so do not wait: leave it open until the next eviction.
      const std::lock_guard list(mutex_);
      if (std::ranges::find(open_, victim) == open_.end()) open_.push_back(victim);
      continue;
    }
    // A truncation may have made it the active segment again. Then the writer owns its handles.
    if (victim->sealed) victim->handles.reset();
  }
}

}  // namespace cairn::storage
