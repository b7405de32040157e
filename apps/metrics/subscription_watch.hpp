// Watches the subscriptions for operators: their metrics, the input of `explain`, and an event when
// one is blocked. Finding a lag may need the disk, so a background search does it, and scrapes and
// questions read its latest result. The same search serves the metrics of consumer groups.
// Transactions need no search.
#pragma once

#include "apps/metrics/doomed_jobs.hpp"
#include "apps/metrics/group_metrics.hpp"
#include "apps/metrics/node_metrics.hpp"
#include "net/auth/gatekeeper.hpp"
#include "proto/cairn/v1/subscription.pb.h"
#include "storage/base/latest.hpp"

#include <atomic>
#include <set>
#include <thread>

namespace cairn::apps {

/// Owner: one thread. Must outlive the last scrape. Its destructor waits for a running search.
class subscription_watch {
public:
  /// The result of the latest search. Thread-safe.
  const std::shared_ptr<latest<v1::SubscriptionHealth>> health =
      std::make_shared<latest<v1::SubscriptionHealth>>();
  /// As of the latest tick. Thread-safe.
  const std::shared_ptr<latest<v1::TransactionHealth>> transactions =
      std::make_shared<latest<v1::TransactionHealth>>();

  /// Registers the metrics. Call it once, when the log is open. `keeper` may be null.
  void start(node_registry& registry, node_metric_sources from,
             std::shared_ptr<const net::gatekeeper> keeper);
  /// Starts a search if one is due. Never waits for the disk. Call it about once a second.
  /// @pre start() was called.
  void tick();

private:
  struct lag {
    std::uint64_t ms = 0;
    std::uint64_t retention_ms = 0;  ///< 0: none
    std::uint64_t counted = 0;       ///< the records that the state took for unfinished
    std::uint64_t records = 0;       ///< fewer, if the search has found the others removed
  };
  /// By the id of the subscription. One whose search has failed is missing.
  using lags = std::map<std::uint64_t, lag>;
  using subscriptions = std::vector<v1::Subscription>;

  void collect(metric_families& to) const;
  void search(const std::stop_token& stop);
  [[nodiscard]] std::optional<lag> find_lag(const v1::Subscription& about) const;
  void report_blocked(const subscriptions& all);

  node_metric_sources from_;
  std::shared_ptr<const net::gatekeeper> keeper_;
  latest<lags> lags_;
  group_metrics groups_;
  std::atomic<std::uint64_t> due_ns_ = 0;        // of the next search; the maximum while one runs
  std::set<std::uint64_t> reported_;             // as blocked. Owner: the search
  std::map<std::uint64_t, doomed_jobs> doomed_;  // by id. Owner: the search
  std::jthread search_;                          // last, so that it ends first
};

}  // namespace cairn::apps
