// How far each stream is compacted, and the rounds that take it further.
// It knows no keys. See docs/internals/adr/0093-gaps-and-compaction.md.
#pragma once

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/rows/row_table.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "proto/cairn/v1/compaction.pb.h"
#include "proto/topic_policy.hpp"

#include <functional>

namespace cairn::actors {

/// Invariant: purged_offset <= compacted_offset <= compact_to, and none ever falls.
/// `inherited_purge` is outside this order.
struct compaction_offsets {
  std::uint64_t compact_to = 0;  ///< below it, a record is dead if a later one there has its key
  std::uint64_t compacted_offset = 0;  ///< below it, all members and packs have removed those
  std::uint64_t purged_offset = 0;     ///< below it, tombstones are dead
  std::uint64_t round = 0;             ///< the last one that had work in this stream
  /// In a copy: below it, tombstones of the source may be missing. It hides no record, because the
  /// copy may have both a value and the tombstone that deletes it.
  std::uint64_t inherited_purge = 0;
};

/// Rounds count from 1. Files have *passed* a round if they have no record that was replaced,
/// purged or aborted when it began, in any stream of that round or an earlier one.
///
/// A stream is *held* while packs that cannot be rewritten may have its dead records. Rounds then
/// finish without it: its `compacted_offset` stays, and so do its aborted ranges in those packs.
///
/// Only streams with gaps or with a setting of compaction have a row. Pure. Owner: one thread at a
/// time.
class compaction_table final : public state_table {
public:
  static constexpr unix_ms k_round_pause_ms = 1000;
  static constexpr std::size_t k_round_ranges = 10'000;  ///< so many aborted ranges start a round

  /// All outlive it.
  compaction_table(table_list& tables, stream_table& streams, transaction_table& transactions,
                   history_table& history)
      : state_table(tables, {row_subkind::rounds}),
        streams_(streams),
        transactions_(transactions),
        history_(history),
        entries_(tables, row_subkind::compaction, state_part::streams, k_goals_bytes) {}

  /// By stream id. Each value has its v1::CompactionRow in `row`.
  [[nodiscard]] const auto& all() const { return entries_.all(); }
  [[nodiscard]] compaction_offsets of(std::uint64_t stream_id) const;
  /// No tombstone at or above this offset is purged, here or in the source of a copy.
  [[nodiscard]] std::uint64_t purged_tombstones_end(std::uint64_t stream_id) const;
  /// False: no file has a gap in this stream, and readers skip nothing.
  [[nodiscard]] bool may_have_gaps(std::uint64_t stream_id) const;
  /// False: that holds for all streams.
  [[nodiscard]] bool any_may_have_gaps() const;
  /// False: no transaction of this log has written to the stream. Only `compact` keeps track.
  [[nodiscard]] bool may_have_transactions(std::uint64_t stream_id) const;
  /// An estimate for a stream that is being compacted; nothing for others.
  [[nodiscard]] std::optional<std::uint64_t> stored_bytes(std::uint64_t stream_id) const;
  /// Fills in `compacted_offset`, `purged_offset`, `awaits_compact` and `live_bytes`.
  void describe(const stream_row& s, stream_info& to) const;
  /// The last round that has begun, and the last that all members and packs have passed.
  [[nodiscard]] std::uint64_t round() const { return head_.round(); }
  [[nodiscard]] std::uint64_t finished_round() const { return head_.finished_round(); }
  [[nodiscard]] const v1::RoundsRow& head() const { return head_; }
  /// The ids of the streams with work for files that have passed only this round. Rising.
  [[nodiscard]] std::vector<std::uint64_t> streams_after(std::uint64_t passed_round) const;
  [[nodiscard]] const std::set<std::uint64_t>& held() const { return held_; }
  /// True if streams may be held only because the bucket did not work.
  [[nodiscard]] bool has_bypassed() const { return head_.has_bypassed(); }

  /// For the leader: the body of an op::compaction that begins a round; nothing if none is due.
  /// With `takes_all`, anything that a round could remove is due. Else it looks only at the streams
  /// whose time has come.
  [[nodiscard]] std::optional<std::string> begin_command(const expiry_time& now,
                                                         bool takes_all = false) const;
  /// True if such a round would have work, even while the last one is too recent.
  [[nodiscard]] bool has_work(const expiry_time& now, bool takes_all) const;
  [[nodiscard]] static std::string finish_command(std::uint64_t passed_round);

