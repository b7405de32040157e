// InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn and EndTxn. Each is one command, and the
// state has the rules. TxnOffsetCommit is in offsets.cpp.
#include "net/kafka/api/transactions.hpp"

#include "net/kafka/api/table.hpp"
#include "storage/base/log_line.hpp"

#include <openssl/rand.h>

namespace cairn::net::kafka {
namespace {

void log_refused_transaction(const std::string& id, const std::string& why) {
  if (why.empty()) return;
  log_warning(log_component::gateway)
      .sparsely()
      .say("a call of the transactional id '{}' has failed: {}", proto::cursor_of_group(id), why);
}

// Clients blame a newer producer, also after a timeout.
void log_fenced_producer(const std::string& id) {
  log_info(log_component::gateway)
      .sparsely()
      .say(
          "a producer with the transactional id '{}' is fenced: its transaction.timeout.ms has "
          "passed, a newer producer has the id, or an operator has aborted its transaction",
          proto::cursor_of_group(id));
}

std::int64_t random_producer_id() {
  std::array<unsigned char, sizeof(std::int64_t)> bytes{};
  CAIRN_CHECK(RAND_bytes(bytes.data(), bytes.size()) == 1, "there are no random numbers");
  return static_cast<std::int64_t>(std::bit_cast<std::uint64_t>(bytes) >> 1U);
}

struct producer_id_request {
  nullable_string transaction;
  std::int32_t timeout_ms = 0;
  std::int64_t id = -1;
  std::int16_t epoch = -1;
  void fields(auto& f) { f(transaction)(timeout_ms)(id, since(3))(epoch, since(3)); }
};

struct producer_id_reply {
  std::int32_t throttle_ms = 0;
  error_code error{};
  std::int64_t id = -1;
  std::int16_t epoch = -1;
  void fields(auto& f) { f(throttle_ms)(error)(id)(epoch); }
};

/// Producer ids are random, so those without transactions need no entry in the log.
class producer_id_handler final : public typed_exchange<producer_id_request, producer_id_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    if (asked.transaction) {
      take_over(*asked.transaction);
    } else if (who.require_some(action::append)) {
      reply.error = error_code::cluster_forbidden;
    } else {
      reply = {.id = random_producer_id(), .epoch = 0};
    }
  }

  void take_over(const std::string& id) {
    reply.error = check_transaction(*this, id).code;
    if (reply.error == error_code::none && (asked.id < 0) != (asked.epoch < 0))
      reply.error = error_code::invalid_request;
    if (reply.error != error_code::none) return;
    if (asked.id < 0) client.stall.producer_started();
    v1::TransactionCommand c = command_of({id, asked.id, asked.epoch});
    c.mutable_init()->set_timeout_ms(asked.timeout_ms);
    c.mutable_init()->set_fresh_producer_id(random_producer_id());
    send_transaction(*this, std::move(c), version >= 4, [this](auto error, const auto& answer) {
      reply.error = error;
      if (error != error_code::none) return;
      reply.id = answer.producer_id();
      reply.epoch = static_cast<std::int16_t>(answer.epoch());
    });
  }
};

struct add_partitions_request {
  transactional_producer from;
  std::vector<topic_of<std::int32_t>> topics;
  void fields(auto& f) { f(from.transaction)(from.id)(from.epoch)(topics); }
};

/// Adds all of the partitions, or none.
class add_partitions_handler final
    : public typed_exchange<add_partitions_request, partition_errors_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    const error_code of_all = check_transaction(*this, asked.from.transaction).code;
    v1::TransactionCommand c = command_of(asked.from);
    v1::TransactionCommand::Add& add = *c.mutable_add();
    bool is_refused = of_all != error_code::none;
    reply.topics.reserve(asked.topics.size());
    for (const auto& topic : asked.topics) {
      const error_code error =
          of_all != error_code::none ? of_all : check_topic(*this, topic.name, action::append).code;
      auto& answers = add_to(reply.topics, {topic.name}).partitions;
      answers.reserve(topic.partitions.size());
      for (const std::int32_t index : topic.partitions) {
        partition_error& answer = add_to(answers, {index, error});
        std::string stream = stream_or_error(topic.name, answer);
        is_refused = is_refused || stream.empty();
        if (stream.empty()) continue;
        add.add_streams(std::move(stream));
        answers_.push_back(&answer);
      }
    }
    if (is_refused) return leave_out(add);
    send_transaction(*this, std::move(c), version >= 2, [this](auto error, const auto& answer) {
      const bool has_each = answer.streams_size() == std::ssize(answers_);
      for (int i = 0; partition_error* const to : answers_)
        to->error = has_each ? static_cast<error_code>(answer.streams(i++)) : error;
    });
  }

  void leave_out(const v1::TransactionCommand::Add& others) {
    for (int i = 0; partition_error* const to : answers_) {
      const bool exists = node().next_offset(others.streams(i++)).has_value();
      to->error = exists ? error_code::not_attempted : error_code::unknown_topic;
    }
  }

  std::vector<partition_error*> answers_;  // one for each stream of the command
};

