// The rules and tokens that the cluster keeps, and who the client is.
#include "net/auth/holdings.hpp"
#include "net/auth/issued_token.hpp"
#include "net/auth/policy_change.hpp"
#include "net/http/api/handlers.hpp"
#include "net/http/api/json_members.hpp"
#include "net/http/api/member_wait.hpp"
#include "net/records/stream_bodies.hpp"
#include "net/text/scan.hpp"
#include "proto/backup_page.hpp"

namespace cairn::net {
namespace {

/// Enough to replace all rules.
constexpr std::uint64_t k_policy_body_bytes = 4 * proto::k_rules_bytes_max;

const gatekeeper& keeper_of(const exchange& x) {
  return *x.service().config.keeper;
}

std::optional<failure> check_owner(exchange& x) {
  if (!x.service().config.keeper)
    return bad_argument("this node runs without --auth-policy, so it uses no rules or tokens");
  if (auto refused = x.who.require_owner()) return refused;
  const status known = keeper_of(x).store().check_version();
  return known ? std::nullopt : std::optional(failure{known.code(), known.error().detail});
}

/// Calls `next` once this node has all that is committed, if the client is still an owner. Else a
/// node that is behind would let a revoked owner back in.
void when_current(exchange& x, const auto& next) {
  x.read(set_query{}, true, [&x, next](const set_reply&) {
    if (const auto refused = x.who.recheck()) return x.fail(*refused);
    next();
  });
  x.deadline =
      std::min(x.deadline, x.service().now + std::chrono::milliseconds(x.parameters.timeout_ms));
}

void describe_access(exchange& x, void (*write)(const exchange&, std::string&)) {
  const auto answer = [&x, write] {
    std::string out = "{";
    write(x, out);
    x.answer(200, k_json_type, out += "}\n");
  };
  if (x.parameters.read.linearizable) return when_current(x, answer);
  answer();
}

void write_access(exchange& x, const v1::AccessCommand& what, completion<v1::AccessAnswer> done) {
  const std::string body = what.SerializeAsString();
  proto::command c{.what = proto::op::access{body}};
  x.write({&c, 1}, [done = std::move(done)](const outcome<append_receipt>& got) {
    if (const auto* const failed = std::get_if<failure>(&got)) return done(*failed);
    v1::AccessAnswer answer;
    if (!answer.ParseFromString(std::get<append_receipt>(got).answer))
      return done(failure{errc::outcome_unknown, "cannot read the leader's answer"});
    done(std::move(answer));
  });
}

void patch_policy(exchange& x, const std::shared_ptr<const v1::PolicyPatch>& asked) {
  when_current(x, [&x, asked] {
    auto checked = check_policy_patch(*asked, std::string(x.who.subject()),
                                      keeper_of(x).file_policy(), keeper_of(x).store().rules());
    if (!checked) return x.fail(checked.error());
    v1::AccessCommand c;
    *c.mutable_patch() = *std::move(checked);
    write_access(x, c, [&x, asked](const outcome<v1::AccessAnswer>& got) {
      if (const auto* const answer = std::get_if<v1::AccessAnswer>(&got)) {
        return answer_when_applied(
            x, 200,
            fmt::format(R"({{"revision":{},"added":{},"removed":{})", answer->revision(),
                        answer->added(), answer->removed()));
      }
      const auto& failed = std::get<failure>(got);
      if (!failed.next_offset) return x.fail(failed);
      if (!asked->has_expected()) return patch_policy(x, asked);  // the condition was this node's
      x.fail(problem(failure{failed.code, failed.detail})
                 .with_fact("revision", failed.next_offset->value()));
    });
  });
}

void issue_token(exchange& x, const v1::TokenIssue& asked) {
  const std::string token = new_issued_token();
  v1::AccessCommand c;
  v1::IssuedToken& made = *(*c.mutable_issue() = asked).mutable_token();
  c.mutable_issue()->set_trusted_ms(keeper_of(x).store().trusted_ms());
  made.set_id(std::string(id_of_issued_token(token)));
  made.set_hash(sha256_of(token));
  made.set_created_by(std::string(x.who.subject()));
  made.set_created_ms(std::chrono::system_clock::now().time_since_epoch() /
                      std::chrono::milliseconds(1));
  write_access(x, c, [&x, token, made](const outcome<v1::AccessAnswer>& got) {
    if (const auto* const failed = std::get_if<failure>(&got)) {
      if (!failed->may_be_stored()) return x.fail(*failed);
      problem unknown = problem(*failed).with_fact("id", made.id());
      unknown.detail += fmt::format("; revoke the token {}, and issue another", made.id());
      return x.fail(unknown);
    }
    std::string out = "{";
    member(out, "id", made.id());
    member(out, "token", token);
    member(out, "subject", made.subject());
    time_member(out, "expires", std::get<v1::AccessAnswer>(got).expires_ms());
    answer_when_applied(x, 201, std::move(out));
  });
}

void restore_access(exchange& x, v1::AccessRestore asked) {
  std::set<std::string> owners;
  const bool uses_rules = x.service().config.keeper != nullptr;
  if (uses_rules) {
    auto found = owners_added_by(asked, keeper_of(x).file_policy(), keeper_of(x).store().rules());
    if (!found) return x.fail(found.error());
    owners = *std::move(found);
  }
  std::string out = "{";
  list_member(out, "owners", owners,
              [&out](const std::string& name) { append_json_string(out, name); });
  member(out, "uses_rules", uses_rules);
  out += "}\n";
  if (x.parameters.dry_run) return x.answer(200, k_json_type, out);
  v1::AccessCommand c;
  *c.mutable_restore() = std::move(asked);
  write_access(x, c, [&x, out](const outcome<v1::AccessAnswer>& got) {
    if (const auto* const failed = std::get_if<failure>(&got)) return x.fail(*failed);
    x.answer(200, k_json_type, out);
  });
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees it

void write_rules(const exchange& x, std::string& out) {
  const stored_rules rules = keeper_of(x).store().rules();
  member(out, "revision", rules.revision);
  list_member(out, "rules", rules.lines,
              [&out](const std::string& line) { append_json_string(out, line); });
}

void write_tokens(const exchange& x, std::string& out) {
  const consumer_page& page = x.parameters.consumers;
  auto tokens = keeper_of(x).store().list_tokens(x.parameters.item, page.after, page.limit + 1);
  const bool has_more = tokens.size() > page.limit;
  if (has_more) tokens.pop_back();
  list_member(out, "tokens", tokens, [&out](const v1::IssuedToken& one) {
    member(out += '{', "id", one.id());
    member(out, "subject", one.subject());
    member(out, "note", one.note());
    time_member(out, "created", one.created_ms());
    member(out, "created_by", one.created_by());
    time_member(out, "expires", one.expires_ms());
    out += '}';
  });
  if (has_more) member(out, "next", tokens.back().id());
}

std::set<std::string> subjects_in(std::string_view list) {
  std::set<std::string> names;
  do {
    names.emplace(take_until(list, ","));
  } while (!list.empty());
  return names;
}

void write_holdings(const exchange& x, std::string& out) {
  const gatekeeper& keeper = keeper_of(x);
  const policy file = keeper.file_policy();
  // Only the file counts while the cluster has a rule that this node cannot use.
  const holdings all = find_holdings(
      subjects_in(x.parameters.item), file, keeper.whole_policy().value_or(file), keeper.store(),
      std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1));
  list_member(out, "holdings", all.found, [&out](const holding& one) {
    member(out += '{', "kind", one.kind);
    member(out, "name", one.name);
    append_json_key(out, "subject");
    append_or_null(out, one.subject);
    if (!one.lacks.empty()) member(out, "lacks", one.lacks);
    out += '}';
  });
  member(out, "omitted", all.omitted);
}

}  // namespace

std::optional<problem> check_describe_policy(exchange& x, check_input& in) {
  if (auto wrong = check_owner(x)) return wrong;
  return check_description(x, in);
}

void run_describe_policy(exchange& x, const request_head&, std::string_view) {
  describe_access(x, write_rules);
}

std::optional<problem> check_change_access(exchange& x, check_input& in) {
  if (auto wrong = check_owner(x)) return wrong;
  if (auto wrong = check_change_with_body(x, in)) return wrong;
  if (x.route->method == http_method::patch) x.body_limit_bytes = k_policy_body_bytes;
  return std::nullopt;
}

void run_patch_policy(exchange& x, const request_head&, std::string_view body) {
  const auto asked = std::make_shared<v1::PolicyPatch>();
  if (auto parsed = parse_policy_patch(body, *asked); !parsed) return x.fail(parsed.error());
  patch_policy(x, asked);
}

void run_issue_token(exchange& x, const request_head&, std::string_view body) {
  v1::TokenIssue asked;
  if (auto parsed = parse_token_issue(body, asked); !parsed) return x.fail(parsed.error());
  if (auto fits = check_token_issue(asked); !fits) return x.fail(fits.error());
  when_current(x, [&x, asked] { issue_token(x, asked); });
}

std::optional<problem> check_list_tokens(exchange& x, check_input& in) {
  if (auto wrong = check_describe_policy(x, in)) return wrong;
  x.parameters.item = in.query.take("subject").value_or("");
  x.parameters.consumers.after = in.query.take("after").value_or("");
  std::uint64_t limit = k_read_limit_default;
  if (auto wrong = in.query.take_number("limit", 1, k_read_limit_max, limit)) return wrong;
  x.parameters.consumers.limit = static_cast<std::uint32_t>(limit);
  return std::nullopt;
}

void run_list_tokens(exchange& x, const request_head&, std::string_view) {
  describe_access(x, write_tokens);
}

std::optional<problem> check_revoke_token(exchange& x, check_input& in) {
  if (auto wrong = check_owner(x)) return wrong;
  if (has_secret(in.item))
    return bad_argument("id: this is a whole token; expected the ID of cairn_ID_SECRET");
  x.parameters.item = in.item;
  if (auto wrong = check_json_only(x, in)) return wrong;
  return take_timeout(x, in.query);
}

void run_revoke_token(exchange& x, const request_head&, std::string_view) {
  when_current(x, [&x] {
    // What is no id may be a secret, so it must not reach the log.
    if (!keeper_of(x).store().find_token(x.parameters.item)) {
      return x.fail(
          failure{errc::not_found,
                  "the cluster has no token with this id; to revoke a JWT, add the rule 'r, ID'"});
    }
    v1::AccessCommand c;
    c.set_revoke(x.parameters.item);
    write_access(x, c, [&x](const outcome<v1::AccessAnswer>& got) {
      if (const auto* const failed = std::get_if<failure>(&got)) return x.fail(*failed);
      answer_when_applied(x, 200, "{");
    });
  });
}

std::optional<problem> check_list_holdings(exchange& x, check_input& in) {
  if (auto wrong = check_describe_policy(x, in)) return wrong;
  x.parameters.item = in.query.take("subjects").value_or("");
  for (const std::string& name : subjects_in(x.parameters.item)) {
    if (name != k_every_subject && (!is_subject_name(name) || !is_utf8(name)))
      return bad_argument("subjects: expected subjects, groups or '*', with commas between them");
  }
  return std::nullopt;
}

void run_list_holdings(exchange& x, const request_head&, std::string_view) {
  describe_access(x, write_holdings);
}

std::optional<problem> check_restore_access(exchange& x, check_input& in) {
  if (auto refused = x.who.require_owner()) return refused;
  const std::string_view dry_run = in.query.take("dry_run").value_or("false");
  if (dry_run != "true" && dry_run != "false")
    return bad_argument("dry_run: expected true or false");
  x.parameters.dry_run = dry_run == "true";
  x.body_limit_bytes = proto::k_restore_bytes_max;
  return check_json_only(x, in);
}

void run_restore_access(exchange& x, const request_head&, std::string_view body) {
  const auto asked = std::make_shared<v1::AccessRestore>();
  if (!asked->ParseFromString(std::string(body))) asked->Clear();
  asked->DiscardUnknownFields();
  if (auto fits = check_access_restore(*asked); !fits) return x.fail(fits.error());
  when_current(x, [&x, asked] { restore_access(x, std::move(*asked)); });
}

void run_whoami(exchange& x, const request_head&, std::string_view) {
  constexpr unix_ms k_year_10000_ms = 253'402'300'800'000;
  if (const auto refused = x.who.require_state()) return x.fail(*refused);
  std::string out = "{";
  append_json_key(out, "subject");
  append_or_null(out, std::string(x.who.subject()));
  member(out, "owner", x.who.is_owner());
  append_json_key(out, "token_id");
  append_or_null(out, std::string(x.who.token_id()));
  time_member(out, "expires", std::min(x.who.token_expires_ms().value_or(0), k_year_10000_ms - 1));
  std::vector<action> actions;
  std::ranges::copy_if(k_all_actions, std::back_inserter(actions), [&x](action what) {
    return is_about_streams(what) ? x.who.may_some(what, {}) : x.who.may(what);
  });
  list_member(out, "actions", actions,
              [&out](action what) { append_json_string(out, to_string(what)); });
  append_json_key(out, "cluster");
  if (x.service().config.keeper && x.who.may(action::admin)) {
    const access_counts counts = keeper_of(x).store().counts();
    out += fmt::format(R"({{"rules":{},"tokens":{}}})", counts.rules, counts.tokens);
  } else {
    out += "null";
  }
  x.answer(200, k_json_type, out += "}\n", "Cache-Control: no-store\r\n");
}

}  // namespace cairn::net
