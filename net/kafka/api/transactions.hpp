// What the calls of a transactional producer share. See docs/reference/kafka.md.
#pragma once

#include "net/kafka/api/names.hpp"
#include "proto/transactions.hpp"

namespace cairn::net::kafka {

struct transactional_producer {
  std::string transaction;
  std::int64_t id = -1;
  std::int16_t epoch = -1;
};

/// Of AddPartitionsToTxn and TxnOffsetCommit.
struct partition_errors_reply {
  std::int32_t throttle_ms = 0;
  std::vector<topic_of<partition_error>> topics;
  void fields(auto& f) { f(throttle_ms)(topics); }
};

/// invalid_request, or transactions_forbidden.
[[nodiscard]] refusal check_transaction(exchange& x, const std::string& id);
[[nodiscard]] v1::TransactionCommand command_of(const transactional_producer& from);

/// Writes a command that counts only in the current term, if this node is the coordinator. Checks
/// no permission. Without an error, the command is durable. After no_coordinator it may be, and
/// clients repeat the call. `knows_fenced`: this version of the call has the code 90.
void send_transaction(exchange& x, v1::TransactionCommand c, bool knows_fenced,
                      const std::function<void(error_code, const v1::TransactionAnswer&)>& done);

}  // namespace cairn::net::kafka
