// Produce, ProduceStream and Append.
#include "net/grpc/methods.hpp"
#include "net/handlers/append_identity.hpp"
#include "net/records/append_body.hpp"
#include "proto/cairn/v1/api.pb.h"

#include <fmt/format.h>

namespace cairn::net::rpc {

namespace {

/// ProduceStream merges messages into one append up to this size.
constexpr std::size_t k_merged_bytes = 256 * k_kib_bytes;

error invalid(std::string detail) {
  return {errc::invalid_argument, std::move(detail)};
}

error in_field(std::string_view path, const error& why) {
  return {why.code, fmt::format("{}: {}", path, why.detail)};
}

void submit(call& c, append_request request, completion<append_receipt> done) {
  const steady_time deadline = c.write_deadline();
  request.log = c.stream;
  request.deadline = deadline;
  c.await(c.context.port->append(std::move(request), c.traced(std::move(done))), deadline);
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
// Separate appends could overtake each other when the leader changes.
void produce_arrived(call& c, bool then_finish) {
  if (!c.use_stream()) return;
  proto::batch_encoder encoder;
  while (const auto message = c.peek()) {
    const bool first = encoder.record_count() == 0;
    if (!first && encoder.size_bytes() + message->size() > k_merged_bytes) break;
    const status added = add_produced(c, *message, encoder);
    if (!added && !first) break;  // the records before it get their answers first
    if (!c.check(added)) return;
    c.take();
  }
  auto records = encoder.finish();
  append_request request;
  request.batch = {std::move(records.payload), records.record_count};
  submit(c, std::move(request), c.then<append_receipt>([&c, then_finish](const auto& receipt) {
    std::string out;
    for (std::uint32_t i = 0; i < receipt.count; ++i) {
      std::string response;
      put_number(response, 1, receipt.offset.value() + i);
      put_prefix(out, response.size());
      out += response;
    }
    c.send_framed(std::move(out));
    if (then_finish) c.finish();
  }));
}

/// The fields of an AppendRequest other than its records, and the malformed rest if there is one.
std::string without_records(std::string_view message) {
  std::string others;
  for (wire_field field; take_field(message, field);) {
    if (!field.first) others += field.whole;
  }
  return others.append(message);
}

// Encodes the records again, so that only checked fields are stored, and a retry over HTTP has the
// same bytes.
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
    headers.clear();
    for (const proto::header_view& header : sent.headers) {
      if (headers.size() > k_record_headers_max) break;  // check_record() reports it
      headers.push_back(header);
    }
    if (sent.content_type == proto::usual_content_type(sent.kind)) sent.content_type = {};
    const proto::new_record record{sent.value, sent.key, headers, sent.kind, sent.content_type};
    if (auto good = check_record(record, c.max_record_bytes); !good) {
      return in_field(path(), good.error());
    }
    to.append(record);
  }
  if (to.record_count() == 0) return invalid("records: must not be empty");
  return {};
}

std::optional<problem> add_stamp(const v1::AppendRequest& asked, proto::encoded_records& records) {
  proto::append_identity identity;
  if (asked.has_idempotency_key()) {
    if (auto wrong = check_identity_name("field", "idempotency_key", asked.idempotency_key())) {
      return wrong;
    }
    identity = proto::identity_of_key(asked.idempotency_key());
  } else if (asked.has_producer()) {
    const v1::Producer& producer = asked.producer();
    if (auto wrong = check_identity_name("field", "producer.id", producer.id())) return wrong;
    if (std::max(producer.epoch(), producer.seq()) >= proto::k_sequence_limit) {
      return bad_argument("producer: epoch and seq must be below 2^63");
    }
    identity = proto::identity_of_producer(producer.id(), producer.epoch(), producer.seq());
  } else {
    return std::nullopt;
  }
  records.payload = proto::encode_append_stamp(identity, records);
  return std::nullopt;
}

}  // namespace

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
  if (!c.check(add_stamp(asked, records))) return;
  append_request request;
  request.batch = {std::move(records.payload), records.record_count};
  if (asked.has_expected_offset()) request.expected_offset = record_offset(asked.expected_offset());
  submit(c, std::move(request), c.then<append_receipt>([&c](const append_receipt& receipt) {
    v1::AppendResponse out;
    out.set_stream(c.stream);
    out.set_offset(receipt.offset.value());
    out.set_count(receipt.count);
    out.set_timestamp_ms(receipt.timestamp_ms);
    out.set_position(receipt.offset.value());  // with one stream, positions are its offsets
    out.set_term(receipt.term.value());
    out.set_index(receipt.index.value());
    out.set_durable_on(receipt.durable_on);
    out.set_replicas(receipt.replicas);
    out.set_replayed(receipt.replayed);
    c.answer(out);
  }));
}

}  // namespace cairn::net::rpc
