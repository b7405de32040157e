#include "net/http/durable/fields.hpp"

#include "net/text/rfc3339.hpp"
#include "net/text/scan.hpp"
#include "storage/base/text.hpp"
#include "storage/base/topic.hpp"

#include <fmt/format.h>

namespace cairn::net {
namespace {

/// Reads headers, and keeps the first error.
struct durable_field_reader {
  const request_head& head;
  std::optional<problem> wrong{};

  void refuse(std::string why) {
    if (!wrong) wrong = bad_argument(std::move(why));
  }

  void expect(bool good, std::string_view name, std::string_view what) {
    if (good || wrong) return;
    wrong = bad_argument(fmt::format("invalid {} '{}': expected {}", name,
                                     clean_text(field_of(head, name).value_or(""), 80), what));
  }

  std::optional<std::string_view> text(std::string_view name) {
    const auto named = [&](const header_field& field) { return iequals(field.name, name); };
    expect(std::ranges::count_if(head.fields, named) <= 1, name, "the header only once");
    return field_of(head, name);
  }

  std::optional<std::uint64_t> number(std::string_view name, std::uint64_t limit,
                                      std::string_view unit = "") {
    const auto given = text(name);
    if (!given) return std::nullopt;
    const auto value = parse_exact_u64(*given);
    if (value && *value <= limit && (given->size() == 1 || given->front() != '0')) return value;
    expect(false, name, fmt::format("0 to {}{}, without leading zeros", limit, unit));
    return std::nullopt;
  }
};

bool is_stream_type(std::string_view type) {
  const std::string_view media = media_type_of(type);
  const std::size_t slash = media.find('/');
  return slash != std::string_view::npos && is_token(media.substr(0, slash)) &&
         is_token(media.substr(slash + 1)) && type == clean_text(type, k_content_type_bytes_max);
}

void take_append_fields(durable_field_reader& from, durable_fields& to) {
  to.seq = from.text("Stream-Seq").value_or("");
  from.expect(to.seq.size() <= 256, "Stream-Seq", "at most 256 bytes");
  const auto id = from.text("Producer-Id");
  const auto epoch = from.number("Producer-Epoch", k_setting_max);
  const auto seq = from.number("Producer-Seq", k_setting_max);
  if (id && !id->empty() && epoch && seq)
    to.producer = proto::identity_of_producer(*id, *epoch, *seq);
  if (!to.producer && (id || epoch || seq))
    from.refuse("send all of Producer-Id, Producer-Epoch and Producer-Seq, or none");
}

void take_creation_fields(durable_field_reader& from, durable_fields& to) {
  to.expiry.ttl_s = from.number("Stream-TTL", k_ttl_s_max, " seconds");
  if (const auto text = from.text("Stream-Expires-At")) {
    const auto time = parse_time(*text);
    from.expect(time && !parse_exact_u64(*text), "Stream-Expires-At", "an RFC 3339 time");
    if (to.expiry.ttl_s) from.refuse("send Stream-TTL or Stream-Expires-At, not both");
    to.expiry.at_ms = std::max<unix_ms>(time.value_or(0), 1);
  }
  const auto source = from.text("Stream-Forked-From");
  const auto offset = from.text("Stream-Fork-Offset");
  const auto sub_offset = from.number("Stream-Fork-Sub-Offset", k_setting_max);
  if (!source && !offset && !sub_offset) return;
  from.expect(source && source->starts_with(k_durable_root) &&
                  percent_decode(source->substr(k_durable_root.size()), to.source) &&
                  is_stream_name(first_partition_of(to.source)),
              "Stream-Forked-From", "/v1/stream/NAME");
  to.sub_offset = sub_offset.value_or(0);
  to.fork_offset = durable_offset::parse(offset.value_or(""));
  from.expect(to.fork_offset || (!offset && to.sub_offset == 0), "Stream-Fork-Offset",
              "a Stream-Next-Offset of the source");
}

}  // namespace

std::optional<durable_offset> durable_offset::parse(std::string_view text) {
  if (text == "-1") return durable_offset{};
  if (text.size() != 33 || text[16] != '_') return std::nullopt;
  const auto first = parse_exact_u64(text.substr(0, 16));
  const auto second = parse_exact_u64(text.substr(17));
  if (!first || !second || (*first == 0 && *second != 0)) return std::nullopt;
  return durable_offset{*first, *second};
}

std::string durable_offset::text() const {
  return fmt::format("{:016}_{:016}", generation, record);
}

outcome<record_offset> durable_offset::find_in(const stream_reply& reply) const {
  const stream_info& stream = reply.info;
  if (generation == 0) return stream.bounds.lowest;
  const auto refused = [&](errc code, std::string_view why) {
    return failure{code, fmt::format("offset {} {} '{}'", text(), why, stream.name), stream.bounds};
  };
  // An inherited offset may have the generation of any ancestor. The node has refused others.
  const std::uint64_t own = stream.durable.fork.generation_at(record, stream.stream_id);
  if (reply.generation < stream.stream_id && (own == stream.stream_id || reply.generation > own))
    return refused(errc::stream_deleted, "is in the source, after the start of the fork");
  if (reply.generation > stream.stream_id || record > stream.bounds.next.value())
    return refused(errc::invalid_argument, "is beyond the end of stream");
  if (record < stream.bounds.lowest.value())
    return refused(errc::offset_trimmed, "was trimmed from stream");
  return record_offset(record);
}

std::optional<problem> durable_fields::parse(const request_head& head) {
  durable_field_reader from{head};
  closes = iequals(from.text("Stream-Closed").value_or(""), "true");
  if (head.method == http_method::put || head.has_body())
    content_type = head.content_type.value_or("");
  from.expect(content_type.empty() || is_stream_type(content_type), "Content-Type",
              "type/subtype, in at most 256 ASCII characters");
  // Refuse these instead of ignoring them: the client would rely on a key or condition that has no
  // effect.
  for (const header_field& field : head.cairn_fields) {
    // Some gateways add X-Idempotency-Key to every request.
    if (iequals(field.name, "Idempotency-Key") && !head.has_field(field.name)) continue;
    from.refuse(fmt::format("Durable Streams does not support {}: use {}", field.name,
                            iequals(field.name, "Idempotency-Key")
                                ? "Producer-Id, Producer-Epoch and Producer-Seq"
                                : "/v1/streams/"));
  }
  (head.method == http_method::put ? take_creation_fields : take_append_fields)(from, *this);
  return std::move(from.wrong);
}

std::optional<std::string_view> field_of(const request_head& head, std::string_view name) {
  for (const header_field& field : head.fields) {
    if (iequals(field.name, name)) return field.value;
  }
  return std::nullopt;
}

std::string end_lines(durable_offset end, bool closed) {
  return fmt::format("Stream-Next-Offset: {}\r\n{}", end.text(),
                     closed ? "Stream-Closed: true\r\n" : "");
}

problem durable_problem(failure what, std::string_view stream) {
  const auto has_part = [path = std::string(stream) + '/'](const char* part) {
    return path.find(part) != path.npos;
  };
  if (what.code == errc::not_found &&
      (has_part("/records/") || has_part("/cursors/") || has_part("/trim/"))) {
    what.detail =
        fmt::format("did you mean /v1/streams/{}? /v1/stream/ is for Durable Streams, where {}",
                    stream, what.detail);
  } else if (what.code == errc::not_found) {
    what.detail += "; create it with PUT. Cairn's own API is at /v1/streams/";
  }
  what.stream = stream;
  problem told = problem(what).with_header("Cache-Control", "no-store");
  if (what.code == errc::stream_closed)
    told.header_lines += end_lines({what.durable.generation, what.durable.end}, true);
  if (what.code == errc::producer_fenced) {
    told.status = 403;
    told.header_lines += fmt::format("Producer-Epoch: {}\r\n", what.durable.epoch);
  }
  return told;
}

}  // namespace cairn::net
