// It uses librdkafka's simple consumer, because that needs no group.
#include "apps/move/kafka/reader.hpp"

#include "apps/move/kafka/topics.hpp"

#include <algorithm>

namespace cairn::moving {
namespace {

byte_span bytes_at(const void* first, std::size_t size) {
  return {static_cast<const std::byte*>(first), size};
}

/// False: librdkafka cannot give all of them exactly.
bool take_headers(const rd_kafka_message_t& message, std::vector<proto::header_view>& into) {
  into.clear();
  rd_kafka_headers_t* headers = nullptr;
  const auto code = rd_kafka_message_headers(&message, &headers);
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return code == RD_KAFKA_RESP_ERR__NOENT;
  const char* name = nullptr;
  const void* value = nullptr;
  std::size_t size = 0;
  while (rd_kafka_header_get_all(headers, into.size(), &name, &value, &size) == 0) {
    const auto earlier =
        std::ranges::count(into, std::string_view(name), &proto::header_view::name);
    into.push_back({name, bytes_at(value, value == nullptr ? 0 : size), value == nullptr});
    // A name comes without its size. If a NUL has cut it short, a search does not find it.
    if (rd_kafka_header_get(headers, static_cast<std::size_t>(earlier), name, &value, &size) != 0)
      return false;
  }
  return true;
}

class kafka_reading {
public:
  kafka_reading(kafka_link& link, const record_sink& take, const loss_sink& lose)
      : link_(link), take_(take), lose_(lose), queue_(rd_kafka_queue_new(link.committed())) {}
  kafka_reading(const kafka_reading&) = delete;
  kafka_reading& operator=(const kafka_reading&) = delete;
  ~kafka_reading() {
    while (!open_.empty())
      stop(open_.begin());
  }

  status start(std::size_t index, const offset_range& range) {
    if (range.first >= range.end) return {};
    const partition_id& id = range.partition;
    auto& topic = topics_[id.topic];
    if (!topic) topic.reset(rd_kafka_topic_new(link_.committed(), id.topic.c_str(), nullptr));
    if (!topic ||
        rd_kafka_consume_start_queue(topic.get(), id.number, static_cast<std::int64_t>(range.first),
                                     queue_.get()) != 0)
      return link_.failure("read " + id.text(), {rd_kafka_last_error()});
    const bool is_new = open_.try_emplace({topic.get(), id.number}, rest{range, index}).second;
    CAIRN_CHECK(is_new, "{} has two ranges", id.text());
    return {};
  }

  status run() {
    constexpr int k_poll_ms = 5;
    kafka_link::clock::time_point idle_since;
    for (bool is_idle = false; !open_.empty();) {
      const owned<rd_kafka_message_t, rd_kafka_message_destroy> message(
          rd_kafka_consume_queue(queue_.get(), k_poll_ms));
      if (message) {
        if (auto handled = handle(*message); !handled) return handled;
        is_idle = false;
      } else if (!std::exchange(is_idle, true)) {
        idle_since = kafka_link::clock::now();
        wake_fetchers();
      }
      if (!open_.empty() && (is_idle ? link_.gives_up(idle_since) : link_.is_stopped()))
        return failure(open_.begin()->second, {RD_KAFKA_RESP_ERR__TIMED_OUT});
    }
    return {};
  }

private:
  struct rest : offset_range {
    std::size_t index = 0;
  };
  using open_ranges = std::map<std::pair<rd_kafka_topic_t*, std::int32_t>, rest>;

  error failure(const rest& at, const kafka_reply& reply) {
    return link_.failure(fmt::format("read {} at offset {}", at.partition.text(), at.first), reply);
  }

  void stop(open_ranges::iterator one) {
    rd_kafka_consume_stop(one->first.first, one->first.second);
    open_.erase(one);
  }

  // Once its queue was full, librdkafka 2.0 sleeps for up to a second, even if the queue is empty
  // again. Any request to a broker ends that sleep, so its answer does not matter.
  void wake_fetchers() {
    std::vector<partition_id> some;
    for (auto one = open_.begin(); one != open_.end() && some.size() < 32; ++one)
      some.push_back(one->second.partition);
    rd_kafka_offsets_for_times(link_.committed(), list_of(some, RD_KAFKA_OFFSET_END).get(), 1);
  }

  status handle(const rd_kafka_message_t& message) {
    const auto found = open_.find({message.rkt, message.partition});
    if (found == open_.end()) return {};
    rest& left = found->second;
    if (message.err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET) return pass_lost(found);
    if (message.err != 0 && message.err != RD_KAFKA_RESP_ERR__PARTITION_EOF)
      return failure(left, {message.err});
    const auto offset = static_cast<std::uint64_t>(message.offset);
    if (offset < left.first)
      return failure(left, {RD_KAFKA_RESP_ERR__RETRY, "Kafka has lost records that it had sent"});
    // Markers and aborted records are not delivered. So the end may show only as a later record, or
    // as the end of the partition.
    left.first = offset;
    if (message.err == 0 && offset < left.end) {
      if (auto taken = deliver(message, left); !taken) return taken;
      ++left.first;
    }
    if (left.first >= left.end) stop(found);
    return {};
  }

  status deliver(const rd_kafka_message_t& message, const rest& at) {
    if (!take_headers(message, headers_))
      return failure(
          at, {RD_KAFKA_RESP_ERR__BAD_MSG, "a header is malformed, or has a NUL in its name"});
    std::optional<byte_span> key;
    if (message.key != nullptr) key = bytes_at(message.key, message.key_len);
    return take_(at.index, at.first,
                 {.value = bytes_at(message.payload, message.len),
                  .key = key,
                  .headers = headers_,
                  .content_type = {},
                  .producer_time_ms = rd_kafka_message_timestamp(&message, nullptr),
                  .tombstone = message.payload == nullptr});
  }

  status pass_lost(open_ranges::iterator one) {
    const rest left = one->second;
    stop(one);
    const auto now = bounds_of(link_, {left.partition});
    if (!now) return now.error();
    const std::uint64_t first = std::min(now->at(left.partition).first, left.end);
    if (first <= left.first) return failure(left, {RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE});
    const status told = lose_ ? lose_(left.index, {left.partition, left.first, first}) : status();
    return told ? start(left.index, {left.partition, first, left.end}) : told;
  }

  kafka_link& link_;
  const record_sink& take_;
  const loss_sink& lose_;
  std::map<std::string, owned<rd_kafka_topic_t, rd_kafka_topic_destroy>> topics_;
  owned_queue queue_;
  open_ranges open_;
  std::vector<proto::header_view> headers_;
};

}  // namespace

status read_kafka(kafka_link& link, const std::vector<offset_range>& ranges,
                  const record_sink& take, const loss_sink& lose) {
  kafka_reading reading(link, take, lose);
  for (std::size_t i = 0; i < ranges.size(); ++i) {
    if (auto started = reading.start(i, ranges[i]); !started) return started;
  }
  return reading.run();
}

}  // namespace cairn::moving
