#include "storage/segment/index_search.hpp"

#include "storage/base/check.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::storage {

result<std::unique_ptr<sealed_index>> sealed_index::open(env& env, const std::string& path,
                                                         std::uint64_t count) {
  auto made = std::make_unique<sealed_index>(env, path, count);
  if (block buffer; !made->read_block((count - 1) / k_block_entries, false, buffer))
    return error{errc::not_found, path + ": must be rebuilt from the store"};
  return made;
}

status sealed_index::open_file(bool cached_only) const {
  std::unique_lock lock(mutex_, std::try_to_lock);
  if (!lock && cached_only) return error{errc::would_block, "the index is being opened"};
  if (!lock) lock.lock();
  if (file_) return {};
  auto opened = env_.open(path_, open_mode::read);
  if (!opened)
    return error{opened.code() == errc::disk_full ? errc::overloaded : errc::corruption,
                 opened.error().detail};
  file_ = std::move(*opened);
  return {};
}

result<index_span> sealed_index::read_block(std::uint64_t number, bool cached_only,
                                            block& to) const {
  if (auto opened = open_file(cached_only); !opened) return opened.error();
  const std::uint64_t first = number * k_block_entries;
  const auto entries = std::span(to).first(std::min(k_block_entries, count_ - first));
  const auto bytes = std::as_writable_bytes(entries);
  const std::uint64_t position = first * sizeof(index_entry);
  const auto count =
      cached_only ? file_->pread_cached(bytes, position) : file_->pread(bytes, position);
  if (count.code() == errc::would_block) return count.error();
  const auto damaged = [&] {
    return error{errc::corruption, fmt::format("{}: damaged entry at byte {}", path_, position)};
  };
  if (!count || *count != bytes.size()) return damaged();
  if (entries[0].relative_index != first || (first == 0 && !plausible_index(entries.first(1))))
    return damaged();
  for (std::size_t i = 1; i < entries.size(); ++i) {
    if (!follows(entries[i - 1], entries[i])) return damaged();
  }
  return index_span(entries);
}

void sealed_index::will_read(std::uint64_t entry) const {
  if (open_file(false)) file_->will_read(entry / k_block_entries * sizeof(block), sizeof(block));
}

result<std::vector<index_entry>> sealed_index::read_all() const {
  std::vector<index_entry> all;
  all.reserve(count_);
  block buffer;
  for (std::uint64_t number = 0; number * k_block_entries < count_; ++number) {
    const auto entries = read_block(number, false, buffer);
    if (!entries) return entries.error();
    all.insert(all.end(), entries->begin(), entries->end());
  }
  if (!plausible_index(all)) return error{errc::corruption, path_ + ": entries are out of order"};
  return all;
}

bool index_search::load(std::uint64_t number) {
  if (!outcome_) return false;
  const std::uint64_t first = number * sealed_index::k_block_entries;
  if (!entries_.empty() && first == first_) return true;
  entries_ = {};
  const auto read = from_->read_block(number, cached_only_, block_);
  if (!read) {
    outcome_ = read.error();
    return false;
  }
  entries_ = *read;
  first_ = first;
  return true;
}

index_entry index_search::at(std::uint64_t number) {
  CAIRN_CHECK(number < count_, "entry {} of an index of {}", number, count_);
  if (from_ != nullptr && !load(number / sealed_index::k_block_entries)) return {};
  return entries_[number - first_];
}

std::uint64_t index_search::count_to_position(std::uint64_t position, std::uint64_t low,
                                              std::uint64_t high) {
  CAIRN_CHECK(low <= high && high <= count_, "entries {} to {} of {}", low, high, count_);
  while (low < high) {
    const std::uint64_t middle = (low + high) / 2;
    if (at(middle).position <= position) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return outcome_ ? low : 0;
}

}  // namespace cairn::storage
