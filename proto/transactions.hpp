// The names and limits of Kafka's transactions. See docs/reference/kafka.md.
#pragma once

#include "proto/cairn/v1/transaction.pb.h"
#include "proto/topics.hpp"

namespace cairn::proto {

/// Stands before a transactional id in the policy.
inline constexpr std::string_view k_transaction_permission_prefix = "kafka:transaction/";
inline constexpr std::int32_t k_transaction_timeout_ms_max = 86'400'000;
/// The highest epoch that a producer gets. The next one fences it.
inline constexpr std::int32_t k_transaction_epoch_max = 32'766;
/// An id without an open transaction is forgotten after this time.
inline constexpr unix_ms k_transaction_idle_ms = unix_ms{7} * 86'400'000;

[[nodiscard]] inline bool is_transaction_timeout(std::int32_t timeout_ms) {
  return timeout_ms > 0 && timeout_ms <= k_transaction_timeout_ms_max;
}
/// Ids have the limits of group ids, and are escaped like them.
[[nodiscard]] inline bool is_transaction_id(std::string_view id) {
  return is_group_id(id);
}
/// A subject needs `append` on this name to use the id.
[[nodiscard]] inline std::string permission_of_transaction(std::string_view id) {
  return std::string(k_transaction_permission_prefix) + cursor_of_group(id);
}

}  // namespace cairn::proto
