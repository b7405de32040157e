#include "apps/metrics/subscription_creators.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/streams/read/stream_reader.hpp"
#include "net/auth/holdings.hpp"

namespace cairn::apps {

v1::SubscriptionHealth::Cases find_unpermitted(const node_metric_sources& from,
                                               const net::gatekeeper& keeper) {
  constexpr int k_unpermitted_named_max = 50;
  std::vector<v1::SubscriptionRow> rows;
  from.streams->with_state([&](const actors::stream_state& state, const auto&) {
    for (const auto& [name, one] : state.subscriptions().all()) {
      if (one->settings().has_webhook() || !one->settings().dead_letter().empty())
        rows.push_back(one->saved());
    }
  });
  v1::SubscriptionHealth::Cases found;
  const auto rules = rows.empty() ? std::nullopt : keeper.whole_policy();
  if (!rules) return found;
  const auto creators = net::judge_creators(*rules, rows);
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (creators[i].lacks.empty()) continue;
    if (found.worst_size() == k_unpermitted_named_max) {
      found.set_more(found.more() + 1);
      continue;
    }
    v1::SubscriptionHealth::Case& one = *found.add_worst();
    one.set_name(rows[i].name());
    one.set_lacks(creators[i].lacks);
    one.set_creator(creators[i].name);
  }
  return found;
}

}  // namespace cairn::apps
