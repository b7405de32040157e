// What the CoordinatorActor and the Kafka port do on each node, with the real coordinator.
#pragma once

#include "actors/groups/coordinator.hpp"
#include "apps/sim/cluster/part.hpp"
#include "apps/sim/workloads/kafka/group_checker.hpp"

namespace cairn::sim {
namespace opt {

/// A topic is created, grown or deleted. 0: there are no Kafka clients.
inline constexpr option topic_ms{"topic_ms"};
inline constexpr option without_kafka{"without_kafka"};  ///< the first have no port

}  // namespace opt

class coordinators final : public part {
public:
  using answer_handler = std::function<void(const v1::GroupAnswer&)>;

  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::topic_ms] != 0; }
  using part::part;

  void stop_faults() override;
  void after_commit(const raft::entry& e) override { cluster_.fail(checker_.apply(e)); }
  void opened(node& n) override;
  void stopped(node& n) override { ports_[n.index].reset(); }
  void leadership_changed(node& n) override;

  /// As actors::coordinator_of(), which needs CAF. Null: that node knows none.
  [[nodiscard]] node* seen_by(const node& n) const;
  // Neither callback runs if the node stops. While there are faults, a call may lose its answer.
  void call(node& n, const v1::GroupCall& sent, answer_handler done);
  void write(node& n, const proto::command& c, std::uint64_t delay_ns,
             replica_port::write_done done);

  /// True if no node has a group, or an open call or write.
  [[nodiscard]] bool is_idle() const;
  void count(counters& to) const override {
    to.add("groups", "generations", checker_.generations);
    to.add("groups", "replacements", checker_.replacements);
  }
  [[nodiscard]] const group_checker& checker() const { return checker_; }

private:
  static constexpr actors::client_token k_coordinator = 1003;
  static constexpr actors::client_token k_clients = 1004;

  /// Ends with its node's process.
  struct kafka_port {
    explicit kafka_port(groups::table_reader stored) : coordinator(std::move(stored)) {}

    groups::coordinator coordinator;
    std::uint64_t alarm_ms = UINT64_MAX;  // the earliest that is set
    std::uint64_t last_id = 0;
    std::map<groups::call_id, answer_handler> calls;
  };

  void to_coordinator(node& n, std::uint64_t delay_ns, std::function<void(kafka_port&)> input);
  void carry_out(node& n, groups::effects out);

  std::vector<std::unique_ptr<kafka_port>> ports_{cluster_.nodes.size()};  // by index
  std::uint64_t without_port_ = options_[opt::without_kafka];
  group_checker checker_{counts_};
};

}  // namespace cairn::sim
