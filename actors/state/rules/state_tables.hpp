// All tables of the state. The rules in this folder are the changes that concern several of them.
// They call each table in turn, because the order matters.
#pragma once

#include "actors/state/producers/identity_table.hpp"
#include "actors/state/producers/producer_times.hpp"
#include "actors/state/producers/recent_producers.hpp"
#include "actors/state/streams/access_table.hpp"
#include "actors/state/streams/break_table.hpp"
#include "actors/state/streams/head_rows.hpp"
#include "actors/state/streams/log_cursor_table.hpp"
#include "actors/state/streams/quota_table.hpp"
#include "actors/state/streams/settings_table.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/state/upkeep/quota_relief.hpp"
#include "actors/state/upkeep/removal_table.hpp"
#include "actors/state/upkeep/retention_table.hpp"

namespace cairn::actors {

/// The stream's runs at these offsets.
[[nodiscard]] inline death runs_of(const stream_row& s, std::uint64_t first_offset = 0,
                                   std::uint64_t end_offset = UINT64_MAX) {
  const std::uint64_t end = s.next_offset != 0 ? s.last_position + 1 : 0;
  return {stream_filter::of(s.id), 0, end, first_offset, end_offset};
}

/// A table knows only those above it. Its line here is enough to have it saved, loaded, counted
/// in the memory, and asked for due commands. Pure. Owner: one thread at a time.
struct state_tables {
  explicit state_tables(const identity_limits& limits) : identities(all, limits) {}

  [[nodiscard]] std::uint64_t rules() const { return streams.rules(); }
  /// About how many rows the next checkpoint would take.
  [[nodiscard]] std::uint64_t changed_rows() const {
    return all.changed_count() + streams.index().changed_count();
  }

  death_log deaths;  ///< for this node's readers, since loading
  table_list all;
  access_table access{all};
  settings_table settings{all};
  defaults_table defaults{all};
  stream_table streams{all};
  cursor_table cursors{all, streams};
  head_rows head{all, streams, cursors, defaults};
  break_table breaks{all, streams};
  log_cursor_table log_cursors{all};
  usage_table usage{all};
  quota_table quotas{all, streams, usage};
  identity_table identities;
  producer_times times{all};
  recent_producers producers{all};
  group_table groups{all, streams, cursors};
  journal_table journal{all, streams, cursors, groups};
  transaction_table transactions{all, streams, groups, journal};
  history_table history{all};
  compaction_table compaction{all, streams, transactions, history};
  quota_relief relief{all, streams, quotas, compaction};
  retention_table retention{all, streams, transactions, compaction};
  stream_facts view{streams, cursors, transactions, compaction, breaks};
  removal_table kept{all, streams, deaths};
  subscription_table subscriptions{all, view};  // last, because each slice looks at all of them

  // For this node's readers, since loading. See stream_state.
  std::uint64_t revisions = 0;
  log_index last_error_entry;
};

}  // namespace cairn::actors
