// OffsetCommit, TxnOffsetCommit, OffsetFetch and OffsetDelete. A committed offset is a cursor.
#include "net/kafka/api/table.hpp"
#include "net/kafka/api/transactions.hpp"
#include "storage/base/log_line.hpp"

#include <set>

namespace cairn::net::kafka {
namespace {

/// The offsets of one command, and where the result of each goes.
class offset_changes {
public:
  v1::KafkaCommand::Commit& command() { return *command_.mutable_commit(); }

  /// Does nothing if `answer`, which outlives this, has an error.
  void add(const std::string& topic, partition_error& answer, std::int64_t offset,
           const std::string& text) {
    const std::string stream = stream_or_error(topic, answer);
    if (answer.error == error_code::none && text.size() > proto::k_commit_text_bytes_max)
      answer.error = error_code::offset_text_too_large;
    if (answer.error != error_code::none) return;
    v1::KafkaCommand::Commit::Offset& one = *command().add_offsets();
    one.set_stream(stream);
    one.set_offset(offset);
    one.set_text(text);
    answers_.push_back(&answer);
  }

  /// `refused` gets an error that is about all of them.
  void write(exchange& x, const std::function<void(error_code)>& refused) {
    send_command(x, command_, 0, [this, refused](const outcome<v1::KafkaAnswer>& got) {
      if (const auto* const failed = std::get_if<failure>(&got)) return refused(of_group(*failed));
      const auto& answer = std::get<v1::KafkaAnswer>(got);
      if (answer.error() != v1::GROUP_OK) return refused(static_cast<error_code>(answer.error()));
      if (!take_codes(answer)) refused(error_code::timed_out);
    });
  }

  /// They count when that producer commits.
  void write_pending(exchange& x, const transactional_producer& from) {
    v1::TransactionCommand c = command_of(from);
    *c.mutable_offsets() = command();
    send_transaction(x, std::move(c), false,
                     [this](error_code error, const v1::TransactionAnswer& answer) {
                       if (error != error_code::none) return fail(error);
                       if (!take_codes(answer.offsets())) fail(error_code::no_coordinator);
                     });
  }

  [[nodiscard]] bool empty() const { return answers_.empty(); }
  void fail(error_code error) {
    for (partition_error* const answer : answers_)
      answer->error = error;
  }

private:
  /// False: the answer is malformed.
  [[nodiscard]] bool take_codes(const v1::KafkaAnswer& answer) {
    if (answer.codes_size() != std::ssize(answers_)) return false;
    auto to = answers_.begin();
    for (const std::uint32_t code : answer.codes())
      (*to++)->error = error_of(errc_of(code));
    if (std::ranges::count(answer.codes(), static_cast<std::uint32_t>(errc::limit_reached)) > 0) {
      log_warning(log_component::gateway)
          .sparsely()
          .say(
              "the group '{}' cannot commit: a partition has too many cursors, or the groups take "
              "too much memory. Delete unused groups.",
              proto::cursor_of_group(command().group()));
    }
    return true;
  }

  static error_code error_of(errc code) {
    if (code == errc::none) return error_code::none;
    if (code == errc::not_found) return error_code::unknown_topic;
    return code == errc::unavailable ? error_code::coordinator_loading
                                     : error_code::invalid_commit_size;
  }

