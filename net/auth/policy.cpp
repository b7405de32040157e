#include "net/auth/policy.hpp"

#include "net/auth/look_alikes.hpp"
#include "net/auth/policy_rows.hpp"
#include "net/auth/token.hpp"
#include "net/text/scan.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"
#include "storage/base/topic.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <set>

namespace cairn::net {

namespace {

constexpr std::array<std::string_view, 5> k_action_names{"append", "read", "manage", "observe",
                                                         "admin"};

/// `or_longer`: also true if the pattern matches some name that begins with `name`. Tracks all
/// positions in the pattern at once, so no name causes backtracking.
bool pattern_matches(std::string_view pattern, std::string_view name, bool or_longer) {
  while (!pattern.empty() && !name.empty() && pattern[0] != '*') {
    if (pattern[0] != name[0]) return false;
    pattern.remove_prefix(1);
    name.remove_prefix(1);
  }
  if (pattern == "**") return true;
  std::array<bool, k_stream_name_bytes_max + 1> reached{true};  // by position in the pattern
  const std::size_t end = pattern.size();
  for (std::size_t at = 0;; ++at) {
    bool any = reached[end];
    for (std::size_t i = 0; i < end; ++i) {
      any = any || reached[i];
      if (reached[i] && pattern[i] == '*') reached[i + 1] = true;
    }
    if (!any || at == name.size()) return or_longer ? any : reached[end];
    reached[end] = false;
    for (std::size_t i = end; i-- > 0;) {
      if (pattern[i] != '*') {
        if (std::exchange(reached[i], false) && pattern[i] == name[at]) reached[i + 1] = true;
      } else if (name[at] == '/' && !pattern.substr(i).starts_with("**")) {
        reached[i] = false;
      }
    }
  }
}

/// Rejects patterns that match no name. They are mistakes, and dangerous in a deny rule.
bool is_pattern(std::string_view pattern) {
  std::string name(pattern);
  std::ranges::replace(name, '*', 'x');
  if (name.starts_with('_')) name[0] = 'x';  // system streams
  return is_stream_name(name) && pattern.find("***") == pattern.npos;
}

error bad_field(std::string_view field, std::string_view expected) {
  return {errc::invalid_argument,
          fmt::format("'{}': expected {}", clean_text(field, 80), expected)};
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

std::string without_semicolons(std::string_view name) {
  return std::string(name.substr(0, name.find_last_not_of("; ") + 1));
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

std::size_t subject_rights::line_for(action what, bool deny, std::string_view name,
                                     bool or_longer) const {
  for (const policy_rule* const rule : rules_) {
    if (rule->what == what && rule->deny == deny &&
        pattern_matches(rule->pattern, name, or_longer)) {
      return rule->line;
    }
  }
  return 0;
}

// Only stars match '?', so it stands for any text without a slash. A name with more slashes than
// any pattern stands for all deeper names, because only `**` can match the extra slash.
std::size_t subject_rights::line_for_all(action what, bool deny, std::string_view prefix) const {
  std::ptrdiff_t slashes = 0;
  for (const policy_rule* const rule : rules_)
    slashes = std::max(slashes, std::ranges::count(rule->pattern, '/'));
  std::size_t line = 0;
  for (std::string name : {std::string(prefix), std::string(prefix) + '?'}) {
    if (name.empty() || name.ends_with('/')) continue;
    for (std::ptrdiff_t depth = 0; depth <= slashes + 1; ++depth, name += "/?") {
      line = line_for(what, deny, name, false);
      if (line == 0) return 0;
    }
  }
  return line;
}

policy_verdict subject_rights::decide(action what, std::string_view stream) const {
  stream = is_about_streams(what) ? first_partition_of(stream) : std::string_view();
  if (const auto line = line_for(what, true, stream, false)) return {false, line};
  const auto line = line_for(what, false, stream, false);
  return {line != 0, line};
}

policy_verdict subject_rights::decide_all(action what, std::string_view prefix) const {
  if (const auto topic = topic_of_prefix(prefix); !topic.empty()) return decide(what, topic);
  if (const auto line = line_for(what, true, prefix, true)) return {false, line};
  const auto line = line_for_all(what, false, prefix);
  return {line != 0, line};
}

bool subject_rights::allows_some(action what, std::string_view prefix) const {
  return line_for(what, false, prefix, true) != 0 && line_for_all(what, true, prefix) == 0;
}

result<policy> policy::parse(std::string_view text) {
  const auto rows = read_policy_rows(text);
  if (!rows) return rows.error();
  policy made;
  spellings names;
  for (const policy_row& row : *rows) {
    if (auto added = made.add_row(row, names); !added) {
      return error{errc::invalid_argument,
                   fmt::format("line {}: {}", row.line, added.error().detail)};
    }
  }
  if (auto dropped = made.drop_padding(); !dropped) return dropped.error();
  for (const auto& id : made.revoked_) {
    if (!made.rules_.contains(id) && !made.groups_.contains(id)) continue;
    return bad_field(id, "a token's id after 'r', not a subject; see 'cairn tokens show'");
  }
  std::ranges::sort(made.revoked_);
  return made;
}

// A spreadsheet that expects semicolons keeps `g, bob, staff` in one cell, and pads it with them.
// Notes in further cells follow those semicolons.
status policy::drop_padding() {
  const auto is_known = [this](const std::string& name) {
    return rules_.contains(name) || groups_.contains(name);
  };
  for (auto& [member, group] : groups_) {
    if (!is_known(group)) group = without_semicolons(group);
    if (!is_known(group) && is_known(group.substr(0, group.find(';'))))
      return bad_field(group, "a group's name without a note after it");
  }
  for (std::size_t i = revoked_.size(); i-- > 0;) {
    const std::string id = revoked_[i];
    for (auto shorter : {without_semicolons(id), id.substr(0, id.find(';'))}) {
      if (!shorter.empty() && shorter != id) revoked_.push_back(std::move(shorter));
    }
  }
  return {};
}

// A misspelt name disables a rule only if the right one has rights, and so is in the file too.
status policy::add_name(std::string_view name, std::size_t line, spellings& names) {
  if (!is_policy_name(name))
    return bad_field(name, "a name of 1 to 256 bytes without quotes, tabs or '*'");
  if (is_rounded_number(name)) return bad_field(name, k_whole_number);
  const auto bare = without_semicolons(name);
  const auto& [first, first_line] = names.try_emplace(outline_of(bare), name, line).first->second;
  if (without_semicolons(first) == bare) return {};
  return error{errc::invalid_argument,
               fmt::format("'{}' looks like the name '{}' in line {}, but has other spaces or "
                           "letters of another alphabet",
                           clean_text(name, 80), clean_text(first, 80), first_line)};
}

status policy::add_row(const policy_row& row, spellings& names) {
  const std::size_t line = row.line;
  const std::size_t fields = row.cells.size();
  std::size_t taken = 0;
  const auto next = [&] { return taken < fields ? std::string_view(row.cells[taken++]) : ""; };
  const auto kind = next();
  if (!(kind == "p" && (fields == 4 || fields == 5)) && !(kind == "g" && fields == 3) &&
      !(kind == "r" && fields == 2)) {
    // Do not quote the line: the file may be a private key, given by mistake.
    return error{errc::invalid_argument,
                 "expected 'p, SUBJECT, PATTERN, ACTION[, deny]', 'g, SUBJECT, GROUP' or "
                 "'r, TOKEN_ID'"};
  }
  const auto name = next();
  const auto object = next();
  if (const auto claims = unverified_claims(name)) {
    if (!is_policy_name(name)) return whole_token(kind, *claims);
    if (kind == "r" && !claims->id.empty())
      revoked_.push_back(claims->id);  // short enough to pass for an id
  }
  if (auto added = add_name(name, line, names); !added) return added;
  if (kind == "r") {
    // A note or a pasted space would become part of the id, and nothing would be revoked.
    if (std::ranges::any_of(name,
                            [](unsigned char c) { return c <= ' ' || c > '~' || c == '#'; })) {
      return bad_field(name, "a token's id in ASCII, without spaces or '#'");
    }
    revoked_.emplace_back(name);
    return {};
  }
  if (kind == "g") {
    if (auto added = add_name(object, line, names); !added) return added;
    groups_.emplace(name, object);
    return {};
  }
  if (!is_pattern(object)) return bad_field(object, "a stream name, which may contain * and **");
  if (is_rounded_number(object)) return bad_field(object, k_whole_number);
  const auto what = parse_action(next());
  if (!what) return what.error();
  if (!is_about_streams(*what) && object != "*" && object != "**") {
    return bad_field(object, "**, because this action is about the whole cluster");
  }
  const auto effect = fields == 5 ? next() : "allow";
  if (effect != "allow" && effect != "deny") return bad_field(effect, "allow or deny");
  rules_.emplace(name, policy_rule{std::string(object), *what, effect == "deny", line});
  return {};
}

subject_rights policy::rights_of(const std::string& subject) const {
  subject_rights rights;
  std::set<std::string> known{subject};
  for (std::vector<std::string> open{subject}; !open.empty();) {
    const std::string name = std::move(open.back());
    open.pop_back();
    for (auto [rule, end] = rules_.equal_range(name); rule != end; ++rule)
      rights.rules_.push_back(&rule->second);
    for (auto [group, end] = groups_.equal_range(name); group != end; ++group) {
      if (known.insert(group->second).second) open.push_back(group->second);
    }
  }
  std::ranges::sort(rights.rules_, {}, &policy_rule::line);
  return rights;
}

std::set<std::string_view> policy::names() const {
  std::set<std::string_view> all;
  for (const auto& [name, rule] : rules_)
    all.insert(name);
  for (const auto& [name, group] : groups_)
    all.insert(name);
  return all;
}

bool policy::is_revoked(const std::string& token_id) const {
  return std::ranges::binary_search(revoked_, token_id);
}

}  // namespace cairn::net
