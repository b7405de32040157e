#pragma once
// Which issued tokens an operator must replace, and when. Pure.

#include "net/auth/policy.hpp"
#include "proto/access.hpp"

namespace cairn::net {

struct token_expiry {
  std::string subject;
  std::int64_t expires_ms = 0;
  /// How long before its end it needs attention: two weeks, or a quarter of its lifetime if that is
  /// less. 0 for a lifetime of up to a day, which is short on purpose.
  std::int64_t warning_ms = 0;
};

inline constexpr std::size_t k_token_expiries_max = 100;

/// For each subject the token that needs attention first, and the most urgent subjects first.
/// Leaves out a token that `rules` revoke, that has been expired for its `warning_ms`, or that is
/// replaced. A later token of the subject replaces it if it lasts longer, and has the same note or
/// was issued during the warning: another note may mean another program.
[[nodiscard]] std::vector<token_expiry> next_expiries(std::vector<v1::IssuedToken> tokens,
                                                      const policy& rules, std::int64_t now_ms);

}  // namespace cairn::net
