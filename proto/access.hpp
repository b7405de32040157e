// The limits of the rules and tokens that a cluster keeps. Applying checks them, so a change needs
// a new cluster version.
#pragma once

#include "proto/cairn/v1/access.pb.h"

namespace cairn::proto {

inline constexpr std::size_t k_rules_max = 10'000;
inline constexpr std::size_t k_rules_bytes_max = std::size_t{1} << 20U;
inline constexpr std::size_t k_issued_tokens_max = 10'000;
/// For each of a token's texts, such as its note.
inline constexpr std::size_t k_token_text_bytes_max = 256;
inline constexpr std::size_t k_token_hash_bytes = 32;
/// Ten years with their leap days.
inline constexpr std::uint64_t k_token_lifetime_ms_max = std::uint64_t{3653} * 86'400'000;

}  // namespace cairn::proto
