#include "apps/metrics/group_metrics.hpp"

#include "actors/state/kafka/group_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/streams/read/stream_reader.hpp"

#include <algorithm>

namespace cairn::apps {

bool group_metrics::needs_search(const node_metric_sources& from) const {
  return !found_.get()->shown.empty() ||
         from.streams->with_state([](const actors::stream_state& state, const auto&) {
           return !state.groups().all().empty();
         });
}

group_metrics::findings group_metrics::list(const node_metric_sources& from,
                                            const std::stop_token& stop) {
  const actors::stream_reader reader(from.streams, from.reader);
  findings all;
  groups_query query{.wanted = groups_query::depth::names, .page = {.limit = k_groups_max}};
  do {
    const actors::read_outcome got = reader.read({query}, false);
    if (got.code != errc::none) return {};
    for (const v1::StoredGroup& one : got.as<groups_reply>().kafka_groups->groups()) {
      ++(one.member_count() > 0 ? all.stable : all.empty);
      all.shown.push_back({one.id(), one.member_count(), one.used_ms()});
    }
    std::ranges::stable_sort(all.shown, std::greater{}, [](const group& one) {
      return std::pair(one.members > 0, one.used_ms);
    });
    all.shown.resize(std::min(all.shown.size(), k_groups_max));
    query.page.after = got.as<groups_reply>().kafka_groups->next();
  } while (!query.page.after.empty() && !stop.stop_requested());
  return all;
}

std::optional<group_metrics::lag> group_metrics::find_lag(const node_metric_sources& from,
                                                          const std::string& id) {
  groups_query query{.id = id, .with_texts = false};
  query.with_uncommitted = true;
  const read_request request{.what = std::move(query),
                             .now_ms = from.admission->log_time_ms.load()};
  const auto got = actors::stream_reader(from.streams, from.reader).read(request, false);
  if (got.code != errc::none) return std::nullopt;
  lag sum;
  for (const auto& one : got.as<groups_reply>().kafka_groups->groups(0).offsets()) {
    sum.records += one.lag_records();
    sum.ms = std::max(sum.ms, one.lag_ms());
  }
  for (const auto& one : got.as<groups_reply>().kafka_groups->groups(0).uncommitted())
    sum.uncommitted += one.lag_records();
  return sum;
}

void group_metrics::search(const node_metric_sources& from, const std::stop_token& stop) {
  findings all = list(from, stop);
  for (group& one : all.shown) {
    if (stop.stop_requested()) return;
    one.behind = find_lag(from, one.id);
  }
  found_.set(std::move(all));
}

void group_metrics::collect(metric_families& to) const {
  const auto all = found_.get();
  if (all->shown.empty()) return;
  constexpr auto k_gauge = prometheus::MetricType::Gauge;
  auto& count = add_family(to, "cairn_kafka_groups", "Consumer groups, by state", k_gauge);
  add_sample(count, {{"state", "stable"}}, all->stable);
  add_sample(count, {{"state", "empty"}}, all->empty);
  const auto each = [&](const char* name, const char* help, bool is_lag, auto value_of) {
    auto& family = add_family(to, name, help, k_gauge);
    // An id is any bytes, but a label must be UTF-8.
    for (const group& one : all->shown) {
      if (one.behind || !is_lag)
        add_sample(family, {{"group", proto::cursor_of_group(one.id)}}, value_of(one));
    }
    if (family.metric.empty()) to.pop_back();
  };
  each("cairn_kafka_group_members", "Members after the latest rebalance", false,
       [](const group& one) { return one.members; });
  each("cairn_kafka_group_lag_records", "Records after the committed offsets", true,
       [](const group& one) { return one.behind.value_or(lag{}).records; });
  each("cairn_kafka_group_uncommitted_records", "Records in partitions without a committed offset",
       true, [](const group& one) { return one.behind.value_or(lag{}).uncommitted; });
  each("cairn_kafka_group_lag_seconds", "Age of the oldest record after a committed offset", true,
       [](const group& one) { return static_cast<double>(one.behind.value_or(lag{}).ms) / 1e3; });
}

}  // namespace cairn::apps
