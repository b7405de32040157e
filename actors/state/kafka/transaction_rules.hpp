// What the commands of Kafka's transactions do to the transaction_table. Streams, cursors and
// readers are left to group_rules. Pure. See docs/internals/formats/transactions.md.
#pragma once

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/rows/room_use.hpp"
#include "proto/command.hpp"

namespace cairn::actors {

struct transaction_result {
  append_outcome outcome{};  ///< without the answer
  v1::TransactionAnswer answer{};
  /// The parts of the transaction that has ended, if any, and its subject.
  std::vector<v1::TransactionPartRow> settled{};
  subject_id owner = k_no_subject;
};

/// Applies a command of the latest entry. Of offsets, it checks only the transaction.
[[nodiscard]] transaction_result apply_transaction_rules(const stream_table& streams,
                                                         transaction_table& table,
                                                         const v1::TransactionCommand& c,
                                                         std::uint64_t position, subject_id who);

/// Why its transaction does not take this batch; nothing if it does. It never creates a stream.
/// not_found, transaction_unknown, producer_fenced, transaction_not_open.
[[nodiscard]] std::optional<append_outcome> refuse_in_transaction(const stream_table& streams,
                                                                  const transaction_table& table,
                                                                  const proto::command& batch);

/// See stream_state::use_of().
[[nodiscard]] room_use use_of_transaction(const transaction_table& table, std::string_view body);

}  // namespace cairn::actors
