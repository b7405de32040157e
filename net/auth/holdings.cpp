#include "net/auth/holdings.hpp"

#include "net/auth/gatekeeper.hpp"
#include "net/text/scan.hpp"

#include <fmt/format.h>
#include <map>

namespace cairn::net {
namespace {

constexpr std::size_t k_holdings_of_kind_max = 1000;
/// Each member may have thousands of rules, so a larger group shows only its own.
constexpr std::size_t k_members_with_rules_max = 100;

std::string lacking_permission(const subject_rights& who,
                               const v1::SubscriptionSettings& settings) {
  for (const action what : {action::read, action::manage}) {
    if (!(settings.has_prefix() ? who.decide_all(what, settings.prefix()).allowed
                                : who.decide(what, settings.stream()).allowed))
      return fmt::format("the permission '{}' for its streams", to_string(what));
  }
  if (settings.dead_letter().empty() || who.decide(action::append, settings.dead_letter()).allowed)
    return {};
  return "the permission 'append' for its dead letters";
}

template <class Names>
std::map<subject_id, std::string> by_subject_id(const Names& names) {
  std::map<subject_id, std::string> by_id;
  for (const auto& name : names)
    by_id.emplace(id_of_subject(name), name);
  return by_id;
}

/// A row has only a hash of its creator. If no rule names that subject, its name matters only where
/// it can stand for {subject}.
std::set<std::string_view> possible_creators(const policy& rules,
                                             std::span<const v1::SubscriptionRow> rows) {
  std::set<std::string_view> names = rules.names();
  for (const v1::SubscriptionRow& row : rows) {
    const v1::SubscriptionSettings& s = row.settings();
    for (std::string_view rest :
         std::array<std::string_view, 3>{s.stream(), s.prefix(), s.dead_letter()}) {
      for (rest = rest.substr(0, rest.find('~')); !rest.empty();)  // without a partition
        names.insert(take_until(rest, "/"));
    }
  }
  return names;
}

/// Leaves out those with a deny of the same pattern, or of all streams.
void add_grants(const subject_rights& rights, std::set<const policy_rule*>& to) {
  const std::vector<const policy_rule*> all = rights.rules();
  std::set<std::pair<action, std::string_view>> denied;
  for (const policy_rule* const rule : all) {
    if (rule->deny) denied.emplace(rule->what, rule->object);
  }
  for (const policy_rule* const rule : all) {
    if (!denied.contains({rule->what, rule->object}) && !denied.contains({rule->what, "**"}))
      to.insert(rule);
  }
}

}  // namespace

std::vector<creator_verdict> judge_creators(const policy& rules,
                                            std::span<const v1::SubscriptionRow> rows) {
  auto creators = by_subject_id(possible_creators(rules, rows));
  std::vector<creator_verdict> verdicts;
  for (const v1::SubscriptionRow& row : rows) {
    creator_verdict& one = verdicts.emplace_back(creator_verdict{creators[row.owner()], {}});
    if (row.owner() == k_no_subject) continue;
    const subject_rights rights = rules.rights_of(one.name);
    one.lacks = lacking_permission(rights, row.settings());
    if (!one.lacks.empty() && one.name.empty() && !rights.allows_some(action::read, {}))
      one.lacks = "all permissions";
  }
  return verdicts;
}

holdings find_holdings(const std::set<std::string>& names, const policy& file, const policy& rules,
                       const access_store& store, std::int64_t now_ms) {
  holdings all;
  std::map<std::string_view, std::size_t> counts;
  const auto add = [&](holding one) {
    if (++counts[one.kind] > k_holdings_of_kind_max) return void(++all.omitted);
    all.found.push_back(std::move(one));
  };
  const std::set<std::string> subjects = rules.with_members(names);
  const bool is_everyone = subjects.contains(std::string(k_every_subject));
  for (const std::string_view name : file.names()) {
    const std::string subject(name);
    if ((is_everyone || subjects.contains(subject)) && file.rights_of(subject).is_owner())
      add({"file_owner", subject, subject});
  }
  std::set<const policy_rule*> grants;
  for (const std::string& name : subjects.size() <= k_members_with_rules_max ? subjects : names)
    add_grants(rules.rights_of(name), grants);
  for (const policy_rule* const rule : grants)
    add({rule->in_file() ? "file_rule" : "rule", rule->name, rule->text()});
  for (const v1::IssuedToken& one : store.list_tokens({}, {}, proto::k_issued_tokens_max)) {
    if (one.expires_ms() <= now_ms || rules.is_revoked(one.id())) continue;
    if (subjects.contains(one.subject())) {
      add({"token", one.subject(), one.id()});
    } else if (subjects.contains(one.created_by())) {
      add({"token_for_other", one.subject(), one.id()});
    }
  }
  const auto ids = by_subject_id(subjects);
  const created_rows rows = store.rows_created_by([&](subject_id who, bool is_subscription) {
    return ids.contains(who) || (is_everyone && is_subscription);
  });
  const auto verdicts = judge_creators(rules, rows.subscriptions);
  for (std::size_t i = 0; i < verdicts.size(); ++i) {
    const v1::SubscriptionRow& row = rows.subscriptions[i];
    add({row.settings().has_webhook() ? "webhook" : "subscription",
         ids.contains(row.owner()) ? ids.at(row.owner()) : verdicts[i].name, row.name(),
         verdicts[i].lacks});
  }
  for (const created_rows::other& one : rows.others)
    add({one.kind, ids.at(one.creator), one.name});
  return all;
}

}  // namespace cairn::net
