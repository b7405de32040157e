// Measures how much of each stream is absent from this node's disk, for the usage_table and the
// quotas. It only reads. See docs/internals/adr/0102-quotas.md.
//
// A *pass* notes the ends of the streams that may lack records, scans their runs up to those ends,
// and stores the differences. So appends during a pass do not disturb it. It scans the newest
// table first, and an older one only if a run leads there. A long stream without gaps is scanned
// only once: from then on, its *front*, the first live run, tells what is absent. With a bucket,
// every stream may lack records, so a pass takes them in batches.
#pragma once

#include "actors/state/streams/usage_table.hpp"
#include "actors/streams/upkeep/store_context.hpp"

namespace cairn::actors {

class usage_meter {
public:
  explicit usage_meter(store_context& store) : store_(store) {}

  /// Does a bounded amount of work, unless it rests. Call it at least once in k_look_again_ns.
  void step();
  /// When the work that it has begun should go on.
  [[nodiscard]] std::uint64_t due_ns() const { return due_ns_; }
  /// True if all figures are current.
  [[nodiscard]] bool is_idle() const;
  /// The state was replaced.
  void start_over();

private:
  /// Changes when records may have gone for a reason other than their stream's retention, and when
  /// other tombstones are to be measured.
  using losses = std::array<std::uint64_t, 4>;
  struct facts {
    losses lost{};
    std::uint64_t table_changes = 0;
    applied_point applied{};
    std::uint64_t last_id = 0;
    bool has_retention = false;
    bool has_quotas = false;
    bool refuses = false;
    bool is_counting = false;
  };
  struct candidate {
    std::uint64_t id = 0;
    std::uint64_t end_offset = 0;
    stream_usage absent{};  // all below `end_offset`, less the live runs so far
    stream_usage moved{};   // all before the lowest run so far
    bool may_be_thinned = false;
    std::uint32_t tables = 0;  // that its trail has left
  };
  /// Only the records tell which are tombstones. So a run that is read stands for those after it.
  struct sampling {
    std::uint64_t stream_bytes = 0;
    std::uint64_t unread_bytes = 0;  // until the next read
    double share = 0;                // of tombstones, in the last read
    double found_bytes = 0;
  };
  struct front {
    storage::run row;
    stream_usage absent;  // all before its live part
  };
  struct pass {
    facts begun{};
    bool is_full = true;  // false: only of the streams with a retention
    std::uint64_t next_id = 0;
    bool has_chosen = false;                         // the streams of this batch
    std::vector<candidate> streams{};                // by id
    std::map<std::uint64_t, sampling> tombstones{};  // likewise
    // Those with a front that is still to be followed: their place there, and their last position.
    std::vector<std::pair<std::size_t, std::uint64_t>> known{};
    // The tables that have runs of those streams: from their end to their first position.
    std::map<std::uint64_t, std::uint64_t> leads{};
    // The one that is being scanned. All positions from `end` on are done.
    std::uint64_t from = 0;
    std::uint64_t position = 0;
    std::uint64_t end = 0;
    std::uint64_t read_bytes = 0;
    std::uint64_t begun_ns = 0;
    std::uint64_t work_ns = 0;
    bool met_damage = false;
  };

  [[nodiscard]] facts look() const;
  [[nodiscard]] std::optional<pass> next_pass(const facts& now) const;
  [[nodiscard]] std::uint64_t rests_until_ns(const facts& now) const;
  /// False: the pass has ended.
  [[nodiscard]] bool advance(pass& now);
  void choose_some(pass& now) const;
  void scan_some(pass& now);
  void add_lead(pass& now, std::uint64_t position) const;
  void take_run(pass& now, const live_scan& scan, const live_run& r);
  /// False: the stream needs a scan.
  [[nodiscard]] bool follow_front(candidate& s);
  [[nodiscard]] std::uint64_t count_thinned(pass& now, const live_scan& scan,
                                            const live_run& r) const;
  void sample_tombstones(pass& now, const live_scan& scan, const live_run& r) const;
  /// Its live records. Nothing: they cannot be read.
  [[nodiscard]] std::optional<shared_bytes> read_run(const live_scan& scan, live_run r) const;
  void store_some(pass& now);

  store_context& store_;
  std::optional<pass> running_;
  std::optional<pass> last_;
  std::map<std::uint64_t, front> fronts_;  // by stream id
  load_gauge load_;
  std::uint64_t due_ns_ = k_never_ns;
};

}  // namespace cairn::actors