  v1::KafkaCommand command_;
  std::vector<partition_error*> answers_;  // one for each offset of the command
};

struct commit_request {
  struct partition {
    std::int32_t index = 0;
    std::int64_t offset = 0;
    std::int32_t leader_epoch = -1;
    std::int64_t time_ms = -1;
    std::string text;
    void fields(auto& f) { f(index)(offset)(leader_epoch, since(6))(time_ms, until(1))(text); }
  };
  std::string group;
  std::int32_t generation = -1;
  std::string member;
  nullable_string instance;
  std::int64_t retention_ms = -1;
  std::vector<topic_of<partition>> topics;
  void fields(auto& f) {
    f(group)(generation)(member)(instance, since(7))(retention_ms, {2, 4})(topics);
  }
};

struct commit_reply {
  std::int32_t throttle_ms = 0;
  std::vector<topic_of<partition_error>> topics;
  void fields(auto& f) { f(throttle_ms, since(3))(topics); }
};

struct pending_commit_request {
  struct partition {
    std::int32_t index = 0;
    std::int64_t offset = 0;
    std::int32_t leader_epoch = -1;
    std::string text;
    void fields(auto& f) { f(index)(offset)(leader_epoch, since(2))(text); }
  };
  transactional_producer from;
  std::string group;
  std::int32_t generation = -1;
  std::string member;
  nullable_string instance;
  std::vector<topic_of<partition>> topics;
  void fields(auto& f) {
    f(from.transaction)(group)(from.id)(from.epoch);
    f(generation, since(3))(member, since(3))(instance, since(3))(topics);
  }
};

/// The coordinator knows of a rebalance first. The log has the last word, because a coordinator may
/// have been replaced without knowing it.
template <class Request, class Reply>
class commit_handler final : public typed_exchange<Request, Reply> {
public:
  using typed_exchange<Request, Reply>::typed_exchange;
  using typed_exchange<Request, Reply>::asked;
  using typed_exchange<Request, Reply>::reply;

private:
  static constexpr bool k_is_pending = std::is_same_v<Request, pending_commit_request>;

  void start() override {
    error_code of_all = error_code::none;
    if constexpr (k_is_pending) of_all = check_transaction(*this, asked.from.transaction).code;
    if (of_all == error_code::none) of_all = check_group(*this, asked.group);
    reply.topics.reserve(asked.topics.size());
    for (const auto& topic : asked.topics) {
      const error_code error =
          of_all != error_code::none ? of_all : check_topic(*this, topic.name, action::read).code;
      auto& answers = add_to(reply.topics, {topic.name}).partitions;
      answers.reserve(topic.partitions.size());
      for (const auto& one : topic.partitions)
        changes_.add(topic.name, add_to(answers, {one.index, error}), one.offset, one.text);
    }
    if (changes_.empty()) return;
    changes_.command().set_group(asked.group);
    changes_.command().set_generation(asked.generation);
    changes_.command().set_member(asked.member);
    v1::GroupCall call;
    call.set_group(asked.group);
    call.set_generation(asked.generation);
    call.set_member(asked.member);
    if (asked.instance) call.set_instance(*asked.instance);
    call.mutable_check_commit()->set_transactional(k_is_pending);
    ask_coordinator(*this, std::move(call),
                    [this](error_code error, const v1::GroupAnswer& answer) {
                      return error == error_code::none ? store(answer) : changes_.fail(error);
                    });
  }

  void store(const v1::GroupAnswer& checked) {
    changes_.command().set_term(checked.term());
    if (checked.has_generation()) changes_.command().set_generation(checked.generation().number());
    if constexpr (k_is_pending) {
      changes_.write_pending(*this, asked.from);
    } else {
      changes_.write(*this, [this](error_code refused) {
        // The store of its own generation may have overtaken it, so the member keeps its
        // partitions.
        const bool was_overtaken = changes_.command().generation() != asked.generation &&
                                   refused == static_cast<error_code>(v1::GROUP_ILLEGAL_GENERATION);
        changes_.fail(was_overtaken ? static_cast<error_code>(v1::GROUP_REBALANCING) : refused);
      });
    }
  }

  offset_changes changes_;
};

struct offset_delete_request {
  std::string group;
  std::vector<topic_of<std::int32_t>> topics;
  void fields(auto& f) { f(group)(topics); }
};

struct offset_delete_reply {
  error_code error{};
  std::int32_t throttle_ms = 0;
  std::vector<topic_of<partition_error>> topics;
  void fields(auto& f) { f(error)(throttle_ms)(topics); }
};

/// The topics that the members read. Nothing: that cannot be known.
std::optional<std::set<std::string>> subscribed_by(const v1::Generation& generation) {
  std::set<std::string> all;
  for (const v1::GroupMember& member : generation.members()) {
    if (generation.protocol_type() != "consumer" || member.protocols().empty()) return std::nullopt;
    const std::string& metadata = member.protocols(0).metadata();
    std::int16_t version = 0;
    std::vector<std::string> topics;
    if (!message_reader(metadata, 0, false, topics_query::k_topics_max)(version)(topics).ok())
      return std::nullopt;
    all.insert(topics.begin(), topics.end());
  }
  return all;
}

class offset_delete_handler final
    : public typed_exchange<offset_delete_request, offset_delete_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    v1::GroupCall call;
    call.set_group(asked.group);
    call.mutable_describe();
    ask_coordinator(*this, std::move(call), [this](error_code error, const auto& answer) {
      if (error != error_code::none) return fail(error);
      const auto subscribed = subscribed_by(answer.generation());
      return subscribed ? remove_all_but(*subscribed) : fail(error_code::group_not_empty);
    });
  }

