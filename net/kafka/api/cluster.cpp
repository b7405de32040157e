// FindCoordinator and DescribeCluster.
#include "net/kafka/api/table.hpp"
#include "net/kafka/api/transactions.hpp"

namespace cairn::net::kafka {
namespace {

struct find_coordinator_request {
  static constexpr std::int8_t k_group = 0;
  static constexpr std::int8_t k_transaction = 1;
  std::string key;
  std::int8_t type = k_group;
  std::vector<std::string> keys;
  void fields(auto& f) { f(key, until(3))(type, since(1))(keys, since(4)); }
};

struct find_coordinator_reply {
  struct found {
    std::string key;
    broker_address at{};
    refusal refused{};
    void fields(auto& f) { f(key)(at.id)(at.host)(at.port)(refused.code)(refused.message); }
  };
  std::int32_t throttle_ms = 0;
  found only;
  std::vector<found> all;
  void fields(auto& f) {
    f(throttle_ms, since(1))(only.refused.code, until(3))(only.refused.message, {1, 3});
    f(only.at.id, until(3))(only.at.host, until(3))(only.at.port, until(3))(all, since(4));
  }
};

class find_coordinator_handler final
    : public typed_exchange<find_coordinator_request, find_coordinator_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    const broker_list all = node().brokers();
    // A refusal ends the producer, so it must not come from an outdated cluster version.
    const bool would_refuse = is_for_transactions() && !all.no_transactions.empty();
    if (all.leader != 0 && !would_refuse) return answer();
    catch_up(k_leader_patience, [this](const auto&) { answer(); });
  }

  [[nodiscard]] bool is_for_transactions() const {
    return asked.type == find_coordinator_request::k_transaction;
  }

  void answer() {
    const cluster_facts cluster(*this);
    if (version < 4) reply.only = find(asked.key, cluster);
    for (const std::string& key : asked.keys)
      reply.all.push_back(find(key, cluster));
  }

  find_coordinator_reply::found find(const std::string& key, const cluster_facts& cluster) {
    if (!is_for_transactions() && asked.type != find_coordinator_request::k_group)
      return {key,
              {},
              {error_code::invalid_request,
               "only consumer groups and transactions have a coordinator"}};
    // An invalid id is reported by its own calls. Here clients would only try again.
    if (is_for_transactions()) {
      const refusal refused = check_transaction(*this, key);
      if (refused.code == error_code::transactions_forbidden) return {key, {}, refused};
      // With this code, producers fail at once and show the message.
      if (cluster.coordinator.id >= 0 && !cluster.why_no_transactions.empty())
        return {key, {}, {error_code::transactions_forbidden, cluster.why_no_transactions}};
    } else if (check_group(*this, key) == error_code::group_forbidden) {
      return {key,
              {},
              {error_code::group_forbidden,
               fmt::format("'{}' lacks the permission 'read' for '{}'", who.subject(),
                           proto::permission_of_group(key))}};
    }
    if (cluster.coordinator.id >= 0) return {key, cluster.coordinator};
    return {key, {}, {error_code::no_coordinator, cluster.why_no_coordinator}};
  }
};

struct describe_cluster_request {
  bool wants_operations = false;
  std::int8_t endpoints = 1;  // those of brokers
  void fields(auto& f) { f(wants_operations)(endpoints, since(1)); }
};

struct describe_cluster_reply {
  struct broker : broker_address {
    void fields(auto& f) { f(id)(host)(port)(rack); }
  };
  std::int32_t throttle_ms = 0;
  refusal refused;
  std::int8_t endpoints = 1;
  std::string cluster_id;
  std::int32_t controller = -1;
  std::vector<broker> brokers;
  std::int32_t operations = k_no_operations;
  void fields(auto& f) {
    f(throttle_ms)(refused.code)(refused.message)(endpoints, since(1))(cluster_id)(controller);
    f(brokers)(operations);
  }
};

class describe_cluster_handler final
    : public typed_exchange<describe_cluster_request, describe_cluster_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    if (asked.endpoints != reply.endpoints) {
      reply.refused = {error_code::invalid_request, "Cairn has no separate controllers"};
      return;
    }
    const cluster_facts cluster(*this);
    reply.cluster_id = cluster.cluster_id;
    reply.controller = cluster.leader;
    if (asked.wants_operations) reply.operations = operations_on_cluster(who);
    for (const broker_address& one : cluster.brokers)
      reply.brokers.push_back({one});
  }
};

}  // namespace

std::unique_ptr<exchange> make_find_coordinator(session& owner) {
  return std::make_unique<find_coordinator_handler>(owner);
}

std::unique_ptr<exchange> make_describe_cluster(session& owner) {
  return std::make_unique<describe_cluster_handler>(owner);
}

}  // namespace cairn::net::kafka
