// The state built from committed entries. It depends on the log alone, so every replica gives a
// write the same outcome. This class owns the tables, and passes each command to its rule. See
// docs/internals/state.md.
#pragma once

#include "actors/state/rules/write_step.hpp"
#include "proto/backup_page.hpp"

#include <functional>

namespace cairn::actors {

/// Pure. Owner: one thread at a time. A pointer into it is valid until the next apply().
class stream_state {
public:
  using stream = stream_row;

  /// The state of an empty log.
  explicit stream_state(const identity_limits& limits = {}) : tables_(limits) {}

  /// Applies the next committed entry, and replaces the content of `out`. unsupported: this version
  /// cannot read it; the state must not be used further. `after_write` lets a checker look at the
  /// state between the entry's writes.
  [[nodiscard]] status apply(const raft::entry& e, applied_entry& out,
                             const std::function<void()>& after_write = {});

  // --- for readers: see the tables ---------------------------------------------------------------

  [[nodiscard]] const state_tables& tables() const { return tables_; }
  [[nodiscard]] const log_cursor_table& log_cursors() const { return tables_.log_cursors; }
  [[nodiscard]] const identity_table& identities() const { return tables_.identities; }
  [[nodiscard]] const producer_times& times() const { return tables_.times; }
  [[nodiscard]] const recent_producers& producers() const { return tables_.producers; }
  [[nodiscard]] const group_table& groups() const { return tables_.groups; }
  [[nodiscard]] const journal_table& journal() const { return tables_.journal; }
  [[nodiscard]] const transaction_table& transactions() const { return tables_.transactions; }
  [[nodiscard]] const history_table& history() const { return tables_.history; }
  [[nodiscard]] const retention_table& retention() const { return tables_.retention; }
  [[nodiscard]] const compaction_table& compaction() const { return tables_.compaction; }
  [[nodiscard]] const removal_table& kept() const { return tables_.kept; }
  [[nodiscard]] const subscription_table& subscriptions() const { return tables_.subscriptions; }
  [[nodiscard]] const break_table& breaks() const { return tables_.breaks; }
  [[nodiscard]] const usage_table& usage() const { return tables_.usage; }
  [[nodiscard]] const quota_table& quotas() const { return tables_.quotas; }
  [[nodiscard]] const topic_table& topics() const { return tables_.streams.topics(); }
  [[nodiscard]] const floor_steps& steps() const { return tables_.streams.steps(); }
  [[nodiscard]] const set_values& set_settings() const { return tables_.settings.values(); }
  [[nodiscard]] const auto& defaults() const { return tables_.defaults.all(); }
  [[nodiscard]] const auto& all_cursors() const { return tables_.cursors.all(); }
  [[nodiscard]] const auto& streams() const { return tables_.streams.index().ordered(); }

  [[nodiscard]] const applied_point& applied() const { return tables_.streams.applied(); }
  [[nodiscard]] std::uint64_t rules() const { return tables_.rules(); }
  [[nodiscard]] const stream* find(std::string_view name) const {
    return tables_.streams.find(name);
  }
  [[nodiscard]] const stream* find(std::uint64_t id) const { return tables_.streams.find(id); }
  [[nodiscard]] std::uint64_t streams_max() const { return tables_.streams.streams_max(); }
  [[nodiscard]] std::uint64_t last_stream_id() const { return tables_.streams.last_id(); }
  /// The lowest id of a stream that is at least `from`; last_stream_id() + 1 if there is none.
  [[nodiscard]] std::uint64_t first_id_from(std::uint64_t from) const {
    return tables_.streams.index().first_from(from).value_or(last_stream_id() + 1);
  }
  [[nodiscard]] bool is_held(std::string_view name) const {
    return tables_.streams.forks().is_held(name);
  }
  [[nodiscard]] bool inherits(const stream& s, std::uint64_t id, std::uint64_t offset) const {
    return tables_.streams.forks().inherits(s, id, offset);
  }
  [[nodiscard]] stream_settings defaults_for(std::string_view name) const {
    return tables_.defaults.of(name);
  }
  [[nodiscard]] bool may_limit_records() const {
    return tables_.streams.may_limit_records() || tables_.defaults.may_limit_records();
  }
  [[nodiscard]] std::vector<cursor_info> cursors(const stream& of, const std::string& name) const {
    return tables_.cursors.list(of, name);
  }
  [[nodiscard]] status check_plain_cursor(std::string_view of, std::string_view name) const;
  /// With the shown id.
  [[nodiscard]] topic_info topic_of(const stream& s) const;
  [[nodiscard]] std::uint64_t stable_offset(const stream& s) const {
    return transactions().stable_offset(s);
  }
  void describe_compaction(const stream& s, stream_info& to) const { compaction().describe(s, to); }
  [[nodiscard]] storage::run_floor floor_of(const stream& s) const {
    return tables_.streams.floor_of(s);
  }
  [[nodiscard]] storage::run_floor floor_of_events() const {
    return tables_.streams.floor_of_events();
  }
  [[nodiscard]] unix_ms doubted_ms() const { return tables_.streams.clock().doubted_ms(); }

