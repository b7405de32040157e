// Metadata: the brokers, and topics with their partitions. It may create topics.
#include "net/kafka/api/names.hpp"
#include "net/kafka/api/table.hpp"
#include "storage/base/log_line.hpp"

#include <set>

namespace cairn::net::kafka {
namespace {

/// Long enough for an election, so that a client learns the new leader with its first question.
constexpr std::chrono::milliseconds k_metadata_patience{1'000};
constexpr int k_first_version_with_null_names = 12;

struct metadata_request {
  struct topic {
    uuid id{};
    nullable_string name;
    void fields(auto& f) { f(id, since(10))(name); }
  };
  std::optional<std::vector<topic>> topics;  // null: all. In version 0, empty means that
  bool may_create = true;
  bool wants_cluster_operations = false;
  bool wants_operations = false;
  void fields(auto& f) {
    f(topics)(may_create, since(4))(wants_cluster_operations, {8, 10});
    f(wants_operations, since(8));
  }
};

struct metadata_reply {
  struct broker : broker_address {
    void fields(auto& f) { f(id)(host)(port)(rack, since(1)); }
  };
  /// All partitions are alike but for their numbers.
  struct partition {
    std::int32_t index = 0;
    cluster_facts* cluster = nullptr;
    void fields(auto& f) {
      error_code error = cluster->leader < 0 ? error_code::no_leader : error_code::none;
      std::int32_t leader_epoch = -1;  // committed records never change, so clients need not check
      f(error)(index)(cluster->leader)(leader_epoch, since(7))(cluster->replicas)(cluster->in_sync);
      f(cluster->offline, since(5));
    }
  };
  struct topic {
    error_code error{};
    nullable_string name{};
    uuid id{};
    bool is_internal = false;
    std::vector<partition> partitions{};
    std::int32_t operations = k_no_operations;
    void fields(auto& f) {
      f(error)(name)(id, since(10))(is_internal, since(1))(partitions)(operations, since(8));
    }
  };
  std::int32_t throttle_ms = 0;
  std::vector<broker> brokers;
  nullable_string cluster_id;
  std::int32_t controller = -1;
  std::vector<topic> topics;
  std::int32_t operations = k_no_operations;
  void fields(auto& f) {
    f(throttle_ms, since(3))(brokers)(cluster_id, since(2))(controller, since(1))(topics);
    f(operations, {8, 10});
  }
};

class metadata_handler final : public typed_exchange<metadata_request, metadata_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    catch_up(k_metadata_patience, [this](const std::optional<failure>& failed) {
      const cluster_facts& cluster = cluster_.emplace(*this);
      // Clients take "no such topic" seriously, so it needs the leader's word.
      is_sure_ = !failed && cluster.leader >= 0;
      for (const broker_address& one : cluster.brokers)
        reply.brokers.push_back({one});
      if (!cluster.cluster_id.empty()) reply.cluster_id = cluster.cluster_id;
      reply.controller = cluster.leader;
      if (asked.wants_cluster_operations) reply.operations = operations_on_cluster(who);
      if (!asked.topics || (version == 0 && asked.topics->empty())) {
        // Without a leader, the errors of the partitions show that the list may be old.
        return failed && cluster.leader >= 0 ? give_up(*failed) : list_all();
      }
      std::set<std::pair<nullable_string, uuid>> seen;
      reply.topics.reserve(asked.topics->size());
      for (const metadata_request::topic& wanted : *asked.topics) {
        const bool by_id = wanted.name.value_or("").empty() && wanted.id != uuid{};
        if (!seen.emplace(by_id ? std::nullopt : wanted.name, by_id ? wanted.id : uuid{}).second)
          continue;
        metadata_reply::topic& answer = add_to(reply.topics, {});
        by_id ? look_up(wanted.id, answer) : look_up(wanted.name.value_or(""), answer);
      }
    });
  }

