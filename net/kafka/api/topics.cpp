// CreateTopics, CreatePartitions, DeleteTopics and DeleteRecords.
#include "net/kafka/api/configs.hpp"
#include "net/kafka/api/table.hpp"

#include <set>

namespace cairn::net::kafka {
namespace {

refusal check_partitions(std::int64_t count, std::int64_t least) {
  if (count >= least && count <= k_partitions_max) return {};
  return {error_code::invalid_partitions,
          fmt::format("partitions: expected {} to {}, not {}", least, k_partitions_max, count)};
}

/// Leaves one entry for each key, as Kafka's responses do. Returns the keys that had more.
template <class T, class KeyOf>
auto merge_repeated(std::vector<T>& all, KeyOf key_of) {
  auto repeated = repeated_in(all, key_of);
  decltype(repeated) seen;
  std::erase_if(all, [&](const T& one) { return !seen.insert(std::invoke(key_of, one)).second; });
  return repeated;
}

template <class Assignment>
refusal check_replicas(const std::vector<Assignment>& all) {
  for (const Assignment& one : all) {
    if (one.brokers.empty() || one.brokers.size() != all[0].brokers.size() ||
        !repeated_in(one.brokers, std::identity()).empty()) {
      return {error_code::invalid_assignment,
              "expected the same number of different brokers for each partition, at least one"};
    }
  }
  return {};
}

struct create_topics_request {
  struct assignment {
    std::int32_t partition = 0;
    std::vector<std::int32_t> brokers;
    void fields(auto& f) { f(partition)(brokers); }
  };
  struct setting {
    std::string name;
    nullable_string value;
    void fields(auto& f) { f(name)(value); }
  };
  struct topic {
    std::string name;
    std::int32_t partitions = -1;
    std::int16_t replicas = -1;
    std::vector<assignment> assignments;
    std::vector<setting> settings;
    void fields(auto& f) { f(name)(partitions)(replicas)(assignments)(settings); }
  };
  std::vector<topic> topics;
  std::int32_t timeout_ms = 0;
  bool only_checks = false;
  void fields(auto& f) { f(topics)(timeout_ms)(only_checks, since(1)); }
};

struct create_topics_reply {
  struct setting : shown_setting {
    void fields(auto& f) { f(name)(value)(is_read_only)(source)(is_secret); }
  };
  struct topic {
    std::string name;
    uuid id{};
    refusal refused{};
    std::int32_t partitions = -1;
    std::int16_t replicas = -1;
    std::vector<setting> settings{};
    void fields(auto& f) {
      f(name)(id, since(7))(refused.code)(refused.message, since(1));
      f(partitions, since(5))(replicas, since(5))(settings, since(5));
    }
  };
  std::int32_t throttle_ms = 0;
  std::vector<topic> topics;
  void fields(auto& f) { f(throttle_ms, since(2))(topics); }
};

/// Every member has every record, so it accepts any number and placement of replicas.
class create_topics_handler final
    : public typed_exchange<create_topics_request, create_topics_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    catch_up(k_leader_patience, [this](const std::optional<failure>& failed) {
      replicas_ = static_cast<std::int16_t>(cluster_facts(*this).replicas.size());
      const auto repeated = merge_repeated(asked.topics, &create_topics_request::topic::name);
      reply.topics.reserve(asked.topics.size());
      for (const create_topics_request::topic& wanted : asked.topics) {
        create_topics_reply::topic& answer = add_to(reply.topics, {wanted.name});
        topic_settings own;
        answer.refused =
            repeated.contains(wanted.name) ? named_twice("the topic") : check(wanted, own);
        if (!answer.refused) answer.refused = unless_caught_up(failed);
        if (!answer.refused)
          answer.refused = budget_.take(static_cast<std::uint32_t>(count_of(wanted)));
        if (!asked.only_checks)
          audit_refusal(*this, proto::stream_of_topic(wanted.name), "create", answer.refused);
        if (!answer.refused) create(count_of(wanted), own, answer);
      }
    });
  }

  [[nodiscard]] std::int32_t count_of(const create_topics_request::topic& wanted) const {
    if (!wanted.assignments.empty()) return static_cast<std::int32_t>(wanted.assignments.size());
    return wanted.partitions == -1 ? static_cast<std::int32_t>(settings().partitions)
                                   : wanted.partitions;
  }

