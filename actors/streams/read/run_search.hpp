// Finds the runs of a stream in the run tables, and reads them. Private to this folder.
#pragma once

#include "actors/state/stream_state.hpp"
#include "actors/streams/files/table_view.hpp"
#include "actors/streams/live/search_budget.hpp"
#include "actors/streams/read/stream_reader.hpp"

#include <map>

namespace cairn::actors {

/// A copy of a stream's row. Its lowest offset and bytes are not known yet.
struct stream_view : stream_liveness {
  stream_info info;
  std::uint64_t id = 0;  ///< the stored one; `info` has the shown one
  std::uint64_t total_bytes = 0;
  std::uint64_t last_position = 0;
  std::shared_ptr<const run_tables> tables;
  bool may_have_holes = false;  ///< a rebuilt pack may lack live runs
  bool may_have_gaps = false;
  bool has_lost_packs = false;    ///< see history_table::has_lost_packs()
  std::uint64_t uploaded_to = 0;  ///< the end of the cluster's packs; `tables` may have fewer

  /// True if a row may lead to a run that is gone, because a gap row has let its lost pack be
  /// dropped.
  [[nodiscard]] bool may_have_dropped_runs() const { return has_lost_packs && may_have_gaps; }
};

/// A page must span this many tables for its runs to count as scattered.
inline constexpr std::size_t k_scattered_tables_min = 8;
/// The most scattered runs of one table, and of one page. Others wait for its thread, followers
/// too.
inline constexpr std::size_t k_scattered_table_runs_max = 8;
inline constexpr std::size_t k_scattered_runs_max = 256;

/// The tables that have a stream's first runs from some place on.
struct run_chain {
  std::vector<std::size_t> tables;  ///< oldest first
  /// Why the stream's next pack is unreadable, if it is. If `tables` have no such run, it may.
  status beyond;
  /// For a page: all rows of the stream in some of this node's tables that have only a few.
  std::map<std::size_t, std::vector<storage::run>> rows{};
};

/// The error for a live record that its pack lacks: unavailable.
[[nodiscard]] error hole_at(std::uint64_t offset);
/// The error of a node whose files may have records that the cluster has removed: unavailable.
[[nodiscard]] error stale_files();
/// The error of a node whose files may lack records that its state takes for live: unavailable.
[[nodiscard]] error files_ahead();
/// The error of a search from this offset or position that would repeat or go back: internal.
[[nodiscard]] error would_repeat(std::uint64_t from);

[[nodiscard]] stream_view view_of(const stream_state& state, const stream_state::stream& s,
                                  std::shared_ptr<const run_tables> tables);
/// Takes the state's lock. The view's id is 0 if no stream has this id or name.
[[nodiscard]] stream_view view_of(const applied_streams& streams, auto id_or_name) {
  return streams.with_state([&](const stream_state& state, const auto& tables) {
    const stream_state::stream* const s = state.find(id_or_name);
    return s == nullptr ? stream_view{} : view_of(state, *s, tables);
  });
}

/// Where a committed read of the log ends for this prefix.
[[nodiscard]] record_offset stable_position(const stream_state& state, std::string_view prefix);

/// Translates a client's position. rolled_back, with `out.resume`: it is in a gap.
[[nodiscard]] result<record_offset> stored_position(const stream_state& state,
                                                    shown_position position, read_outcome& out);

/// Pages of the log share their type with those of streams, so they carry positions as offsets.
[[nodiscard]] constexpr record_offset as_page_offset(shown_position position) {
  return record_offset(position.value());
}
/// Replaces the stored positions of these frames. No run spans a stable position, because that is
/// the start of an entry or of a transaction's batch.
void show_positions(const log_jumps& jumps, std::span<record_frame> frames);

/// The time at which a page starts; 0: it starts elsewhere.
[[nodiscard]] inline std::uint64_t wanted_ms(const read_page& page) {
  const auto* const at = std::get_if<start_at_time>(&page.start);
  return at == nullptr ? 0 : static_cast<std::uint64_t>(std::max<unix_ms>(at->time_ms, 0));
}

/// The run's description for a reader, without its payload.
[[nodiscard]] record_frame frame_of(const storage::run& r);
/// Cuts off a frame's front if `from` is in a gap. False: it has no record from there on.
[[nodiscard]] bool start_at_record(record_frame& frame, record_offset from);
/// Adds a frame for each of `bytes` that has a record to show. They are moved from, and belong to
/// the first `runs`. If runs are left over, the page's search ends before them.
void add_frames(records_reply& to, std::span<const storage::run> runs,
                std::span<shared_bytes> bytes, const page_rules& rules);

/// What a read may wait for. Each includes those before it.
enum class disk_use : std::uint8_t { nothing, tables, records, bucket };

/// The searches of one read. Keeps `out.last_position` up to date. Where it would need the bucket
/// and may not wait for it, it fails with would_block and sets `out.pack`.
class run_search {
public:
  run_search(disk_use disk, read_outcome& out)
      : disk_(disk), cached_only_(disk == disk_use::nothing), out_(out) {}

