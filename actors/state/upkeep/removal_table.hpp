// The removals that can still be undone. While a row exists, files hold its streams from the floors
// that they had before. See docs/internals/adr/0099-undo.md.
#pragma once

#include "actors/state/kafka/transaction_ranges.hpp"
#include "actors/state/streams/death.hpp"
#include "actors/state/streams/stream_table.hpp"
#include "proto/cairn/v1/removal.pb.h"
#include "proto/undo_mark.hpp"
#include "storage/base/cluster_settings.hpp"

namespace cairn::actors {

[[nodiscard]] storage::run_floor floor_before(const v1::KeptStream& s);
[[nodiscard]] stream_settings settings_before(const v1::KeptStream& s);
/// As compaction_table::purged_tombstones_end(), at the removal.
[[nodiscard]] std::uint64_t purged_end_before(const v1::KeptStream& s);
/// The first of its uncommitted ranges that ends after `offset`.
[[nodiscard]] std::optional<offset_span> next_uncommitted(const v1::KeptStream& s,
                                                          std::uint64_t offset);
/// An estimate: the state knows only the average size of a stream's records.
[[nodiscard]] std::uint64_t bytes_removed_from(const v1::KeptStream& s);
/// When its undo_ms began.
[[nodiscard]] unix_ms begun_ms(const v1::RemovalRow& row);
/// How long a row may last, even if it is held or renewed. 0: no limit.
[[nodiscard]] std::uint64_t erasure_window_ms(cluster_settings settings);

/// A row is *held* while an unfinished undo reads it, and *ordinary* otherwise. Only end_through()
/// and end_lost() end a held row, and only end_lost() ends one that a merge holds.
///
/// Invariants: positions and entries never fall along the rows. A row's stream exists, or its
/// newest row is that of its deletion, so its aborted records are known. No floor_of() ever falls.
/// The copy of each hold exists, and is unfinished.
///
/// Pure. Owner: one thread at a time. Rows are replaced whole, so any thread may keep a row_ptr.
class removal_table final : public state_table {
public:
  /// Of the ordinary ones. A large row counts as several.
  static constexpr std::uint64_t k_rows_max = 100'000;
  using row_ptr = std::shared_ptr<const v1::RemovalRow>;
  using by_number = std::map<std::uint64_t, row_ptr>;
  /// Pairs of the entry at which a row's undo_ms began, and its number.
  using queue = std::set<std::pair<std::uint64_t, std::uint64_t>>;
  struct listed {
    row_ptr row;
    bool is_held = false;
  };

  /// All outlive it. `deaths` gets what it stops keeping.
  removal_table(table_list& tables, const stream_table& streams, death_log& deaths)
      : state_table(tables, {row_subkind::removals}),
        streams_(streams),
        deaths_(deaths),
        rows_(tables, row_subkind::removal, state_part::removals),
        holds_(tables, row_subkind::undo_hold, state_part::other, k_hold_bytes) {}

  [[nodiscard]] const v1::RemovalsRow& head() const { return head_; }
  [[nodiscard]] const by_number& all() const { return rows_.all(); }
  [[nodiscard]] std::uint64_t listed_count() const { return rows_.size() - gone_count_; }
  /// About `count` rows below the position, the newest first. It has all or none of one position.
  [[nodiscard]] std::vector<listed> newest_below(std::uint64_t position, std::size_t count) const;
  /// No row was added, renewed or held after this entry. 0: there is no row.
  [[nodiscard]] log_index newest_entry() const;
  /// By the entries of the removals themselves.
  [[nodiscard]] bool has_any_through(log_index entry) const;