  static refusal check_assignments(const create_topics_request::topic& wanted) {
    const auto& all = wanted.assignments;
    if (!all.empty() && (wanted.partitions != -1 || wanted.replicas != -1)) {
      return {error_code::invalid_request,
              "with assignments, the partitions and the replication factor must be -1"};
    }
    std::set<std::int32_t> seen;
    for (const create_topics_request::assignment& one : all) {
      if (one.partition < 0 || one.partition >= std::ssize(all) ||
          !seen.insert(one.partition).second)
        return {error_code::invalid_assignment, "expected each partition once, from 0 on"};
    }
    return check_replicas(all);
  }

  refusal check(const create_topics_request::topic& wanted, topic_settings& own) {
    if (refusal refused = check_topic(*this, wanted.name, action::manage)) return refused;
    if (wanted.name.size() > proto::k_topic_name_bytes_max) {
      return {error_code::invalid_topic,
              fmt::format("a topic's name can have at most {} characters",
                          proto::k_topic_name_bytes_max)};
    }
    if (find_topic(*this, wanted.name))
      return {error_code::topic_exists, fmt::format("topic '{}' already exists", wanted.name)};
    if (is_internal_topic(wanted.name))
      return {error_code::invalid_topic,
              "this name is reserved for Kafka's own use; choose another"};
    if (refusal refused = check_assignments(wanted)) return refused;
    if (refusal refused = check_partitions(count_of(wanted), 1)) return refused;
    if (wanted.replicas == 0 || wanted.replicas < -1)
      return {error_code::invalid_replication_factor,
              "replication factor: expected -1, or 1 or more"};
    for (const create_topics_request::setting& one : wanted.settings) {
      if (refusal refused = own.set(one.name, one.value)) return refused;
    }
    return own.check();
  }

  void create(std::int32_t partitions, const topic_settings& own,
              create_topics_reply::topic& answer) {
    const std::string stream = proto::stream_of_topic(answer.name);
    const auto describe = [=, this, &answer](const topic_settings& actual) {
      answer.partitions = partitions;
      answer.replicas = replicas_;
      for (shown_setting& one : show_settings(*this, stream, actual))
        answer.settings.push_back({std::move(one)});
    };
    if (asked.only_checks) return describe(own);
    v1::KafkaCommand c;
    c.mutable_create_topic()->set_stream(stream);
    c.mutable_create_topic()->mutable_row()->set_partitions(static_cast<std::uint32_t>(partitions));
    own.write_to(*c.mutable_create_topic(), true, node().brokers().has_fetch_codecs);
    send_command(*this, c, asked.timeout_ms, [=, this, &answer](const auto& got) {
      if (const auto* const failed = std::get_if<failure>(&got)) {
        answer.refused = of_change(*failed);
        return;
      }
      const auto topic = find_topic(*this, answer.name);  // it may be gone again
      if (topic) answer.id = id_of(*this, *topic);
      describe(topic ? topic_settings(*topic) : own);
    });
  }

  std::int16_t replicas_ = 0;
  partition_budget budget_;
};

struct create_partitions_request {
  struct assignment {
    std::vector<std::int32_t> brokers;
    void fields(auto& f) { f(brokers); }
  };
  struct topic {
    std::string name;
    std::int32_t count = 0;
    std::vector<assignment> assignments;
    void fields(auto& f) { f(name)(count)(assignments); }
  };
  std::vector<topic> topics;
  std::int32_t timeout_ms = 0;
  bool only_checks = false;
  void fields(auto& f) { f(topics)(timeout_ms)(only_checks); }
};

struct create_partitions_reply {
  struct topic {
    std::string name;
    refusal refused{};
    void fields(auto& f) { f(name)(refused.code)(refused.message); }
  };
  std::int32_t throttle_ms = 0;
  std::vector<topic> topics;
  void fields(auto& f) { f(throttle_ms)(topics); }
};