  /// Completes `s` with its lowest offset and its live bytes.
  status find_lowest(stream_view& s);
  /// Likewise, but with estimates if that would need the bucket, or a pack that is not used yet.
  status estimate_lowest(stream_view& s);

protected:
  /// Fails if the table is in the bucket, and this read may not wait for that.
  status enter(const table_view& tables, std::size_t table, std::uint64_t time_ms = 0);
  /// Replaces runs_ with the stream's rows in one table, with gap rows and aborted runs.
  status find(const stream_view& s, std::size_t table, const storage::run_floor& from,
              std::size_t count_max);
  /// Replaces runs_ with the first runs of one table from `position` and `time_ms` on.
  status scan_table(const table_view& tables, std::size_t table, std::uint64_t position,
                    std::uint64_t time_ms, std::size_t count_max);
  /// Likewise with gap rows. It may wait for the disk.
  status scan_rows(const table_view& tables, std::size_t table, std::uint64_t position,
                   std::size_t count_max);
  /// Gets past packs that are unreadable, or have a hole. The chain may end with the first run that
  /// `from` keeps. With a `page`, it goes on in this node's own tables about as far as that does.
  result<run_chain> locate(const stream_view& s, const storage::run_floor& from,
                           const read_page* page = nullptr);
  /// Leaves in runs_ the first row that `from` keeps, if any, even if a hole is before it.
  /// unavailable: that row may be in an unreadable pack.
  status find_first_row(const stream_view& s, const storage::run_floor& from);
  /// Leaves the first run that `from` keeps in runs_, and returns its first offset or the end.
  /// unavailable: that run may be in an unreadable pack, or in a hole.
  result<record_offset> find_first(const stream_view& s, const storage::run_floor& from);

  /// Calls `search` without the use of the bucket. Returns the pack that it has stopped at, if any.
  template <class Search>
  std::shared_ptr<const storage::run_file> without_bucket(Search search) {
    const disk_use allowed = std::exchange(disk_, std::min(disk_, disk_use::records));
    search();
    disk_ = allowed;
    return std::exchange(out_.pack, nullptr);
  }

  /// Counts a run against the limits. False: the reply is full without it.
  bool take(const read_page& page, const storage::run& r, std::uint64_t records);
  /// Calls liveness::copy_dead() for `s`, and renews `s.tables`: a span is forgotten once no file
  /// has its records, so both must be of the same moment. unavailable: the stream is gone.
  static status learn_dead(const applied_streams& streams, stream_view& s, std::uint64_t from,
                           std::size_t count_max);
  /// Advances offset `next` over `rows`, and leaves in them the runs to read. False: the page is
  /// full or at its end, or no row has offset `next`.
  bool take_runs(const stream_view& s, const read_page& page, std::vector<storage::run>& rows,
                 std::uint64_t& next);
  /// How many rows fill the rest of the page, if each has one record, and gaps are between them.
  [[nodiscard]] std::size_t rows_wanted(const read_page& page) const;
  /// find() from offset `next`, for not many more rows than fill the page. True: the table has no
  /// others. too_large: see records_query::record_bytes_max.
  result<bool> find_page(const stream_view& s, const run_chain& chain, std::size_t table,
                         std::uint64_t next, const read_page& page);
  /// For a page that spans many tables: true if this search reads these `runs` of one table
  /// itself, and counts them against its limit. Where a page leaves records to a segment, it ends,
  /// and the rest is searched again. With a few runs in each table, that cost would be quadratic.
  bool take_scattered(std::size_t runs);
  /// True if the page is dropped after this `read` of scattered runs. A thread that may wait then
  /// starts again.
  [[nodiscard]] bool starts_again(const status& read) const;
  /// Continues the records_reply (pack_search.cpp). @pre `chain` starts with a pack.
  status read_packs(const storage::log_reader& log, const stream_view& s,
                    std::span<const std::size_t> chain, const read_page& page);

