// The recent past that runs do not show: when transactions were committed, how cursors moved, and
// which runs are one atomic append. No rule of applying reads it; backups
// and catalogs take it along. See docs/internals/adr/0096-the-journal.md.
#pragma once

#include "actors/state/kafka/group_table.hpp"
#include "actors/state/kafka/transaction_ranges.hpp"
#include "actors/state/rows/row_table.hpp"
#include "proto/journal.hpp"

#include <array>

namespace cairn::actors {

/// All members must have the same. Only tests change them.
struct journal_limits {
  std::size_t chunk_bytes = 32 * 1024;
  /// The oldest chunk of a full level is merged into the next. The last level drops it.
  std::array<std::size_t, 3> level_bytes{8U << 20U, 4U << 20U, 4U << 20U};
};

/// Invariant: in the order of their numbers, the chunks have every step from the head's
/// `lost_position` on, and positions never fall.
///
/// Below k_cluster_version_whole_copies it has no rows, and starts anew when the state is loaded.
/// Pure. Owner: one thread at a time.
class journal_table final : public state_table {
public:
  /// All outlive it.
  journal_table(table_list& tables, const stream_table& streams, const cursor_table& cursors,
                const group_table& groups)
      : state_table(tables, {row_subkind::journal}),
        streams_(streams),
        cursors_(cursors),
        groups_(groups),
        chunks_(tables, row_subkind::journal, state_part::journal) {
    chunks_.set_saved(has_rows());
  }

  /// A copy of the chunks that tell something about the point before `position`. Without one:
  /// for a backup, to which the last level counts as lost.
  [[nodiscard]] v1::SavedJournal save(std::optional<std::uint64_t> position = {}) const;
  void set_limits(const journal_limits& to) { limits_ = to; }

  /// What follows is about the write at this position.
  void begin_write(std::uint64_t position) { position_ = position; }
  /// The write has stored records in several streams, and ends before `end`.
  void appended(std::uint64_t end);
  /// Needed only while a transaction is open.
  void runs_end_at(std::uint64_t position) { head_.set_runs_end(position); }
  /// The write commits a transaction, which may have no records.
  void commits();
  void committed(std::uint64_t stream_id, offset_span offsets, std::uint64_t first_position);
  /// These records were never committed, and the state no longer knows that.
  void forgot(std::uint64_t stream_id, offset_span offsets);
  void imported(std::uint64_t stream_id, offset_span offsets);
  /// Call it while the stream and its cursors still exist.
  void removes(const stream_row& s, std::optional<v1::JournalStep::Removal> last);
  /// Calls `change`, and notes what it has done to the cursor.
  void watch_cursor(std::uint64_t stream_id, std::string_view name, const auto& change) {
    v1::JournalStep::Move move = move_from(stream_id, name);
    change();
    moved(std::move(move));
  }
  /// Call it at the end of each entry.
  void end_step() {
    if (step_bytes_ != 0) store_step();
  }
  /// Forgets all steps up to the applied entry. @pre it has no rows yet.
  void start_anew(bool had_transactions);

  void put_head(state_rows& to) const override;
  bool restore(row_type type, std::uint64_t number, std::string_view body) override;
  void count_memory(state_bytes& to) const override {
    to[state_part::journal] += std::reduce(level_bytes_.begin(), level_bytes_.end());
  }
  status finish_restore() override;

private:
  struct chunk {
    std::string bytes;  // a v1::JournalChunk
    // The lowest and highest position that its steps are about.
    std::uint64_t lowest = UINT64_MAX;
    std::uint64_t highest = 0;

    void cover(const v1::JournalStep& step);
  };
  struct format {
    using rows = std::map<std::uint64_t, chunk>;
    static std::string save(const chunk& one);
    static bool load(std::uint64_t number, std::string_view body, chunk& one);
  };

  [[nodiscard]] bool has_rows() const;
  [[nodiscard]] std::optional<v1::JournalStep::Place> place_of(
      const v1::JournalStep::Move& move) const;
  [[nodiscard]] v1::JournalStep::Move move_from(std::uint64_t stream_id,
                                                std::string_view name) const;
  void moved(v1::JournalStep::Move move);
  /// The step that gets about this many more bytes. Appends of one entry share theirs.
  v1::JournalStep& step_for(std::size_t bytes, bool appends = false);
  void store_step();
  void add(std::size_t level, const v1::JournalStep& step);

  const stream_table& streams_;
  const cursor_table& cursors_;
  const group_table& groups_;
  journal_limits limits_;
  v1::JournalHead head_;
  row_table<format> chunks_;
  std::array<std::size_t, 3> level_bytes_{};

  // Only within an entry.
  std::uint64_t position_ = 0;
  std::optional<std::uint64_t> commit_position_;
  v1::JournalStep step_;
  std::size_t step_bytes_ = 0;  // 0: there is no step_
};

}  // namespace cairn::actors
