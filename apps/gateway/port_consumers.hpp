// Runs the code of actors/subscriptions on a gateway port.
#pragma once

#include "actors/subscriptions/dispatcher.hpp"
#include "actors/subscriptions/task_runner.hpp"
#include "apps/gateway/actor_backend.hpp"

namespace cairn::apps {

class actor_port;

/// Owner: the thread of its port, which outlives it.
class port_consumers final : actors::log_access {
public:
  port_consumers(actor_port& port, const actor_backend& backend) : port_(port), backend_(backend) {}

  /// See backend_port::pull().
  void pull(request_id id, pull_request request, net::completion<leases> done);
  /// The completion for the write `id` of a consumer command. It stores the dead letters that the
  /// command causes, and then calls `done`.
  [[nodiscard]] net::completion<net::append_receipt> after_dead_letters(
      request_id id, net::completion<net::append_receipt> done);
  void run(const actors::subscription_tasks& tasks) { tasks_.run(tasks); }
  /// False: `id` is not one of its requests.
  bool cancel_request(request_id id);

private:
  request_id read(read_request request, std::function<void(actors::read_outcome)> done) override;
  void cancel(request_id id) override;
  void write(proto::command c, std::function<void(append_outcome)> done) override;
  [[nodiscard]] std::uint64_t now_ns() const override;

  actor_port& port_;
  const actor_backend& backend_;
  actors::dispatcher dispatcher_{*this};
  actors::task_runner tasks_{*this};
  std::set<request_id> finishing_;
};

}  // namespace cairn::apps
