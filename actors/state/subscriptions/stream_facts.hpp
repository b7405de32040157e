// What subscriptions may know about the streams that they read.
#pragma once

#include "actors/state/streams/break_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"

namespace cairn::actors {

/// See the tables, which outlive it, for each function. Pure.
class stream_facts {
public:
  stream_facts(const stream_table& streams, const cursor_table& cursors,
               const transaction_table& transactions, const compaction_table& compaction,
               const break_table& breaks)
      : streams_(streams),
        cursors_(cursors),
        transactions_(transactions),
        compaction_(compaction),
        breaks_(breaks) {}

  [[nodiscard]] const applied_point& applied() const { return streams_.applied(); }
  [[nodiscard]] std::uint64_t rules() const { return streams_.rules(); }
  [[nodiscard]] const stream_row* find(std::string_view name) const { return streams_.find(name); }
  [[nodiscard]] const stream_row* find(std::uint64_t id) const { return streams_.find(id); }
  [[nodiscard]] const stream_index::in_order& streams() const { return streams_.index().ordered(); }
  [[nodiscard]] storage::run_floor floor_of(const stream_row& s) const {
    return streams_.floor_of(s);
  }
  [[nodiscard]] const cursor_table& cursors() const { return cursors_; }
  [[nodiscard]] const transaction_table& transactions() const { return transactions_; }
  [[nodiscard]] const compaction_table& compaction() const { return compaction_; }
  [[nodiscard]] const break_table& breaks() const { return breaks_; }

private:
  const stream_table& streams_;
  const cursor_table& cursors_;
  const transaction_table& transactions_;
  const compaction_table& compaction_;
  const break_table& breaks_;
};

}  // namespace cairn::actors