  void describe(const topic_info& topic, metadata_reply::topic& answer) {
    answer.error = error_code::no_leader;  // the client asks again
    if (!memory()->grow(topic.partitions * sizeof(metadata_reply::partition))) return;
    answer.error = error_code::none;
    answer.id = id_of(*this, topic);
    if (asked.wants_operations) answer.operations = operations_on_topic(who, topic.stream);
    answer.partitions.reserve(topic.partitions);
    for (std::uint32_t i = 0; i < topic.partitions && cluster_; ++i)
      answer.partitions.push_back({static_cast<std::int32_t>(i), &*cluster_});
  }

  // A list has no field for an error, and a short one makes consumers give up their partitions.
  void give_up(const failure& why) {
    is_silent = true;
    client.end("cannot list the topics: " + why.detail);
  }

  void list_all() {
    read(topics_query{visible_to(*this), memory()}, [this](const outcome<topics_reply>& got) {
      const auto* const found = std::get_if<topics_reply>(&got);
      if (found == nullptr) return give_up(std::get<failure>(got));
      if (!found->resume_after.empty()) {
        log_warning(log_component::gateway)
            .sparsely()
            .say(
                "more than {} streams have valid topic names, so topic lists show only those that "
                "a Kafka client has created or changed. The others still work by name",
                topics_query::k_streams_max);
      }
      reply.topics.reserve(found->topics.size());
      for (const topic_info& topic : found->topics) {
        metadata_reply::topic& answer = add_to(reply.topics, {});
        answer.name = proto::topic_of_stream(topic.stream);
        describe(topic, answer);
      }
    });
  }

  void look_up(const uuid& id, metadata_reply::topic& answer) {
    answer.id = id;
    if (version < k_first_version_with_null_names) answer.name = "";
    answer.error = is_sure_ ? error_code::unknown_topic_id : error_code::no_leader;
    const auto topic = find_topic(*this, id);
    if (!topic) return;
    const std::string name(proto::topic_of_stream(topic->stream));
    answer.error = check_topic_visible(*this, name).code;
    if (answer.error != error_code::none) return;
    answer.name = name;
    describe(*topic, answer);
  }

  void look_up(const std::string& name, metadata_reply::topic& answer) {
    answer.name = name;
    if (asked.wants_operations) answer.operations = 0;
    answer.error = check_topic_visible(*this, name).code;
    if (answer.error != error_code::none) return;
    if (const auto topic = find_topic(*this, name)) return describe(*topic, answer);
    answer.error = is_sure_ ? error_code::unknown_topic : error_code::no_leader;
    const std::string stream = proto::stream_of_topic(name);
    if (!is_sure_ || !asked.may_create || !settings().auto_create || is_internal_topic(name) ||
        !who.may(action::append, stream))
      return;
    answer.error = error_code::no_leader;  // the client asks again
    if (budget_.take(settings().partitions)) return;
    v1::KafkaCommand c;
    c.mutable_create_topic()->set_stream(stream);
    c.mutable_create_topic()->mutable_row()->set_partitions(settings().partitions);
    send_command(*this, c, 0, [this, name, &answer](const outcome<v1::KafkaAnswer>& got) {
      if (const auto topic = find_topic(*this, name)) return describe(*topic, answer);
      const auto* const failed = std::get_if<failure>(&got);
      if (failed == nullptr || failed->code == errc::already_exists) return;
      if (failed->retry_ms() == 0 && !failed->may_be_stored())
        answer.error = error_code::unknown_topic;
      // This response has no room for the reason.
      log_info(log_component::gateway)
          .sparsely()
          .say("cannot create the topic '{}': {}", name, failed->detail);
    });
  }

  std::optional<cluster_facts> cluster_;
  bool is_sure_ = false;
  partition_budget budget_;
};

}  // namespace

std::unique_ptr<exchange> make_metadata(session& owner) {
  return std::make_unique<metadata_handler>(owner);
}

}  // namespace cairn::net::kafka
