// A set of small keys in sorted blocks. Unlike std::set, it rarely allocates, and keeps neighbours
// together in memory.
#pragma once

#include <algorithm>
#include <boost/iterator/iterator_facade.hpp>
#include <vector>

namespace cairn::actors {

/// Pure. Owner: one thread at a time. Each change invalidates all iterators and references.
///
/// Invariants: no block is empty, and two neighbours have over k_block_keys_max / 2 keys together.
template <class Key>
class sorted_set {
  static constexpr std::size_t k_block_keys_max = 64;
  struct block {
    Key last;  // keys.back(), so that the search for a block enters none
    std::vector<Key> keys;
  };

public:
  using value_type = Key;

  class iterator
      : public boost::iterator_facade<iterator, const Key, std::bidirectional_iterator_tag> {
  public:
    iterator() = default;
    iterator(const block* in, std::size_t at) : in_(in), at_(at) {}

    [[nodiscard]] const Key& dereference() const { return in_->keys[at_]; }
    [[nodiscard]] bool equal(const iterator& to) const { return in_ == to.in_ && at_ == to.at_; }
    void increment() {
      if (++at_ == in_->keys.size()) *this = {in_ + 1, 0};
    }
    void decrement() { at_ = (at_ == 0 ? (--in_)->keys.size() : at_) - 1; }

  private:
    const block* in_ = nullptr;
    std::size_t at_ = 0;
  };

  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] iterator begin() const { return {blocks_.data(), 0}; }
  [[nodiscard]] iterator end() const { return {blocks_.data() + blocks_.size(), 0}; }
  [[nodiscard]] auto rbegin() const { return std::reverse_iterator(end()); }
  [[nodiscard]] auto rend() const { return std::reverse_iterator(begin()); }

  [[nodiscard]] iterator lower_bound(const Key& key) const {
    const auto in = block_for(blocks_, key);
    if (in == blocks_.end()) return end();
    return {&*in, static_cast<std::size_t>(place_for(in->keys, key) - in->keys.begin())};
  }
  [[nodiscard]] iterator upper_bound(const Key& key) const {
    const iterator found = lower_bound(key);
    return found == end() || key < *found ? found : std::next(found);
  }
  [[nodiscard]] bool contains(const Key& key) const {
    const iterator found = lower_bound(key);
    return found != end() && *found == key;
  }

  void insert(Key key) {
    auto in = block_for(blocks_, key);
    if (in != blocks_.end()) {
      const auto at = place_for(in->keys, key);
      if (*at == key) return;
      in->keys.insert(at, key);
    } else {
      if (blocks_.empty()) blocks_.emplace_back();
      in = std::prev(blocks_.end());
      in->last = in->keys.emplace_back(key);
    }
    ++size_;
    if (in->keys.size() < k_block_keys_max) return;
    const auto middle = in->keys.begin() + k_block_keys_max / 2;
    block lower{*std::prev(middle), {in->keys.begin(), middle}};
    in->keys.erase(in->keys.begin(), middle);
    blocks_.insert(in, std::move(lower));
  }

  void erase(Key key) {
    auto in = block_for(blocks_, key);
    if (in == blocks_.end()) return;
    const auto at = place_for(in->keys, key);
    if (key < *at) return;
    in->keys.erase(at);
    --size_;
    if (in->keys.empty()) return void(blocks_.erase(in));
    in->last = in->keys.back();
    if (in != blocks_.begin() && fit_together(in[-1], in[0])) --in;
    if (in + 1 == blocks_.end() || !fit_together(in[0], in[1])) return;
    in[1].keys.insert(in[1].keys.begin(), in->keys.begin(), in->keys.end());
    blocks_.erase(in);
  }

private:
  // Queues change at their ends, so these two look there first.
  static auto block_for(auto& blocks, const Key& key) {
    if (blocks.empty() || blocks.back().last < key) return blocks.end();
    if (!(blocks.front().last < key)) return blocks.begin();
    return std::ranges::lower_bound(blocks, key, {}, &block::last);
  }
  static auto place_for(auto& keys, const Key& key) {
    return keys.front() < key ? std::ranges::lower_bound(keys, key) : keys.begin();
  }
  static bool fit_together(const block& a, const block& b) {
    return a.keys.size() + b.keys.size() <= k_block_keys_max / 2;
  }

  std::vector<block> blocks_;
  std::size_t size_ = 0;
};

}  // namespace cairn::actors
