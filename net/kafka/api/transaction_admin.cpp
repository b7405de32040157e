// DescribeProducers, DescribeTransactions and ListTransactions. Programs abort what they find with
// these, so all three wait for the leader's word.
#include "net/kafka/api/table.hpp"
#include "net/kafka/api/transactions.hpp"

namespace cairn::net::kafka {
namespace {

/// Kafka's names, in the order of v1::TransactionState. The last four never occur here.
constexpr std::array<std::string_view, 8> k_transaction_states{
    "Empty",         "Ongoing",      "CompleteCommit", "CompleteAbort",
    "PrepareCommit", "PrepareAbort", "Dead",           "PrepareEpochFence"};

std::string_view state_name_of(const v1::TransactionRow& row) {
  return k_transaction_states.at(static_cast<std::size_t>(row.state()));
}

struct describe_producers_request {
  std::vector<topic_of<std::int32_t>> topics;
  void fields(auto& f) { f(topics); }
};

struct describe_producers_reply {
  struct producer {
    std::int64_t id = -1;
    std::int32_t epoch = -1;
    std::int32_t last_sequence = -1;
    std::int64_t last_ms = -1;
    std::int64_t first_offset = -1;  // of its open transaction
    std::int32_t coordinator_epoch = -1;
    void fields(auto& f) { f(id)(epoch)(last_sequence)(last_ms)(coordinator_epoch)(first_offset); }
  };
  struct partition {
    std::int32_t index = 0;
    error_code error{};
    nullable_string message{};
    std::vector<producer> producers{};
    void fields(auto& f) { f(index)(error)(message)(producers); }
  };
  std::int32_t throttle_ms = 0;
  std::vector<topic_of<partition>> topics;
  void fields(auto& f) { f(throttle_ms)(topics); }
};

/// Shows the producers that have open records, and the recent ones.
class describe_producers_handler final
    : public typed_exchange<describe_producers_request, describe_producers_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    reply.topics.reserve(asked.topics.size());
    for (const auto& topic : asked.topics) {
      const error_code error = check_topic(*this, topic.name, action::read).code;
      auto& answers = add_to(reply.topics, {topic.name}).partitions;
      answers.reserve(topic.partitions.size());
      for (const std::int32_t index : topic.partitions) {
        auto& answer = add_to(answers, {index, error});
        if (error == error_code::none) wanted_.emplace_back(&topic.name, &answer);
      }
    }
    catch_up(k_leader_patience, [this](const std::optional<failure>& failed) {
      in_turns(0, wanted_.size(), [this, is_behind = failed.has_value()](std::size_t i) {
        describe_producers_reply::partition& to = *wanted_[i].second;
        const std::string stream = stream_of(*wanted_[i].first, to.index);
        const bool must_wait = is_behind || is_unfinished(*this, stream);
        if (!must_wait && !stream.empty()) return look_up(stream, to);
        to.error = must_wait ? error_code::not_leader : error_code::unknown_topic;
      });
    });
  }

  void look_up(const std::string& stream, describe_producers_reply::partition& to) {
    read(transactions_query{.stream = stream, .with_parts = true, .memory = memory()},
         [&to](const outcome<transactions_reply>& got) {
           if (const auto* const failed = std::get_if<failure>(&got)) {
             to.error = of_read(*failed);
             return;
           }
           take(*std::get<transactions_reply>(got).list, to);
         });
  }

  static void take(const v1::StoredTransactions& found, describe_producers_reply::partition& to) {
    std::set<std::int64_t> open;
    for (const auto& one : found.transactions()) {
      open.insert(one.row().producer_id());
      for (const auto& part : one.partitions()) {
        to.producers.push_back({one.row().producer_id(), one.row().epoch(), part.last_sequence(),
                                part.last_ms(), static_cast<std::int64_t>(part.first_offset())});
      }
    }
    for (const auto& one : found.recent().producers()) {
      if (!open.contains(one.id()))
        to.producers.push_back({one.id(), one.epoch(), one.last_sequence(), one.last_ms()});
    }
  }

  std::vector<std::pair<const std::string*, describe_producers_reply::partition*>> wanted_;
};

struct describe_transactions_request {
  std::vector<std::string> ids;
  void fields(auto& f) { f(ids); }
};

struct describe_transactions_reply {
  struct transaction {
    std::string_view id;
    error_code error{};
    std::string_view state{};
    std::int32_t timeout_ms = 0;
    std::int64_t start_ms = -1;
    std::int64_t producer_id = -1;
    std::int16_t epoch = -1;
    std::vector<topic_of<std::int32_t>> topics{};
    void fields(auto& f) { f(error)(id)(state)(timeout_ms)(start_ms)(producer_id)(epoch)(topics); }
  };
  std::int32_t throttle_ms = 0;
  std::vector<transaction> transactions;
  void fields(auto& f) { f(throttle_ms)(transactions); }
};

