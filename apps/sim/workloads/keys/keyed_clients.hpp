// The clients of compacted streams and of transactions: writers, transactional producers, readers
// and an operator. Many of their commands must be refused.
#pragma once

#include "apps/sim/workloads/keys/gaps.hpp"
#include "proto/transactions.hpp"

#include <deque>

namespace cairn::sim {
namespace opt {

inline constexpr option transactors{"transactors"};

}  // namespace opt

class keyed_clients final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::keyed_ms] != 0; }
  using part::part;

  void start() override;
  /// The producers have left their transactions open. Those must time out, and all rounds must end.
  void settle() override;
  /// Fails the run if a reader sleeps there, although it could get a record.
  void reads_woken(node& n) override;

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
  void check_read(const node& n, const read_request& asked, const actors::read_outcome& got);

  void act_after(transactor& t, std::uint64_t delay_ms);
  void plan_init(transactor& t);
  void plan_transaction(transactor& t);
  void take_step(transactor& t, node& n);
  void hear(transactor& t, const append_outcome& outcome);

  gap_checker& checker_ = earlier<gaps>().checker;
  std::deque<transactor> transactors_;
  // By node, its life and the read's id.
  std::map<std::tuple<raft::node_id, std::uint64_t, request_id>, records_query> waiting_;
};

}  // namespace cairn::sim
