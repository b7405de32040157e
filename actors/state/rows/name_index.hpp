// Objects in the order of their names. A binary tree would miss the processor's cache twice at
// each of its twenty levels. This is a B+ tree of fixed height: sorted pages, which are found
// through a smaller index of the same kind.
#pragma once

#include "actors/state/rows/number_sort.hpp"
#include "storage/base/check.hpp"

#include <algorithm>
#include <cstdint>
#include <list>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>
#include <vector>

namespace cairn::actors {

/// `T` has a `name`, which must be unique and must not change. It does not own the objects. Pure.
/// Owner: one thread at a time. Any change invalidates iterators.
///
/// A change moves at most `PageSize` entries at each level. The pages of the top level are
/// searched in turn; there is about one for each million names.
template <class T, std::size_t PageSize = 128, unsigned Height = 3>
class name_index {
  using entry = numbered<const T>;  // with the digits after the `shared` bytes of its page
  /// Has the names from its own up to the next page's. Only the first, named "", may be empty.
  struct page {
    std::string name;
    std::vector<entry> entries{};
    std::size_t shared = 0;  // all names that belong here start with the same so many bytes
    typename std::list<page>::iterator self{};

    /// How many names are below `text`, or with `or_equal`, not above it.
    [[nodiscard]] std::ptrdiff_t count_below(std::string_view text, bool or_equal = false) const {
      for (std::size_t i = 0; i < entries.size(); i += 64 / sizeof(entry))
        __builtin_prefetch(&entries[i]);
      const auto is_below = [&, digits = digits_of(text, shared)](const entry& e) {
        if (e.number != digits) return e.number < digits;
        return e.object->name.compare(text) < (or_equal ? 1 : 0);
      };
      return std::ranges::partition_point(entries, is_below) - entries.begin();
    }
  };
  using page_place = typename std::list<page>::iterator;

public:
  class iterator {
  public:
    const T* operator*() const { return page_->entries[place_].object; }
    iterator& operator++() { return *this = iterator(page_, end_, place_ + 1); }
    bool operator==(const iterator&) const = default;

  private:
    friend name_index;
    using position = typename std::list<page>::const_iterator;

    iterator(position at, position end, std::size_t place) : page_(at), end_(end), place_(place) {
      if (page_ == end_ || place_ < page_->entries.size()) return;
      ++page_;
      place_ = 0;
    }

    position page_;
    position end_;
    std::size_t place_;
  };

  name_index() { add_page(pages_.end(), {""}); }
  name_index(name_index&&) noexcept = default;

  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] iterator begin() const { return {pages_.begin(), pages_.end(), 0}; }
  [[nodiscard]] iterator end() const { return {pages_.end(), pages_.end(), 0}; }
  /// The first object whose name is not below `name`.
  [[nodiscard]] iterator lower_bound(std::string_view name) const {
    const auto at = page_of(name);
    return {at, pages_.end(), static_cast<std::size_t>(at->count_below(name))};
  }
  /// The last object whose name is not above `name`. @pre there is one.
  [[nodiscard]] const T& floor(std::string_view name) const {
    const auto at = page_of(name);
    const auto count = static_cast<std::size_t>(at->count_below(name, true));
    return *(count == 0 ? std::prev(at)->entries.back() : at->entries[count - 1]).object;
  }

  /// @pre it has no object with this name.
  void insert(const T* object) {
    const auto at = page_of(object->name);
    std::vector<entry>& entries = at->entries;
    entries.insert(entries.begin() + at->count_below(object->name),
                   {digits_of(object->name, at->shared), object});
    ++size_;
    if (entries.size() < PageSize) return;
    const auto half = entries.begin() + PageSize / 2;
    add_page(std::next(at), {half->object->name, {half, entries.end()}, at->shared});
    entries.erase(half, entries.end());
    entries.shrink_to_fit();
    renumber(at);
    renumber(std::next(at));
  }

  /// Several times faster than inserting each. Reorders and renumbers `all`. @pre it is empty.
  void load(std::span<numbered<T>> all) {
    CAIRN_CHECK(size_ == 0, "the index has {} names already", size_);
    pages_.front().shared = k_unnumbered;
    append_sorted(all, 0);
    renumber(std::prev(pages_.end()));
  }

