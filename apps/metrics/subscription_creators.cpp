#include "apps/metrics/subscription_creators.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/streams/read/stream_reader.hpp"
#include "net/text/scan.hpp"

namespace cairn::apps {
namespace {

/// Empty: nothing. Names no stream, because `observe` is enough to see this.
std::string lacking_permission(const net::subject_rights& who,
                               const v1::SubscriptionSettings& settings) {
  for (const net::action what : {net::action::read, net::action::manage}) {
    if (!(settings.has_prefix() ? who.decide_all(what, settings.prefix()).allowed
                                : who.decide(what, settings.stream()).allowed))
      return fmt::format("the permission '{}' for its streams", to_string(what));
  }
  if (settings.dead_letter().empty() ||
      who.decide(net::action::append, settings.dead_letter()).allowed)
    return {};
  return "the permission 'append' for its dead letters";
}

/// A row has only a hash of its creator. If no rule names that subject, its name matters only where
/// it can stand for {subject}.
std::map<subject_id, std::string_view> possible_creators(
    const net::policy& rules, const std::vector<v1::SubscriptionRow>& rows) {
  std::set<std::string_view> names = rules.names();
  for (const v1::SubscriptionRow& row : rows) {
    const v1::SubscriptionSettings& s = row.settings();
    for (std::string_view rest :
         std::array<std::string_view, 3>{s.stream(), s.prefix(), s.dead_letter()}) {
      for (rest = rest.substr(0, rest.find('~')); !rest.empty();)  // without a partition
        names.insert(net::take_until(rest, "/"));
    }
  }
  std::map<subject_id, std::string_view> by_id;
  for (const std::string_view name : names)
    by_id.emplace(net::id_of_subject(name), name);
  return by_id;
}

}  // namespace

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
  const auto creators = possible_creators(*rules, rows);
  for (const v1::SubscriptionRow& row : rows) {
    const auto who = creators.find(row.owner());
    const std::string name(who == creators.end() ? "" : who->second);
    const net::subject_rights rights = rules->rights_of(name);
    const std::string lacks = lacking_permission(rights, row.settings());
    if (row.owner() == k_no_subject || lacks.empty()) continue;
    if (found.worst_size() == k_unpermitted_named_max) {
      found.set_more(found.more() + 1);
      continue;
    }
    v1::SubscriptionHealth::Case& one = *found.add_worst();
    one.set_name(row.name());
    one.set_lacks(name.empty() && !rights.allows_some(net::action::read, {}) ? "all permissions"
                                                                             : lacks);
    one.set_creator(name);
  }
  return found;
}

}  // namespace cairn::apps
