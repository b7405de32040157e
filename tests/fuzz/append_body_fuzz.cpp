// Bodies of appends, of every content type. The first byte chooses the type, the rest is the body.
// Whatever parses must be a batch of good records that can be shown, and its JSON must be JSON.
#include "net/records/append_body.hpp"
#include "net/records/bulk_body.hpp"
#include "net/records/durable_body.hpp"
#include "net/records/json_text.hpp"
#include "net/records/proglog_json.hpp"
#include "net/records/record_format.hpp"
#include "net/records/stream_bodies.hpp"
#include "storage/base/check.hpp"

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace append_body_fuzzer {

using namespace cairn;
using namespace cairn::net;

constexpr std::array<std::string_view, 6> k_types{
    "application/json", "application/x-ndjson",         "application/vnd.cairn.records+json",
    "text/plain",       "text/plain; charset=us-ascii", "application/octet-stream"};

void check_batch(const encoded_batch& batch) {
  proto::batch_reader reader(batch.payload.span());
  proto::record_view record;
  record_formatter formatter;
  std::string line;
  while (reader.next(record)) {
    line.clear();
    formatter.append_json(line, record_offset(reader.position()), 0, record);
    CAIRN_CHECK(line.find_first_of("\r\n") == std::string::npos, "line end in {}", line);
    // The object around a value of 1,000 levels is one more.
    const auto good = thread_json_checker().check(line);
    CAIRN_CHECK(good.ok() || good.error().detail.starts_with("nested deeper"), "{} in {}",
                good.error().detail, line);
  }
  CAIRN_CHECK(reader.ok(), "an encoded batch is malformed");
  CAIRN_CHECK(reader.position() == batch.record_count, "{} records of {}", reader.position(),
              batch.record_count);
}

void check_other_readings(std::string_view body) {
  constexpr std::array<std::string_view, 5> k_labels{"", "application/json", "text/plain",
                                                     "text/plain; charset=utf-16",
                                                     "text/jsonl; charset=latin1"};
  for (const std::string_view label : k_labels) {
    for (const body_split split : {body_split::none, body_split::array, body_split::lines}) {
      append_body_options options;
      options.content_type = label;
      options.split = split;
      options.max_records = 64;
      if (const auto batch = parse_append_body(body, options)) check_batch(*batch);
    }
  }
}

void check_bulk_body(std::string_view body) {
  const auto items = parse_bulk(body);
  if (!items) return;
  std::size_t appends = 0;
  for (const result<bulk_item>& item : *items) {
    if (!item) continue;
    appends += item->appends.size();
    for (const stream_append& one : item->appends)
      check_batch(one.batch);
  }
  CAIRN_CHECK(!items->empty() && appends <= proto::k_parts_max, "{} items with {} appends",
              items->size(), appends);
}

// Whatever comes before an item, it either fails the whole body or leaves that item unchanged.
void check_next_item_is_unaffected(std::string_view before) {
  const auto items = parse_bulk(R"({"requests":[)" + std::string(before) +
                                R"(,{"appends":[{"stream":"last","records":[{"value":1}]}]}]})");
  if (!items) return;
  const result<bulk_item>& last = items->back();
  CAIRN_CHECK(last.ok() && !last->idempotency_key && last->appends.size() == 1 &&
                  last->appends[0].stream == "last" && last->appends[0].batch.record_count == 1,
              "an item has changed the next one");
}

extern "C" int append_body_fuzz(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const std::string_view body(reinterpret_cast<const char*>(data) + 1, size - 1);
  check_other_readings(body);
  check_bulk_body(body);
  check_next_item_is_unaffected(body);
  if (const auto several = parse_appends(body)) {
    for (const stream_append& one : *several)
      check_batch(one.batch);
  }
  if (proto::batch_encoder to;
      encode_durable_body(body, k_types[data[0] % k_types.size()], 64, to)) {
    const proto::encoded_records records = to.finish();
    check_batch({records.payload, records.record_count});
  }
  namespace op = proto::op;
  const proto::operation kinds[] = {op::append{},         op::create{},        op::configure{},
                                    op::remove{},         op::expire{},        op::trim{},
                                    op::set_cursor{},     op::remove_cursor{}, op::set_defaults{},
                                    op::set_streams_max{}};
  proto::command c{.what = kinds[data[0] % std::size(kinds)]};
  std::string prefix;
  (void)parse_command_body(body, c, prefix);
  (void)parse_number_field(body, "unknown");
  if (const auto patch = parse_settings_patch(body)) (void)cairn::check_patch(*patch, {});
  const auto type = data[0] % (k_types.size() + 3);
  if (type < k_types.size()) {
    append_body_options options;
    options.content_type = k_types[type];
    options.max_record_bytes = 4096;
    options.max_records = 64;
    const auto batch = parse_append_body(body, options);
    if (batch) check_batch(*batch);
  } else if (type == k_types.size()) {
    const auto batch = parse_proglog_produce(body, 4096);
    if (batch) check_batch(*batch);
  } else if (type == k_types.size() + 1) {
    (void)parse_proglog_consume(body);
  } else {
    const auto classified = classify_content_type(body);
    CAIRN_CHECK(classified.format || !classified.detail.empty(), "415 without a reason");
  }
  return 0;
}

}  // namespace append_body_fuzzer