class describe_transactions_handler final
    : public typed_exchange<describe_transactions_request, describe_transactions_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    reply.transactions.reserve(asked.ids.size());
    in_turns(0, asked.ids.size(), [this](std::size_t i) {
      const std::string& id = asked.ids[i];
      if (!seen_.insert(id).second) return;
      auto& to = add_to(reply.transactions, {id, check_transaction(*this, id).code});
      if (to.error != error_code::none) return;
      read(transactions_query{.id = id, .with_parts = true, .memory = memory()}, true,
           [this, &to](const outcome<transactions_reply>& got) {
             const auto* const found = std::get_if<transactions_reply>(&got);
             if (found != nullptr && !found->list->transactions().empty())
               return take(found->list->transactions(0), to);
             to.error =
                 found != nullptr ? error_code::unknown_transaction : error_code::not_coordinator;
           });
    });
  }

  void take(const v1::StoredTransaction& found, describe_transactions_reply::transaction& to) {
    const v1::TransactionRow& row = found.row();
    to.state = state_name_of(row);
    to.timeout_ms = row.timeout_ms();
    if (row.state() == v1::TXN_OPEN) to.start_ms = row.since_ms();
    to.producer_id = row.producer_id();
    to.epoch = static_cast<std::int16_t>(row.epoch());
    partitions_by_topic all;
    for (const auto& part : found.partitions()) {
      if (may_see(who, part.stream())) add_stream(all, part.stream());
    }
    for (const auto& [topic, indexes] : all)
      to.topics.push_back({std::string(topic), {indexes.begin(), indexes.end()}});
  }

  std::set<std::string_view> seen_;
};

struct list_transactions_request {
  // Empty: all.
  std::vector<std::string> states;
  std::vector<std::int64_t> producers;
  void fields(auto& f) { f(states)(producers); }
};

struct list_transactions_reply {
  struct transaction {
    std::string id;
    std::int64_t producer_id = -1;
    std::string_view state;
    void fields(auto& f) { f(id)(producer_id)(state); }
  };
  std::int32_t throttle_ms = 0;
  error_code error{};
  std::vector<std::string_view> unknown_states{};
  std::vector<transaction> transactions{};
  void fields(auto& f) { f(throttle_ms)(error)(unknown_states)(transactions); }
};

class list_transactions_handler final
    : public typed_exchange<list_transactions_request, list_transactions_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    for (const std::string& state : asked.states) {
      states_.insert(state);
      if (std::ranges::count(k_transaction_states, std::string_view(state)) == 0)
        reply.unknown_states.emplace_back(state);
    }
    std::ranges::sort(asked.producers);
    catch_up(k_leader_patience, [this](const std::optional<failure>& failed) {
      const broker_list all = node().brokers();
      if (failed || all.coordinator == 0) return fail();
      // Clients ask every broker, and add up the lists.
      if (all.coordinator == all.self) add_page({});
    });
  }

  void add_page(const std::string& after) {
    const transactions_query query{
        .only_open = states_.size() == 1 && states_.contains(k_transaction_states[v1::TXN_OPEN]),
        .page = {after, k_read_limit_max, visible_to(*this, action::append)}};
    read(query, [this](const outcome<transactions_reply>& got) {
      const auto* const page = std::get_if<transactions_reply>(&got);
      if (page == nullptr) return fail();
      for (const v1::StoredTransaction& one : page->list->transactions()) {
        const v1::TransactionRow& row = one.row();
        if (!is_wanted(row)) continue;
        if (!memory()->grow(2 * sizeof(list_transactions_reply::transaction) + row.id().size()))
          return fail();
        reply.transactions.push_back({row.id(), row.producer_id(), state_name_of(row)});
      }
      if (!page->list->next().empty()) add_page(page->list->next());
    });
  }

  [[nodiscard]] bool is_wanted(const v1::TransactionRow& row) const {
    return (states_.empty() || states_.contains(state_name_of(row))) &&
           (asked.producers.empty() ||
            std::ranges::binary_search(asked.producers, row.producer_id()));
  }

  // Java tries again only after this code.
  void fail() { reply = {.error = error_code::coordinator_loading}; }

  std::set<std::string_view> states_;
};

}  // namespace

std::unique_ptr<exchange> make_describe_producers(session& owner) {
  return std::make_unique<describe_producers_handler>(owner);
}

std::unique_ptr<exchange> make_describe_transactions(session& owner) {
  return std::make_unique<describe_transactions_handler>(owner);
}

std::unique_ptr<exchange> make_list_transactions(session& owner) {
  return std::make_unique<list_transactions_handler>(owner);
}

}  // namespace cairn::net::kafka