  /// `body` is a v1::CompactionCommand. `replayed`: there was nothing to do. invalid_argument.
  [[nodiscard]] append_outcome apply(std::string_view body);

  /// This v1::HistoryCommand was accepted.
  void follow_packs(std::string_view body);
  /// The stream's settings, its topic's row or its floor have changed, or its restore has ended.
  void follow(std::uint64_t stream_id);
  /// After an append. @pre the stream has `compact`.
  void stored(std::uint64_t stream_id, byte_span records, std::uint64_t count);
  /// The retention_table has accepted this count. @pre likewise.
  void counted(const v1::RetentionCount& count);
  /// A restore has stored a run with gaps. Its last `trailing` offsets have no record.
  void restored_gaps(std::uint64_t stream_id, std::uint64_t trailing);
  /// The source of this copy had purged the tombstones below `offset`. A copy without gaps has them
  /// all, and inherits nothing. @pre the stream exists.
  void inherit_purge(std::uint64_t stream_id, std::uint64_t offset);
  void remove(std::uint64_t stream_id);
  /// All members must have the same. Only tests change it.
  void set_round_ranges(std::size_t count) { round_ranges_ = count; }
  /// From now on, `watcher` gets each aborted range that a round forgets, with its stream's id.
  void watch_forgetting(std::function<void(std::uint64_t, offset_span)> watcher) {
    on_forget_ = std::move(watcher);
  }

  void count_memory(state_bytes& to) const override {
    to[state_part::streams] += later_slices_ * (sizeof(v1::CompactionRow::Slice) + 48);
  }
  void put_head(state_rows& to) const override;
  bool restore(row_type type, std::uint64_t number, std::string_view body) override;
  /// Gives the streams their settings after the first five, which these rows have.
  status finish_restore() override;

private:
  /// What a row has allocated after its first round, with its places in the queues.
  static constexpr std::uint64_t k_goals_bytes = 368;

  struct entry {
    v1::CompactionRow row{};
    mutable proto::dirty_limits limits{};        // of its topic
    mutable std::optional<unix_ms> queued_ms{};  // its place in queue_
    mutable int later_slices = 0;                // its part of later_slices_
  };
  struct format {
    using rows = std::map<std::uint64_t, entry>;
    static std::string save(const entry& e);
    static bool load(std::uint64_t number, std::string_view body, entry& e);
  };
  /// What a round would do to a stream now.
  struct step {
    std::uint64_t compact_to = 0;  // 0: it stays
    bool purges = false;
  };

  [[nodiscard]] std::map<std::uint64_t, step> find_steps(const expiry_time& now, bool takes_all,
                                                         std::size_t most) const;
  [[nodiscard]] bool wants_ranges(bool takes_all) const;
  [[nodiscard]] bool is_too_soon(const expiry_time& now) const;
  [[nodiscard]] bool begin(const expiry_time& now, bool takes_all);
  [[nodiscard]] bool finish(std::uint64_t passed_round);
  void forget_ranges(std::uint64_t id, v1::CompactionRow& row,
                     const v1::CompactionRow::Goal& reached);
  /// True if a round would remove an aborted range of the stream that none has taken yet.
  [[nodiscard]] bool has_new_ranges(std::uint64_t id) const;
  /// Returns how many are new to the goal.
  std::uint64_t take_ranges(std::uint64_t id, v1::CompactionRow::Goal& goal) const;
  [[nodiscard]] bool bypass(const v1::CompactionCommand::Bypass& c);
  void hold(const v1::HistoryCommand::Compacted& c);
  void requeue(std::uint64_t id, const entry& e);

  stream_table& streams_;
  transaction_table& transactions_;
  history_table& history_;
  std::size_t round_ranges_ = k_round_ranges;
  std::function<void(std::uint64_t, offset_span)> on_forget_;  // may be empty
  v1::RoundsRow head_;
  row_table<format> entries_;  // all of streams that exist

  // Derived from the rows.
  std::set<std::pair<unix_ms, std::uint64_t>> queue_;  // streams with work, by when it is due
  std::set<std::uint64_t> unfinished_;
  std::set<std::uint64_t> held_;    // all are unfinished
  std::uint64_t later_slices_ = 0;  // of all rows, without the first of each
};

}  // namespace cairn::actors
