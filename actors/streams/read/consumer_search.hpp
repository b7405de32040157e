// Answers the queries of storage/base/consumer_queries.hpp and topic.hpp. Reads run tables, but
// never records. Private to this folder.
#pragma once

#include "actors/state/subscription_table.hpp"
#include "actors/streams/read/run_search.hpp"
#include "proto/topics.hpp"

namespace cairn::actors {

/// One read. Errors as in stream_reader::read().
class consumer_search : run_search {
public:
  consumer_search(const applied_streams& streams, disk_use disk, read_outcome& out)
      : run_search(disk, out), streams_(streams) {}

  /// Nothing: the request is of another kind.
  [[nodiscard]] std::optional<status> answer(const read_request& request);

private:
  /// The live records of a run of a selected stream.
  struct found_records {
    const stream_state& state;
    const stream_state::stream& stream;
    std::uint64_t offset = 0;
    std::uint64_t count = 0;
    std::uint64_t position = 0;  ///< of the run
    std::uint64_t time_ms = 0;
    std::uint64_t last_byte = 0;  ///< of the run, counted in its stream
  };
  /// Runs while applying is blocked. False: stop before these records.
  using visitor = std::function<bool(const found_records&)>;
  /// The positions [from, end), which must be applied.
  struct stretch {
    std::uint64_t from = 0;
    std::uint64_t end = 0;
    std::uint64_t from_ms = 0;  ///< without older records
    bool splits_run = false;    ///< `from` may be inside a run
    std::uint64_t seeks = 0;    ///< of the subscription that it is for
  };
  /// A record, or with `stream` 0 a time before which there is none.
  struct oldest_record {
    std::uint64_t stream = 0;
    std::uint64_t offset = 0;
    std::uint64_t time_ms = 0;
    bool is_estimate = false;
  };
  /// Selected streams that may have live records from some position on. That is in their floor.
  struct later_streams {
    std::vector<stream_view> views;
    bool complete = true;  ///< false: there are too many to look at
  };

  [[nodiscard]] static stretch unscanned_of(const subscription& s) {
    return {s.position(), s.match_end(), s.from_ms(), s.splits_run(), s.seeks()};
  }

  // consumer_search.cpp
  [[nodiscard]] later_streams streams_from(const v1::SubscriptionSettings& selection,
                                           std::uint64_t position) const;
  /// Where a scan can start: after the packs that are too old, or after all, if the disk shows that
  /// they have no selected record.
  result<std::uint64_t> skip_packs(const v1::SubscriptionSettings& selection,
                                   const table_view& tables, const stretch& where);
  /// Visits the selected records of the stretch in order, or those in its first `runs_max` runs.
  /// Returns the position to go on from. The records of a single stream come as one, and then
  /// `where.end` may rise to the end of the log.
  result<std::uint64_t> scan(const v1::SubscriptionSettings& selection, stretch& where,
                             std::size_t runs_max, const visitor& visit);
  result<std::uint64_t> look_up(const std::string& stream, stretch& where, const visitor& visit);
  /// Calls `look(state, subscription)` while applying is blocked. subscription_not_found.
  template <class Look>
  status with_subscription(const subscription_key& key, Look look);
  status find_work(const work_query& query);
  status find_on_disk(const work_query& query, v1::ConsumerReply::Work& work);
  status find_advance(const subscription_key& key, const v1::SubscriptionSettings& settings,
                      stretch where, v1::ConsumerReply::Work& work);
  status count_backlog(const backlog_query& query);

  // consumer_lists.cpp
  status list_subscriptions(const subscriptions_query& query);
  status find_lag(v1::Subscription& about);
  /// The first live record of the stream in the offsets [from, end). If it is in the bucket: the
  /// lowest offset and the earliest time that it can have.
  result<std::optional<oldest_record>> first_live(std::uint64_t stream, std::uint64_t from,
                                                  std::uint64_t end);
  result<std::optional<oldest_record>> first_selected(const v1::SubscriptionSettings& selection,
                                                      stretch where);
  [[nodiscard]] std::uint64_t age_ms(const std::optional<oldest_record>& record) const;
  status list_pending(const pending_query& query);
  status list_log_cursors(const log_cursors_query& query);
  status list_stream_cursors(const stream_cursors_query& query);

  // kafka_lists.cpp
  status list_topics(const topics_query& query);
  status list_groups(const groups_query& query);
  status add_groups(const groups_query& query);
  status add_offsets(const groups_query& query, v1::StoredGroup& about);

  const applied_streams& streams_;
  v1::ConsumerReply reply_;
  std::uint64_t now_ms_ = 0;
  std::uint64_t scanned_ms_ = 0;  // the time of the last run that scan() has passed
};

template <class Look>
status consumer_search::with_subscription(const subscription_key& key, Look look) {
  return streams_.with_state([&](const stream_state& state, const auto&) -> status {
    const subscription* const s = state.subscriptions().find(key);
    out_.applied_to = state.applied().next_position;
    if (s == nullptr) return missing_subscription(key);
    return look(state, *s);
  });
}

}  // namespace cairn::actors