  void remove_all_but(const std::set<std::string>& subscribed) {
    reply.topics.reserve(asked.topics.size());
    for (const auto& topic : asked.topics) {
      error_code error = check_topic(*this, topic.name, action::read).code;
      if (error == error_code::none && subscribed.contains(topic.name))
        error = error_code::group_subscribed;
      auto& answers = add_to(reply.topics, {topic.name}).partitions;
      answers.reserve(topic.partitions.size());
      for (const std::int32_t index : topic.partitions)
        changes_.add(topic.name, add_to(answers, {index, error}), -1, {});
    }
    changes_.command().set_group(asked.group);
    changes_.command().set_only_removes(true);
    changes_.write(*this, [this](error_code error) { fail(error); });
  }

  void fail(error_code error) {
    reply.error = error;
    reply.topics.clear();
  }

  offset_changes changes_;
};

struct offset_fetch_request {
  struct group {
    std::string id;
    std::optional<std::vector<topic_of<std::int32_t>>> topics;  // null: all
    void fields(auto& f) { f(id)(topics); }
  };
  group only;
  std::vector<group> groups;
  bool needs_stable = false;
  void fields(auto& f) {
    f(only.id, until(7))(only.topics, until(7))(groups, since(8))(needs_stable, since(7));
  }
};

struct offset_fetch_reply {
  struct partition {
    std::int32_t index = 0;
    error_code error{};
    std::int64_t offset = -1;
    std::int32_t leader_epoch = -1;
    std::string_view text{};
    void fields(auto& f) { f(index)(offset)(leader_epoch, since(5))(text)(error); }
  };
  struct group {
    std::string id;
    std::vector<topic_of<partition>> topics{};
    error_code error{};
    void fields(auto& f) { f(id)(topics)(error); }
  };
  std::int32_t throttle_ms = 0;
  group only;
  std::vector<group> groups;
  void fields(auto& f) {
    f(throttle_ms, since(3))(only.topics, until(7))(only.error, {2, 7})(groups, since(8));
  }
};

