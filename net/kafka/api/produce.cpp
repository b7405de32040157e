// Produce.
#include "net/kafka/api/table.hpp"
#include "net/kafka/api/transactions.hpp"
#include "net/kafka/topic_settings.hpp"
#include "storage/base/log_line.hpp"

namespace cairn::net::kafka {
namespace {

/// What one request may decompress to. That runs on the thread that serves others too.
constexpr std::size_t k_produce_work_bytes_max = 4 * k_batch_bytes_max;
constexpr int k_first_version_with_batches = 3;
constexpr int k_first_version_with_lowest_offset = 5;

struct produce_request {
  struct partition {
    std::int32_t index = 0;
    blob_view records;
    void fields(auto& f) { f(index)(records); }
  };
  std::string transaction;  // null is read as empty
  std::int16_t acks = 0;
  std::int32_t timeout_ms = 0;
  std::vector<topic_of<partition>> topics;
  void fields(auto& f) { f(transaction, since(3))(acks)(timeout_ms)(topics); }
};

struct produce_reply {
  struct partition {
    std::int32_t index = 0;
    refusal refused{};
    std::int64_t base_offset = -1;  // some clients take a 0 for a success
    std::int64_t log_time_ms = -1;
    std::int64_t lowest_offset = -1;
    std::vector<std::int32_t> record_errors{};  // always empty
    void fields(auto& f) {
      f(index)(refused.code)(base_offset)(log_time_ms, since(2))(lowest_offset, since(5));
      f(record_errors, since(8))(refused.message, since(8));
    }
  };
  std::vector<topic_of<partition>> topics;
  std::int32_t throttle_ms = 0;
  void fields(auto& f) { f(topics)(throttle_ms, since(1)); }
};

proto::append_identity identity_of(const batch_producer& from,
                                   const producer_order::ticket& order) {
  // No other protocol's producer has a space in its id.
  proto::append_identity identity = proto::identity_of_producer(
      fmt::format("kafka {}", from.id), static_cast<std::uint64_t>(from.epoch),
      static_cast<std::uint64_t>(from.sequence));
  identity.batch = true;
  identity.continues = order.continues;
  identity.skips = order.skips;
  return identity;
}

/// Each partition is a write of its own, because each fails and is retried on its own.
class produce_handler final : public typed_exchange<produce_request, produce_reply> {
public:
  using typed_exchange::typed_exchange;

private:
  void start() override {
    is_silent = asked.acks == 0;
    const refusal of_request = check_request();
    reply.topics.reserve(asked.topics.size());
    for (const auto& topic : asked.topics) {
      const refusal refused =
          of_request ? of_request : check_topic(*this, topic.name, action::append);
      const batch_rules rules = refused ? batch_rules{} : rules_of(topic.name);
      auto& answers = add_to(reply.topics, {topic.name}).partitions;
      answers.reserve(topic.partitions.size());
      for (const produce_request::partition& partition : topic.partitions) {
        auto& answer = add_to(answers, {partition.index});
        const std::string stream = stream_of(topic.name, partition.index);
        if (stream.empty()) {
          settle(answer, refused ? refused : refusal{error_code::unknown_topic});
        } else if (refused) {
          settle(answer, note_refusal(stream, partition.records.bytes, refused));
        } else {
          store(stream, partition.records.bytes, rules, answer);
        }
      }
    }
    asked.topics = {};
  }

  refusal check_request() {
    if (version < k_first_version_with_batches)
      return {error_code::unsupported_version, "only record format 2 is supported"};
    if (asked.acks < -1 || asked.acks > 1)
      return {error_code::invalid_acks, "acks: expected all, 1 or 0"};
    if (!asked.transaction.empty()) {
      if (refusal refused = check_transaction(*this, asked.transaction)) return refused;
    }
    if (client.port.is_supported) return {};
    std::string why = node().brokers().unsupported;
    client.port.is_supported = why.empty();
    return why.empty() ? refusal{} : refusal{error_code::not_leader, std::move(why)};
  }

