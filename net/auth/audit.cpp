#include "net/auth/audit.hpp"

#include "net/auth/issued_token.hpp"
#include "storage/base/log_line.hpp"

#include <utility>
#include <vector>

namespace cairn::net {

namespace {

/// More at once could push other lines out of the logger's queue.
constexpr std::size_t k_change_lines_max = 256;

/// The observer makes the logger build the line at any log level; the field `audit` makes it write
/// the line.
log_line audit_line() {
  return {log_component::gateway, log_level::warning, [](log_record&) {}};
}

log_line with_facts(log_line&& line, std::string_view result, const audit_facts& facts) {
  return std::move(line)
      .field("audit", result)
      .field("subject", facts.subject)
      .field("token_id", facts.token_id)
      .field("action", facts.action)
      .field(facts.is_prefix ? "prefix" : "stream", hide_secrets(facts.stream))
      .field("protocol", facts.door)
      .field("request", hide_secrets(facts.request))
      .field("client", facts.address);
}

/// At least one. Each fits into a field, and ends after a quoted value or a word if it can.
std::vector<std::string_view> pieces_of_change(std::string_view text) {
  std::vector<std::string_view> pieces;
  while (text.size() > k_log_value_bytes_max) {
    std::string_view piece = text.substr(0, k_log_value_bytes_max);
    if (const auto quote = piece.rfind("\" "); quote != std::string_view::npos) {
      piece = piece.substr(0, quote + 2);
    } else if (const auto space = piece.rfind(' '); space != std::string_view::npos) {
      piece = piece.substr(0, space + 1);
    }
    pieces.push_back(piece);
    text.remove_prefix(piece.size());
  }
  pieces.push_back(text);
  return pieces;
}

}  // namespace

void audit_allowed(const audit_facts& facts, std::string_view text) {
  with_facts(audit_line(), "allowed", facts).say("{}", hide_secrets(text));
}

void audit_refused(const audit_facts& facts, std::string_view why) {
  const auto source = facts.subject.empty() ? 0 : 1 + std::hash<std::string>{}(facts.subject) % 64;
  with_facts(audit_line().sparsely(source), "refused", facts)
      .say("a request was refused: {}", hide_secrets(why));
}

void audited_change::end(std::string_view outcome, std::string_view text, std::string_view why) {
  if (std::exchange(has_ended_, true)) return;
  change_ = hide_secrets(change_);
  const auto pieces = pieces_of_change(change_);
  const std::size_t lines = std::min(pieces.size(), k_change_lines_max);
  for (std::size_t i = 1; i <= lines; ++i) {
    with_facts(audit_line(), outcome, facts_)
        .field("change", pieces[i - 1])
        .field("part", lines == 1 ? "" : fmt::format("{}/{}", i, pieces.size()))
        .say("{}{}{}", text, hide_secrets(why),
             i == lines && i < pieces.size() ? "; its further parts are left out" : "");
  }
}

}  // namespace cairn::net
