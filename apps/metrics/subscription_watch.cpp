#include "apps/metrics/subscription_watch.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/streams/log_cursor_table.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/streams/read/stream_reader.hpp"
#include "apps/metrics/subscription_creators.hpp"
#include "apps/metrics/transaction_metrics.hpp"
#include "proto/cairn/v1/consumer.pb.h"
#include "storage/base/check.hpp"

#include <algorithm>

namespace cairn::apps {
namespace {

/// After a search, the next waits this many times as long as it took, up to the maximum.
constexpr std::uint64_t k_search_pause_factor = 50;
constexpr std::uint64_t k_search_pause_ns_max = 60'000'000'000;
/// A lag above this share of the retention is a problem. docs/alerts.yml has the same number.
constexpr double k_expiring_share = 0.8;
/// Subscriptions that are named for each kind of problem, and in the events of one search.
constexpr std::size_t k_subscriptions_named_max = 3;

using health_case = v1::SubscriptionHealth::Case;

/// All subscriptions without their lag. Never needs the disk. Applying goes on between the pages.
std::vector<v1::Subscription> describe_all(const node_metric_sources& from) {
  const actors::stream_reader reader(from.streams, from.reader);
  std::vector<v1::Subscription> all;
  subscriptions_query query{.with_lag = false};
  do {
    const actors::read_outcome got = reader.read({query}, true);
    if (got.code != errc::none) break;
    const v1::SubscriptionList& page = got.as<consumers_reply>().consumers->subscriptions();
    all.insert(all.end(), page.subscriptions().begin(), page.subscriptions().end());
    query.page.after = page.next();
  } while (!query.page.after.empty());
  return all;
}

std::vector<health_case> find_expired_cursors(const node_metric_sources& from) {
  const actors::stream_reader reader(from.streams, from.reader);
  std::vector<health_case> expired;
  log_cursors_query query{.with_lag = false};
  do {
    const actors::read_outcome got = reader.read({query}, true);
    if (got.code != errc::none) break;
    const v1::LogCursorList& page = got.as<consumers_reply>().consumers->log_cursors();
    for (const v1::LogCursor& cursor : page.cursors()) {
      if (cursor.has_expired_before()) expired.emplace_back().set_name(cursor.name());
    }
    query.page.after = page.next();
  } while (!query.page.after.empty());
  return expired;
}

bool gaps_slow(const node_metric_sources& from, const v1::Subscription& about) {
  return from.streams->with_state([&](const actors::stream_state& state, const auto&) {
    const actors::subscription* const s = state.subscriptions().find({about.name(), about.id()});
    return s != nullptr && s->is_slowed_by_gaps();
  });
}

double share_of_retention(const health_case& one) {
  if (one.retention_ms() == 0) return 0;
  return static_cast<double>(one.lag_ms()) / static_cast<double>(one.retention_ms());
}

template <class Badness>
void keep_worst(std::vector<health_case> cases, Badness badness,
                v1::SubscriptionHealth::Cases& to) {
  std::ranges::stable_sort(cases, std::greater{}, badness);
  const std::size_t named = std::min(cases.size(), k_subscriptions_named_max);
  for (std::size_t i = 0; i < named; ++i)
    *to.add_worst() = std::move(cases[i]);
  to.set_more(cases.size() - named);
}

}  // namespace

void subscription_watch::start(node_registry& registry, node_metric_sources from,
                               std::shared_ptr<const net::gatekeeper> keeper) {
  CAIRN_CHECK(from_.env == nullptr, "the watch was started twice");
  from_ = std::move(from);
  keeper_ = std::move(keeper);
  registry.add_source([this](metric_families& to) { collect(to); });
  registry.add_source([this](metric_families& to) { groups_.collect(to); });
  registry.add_source(
      [this](metric_families& to) { add_transaction_metrics(transaction_health(from_), to); });
}

void subscription_watch::tick() {
  CAIRN_CHECK(from_.env != nullptr, "the watch was not started");
  transactions->set(transaction_health(from_));
  const std::uint64_t begun_ns = from_.env->monotonic_ns();
  if (begun_ns < due_ns_) return;
  // One more search follows the deletion of the last subscription, to forget it.
  const bool none = from_.streams->with_state([](const actors::stream_state& state, const auto&) {
    return state.subscriptions().all().empty() &&
           (state.applied().first_position == record_offset{} || state.log_cursors().all().empty());
  });
  if (none && health->get()->count() == 0 && health->get()->expired_cursors().worst().empty() &&
      !groups_.needs_search(from_))
    return;
  due_ns_ = UINT64_MAX;
  search_ = std::jthread([this, begun_ns](const std::stop_token& stop) {
    search(stop);
    groups_.search(from_, stop);
    const std::uint64_t ended_ns = from_.env->monotonic_ns();
    due_ns_ =
        ended_ns + std::min(k_search_pause_factor * (ended_ns - begun_ns), k_search_pause_ns_max);
  });
}

std::optional<subscription_watch::lag> subscription_watch::find_lag(
    const v1::Subscription& about) const {
  lag found{.retention_ms = from_.streams->settings().retention_ms};
  from_.streams->with_state([&](const actors::stream_state& state, const auto&) {
    const v1::SubscriptionSettings& of = about.settings();
    const auto* const only =
        state.find(of.has_prefix() ? topic_of_prefix(of.prefix()) : std::string_view(of.stream()));
    if (only != nullptr && state.topics().spared_from(only->id)) found.retention_ms = 0;
  });
  if (about.has_lag_records() && about.lag_records() == 0) return found;
  const read_request request{.what = subscriptions_query{about.name()},
                             .now_ms = from_.admission->log_time_ms.load()};
  const auto got = actors::stream_reader(from_.streams, from_.reader).read(request, false);
  if (got.code != errc::none) return std::nullopt;
  const v1::ConsumerReply& reply = *got.as<consumers_reply>().consumers;
  const v1::Subscription& now = reply.subscriptions().subscriptions(0);
  found.ms = now.lag_ms();
  found.counted = about.lag_records();
  found.records =
      now.has_lag_records() ? std::min(found.counted, now.lag_records()) : found.counted;
  const std::uint64_t own_ms =
      now.has_oldest() ? now.oldest().retention_ms() : reply.retention_ms();
  if (own_ms != 0 && (found.retention_ms == 0 || own_ms < found.retention_ms))
    found.retention_ms = own_ms;
  return found;
}

void subscription_watch::search(const std::stop_token& stop) {
  const subscriptions all = describe_all(from_);
  lags found;
  std::vector<health_case> expiring;
  std::vector<health_case> blocked;
  std::vector<health_case> parked;
  std::vector<health_case> doomed;
  std::vector<health_case> slowed;
  auto doomed_before = std::exchange(doomed_, {});
  for (const v1::Subscription& about : all) {
    if (stop.stop_requested()) return;
    health_case one;
    one.set_name(about.name());
    one.set_parked(about.parked());
    if (const auto behind = find_lag(about)) {
      found.emplace(about.id(), *behind);
      one.set_lag_ms(behind->ms);
      one.set_retention_ms(behind->retention_ms);
    }
    if (share_of_retention(one) > k_expiring_share) expiring.push_back(one);
    if (about.schedule_full()) one.set_scheduled(about.delayed());
    if (about.blocked() || about.schedule_full()) blocked.push_back(one);
    if (about.parked() > 0) parked.push_back(one);
    if (about.expired() > 0 && gaps_slow(from_, about)) slowed.push_back(one);
    if (about.delayed() == 0) continue;
    doomed_jobs& jobs = doomed_[about.id()] = doomed_before[about.id()];
    jobs.update(from_, about.name());
    one.set_doomed(jobs.rows());
    one.set_stream(jobs.stream());
    if (jobs.rows() > 0) doomed.push_back(one);
  }
  v1::SubscriptionHealth summary;
  summary.set_count(all.size());
  keep_worst(std::move(expiring), share_of_retention, *summary.mutable_expiring());
  keep_worst(std::move(blocked), &health_case::lag_ms, *summary.mutable_blocked());
  keep_worst(std::move(parked), &health_case::parked, *summary.mutable_parked());
  keep_worst(std::move(doomed), &health_case::doomed, *summary.mutable_doomed());
  keep_worst(std::move(slowed), &health_case::lag_ms, *summary.mutable_slowed_by_gaps());
  keep_worst(find_expired_cursors(from_), &health_case::lag_ms, *summary.mutable_expired_cursors());
  if (keeper_) *summary.mutable_unpermitted() = find_unpermitted(from_, *keeper_);
  lags_.set(std::move(found));
  health->set(std::move(summary));
  report_blocked(all);
}

// Only the leader reports, so that the events of the cluster show each change once.
void subscription_watch::report_blocked(const subscriptions& all) {
  if (from_.raft->get()->lead.as != raft::role::leader) return reported_.clear();
  const actors::event_source events(from_.events, log_component::log, "subscriptions");
  std::set<std::uint64_t> reported;
  std::size_t told = 0;
  for (const v1::Subscription& about : all) {
    const bool was_blocked = reported_.contains(about.id());
    const bool tell = about.blocked() != was_blocked && told < k_subscriptions_named_max;
    if (tell ? about.blocked() : was_blocked) reported.insert(about.id());
    if (!tell) continue;  // a later search tells the rest
    ++told;
    if (about.blocked()) {
      events.warning(actors::event_kind::subscription)
          .field("state", "blocked")
          .field("subscription", about.name())
          .say("subscription {} {}", about.name(),
               about.schedule_full()
                   ? proto::full_schedule_text(about.delayed())
                   : "has reached the limit of unfinished rows, and takes no further "
                     "streams. Fix its workers, then retry or skip its parked records.");
    } else {
      events.info(actors::event_kind::subscription)
          .field("state", "unblocked")
          .field("subscription", about.name())
          .say("subscription {} is no longer blocked", about.name());
    }
  }
  reported_ = std::move(reported);
}

void subscription_watch::collect(metric_families& to) const {
  using prometheus::MetricType;
  const v1::SubscriptionHealth::Cases cursors = health->get()->expired_cursors();
  add_sample(
      add_family(to, "cairn_log_cursors_expired",
                 "Cursors on the log that are behind the cluster's retention", MetricType::Gauge),
      {}, static_cast<std::uint64_t>(cursors.worst_size()) + cursors.more());
  const subscriptions all = describe_all(from_);
  if (all.empty()) return;
  using about = const v1::Subscription&;
  using value = std::optional<double>;
  const auto each = [&](const char* name, const char* help, MetricType type, auto value_of) {
    auto& family = add_family(to, name, help, type);
    for (about one : all) {
      if (const value known = std::invoke(value_of, one))
        add_sample(family, {{"subscription", one.name()}}, *known);
    }
    if (family.metric.empty()) to.pop_back();
  };
  const auto found = lags_.get();
  each("cairn_subscription_lag_seconds", "Age of the oldest unfinished record", MetricType::Gauge,
       [&](about one) -> value {
         const auto it = found->find(one.id());
         if (it == found->end()) return std::nullopt;
         return static_cast<double>(it->second.ms) / 1e3;
       });
  each("cairn_subscription_retention_seconds", "Age at which the oldest unfinished record expires",
       MetricType::Gauge, [&](about one) -> value {
         const auto it = found->find(one.id());
         if (it == found->end() || it->second.retention_ms == 0) return std::nullopt;
         return static_cast<double>(it->second.retention_ms) / 1e3;
       });
  each("cairn_subscription_lag_records", "Unfinished records", MetricType::Gauge,
       [&](about one) -> value {
         if (!one.has_lag_records()) return std::nullopt;
         const auto it = found->find(one.id());
         const bool is_current = it != found->end() && it->second.counted == one.lag_records();
         return static_cast<double>(is_current ? it->second.records : one.lag_records());
       });
  each("cairn_subscription_blocked", "1 while the limit of rows keeps it from further streams",
       MetricType::Gauge, &v1::Subscription::blocked);
  each("cairn_subscription_schedule_full", "1 while jobs that wait for their time use up its rows",
       MetricType::Gauge, &v1::Subscription::schedule_full);
  each("cairn_subscription_paused", "1 while it is paused", MetricType::Gauge,
       [](about one) { return one.settings().paused(); });

  auto& rows = add_family(to, "cairn_subscription_rows", "Ranges of unfinished records, by state",
                          MetricType::Gauge);
  for (about one : all) {
    for (const auto& [state, count] :
         {std::pair{"leased", one.leased()}, {"delayed", one.delayed()}, {"parked", one.parked()}})
      add_sample(rows, {{"subscription", one.name()}, {"state", state}}, count);
  }
  auto& ended = add_family(to, "cairn_subscription_records_total",
                           "Records finished since the subscription was created, by outcome",
                           MetricType::Counter);
  for (about one : all) {
    for (const auto& [outcome, count] : {std::pair{"done", one.done()},
                                         {"dead", one.dead()},
                                         {"skipped", one.skipped()},
                                         {"expired", one.expired()}})
      add_sample(ended, {{"subscription", one.name()}, {"outcome", outcome}}, count);
  }
}

}  // namespace cairn::apps
