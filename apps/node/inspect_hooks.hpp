#pragma once
// Facts about the process for the InspectActor.

#include "actors/inspect/inspect_actor.hpp"
#include "net/loop/client_table.hpp"
#include "storage/base/latest.hpp"
#include "storage/files/env.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

namespace cairn::apps {

struct process_sources {
  std::string data_dir;
  std::string peer;  ///< where other nodes reach it
  std::string grpc{};
  std::shared_ptr<const latest<std::string>>
      http;  ///< where clients reach it; empty until the gateway listens
  std::shared_ptr<const latest<std::vector<net::client_activity>>> clients;
  unix_ms started_ms = 0;
  std::shared_ptr<const latest<v1::SubscriptionHealth>> subscriptions{};  ///< may be null
  std::shared_ptr<const latest<v1::TransactionHealth>> transactions{};    ///< likewise
  std::function<void(v1::NodeFacts&)> memory;                             ///< adds the budgets
  std::function<std::map<std::string, std::string>()> flags;              ///< see NodeFacts
  std::function<std::uint32_t()> observers;  ///< number of linked consoles
};

/// Fills in version, addresses, disk, memory and threads. Reads /proc and the free disk space,
/// which takes well below a millisecond.
[[nodiscard]] std::function<void(v1::NodeFacts&)> process_facts_hook(process_sources sources);

}  // namespace cairn::apps
