#include "actors/state/producers/producer_fences.hpp"

#include "proto/cairn/v1/state.pb.h"
#include "proto/command.hpp"

#include <algorithm>

namespace cairn::actors {

const producer_fence* producer_fences::find(const hash128& name) const {
  const entry* const found = index_.find(name);
  return found == nullptr ? nullptr : &found->fence;
}

void producer_fences::keep(const producer_fence& fence, subject_id owner) {
  if (entry* const found = index_.find(fence.name)) {
    found->fence = fence;
    changed_[found->row] = found;
    return;
  }
  if (size() >= most_) drop_one();
  std::deque<entry>& own = by_owner_[owner];
  counts_.erase({own.size(), owner});
  index_.insert(&own.emplace_back(entry{fence, last_row_ + 1, owner}));
  counts_.emplace(own.size(), owner);
  changed_[++last_row_] = &own.back();
}

void producer_fences::drop_one() {
  CAIRN_CHECK(!counts_.empty(), "{} fences belong to nobody", size());
  const subject_id owner = counts_.rbegin()->second;
  std::deque<entry>& own = by_owner_.at(owner);
  counts_.erase({own.size(), owner});
  index_.erase(own.front().fence.name);
  changed_[own.front().row] = nullptr;
  own.pop_front();
  if (own.empty()) {
    by_owner_.erase(owner);
  } else {
    counts_.emplace(own.size(), owner);
  }
}

void producer_fences::put(state_rows& to, const entry& e) {
  v1::ProducerFenceRow row;
  row.set_name(e.fence.name.data(), e.fence.name.size());
  row.set_stream_id(e.fence.stream_id);
  row.set_epoch(e.fence.epoch);
  row.set_last_seq(e.fence.last_seq);
  row.set_subject(e.owner);
  to.add(row_subkind::producer_fence, e.row, row.SerializeAsString());
}

void producer_fences::mark_all_changed() {
  changed_.clear();
  sweep_.emplace();
}

void producer_fences::take_slice(state_rows& to) {
  take_changed(changed_, to, [&](const auto& change) {
    if (change.second == nullptr) {
      to.add(row_subkind::producer_fence, change.first, std::nullopt);
    } else {
      put(to, *change.second);
    }
  });
  if (!sweep_) return;
  const auto [first_owner, first_row] = *sweep_;
  for (auto own = by_owner_.lower_bound(first_owner); own != by_owner_.end(); ++own) {
    const std::uint64_t from = own->first == first_owner ? first_row : 0;
    for (auto e = std::ranges::lower_bound(own->second, from, {}, &entry::row);
         e != own->second.end(); ++e) {
      sweep_.emplace(own->first, e->row);
      if (to.is_full()) return;
      put(to, *e);
    }
  }
  sweep_.reset();
}

bool producer_fences::restore(row_type /*type*/, std::uint64_t number, std::string_view body) {
  v1::ProducerFenceRow row;
  if (!parse_row(body, row) || row.name().size() != sizeof(hash128) ||
      std::max(row.epoch(), row.last_seq()) >= proto::k_sequence_limit)
    return false;
  const auto name = varint_reader(row.name()).fixed<hash128>();
  by_owner_[row.subject()].push_back(
      {{name, row.stream_id(), row.epoch(), row.last_seq()}, number, row.subject()});
  last_row_ = std::max(last_row_, number);
  return true;
}

status producer_fences::finish_restore() {
  for (auto& [owner, own] : by_owner_) {
    std::ranges::sort(own, {}, &entry::row);
    for (entry& e : own)
      index_.insert(&e);
    counts_.emplace(own.size(), owner);
  }
  return {};
}

}  // namespace cairn::actors