  [[nodiscard]] const queue& ordinary() const { return ordinary_; }
  /// The numbers of the *routine* rows: ordinary trims of a stream that has a later trim.
  [[nodiscard]] const std::set<std::uint64_t>& routine() const { return routine_; }
  [[nodiscard]] bool has_ordinary_through(log_index entry) const;
  [[nodiscard]] bool is_held(std::uint64_t number) const { return hold_counts_.contains(number); }
  [[nodiscard]] bool is_merged(std::uint64_t number) const { return merged_.contains(number); }
  [[nodiscard]] bool has_merges() const { return !merged_.empty(); }
  /// True if a merge writes this stream.
  [[nodiscard]] bool is_merge(std::uint64_t copy_id) const;
  /// True if a row has ended that the undo into this stream holds.
  [[nodiscard]] bool has_lost_rows(std::uint64_t copy_id) const;
  /// By the id of the copy.
  [[nodiscard]] const std::map<std::uint64_t, v1::UndoHold>& holds() const { return holds_.all(); }

  /// The rising numbers of the rows that may have a stream with the prefix, and of those about the
  /// cluster. Nothing: they are more than `most`.
  [[nodiscard]] std::optional<std::vector<std::uint64_t>> numbers_under(std::string_view prefix,
                                                                        std::size_t most) const;
  /// The time of the newest row whose predecessor has ended. 0: there is none.
  [[nodiscard]] unix_ms complete_from_ms() const;
  /// True if an undo or merge has finished, and its removal has not ended yet.
  [[nodiscard]] bool has_undone() const { return undone_count_ != 0; }
  /// How many rows the ordinary ones count as.
  [[nodiscard]] std::uint64_t weight() const { return weight_; }

  [[nodiscard]] bool has_row_at(std::uint64_t position) const;
  [[nodiscard]] bool has_rows_of(std::uint64_t stream_id) const;
  /// The number of the stream's last row below this one.
  [[nodiscard]] std::optional<std::uint64_t> row_before(std::uint64_t stream_id,
                                                        std::uint64_t number) const;
  /// Of the stream's newest run. 0: it is deleted, and not kept.
  [[nodiscard]] std::uint64_t last_position_of(std::uint64_t stream_id) const;
  /// Null: the stream exists, or is not kept. Valid until the next change.
  [[nodiscard]] const v1::KeptStream* deleted(std::uint64_t stream_id) const;
  /// Likewise, the row that has it.
  [[nodiscard]] const v1::RemovalRow* deletion_of(std::uint64_t stream_id) const;
  /// The rows that have the stream, from this number on.
  [[nodiscard]] std::vector<row_ptr> rows_from(std::uint64_t stream_id, std::uint64_t number) const;
  /// From where files hold the stream. Nothing: it is deleted, and not kept.
  [[nodiscard]] std::optional<storage::run_floor> floor_of(std::uint64_t stream_id) const;
  /// The offsets at which a trim has taken all its records. Rising.
  [[nodiscard]] std::vector<std::uint64_t> emptied_at(std::uint64_t stream_id) const;
  /// See applied_point.
  [[nodiscard]] record_offset expired_below() const;
  /// No row keeps a run below this position. At most expired_below().
  [[nodiscard]] record_offset lowest_position() const;
  /// The cluster's `retention_bytes`, without the changes that can be undone. 0: no limit.
  [[nodiscard]] std::uint64_t unchanged_cap_bytes() const;
  /// An estimate of the entry through which ordinary rows must end to free so much. For cluster
  /// versions without choose_removals().
  [[nodiscard]] log_index entry_that_frees(std::uint64_t bytes) const;

  void set_undo_ms(std::uint64_t ms) { head_.set_undo_ms(ms); }
  void set_retention(const v1::ClusterRetention& now) { *head_.mutable_retention() = now; }
  /// Never refuses. Above the limit, the oldest routine row ends, or else the oldest of the subject
  /// with the most rows, after the older ones of its name.
  void add(v1::RemovalRow row);
  /// Likewise, but no row ends before the merge holds it.
  void add_for_merge(v1::RemovalRow row);
  /// Ends ordinary rows in the same order, until they count as at most so many.
  void shrink_to(std::uint64_t weight);
  void end_through(log_index entry);
  void end_named(const v1::NamedRemovals& named);
  /// Ends these ordinary rows, and sets `freed_at`.
  void end_for_space(std::span<const std::uint64_t> numbers);
  /// Ends the rows that `have_lost` records, and the ordinary ones before those.
  void end_lost(const std::function<bool(const v1::RemovalRow&)>& have_lost);

