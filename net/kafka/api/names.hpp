// What the handlers share: the names of topics and groups with their permissions, topic ids, the
// brokers, and commands.
#pragma once

#include "net/kafka/exchange.hpp"
#include "proto/topics.hpp"

#include <set>

namespace cairn::net::kafka {

/// How long a request waits for the leader's word. Clients try another node after that.
inline constexpr std::chrono::milliseconds k_leader_patience{2'000};

/// Kafka's sets of authorized operations. Some clients fail if they ask for one and get none.
inline constexpr std::int32_t k_no_operations = std::numeric_limits<std::int32_t>::min();
[[nodiscard]] std::int32_t operations_on_topic(const caller& who, std::string_view stream);
[[nodiscard]] std::int32_t operations_on_cluster(const caller& who);
/// Read, delete and describe: one permission allows all three.
inline constexpr std::int32_t k_group_operations = 1 << 3 | 1 << 6 | 1 << 8;

/// Many messages are lists of these.
template <class Partition>
struct topic_of {
  std::string name;
  std::vector<Partition> partitions{};

  void fields(auto& f) { f(name)(partitions); }
};

struct partition_error {
  std::int32_t index = 0;
  error_code error{};
  void fields(auto& f) { f(index)(error); }
};

/// Adds an element to a list of a reply, and returns it. Completions refer to elements, so the list
/// must have its room before.
template <class T>
T& add_to(std::vector<T>& all, T one) {
  CAIRN_CHECK(all.size() < all.capacity(), "a list of {} elements would move", all.size());
  return all.emplace_back(std::move(one));
}

/// The keys that occur more than once. Kafka refuses all entries that have one.
template <class T, class KeyOf>
[[nodiscard]] auto repeated_in(const std::vector<T>& all, KeyOf key_of) {
  std::set<std::remove_cvref_t<std::invoke_result_t<KeyOf, const T&>>> seen;
  decltype(seen) repeated;
  for (const T& one : all) {
    if (const auto [at, is_new] = seen.insert(std::invoke(key_of, one)); !is_new)
      repeated.insert(*at);
  }
  return repeated;
}
[[nodiscard]] inline refusal named_twice(std::string_view what) {
  return {error_code::invalid_request, fmt::format("the request names {} twice", what)};
}

/// Kafka keeps its own state in these. A monitor that found one empty would report that all is
/// well.
[[nodiscard]] inline bool is_internal_topic(std::string_view topic) {
  return topic == "__consumer_offsets" || topic == "__transaction_state";
}

/// True with any permission for the stream.
[[nodiscard]] bool may_see(const caller& who, std::string_view stream);
/// invalid_topic, or topic_forbidden.
[[nodiscard]] refusal check_topic(exchange& x, const std::string& topic, action needed);
/// Tells the audit log that `change` has failed before it became a command. Does nothing unless
/// `why` is a refusal, and the request was allowed to manage the stream.
void audit_refusal(const exchange& x, const std::string& stream, std::string change,
                   const refusal& why);
/// As check_topic(), but any permission for the topic will do.
[[nodiscard]] refusal check_topic_visible(exchange& x, const std::string& topic);
/// invalid_group_id, or group_forbidden.
[[nodiscard]] error_code check_group(exchange& x, const std::string& group);
/// For the queries of storage/base/topic.hpp. Null while authentication is off.
[[nodiscard]] std::shared_ptr<const consumer_page::filter> visible_to(const exchange& x,
                                                                      action needed = action::read);
[[nodiscard]] refusal missing_topic(const std::string& topic);

/// The stream of a partition, which may not exist. Empty: no partition has such a name.
[[nodiscard]] std::string stream_of(const std::string& topic, std::int32_t partition);
/// Likewise, but empty exactly if `answer` then has an error. Bad names get unknown_topic.
[[nodiscard]] std::string stream_or_error(const std::string& topic, partition_error& answer);
/// Its keys point into the names of the streams.
using partitions_by_topic = std::map<std::string_view, std::set<std::int32_t>>;
void add_stream(partitions_by_topic& to, std::string_view stream);
[[nodiscard]] std::optional<topic_info> find_topic(const exchange& x, const std::string& topic);
/// Checks no permission.
[[nodiscard]] std::optional<topic_info> find_topic(const exchange& x, const uuid& id);
/// True while a restore or an undo fills the partition. What it has so far would make consumers
/// jump, so every read must get not_leader, which all clients retry.
[[nodiscard]] bool is_unfinished(const exchange& x, const std::string& stream);
[[nodiscard]] uuid id_of(const exchange& x, const topic_info& topic);

/// The partitions that one request may still create, change or delete. Applying more at once would
/// stall the log.
class partition_budget {
public:
  static constexpr std::uint32_t k_most = 2 * k_partitions_max;

  /// policy_violation: it has taken nothing.
  [[nodiscard]] refusal take(std::uint32_t partitions) {
    if (partitions > left_) {
      return {error_code::policy_violation,
              fmt::format("one request can create, change or delete at most {} partitions; send "
                          "the rest in another",
                          k_most)};
    }
    left_ -= partitions;
    return {};
  }

private:
  std::uint32_t left_ = k_most;
};

struct broker_address {
  std::int32_t id = -1;
  std::string host{};
  std::int32_t port = -1;
  nullable_string rack{};
};

/// The cluster as the clients of one listener are to see it.
struct cluster_facts {
  explicit cluster_facts(const exchange& x);

  std::string cluster_id;
  std::vector<broker_address> brokers;  ///< also those that have just failed
  std::vector<std::int32_t> replicas;
  std::vector<std::int32_t> in_sync;
  std::vector<std::int32_t> offline;
  std::int32_t leader = -1;  ///< of all partitions, and the controller
  broker_address coordinator;
  std::string why_no_coordinator;
  std::string why_no_transactions;  ///< usually empty
};

/// Writes a command. `done` gets the state's answer.
void send_command(exchange& x, const v1::KafkaCommand& c, std::int32_t timeout_ms,
                  completion<v1::KafkaAnswer> done);
/// Asks the coordinator about `call.group()`, if the client may. After a failure, the answer has
/// only an error. `wait`: how long other members may hold it up.
void ask_coordinator(exchange& x, v1::GroupCall call,
                     const std::function<void(error_code, const v1::GroupAnswer&)>& done,
                     std::chrono::milliseconds wait = {});

}  // namespace cairn::net::kafka
