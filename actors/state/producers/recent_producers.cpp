#include "actors/state/producers/recent_producers.hpp"

#include "proto/cairn/v1/transaction.pb.h"

#include <algorithm>

namespace cairn::actors {
namespace {

v1::RecentProducersRow row_of_producers(const std::vector<recent_producers::producer>& list) {
  v1::RecentProducersRow row;
  for (const recent_producers::producer& one : list) {
    v1::RecentProducersRow::Producer& saved = *row.add_producers();
    saved.set_id(one.id);
    saved.set_epoch(one.epoch);
    saved.set_last_sequence(one.last_sequence);
    saved.set_last_ms(one.last_ms);
  }
  return row;
}

}  // namespace

v1::RecentProducersRow recent_producers::of(std::uint64_t stream_id) const {
  const auto* const list = lists_.find(stream_id);
  return list == nullptr ? v1::RecentProducersRow() : row_of_producers(*list);
}

void recent_producers::wrote(std::uint64_t stream_id, const producer& who) {
  const bool is_full = count_ >= k_all_max + lists_.size();
  std::vector<producer>& list = lists_.edit_or_add(stream_id);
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
}

void recent_producers::remove(std::uint64_t stream_id) {
  if (const auto gone = lists_.erase(stream_id)) count_ -= gone->size();
}

std::string recent_producers::format::save(const std::vector<producer>& list) {
  return row_of_producers(list).SerializeAsString();
}

bool recent_producers::format::load(std::uint64_t /*number*/, std::string_view body,
                                    std::vector<producer>& list) {
  v1::RecentProducersRow row;
  if (!parse_row(body, row)) return false;
  for (const auto& one : row.producers())
    list.push_back({one.id(), one.epoch(), one.last_sequence(), one.last_ms()});
  return !list.empty() && list.size() <= k_stream_max;
}

status recent_producers::finish_restore() {
  for (const auto& [id, list] : lists_.all())
    count_ += list.size();
  return {};
}

}  // namespace cairn::actors