  /// Holds the rows that the undo into this stream reads. Does nothing if its removal has ended.
  void hold(std::uint64_t copy_id, const proto::undo_mark& mark);
  // These do nothing for a stream without a hold.
  void note_written(std::uint64_t copy_id);
  /// Marks the rows that the finished copy has undone. Call it before release().
  void note_undone(const stream_row& copy);
  void release(std::uint64_t copy_id);
  /// Like release(), and the rows' undo_ms begins again.
  void give_up(std::uint64_t copy_id);

  /// All members must have the same. Only tests change it.
  void set_rows_max(std::uint64_t count) { rows_max_ = count; }

  void count_memory(state_bytes& to) const override;
  void put_head(state_rows& to) const override;
  bool restore(row_type type, std::uint64_t number, std::string_view body) override;
  status finish_restore() override;

private:
  /// A hold's list of rows, and its entries in the indexes.
  static constexpr std::uint64_t k_hold_bytes = 192;

  struct format {
    using rows = by_number;
    static std::string save(const row_ptr& row) { return row->SerializeAsString(); }
    static bool load(std::uint64_t number, std::string_view body, row_ptr& row);
  };
  struct share {
    std::uint64_t weight = 0;
    queue rows;
  };
  /// By stream id and row number.
  using stream_map = std::map<std::pair<std::uint64_t, std::uint64_t>, const v1::KeptStream*>;

  [[nodiscard]] auto rows_of(std::uint64_t stream_id) const;
  [[nodiscard]] by_number::const_iterator first_from(std::uint64_t position) const;
  /// Adds the row to all that is derived, or takes it out.
  void index_row(std::uint64_t number, const v1::RemovalRow& row, bool adds);
  void index_trim(std::uint64_t stream_id, std::uint64_t number, bool adds);
  /// Likewise, for what is derived from the ordinary rows.
  void queue_row(std::uint64_t number, const v1::RemovalRow& row, bool adds);
  /// Counts one more hold of the row, or one less. The row may have ended.
  void count_hold(std::uint64_t number, const v1::UndoHold& by, bool adds);
  void add_to_hold(v1::UndoHold& own, std::uint64_t number);
  /// Adds this row of the source to the hold, if the undo reads it.
  void extend_hold(std::uint64_t copy_id, std::uint64_t number);
  [[nodiscard]] std::uint64_t next_above_limit() const;
  /// Also ends the rows that are of no use without it.
  void end(std::uint64_t number);
  void report_deaths(const v1::RemovalRow& ended);

  const stream_table& streams_;
  death_log& deaths_;
  std::uint64_t rows_max_ = k_rows_max;
  v1::RemovalsRow head_;
  row_table<format> rows_;
  row_table<message_format<v1::UndoHold>> holds_;

  // Derived from the rows.
  stream_map by_stream_;
  std::set<std::pair<std::uint64_t, std::uint64_t>> trims_;  // like the keys of by_stream_
  std::set<std::uint64_t> of_cluster_;
  std::map<std::uint64_t, std::uint64_t> floor_counts_;  // of by_stream_, by floor_position
  std::set<std::pair<std::string_view, std::uint64_t>> by_name_;  // views into the rows
  std::set<std::uint64_t> after_ended_;  // the rows whose predecessor has ended
  std::uint64_t gone_count_ = 0;
  std::uint64_t undone_count_ = 0;
  std::array<std::uint64_t, 2> memory_bytes_{};  // of the ordinary rows, and of the held ones
  // From the holds.
  std::map<std::uint64_t, std::uint64_t> hold_counts_;         // by the number of the row
  std::map<std::uint64_t, std::uint64_t> merged_;              // likewise, only those of merges
  std::set<std::pair<std::uint64_t, std::uint64_t>> sources_;  // and their copies
  // From the ordinary rows.
  queue ordinary_;
  std::set<std::uint64_t> routine_;
  std::map<std::string, share> shares_;
  std::set<std::pair<std::uint64_t, std::string>> by_weight_;  // of shares_
  std::uint64_t weight_ = 0;
};

}  // namespace cairn::actors
