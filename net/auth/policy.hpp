#pragma once
// The policy file: who may do what to which streams (docs/reference/security.md). Immutable once
// parsed.

#include "storage/base/result.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::net {

/// No action implies another. The first three apply to streams, the others to the cluster.
enum class action : std::uint8_t { append, read, manage, observe, admin };

[[nodiscard]] constexpr bool is_about_streams(action what) {
  return what <= action::manage;
}
[[nodiscard]] std::string_view to_string(action what);
/// Also knows proglog's `produce` and `consume`. invalid_argument lists the actions.
[[nodiscard]] result<action> parse_action(std::string_view word);

/// A `p` line.
struct policy_rule {
  std::string pattern;
  action what = action::read;
  bool deny = false;
  std::size_t line = 0;  ///< from 1
};

struct policy_verdict {
  bool allowed = false;
  std::size_t line = 0;  ///< the deciding line; 0: no line allows it
};

/// The rules for one subject and its groups. Points into its policy.
class subject_rights {
public:
  /// `stream` is empty for actions on the cluster.
  [[nodiscard]] policy_verdict decide(action what, std::string_view stream) const;
  /// Allowed if it is allowed for every possible name that begins with `prefix`.
  [[nodiscard]] policy_verdict decide_all(action what, std::string_view prefix) const;
  /// True if a rule allows it for some name under `prefix`, and not all of them are denied.
  [[nodiscard]] bool allows_some(action what, std::string_view prefix) const;

private:
  friend class policy;
  [[nodiscard]] std::size_t line_for(action what, bool deny, std::string_view name,
                                     bool or_longer) const;
  [[nodiscard]] std::size_t line_for_all(action what, bool deny, std::string_view prefix) const;

  std::vector<const policy_rule*> rules_;  // by line
};

struct policy_row;

class policy {
public:
  /// Reads the bytes of the file: see policy_rows.hpp. invalid_argument: "line 3: ...".
  [[nodiscard]] static result<policy> parse(std::string_view text);

  [[nodiscard]] subject_rights rights_of(const std::string& subject) const;
  /// All subjects and groups that may have a permission. Points into the policy.
  [[nodiscard]] std::set<std::string_view> names() const;
  [[nodiscard]] bool is_revoked(const std::string& token_id) const;

private:
  /// The first name with each outline_of(), and its line.
  using spellings = std::map<std::u32string, std::pair<std::string_view, std::size_t>>;

  status add_row(const policy_row& row, spellings& names);
  status drop_padding();
  static status add_name(std::string_view name, std::size_t line, spellings& names);

  std::multimap<std::string, policy_rule> rules_;   // by subject or group
  std::multimap<std::string, std::string> groups_;  // by member
  std::vector<std::string> revoked_;                // sorted
};

/// True if a policy can name it: 1 to 256 bytes, no commas, quotes, stars or control characters,
/// and no space at either end.
[[nodiscard]] bool is_subject_name(std::string_view name);

}  // namespace cairn::net
