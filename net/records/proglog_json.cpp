#include "net/records/proglog_json.hpp"

#include "net/records/field_error.hpp"
#include "net/text/base64.hpp"
#include "proto/record_codec.hpp"

#include <fmt/format.h>
#include <optional>
#include <simdjson.h>

namespace cairn::net {

namespace {

namespace ondemand = simdjson::ondemand;
using detail::at;
using detail::broken;

status read_offset(ondemand::value value, std::string_view path,
                   std::optional<std::uint64_t>& offset) {
  if (offset) return at(path, "duplicate field");
  std::uint64_t number = 0;
  if (value.get_uint64().get(number) != simdjson::SUCCESS) {
    return at(path, "expected an integer from 0 to 18446744073709551615");
  }
  offset = number;
  return {};
}

}  // namespace

result<encoded_batch> parse_proglog_produce(std::string_view body, std::uint64_t max_record_bytes) {
  std::optional<std::string> base64;
  std::optional<std::uint64_t> offset;
  const auto read_field = [&](std::string_view name, ondemand::value field) -> status {
    if (name == "offset") return read_offset(field, "record.offset", offset);
    if (name != "value") return at(fmt::format("record.{}", name.substr(0, 64)), "unknown field");
    if (base64) return at("record.value", "duplicate field");
    std::string_view text;
    if (const auto code = field.get_string().get(text))
      return broken("record.value", code, "a string in base64");
    base64 = text;
    return {};
  };
  const status parsed = detail::read_only_field(
      simdjson::padded_string(body), "record",
      [&](ondemand::value record) { return detail::for_each_field(record, "record", read_field); });
  if (!parsed) return parsed.error();
  if (!base64) return at("record.value", "missing field");
  const auto size = base64_decoded_bytes(*base64);
  if (size > max_record_bytes) {
    return error{errc::too_large,
                 fmt::format("record.value has {} bytes; the limit is {}", size, max_record_bytes)};
  }
  std::string value;
  if (!decode_base64(*base64, value)) {
    return at("record.value", "expected base64 with padding (RFC 4648, section 4)");
  }
  proto::batch_encoder encoder;
  encoder.append(as_byte_span(value), proto::value_kind::bytes);
  auto batch = encoder.finish();
  return encoded_batch{std::move(batch.payload), batch.record_count};
}

result<record_offset> parse_proglog_consume(std::string_view body) {
  std::optional<std::uint64_t> offset;
  const status parsed = detail::read_only_field(
      simdjson::padded_string(body), "offset",
      [&](ondemand::value value) { return read_offset(value, "offset", offset); });
  if (!parsed) return parsed.error();
  return record_offset(*offset);
}

std::string format_proglog_produced(record_offset offset) {
  return fmt::format("{{\"offset\":{}}}", offset.value());
}

std::string format_proglog_consumed(record_offset offset, byte_span value) {
  std::string out = "{\"record\":{\"value\":\"";
  append_base64(out, value);
  fmt::format_to(std::back_inserter(out), "\",\"offset\":{}}}}}", offset.value());
  return out;
}

}  // namespace cairn::net
