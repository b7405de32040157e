#include "actors/state/producers/recent_producers.hpp"

#include "proto/cairn/v1/transaction.pb.h"

#include <algorithm>

namespace cairn::actors {

v1::RecentProducersRow recent_producers::of(std::uint64_t stream_id) const {
  const auto found = lists_.find(stream_id);
  if (found == lists_.end()) return {};
  v1::RecentProducersRow row;
  for (const producer& one : found->second) {
    v1::RecentProducersRow::Producer& saved = *row.add_producers();
    saved.set_id(one.id);
    saved.set_epoch(one.epoch);
    saved.set_last_sequence(one.last_sequence);
    saved.set_last_ms(one.last_ms);
  }
  return row;
}

void recent_producers::wrote(std::uint64_t stream_id, const producer& who) {
  const bool is_full = count_ >= k_all_max + lists_.size();
  std::vector<producer>& list = lists_[stream_id];
  count_ -= list.size();
  const auto known = std::ranges::find(list.rbegin(), list.rend(), who.id, &producer::id);
  if (known != list.rend()) {
    list.erase(std::prev(known.base()));
  } else if (!list.empty()) {
    if (is_full || list.size() == k_stream_max) list.erase(list.begin());
    std::erase_if(list, [&](const producer& one) { return one.last_ms < who.last_ms - k_kept_ms; });
  }
  list.push_back(who);
  if (list.size() < list.capacity() / 2) list.shrink_to_fit();
  count_ += list.size();
  changed_.insert(stream_id);
}

void recent_producers::remove(std::uint64_t stream_id) {
  const auto gone = lists_.extract(stream_id);
  if (gone.empty()) return;
  count_ -= gone.mapped().size();
  changed_.insert(stream_id);
}

void recent_producers::mark_all_changed() {
  changed_.clear();
  sweep_.start();
}

void recent_producers::take_slice(state_rows& to) {
  const auto put_row = [&](std::uint64_t id) {
    if (!lists_.contains(id)) return to.add(row_subkind::recent_producers, id, std::nullopt);
    to.add(row_subkind::recent_producers, id, of(id).SerializeAsString());
  };
  take_changed(changed_, to, put_row);
  sweep_.take(lists_, to, [&](const auto& known) { put_row(known.first); });
}

bool recent_producers::restore(row_subkind subkind, std::uint64_t number, const std::string& body,
                               varint_reader& from) {
  if (subkind != row_subkind::recent_producers) return false;
  v1::RecentProducersRow row;
  if (!row.ParseFromString(body) || row.producers_size() > int{k_stream_max} ||
      lists_.contains(number)) {
    from.fail();
    return true;
  }
  for (const auto& one : row.producers())
    lists_[number].push_back({one.id(), one.epoch(), one.last_sequence(), one.last_ms()});
  count_ += static_cast<std::size_t>(row.producers_size());
  return true;
}

}  // namespace cairn::actors
