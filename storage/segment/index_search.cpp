#include "storage/segment/index_search.hpp"

#include "storage/base/check.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::storage {

result<std::unique_ptr<sealed_index>> sealed_index::open(env& env, const std::string& path,
                                                         std::uint64_t count) {
  const error unusable{errc::not_found, path + ": must be rebuilt from the store"};
  auto opened = env.open(path, open_mode::read);
  if (!opened) return unusable;
  auto made = std::unique_ptr<sealed_index>(new sealed_index(std::move(*opened), path, count));
  block buffer;
  for (std::uint64_t number = 0; number * k_block_entries < count; ++number) {
    const auto entries = made->read_block(number, false, buffer);
    if (!entries) return unusable;
    const bool fits =
        number == 0 ? plausible_index(entries->first(1)) : follows(made->last_, entries->front());
    if (!fits) return unusable;
    made->firsts_.push_back(entries->front());
    made->last_ = entries->back();
  }
  return made;
}

result<index_span> sealed_index::read_block(std::uint64_t number, bool cached_only,
                                            block& to) const {
  const std::uint64_t first = number * k_block_entries;
  const auto entries = std::span(to).first(std::min(k_block_entries, count_ - first));
  const auto bytes = std::as_writable_bytes(entries);
  const std::uint64_t position = first * sizeof(index_entry);
  const auto count =
      cached_only ? file_->pread_cached(bytes, position) : file_->pread(bytes, position);
  if (count.code() == errc::would_block) return count.error();
  const auto changed = [&] {
    return error{errc::corruption, fmt::format("{}: damaged entry at byte {}", path_, position)};
  };
  if (!count || *count != bytes.size()) return changed();
  // While the file is being opened, there is nothing to compare with yet.
  if (number < firsts_.size() && entries.front() != firsts_[number]) return changed();
  for (std::size_t i = 1; i < entries.size(); ++i) {
    if (!follows(entries[i - 1], entries[i])) return changed();
  }
  return index_span(entries);
}

result<std::vector<index_entry>> sealed_index::read_all() const {
  std::vector<index_entry> all;
  all.reserve(count_);
  block buffer;
  for (std::uint64_t number = 0; number < firsts_.size(); ++number) {
    const auto entries = read_block(number, false, buffer);
    if (!entries) return entries.error();
    all.insert(all.end(), entries->begin(), entries->end());
  }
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

std::uint64_t index_search::count_to_position(std::uint64_t position) {
  const auto below = [position](const index_entry& e) { return e.position <= position; };
  const auto count_in = [&](index_span entries) {
    return static_cast<std::uint64_t>(std::ranges::partition_point(entries, below) -
                                      entries.begin());
  };
  if (from_ == nullptr) return count_in(entries_);
  if (count_ == from_->size() && below(from_->last())) return count_;
  // Find the first block that begins after the target. The answer is in the block before it.
  const std::uint64_t after = count_in(from_->firsts());
  if (after == 0 || !load(after - 1)) return 0;
  return std::min(first_ + count_in(entries_), count_);
}

}  // namespace cairn::storage
