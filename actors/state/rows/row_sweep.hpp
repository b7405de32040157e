// Takes the rows of a table in slices. See table_list::take_slice().
#pragma once

#include "actors/state/rows/id_table.hpp"
#include "actors/state/rows/state_rows.hpp"

namespace cairn::actors {

/// Passes elements of `changed` to `put` and removes them, until `to` is full.
template <class Changed, class Put>
void take_changed(Changed& changed, const state_rows& to, Put put) {
  for (auto it = changed.begin(); it != changed.end() && !to.is_full(); it = changed.erase(it))
    put(*it);
}

/// Visits all rows of a sorted table, which may change between the slices. It may miss rows that
/// change meanwhile, so the caller must take those too. Pure. Owner: one thread at a time.
template <class Key>
class row_sweep {
public:
  void start() { next_.emplace(); }

  /// Passes further elements of a map or set to `put`, until `to` is full.
  template <class Sorted, class Put>
  void take(const Sorted& all, const state_rows& to, Put put) {
    if (!next_) return;
    auto it = all.lower_bound(*next_);
    for (; it != all.end() && !to.is_full(); ++it)
      put(*it);
    if (it == all.end()) return next_.reset();
    if constexpr (requires { typename Sorted::mapped_type; }) {
      next_ = it->first;
    } else {
      next_ = *it;
    }
  }

  /// Likewise, with the ids of a table.
  template <class T, class Put>
  void take(const id_table<T>& all, const state_rows& to, Put put) {
    for (; next_ && !to.is_full(); ++*next_) {
      next_ = all.first_from(*next_);
      if (!next_) return;
      put(*next_);
    }
  }

private:
  std::optional<Key> next_;  // nothing: it is done
};

}  // namespace cairn::actors
