#pragma once
// One line of a policy: what it says, and its one spelling. Thread-safe. Errors are
// invalid_argument, and never quote a token.

#include "storage/base/result.hpp"

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace cairn::net {

/// No action implies another. The first three apply to streams, the others to the cluster.
enum class action : std::uint8_t { append, read, manage, observe, admin };
inline constexpr std::array k_all_actions{action::append, action::read, action::manage,
                                          action::observe, action::admin};

[[nodiscard]] constexpr bool is_about_streams(action what) {
  return what <= action::manage;
}
[[nodiscard]] std::string_view to_string(action what);
/// Also knows proglog's `produce` and `consume`. The error lists the actions.
[[nodiscard]] result<action> parse_action(std::string_view word);

/// True if a policy can name it: 1 to 256 bytes, no commas, quotes, stars or control characters,
/// and no space at either end.
[[nodiscard]] bool is_subject_name(std::string_view name);

/// In the place of a subject: every authenticated one.
inline constexpr std::string_view k_every_subject = "*";
/// As a part of a pattern: the name of the subject that asks.
inline constexpr std::string_view k_own_name = "{subject}";

enum class rule_kind : char { permission = 'p', membership = 'g', revocation = 'r' };

struct policy_rule {
  rule_kind kind = rule_kind::permission;
  std::string name{};    ///< a subject, a group or k_every_subject; of a revocation: a token's id
  std::string object{};  ///< the pattern of a permission, or the group of a membership
  action what = action::read;
  bool deny = false;
  std::size_t line = 0;  ///< in the file, from 1; 0: the cluster keeps it

  [[nodiscard]] bool in_file() const { return line != 0; }
  /// The one spelling: "p, ci, builds/**, append".
  [[nodiscard]] std::string text() const;
};

/// Checks a row of a file (policy_rows.hpp), without regard to other rows. Leaves `line` at 0.
[[nodiscard]] result<policy_rule> parse_rule(std::span<const std::string> cells);

/// Checks one line, in any form that a file may have, as a rule for the cluster. Returns its one
/// spelling, which means the same in a file.
[[nodiscard]] result<std::string> spell_rule(std::string_view line);
/// Reads what spell_rule() has returned. Checks only the shape, so that a stored rule stays valid
/// when later programs refuse more.
[[nodiscard]] result<policy_rule> read_spelled_rule(std::string_view text);

/// A spreadsheet that expects semicolons keeps `g, bob, staff` in one cell, and pads it with them.
[[nodiscard]] std::string_view without_padding(std::string_view name);

}  // namespace cairn::net
