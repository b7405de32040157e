// A map for ids that come from a counter. No operation moves more than one page of values.
#pragma once

#include "storage/base/check.hpp"

#include <array>
#include <bit>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace cairn::actors {

/// Neighbouring ids share a page, so a value takes little more than its own size. Invariant: no
/// page is empty. Pure. Owner: one thread at a time. Any change invalidates pointers to values.
template <class T>
class id_table {
public:
  using key_type = std::uint64_t;
  using mapped_type = T;
  static constexpr std::uint64_t k_page_ids = 512;

  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] bool contains(std::uint64_t id) const { return find(id) != nullptr; }

  /// Without what the values point to.
  [[nodiscard]] std::uint64_t memory_bytes() const {
    return pages_.size() * (sizeof(page) + 64) + capacity_ * sizeof(T);
  }

  /// Null: there is none.
  [[nodiscard]] const T* find(std::uint64_t id) const {
    const auto found = pages_.find(id / k_page_ids);
    if (found == pages_.end() || !found->second.has(id)) return nullptr;
    return found->second.values.data() + found->second.place_of(id);
  }

  /// @pre it has this id.
  [[nodiscard]] const T& at(std::uint64_t id) const {
    const T* const found = find(id);
    CAIRN_CHECK(found != nullptr, "id {} is not in the table", id);
    return *found;
  }

  /// Adds an empty value if it has none for this id.
  T& operator[](std::uint64_t id) {
    const auto likely = pages_.empty() ? pages_.end() : std::prev(pages_.end());
    page& p = pages_.try_emplace(likely, id / k_page_ids)->second;
    const auto place = p.values.begin() + p.place_of(id);
    if (p.has(id)) return *place;
    p.flip(id);
    ++size_;
    capacity_ -= p.values.capacity();
    T& added = *p.values.emplace(place);
    capacity_ += p.values.capacity();
    return added;
  }

  void erase(std::uint64_t id) {
    const auto found = pages_.find(id / k_page_ids);
    if (found == pages_.end() || !found->second.has(id)) return;
    page& p = found->second;
    p.values.erase(p.values.begin() + p.place_of(id));
    p.flip(id);
    --size_;
    capacity_ -= p.values.capacity();
    if (p.values.empty()) return void(pages_.erase(found));
    if (p.values.size() <= p.values.capacity() / 4) p.values.shrink_to_fit();
    capacity_ += p.values.capacity();
  }

  /// The lowest id that is at least `from`.
  [[nodiscard]] std::optional<std::uint64_t> first_from(std::uint64_t from) const {
    for (auto it = pages_.lower_bound(from / k_page_ids); it != pages_.end(); ++it) {
      std::uint64_t base = it->first * k_page_ids;
      for (std::uint64_t word : it->second.present) {
        if (from > base) word &= from - base < 64 ? UINT64_MAX << (from - base) : 0;
        if (word != 0) return base + static_cast<std::uint64_t>(std::countr_zero(word));
        base += 64;
      }
    }
    return std::nullopt;
  }

  /// Calls `visit(id, value)` for all values in order.
  void for_each(const auto& visit) const {
    for (const auto& [number, p] : pages_) {
      std::uint64_t id = number * k_page_ids;
      for (const T& value : p.values) {
        while (!p.has(id))
          ++id;
        visit(id++, value);
      }
    }
  }

private:
  struct page {
    std::vector<T> values;  // by id, one for each bit in `present`
    std::array<std::uint64_t, k_page_ids / 64> present{};

    [[nodiscard]] static std::size_t word_of(std::uint64_t id) { return id % k_page_ids / 64; }
    [[nodiscard]] static std::uint64_t bit_of(std::uint64_t id) { return 1ULL << (id % 64); }
    [[nodiscard]] bool has(std::uint64_t id) const {
      return (present[word_of(id)] & bit_of(id)) != 0;
    }
    void flip(std::uint64_t id) { present[word_of(id)] ^= bit_of(id); }
    [[nodiscard]] std::ptrdiff_t place_of(std::uint64_t id) const {
      if (values.size() == k_page_ids) return static_cast<std::ptrdiff_t>(id % k_page_ids);
      std::ptrdiff_t place = std::popcount(present[word_of(id)] & (bit_of(id) - 1));
      for (std::size_t word = 0; word < word_of(id); ++word)
        place += std::popcount(present[word]);
      return place;
    }
  };

  std::map<std::uint64_t, page> pages_;  // by id / k_page_ids
  std::size_t size_ = 0;
  std::size_t capacity_ = 0;  // of all pages
};

}  // namespace cairn::actors