class create_partitions_handler final
    : public typed_exchange<create_partitions_request, create_partitions_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    catch_up(k_leader_patience, [this](const std::optional<failure>& failed) {
      const auto repeated = merge_repeated(asked.topics, &create_partitions_request::topic::name);
      reply.topics.reserve(asked.topics.size());
      for (const create_partitions_request::topic& wanted : asked.topics) {
        refusal& result = add_to(reply.topics, {wanted.name}).refused;
        result = check_topic(*this, wanted.name, action::manage);
        if (repeated.contains(wanted.name)) result = named_twice("the topic");
        if (!result) result = unless_caught_up(failed);
        const auto topic = result ? std::nullopt : find_topic(*this, wanted.name);
        if (!result) result = topic ? check(wanted, *topic) : missing_topic(wanted.name);
        if (topic && !result)
          result = budget_.take(static_cast<std::uint32_t>(wanted.count) - topic->partitions);
        if (asked.only_checks) continue;
        audit_refusal(*this, proto::stream_of_topic(wanted.name),
                      fmt::format("configure partitions={}", wanted.count), result);
        if (!topic || result) continue;
        change_topic(*this, *topic, topic_settings(*topic),
                     static_cast<std::uint32_t>(wanted.count), asked.timeout_ms, result);
      }
    });
  }

  static refusal check(const create_partitions_request::topic& wanted, const topic_info& topic) {
    const std::int64_t added = std::int64_t{wanted.count} - topic.partitions;
    if (added <= 0) {
      return {error_code::invalid_partitions,
              fmt::format("topic '{}' already has {} partitions; the new count must be higher",
                          wanted.name, topic.partitions)};
    }
    if (!wanted.assignments.empty() && std::ssize(wanted.assignments) != added)
      return {error_code::invalid_assignment, "expected one assignment for each new partition"};
    if (refusal refused = check_replicas(wanted.assignments)) return refused;
    return check_partitions(wanted.count, std::int64_t{topic.partitions} + 1);
  }

  partition_budget budget_;
};

struct delete_topics_request {
  struct topic {
    nullable_string name;
    uuid id{};
    void fields(auto& f) { f(name)(id); }
  };
  std::vector<topic> topics;
  std::vector<std::string> names;
  std::int32_t timeout_ms = 0;
  void fields(auto& f) { f(topics, since(6))(names, until(5))(timeout_ms); }
};

struct delete_topics_reply {
  struct topic {
    nullable_string name;
    uuid id{};
    refusal refused{};
    std::optional<std::uint64_t> stream_id{};  // if it was asked for by id; not sent
    void fields(auto& f) { f(name)(id, since(6))(refused.code)(refused.message, since(5)); }
  };
  std::int32_t throttle_ms = 0;
  std::vector<topic> topics;
  void fields(auto& f) { f(throttle_ms, since(1))(topics); }
};

class delete_topics_handler final
    : public typed_exchange<delete_topics_request, delete_topics_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    for (const std::string& name : asked.names)
      reply.topics.push_back({name});
    for (const delete_topics_request::topic& one : asked.topics)
      reply.topics.push_back({one.name, one.id});
    catch_up(k_leader_patience, [this](const std::optional<failure>& failed) {
      const auto key_of = [](const auto& one) { return std::pair(one.name, one.id); };
      const auto repeated = merge_repeated(reply.topics, key_of);
      for (delete_topics_reply::topic& answer : reply.topics) {
        answer.refused = unless_caught_up(failed);
        if (answer.name.has_value() == (answer.id != uuid{}))
          answer.refused = {error_code::invalid_request,
                            "expected either a topic's name or its id"};
        if (repeated.contains(key_of(answer))) answer.refused = named_twice("the topic");
        if (!answer.refused) resolve(answer);
      }
      // Once by name and once by id.
      const auto same = repeated_in(reply.topics, &delete_topics_reply::topic::id);
      for (delete_topics_reply::topic& answer : reply.topics) {
        if (!answer.refused && same.contains(answer.id)) answer.refused = named_twice("the topic");
        if (answer.name)
          audit_refusal(*this, proto::stream_of_topic(*answer.name), "delete", answer.refused);
        if (!answer.refused) remove(answer);
      }
    });
  }

  /// Completes its name and id, or refuses it.
  void resolve(delete_topics_reply::topic& answer) {
    const auto topic = answer.name ? find_topic(*this, *answer.name) : find_topic(*this, answer.id);
    if (!topic && !answer.name) {
      answer.refused = {error_code::unknown_topic_id, "no topic has this id"};
      return;
    }
    const std::string name = answer.name.value_or(
        std::string(topic ? proto::topic_of_stream(topic->stream) : std::string_view()));
    if (answer.name) {
      answer.refused = check_topic(*this, name, action::manage);
    } else if (auto why = who.require_stored(action::manage, proto::stream_of_topic(name), false,
                                             "the topic with this id")) {
      answer.refused = {error_code::topic_forbidden, std::move(why->detail)};
    }
    if (answer.refused) return;
    if (topic && !answer.name) answer.stream_id = topic->id;
    answer.name = name;
    answer.refused = topic ? budget_.take(topic->partitions) : missing_topic(name);
    if (topic) answer.id = id_of(*this, *topic);
  }

  void remove(delete_topics_reply::topic& answer) {
    const std::string stream = proto::stream_of_topic(answer.name.value_or(""));
    write({.stream = stream, .what = proto::op::remove{}, .only_if = {answer.stream_id}},
          asked.timeout_ms, [this, &answer](const outcome<append_receipt>& got) {
            const auto* const failed = std::get_if<failure>(&got);
            if (failed == nullptr) return;
            // Below cluster version 12, only resolve() can check the id.
            if (failed->code == errc::unsupported && std::exchange(answer.stream_id, {}))
              return remove(answer);
            answer.refused = failed->code == errc::expected_offset_missed
                                 ? refusal{error_code::unknown_topic_id, "no topic has this id"}
                                 : of_change(*failed);
          });
  }

  partition_budget budget_;
};

