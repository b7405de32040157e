// `cairn auth grant`, `deny`, `revoke`, `list` and `apply`.
#include "apps/cairn/access/access_commands.hpp"
#include "apps/cairn/access/holdings_report.hpp"
#include "apps/session/json_fields.hpp"
#include "net/auth/policy.hpp"
#include "net/text/scan.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

#include <boost/json/serialize.hpp>
#include <fstream>
#include <iostream>
#include <ranges>

namespace cairn::cli {
namespace {

using rule_list = std::vector<std::string>;

/// Of the lines of a difference, and of the warnings of one kind.
constexpr std::size_t k_shown_max = 20;

struct rule_options {
  std::string subject;
  std::string actions;
  std::optional<std::string> streams;
  std::string file;
  bool drops_revocations = false;
};

struct rule_patch {
  rule_list add{};
  rule_list remove{};
  std::optional<std::uint64_t> expected{};
  rule_list file{};  ///< all rules of the file that it comes from
};

bool is_revocation(const std::string& rule) {
  return rule.starts_with("r, ");
}

std::string difference_text(const rule_patch& patch) {
  std::string text;
  for (const auto& [sign, rules] : {std::pair('-', &patch.remove), std::pair('+', &patch.add)}) {
    for (const std::string& rule : std::span(*rules).first(std::min(rules->size(), k_shown_max)))
      text += fmt::format("{} {}\n", sign, rule);
    if (rules->size() > k_shown_max)
      text += fmt::format("{} and {} more\n", sign, rules->size() - k_shown_max);
  }
  return text;
}

/// Leaves out what this program cannot read.
std::vector<net::policy_rule> read_rules(const rule_list& texts) {
  std::vector<net::policy_rule> rules;
  for (const std::string& text : texts) {
    if (auto rule = net::read_spelled_rule(text)) rules.push_back(*std::move(rule));
  }
  return rules;
}

void warn_of_each(const std::set<std::string>& warnings) {
  for (const std::string& one : warnings | std::views::take(k_shown_max))
    print_warning("{}", one);
  if (warnings.size() > k_shown_max)
    print_warning("and {} more like these", warnings.size() - k_shown_max);
}

/// Such a rule matches one stream, so a deny would silently allow the rest.
void warn_of_patterns(const rule_list& texts) {
  std::set<std::string> warnings;
  for (const net::policy_rule& rule : read_rules(texts)) {
    if (rule.kind == net::rule_kind::permission && rule.object.ends_with('.'))
      warnings.insert(fmt::format("'{0}' is not a prefix; did you mean '{0}**'?", rule.object));
  }
  warn_of_each(warnings);
}

/// The subjects and groups to which one of these denies applies, by these memberships.
std::set<std::string> denied_names(const rule_list& texts) {
  std::set<std::string> names;
  for (const net::policy_rule& rule : read_rules(texts)) {
    if (rule.deny) names.insert(rule.name);
  }
  const auto all = net::policy::parse("")->with_cluster(texts);
  return all ? all->with_members(names) : names;
}

/// `before`: all rules of the cluster.
void warn_of_lost_denies(const rule_patch& patch, const rule_list& before) {
  const std::set<std::string> denied = denied_names(before);
  std::set<std::string> warnings;
  for (const net::policy_rule& rule : read_rules(patch.remove)) {
    const bool leaves = rule.kind == net::rule_kind::membership && denied.contains(rule.object);
    if (!rule.deny && !leaves) continue;
    warnings.insert(fmt::format("removing '{}' may give access{}", rule.text(),
                                leaves ? ", because the group has a deny" : ""));
  }
  warn_of_each(warnings);
}

std::vector<net::policy_rule> restricting_rules(const rule_patch& patch) {
  const std::set<std::string> denied = denied_names(patch.file);
  std::vector<net::policy_rule> found;
  for (const net::policy_rule& rule : read_rules(patch.remove)) {
    if (rule.kind != net::rule_kind::revocation && !rule.deny) found.push_back(rule);
  }
  for (const net::policy_rule& rule : read_rules(patch.add)) {
    if (rule.deny || (rule.kind == net::rule_kind::membership && denied.contains(rule.object)))
      found.push_back(rule);
  }
  return found;
}

/// `shown` is printed if something has changed.
status send_patch(const rule_patch& patch, std::string_view shown, command_session& session) {
  boost::json::object body;
  body["add"] = boost::json::array(patch.add.begin(), patch.add.end());
  body["remove"] = boost::json::array(patch.remove.begin(), patch.remove.end());
  if (patch.expected) body["expected"] = *patch.expected;
  const auto sent = session.api().change_rules(body);
  if (!sent) {
    status failed = session.report(sent.error());
    if (session.refusal() == 412)
      fmt::print(stderr, "  Somebody has just changed the rules. See 'cairn auth list' first.\n");
    return failed;
  }
  const auto answer = net::answer_object(*sent);
  const auto number = [&](const char* name) { return net::number_of(answer, name).value_or(0); };
  session.tell(*sent, fmt::format("{}Revision {}: {} added, {} removed.\n",
                                  number("added") + number("removed") > 0 ? shown : "",
                                  number("revision"), number("added"), number("removed")));
  warn_of_members_behind(answer);
  report_after_rules(restricting_rules(patch), session);
  // As 'cairn tokens revoke --jwt' does.
  if (std::ranges::any_of(patch.add, is_revocation)) report_after_token({}, session);
  return {};
}

/// One for each action. Without STREAMS, the pattern is `**`.
result<std::vector<net::policy_rule>> rules_named_by(const rule_options& options, bool deny) {
  std::vector<net::policy_rule> rules;
  std::string_view words = options.actions;
  do {
    // As cells first, so that a comma in an argument cannot become a further field.
    const auto rule = net::parse_rule(
        rule_list{"p", options.subject, options.streams.value_or("**"),
                  std::string(trimmed(net::take_until(words, ","))), deny ? "deny" : "allow"});
    const auto text = rule ? net::spell_rule(rule->text()) : rule.error();
    if (!text) return text.error();
    if (std::ranges::count(rules, rule->what, &net::policy_rule::what) == 0) rules.push_back(*rule);
  } while (!words.empty());
  return rules;
}

status add_rules(const rule_options& options, command_session& session, bool deny) {
  const auto rules = rules_named_by(options, deny);
  if (!rules) return session.usage(rules.error().detail);
  rule_patch patch;
  for (const net::policy_rule& rule : *rules) {
    if (!options.streams && net::is_about_streams(rule.what)) {
      return session.usage(
          fmt::format("the action '{}' needs STREAMS, such as 'orders/**', or '**' for all",
                      to_string(rule.what)));
    }
    patch.add.push_back(rule.text());
  }
  warn_of_patterns(patch.add);
  return send_patch(patch, difference_text(patch), session);
}

/// A deny goes only if nothing else can be meant: that gives access instead of taking it.
rule_list rules_to_revoke(const rule_list& all, const net::policy_rule& named, bool has_pattern) {
  rule_list grants;
  rule_list denies;
  for (const std::string& text : all) {
    const auto rule = net::read_spelled_rule(text);
    if (rule && rule->kind == named.kind && rule->name == named.name && rule->what == named.what &&
        (!has_pattern || rule->object == named.object))
      (rule->deny ? denies : grants).push_back(text);
  }
  return grants.empty() && has_pattern ? denies : grants;
}

status revoke_rules(const rule_options& options, command_session& session) {
  const auto rules = rules_named_by(options, false);
  if (!rules) return session.usage(rules.error().detail);
  const auto now = session.api(read_mode::linearizable).rules();
  if (!now) return now.error();
  rule_patch patch;
  int code = exit_ok;
  for (const net::policy_rule& rule : *rules) {
    const rule_list found =
        rules_to_revoke(now->rules, rule, options.streams || !net::is_about_streams(rule.what));
    patch.remove.insert(patch.remove.end(), found.begin(), found.end());
    if (!found.empty()) continue;
    code = exit_failed;
    print_error(fmt::format(
        "the cluster has no rule about '{}' for '{}'{}. Look for wider rules and groups in "
        "'cairn auth list', and in the nodes' policy file",
        to_string(rule.what), rule.name, options.streams ? " on '" + rule.object + "'" : ""));
  }
  if (patch.remove.empty()) return session.end_with(code);
  warn_of_lost_denies(patch, now->rules);
  const status sent = send_patch(patch, difference_text(patch), session);
  return sent ? session.end_with(code) : sent;
}

status list_rules(command_session& session) {
  return session.show(session.api(read_mode::leader_if_any).rules(), [](const rules_answer& now) {
    return fmt::format("{}{}", fmt::join(now.rules, "\n"), now.rules.empty() ? "" : "\n");
  });
}

/// Sorted, and each once. `path` may be a pipe, or `-`.
result<rule_list> read_rule_file(const std::string& path) {
  constexpr std::streamsize k_file_bytes_max = 4 << 20;
  std::ifstream file;
  if (path != "-") file.open(path, std::ios::binary);
  std::istream& in = path == "-" ? std::cin : file;
  std::string text(k_file_bytes_max + 1, '\0');
  if (in.read(text.data(), std::ssize(text))) return invalid("it has more than 4 MiB");
  if (!in.eof() || std::ferror(stdin) != 0)
    return invalid("cannot read it: {}", std::generic_category().message(errno));
  text.resize(static_cast<std::size_t>(in.gcount()));
  const auto policy = net::policy::parse(text);
  if (!policy) return policy.error();
  for (const std::string& rule : policy->file_rules()) {
    const auto spelled = net::spell_rule(rule);
    if (!spelled) return spelled.error();
    if (*spelled != rule) return invalid("the cluster cannot keep '{}'", clean_text(rule));
  }
  return policy->file_rules();
}

status apply_rules(const rule_options& options, command_session& session) {
  const auto wanted = read_rule_file(options.file);
  if (!wanted) return session.usage(fmt::format("{}: {}", options.file, wanted.error().detail));
  if (wanted->empty() && options.file == "-" && !session.options.yes)
    return session.usage("standard input has no rules; to remove all, add --yes");
  if (interrupted()) return session.end_with(exit_interrupted);  // a pipe may have been cut short
  warn_of_patterns(*wanted);
  const auto now = session.api(read_mode::linearizable).rules();
  if (!now) return now.error();
  rule_patch patch{.expected = now->revision, .file = *wanted};
  std::ranges::set_difference(*wanted, now->rules, std::back_inserter(patch.add));
  std::ranges::set_difference(now->rules, *wanted, std::back_inserter(patch.remove));
  const auto lacking = std::ranges::count_if(patch.remove, is_revocation);
  if (lacking > 0 && options.drops_revocations) {
    print_warning("{} lacks {} of the cluster's 'r' rules, so those tokens become valid again",
                  options.file, lacking);
  } else if (lacking > 0) {
    std::erase_if(patch.remove, is_revocation);
    if (!session.options.quiet) {
      print_error(fmt::format("note: keeping {} that the file lacks; see --drop-revocations",
                              count_of(static_cast<std::uint64_t>(lacking), "revocation")));
    }
  }
  warn_of_lost_denies(patch, now->rules);
  std::string shown = difference_text(patch);
  if (!shown.empty() && session.would_ask()) {
    const std::string question = std::exchange(shown, {}) + "This replaces the cluster's rules.";
    if (auto agreed = session.confirm(question); !agreed) return agreed;
  }
  return send_patch(patch, shown, session);
}

}  // namespace

void warn_of_members_behind(const boost::json::object& answer) {
  const auto behind = strings_in(answer, "behind");
  if (behind.empty()) return;
  print_warning(
      "the change has not reached {} yet. A node that is behind keeps its "
      "older rules and tokens until it catches up",
      fmt::join(behind, ", "));
}

void add_rule_commands(CLI::App& auth, command_session& session) {
  const auto options = std::make_shared<rule_options>();
  auto* const grant = auth.add_subcommand("grant", "Allow actions, on all nodes");
  auto* const deny = auth.add_subcommand("deny", "Forbid actions; this overrides grants");
  auto* const revoke = auth.add_subcommand("revoke", "Remove a grant or a deny");
  auto* const list = auth.add_subcommand("list", "Print the cluster's rules as a policy file");
  auto* const apply = auth.add_subcommand("apply", "Replace the cluster's rules with a file's");
  for (CLI::App* const one : {grant, deny, revoke}) {
    one->add_option("SUBJECT", options->subject, "A subject, a group, or '*' for all")->required();
    one->add_option("ACTION", options->actions,
                    "append, read, manage, observe or admin; several with commas")
        ->required();
    // CLI11 would turn an empty argument, as from an unset variable, into none.
    one->add_option_function<std::string>(
        "STREAMS", [options](const std::string& text) { options->streams = text; },
        "A pattern, in quotes. Not needed for observe and admin");
  }
  for (CLI::App* const one : {grant, deny, revoke, list, apply})
    add_output_option(*one, session, "text");
  apply->add_option("FILE", options->file, "A policy file, or - for standard input")->required();
  apply->add_flag("--yes,-y", session.options.yes, "Do not ask first");
  apply->add_flag(
      "--drop-revocations", options->drops_revocations,
      "Also remove the revocations ('r' rules) that FILE lacks; their tokens become valid again");
  grant->footer(
      "* matches anything except /, ** also /, and {subject} the caller's name.\n\nExamples:\n"
      "  cairn auth grant ci append,read 'builds/**'\n"
      "  cairn auth grant '*' read 'users/{subject}/**'\n");
  deny->footer(
      "It cannot restrict a subject that the policy file makes an owner.\n\n"
      "Example:\n  cairn auth deny ci read 'builds/secret/**'\n");
  revoke->footer(
      "Removes the grant with exactly this pattern, or else the deny. Without STREAMS, it\n"
      "removes all of SUBJECT's grants of append, read or manage. Exits with 1 if an action\n"
      "has no such rule. Groups and the policy file still apply.\n\n"
      "Example:\n  cairn auth revoke ci append 'builds/**'\n");
  list->footer(
      "The nodes' policy files are not listed.\n\nExample:\n  cairn auth list > rules.csv\n");
  apply->footer(
      "Removes the grants, denies and memberships that are not in FILE, and keeps revocations\n"
      "of tokens. An old FILE brings back the grants that were revoked since.\n\n"
      "Example:\n  cairn auth apply rules.csv\n");
  grant->callback(session.callback(add_rules, options, false));
  deny->callback(session.callback(add_rules, options, true));
  revoke->callback(session.callback(revoke_rules, options));
  list->callback(session.callback([&session] { return list_rules(session); }));
  apply->callback(session.callback(apply_rules, options));
}

}  // namespace cairn::cli
