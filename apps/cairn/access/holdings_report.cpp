#include "apps/cairn/access/holdings_report.hpp"

#include "apps/cairn/access/access_commands.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/visible_text.hpp"
#include "net/auth/issued_token.hpp"

#include <set>

namespace cairn::cli {
namespace {

using holding_list = std::vector<boost::json::object>;

struct holding_kind {
  std::string_view name;
  std::string_view title;
  std::string_view advice;
  bool is_warning = false;  ///< shown even with --quiet
};

constexpr std::array<holding_kind, 11> k_holding_kinds{{
    {"file_owner", "Owners in the policy file, whom the cluster's rules cannot restrict",
     "Remove them from the policy file of every node.", true},
    {"webhook", "Webhooks, which keep sending unless they are paused",
     "Stop each with 'cairn subscriptions pause NAME', or 'cairn subscriptions delete NAME'.",
     true},
    {"subscription", "Subscriptions, which keep their lag and dead letters",
     "Delete each with 'cairn subscriptions delete NAME'."},
    {"token", "Valid tokens", "Revoke each with 'cairn tokens revoke ID'."},
    {"token_for_other", "Valid tokens that it has issued to other subjects",
     "Check them in 'cairn tokens list', and revoke those that it may have kept."},
    {"rule", "Rules that still give permissions",
     "Remove each with 'cairn auth revoke', or override it with 'cairn auth deny'."},
    {"file_rule", "Rules of the policy file that still give permissions",
     "Remove each from the file of every node, or override it with 'cairn auth deny'."},
    {"transaction", "Open Kafka transactions, which hold up readers until they time out",
     "End each with 'cairn transactions abort ID'."},
    {"group", "Kafka groups, whose lag raises alerts",
     "Delete each with 'kafka-consumer-groups.sh --delete --group ID'."},
    {"log_cursor", "Cursors on the log", "Delete each with DELETE /v1/log/cursors/NAME."},
    {"quota", "Quotas",
     "See what is stored with 'cairn usage PREFIX'. After deleting it: 'cairn quotas reset "
     "PREFIX'."},
}};

constexpr std::string_view k_not_listed =
    "Not listed: streams with their cursors and defaults, other quotas ('cairn quotas'), and\n"
    "webhooks that others have created or restored ('cairn subscriptions list').\n"
    "Client certificates and JWTs stay valid until they expire, so never give a subject's name to\n"
    "somebody else. Open connections obey a change within a second, and leases run out.\n";

/// `names` has commas between them, and is escaped.
result<json_answer> get_holdings(command_session& session, const std::string& names) {
  return session.api(read_mode::leader_if_any).get("/v1/holdings?subjects=" + names);
}

/// Quotas belong to no subject, so this adds those within the prefixes that `rules` append to.
void add_quotas(command_session& session, std::span<const net::policy_rule> rules,
                holding_list& to) {
  std::set<std::string> starts;
  for (const net::policy_rule& rule : rules) {
    if (rule.what == net::action::append && rule.object.ends_with("**"))
      starts.insert(rule.object.substr(0, rule.object.find('*')));
  }
  starts.erase("");
  if (starts.empty()) return;
  const auto listed = session.api().quotas();
  if (!listed) return;
  for (const listed_quota& quota : listed->quotas) {
    const std::string& prefix = quota.prefix;
    if (!prefix.empty() && std::ranges::any_of(starts, [&](const std::string& start) {
          return prefix.starts_with(start) || prefix == start.substr(0, start.size() - 1);
        }))
      to.push_back({{"kind", "quota"}, {"name", prefix}});
  }
}

/// With the quotas of its rules.
holding_list all_holdings_in(command_session& session, const json_answer& answer) {
  holding_list all = objects_in(answer.fields, "holdings");
  std::vector<net::policy_rule> rules;
  for (const auto& one : all) {
    if (!net::text_of(one, "kind").ends_with("rule")) continue;
    if (const auto rule = net::read_spelled_rule(net::text_of(one, "name"))) rules.push_back(*rule);
  }
  add_quotas(session, rules, all);
  return all;
}

/// Shows up to `limit` of each kind. Empty if there is nothing to show.
std::string holdings_text(const holding_list& all, std::size_t limit, bool only_warnings) {
  std::string text;
  for (const holding_kind& kind : k_holding_kinds) {
    std::size_t count = 0;
    for (const auto& one : all) {
      if (net::text_of(one, "kind") != kind.name || (only_warnings && !kind.is_warning)) continue;
      if (++count == 1) text += fmt::format("{}:\n", kind.title);
      if (count > limit) continue;
      const std::string name = net::text_of(one, "name");
      const std::string subject = net::text_of(one, "subject");
      const bool is_plain = subject.empty() || subject == name || kind.name.ends_with("rule");
      text += fmt::format("    {}{}\n", name, is_plain ? "" : " (" + subject + ')');
    }
    if (count > limit)
      text += fmt::format("    and {} more; see 'cairn auth show SUBJECT'\n", count - limit);
    if (count > 0) text += fmt::format("  {}\n", kind.advice);
  }
  return text;
}

void print_report(const holding_list& all, command_session& session) {
  constexpr std::size_t k_reported_max = 20;
  const std::string text = holdings_text(all, k_reported_max, session.options.quiet);
  if (text.empty()) return;
  print_warning("the following stay active after this change. Remove what is not needed.");
  print_visibly(stderr, text + std::string(session.options.quiet ? "" : k_not_listed));
}

void warn_of_no_report(const error& why) {
  print_warning(
      "the change is made, but what outlives it cannot be listed: {}. Webhooks keep "
      "sending: check 'cairn subscriptions list' and 'cairn tokens list'",
      why.detail);
}

status show_holdings(const std::string& subject, command_session& session) {
  if (subject != net::k_every_subject &&
      (!net::is_subject_name(subject) || net::has_secret(subject))) {
    return session.usage("SUBJECT: expected the name of a subject or group, or '*'");
  }
  const auto body = get_holdings(session, net::url_escaped(subject));
  if (!body) return body.error();
  if (session.options.json) {
    print_visibly(stdout, body->json);
    return {};
  }
  const std::string text = holdings_text(all_holdings_in(session, *body), SIZE_MAX, false);
  print_visibly(stdout, (text.empty() ? "Nothing found.\n" : text) + std::string(k_not_listed));
  if (const auto omitted = net::number_of(body->fields, "omitted"); omitted > 0U)
    print_warning("{} more are not shown; remove these, and run it again", *omitted);
  return {};
}

}  // namespace

void report_after_rules(std::span<const net::policy_rule> restricting, command_session& session) {
  constexpr std::size_t k_query_bytes_max = 4000;
  std::set<std::string> subjects;
  for (const net::policy_rule& rule : restricting)
    subjects.insert(net::url_escaped(rule.name));
  if (subjects.empty()) return;
  std::string names = fmt::format("{}", fmt::join(subjects, ","));
  if (names.size() > k_query_bytes_max) {
    print_warning(
        "{} subjects lose permissions, which is too many to list all that "
        "they keep; see 'cairn auth show SUBJECT'",
        subjects.size());
    names = net::url_escaped(net::k_every_subject);
  }
  const auto body = get_holdings(session, names);
  if (!body) return warn_of_no_report(body.error());
  holding_list all = objects_in(body->fields, "holdings");
  // A subscription that its creator could still create has nothing to do with this change.
  std::erase_if(all, [](const auto& one) {
    const std::string kind = net::text_of(one, "kind");
    return (kind == "webhook" || kind == "subscription") && !one.contains("lacks");
  });
  add_quotas(session, restricting, all);
  print_report(all, session);
}

void report_after_token(const std::string& subject, command_session& session) {
  const auto body =
      get_holdings(session, net::url_escaped(subject.empty() ? net::k_every_subject : subject));
  if (!body) return warn_of_no_report(body.error());
  if (!subject.empty()) return print_report(all_holdings_in(session, *body), session);
  holding_list all = objects_in(body->fields, "holdings");
  std::erase_if(all, [](const auto& one) { return net::text_of(one, "kind") != "webhook"; });
  if (session.options.quiet && all.empty()) return;
  print_error(fmt::format(
      "note: the id does not tell the token's subject; 'cairn auth show SUBJECT' lists what that "
      "keeps{}",
      all.empty() ? "" : ". The webhooks below are those of all subjects"));
  print_report(all, session);
}

void add_show_command(CLI::App& auth, command_session& session) {
  const auto subject = std::make_shared<std::string>();
  auto* const show = auth.add_subcommand("show", "List a subject's rules, tokens and consumers");
  show->add_option("SUBJECT", *subject, "A subject, or a group with its members")->required();
  add_output_option(*show, session, "text");
  show->footer(
      "Use it when a team leaves or a token leaks: these things outlive a revocation.\n\n"
      "Example:\n  cairn auth show ci\n");
  show->callback(session.callback(show_holdings, subject));
}

}  // namespace cairn::cli