  /// Its producer may go on with the next number, once it has the permission.
  refusal note_refusal(const std::string& stream, std::string_view bytes, const refusal& why) {
    const auto from =
        why.code == error_code::topic_forbidden ? skip_batch(bytes).producer : std::nullopt;
    return from ? client.producers.end(client.producers.begin(stream, *from, 0), why) : why;
  }

  // If this node does not know the topic yet, the log decides whether it exists.
  [[nodiscard]] batch_rules rules_of(const std::string& name) const {
    const topic_info topic = find_topic(*this, name).value_or(topic_info{});
    return {node().max_record_bytes(proto::stream_of_topic(name)), needs_keys(topic),
            !shows_log_time(topic)};
  }

  void store(const std::string& stream, std::string_view bytes, const batch_rules& rules,
             produce_reply::partition& answer) {
    const bool has_time = work_bytes_ < k_produce_work_bytes_max;
    produced_batch batch = has_time ? decode_batch(bytes, rules) : skip_batch(bytes);
    work_bytes_ += batch.work_bytes;
    if (!has_time || (!batch.refused && !memory()->hold(batch.records.payload.size())))
      batch.refused = {error_code::not_enough_replicas, "the node is overloaded; retry the batch"};
    if (batch.is_transactional && asked.transaction.empty())
      batch.refused = {error_code::invalid_record, "the batch needs a transactional id"};
    proto::command c{
        .stream = stream,
        .what = proto::op::append{batch.records.payload.span(), batch.records.record_count},
        .may_create = false};
    std::optional<producer_order::ticket> ticket;
    if (batch.producer) {
      ticket = client.producers.begin(stream, *batch.producer, batch.records.record_count);
      c.identity = identity_of(*batch.producer, *ticket);
      c.names_producer = true;
      c.producer_id = batch.producer->id;
      if (batch.is_transactional) c.transaction = asked.transaction;
    }
    const auto end = [this, &answer, ticket = std::move(ticket)](
                         refusal result, std::optional<std::uint64_t> expected = {}) {
      settle(answer, ticket ? client.producers.end(*ticket, std::move(result), expected)
                            : std::move(result));
    };
    // Most clients show only the code.
    if (batch.refused && !is_passing(batch.refused.code)) {
      log_info(log_component::gateway)
          .sparsely()
          .field("stream", stream)
          .say("refused a Kafka batch: {}", batch.refused.message.value_or(""));
    }
    if (batch.refused) return end(std::move(batch.refused));
    write(
        c, asked.timeout_ms,
        [this, end, &answer, shows_time = !rules.keeps_times](const outcome<append_receipt>& got) {
          if (const auto* const failed = std::get_if<failure>(&got))
            return end(of_produce(*failed), failed->expected_seq);
          const auto& receipt = std::get<append_receipt>(got);
          answer.base_offset = static_cast<std::int64_t>(receipt.offset.value());
          if (shows_time) answer.log_time_ms = receipt.timestamp_ms;
          end({});
          add_lowest_offset(receipt.stream_id, answer);
        });
  }

  // The batch is stored whatever happens here, so a failure only leaves the field at -1.
  void add_lowest_offset(std::uint64_t stream_id, produce_reply::partition& answer) {
    if (is_silent || version < k_first_version_with_lowest_offset) return;
    const auto partition = node().topic_of(stream_id);
    if (!partition) return;
    const auto take = [&answer](record_offset lowest) {
      answer.lowest_offset = static_cast<std::int64_t>(lowest.value());
    };
    if (partition->lowest_offset) return take(*partition->lowest_offset);
    read(stream_query{.stream = partition->stream, .stream_id = stream_id, .estimate = true},
         [take](const outcome<stream_reply>& got) {
           if (const auto* const found = std::get_if<stream_reply>(&got))
             take(found->info.bounds.lowest);
         });
  }

  void settle(produce_reply::partition& answer, refusal result) {
    // A client that gets no response learns of an error only in this way.
    if (result && is_silent)
      client.end("a batch with acks=0 has failed: " + result.message.value_or("no such partition"));
    answer.refused = std::move(result);
  }

  std::size_t work_bytes_ = 0;
};

}  // namespace

std::unique_ptr<exchange> make_produce(session& owner) {
  return std::make_unique<produce_handler>(owner);
}

}  // namespace cairn::net::kafka