  disk_use disk_;
  const bool cached_only_;
  read_outcome& out_;
  std::vector<storage::run> runs_;
  std::uint64_t records_ = 0;       ///< taken so far
  std::uint64_t bytes_ = 0;         ///< likewise
  std::size_t scattered_runs_ = 0;  ///< likewise
  page_rules rules_;
  std::uint64_t record_bytes_max_ = UINT64_MAX;
  std::uint64_t read_end_ = UINT64_MAX;  ///< no page of a stream passes this offset

private:
  /// The tables in which a search may still end. The stream has a run in `high`.
  struct table_range {
    std::size_t low = 0;
    std::size_t high = 0;
    std::size_t probes = 4;
    std::size_t stride = SIZE_MAX;  // of the last probes
    std::size_t passed = 0;         // own tables below it are not worth a probe

    /// `first`, in `table`, is not after the place. A later row may name any run under a gap row as
    /// its previous one.
    void raise(const table_view& tables, std::size_t table, const storage::run& first) {
      low = std::max(low, std::min(table, tables.number_of(first.first_position())));
    }
  };

  /// Leaves the stream's first row of that table in runs_. With `keeps`, it adds to `chain.rows`.
  status visit(const stream_view& s, std::size_t table, bool keeps, run_chain& chain);
  /// Lowers `range.high` to the next pack that is readable and has the stream. False: there is
  /// none.
  result<bool> search_below(const stream_view& s, const storage::run_floor& from,
                            table_range& range, run_chain& chain);
  /// Fails if the record before runs_, or before the end, is missing although `from` may keep it.
  status check_no_hole(const stream_view& s, const storage::run_floor& from);
  /// Lowers `range.high` to the table where `goal` is expected, if that proves right.
  status try_guess(const stream_view& s, const storage::run_floor& goal, table_range& range);
  /// find() for one run in a table that the read may not need. A damaged one looks empty.
  status probe(const stream_view& s, std::size_t table, const storage::run_floor& from);
  /// True if the pack should have a row with the offset before `gap_offset`, but has none.
  /// False if that is 0.
  result<bool> has_dropped_run(const stream_view& s, std::size_t pack, std::uint64_t gap_offset);
  /// Both return true if they have lowered `range.high`.
  result<bool> narrow_own(const stream_view& s, const storage::run_floor& goal, table_range& range);
  bool narrow_packs(const stream_view& s, const storage::run_floor& from,
                    std::uint64_t records_between, table_range& range);
};

/// What a read reads from, and how patient it is.
struct read_source {
  const applied_streams& streams;
  const storage::log_reader& log;
  disk_use disk;

  /// See stream_reader::read().
  [[nodiscard]] read_outcome read(const read_request& request) const;
};

// Each sets the reply, and all but the first wait for the disk: list_search.cpp, last_search.cpp,
// redrive_search.cpp, removed_search.cpp, stream_backup.cpp, tail_search.cpp and usage_search.cpp.
status answer_query(const read_source& source, const defaults_query& query, read_outcome& out);
status answer_query(const read_source& source, const removals_query& query, read_outcome& out);
status answer_query(const read_source& source, const list_query& query, read_outcome& out);
status answer_query(const read_source& source, const last_query& query, read_outcome& out);
status answer_query(const read_source& source, const redrive_query& query, read_outcome& out);
status answer_query(const read_source& source, const removed_query& query, read_outcome& out);
status answer_query(const read_source& source, const saved_streams_query& query, read_outcome& out);
status answer_query(const read_source& source, const saved_runs_query& query, read_outcome& out);
status answer_query(const read_source& source, const tail_query& query, read_outcome& out);
status answer_query(const read_source& source, const quotas_query& query, read_outcome& out);
status answer_query(const read_source& source, const usage_query& query, read_outcome& out);

}  // namespace cairn::actors
