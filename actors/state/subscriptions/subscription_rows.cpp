// Saves and restores subscriptions as checkpoint rows. See docs/internals/formats/subscriptions.md.
#include "actors/state/stream_state.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"

namespace cairn::actors {

void subscription_table::mark_all_changed() {
  ledger_.saved_id = 0;
  ledger_.removed.clear();
  removed_.clear();
  for (const auto& [id, s] : by_id_)
    s->mark_all_changed();
}

void subscription_table::take_slice(state_rows& to) {
  if (to.is_full()) return;
  if (ledger_.last_id != ledger_.saved_id) {
    v1::CounterRow counter;
    counter.set_last(ledger_.last_id);
    to.add(row_subkind::range_counter, 0, counter.SerializeAsString());
  }
  ledger_.saved_id = ledger_.last_id;
  for (; !ledger_.removed.empty() && !to.is_full(); ledger_.removed.pop_back())
    to.add(row_subkind::range, ledger_.removed.back(), std::nullopt);
  for (; !removed_.empty() && !to.is_full(); removed_.pop_back()) {
    if (!by_id_.contains(removed_.back()))
      to.add(row_subkind::subscription, removed_.back(), std::nullopt);
  }
  for (auto it = by_id_.begin(); it != by_id_.end() && !to.is_full(); ++it)
    it->second->take_slice(to);
}

bool subscription_table::restore(row_subkind subkind, std::uint64_t number, const std::string& body,
                                 varint_reader& from) {
  if (subkind == row_subkind::range_counter) {
    v1::CounterRow counter;
    if (!counter.ParseFromString(body)) from.fail();
    ledger_.saved_id = ledger_.last_id = std::max(ledger_.last_id, counter.last());
  } else if (subkind == row_subkind::subscription) {
    v1::SubscriptionRow row;
    if (row.ParseFromString(body) && proto::check_settings(row.settings()) &&
        !by_name_.contains(row.name()) && !by_id_.contains(number)) {
      add(number, std::move(row));
    } else {
      from.fail();
    }
  } else if (subkind == row_subkind::range) {
    v1::RangeRow row;
    if (row.ParseFromString(body) && number != 0 && range_of(row, number).is_valid()) {
      restored_.emplace_back(row.subscription(), range_of(row, number));
      ledger_.saved_id = ledger_.last_id = std::max(ledger_.last_id, number);
    } else {
      from.fail();
    }
  } else {
    return false;
  }
  return true;
}

// Rows come in any order, so a range can join its subscription only now. Checksums rule out a range
// without its subscription or stream, but the other functions rely on that.
void subscription_table::finish_restore(const stream_state& streams) {
  journal_from_ = streams.applied().next_position.value();
  for (auto& [id, r] : std::exchange(restored_, {})) {
    const auto owner = by_id_.find(id);
    const stream_state::stream* const s = streams.find(r.stream);
    if (owner != by_id_.end() && s != nullptr && r.end <= s->next_offset &&
        proto::selects(owner->second->settings(), s->name))
      owner->second->restore(std::move(r));
  }
}

}  // namespace cairn::actors