/// Invariant: -1 without an error means that there is no commit. A wrong one would make a consumer
/// repeat or skip everything, so the read is linearizable.
class offset_fetch_handler final : public typed_exchange<offset_fetch_request, offset_fetch_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  using stream_names = std::set<std::string_view>;

  /// librdkafka's public value for "ask for the committed offset".
  static constexpr std::int64_t k_librdkafka_asks_again = -1000;

  void start() override {
    if (version < 8) return look_up(asked.only, reply.only);
    reply.groups.reserve(asked.groups.size());
    in_turns(0, asked.groups.size(), [this](std::size_t i) {
      const offset_fetch_request::group& wanted = asked.groups[i];
      if (seen_.insert(wanted.id).second) look_up(wanted, add_to(reply.groups, {wanted.id}));
    });
  }

  void look_up(const offset_fetch_request::group& wanted, offset_fetch_reply::group& answer) {
    const error_code refused = check_group(*this, wanted.id);
    groups_query query{.id = wanted.id,
                       .wanted = groups_query::depth::offsets,
                       .page = {.shown = visible_to(*this)},
                       .memory = memory()};
    std::set<std::string> streams;
    for (const auto& topic : wanted.topics.value_or(std::vector<topic_of<std::int32_t>>())) {
      const bool is_forbidden =
          refused == error_code::none &&
          check_topic(*this, topic.name, action::read).code == error_code::topic_forbidden;
      answer.topics.push_back({topic.name});
      auto& answers = answer.topics.back().partitions;
      for (const std::int32_t index : topic.partitions) {
        if (!streams.insert(stream_of(topic.name, index)).second && index >= 0) continue;
        answers.push_back({index, is_forbidden ? error_code::topic_forbidden : error_code::none});
      }
    }
    if (refused != error_code::none) return fail(answer, refused);
    const bool wants_all = !wanted.topics;
    if (!wants_all) query.streams.emplace(streams.begin(), streams.end());
    read(std::move(query), true, [this, &answer, wants_all](const outcome<groups_reply>& got) {
      if (std::holds_alternative<failure>(got)) return put_off(answer);
      const v1::StoredGroup& group =
          found_.emplace_back(std::get<groups_reply>(got).kafka_groups)->groups(0);
      stream_names unstable;
      if (asked.needs_stable) unstable.insert(group.pending().begin(), group.pending().end());
      if (wants_all) add_partitions(group, unstable, answer);
      fill_in(group, unstable, answer);
    });
  }

  static void add_partitions(const v1::StoredGroup& group, const stream_names& unstable,
                             offset_fetch_reply::group& answer) {
    partitions_by_topic all;
    for (const v1::StoredGroup::Offset& one : group.offsets())
      add_stream(all, one.stream());
    for (const std::string_view stream : unstable)
      add_stream(all, stream);
    answer.topics.reserve(all.size());
    for (const auto& [topic, indexes] : all) {
      auto& answers = add_to(answer.topics, {std::string(topic)}).partitions;
      for (const std::int32_t index : indexes)
        answers.push_back({index});
    }
  }

  void fill_in(const v1::StoredGroup& group, const stream_names& unstable,
               offset_fetch_reply::group& answer) const {
    std::map<std::string_view, const v1::StoredGroup::Offset*> by_stream;
    for (const v1::StoredGroup::Offset& one : group.offsets())
      by_stream[one.stream()] = &one;
    for (auto& topic : answer.topics) {
      for (offset_fetch_reply::partition& one : topic.partitions) {
        const std::string stream = stream_of(topic.name, one.index);
        if (unstable.contains(stream)) mark_unstable(one);
        const auto found = by_stream.find(stream);
        if (found == by_stream.end() || one.error != error_code::none) continue;
        const std::int64_t negative = found->second->negative_offset();
        one.offset = negative < 0 ? negative : static_cast<std::int64_t>(found->second->offset());
        one.text = found->second->text();
      }
    }
  }

  // librdkafka does not repeat a request that a rebalance has overtaken. After error 88 it starts
  // the partition at the offset in the answer, so -1 would make it skip or repeat records.
  // Other clients ignore the offset beside an error.
  static void mark_unstable(offset_fetch_reply::partition& one) {
    if (one.error != error_code::none) return;
    one.error = error_code::unstable_offset;
    one.offset = k_librdkafka_asks_again;
  }

  // If a rebalance overtakes the request, librdkafka gives up each partition with any error but 88.
  // A client that wants stable offsets waits after that error, except Java's admin client, which
  // would leave the partition out. The rest get an error for the group.
  void put_off(offset_fetch_reply::group& answer) const {
    if (!asked.needs_stable || client.is_java || answer.topics.empty()) {
      // Kafka lists no partitions here from version 2 on, but older clients may look only at those.
      if (version >= 7) answer.topics.clear();
      return fail(answer, error_code::coordinator_loading);
    }
    for (auto& topic : answer.topics) {
      for (offset_fetch_reply::partition& one : topic.partitions)
        mark_unstable(one);
    }
  }

  // Version 1 has no field for the group's error.
  static void fail(offset_fetch_reply::group& answer, error_code error) {
    answer.error = error;
    for (auto& topic : answer.topics) {
      for (offset_fetch_reply::partition& one : topic.partitions)
        one.error = error;
    }
  }

  std::set<std::string_view> seen_;
  std::vector<std::shared_ptr<const v1::StoredGroups>> found_;  // have the texts of the reply
};

}  // namespace

std::unique_ptr<exchange> make_offset_commit(session& owner) {
  return std::make_unique<commit_handler<commit_request, commit_reply>>(owner);
}

std::unique_ptr<exchange> make_txn_offset_commit(session& owner) {
  return std::make_unique<commit_handler<pending_commit_request, partition_errors_reply>>(owner);
}

std::unique_ptr<exchange> make_offset_delete(session& owner) {
  return std::make_unique<offset_delete_handler>(owner);
}

std::unique_ptr<exchange> make_offset_fetch(session& owner) {
  return std::make_unique<offset_fetch_handler>(owner);
}

}  // namespace cairn::net::kafka
