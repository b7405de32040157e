// Finds what a round of compaction removes, and the files that have it. It reads the round's
// streams from their newest record to their oldest, so a record is replaced if its key was seen
// before. It follows run::previous, and so skips the tables without those streams. If the keys do
// not fit in memory, it reads again for each share of them.
//
// Until is_done(): rewrite the file at next_rewrite() if there is one, and otherwise advance().
#pragma once

#include "actors/streams/live/live_scan.hpp"
#include "actors/streams/live/offset_marks.hpp"
#include "actors/streams/live/seen_keys.hpp"
#include "proto/cairn/v1/history.pb.h"

#include <set>

namespace cairn::actors {

/// How a search differs from the usual one.
struct search_scope {
  /// For stale files: aborted offsets that the state has forgotten. It must outlive the search.
  const offset_marks* forgotten = nullptr;
  /// For stale files, whose scans keep purged tombstones: the values that those delete are gone.
  bool purges = false;
  /// Packs that it leaves out, as their first position by their end. See tell_held().
  std::map<std::uint64_t, std::uint64_t> skipped{};
  bool takes_held = false;    ///< also the streams that are held, and have no newer round
  bool only_surveys = false;  ///< it reads no records, and asks for no rewrite
  bool keeps_keys = false;    ///< it finds only aborted records, and holds the streams with keys
};

/// Owner: one thread, which waits for the disk or the bucket. Its arguments must outlive it.
///
/// Invariant: a marked record has a later committed one with its key, below `compact_to`. So any
/// part of the marks may be applied. Between steps, files may be cleaned, merged and uploaded. If
/// they are replaced with another member's, the search may miss records: start a new one.
class dead_search {
public:
  /// For files that have passed `passed_round`, up to the newest round. With `packs` it searches
  /// those, and otherwise this node's files. `env` gives the secret for hashes. Does no I/O.
  dead_search(storage::env& env, const applied_streams& streams, const storage::log_reader& log,
              pack_reader* packs, std::uint64_t passed_round, std::uint64_t table_bytes,
              search_scope scope = {});

  [[nodiscard]] std::uint64_t round() const { return round_; }
  [[nodiscard]] bool is_done() const { return !keys_ && dirty_.empty(); }
  /// Reads a few MiB. Errors of live_scan, at failed_at(); it may be called again.
  [[nodiscard]] status advance();
  [[nodiscard]] std::uint64_t failed_at() const { return failed_at_; }

  /// A position in the first file to rewrite. Nothing while the search can go on, so that a file is
  /// rewritten only once, unless the marks outgrow a quarter of the table's memory.
  [[nodiscard]] std::optional<std::uint64_t> next_rewrite() const;
  /// About how many bytes of records these positions lose. 0 only if they lose nothing.
  [[nodiscard]] std::uint64_t dead_bytes(std::uint64_t begin, std::uint64_t end) const;
  /// Makes the scan leave out the marked records.
  void filter(live_scan& scan) const;
  /// The files from next_rewrite() to this position have been rewritten.
  void rewritten(std::uint64_t end);
  /// The body of an op::compaction that says what is left of the streams. Empty: none has keys.
  [[nodiscard]] std::string measure_command() const;
  /// Sets the round, and the streams that may have dead records in skipped packs. @pre is_done()
  void tell_held(v1::HistoryCommand::Compacted& to) const;

private:
  /// Where the surveyed rows of a stream begin.
  struct trail {
    std::uint64_t position = 0;
    std::uint64_t previous = 0;
    std::uint64_t offset = 0;
    std::uint64_t end_offset = 0;
  };
  struct target {
    std::uint64_t last_position = 0;
    // Offsets.
    std::uint64_t from = 0;       // nothing below it is to be removed
    std::uint64_t keys_from = 0;  // records below it replace nothing that is left
    std::uint64_t keys_to = 0;    // 0: only aborted runs are to be removed
    std::uint64_t purges_to = 0;  // see search_scope
    std::uint64_t held_below = 0;
    std::uint64_t kept_bytes = 0;
    std::uint64_t packed_from = 0;  // no pack has a live run of it below this position
    trail oldest{};
    std::vector<std::uint64_t> emptied_at{};  // see removal_table
    bool owes_keys = false;                   // see search_scope::keeps_keys
  };
  /// Positions [from, end) that had one table when they were surveyed.
  struct window {
    std::uint64_t from = 0;
    std::uint64_t end = 0;
    std::uint64_t bytes = 0;
  };
  struct keyed_record {
    key_hash key;
    std::uint64_t stream = 0;
    std::uint64_t offset = 0;
    std::uint32_t bytes = 0;
    bool replaces = false;
    bool is_live = false;
  };

  void start_share();
  [[nodiscard]] bool was_aborted(std::uint64_t stream, std::uint64_t offset) const;
  [[nodiscard]] window table_at(std::uint64_t position) const;
  [[nodiscard]] status read(const window& part, bool with_bytes,
                            const std::function<void(const live_run&)>& take);
  void pass_over(const window& skipped);
  void surveyed_down_to(std::uint64_t position);
  [[nodiscard]] status survey();
  [[nodiscard]] status judge(const window& part, seen_keys& keys);
  void note_dead(std::uint64_t position, std::uint64_t bytes);

  const applied_streams& streams_;
  const storage::log_reader& log_;
  pack_reader* const packs_;
  const search_scope scope_;
  const key_hash secret_;
  const std::uint64_t marks_bytes_max_;
  std::uint64_t round_ = 0;
  std::uint64_t end_ = 0;          // the log's, at the start
  std::uint64_t rewrites_to_ = 0;  // later positions only give keys
  std::map<std::uint64_t, target> targets_;

  std::optional<seen_keys> keys_;    // nothing: all shares are done
  std::uint64_t surveyed_from_ = 0;  // only falls within a share, so no record is judged twice
  std::set<std::uint64_t> leads_;    // positions of runs of the targets, below surveyed_from_
  std::uint64_t gaps_from_ = 0;      // a gap row hides which tables after this have such runs
  std::vector<window> windows_;      // surveyed and not judged; rising
  std::uint64_t step_bytes_ = 0;
  std::uint64_t failed_at_ = 0;

  offset_marks marks_;
  std::map<std::uint64_t, std::uint64_t> dirty_;  // dead bytes, by a position in their file
};

}  // namespace cairn::actors
