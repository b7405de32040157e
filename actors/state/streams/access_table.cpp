#include "actors/state/streams/access_table.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// How much of a full disk's last reserve new rights may take: about fifty small commands.
constexpr std::uint64_t k_access_streak_bytes_max = std::uint64_t{16} << 10U;
/// About the headers of a command and its frame.
constexpr std::uint64_t k_access_headers_bytes = 128;

bool is_restriction(std::string_view rule) {
  return proto::is_revocation(rule) || (rule.starts_with("p, ") && rule.ends_with(", deny"));
}

/// A group may have a deny.
bool may_restrict(std::string_view rule) {
  return is_restriction(rule) || rule.starts_with("g, ");
}

bool is_valid_issue(const v1::TokenIssue& wanted) {
  return proto::is_whole_token(wanted.token()) && wanted.lifetime_ms() > 0 &&
         wanted.lifetime_ms() <= proto::k_token_lifetime_ms_max;
}

}  // namespace

access_table::access_table(table_list& tables)
    : state_table(tables),
      head_(tables, row_subkind::access, state_part::other),
      rules_(tables, row_subkind::access_rule, state_part::other),
      tokens_(tables, row_subkind::access_token, state_part::other,
              k_node_bytes<decltype(by_expiry_)>) {}

const v1::AccessRow& access_table::head() const {
  const v1::AccessRow* const row = head_.find(0);
  return row != nullptr ? *row : v1::AccessRow::default_instance();
}

std::uint64_t access_table::next_row() {
  head_.edit(0).set_last_row(head().last_row() + 1);
  return head().last_row();
}

append_outcome access_table::apply(std::string_view body, unix_ms entry_ms, std::uint64_t position,
                                   const std::function<bool()>& is_used) {
  v1::AccessRow& row = head_.edit_or_add(0);
  row.set_streak_bytes(streak_with(body, position));
  row.set_streak_end(position + 1);
  auto c = parse_command<v1::AccessCommand>(body);
  c.DiscardUnknownFields();
  if (c.has_patch()) return patch(c.patch());
  if (c.has_issue() && is_valid_issue(c.issue())) return issue(c.issue(), entry_ms);
  if (c.has_restore() && is_used) return add_saved(c.restore(), is_used);
  if (!c.has_revoke())
    return {.code = errc::invalid_argument, .detail = "malformed change of rules or tokens"};
  if (!drop_token(c.revoke()))
    return {.code = errc::not_found, .detail = "the cluster has no token with this id"};
  row.set_restrictions(row.restrictions() + 1);
  return {};
}

result<access_table::difference> access_table::difference_of(const v1::PolicyPatch& wanted) const {
  if (wanted.has_expected() && wanted.expected() != revision()) {
    return error{errc::expected_offset_missed,
                 fmt::format("the rules have revision {}, not {}", revision(), wanted.expected())};
  }
  difference made;
  made.bytes_after = rules_bytes_;
  for (const std::string& text : wanted.remove()) {
    if (rules_.contains(text) && made.removed.insert(text).second) made.bytes_after -= text.size();
  }
  for (const std::string& text : wanted.add()) {
    // A rule that is in both lists stays.
    if (rules_.contains(text) ? made.removed.erase(text) > 0 : made.added.insert(text).second)
      made.bytes_after += text.size();
  }
  const std::size_t count = rules_.size() + made.added.size() - made.removed.size();
  if (count <= proto::k_rules_max && made.bytes_after <= proto::k_rules_bytes_max) return made;
  return error{errc::limit_reached,
               fmt::format("the cluster would have {} rules of {} bytes; the limits are {} and {}. "
                           "Use groups, or one rule with {{subject}}",
                           count, made.bytes_after, proto::k_rules_max, proto::k_rules_bytes_max)};
}

append_outcome access_table::patch(const v1::PolicyPatch& wanted) {
  const auto change = difference_of(wanted);
  if (!change) {
    return {.code = change.code(),
            .detail = change.error().detail,
            .offset = record_offset(revision())};
  }
  for (const std::string& text : change->removed)
    rules_.erase(text);
  for (const std::string& text : change->added)
    rules_.put(text, {next_row()});
  rules_bytes_ = change->bytes_after;
  if (!change->added.empty() || !change->removed.empty())
    head_.edit(0).set_revision(revision() + 1);
  // A new epoch stops the writes of members that lag, so a mere grant starts none.
  if (std::ranges::any_of(change->added, may_restrict) ||
      !std::ranges::all_of(change->removed, is_restriction))
    head_.edit(0).set_restrictions(head().restrictions() + 1);
  v1::AccessAnswer answer;
  answer.set_revision(revision());
  answer.set_added(change->added.size());
  answer.set_removed(change->removed.size());
  return {.answer = answer.SerializeAsString()};
}

