#include "net/auth/policy_change.hpp"

#include "net/auth/issued_token.hpp"
#include "net/text/scan.hpp"
#include "storage/base/invalid.hpp"

#include <algorithm>

namespace cairn::net {
namespace {

using rule_lines = std::vector<std::string>;

/// Sorted, and each once. A stored rule passes as it is, so that it can always be removed.
result<rule_lines> spell_all(const google::protobuf::RepeatedPtrField<std::string>& given,
                             std::string_view field, const rule_lines& stored) {
  rule_lines all;
  for (const std::string& line : given) {
    if (has_secret(line)) {
      return invalid("{}[{}]: this contains a secret token; write its subject, or its id after 'r'",
                     field, all.size());
    }
    auto one =
        std::ranges::binary_search(stored, line) ? result<std::string>(line) : spell_rule(line);
    if (!one) return invalid("{}[{}]: {}", field, all.size(), one.error().detail);
    all.push_back(*std::move(one));
  }
  std::ranges::sort(all);
  all.erase(std::unique(all.begin(), all.end()), all.end());
  return all;
}

/// A group does not count: it would still be there when its last member has left.
bool has_owner(const policy& rules, std::initializer_list<std::span<const std::string>> lines) {
  std::set<std::string_view> subjects = rules.names();
  for (const auto some : lines) {
    for (const std::string& line : some) {
      if (line.starts_with("g, "))
        subjects.erase(std::string_view(line).substr(line.rfind(", ") + 2));
    }
  }
  subjects.emplace();  // whoever no rule names
  return std::ranges::any_of(subjects, [&](std::string_view name) {
    return rules.rights_of(std::string(name)).is_owner();
  });
}

}  // namespace

result<v1::PolicyPatch> check_policy_patch(const v1::PolicyPatch& asked, const std::string& owner,
                                           const policy& file, const stored_rules& now) {
  const auto add = spell_all(asked.add(), "add", now.lines);
  if (!add) return add.error();
  const auto remove = spell_all(asked.remove(), "remove", now.lines);
  if (!remove) return remove.error();
  for (const std::string& line : *remove) {
    if (std::ranges::binary_search(*add, line))
      return invalid("remove: '{}' is also in 'add'", line);
    if (std::ranges::binary_search(file.file_rules(), line) &&
        !std::ranges::binary_search(now.lines, line)) {
      return invalid("remove: only the policy file has '{}'; remove it there, on every node", line);
    }
  }
  rule_lines after;
  rule_lines added;
  std::ranges::set_difference(now.lines, *remove, std::back_inserter(after));
  std::ranges::set_difference(*add, now.lines, std::back_inserter(added));
  if (auto fits = added.empty() ? status() : check_added_rules(after, added); !fits)
    return invalid("add: {}", fits.error().detail);

  v1::PolicyPatch checked;
  checked.mutable_add()->Assign(add->begin(), add->end());
  checked.mutable_remove()->Assign(remove->begin(), remove->end());
  if (asked.has_expected()) checked.set_expected(asked.expected());
  if (file.rights_of(owner).is_owner() || has_owner(file, {file.file_rules(), now.lines}))
    return checked;
  // Otherwise two owners could remove each other at the same time.
  if (!asked.has_expected()) checked.set_expected(now.revision);
  after.insert(after.end(), added.begin(), added.end());
  const auto next = file.with_cluster(after);
  if (!next) return next.error();
  if (next->rights_of(owner).is_owner() || has_owner(*next, {file.file_rules(), now.lines}))
    return checked;
  return invalid("{}: this would leave no owner; first give another subject all five actions on **",
                 remove->empty() ? "add" : "remove");
}

status check_access_restore(const v1::AccessRestore& asked) {
  if (asked.mark().empty() || !asked.patch().remove().empty() || asked.patch().has_expected())
    return invalid("the body is not the rules and tokens of a backup");
  // Like stored rules, these stay valid when later programs refuse more.
  const auto is_control = [](unsigned char c) { return c < ' ' || c == 0x7f; };
  for (int i = 0; i < asked.patch().add_size(); ++i) {
    const std::string& rule = asked.patch().add(i);
    if (has_secret(rule) || !is_utf8(rule) || std::ranges::any_of(rule, is_control) ||
        !read_spelled_rule(rule))
      return invalid("rules[{}]: this is not a rule", i);
  }
  for (int i = 0; i < asked.tokens_size(); ++i) {
    const v1::IssuedToken& token = asked.tokens(i);
    const std::string texts =
        fmt::format("{} {} {} {}", token.id(), token.subject(), token.note(), token.created_by());
    if (!proto::is_whole_token(token) || !is_subject_name(token.subject()) || has_secret(texts) ||
        !is_utf8(token.subject()) || token.expires_ms() < token.created_ms() ||
        token.expires_ms() - token.created_ms() > std::int64_t{proto::k_token_lifetime_ms_max})
      return invalid("tokens[{}]: this is not an issued token", i);
  }
  return {};
}

result<std::set<std::string>> owners_added_by(const v1::AccessRestore& checked, const policy& file,
                                              const stored_rules& now) {
  std::set<std::string> lines(now.lines.begin(), now.lines.end());
  lines.insert(checked.patch().add().begin(), checked.patch().add().end());
  const rule_lines merged(lines.begin(), lines.end());
  const auto before = file.with_cluster(now.lines);
  const auto after = before ? file.with_cluster(merged) : before;
  if (!after) return after.error();
  if (!has_owner(file, {file.file_rules(), now.lines}) &&
      !has_owner(*after, {file.file_rules(), merged}))
    return invalid("rules: they would leave no owner; first name one in the policy file");
  std::set<std::string_view> names = after->names();
  names.emplace();
  std::set<std::string> owners;
  for (const std::string_view name : names) {
    const std::string subject(name);
    if (after->rights_of(subject).is_owner() && !before->rights_of(subject).is_owner())
      owners.emplace(name.empty() ? k_every_subject : name);
  }
  for (const v1::IssuedToken& token : checked.tokens()) {
    if (after->rights_of(token.subject()).is_owner()) owners.insert(token.subject());
  }
  return owners;
}

status check_token_issue(const v1::TokenIssue& asked) {
  const v1::IssuedToken& token = asked.token();
  if (has_secret(token.subject())) return invalid("subject: this is a token, not a name");
  if (!is_subject_name(token.subject())) {
    return invalid(
        "subject: expected 1 to 256 bytes without commas, quotes, '*', control "
        "characters or outer spaces");
  }
  // No rule could restrict such a subject.
  if (const auto named = spell_rule("p, " + token.subject() + ", **, read"); !named)
    return invalid("subject: no rule can name it: {}", named.error().detail);
  if (token.note().size() > proto::k_token_text_bytes_max) {
    return invalid("note: it has {} bytes; the limit is {}", token.note().size(),
                   proto::k_token_text_bytes_max);
  }
  if (has_secret(token.note()))
    return invalid("note: it contains a secret token, which would be stored");
  if (asked.lifetime_ms() == 0 || asked.lifetime_ms() > proto::k_token_lifetime_ms_max)
    return invalid("expires_ms: expected 1 to {} (ten years)", proto::k_token_lifetime_ms_max);
  return {};
}

}  // namespace cairn::net
