// The limits of the rules and tokens that a cluster keeps. Applying checks them, so a change needs
// a new cluster version.
#pragma once

#include "proto/cairn/v1/access.pb.h"

#include <algorithm>
#include <string_view>

namespace cairn::proto {

inline constexpr std::size_t k_rules_max = 10'000;
inline constexpr std::size_t k_rules_bytes_max = std::size_t{1} << 20U;
inline constexpr std::size_t k_issued_tokens_max = 10'000;
/// For each of a token's texts, such as its note.
inline constexpr std::size_t k_token_text_bytes_max = 256;
inline constexpr std::size_t k_token_hash_bytes = 32;
/// Ten years with their leap days.
inline constexpr std::uint64_t k_token_lifetime_ms_max = std::uint64_t{3653} * 86'400'000;

/// `rule` is in its one spelling.
[[nodiscard]] inline bool is_revocation(std::string_view rule) {
  return rule.starts_with("r, ");
}

/// True if applying accepts it in an AccessRestore.
[[nodiscard]] inline bool is_whole_token(const v1::IssuedToken& t) {
  return !t.id().empty() && !t.subject().empty() && t.hash().size() == k_token_hash_bytes &&
         std::max({t.id().size(), t.subject().size(), t.note().size(), t.created_by().size()}) <=
             k_token_text_bytes_max &&
         t.created_ms() >= 0 && t.created_ms() < INT64_MAX / 2;
}

}  // namespace cairn::proto
