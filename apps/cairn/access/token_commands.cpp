// `cairn tokens issue`, `list` and `revoke`.
#include "apps/cairn/access/access_commands.hpp"
#include "apps/cairn/access/holdings_report.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/screen.hpp"
#include "apps/session/visible_text.hpp"
#include "net/auth/issued_token.hpp"
#include "net/auth/policy_rule.hpp"
#include "net/auth/token.hpp"
#include "net/text/scan.hpp"
#include "storage/base/amount.hpp"

#include <boost/json/serialize.hpp>
#include <unistd.h>

namespace cairn::cli {
namespace {

struct token_options {
  std::string subject;
  std::string expires = "90d";
  std::string note;
  std::string id;
  bool is_jwt = false;
};

status issue_token(const token_options& options, command_session& session) {
  if (!net::is_subject_name(options.subject))
    return session.usage("--subject: expected 1 to 256 bytes without commas, quotes or stars");
  if (!net::is_utf8(options.subject) || !net::is_utf8(options.note))
    return session.usage("--subject and --note must be UTF-8");
  if (auto connected = session.connect(); !connected) return connected;
  const boost::json::object body{
      {"subject", options.subject},
      {"expires_ms", std::chrono::milliseconds(lifetime_of(options.expires)).count()},
      {"note", options.note}};
  const auto sent = session.client().change("POST", "/v1/tokens", boost::json::serialize(body));
  if (!sent) {
    status failed = session.report(sent.error());
    if (session.code() == exit_unknown)
      fmt::print(stderr, "  If 'cairn tokens list' shows it, revoke it. Then issue another.\n");
    return failed;
  }
  const auto answer = net::answer_object(*sent);
  const std::string token = net::text_of(answer, "token");
  if (token.empty())
    return session.fail("the answer has no token; see 'cairn tokens list'", exit_unknown);
  if (!session.options.quiet) {
    print_visibly(
        stderr,
        fmt::format("Shown only once, and valid until {}. To revoke it: cairn tokens revoke {}\n",
                    text_in(answer, "expires"), text_in(answer, "id")));
  }
  warn_of_members_behind(answer);
  output().write(visible_text(session.options.json ? *sent : token + '\n'));
  return {};
}

std::string tokens_text(const std::vector<boost::json::object>& tokens) {
  if (tokens.empty()) return "No tokens.\n";
  console::table rows({{"ID"}, {"SUBJECT"}, {"EXPIRES"}, {"CREATED BY"}, {"NOTE"}});
  for (const boost::json::object& one : tokens) {
    // Even in a pipe: a line break in a note must not start a row.
    const auto cell = [&](const char* name) {
      return console::printable(text_in(one, name), true);
    };
    rows.add({cell("id"), cell("subject"), cell("expires"), cell("created_by"), cell("note")});
  }
  return rows.text({});
}

status list_tokens(const token_options& options, command_session& session) {
  std::string target = "/v1/tokens?limit=10000";
  if (!options.subject.empty()) target += "&subject=" + net::url_escaped(options.subject);
  std::vector<boost::json::object> tokens;
  const auto keep = [&tokens](const boost::json::object& one) {
    tokens.push_back(one);
    return true;
  };
  if (auto listed = session.api(read_mode::leader_if_any).for_each(target, "tokens", keep); !listed)
    return listed;
  boost::json::object all;
  all["tokens"] = boost::json::array(tokens.begin(), tokens.end());
  session.print(boost::json::serialize(all) + '\n', tokens_text(tokens));
  return {};
}

/// A whole token stands for its id. Its secret must not get into a URL, which proxies log.
token_options with_bare_id(token_options options) {
  if (const std::string id(net::id_of_issued_token(options.id)); !id.empty()) {
    options.id = id;
    options.is_jwt = false;
  } else if (const auto claims = net::unverified_claims(options.id);
             claims && !claims->id.empty()) {
    options.id = claims->id;
    options.is_jwt = true;
    if (net::is_subject_name(claims->subject)) options.subject = claims->subject;
  }
  return options;
}

/// Empty if the node does not know the token, or does not answer.
std::string subject_of_issued(net::log_client& client, const std::string& id) {
  if (!net::is_issued_token_id(id)) return {};
  // The list is sorted by id, and at most 16 ids differ only in their last digit.
  const auto body = client.get("/v1/tokens?limit=16&after=" + id.substr(0, id.size() - 1));
  for (const auto& one : objects_in(net::answer_object(body ? *body : ""), "tokens")) {
    if (net::text_of(one, "id") == id) return net::text_of(one, "subject");
  }
  return {};
}

status revoke_token(const token_options& options, command_session& session) {
  if (::access(options.id.c_str(), F_OK) == 0 &&
      options.id.find_first_of("./") != std::string::npos) {
    return session.usage(
        "ID is the name of a file; 'cairn tokens show FILE' prints the token's id");
  }
  const auto parsed = net::parse_rule(std::vector<std::string>{"r", options.id});
  const auto rule = parsed ? net::spell_rule(parsed->text()) : parsed.error();
  if (!rule) return session.usage("ID: " + rule.error().detail);
  if (auto connected = session.connect(); !connected) return connected;
  const std::string subject =
      options.subject.empty() ? subject_of_issued(session.client(), options.id) : options.subject;
  boost::json::object patch;
  patch["add"].emplace_array().emplace_back(*rule);
  const auto sent =
      options.is_jwt
          ? session.api().change_rules(patch)
          : session.client().change("DELETE", "/v1/tokens/" + net::url_escaped(options.id), "");
  if (!sent) {
    status failed = session.report(sent.error());
    if (session.refusal() == 404 && !options.is_jwt) {
      fmt::print(stderr,
                 "  For a token from 'tokens create' or an identity provider, add --jwt.\n");
    } else if (options.is_jwt) {
      fmt::print(stderr, "  You can also add '{}' to the policy file of every node.\n", *rule);
    }
    return failed;
  }
  session.tell(*sent, fmt::format("Revoked {}.\n", options.id));
  warn_of_members_behind(net::answer_object(*sent));
  report_after_token(subject, session);
  return {};
}

}  // namespace

std::chrono::seconds lifetime_of(std::string_view text) {
  if (count_from_text(text)) return {};  // a number without a unit is ambiguous
  constexpr std::uint64_t k_seconds_max = std::chrono::seconds(std::chrono::years(100)).count();
  const std::uint64_t seconds = milliseconds_from_text(text).value_or(0) / 1000;
  return std::chrono::seconds(seconds <= k_seconds_max ? seconds : 0);
}

void add_issued_token_commands(CLI::App& tokens, command_session& session) {
  const auto options = std::make_shared<token_options>();
  auto* const issue = tokens.add_subcommand("issue", "Print a new token that the cluster tracks");
  issue->add_option("--subject", options->subject, "Its subject in the rules")->required();
  issue->add_option("--expires", options->expires, "Lifetime: a number with s, m, h or d")
      ->check([](const std::string& text) -> std::string {
        const auto lifetime = lifetime_of(text);
        if (lifetime.count() > 0 &&
            lifetime <= std::chrono::ceil<std::chrono::days>(std::chrono::years(10)))
          return {};
        return "'" + text + "': expected a number with s, m, h or d, from 1s to ten years";
      })
      ->capture_default_str();
  issue->add_option("--note", options->note, "What it is for; up to 256 bytes");
  add_output_option(*issue, session, "text");
  issue->footer("Example:\n  cairn tokens issue --subject ci --note 'nightly builds' > ci.token\n");
  issue->callback(session.callback(issue_token, options));

  auto* const list = tokens.add_subcommand("list", "List the tokens that the cluster has issued");
  list->add_option("--subject", options->subject, "Only those of this subject");
  add_output_option(*list, session, "table");
  list->footer("Example:\n  cairn tokens list --subject ci\n");
  list->callback(session.callback(list_tokens, options));

  auto* const revoke = tokens.add_subcommand("revoke", "Revoke a token on all nodes");
  revoke->add_option("ID", options->id, "From 'tokens list', 'tokens show' or the audit log")
      ->required();
  revoke->add_flag("--jwt", options->is_jwt,
                   "It is from 'tokens create' or an identity provider: add the rule 'r, ID'");
  add_output_option(*revoke, session, "text");
  revoke->footer("Example:\n  cairn tokens revoke 5f0c2a9e41d7b3860c9a17e2\n");
  revoke->callback(session.callback(
      [options, &session] { return revoke_token(with_bare_id(*options), session); }));
}

}  // namespace cairn::cli
