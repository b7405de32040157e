// The connections to a Kafka cluster, on librdkafka. In this folder, all calls block, and are for
// one thread. They fail with `unavailable`, and a message that has the cause and no password.
#pragma once

#include "apps/move/partition.hpp"
#include "apps/move/properties.hpp"

#include <atomic>
#include <chrono>
#include <librdkafka/rdkafka.h>
#include <map>
#include <mutex>
#include <set>

namespace cairn::moving {

template <class T, auto Destroy>
struct destroyer {
  void operator()(T* object) const { Destroy(object); }
};
template <class T, auto Destroy>
using owned = std::unique_ptr<T, destroyer<T, Destroy>>;
using owned_list = owned<rd_kafka_topic_partition_list_t, rd_kafka_topic_partition_list_destroy>;
using owned_client = owned<rd_kafka_t, rd_kafka_destroy>;
using owned_queue = owned<rd_kafka_queue_t, rd_kafka_queue_destroy>;
using owned_metadata = owned<const rd_kafka_metadata_t, rd_kafka_metadata_destroy>;

/// Each partition has this offset.
[[nodiscard]] owned_list list_of(const std::vector<partition_id>& partitions, std::int64_t offset);
[[nodiscard]] owned_list list_of(const by_partition<committed_offset>& offsets);
[[nodiscard]] std::span<const rd_kafka_topic_partition_t> items_of(
    const rd_kafka_topic_partition_list_t* list);
/// For a function of librdkafka that returns an array and sets its size.
[[nodiscard]] auto items_of(auto get, const auto* from) {
  std::size_t count = 0;
  auto* const first = get(from, &count);
  return std::span(first, count);
}

/// The outcome of one attempt.
struct kafka_reply {
  rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;
  std::string detail{};

  [[nodiscard]] bool ok() const { return code == RD_KAFKA_RESP_ERR_NO_ERROR; }
  /// Null is success.
  [[nodiscard]] static kafka_reply of(const rd_kafka_error_t* failed);
};

/// librdkafka can hang when it closes a client whose topic was deleted. So the clients stay open
/// until the process ends, and their threads use this object: never destroy it.
class kafka_link {
public:
  using clock = std::chrono::steady_clock;
  using admin_call = std::function<void(rd_kafka_AdminOptions_t*, rd_kafka_queue_t*)>;
  using admin_answer = std::function<kafka_reply(rd_kafka_event_t*)>;
  using delivery_handler = void (*)(rd_kafka_t*, const rd_kafka_message_t*, void*);

  /// A call gives up after `patience` without progress, or when `stop` is set.
  kafka_link(std::string address, properties given, clock::duration patience,
             const std::atomic<bool>& stop)
      : address_(std::move(address)), given_(std::move(given)), patience_(patience), stop_(stop) {}

  /// Call it first. invalid_argument: librdkafka refuses a property.
  status connect();
  /// Call it next. It fails if another cluster answers at a broker's advertised address, as at
  /// localhost:9092 behind a tunnel. It warns of a broker that does not answer.
  /// From then on, no client connects to a new or returning broker before the same check, and a
  /// failed check stops the link.
  status check_brokers(const std::function<void(const std::string&)>& warn);
  [[nodiscard]] const std::string& cluster_id() const { return cluster_id_; }

  // These clients join no group, and create no topic by asking for it.
  [[nodiscard]] rd_kafka_t* committed() const { return committed_; }
  [[nodiscard]] rd_kafka_t* uncommitted() const { return uncommitted_; }
  result<rd_kafka_t*> for_groups();
  /// librdkafka 2.0 never forgets a broker. This one knows only the present ones. Give it no topic.
  result<owned_client> open_briefly();
  result<rd_kafka_t*> open_producer(const properties& own, delivery_handler delivered);

  /// Repeats `attempt` while its error may pass. `what` follows "cannot".
  status patiently(std::string_view what, const std::function<kafka_reply()>& attempt);
  /// Likewise, for a call of the admin API.
  status administer(rd_kafka_t* client, std::string_view what, const admin_call& send,
                    const admin_answer& take);
  /// One attempt of that.
  kafka_reply ask(rd_kafka_t* client, const admin_call& send, const admin_answer& take) const;
  /// Also tells the client of new leaders.
  kafka_reply list_topics(rd_kafka_t* client, owned_metadata& into) const;

  /// The timeout of one attempt.
  [[nodiscard]] int attempt_ms() const;
  [[nodiscard]] bool is_stopped() const { return stop_ || has_foreign_; }
  [[nodiscard]] bool gives_up(clock::time_point since) const {
    return is_stopped() || clock::now() - since > patience_;
  }
  [[nodiscard]] error failure(std::string_view what, const kafka_reply& reply);

private:
  result<rd_kafka_t*> open(rd_kafka_type_t type, const properties& own,
                           delivery_handler delivered = nullptr);
  static void note_log_line(const rd_kafka_t* client, int level, const char* kind,
                            const char* text);
  [[nodiscard]] std::string trouble();
  /// Asks for the cluster id there, and notes the result. False: nothing answers. For any thread.
  bool check_address(const std::string& address);
  static int connect_if_checked(int socket, const sockaddr* to, int size, const char* name,
                                void* opaque);
  static int close_socket(int socket, void* opaque);

  const std::string address_;
  const properties given_;
  const clock::duration patience_;
  const std::atomic<bool>& stop_;
  rd_kafka_t* committed_ = nullptr;
  rd_kafka_t* uncommitted_ = nullptr;
  rd_kafka_t* for_groups_ = nullptr;
  std::string cluster_id_;
  std::string foreign_;  // the error about another cluster; fixed once has_foreign_ is set
  std::atomic<bool> has_foreign_ = false;
  std::mutex mutex_;     // guards the rest
  std::string trouble_;  // the last failure of a connection or transaction
  bool needs_checks_ = false;
  std::set<std::string> checked_;  // addresses that lead to this cluster
  std::set<std::string> in_check_;
  std::map<int, std::string> socket_addresses_;
};

}  // namespace cairn::moving
