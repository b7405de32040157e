// Sentences about subscriptions that need attention.
#include "net/explain/explain.hpp"
#include "net/explain/human.hpp"
#include "proto/subscriptions.hpp"

#include <fmt/format.h>

namespace cairn::console {
namespace {

void explain_cursors(const v1::SubscriptionHealth::Cases& expired, std::vector<finding>& into) {
  for (const auto& one : expired.worst()) {
    into.push_back({k_topic_subscriptions, weight::note,
                    fmt::format("The cursor {} on the log is behind the cluster's retention, so "
                                "records may have expired unread.",
                                one.name()),
                    "Rebuild what its reader derives from the log, or delete the cursor."});
  }
  if (expired.more() == 0) return;
  into.push_back({k_topic_subscriptions, weight::note,
                  fmt::format("The same is true of {}.", count_of(expired.more(), "other cursor")),
                  "See 'cairn streams cursors --all'."});
}

finding advice_on_gaps(const std::string& name) {
  return {k_topic_subscriptions, weight::note,
          fmt::format("Gaps slow subscription {}: without span_gaps, a lease ends at each record "
                      "that compaction or an abort has removed.",
                      name),
          fmt::format("If its workers do not rely on consecutive offsets, run 'cairn subscriptions "
                      "set {} --span-gaps'.",
                      name)};
}

}  // namespace

void explain_subscriptions(const situation& seen, std::vector<finding>& into) {
  // The copy of a follower may be old, and then shows a lag that does not exist.
  const node_view* const leader = leader_in(seen);
  if (leader == nullptr) return;
  const v1::SubscriptionHealth& health = leader->facts.subscriptions();
  const auto add_rest = [&](const v1::SubscriptionHealth::Cases& cases, weight how) {
    if (cases.more() == 0) return;
    into.push_back(
        {k_topic_subscriptions, how,
         fmt::format("The same is true of {}.", count_of(cases.more(), "other subscription")),
         "See 'cairn subscriptions list'."});
  };
  for (const auto& one : health.expiring().worst()) {
    into.push_back(
        {k_topic_subscriptions, weight::bad,
         fmt::format("Subscription {} may lose records: it is {} behind, and they expire after {}.",
                     one.name(), duration_text(one.lag_ms()), duration_text(one.retention_ms())),
         "Start or add workers, retry its parked records, or raise the retention."});
  }
  add_rest(health.expiring(), weight::bad);
  for (const auto& one : health.doomed().worst()) {
    into.push_back({k_topic_subscriptions, weight::bad,
                    fmt::format("Subscription {} has {} that retention would remove before the due "
                                "time, for example in the stream {}.",
                                one.name(), count_of(one.doomed(), "delayed job"), one.stream()),
                    "Raise retention_ms or expire_ms of the stream, or the cluster's retention."});
  }
  add_rest(health.doomed(), weight::bad);
  for (const auto& one : health.blocked().worst()) {
    if (one.scheduled() > 0) {
      into.push_back({k_topic_subscriptions, weight::bad,
                      fmt::format("Subscription {} {}", one.name(),
                                  proto::full_schedule_text(one.scheduled())),
                      proto::k_full_schedule_advice});
      continue;
    }
    into.push_back({k_topic_subscriptions, weight::bad,
                    fmt::format("Subscription {} has reached the limit of unfinished rows, and "
                                "takes no further streams.",
                                one.name()),
                    "Fix its workers, then retry or skip its parked records."});
  }
  add_rest(health.blocked(), weight::bad);
  for (const auto& one : health.unpermitted().worst()) {
    into.push_back(
        {k_topic_subscriptions, weight::note,
         fmt::format("Subscription {} still has its webhook or dead letters, although its "
                     "creator{} lacks {}.",
                     one.name(), one.creator().empty() ? "" : " " + one.creator(), one.lacks()),
         "Delete the subscription, remove these settings, or grant the permission."});
  }
  add_rest(health.unpermitted(), weight::note);
  for (const auto& one : health.parked().worst()) {
    into.push_back({k_topic_subscriptions, weight::note,
                    fmt::format("Subscription {} has given up on {}.", one.name(),
                                count_of(one.parked(), "parked record")),
                    "See the errors on the Consumers page of the browser console, then retry or "
                    "skip them."});
  }
  add_rest(health.parked(), weight::note);
  for (const auto& one : health.slowed_by_gaps().worst())
    into.push_back(advice_on_gaps(one.name()));
  add_rest(health.slowed_by_gaps(), weight::note);
  explain_cursors(health.expired_cursors(), into);
}

}  // namespace cairn::console
