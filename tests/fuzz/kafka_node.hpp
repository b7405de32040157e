// A node with fixed contents, for Kafka's handlers. Every write succeeds and changes nothing.
#pragma once

#include "net/backend.hpp"
#include "proto/cairn/v1/inspect.pb.h"
#include "proto/record_codec.hpp"
#include "proto/transactions.hpp"

#include <map>

namespace cairn::testing {

/// Completes calls in poll(), in their order.
class kafka_node_port final : public net::backend_port {
public:
  /// Bit N of `failing` makes call N fail with `how`.
  kafka_node_port(unsigned failing, errc how) : failing_(failing), how_(how) {}

  request_id write(std::span<proto::command> parts, net::steady_time,
                   net::completion<net::append_receipt> done) override {
    const append_item item = proto::encode_write(parts);
    byte_span rest = item.payload.span();
    std::vector<proto::command> parsed;
    CAIRN_CHECK(proto::next_write(rest, parsed) && rest.empty(),
                "a replica would refuse the write");
    v1::KafkaCommand c;
    if (const auto* const kafka = parts[0].as<proto::op::kafka>())
      CAIRN_CHECK(c.ParseFromString(std::string(kafka->body)), "the command is malformed");
    v1::KafkaAnswer answer;
    answer.mutable_codes()->Resize(c.commit().offsets_size(), 0);
    net::append_receipt receipt;
    receipt.answer = answer.SerializeAsString();
    if (const auto* const step = parts[0].as<proto::op::transaction>())
      receipt.answer = answer_to(*step).SerializeAsString();
    return post<net::append_receipt>(std::move(done), receipt);
  }

  request_id read(read_request request, net::completion<read_reply> done) override {
    return post(std::move(done), answer_to(request));
  }

  request_id coordinate(std::shared_ptr<const v1::GroupCall> call,
                        net::completion<net::group_answer> done) override {
    auto answer = std::make_shared<v1::GroupAnswer>();
    answer->mutable_left()->Resize(call->leave().members_size(), v1::GROUP_OK);
    answer->add_groups()->set_id("g");
    // What members have sent is parsed again, for example by OffsetDelete.
    if (call->join().member().protocols_size() > 0) member_ = call->join().member();
    answer->set_state(member_.protocols_size() > 0 ? v1::GROUP_STABLE : v1::GROUP_EMPTY);
    if (member_.protocols_size() > 0) {
      answer->mutable_generation()->set_protocol_type("consumer");
      *answer->mutable_generation()->add_members() = member_;
    }
    return post<net::group_answer>(std::move(done), net::group_answer(answer));
  }

  void cancel(request_id id) override { due_.erase(id); }
  void poll() override {
    while (!due_.empty())
      due_.extract(due_.begin()).mapped()();
  }

  // Kafka's handlers use none of these.
  request_id pull(pull_request, net::completion<leases>) override { std::abort(); }
  request_id describe_settings(bool, net::completion<settings_report>) override { std::abort(); }
  request_id describe_log(bool /*lists_segments*/, net::completion<net::log_description>) override {
    std::abort();
  }
  request_id inspect(v1::InspectRequest, std::chrono::milliseconds,
                     net::completion<net::inspect_answer>) override {
    std::abort();
  }
  request_id change_cluster(net::cluster_change, net::completion<net::cluster_changed>) override {
    std::abort();
  }
  void accept_tasks() override {}
  void flush() override {}

  [[nodiscard]] static topic_info topic() { return {"t", 1, 2}; }

private:
  template <class T>
  request_id post(net::completion<T> done, net::outcome<T> got) {
    if ((failing_ & 1U) != 0) got = net::failure{how_, "as planned"};
    failing_ >>= 1U;
    due_[++last_id_] = [done = std::move(done), got = std::move(got)] { done(got); };
    return last_id_;
  }

  /// The epoch chooses the error.
  static v1::TransactionAnswer answer_to(const proto::op::transaction& step) {
    v1::TransactionCommand c;
    CAIRN_CHECK(c.ParseFromString(std::string(step.body)) && proto::is_transaction_id(c.id()) &&
                    c.term() != 0,
                "the command is malformed");
    v1::TransactionAnswer answer;
    if (v1::TransactionError_IsValid(c.epoch()))
      answer.set_error(static_cast<v1::TransactionError>(c.epoch()));
    if (answer.error() == v1::TXN_NOT_ATTEMPTED)
      answer.mutable_streams()->Resize(c.add().streams_size(), v1::TXN_UNKNOWN_TOPIC);
    answer.mutable_offsets()->mutable_codes()->Resize(c.offsets().offsets_size(), 0);
    return answer;
  }

