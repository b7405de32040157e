#include "actors/state/kafka/transaction_ranges.hpp"

#include "proto/cairn/v1/transaction.pb.h"
#include "storage/base/check.hpp"

namespace cairn::actors {

std::optional<offset_span> transaction_ranges::search(std::uint64_t stream_id,
                                                      std::uint64_t offset) const {
  auto found = ranges_.upper_bound({stream_id, offset});
  if (found != ranges_.begin()) {
    const auto before = std::prev(found);
    if (before->first.first == stream_id && before->second.end > offset) found = before;
  }
  if (found == ranges_.end() || found->first.first != stream_id) return std::nullopt;
  return offset_span{found->first.second, found->second.end};
}

std::optional<std::uint64_t> transaction_ranges::first_stream_from(std::uint64_t from) const {
  const auto found = ranges_.lower_bound({from, 0});
  return found == ranges_.end() ? std::nullopt : std::optional(found->first.first);
}

bool transaction_ranges::add(const key& at, const range& what) {
  const auto later = next(at.first, at.second);
  if (what.end <= at.second || (later && later->first < what.end)) return false;
  changed_[what.row] = &*ranges_.emplace(at, what).first;
  return true;
}

void transaction_ranges::extend(const key& at, std::uint64_t end) {
  const auto found = ranges_.find(at);
  CAIRN_CHECK(found != ranges_.end() && found->second.end < end, "no range ends before {}", end);
  found->second.end = end;
  changed_[found->second.row] = &*found;
}

transaction_ranges::range transaction_ranges::remove(const key& at) {
  const auto gone = ranges_.extract(at);
  CAIRN_CHECK(!gone.empty(), "stream {} has no range at {}", at.first, at.second);
  changed_[gone.mapped().row] = nullptr;
  return gone.mapped();
}

void transaction_ranges::mark_all_changed() {
  changed_.clear();
  sweep_.start();
}

void transaction_ranges::take_slice(state_rows& to) {
  v1::TransactionRangeRow row;
  const auto put = [&](std::uint64_t number, const std::pair<const key, range>* known) {
    if (known == nullptr) return to.add(subkind_, number, std::nullopt);
    row.set_stream_id(known->first.first);
    row.set_first(known->first.second);
    row.set_count(known->second.end - row.first());
    row.set_holder(known->second.holder);
    to.add(subkind_, number, row.SerializeAsString());
  };
  take_changed(changed_, to, [&](const auto& change) { put(change.first, change.second); });
  sweep_.take(ranges_, to, [&](const auto& known) { put(known.second.row, &known); });
}

bool transaction_ranges::restore(std::uint64_t number, const std::string& body) {
  v1::TransactionRangeRow row;
  const bool added =
      row.ParseFromString(body) &&
      add({row.stream_id(), row.first()}, {row.first() + row.count(), number, row.holder()});
  changed_.erase(number);
  return added;
}

}  // namespace cairn::actors
