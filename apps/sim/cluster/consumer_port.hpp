// What a gateway port does for subscriptions, on a simulated node: it runs the real dispatcher and
// task runner. It is also the simplest way for any client to read and write.
#pragma once

#include "actors/subscriptions/dispatcher.hpp"
#include "actors/subscriptions/task_runner.hpp"
#include "apps/sim/base/scheduler.hpp"
#include "apps/sim/cluster/read_port.hpp"
#include "apps/sim/cluster/replica_port.hpp"

namespace cairn::sim {

/// Ends with the node's process, before its other ports.
class consumer_port final : public actors::log_access {
public:
  static constexpr std::uint64_t k_write_ns = 3 * k_ns_per_s;

  explicit consumer_port(node& of) : node_(of) {}

  request_id read(read_request request, std::function<void(actors::read_outcome)> done) override;
  void cancel(request_id id) override;
  void write(proto::command c, std::function<void(append_outcome)> done) override;
  [[nodiscard]] std::uint64_t now_ns() const override;

  /// The queries of the waiting pulls.
  [[nodiscard]] std::vector<work_query> sleeping() const;

private:
  node& node_;
  request_id last_id_ = std::uint64_t{1} << 40U;  // above those of cluster::next_id()
  std::map<request_id, work_query> looks_;        // the open reads that take any work

public:
  actors::dispatcher pulls{*this};
  actors::task_runner tasks{*this};
};

}  // namespace cairn::sim