append_outcome access_table::issue(const v1::TokenIssue& wanted, unix_ms entry_ms) {
  v1::IssuedToken made = wanted.token();
  if (tokens_.contains(made.id()))
    return {.code = errc::already_exists, .detail = "the cluster has a token with this id"};
  // If one of the two clocks is ahead, it neither drops tokens nor prolongs this one.
  const unix_ms now_ms = std::min<unix_ms>(made.created_ms(), entry_ms);
  const unix_ms sure_ms =
      wanted.has_trusted_ms() ? std::min<unix_ms>(now_ms, wanted.trusted_ms()) : now_ms;
  while (!by_expiry_.empty() && by_expiry_.begin()->first <= sure_ms) {
    const bool was_there = drop_token(std::string(by_expiry_.begin()->second));
    CAIRN_CHECK(was_there, "an expiry belongs to no token");
  }
  if (tokens_.size() >= proto::k_issued_tokens_max) {
    return {.code = errc::limit_reached,
            .detail = fmt::format("the cluster has {} tokens, which is the limit; revoke some",
                                  tokens_.size())};
  }
  made.set_created_ms(now_ms);
  made.set_expires_ms(now_ms + static_cast<unix_ms>(wanted.lifetime_ms()));
  by_expiry_.emplace(made.expires_ms(), made.id());
  tokens_.put(made.id(), {next_row(), made});
  v1::AccessAnswer answer;
  answer.set_expires_ms(made.expires_ms());
  return {.answer = answer.SerializeAsString()};
}

append_outcome access_table::add_saved(const v1::AccessRestore& wanted,
                                       const std::function<bool()>& is_used) {
  if (wanted.mark().empty() || wanted.mark().size() > proto::k_token_text_bytes_max ||
      !std::ranges::all_of(wanted.tokens(), proto::is_whole_token))
    return {.code = errc::invalid_argument, .detail = "malformed rules or tokens of a backup"};
  // Otherwise it would bring back what was revoked since the first attempt.
  if (wanted.mark() == restore_mark()) return {};
  if (is_used())
    return {.code = errc::already_exists,
            .detail = "the cluster has had a record, a deletion or a restore"};
  std::map<std::string_view, const v1::IssuedToken*> added;
  for (const v1::IssuedToken& one : wanted.tokens()) {
    if (!tokens_.contains(one.id())) added.emplace(one.id(), &one);
  }
  if (const std::size_t count = tokens_.size() + added.size(); count > proto::k_issued_tokens_max) {
    return {.code = errc::limit_reached,
            .detail = fmt::format("the cluster would have {} tokens; the limit is {}", count,
                                  proto::k_issued_tokens_max)};
  }
  append_outcome patched = patch(wanted.patch());
  if (patched.code != errc::none) return patched;
  for (const auto& [id, one] : added) {
    by_expiry_.emplace(one->expires_ms(), id);
    tokens_.put(one->id(), {next_row(), *one});
  }
  head_.edit(0).set_restore_mark(wanted.mark());
  return patched;
}

bool access_table::drop_token(const std::string& id) {
  const auto gone = tokens_.erase(id);
  if (!gone) return false;
  by_expiry_.erase({gone->saved.expires_ms(), id});
  ++dropped_tokens_;
  return true;
}

std::uint64_t access_table::streak_with(std::string_view body, std::uint64_t position) const {
  return (head().streak_end() == position ? head().streak_bytes() : 0) + body.size() +
         k_access_headers_bytes;
}

bool access_table::only_restricts(const v1::AccessCommand& c) const {
  if (c.has_revoke()) return tokens_.contains(c.revoke());
  const auto change = difference_of(c.patch());
  return change && change->added.size() + change->removed.size() > 0 &&
         std::ranges::all_of(change->added, is_restriction) &&
         std::ranges::none_of(change->removed, is_restriction);
}

// Like a deletion, a restriction cannot be repeated. Other changes can, so a long streak of them
// must leave the last reserve to deletions.
room_use access_table::use_of(std::string_view body, std::uint64_t position) const {
  const bool is_urgent = streak_with(body, position) <= k_access_streak_bytes_max ||
                         (body.size() <= k_access_streak_bytes_max &&
                          only_restricts(parse_command<v1::AccessCommand>(body)));
  return is_urgent ? room_use::frees : room_use::minor;
}

status access_table::finish_restore() {
  std::uint64_t last_row = 0;
  for (const auto& [text, one] : rules()) {
    rules_bytes_ += text.size();
    last_row = std::max(last_row, one.row);
  }
  for (const auto& [id, one] : tokens()) {
    by_expiry_.emplace(one.saved.expires_ms(), id);
    last_row = std::max(last_row, one.row);
  }
  if (last_row <= head().last_row()) return {};
  return error{errc::corruption, "a rule or token has a number that was never given out"};
}

std::string access_table::rule_format::save(const std::string& text, const rule& /*one*/) {
  v1::RuleRow saved;
  saved.set_rule(text);
  return saved.SerializeAsString();
}

bool access_table::rule_format::load(std::uint64_t number, std::string_view body, std::string& text,
                                     rule& one) {
  v1::RuleRow saved;
  if (!parse_row(body, saved)) return false;
  text = saved.rule();
  one.row = number;
  return true;
}

std::string access_table::token_format::save(const std::string& /*id*/, const token& one) {
  return one.saved.SerializeAsString();
}

bool access_table::token_format::load(std::uint64_t number, std::string_view body, std::string& id,
                                      token& one) {
  if (!parse_row(body, one.saved)) return false;
  id = one.saved.id();
  one.row = number;
  return true;
}

}  // namespace cairn::actors
