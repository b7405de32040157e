// The clients of compacted streams and of transactions: writers, transactional producers, readers
// and an operator. Many of their commands must be refused.
#pragma once

#include "apps/sim/base/swarm.hpp"
#include "apps/sim/cluster/machine.hpp"
#include "apps/sim/workloads/keys/gap_checker.hpp"
#include "proto/transactions.hpp"

#include <deque>

namespace cairn::sim {

/// They use the machines' consumer_port, and must outlive the scheduler's last event.
class keyed_clients {
public:
  /// All outlive the clients.
  struct surroundings {
    const swarm& config;
    scheduler& time;
    const model& streams;
    gap_checker& checker;
    std::uint64_t& last_value;
    const bool& faults;  ///< the clients stop with them
    /// Runs something on some machine soon, or never.
    std::function<void(std::function<void(machine&)>)> visit;
    std::function<void(const machine&, const std::string&)> fail;
  };

  /// Starts them.
  keyed_clients(std::uint64_t seed, surroundings around);
  keyed_clients(keyed_clients&&) = delete;

  /// Fails the run if a reader sleeps there, although it could get a record.
  void check_waiting(const machine& m);

private:
  struct batch {
    std::string stream{};
    shared_bytes records{};
    std::vector<std::uint64_t> values{};
  };
  /// A batch if that has records, else the command.
  struct step {
    v1::TransactionCommand command{};
    batch sent{};
  };
  struct transactor {
    std::string name;
    std::int64_t id = -1;
    std::int32_t epoch = -1;
    std::uint64_t turn = 0;  // counts its calls; events of an earlier one are dropped
    std::deque<step> plan{};
    std::map<std::string, std::uint64_t> sequences{};
  };

  void repeat(std::uint64_t within_ms, void (keyed_clients::*what)());
  [[nodiscard]] std::string any_stream(bool or_topic);
  [[nodiscard]] batch draw_batch(std::string stream, bool has_keys);
  void write();
  void manage();
  void read();
  void check_read(const machine& m, const read_request& asked, const actors::read_outcome& got);

  void act_after(transactor& t, std::uint64_t delay_ms);
  void plan_init(transactor& t);
  void plan_transaction(transactor& t);
  void send(transactor& t, machine& m);
  void hear(transactor& t, const append_outcome& outcome);

  testing::sim_random random_;
  surroundings world_;
  std::deque<transactor> transactors_;
  // By node, its life and the read's id.
  std::map<std::tuple<raft::node_id, std::uint64_t, request_id>, records_query> waiting_;
};

}  // namespace cairn::sim
