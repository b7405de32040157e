// Finds the records that consumers have not reached yet, for the queries of
// storage/base/consumer_queries.hpp and topic.hpp. Reads run tables, but never records. Private to
// this folder.
#pragma once

#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/streams/live/liveness.hpp"
#include "actors/streams/read/awaited_restore.hpp"
#include "actors/streams/read/run_search.hpp"
#include "proto/topics.hpp"

namespace cairn::actors {

class prefix_scan;

/// The positions [from, end), which must be applied.
struct log_stretch {
  std::uint64_t from = 0;
  std::uint64_t end = 0;
  std::uint64_t from_ms = 0;  ///< without older records
  bool splits_run = false;    ///< `from` may be inside a run
  std::uint64_t seeks = 0;    ///< of the subscription that it is for
  bool committed = false;     ///< it ends at the first selected record of an open transaction
  bool with_gaps = false;     ///< removed offsets count too; needs the disk, and no `from_ms`
  std::uint64_t passer = 0;   ///< without the copies that this subscription passes over
  /// If it continues an earlier stretch, where that began. A gap row lies at the end of its gap, so
  /// it may come long after the scan has entered the gap.
  std::uint64_t begun_at = UINT64_MAX;
};

[[nodiscard]] inline log_stretch unscanned_of(const subscription& s) {
  return {s.position(), s.match_end(), s.from_ms(), s.splits_run(), s.seeks(), false, false, s.id};
}

/// A record, or with `stream` 0 a time before which there is none.
struct oldest_record {
  std::uint64_t stream = 0;
  std::uint64_t offset = 0;
  std::uint64_t time_ms = 0;
  bool is_estimate = false;
  std::uint64_t gap_before = 0;  ///< offsets that the search has passed above the floor
  bool may_be_removed = false;   ///< the files have missed a round, so it may be an aborted one
};

/// Owner: one read. Errors as in stream_reader::read().
class consumer_search : run_search {
public:
  /// Gets live records of a selected stream, and the run of the first. Runs while applying is
  /// blocked. False: stop before these records.
  using visitor = std::function<bool(const stream_state&, const storage::run&, live_range)>;

  consumer_search(const applied_streams& of, disk_use disk, read_outcome& out, unix_ms now_ms)
      : run_search(disk, out), streams_(of), now_ms_(now_ms) {}

  using run_search::find_first;
  using run_search::without_bucket;
  [[nodiscard]] bool must_be_quick() const { return cached_only_; }
  [[nodiscard]] const applied_streams& streams() const { return streams_; }
  [[nodiscard]] read_outcome& outcome() { return out_; }
  /// The outcome's reply. The first call makes it.
  [[nodiscard]] v1::ConsumerReply& reply();

  /// Calls `look(state)` while applying is blocked.
  auto with_state(auto look) const {
    return streams_.with_state([&](const stream_state& state, const auto&) { return look(state); });
  }
  /// Likewise `look(state, subscription)`. subscription_not_found, or see missing_or_awaited().
  status with_subscription(const subscription_key& key, auto look) {
    return with_state([&](const stream_state& state) -> status {
      const subscription* const s = state.subscriptions().find(key);
      out_.applied_to = state.applied().next_position;
      if (s != nullptr) return look(state, *s);
      if (key.id != 0) return missing_subscription(key);  // it was deleted
      return missing_or_awaited(state, missing_subscription(key), nullptr);
    });
  }

  /// Visits the selected records of the stretch in order, for the work of `runs_max` runs.
  /// Returns the position to go on from. The records of a single stream come as one, and then
  /// `where.end` may rise to the end of the log.
  result<std::uint64_t> scan(const v1::SubscriptionSettings& selection, log_stretch& where,
                             std::size_t runs_max, const visitor& visit);
  /// The first live record of the stream in the offsets [from, end). If it is in the bucket: the
  /// lowest offset and the earliest time that it can have.
  result<std::optional<oldest_record>> first_live(std::uint64_t stream, std::uint64_t from,
                                                  std::uint64_t end);
  result<std::optional<oldest_record>> first_selected(const v1::SubscriptionSettings& selection,
                                                      log_stretch where);
  /// As first_selected(), from a position that a client has chosen. It needs the bucket only if
  /// nothing there can be unread but the rest of a run that the position may be inside.
  result<std::optional<oldest_record>> first_unread(const v1::SubscriptionSettings& selection,
                                                    log_stretch where);
  [[nodiscard]] std::uint64_t age_ms(const std::optional<oldest_record>& record) const;

private:
  /// Where a scan can start: after the packs that are too old, or after all, if the disk shows that
  /// they have no selected record.
  result<std::uint64_t> skip_packs(const v1::SubscriptionSettings& selection,
                                   const table_view& tables, const log_stretch& where);
  /// Visits the selected runs of the step that began at `from`. Returns the position at which the
  /// visitor has stopped, if it has.
  std::optional<std::uint64_t> visit_runs(const stream_state& state,
                                          const v1::SubscriptionSettings& selection,
                                          const log_stretch& where, prefix_scan& rows,
                                          std::uint64_t from, const visitor& visit);
  /// As find_first(), but it passes gap rows and aborted runs, and adds their offsets to `passed`.
  result<record_offset> find_record(stream_view& s, storage::run_floor& from,
                                    std::uint64_t& passed);
  result<std::uint64_t> look_up(std::string_view stream, log_stretch& where, const visitor& visit);

  const applied_streams& streams_;
  const unix_ms now_ms_;
  std::shared_ptr<v1::ConsumerReply> reply_;
  std::uint64_t scanned_ms_ = 0;  // the time of the last run that scan() has passed
};

// Each sets the outcome's reply: work_search.cpp, seek_search.cpp, consumer_lists.cpp and
// kafka_lists.cpp.
status answer_query(consumer_search& search, const work_query& query);
status answer_query(consumer_search& search, const backlog_query& query);
status answer_query(consumer_search& search, const seek_query& query);
status answer_query(consumer_search& search, const subscriptions_query& query);
status answer_query(consumer_search& search, const pending_query& query);
status answer_query(consumer_search& search, const log_cursors_query& query);
status answer_query(consumer_search& search, const stream_cursors_query& query);
status answer_query(consumer_search& search, const topics_query& query);
status answer_query(consumer_search& search, const groups_query& query);
status answer_query(consumer_search& search, const transactions_query& query);

}  // namespace cairn::actors
