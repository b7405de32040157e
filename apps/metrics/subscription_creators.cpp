#include "apps/metrics/subscription_creators.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/streams/read/stream_reader.hpp"

namespace cairn::apps {
namespace {

/// Empty: nothing. Names no stream, because `observe` is enough to see this.
std::string lacking_permission(const net::caller& who, const v1::SubscriptionSettings& settings) {
  for (const net::action what : {net::action::read, net::action::manage}) {
    if (!(settings.has_prefix() ? who.may_all(what, settings.prefix())
                                : who.may(what, settings.stream())))
      return fmt::format("the permission '{}' for its streams", to_string(what));
  }
  if (settings.dead_letter().empty() || who.may(net::action::append, settings.dead_letter()))
    return {};
  return "the permission 'append' for its dead letters";
}

}  // namespace

v1::SubscriptionHealth::Cases find_unpermitted(const node_metric_sources& from,
                                               const net::gatekeeper& keeper) {
  constexpr int k_unpermitted_named_max = 50;
  std::vector<v1::SubscriptionRow> rows;
  std::set<subject_id> owners;
  from.streams->with_state([&](const actors::stream_state& state, const auto&) {
    for (const auto& [name, one] : state.subscriptions().all()) {
      if (one->settings().has_webhook() || !one->settings().dead_letter().empty())
        owners.insert(rows.emplace_back(one->saved()).owner());
    }
  });
  v1::SubscriptionHealth::Cases found;
  if (rows.empty()) return found;
  const auto creators = keeper.find_subjects(owners);
  for (const v1::SubscriptionRow& row : rows) {
    const auto who = creators.find(row.owner());
    const std::string lacks =
        who == creators.end() ? "all permissions" : lacking_permission(who->second, row.settings());
    if (row.owner() == k_no_subject || lacks.empty()) continue;
    if (found.worst_size() == k_unpermitted_named_max) {
      found.set_more(found.more() + 1);
      continue;
    }
    v1::SubscriptionHealth::Case& one = *found.add_worst();
    one.set_name(row.name());
    one.set_lacks(lacks);
    if (who != creators.end()) one.set_creator(std::string(who->second.subject()));
  }
  return found;
}

}  // namespace cairn::apps
