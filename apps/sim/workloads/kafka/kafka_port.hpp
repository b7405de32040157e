// What the CoordinatorActor and the Kafka port keep on a simulated machine.
#pragma once

#include "actors/groups/coordinator.hpp"
#include "actors/replica/messages.hpp"

namespace cairn::sim {

/// Ends with the machine's process.
struct kafka_port {
  static constexpr actors::client_token k_coordinator = 1003;
  static constexpr actors::client_token k_clients = 1004;

  explicit kafka_port(groups::table_reader stored) : coordinator(std::move(stored)) {}

  groups::coordinator coordinator;
  std::uint64_t alarm_ms = UINT64_MAX;  ///< the earliest that is set
  std::uint64_t last_id = 0;
  std::map<groups::call_id, std::function<void(const v1::GroupAnswer&)>> calls;
  std::map<request_id, std::function<void(const append_outcome&)>> writes;
};

}  // namespace cairn::sim