  /// Every run below this position is dead. From there to applied().first_position, only spared
  /// topics have live ones: see topic_table. Rises only at the end of an entry, and never falls.
  [[nodiscard]] record_offset dead_below() const { return applied().dead_below; }
  /// The last entry that may have a worker's error text, of those applied since loading.
  [[nodiscard]] log_index last_error_entry() const { return tables_.last_error_entry; }
  [[nodiscard]] std::uint64_t deaths() const { return tables_.deaths.count(); }
  /// Increases when defaults change, a stream is closed, a restore opens streams, a round begins,
  /// or at a break.
  [[nodiscard]] std::uint64_t revisions() const { return tables_.revisions; }

  // --- for the leader ----------------------------------------------------------------------------

  /// See state_table::take_due().
  void take_due(due_commands& to) { tables_.all.take_due(to); }
  /// See retention_clock.
  [[nodiscard]] bool wants_time(unix_ms log_ms) const {
    return tables_.streams.clock().wants_time(log_ms, steps().is_due(log_ms));
  }
  [[nodiscard]] bool doubt_has_changed(const expiry_time& now) const {
    return tables_.streams.clock().doubt_has_changed(now, applied().timestamp_ms);
  }
  void note_read(std::string_view name, unix_ms settled_ms) {
    tables_.streams.expiries().note_read(name, settled_ms);
  }
  /// See append_rules.hpp and room_rules.hpp. Like those of apply(), the outcome has shown ids.
  [[nodiscard]] bool is_futile(std::span<const proto::command> write) const;
  [[nodiscard]] std::optional<append_outcome> receipt_of(
      std::span<const proto::command> write) const;
  [[nodiscard]] room_use use_of(const proto::command& c) const;

  /// Only for what is not replicated: find_tasks(), watch_forgetting(), usage, and limits in tests.
  [[nodiscard]] usage_table& usage() { return tables_.usage; }
  [[nodiscard]] quota_table& quotas() { return tables_.quotas; }
  [[nodiscard]] journal_table& journal() { return tables_.journal; }
  [[nodiscard]] transaction_table& transactions() { return tables_.transactions; }
  [[nodiscard]] retention_table& retention() { return tables_.retention; }
  [[nodiscard]] compaction_table& compaction() { return tables_.compaction; }
  [[nodiscard]] removal_table& kept() { return tables_.kept; }
  [[nodiscard]] subscription_table& subscriptions() { return tables_.subscriptions; }

  // --- checkpoints: see table_list ---------------------------------------------------------------

  [[nodiscard]] state_rows take_changes(bool all) { return tables_.all.take_changes(all); }
  void take_slice(state_rows& to) { tables_.all.take_slice(to); }
  void mark_all_changed() { tables_.all.mark_all_changed(); }
  /// Also unsupported: the rows are of a newer cluster version.
  [[nodiscard]] status restore(std::uint64_t key, std::string_view value);
  [[nodiscard]] status finish_restore();
  /// How many rows loading has left out.
  [[nodiscard]] std::uint64_t broken_rows() const;

private:
  state_tables tables_;
  // For write_step. Kept, so that an entry allocates nothing.
  std::vector<proto::command> write_;
  std::vector<const stream_row*> targets_;
};

}  // namespace cairn::actors