struct delete_records_request {
  struct partition {
    std::int32_t index = 0;
    std::int64_t before_offset = 0;  // -1: all
    void fields(auto& f) { f(index)(before_offset); }
  };
  std::vector<topic_of<partition>> topics;
  std::int32_t timeout_ms = 0;
  void fields(auto& f) { f(topics)(timeout_ms); }
};

struct delete_records_reply {
  struct partition {
    std::int32_t index = 0;
    error_code error{};
    std::int64_t lowest_offset = -1;
    void fields(auto& f) { f(index)(lowest_offset)(error); }
  };
  std::int32_t throttle_ms = 0;
  std::vector<topic_of<partition>> topics;
  void fields(auto& f) { f(throttle_ms)(topics); }
};

class delete_records_handler final
    : public typed_exchange<delete_records_request, delete_records_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    partition_budget budget;
    reply.topics.reserve(asked.topics.size());
    for (const auto& topic : asked.topics) {
      const error_code error = check_topic(*this, topic.name, action::manage).code;
      auto& answers = add_to(reply.topics, {topic.name}).partitions;
      answers.reserve(topic.partitions.size());
      for (const delete_records_request::partition& one : topic.partitions) {
        auto& answer = add_to(answers, {one.index, error});
        if (error == error_code::none) answer.error = budget.take(1).code;
        if (answer.error == error_code::none)
          look_up(stream_of(topic.name, one.index), one.before_offset, answer);
      }
    }
  }

  void refuse(const std::string& stream, std::int64_t wanted, error_code why,
              delete_records_reply::partition& answer) {
    answer.error = why;
    audit_refusal(*this, stream, fmt::format("trim before_offset={}", wanted), {why});
  }

  void look_up(const std::string& stream, std::int64_t wanted,
               delete_records_reply::partition& answer) {
    read(stream_query{.stream = stream}, true, [=, this, &answer](const auto& got) {
      const auto* const found = std::get_if<stream_reply>(&got);
      if (found == nullptr) {
        return refuse(stream, wanted, of_read(std::get<failure>(got)), answer);
      }
      if (is_unfinished(*this, stream))
        return refuse(stream, wanted, error_code::not_leader, answer);
      const log_range& bounds = found->info.bounds;
      const auto before =
          wanted == -1 ? bounds.next : record_offset(static_cast<std::uint64_t>(wanted));
      if (before > bounds.next)
        return refuse(stream, wanted, error_code::offset_out_of_range, answer);
      write({.stream = stream, .what = proto::op::trim{before.value()}}, asked.timeout_ms,
            [&answer, lowest = std::max(before, bounds.lowest)](const auto& trimmed) {
              const auto* const failed = std::get_if<failure>(&trimmed);
              if (failed != nullptr) answer.error = of_produce(*failed).code;
              if (failed == nullptr)
                answer.lowest_offset = static_cast<std::int64_t>(lowest.value());
            });
    });
  }
};

}  // namespace

std::unique_ptr<exchange> make_create_topics(session& owner) {
  return std::make_unique<create_topics_handler>(owner);
}

std::unique_ptr<exchange> make_create_partitions(session& owner) {
  return std::make_unique<create_partitions_handler>(owner);
}

std::unique_ptr<exchange> make_delete_topics(session& owner) {
  return std::make_unique<delete_topics_handler>(owner);
}

std::unique_ptr<exchange> make_delete_records(session& owner) {
  return std::make_unique<delete_records_handler>(owner);
}

}  // namespace cairn::net::kafka