struct add_group_request {
  transactional_producer from;
  std::string group;
  void fields(auto& f) { f(from.transaction)(from.id)(from.epoch)(group); }

  [[nodiscard]] error_code fill_in(exchange& x, v1::TransactionCommand& c) const {
    c.mutable_add()->set_group(group);
    return check_group(x, group);
  }
};

struct end_transaction_request {
  transactional_producer from;
  bool commits = false;
  void fields(auto& f) { f(from.transaction)(from.id)(from.epoch)(commits); }

  [[nodiscard]] error_code fill_in(exchange& /*x*/, v1::TransactionCommand& c) const {
    c.mutable_end()->set_commits(commits);
    return error_code::none;
  }
};

struct transaction_step_reply {
  std::int32_t throttle_ms = 0;
  error_code error{};
  void fields(auto& f) { f(throttle_ms)(error); }
};

template <class Request>
class transaction_step_handler final : public typed_exchange<Request, transaction_step_reply> {
public:
  using typed_exchange<Request, transaction_step_reply>::typed_exchange;

private:
  void start() override {
    v1::TransactionCommand c = command_of(this->asked.from);
    error_code& result = this->reply.error;
    result = check_transaction(*this, c.id()).code;
    if (result == error_code::none) result = this->asked.fill_in(*this, c);
    if (result != error_code::none) return;
    const auto take = [this, adds = c.has_add()](error_code code, const v1::TransactionAnswer&) {
      this->reply.error = code;
      if (adds && code == error_code::none) this->client.stall.group_added();
    };
    send_transaction(*this, std::move(c), this->version >= 2, take);
  }
};

}  // namespace

refusal check_transaction(exchange& x, const std::string& id) {
  if (!proto::is_transaction_id(id)) {
    return {error_code::invalid_request,
            fmt::format("invalid transactional id: expected 1 to {} bytes after escaping",
                        proto::k_group_name_bytes_max)};
  }
  if (auto refused = x.who.require(action::append, proto::permission_of_transaction(id)))
    return {error_code::transactions_forbidden, std::move(refused->detail)};
  return {};
}

v1::TransactionCommand command_of(const transactional_producer& from) {
  v1::TransactionCommand c;
  c.set_id(from.transaction);
  c.set_producer_id(from.id);
  c.set_epoch(from.epoch);
  return c;
}

void send_transaction(exchange& x, v1::TransactionCommand c, bool knows_fenced,
                      const std::function<void(error_code, const v1::TransactionAnswer&)>& done) {
  const broker_list all = x.node().brokers();
  if (all.coordinator == 0) return done(error_code::no_coordinator, {});
  if (c.has_init() && !all.no_transactions.empty())
    return done(error_code::transactions_forbidden, {});
  // A former leader may read a request long after its client has repeated it elsewhere. If it
  // passed that on, an EndTxn could end the next transaction.
  if (all.coordinator != all.self) return done(error_code::not_coordinator, {});
  CAIRN_CHECK(all.term != 0, "member {} leads without a term", all.leader);
  c.set_term(all.term);
  const std::string body = c.SerializeAsString();
  x.write({.what = proto::op::transaction{body}}, 0,
          [done, knows_fenced, id = c.id()](const outcome<append_receipt>& got) {
            const auto* const failed = std::get_if<failure>(&got);
            if (failed != nullptr) log_refused_transaction(id, failed->detail);
            if (failed != nullptr && failed->code == errc::invalid_argument)
              return done(static_cast<error_code>(v1::TXN_INVALID_TIMEOUT), {});
            v1::TransactionAnswer answer;
            // Never timed_out: librdkafka would abort a transaction that may be committed.
            if (failed != nullptr || !answer.ParseFromString(std::get<append_receipt>(got).answer))
              return done(error_code::no_coordinator, {});
            log_refused_transaction(id, answer.detail());
            if (answer.error() == v1::TXN_FENCED) log_fenced_producer(id);
            if (answer.error() == v1::TXN_FENCED && !knows_fenced)
              return done(error_code::invalid_producer_epoch, {});
            if (answer.error() != v1::TXN_OK)
              return done(static_cast<error_code>(answer.error()), answer);
            done(static_cast<error_code>(answer.offsets().error()), answer);
          });
}

std::unique_ptr<exchange> make_init_producer_id(session& owner) {
  return std::make_unique<producer_id_handler>(owner);
}

std::unique_ptr<exchange> make_add_partitions_to_txn(session& owner) {
  return std::make_unique<add_partitions_handler>(owner);
}

std::unique_ptr<exchange> make_add_offsets_to_txn(session& owner) {
  return std::make_unique<transaction_step_handler<add_group_request>>(owner);
}

std::unique_ptr<exchange> make_end_txn(session& owner) {
  return std::make_unique<transaction_step_handler<end_transaction_request>>(owner);
}

}  // namespace cairn::net::kafka
