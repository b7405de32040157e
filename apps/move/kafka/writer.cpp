#include "apps/move/kafka/writer.hpp"

#include "storage/base/units.hpp"

#include <algorithm>
#include <array>

namespace cairn::moving {
namespace {

constexpr std::uint64_t k_transaction_weight = 32 * k_mib_bytes;
constexpr std::uint64_t k_record_weight = 256;
// Kafka aborts a transaction after a minute, also on a slow link.
constexpr std::chrono::seconds k_transaction_time(10);

// Runs on the writer's thread, inside its calls.
void note_delivery(rd_kafka_t* /*producer*/, const rd_kafka_message_t* message, void* /*link*/) {
  auto& to = *static_cast<written_records*>(message->_private);
  // One refusal purges the records of all other partitions too.
  if (to.refused == 0 || to.refused == RD_KAFKA_RESP_ERR__PURGE_QUEUE)
    to.refused = message->err != 0 ? message->err : to.refused;
  if (message->err != 0 || message->offset < 0) return;
  if (to.count++ == 0) to.first = static_cast<std::uint64_t>(message->offset);
  to.end = static_cast<std::uint64_t>(message->offset) + 1;
}

/// Not null, which would mean that there is no value.
void* address_of(byte_span bytes) {
  return const_cast<char*>(bytes.empty() ? "" : as_text(bytes).data());
}

}  // namespace

kafka_writer::~kafka_writer() {
  if (!is_open_) return;
  if (auto* const failed = rd_kafka_abort_transaction(producer_, link_.attempt_ms()))
    rd_kafka_error_destroy(failed);
}

status kafka_writer::call(std::string_view what, const std::function<rd_kafka_error_t*()>& step) {
  return link_.patiently(fmt::format("{} (transactional id and group '{}')", what, name_), [&] {
    return kafka_reply::of(owned<rd_kafka_error_t, rd_kafka_error_destroy>(step()).get());
  });
}

status kafka_writer::start(std::uint64_t batch_bytes) {
  const auto opened = link_.open_producer({{"transactional.id", name_},
                                           {"batch.size", std::to_string(batch_bytes)},
                                           {"message.max.bytes", "33554432"},
                                           {"queue.buffering.max.kbytes", "1048576"},
                                           {"queue.buffering.max.messages", "1000000"}},
                                          note_delivery);
  if (!opened) return opened.error();
  producer_ = *opened;
  return call("start to write",
              [this] { return rd_kafka_init_transactions(producer_, link_.attempt_ms()); });
}

status kafka_writer::begin() {
  if (std::exchange(is_open_, true)) return {};
  opened_ = kafka_link::clock::now();
  // Without this, the first record of each topic may wait a second for its leader.
  owned_metadata leaders;
  link_.list_topics(producer_, leaders);
  return call("begin a transaction", [this] { return rd_kafka_begin_transaction(producer_); });
}

status kafka_writer::add(const partition_id& to, std::uint64_t source,
                         const proto::new_record& record) {
  if (auto begun = begin(); !begun) return begun;
  written_records& written = written_[to];
  written.sources.push_back(source);
  weight_ += size_of(record) + k_record_weight;
  rd_kafka_headers_t* const headers = rd_kafka_headers_new(record.headers.size());
  for (const proto::header_view& one : record.headers) {
    rd_kafka_header_add(headers, one.name.empty() ? "" : one.name.data(), std::ssize(one.name),
                        one.is_null ? nullptr : address_of(one.value), std::ssize(one.value));
  }
  const byte_span key = record.key.value_or(byte_span());
  const std::array<rd_kafka_vu_t, 8> fields{{
      {RD_KAFKA_VTYPE_TOPIC, {.cstr = to.topic.c_str()}},
      {RD_KAFKA_VTYPE_PARTITION, {.i32 = to.number}},
      {RD_KAFKA_VTYPE_MSGFLAGS, {.i = RD_KAFKA_MSG_F_COPY}},
      {RD_KAFKA_VTYPE_KEY, {.mem = {record.key ? address_of(key) : nullptr, key.size()}}},
      {RD_KAFKA_VTYPE_VALUE,
       {.mem = {record.tombstone ? nullptr : address_of(record.value), record.value.size()}}},
      {RD_KAFKA_VTYPE_TIMESTAMP, {.i64 = record.producer_time_ms.value_or(-1)}},
      {RD_KAFKA_VTYPE_HEADERS, {.headers = headers}},
      {RD_KAFKA_VTYPE_OPAQUE, {.ptr = &written}},
  }};
  const owned<rd_kafka_error_t, rd_kafka_error_destroy> failed(
      rd_kafka_produceva(producer_, fields.data(), fields.size()));
  if (!failed) return {};
  rd_kafka_headers_destroy(headers);  // only a queued record owns them
  written.sources.pop_back();
  // The refusal of an earlier record is the more likely cause.
  if (auto flushed = flush(); !flushed) return flushed;
  return link_.failure(fmt::format("write offset {} of {}", source, to.text()),
                       kafka_reply::of(failed.get()));
}

bool kafka_writer::is_full() const {
  return weight_ >= weight_max_ || written_.size() >= k_partitions_max ||
         kafka_link::clock::now() - opened_ > k_transaction_time;
}

status kafka_writer::flush() {
  // Each record is delivered or fails within the timeout of the transaction.
  while (rd_kafka_flush(producer_, 100) != RD_KAFKA_RESP_ERR_NO_ERROR) {
    if (link_.is_stopped()) return link_.failure("write", {});
  }
  status outcome;
  for (const auto& [id, one] : written_) {
    if (one.count == one.sources.size()) continue;
    kafka_reply reply{one.refused};
    if (reply.ok()) reply = {RD_KAFKA_RESP_ERR__RETRY, "Kafka did not return the record's offset"};
    if (reply.code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE)
      reply.detail =
          "raise the topic's max.message.bytes in Kafka, or set compression.type in --config";
    if (reply.code == RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP)
      reply.detail = "raise the topic's message.timestamp.after.max.ms or before.max.ms in Kafka";
    if (reply.code == RD_KAFKA_RESP_ERR_INVALID_RECORD)
      reply.detail =
          "a compacted topic takes no record without a key; give it cleanup.policy=delete in Kafka";
    outcome = link_.failure(
        fmt::format("write {} from offset {}", id.text(), one.sources[one.count]), reply);
    if (reply.code != RD_KAFKA_RESP_ERR__PURGE_QUEUE) break;
  }
  return outcome;
}

status kafka_writer::commit(const by_partition<committed_offset>& offsets) {
  const owned<rd_kafka_consumer_group_metadata_t, rd_kafka_consumer_group_metadata_destroy> group(
      rd_kafka_consumer_group_metadata_new(name_.c_str()));
  status done = begin();
  if (done)
    done = call("store the progress", [&] {
      return rd_kafka_send_offsets_to_transaction(producer_, list_of(offsets).get(), group.get(),
                                                  link_.attempt_ms());
    });
  if (done)
    done = call("confirm a commit",
                [this] { return rd_kafka_commit_transaction(producer_, link_.attempt_ms()); });
  if (!done) return done;
  is_open_ = false;
  written_.clear();
  if (kafka_link::clock::now() - opened_ < k_transaction_time)
    weight_max_ = std::clamp(2 * weight_, weight_max_, k_transaction_weight);
  weight_ = 0;
  return {};
}

}  // namespace cairn::moving
