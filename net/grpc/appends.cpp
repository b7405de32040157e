// Produce, ProduceStream and Append.
#include "net/grpc/appends.hpp"

#include "net/grpc/methods.hpp"
#include "net/records/append_body.hpp"
#include "net/service/names.hpp"
#include "net/service/writes.hpp"
#include "proto/cairn/v1/api.pb.h"
#include "storage/base/invalid.hpp"

#include <fmt/format.h>

namespace cairn::net::rpc {

namespace {

/// ProduceStream merges messages into one append up to this size.
constexpr std::size_t k_merged_bytes = 256 * k_kib_bytes;

error in_field(std::string_view path, const error& why) {
  return {why.code, fmt::format("{}: {}", path, why.detail)};
}

/// Adds the record of a ProduceRequest. Its offset, term and type are not stored.
status add_produced(const call& c, std::string_view message, proto::batch_encoder& to) {
  std::optional<std::string_view> value;
  for (wire_field record; !message.empty();) {
    if (!take_field(message, record)) return invalid("invalid log.v1.ProduceRequest");
    if (!record.first) continue;
    if (!value) value = "";
    for (wire_field field; !record.first->empty();) {
      if (!take_field(*record.first, field)) return invalid("record: invalid log.v1.Record");
      if (field.first) value = field.first;
    }
  }
  if (!value) return invalid("record: missing field");
  const proto::new_record record{as_byte_span(*value), {}, {}, proto::value_kind::bytes, {}};
  if (auto good = check_record(record, c.max_record_bytes); !good) {
    return in_field("record", good.error());
  }
  to.append(record.value, record.kind);
  return {};
}

// All messages that have arrived become one append, and the next append waits for its receipt.
// Otherwise it could be stored although an earlier one has failed.
void produce_arrived(call& c, bool then_finish) {
  if (!c.use_stream()) return;
  proto::batch_encoder encoder;
  while (const auto message = c.peek()) {
    const bool first = encoder.record_count() == 0;
    if (!first && encoder.size_bytes() + message->size() > k_merged_bytes) break;
    const status added = add_produced(c, *message, encoder);
    if (!added && !first) break;  // answer the earlier records first
    if (!c.check(added)) return;
    c.take();
  }
  auto records = encoder.finish();
  proto::command part{.stream = c.stream,
                      .what = proto::op::append{records.payload.span(), records.record_count}};
  c.write({&part, 1}, [&c, then_finish](const append_receipt& receipt) {
    std::string out;
    for (std::uint32_t i = 0; i < receipt.count; ++i) {
      std::string response;
      put_number(response, 1, receipt.offset.value() + i);
      put_prefix(out, response.size());
      out += response;
    }
    c.send_framed(std::move(out));
    if (then_finish) c.finish();
  });
}

// Encodes the records again, so that only checked fields are stored, and a retry over HTTP has the
// same bytes. The producer's time of a copied record is left out, like its time in the log.
status add_records(const call& c, std::string_view message, proto::batch_encoder& to) {
  std::vector<proto::header_view> headers;
  const auto path = [&] { return fmt::format("records[{}]", to.record_count()); };
  for (wire_field field; !message.empty();) {
    if (!take_field(message, field)) return invalid("invalid cairn.v1.AppendRequest");
    if (!field.first) continue;
    if (to.record_count() == k_batch_records_max) {
      return error{errc::too_large, fmt::format("records: more than {}", k_batch_records_max)};
    }
    proto::record_view sent;
    if (!proto::decode_record(as_byte_span(*field.first), sent)) {
      return in_field(path(), invalid("invalid cairn.v1.Record"));
    }
    if (sent.tombstone && (!sent.key || !sent.value.empty() || !sent.content_type.empty()))
      return in_field(path(), invalid("tombstone: needs a key, and has no value or content type"));
    if (sent.tombstone) sent.kind = proto::value_kind::bytes;
    headers.clear();
    for (const proto::header_view& header : sent.headers) {
      if (headers.size() > k_record_headers_max) break;  // check_record() reports it
      if (header.is_null)
        return in_field(path(), invalid("is_null: only Kafka clients can store a null header"));
      headers.push_back(header);
    }
    if (sent.content_type == proto::usual_content_type(sent.kind)) sent.content_type = {};
    const proto::new_record record{sent.value,        sent.key,     headers,       sent.kind,
                                   sent.content_type, std::nullopt, sent.tombstone};
    if (auto good = check_record(record, c.max_record_bytes); !good) {
      return in_field(path(), good.error());
    }
    to.append(record);
  }
  return {};
}

std::optional<failure> take_conditions(const v1::AppendRequest& asked, proto::command& to) {
  take_stream_conditions(asked, to);
  if (asked.has_idempotency_key()) {
    if (auto wrong = check_identity_name("field", "idempotency_key", asked.idempotency_key())) {
      return wrong;
    }
    to.identity = proto::identity_of_key(asked.idempotency_key());
    to.identity->retries_conflicts = asked.retry_conflicts();
  } else if (asked.has_producer()) {
    const v1::Producer& producer = asked.producer();
    if (auto wrong = check_identity_name("field", "producer.id", producer.id())) return wrong;
    if (std::max(producer.epoch(), producer.seq()) >= proto::k_sequence_limit) {
      return bad_argument("producer: epoch and seq must be below 2^63");
    }
    to.identity = proto::identity_of_producer(producer.id(), producer.epoch(), producer.seq());
  }
  return std::nullopt;
}

}  // namespace

std::string without_records(std::string_view message) {
  std::string others;
  for (wire_field field; take_field(message, field);) {
    if (!field.first) others += field.whole;
  }
  return others.append(message);
}

v1::AppendResponse response_of(const std::string& stream, const append_receipt& receipt) {
  v1::AppendResponse out;
  out.set_stream(stream);
  out.set_offset(receipt.offset.value());
  out.set_count(receipt.count);
  out.set_timestamp_ms(receipt.timestamp_ms);
  out.set_position(receipt.position.value());
  out.set_term(receipt.term.value());
  out.set_index(receipt.index.value());
  out.set_durable_on(receipt.durable_on);
  out.set_replicas(receipt.replicas);
  out.set_replayed(receipt.replayed);
  out.set_stream_id(receipt.stream_id);
  return out;
}

bool take_appends(call& c, std::string_view message, atomic_append& to) {
  std::uint64_t total = 0;
  c.max_record_bytes = message.size();  // append_atomically() applies the limit of each stream
  for (wire_field field; to.appends.size() <= proto::k_parts_max && take_field(message, field);) {
    if (!field.first) continue;
    v1::AppendRequest asked;
    proto::batch_encoder encoder;
    proto::command conditions;
    if (!c.parse(without_records(*field.first), asked) ||
        !c.check(add_records(c, *field.first, encoder)))
      return false;
    total += encoder.record_count();
    if (total > k_batch_records_max) {
      return c.check(
          failure{errc::too_large, fmt::format("records: more than {}", k_batch_records_max)});
    }
    if (!c.check(take_conditions(asked, conditions))) return false;
    if (to.appends.empty()) {
      to.identity = conditions.identity;
    } else if (conditions.identity) {
      return c.check(bad_argument("appends: only the first may have an identity"));
    }
    if (to.identity && asked.retry_conflicts()) to.identity->retries_conflicts = true;
    auto records = encoder.finish();
    to.appends.push_back(
        {.stream = asked.stream(),
         .expected = conditions.expected,
         .batch = {.payload = std::move(records.payload), .record_count = records.record_count},
         .expected_stream_id = conditions.only_if.stream_id});
  }
  return true;
}

void produce(call& c) {
  produce_arrived(c, true);
}

void produce_stream(call& c) {
  produce_arrived(c, false);
}

void append(call& c) {
  const std::string_view message = c.take();
  v1::AppendRequest asked;
  if (!c.parse(without_records(message), asked) || !c.use_stream(asked.stream())) return;
  proto::batch_encoder encoder(message.size());
  if (!c.check(add_records(c, message, encoder))) return;
  auto records = encoder.finish();
  if (records.record_count == 0) return c.fail(bad_argument("records: must not be empty"));
  proto::command part{.stream = c.stream,
                      .what = proto::op::append{records.payload.span(), records.record_count}};
  if (!c.check(take_conditions(asked, part))) return;
  c.write({&part, 1},
          [&c](const append_receipt& receipt) { c.answer(response_of(c.stream, receipt)); });
}

void append_many(call& c) {
  const std::string_view message = c.take();
  if (!without_records(message).empty())
    return c.fail(bad_argument("invalid cairn.v1.AppendManyRequest"));
  atomic_append asked;
  if (!take_appends(c, message, asked)) return;
  std::vector<proto::command> parts = commands_of(asked.appends);
  if (!parts.empty()) parts[0].identity = asked.identity;
  append_atomically(c, parts, [&c](const std::vector<stream_receipt>& receipts) {
    v1::AppendManyResponse out;
    for (const auto& [stream, receipt] : receipts)
      *out.add_appends() = response_of(stream, receipt);
    c.answer(out);
  });
}

}  // namespace cairn::net::rpc
