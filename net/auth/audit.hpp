#pragma once
// The lines of the audit log (docs/operate/access.md). Log levels do not switch them off.

#include <string>
#include <string_view>

namespace cairn::net {

/// Who has asked for what. No secrets.
struct audit_facts {
  std::string subject{};  ///< empty: not known
  std::string token_id{};
  std::string_view action{};  ///< a literal
  std::string stream{};
  bool is_prefix = false;
  const char* door = "";  ///< a literal
  std::string request{};
  std::string address{};
};

void audit_allowed(const audit_facts& facts, std::string_view text);
/// Rate-limited for each subject, so that strangers cannot hide the attempts of a known client.
void audit_refused(const audit_facts& facts, std::string_view why);

/// A change that was allowed. Logs exactly one outcome: the first that it is told, or `unknown`
/// when it is destroyed. Used by one thread at a time.
class audited_change {
public:
  /// `change` has the new values, and no secrets. A long one takes several lines.
  audited_change(audit_facts facts, std::string change)
      : facts_(std::move(facts)), change_(std::move(change)) {}
  ~audited_change() { unknown("the request ended before the answer"); }
  audited_change(const audited_change&) = delete;
  audited_change& operator=(const audited_change&) = delete;

  void done() { end("done", "a change was made", {}); }
  /// Nothing has changed, and nothing will.
  void failed(std::string_view why) { end("failed", "a change has failed: ", why); }
  void unknown(std::string_view why) { end("unknown", "a change may have been made: ", why); }

private:
  void end(std::string_view outcome, std::string_view text, std::string_view why);

  audit_facts facts_;
  std::string change_;
  bool has_ended_ = false;
};

}  // namespace cairn::net
