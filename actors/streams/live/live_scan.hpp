// The one iterator over live runs: in the log, in cleaned segments, or in a pack. Kept records
// (see liveness) count as live here, so that every file that is written has them.
//
//   while (scan.next()) use(scan.runs());
//   return scan.outcome();
#pragma once

#include "actors/streams/files/pack_reader.hpp"
#include "actors/streams/live/liveness.hpp"
#include "storage/log/log_reader.hpp"

namespace cairn::actors {

struct live_run : storage::run {
  live_range range;
  bool spared = false;   ///< the cluster's retention does not count it
  shared_bytes bytes{};  ///< if asked for; the run is then cut to `range`, and has a checksum
  std::uint64_t undo_bytes = 0;  ///< the part of bytes_in() that is only kept
  bool was_spared = false;       ///< those bytes, while they were live
  bool is_imported = false;      ///< its stream is being restored
};

/// Sums over the steps so far. The bytes of a run that is partly dead are estimates.
struct live_totals {
  struct part {
    std::uint64_t bytes = 0;  ///< 0 only without runs
    std::uint64_t runs = 0;
  };
  part spared{};
  part unspared{};
  std::uint64_t undo_bytes = 0;  ///< part of `spared`, so that kept records push out no live ones
  std::uint64_t capped_undo_bytes = 0;  ///< those of them that the cap has counted before
  std::uint64_t imported_bytes = 0;
  std::uint64_t stored_bytes = 0;  ///< with the dead records
  std::uint64_t thinned_runs = 0;  ///< lost purged or replaced records, in steps with bytes
  bool can_expire = false;         ///< see liveness
  expiry_point due{};              ///< until then, only a death changes these sums
  stream_filter streams{};         ///< of the runs, without events

  [[nodiscard]] std::uint64_t live_bytes() const { return spared.bytes + unspared.bytes; }
  [[nodiscard]] std::uint64_t dead_bytes() const { return stored_bytes - live_bytes(); }
};

/// Owner: one thread, which waits for the disk or the bucket. Its arguments must outlive it.
///
/// Invariant: it has yielded, in order and once, each run below position() that is still live.
/// Entries may be applied and files replaced between steps, so some may have died since.
///
/// Gap rows count as live. After the last runs that it takes from a file, one more step may yield
/// the gap rows that begin below position() and reach it. So a finished scan has covered each
/// offset whose position is in its range. Those rows are out of order, and may come again.
class live_scan {
public:
  /// This node's positions [from, end), without those below run_tables::local_from. `log` is needed
  /// only for bytes. @pre they are applied.
  live_scan(const applied_streams& streams, std::uint64_t from, std::uint64_t end,
            const storage::log_reader* log = nullptr)
      : streams_(streams), log_(log), next_(from), end_(end) {}
  /// A pack, without the runs that end before `from`. Tells `packs` of each use.
  live_scan(const applied_streams& streams, pack_reader& packs, const v1::PackRow& pack,
            std::uint64_t from = 0);

  /// Other runs count as dead, and are not read. It is asked in order, under the state's lock.
  void keep_only(std::function<bool(const storage::run&)> wanted) { wanted_ = std::move(wanted); }
  /// Kept records count as dead.
  void skip_kept() { skips_kept_ = true; }
  /// Steps with bytes also remove the records that are `dead`, from the runs that `may_have` some.
  /// Both are asked in order, without a lock.
  void remove_if(std::function<bool(const storage::run&)> may_have, record_test dead) {
    may_have_dead_ = std::move(may_have);
    is_dead_ = std::move(dead);
  }
  /// Ends the range at position(), and forgets a failure there. A step with gap rows may be left.
  void stop() {
    end_ = next_;
    outcome_ = {};
  }
  /// Takes some runs of one table, with about `bytes_max` of their bytes (0: without bytes). They
  /// may all be dead. False: the scan has ended or failed.
  [[nodiscard]] bool next(std::uint64_t bytes_max = 0);
  /// Takes all steps that are left, for totals().
  [[nodiscard]] status finish(std::uint64_t bytes_max = 0);
  /// Errors of run_file and log_reader. The runs before the damage were yielded first.
  [[nodiscard]] const status& outcome() const { return outcome_; }
  /// Where the next step starts, or the failed one did.
  [[nodiscard]] std::uint64_t position() const { return next_; }
  [[nodiscard]] const live_totals& totals() const { return totals_; }

  // Of the last step.
  [[nodiscard]] std::span<const live_run> runs() const { return runs_; }
  [[nodiscard]] std::span<const storage::run> runs_with_dead() const { return rows_; }
  /// The cleaned segment or pack that has the records. Null: the log does.
  [[nodiscard]] const storage::run_file* file() const { return file_.get(); }

private:
  [[nodiscard]] status find_open_gaps();
  // Each may lower `end`, the end of the step.
  [[nodiscard]] status find_rows(std::uint64_t& end);
  void choose_live(std::uint64_t bytes_max, std::uint64_t& end);
  [[nodiscard]] status read_bytes(std::uint64_t& end);

  const applied_streams& streams_;
  const storage::log_reader* log_ = nullptr;
  pack_reader* packs_ = nullptr;  // set: file_ is the pack
  std::shared_ptr<storage::run_file> file_;
  std::uint64_t next_;
  std::uint64_t end_;
  std::function<bool(const storage::run&)> wanted_;
  std::function<bool(const storage::run&)> may_have_dead_;
  record_test is_dead_;
  bool skips_kept_ = false;
  bool owes_gaps_ = false;  // file_ may have gap rows that begin below next_ and reach it
  std::vector<storage::run> rows_;
  std::vector<live_run> runs_;
  live_totals totals_;
  status outcome_;
};

}  // namespace cairn::actors
