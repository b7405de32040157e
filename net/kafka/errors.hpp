// Kafka's error codes. Clients act on the number alone, so the choice decides between a retry, a
// loss and a duplicate.
#pragma once

#include "net/service/failure.hpp"

namespace cairn::net::kafka {

/// More are in cairn.v1.GroupError and cairn.v1.TransactionError.
enum class error_code : std::int16_t {
  none = 0,
  offset_out_of_range = 1,  ///< a consumer jumps to the start or the end
  corrupt_message = 2,
  unknown_topic = 3,
  no_leader = 5,
  not_leader = 6,
  timed_out = 7,  ///< the only one that says "possibly stored"
  message_too_large = 10,
  offset_text_too_large = 12,
  coordinator_loading = 14,
  no_coordinator = 15,
  not_coordinator = 16,
  invalid_topic = 17,
  not_enough_replicas = 19,
  invalid_acks = 21,
  invalid_group_id = 24,
  invalid_commit_size = 28,
  topic_forbidden = 29,
  group_forbidden = 30,
  cluster_forbidden = 31,
  unsupported_mechanism = 33,
  illegal_login_state = 34,
  unsupported_version = 35,
  topic_exists = 36,
  invalid_partitions = 37,
  invalid_replication_factor = 38,
  invalid_assignment = 39,
  invalid_config = 40,
  not_controller = 41,
  invalid_request = 42,
  policy_violation = 44,
  out_of_order_sequence = 45,
  duplicate_sequence = 46,  ///< producers take it for a success without an offset
  invalid_producer_epoch = 47,
  invalid_transaction_state = 48,
  invalid_producer_mapping = 49,
  transactions_forbidden = 53,
  security_disabled = 54,
  not_attempted = 55,
  storage_error = 56,
  login_failed = 58,
  group_not_empty = 68,
  unknown_fetch_session = 70,
  unsupported_compression = 76,
  group_subscribed = 86,
  invalid_record = 87,
  unstable_offset = 88,
  unknown_topic_id = 100,
  unknown_transaction = 105,
};

/// A code, and a sentence for the versions of a response that have room for one.
struct refusal {
  error_code code = error_code::none;
  std::optional<std::string> message{};

  explicit operator bool() const { return code != error_code::none; }
};

[[nodiscard]] refusal of_produce(const failure& what);
/// True if a producer sends the batch again.
[[nodiscard]] bool is_passing(error_code code);
/// Only codes that every consumer expects from Fetch and ListOffsets.
[[nodiscard]] error_code of_read(const failure& what);
/// For changes of topics.
[[nodiscard]] refusal of_change(const failure& what);
/// For calls about groups, and their writes.
[[nodiscard]] error_code of_group(const failure& what);

}  // namespace cairn::net::kafka