  /// Every stream has the records 0 and 1, and then a gap of two offsets.
  static net::outcome<read_reply> answer_to(const read_request& request) {
    const log_range bounds{record_offset(0), record_offset(4)};
    if (request.as<pause_query>() != nullptr) return read_reply(empty_reply{});
    if (request.as<topics_query>() != nullptr) return read_reply(topics_reply{.topics = {topic()}});
    if (request.as<stream_query>() != nullptr) {
      stream_reply reply;
      reply.info.bounds = bounds;
      reply.info.stable_offset = reply.indexed_from = record_offset(1);
      reply.info.bytes = 64 * k_mib_bytes;  // too much to search without skipping
      reply.highest_ms = 2000;
      return read_reply(reply);
    }
    if (const auto* const set = request.as<set_query>()) {
      set_reply reply;
      reply.ends.assign(set->places.size(), bounds);
      reply.record_bytes.assign(set->places.size(), 8);
      reply.stable.assign(set->places.size(), bounds.next);
      for (std::size_t i = 0; i < set->places.size(); ++i) {
        if (set->places[i].offset != bounds.next) reply.ready.push_back(i);
      }
      return read_reply(reply);
    }
    if (const auto* const records = request.as<records_query>()) {
      records_reply reply{.bounds = bounds, .searched_to = bounds.next, .stable = bounds.next};
      if (const auto* const at = std::get_if<record_offset>(&records->page.start))
        reply.start = *at;
      if (reply.start > bounds.next) return net::failure{errc::offset_not_written};
      proto::batch_encoder both;
      both.append(as_byte_span(std::string_view("a")), proto::value_kind::text);
      both.append(as_byte_span(std::string_view("b")), proto::value_kind::text);
      if (reply.start < record_offset(2))
        reply.frames.push_back({{}, 2, 1000, {}, {}, both.finish().payload});
      return read_reply(reply);
    }
    if (request.as<transactions_query>() != nullptr) {
      auto list = std::make_shared<v1::StoredTransactions>();
      list->add_transactions()->add_partitions()->set_stream("t~1");
      return read_reply(transactions_reply{list});
    }
    CAIRN_CHECK(request.as<groups_query>() != nullptr, "no reply for a query of kind {}",
                request.what.index());
    auto groups = std::make_shared<v1::StoredGroups>();
    groups->add_groups()->add_offsets()->set_stream("t~1");
    groups->mutable_groups(0)->add_pending("t");
    return read_reply(groups_reply{groups});
  }

  unsigned failing_;
  errc how_;
  v1::GroupMember member_;
  std::map<request_id, std::function<void()>> due_;
  request_id last_id_ = 0;
};

/// The only member of its cluster. It has the topic "t" with two partitions.
class kafka_node final : public net::backend {
public:
  /// See kafka_node_port.
  kafka_node(unsigned failing, errc how) : failing_(failing), how_(how) {}

  std::unique_ptr<net::backend_port> open_port(std::function<void()>) override {
    return std::make_unique<kafka_node_port>(failing_, how_);
  }
  const std::string& node_id() const override { return id_; }
  std::vector<std::string> unready_reasons() const override { return {}; }
  std::uint64_t max_record_bytes(std::string_view) const override { return k_mib_bytes; }
  std::optional<record_offset> next_offset(std::string_view) const override { return {}; }
  std::optional<topic_info> topic_of(std::string_view stream) const override {
    return stream == "t" ? std::optional(kafka_node_port::topic()) : std::nullopt;
  }
  std::optional<topic_info> topic_of(std::uint64_t id) const override {
    return topic_of(id == 1 ? "t" : "");
  }
  net::broker_list brokers() const override {
    return {"cluster", {{1, {}, ""}}, 1, 1, 1, {}, {}, 1};
  }

private:
  unsigned failing_;
  errc how_;
  std::string id_ = "n1";
};

}  // namespace cairn::testing
