// The headers of a Durable Streams write. What passes fits into a command, and can be sent back in
// a header. An offset is found only inside its stream.
#include "net/http/durable/fields.hpp"
#include "net/text/scan.hpp"
#include "storage/base/check.hpp"
#include "storage/base/topic.hpp"
#include "tests/support/parsed_request.hpp"

namespace durable_fields_fuzzer {

using namespace cairn;
using namespace cairn::net;

void check_offset(std::string_view text) {
  const auto offset = durable_offset::parse(text);
  if (!offset) return;
  CAIRN_CHECK(text == "-1" || offset->text() == text, "the offset {} has changed", text);
  // Stream 7 is a fork that has left stream 3 at offset 5.
  stream_info stream;
  stream.stream_id = 7;
  stream.bounds = {record_offset(2), record_offset(9)};
  stream.durable.fork = {.source_id = 3, .offset = 5, .generation = 3};
  const auto found = offset->find_in({.info = stream, .generation = offset->generation});
  const auto* const record = std::get_if<record_offset>(&found);
  if (record == nullptr) return;
  CAIRN_CHECK(*record >= stream.bounds.lowest && *record <= stream.bounds.next &&
                  (offset->generation == 7 || record->value() <= 5),
              "the offset {} is not one of the stream", text);
}

void check_fields(const durable_fields& fields) {
  CAIRN_CHECK(fields.content_type.find_first_of("\r\n") == std::string::npos,
              "a line end has passed");
  CAIRN_CHECK(fields.source.empty() || is_stream_name(first_partition_of(fields.source)),
              "a bad source has passed");
  CAIRN_CHECK(!fields.expiry.ttl_s || fields.expiry.at_ms == 0, "two expiries have passed");
  CAIRN_CHECK(fields.sub_offset == 0 || fields.fork_offset, "a sub-offset has no offset");
  // A command that other nodes cannot read would stop them.
  const proto::command c{.stream = "s",
                         .identity = fields.producer,
                         .durable = proto::durable_write{.creates = true,
                                                         .closes = fields.closes,
                                                         .content_type = fields.content_type,
                                                         .seq = fields.seq,
                                                         .expiry = fields.expiry}};
  const append_item item = proto::encode_write({&c, 1});
  byte_span bytes = item.payload.span();
  std::vector<proto::command> read;
  CAIRN_CHECK(proto::next_write(bytes, read), "the command cannot be read");
  const auto& durable = read.at(0).durable;
  CAIRN_CHECK(durable && durable->expiry == fields.expiry && durable->seq == fields.seq &&
                  durable->content_type == fields.content_type &&
                  read.at(0).identity == fields.producer,
              "the command has changed");
}

extern "C" int durable_fields_fuzz(const std::uint8_t* data, std::size_t size) {
  static const gateway_limits limits;
  const testing::parsed_request got({{reinterpret_cast<const char*>(data), size}}, limits, 4096);
  if (!got.has_head) return 0;
  for (const header_field& field : got.head.fields)
    check_offset(field.value);
  durable_fields fields;
  const auto wrong = fields.parse(got.head);
  CAIRN_CHECK(!wrong || wrong->status == 400, "bad fields must get 400");
  if (!wrong) check_fields(fields);
  return 0;
}

}  // namespace durable_fields_fuzzer
