// Passes the runs of the log in order, for a reader of a prefix. It starts by scanning every row.
// If few of them match, and the prefix has few streams, it jumps instead: it searches the rows of
// those streams and merges them by position. Private to this folder.
#pragma once

#include "actors/streams/read/run_search.hpp"

#include <queue>

namespace cairn::actors {

/// Owner: one read. Errors as in stream_reader::read(); take no step after one.
///
/// Invariant: the steps have given each live run that the prefix selects and that starts below
/// position(), once. They may give other runs too, but none that starts at or above position().
class prefix_scan : run_search {
public:
  struct options {
    std::string_view prefix{};
    std::uint64_t from = 0;               ///< a position, which may be inside a run
    std::uint64_t end = 0;                ///< was applied when the tables were taken
    std::uint64_t from_ms = 0;            ///< without older runs
    bool with_events = false;             ///< of all streams
    bool with_gaps = false;               ///< needs the disk, and no `from_ms`
    std::uint64_t runs_wanted = 64;       ///< about how many matches the reader will take
    std::uint64_t work_max = 0;           ///< see work()
    const quiet_ranges* quiet = nullptr;  ///< there, it looks only for events. Needs `with_events`
  };

  /// The prefix and all references must outlive it.
  prefix_scan(const applied_streams& streams, const table_view& tables, const options& wanted,
              disk_use disk, read_outcome& out)
      : run_search(disk, out), streams_(streams), tables_(tables), wanted_(wanted) {}

  /// False: it is at the end, or has done as much work as it may.
  [[nodiscard]] bool goes_on() const { return position_ < wanted_.end && work_ < wanted_.work_max; }
  /// Replaces runs() with up to k_look_rows runs of table(), or with none. internal: the step
  /// has broken the invariant. @pre goes_on()
  [[nodiscard]] status step();
  /// Call it for each run that the reader has a use for.
  void count_match() { ++matches_; }

  [[nodiscard]] std::span<const storage::run> runs() const { return runs_; }
  [[nodiscard]] std::size_t table() const { return table_; }
  [[nodiscard]] std::uint64_t position() const { return position_; }
  [[nodiscard]] bool jumps() const { return jumps_; }
  /// The cost so far, in scanned rows.
  [[nodiscard]] std::uint64_t work() const { return work_; }

private:
  /// The runs of one stream, or the events. Both lists have their first item at the back.
  struct track {
    std::uint64_t id = 0;
    std::uint64_t last_position = 0;
    std::uint64_t next_offset = 0;
    storage::run_floor from{};  ///< keeps the runs that are not found yet
    std::vector<storage::run> found{};
    /// The positions [first, second) of the next tables that have it, as far as they are known.
    std::vector<std::pair<std::uint64_t, std::uint64_t>> places{};
    std::size_t search_rows = search_budget(4);
    std::uint64_t misses = 0;  ///< tables without it
    bool has_links = true;     ///< its runs lead to each other
  };
  /// A position below which a track has nothing left, and the track's number.
  using turn = std::pair<std::uint64_t, std::size_t>;

  status advance();
  status scan();
  /// The end of the quiet range that it is in, or else position().
  [[nodiscard]] std::uint64_t quiet_end() const;
  status pass_quiet(std::uint64_t end);
  /// For how many streams a jump would be cheaper than the rest of the scan.
  [[nodiscard]] std::uint64_t affordable_streams() const;
  /// False: there are too many, or they have gap rows that the reader wants.
  bool choose_tracks(const stream_state& state, std::uint64_t count_max);
  status merge();
  /// Searches one table, and advances `s.from`.
  status search(track& s);
  status find_places(track& s);

  const applied_streams& streams_;
  const table_view& tables_;
  const options wanted_;
  std::uint64_t position_ = wanted_.from;
  std::size_t table_ = 0;
  // It starts small, because the first run is often enough.
  std::size_t step_rows_ = search_budget(16);
  std::uint64_t work_ = 0;
  std::uint64_t scanned_ = 0;
  std::uint64_t matches_ = 0;
  std::uint64_t tried_streams_ = 0;  // the limit of the last choose_tracks()
  bool jumps_ = false;
  std::vector<track> tracks_;
  std::priority_queue<turn, std::vector<turn>, std::greater<>> turns_;
};

}  // namespace cairn::actors
