#include "net/auth/policy_rule.hpp"

#include "net/auth/issued_token.hpp"
#include "net/auth/policy_rows.hpp"
#include "net/auth/token.hpp"
#include "net/text/scan.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::net {

namespace {

constexpr std::array<std::string_view, 5> k_action_names{"append", "read", "manage", "observe",
                                                         "admin"};

/// Far more than the longest rule.
constexpr std::size_t k_rule_bytes_max = 4096;

// Does not quote the line: the file may be a private key, given by mistake.
error bad_shape() {
  return invalid(
      "expected 'p, SUBJECT, PATTERN, ACTION[, deny]', 'g, SUBJECT, GROUP' or 'r, TOKEN_ID'");
}

bool has_rule_shape(std::string_view kind, std::size_t cells) {
  return (kind == "p" && (cells == 4 || cells == 5)) || (kind == "g" && cells == 3) ||
         (kind == "r" && cells == 2);
}

error bad_field(std::string_view field, std::string_view expected) {
  return {errc::invalid_argument,
          fmt::format("'{}': expected {}", clean_text(hide_secrets(field), 80), expected)};
}

/// Quotes none of the token, which is a secret.
error whole_token(std::string_view kind, const token_claims& claims) {
  const std::string subject = clean_text(claims.subject, 256);
  if (kind != "r") return invalid("this is a whole token; write its subject, '{}'", subject);
  if (claims.id.empty())
    return invalid("this token has no id to revoke; remove the permissions of '{}'", subject);
  return invalid("this is a whole token; write its id: r, {}", clean_text(claims.id, 256));
}

/// Apostrophes may be part of a name, but around it they are quotes.
bool is_policy_name(std::string_view name) {
  const auto is_quote = [](char c) { return c == '\'' || c == '`'; };
  return is_subject_name(name) && !is_quote(name.front()) && !is_quote(name.back());
}

constexpr std::string_view k_whole_number =
    "the whole number; a spreadsheet has rounded it. Enter it as text";

/// 1.08E+20: what a spreadsheet makes of a long number, such as a subject from Google.
bool is_rounded_number(std::string_view name) {
  const auto mantissa = take_until(name, "E+");
  return mantissa.size() > 0 && mantissa.find_first_not_of("0123456789.") == mantissa.npos &&
         parse_exact_u64(name).has_value();
}

status check_policy_name(std::string_view name) {
  if (!is_policy_name(name))
    return bad_field(name, "a name of 1 to 256 bytes without quotes, tabs or '*'");
  if (is_rounded_number(name)) return bad_field(name, k_whole_number);
  return {};
}

/// Rejects patterns that match no name. They are mistakes, and dangerous in a deny rule.
status check_pattern(std::string_view pattern) {
  std::string name(pattern);
  for (std::size_t at = 0; (at = name.find(k_own_name, at)) != std::string::npos;) {
    const std::size_t end = at + k_own_name.size();
    if ((at > 0 && name[at - 1] != '/') || (end < name.size() && name[end] != '/'))
      return bad_field(pattern, "{subject} as a whole part between slashes");
    name[at] = name[end - 1] = 'x';
  }
  std::ranges::replace(name, '*', 'x');
  if (name.starts_with('_')) name[0] = 'x';  // system streams
  if (!is_stream_name(name) || pattern.contains("***"))
    return bad_field(pattern, "a stream name, which may contain *, ** and {subject}");
  if (is_rounded_number(pattern)) return bad_field(pattern, k_whole_number);
  return {};
}

result<policy_rule> parse_permission(std::span<const std::string> cells) {
  const std::string& pattern = cells[2];
  if (auto checked = check_pattern(pattern); !checked) return checked.error();
  const auto what = parse_action(cells[3]);
  if (!what) return what.error();
  if (!is_about_streams(*what) && pattern != "*" && pattern != "**")
    return bad_field(pattern, "**, because this action is about the whole cluster");
  const bool deny = cells.size() == 5 && cells[4] != "allow";
  if (deny && cells[4] != "deny") return bad_field(cells[4], "allow or deny");
  if (pattern.contains(k_own_name)) {
    if (deny) return bad_field(pattern, "no {subject} in a deny: some subjects would escape it");
    if (cells[1] == k_own_name) return bad_field(cells[1], "* for every subject");
  }
  return policy_rule{rule_kind::permission, cells[1], is_about_streams(*what) ? pattern : "**",
                     *what, deny};
}

result<policy_rule> parse_revocation(std::string_view id) {
  if (auto checked = check_policy_name(id); !checked) return checked.error();
  // A note or a pasted space would become part of the id, and nothing would be revoked.
  if (std::ranges::any_of(id, [](unsigned char c) { return c <= ' ' || c > '~' || c == '#'; }))
    return bad_field(id, "a token's id in ASCII, without spaces or '#'");
  id = without_padding(id);
  const std::string_view of_token = id_of_issued_token(id);
  return policy_rule{rule_kind::revocation, std::string(of_token.empty() ? id : of_token)};
}

result<policy_rule> parse_lone_rule(std::string_view line) {
  const auto cells = read_policy_cells(line);
  if (!cells) return cells.error();
  auto rule = parse_rule(*cells);
  if (!rule || rule->kind == rule_kind::revocation) return rule;
  // What these semicolons mean would depend on the other rules.
  rule->object.resize(without_padding(rule->object).size());
  if (rule->name.ends_with(';')) return bad_field(rule->name, "a name without ';' at its end");
  if (rule->object.contains(';')) return bad_field(rule->object, "a group's name without ';'");
  return rule;
}

}  // namespace

