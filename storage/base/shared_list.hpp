// A long list that is cheap to copy and to change, for snapshots of lists of files.
#pragma once

#include "storage/base/check.hpp"

#include <algorithm>
#include <iterator>
#include <memory>
#include <span>
#include <vector>

namespace cairn {

/// Copies share chunks of items, which never change. A change copies the chunks that it touches,
/// and a pointer to each other one. An item lives for as long as some copy has it.
///
/// As thread-safe as a vector. A change invalidates the iterators and references of that copy.
template <class T, std::size_t ChunkItemsMax = 256>
class shared_list {
public:
  class iterator {
  public:
    using iterator_category = std::random_access_iterator_tag;
    using value_type = T;
    using difference_type = std::ptrdiff_t;

    iterator() = default;
    iterator(const shared_list* list, std::size_t i)
        : list_(list), i_(static_cast<difference_type>(i)) {}

    const T& operator[](difference_type n) const {
      return (*list_)[static_cast<std::size_t>(i_ + n)];
    }
    const T& operator*() const { return (*this)[0]; }
    const T* operator->() const { return &**this; }
    iterator& operator+=(difference_type n) {
      i_ += n;
      return *this;
    }
    iterator& operator-=(difference_type n) { return *this += -n; }
    iterator& operator++() { return *this += 1; }
    iterator& operator--() { return *this -= 1; }
    iterator operator++(int) { return ++*this - 1; }
    iterator operator--(int) { return --*this + 1; }
    friend iterator operator+(iterator it, difference_type n) { return it += n; }
    friend iterator operator+(difference_type n, iterator it) { return it += n; }
    friend iterator operator-(iterator it, difference_type n) { return it -= n; }
    friend difference_type operator-(iterator a, iterator b) { return a.i_ - b.i_; }
    auto operator<=>(const iterator&) const = default;

  private:
    const shared_list* list_ = nullptr;
    difference_type i_ = 0;
  };

  [[nodiscard]] bool empty() const { return !chunks_; }
  [[nodiscard]] std::size_t size() const { return empty() ? 0 : chunks_->back().end; }
  [[nodiscard]] iterator begin() const { return {this, 0}; }
  [[nodiscard]] iterator end() const { return {this, size()}; }
  [[nodiscard]] auto rbegin() const { return std::reverse_iterator(end()); }
  [[nodiscard]] auto rend() const { return std::reverse_iterator(begin()); }
  [[nodiscard]] const T& front() const { return (*this)[0]; }
  [[nodiscard]] const T& back() const { return (*this)[size() - 1]; }
  [[nodiscard]] const T& operator[](std::size_t i) const {
    CAIRN_CHECK(i < size(), "there is no item {}", i);
    const chunk& found = *std::ranges::upper_bound(*chunks_, i, {}, &chunk::end);
    return (*found.items)[i - found.first];
  }
  /// The items [first, last).
  [[nodiscard]] std::vector<T> slice(std::size_t first, std::size_t last) const {
    return std::vector<T>(iterator(this, first), iterator(this, last));
  }

  /// Replaces `count` items, from number `first` on.
  void splice(std::size_t first, std::size_t count, std::span<const T> added = {}) {
    CAIRN_CHECK(first + count <= size(), "there are no such items");
    const auto old = empty() ? std::span<const chunk>() : std::span(*chunks_);
    // The chunks [from, to) are built again. One that ends at `first` is too, so that it fills up.
    const auto from = std::ranges::lower_bound(old, first, {}, &chunk::end);
    const auto to = std::ranges::lower_bound(old, first + count, {}, &chunk::first);
    std::vector<T> items = slice(from == old.end() ? 0 : from->first, first);
    items.insert(items.end(), added.begin(), added.end());
    items.insert(items.end(), iterator(this, first + count),
                 iterator(this, to == old.end() ? size() : to->first));

    auto next = std::make_shared<std::vector<chunk>>(old.begin(), from);
    const auto append = [&next](std::shared_ptr<const std::vector<T>> some) {
      const std::size_t at = next->empty() ? 0 : next->back().end;
      const std::size_t after = at + some->size();
      next->push_back({at, after, std::move(some)});
    };
    for (std::span rest(items); !rest.empty();) {
      const auto some = rest.first(std::min(rest.size(), ChunkItemsMax));
      append(std::make_shared<std::vector<T>>(std::move_iterator(some.begin()),
                                              std::move_iterator(some.end())));
      rest = rest.subspan(some.size());
    }
    for (auto it = to; it != old.end(); ++it)
      append(it->items);
    chunks_ = next->empty() ? nullptr : std::move(next);
  }

private:
  struct chunk {
    std::size_t first = 0;
    std::size_t end = 0;
    std::shared_ptr<const std::vector<T>> items;  // never empty
  };

  std::shared_ptr<const std::vector<chunk>> chunks_;  // null: there are none
};

}  // namespace cairn