  /// @pre it has this object.
  void erase(const T* object) {
    const auto at = page_of(object->name);
    std::vector<entry>& entries = at->entries;
    entries.erase(entries.begin() + at->count_below(object->name));
    --size_;
    if (entries.size() <= entries.capacity() / 4) entries.shrink_to_fit();
    if (!entries.empty() || at == pages_.begin()) return;
    if constexpr (Height > 1) above_.erase(&*at);
    renumber(std::prev(pages_.erase(at)));
  }

private:
  static constexpr std::size_t k_unnumbered = SIZE_MAX;  // a page's `shared` while it is loaded

  /// The eight bytes after the first `skipped`, as a number with the same order.
  [[nodiscard]] static std::uint64_t digits_of(std::string_view text, std::size_t skipped) {
    std::uint64_t digits = 0;
    unsigned shift = 64;
    for (const char byte : text.substr(std::min(skipped, text.size()), 8))
      digits |= std::uint64_t{static_cast<unsigned char>(byte)} << (shift -= 8);
    return digits;
  }

  // In three loops, so that the names of a batch wait for the memory together.
  template <class Entry>
  static void set_digits(std::span<Entry> all, std::size_t skipped) {
    while (!all.empty()) {
      const auto batch = all.first(std::min<std::size_t>(all.size(), 64));
      all = all.subspan(batch.size());
      for (const Entry& e : batch)
        __builtin_prefetch(&e.object->name);
      for (const Entry& e : batch)
        __builtin_prefetch(e.object->name.data());
      for (Entry& e : batch)
        e.number = digits_of(e.object->name, skipped);
    }
  }

  /// Sorts by eight bytes at a time. Names go to their page while they are still in the cache.
  /// @pre they are above all in the index, and their first `shared` bytes are equal.
  void append_sorted(std::span<numbered<T>> all, std::size_t shared) {
    constexpr std::size_t k_shared_max = 256;  // bounds the recursion
    if (all.size() > 1 && shared < k_shared_max) {
      set_digits(all, shared);
      sort_by_number(all);
      for (std::size_t first = 0, end = 1; first < all.size(); ++end) {
        if (end < all.size() && all[end].number == all[first].number) continue;
        append_sorted(all.subspan(first, end - first), shared + 8);
        first = end;
      }
      return;
    }
    if (all.size() > 1)
      std::ranges::sort(all, {}, [](const auto& e) { return std::string_view(e.object->name); });
    for (const numbered<T>& e : all) {
      if (pages_.back().entries.size() == PageSize / 2) {
        add_page(pages_.end(), {e.object->name, {}, k_unnumbered});
        pages_.back().entries.reserve(PageSize / 2);
        renumber(std::prev(pages_.end(), 2));
      }
      pages_.back().entries.push_back({0, e.object});
      ++size_;
    }
  }

  [[nodiscard]] page_place page_of(std::string_view name) const {
    if constexpr (Height > 1) {
      return above_.floor(name).self;
    } else {
      const auto is_not_above = [name](const page& p) { return p.name <= name; };
      return std::find_if(pages_.rbegin(), pages_.rend(), is_not_above)->self;
    }
  }

  void add_page(page_place before, page made) {
    const auto at = pages_.insert(before, std::move(made));
    at->self = at;
    if constexpr (Height > 1) above_.insert(&*at);
  }

  /// Call it when the names that belong to a page have changed.
  void renumber(page_place at) {
    const std::string_view low = at->name;
    const auto next = std::next(at);
    const std::string_view high = next == pages_.end() ? std::string_view() : next->name;
    const auto shared =
        static_cast<std::size_t>(std::ranges::mismatch(low, high).in1 - low.begin());
    if (shared == at->shared) return;
    at->shared = shared;
    set_digits(std::span(at->entries), shared);
  }

  std::list<page> pages_;
  std::conditional_t<(Height > 1), name_index<page, PageSize, Height - 1>, std::monostate> above_;
  std::size_t size_ = 0;
};

}  // namespace cairn::actors