std::string_view to_string(action what) {
  return k_action_names.at(static_cast<std::size_t>(what));
}

result<action> parse_action(std::string_view word) {
  if (word == "produce") return action::append;
  if (word == "consume") return action::read;
  const auto found = std::ranges::find(k_action_names, word);
  if (found != k_action_names.end()) return static_cast<action>(found - k_action_names.begin());
  return bad_field(word, "append, read, manage, observe or admin");
}

bool is_subject_name(std::string_view name) {
  const auto refused = [](unsigned char c) {
    return c < ' ' || c == 0x7f || c == ',' || c == '"' || c == '*';
  };
  return !name.empty() && name.size() <= 256 && trimmed(name) == name &&
         std::ranges::none_of(name, refused);
}

std::string_view without_padding(std::string_view name) {
  const std::size_t last = name.find_last_not_of("; ");
  return last == std::string_view::npos ? name : name.substr(0, last + 1);
}

std::string policy_rule::text() const {
  if (kind == rule_kind::revocation) return "r, " + name;
  if (kind == rule_kind::membership) return fmt::format("g, {}, {}", name, object);
  return fmt::format("p, {}, {}, {}{}", name, object, to_string(what), deny ? ", deny" : "");
}

result<policy_rule> parse_rule(std::span<const std::string> cells) {
  if (cells.empty() || !has_rule_shape(cells[0], cells.size())) return bad_shape();
  const std::string& kind = cells[0];
  const std::string& name = cells[1];
  if (const auto claims = unverified_claims(name)) {
    if (!is_policy_name(name)) return whole_token(kind, *claims);
    // It is short enough to pass for an id.
    if (kind == "r" && !claims->id.empty()) return policy_rule{rule_kind::revocation, claims->id};
  }
  if (kind == "r") return parse_revocation(name);
  if (name != k_every_subject) {
    if (auto checked = check_policy_name(name); !checked) return checked.error();
  }
  if (kind == "p") return parse_permission(cells);
  if (auto checked = check_policy_name(cells[2]); !checked) return checked.error();
  return policy_rule{rule_kind::membership, name, cells[2]};
}

result<std::string> spell_rule(std::string_view line) {
  if (line.size() > k_rule_bytes_max)
    return invalid("a rule can have at most {} bytes", k_rule_bytes_max);
  // A file stays on its machine, but these rules go into the log.
  if (has_secret(line))
    return invalid("this has a whole token; write its subject, or its id after 'r'");
  const auto rule = parse_lone_rule(line);
  if (!rule) return rule.error();
  // `g,a,#b` is a rule, but `g, a, #b` is not.
  std::string text = rule->text();
  if (const auto again = parse_lone_rule(text); !again) return again.error();
  return text;
}

result<policy_rule> read_spelled_rule(std::string_view text) {
  const auto cells = static_cast<std::size_t>(std::ranges::count(text, ',')) + 1;
  const auto next = [&] { return std::string(take_until(text, ", ")); };
  const std::string kind = next();
  if (!has_rule_shape(kind, cells)) return bad_shape();
  policy_rule rule{static_cast<rule_kind>(kind[0]), next(), next()};
  if (rule.kind != rule_kind::permission) return rule;
  const auto what = parse_action(next());
  if (!what) return what.error();
  rule.what = *what;
  rule.deny = cells == 5;
  if (rule.deny && text != "deny") return bad_shape();
  return rule;
}

}  // namespace cairn::net
