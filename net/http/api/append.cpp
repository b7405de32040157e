// Appending: POST /v1/streams/{stream}/records, POST /v1/append and proglog's POST /.
#include "net/http/api/append_identity.hpp"
#include "net/http/api/handlers.hpp"
#include "net/http/cloud_event.hpp"
#include "net/http/conditions.hpp"
#include "net/records/append_body.hpp"
#include "net/records/proglog_json.hpp"
#include "net/records/record_format.hpp"
#include "net/service/writes.hpp"
#include "net/text/json_out.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <vector>

namespace cairn::net {

namespace {

constexpr std::string_view k_header_prefix = "Cairn-Header-";
constexpr std::string_view k_replayed_line = "Cairn-Replayed: true\r\n";

/// Checks the Cairn-* headers of an append. Unknown ones are errors.
std::optional<problem> check_cairn_fields(exchange& x, const request_head& head) {
  bool has_key = false;
  identity_fields identity;
  const bool one_record = x.parameters.content.holds_one_record();
  for (const header_field& field : head.cairn_fields) {
    const bool is_key = iequals(field.name, "Cairn-Key");
    const bool is_header = field.name.size() > k_header_prefix.size() &&
                           iequals(field.name.substr(0, k_header_prefix.size()), k_header_prefix);
    if (is_key || is_header) {
      if (is_key && std::exchange(has_key, true)) {
        return bad_argument("the header Cairn-Key is given twice");
      }
      if (!one_record) {
        return bad_argument(
            fmt::format("the header {} applies to a single record; for a batch, put it in the body",
                        field.name));
      }
    } else if (!identity.take(field) && !is_stream_condition(field.name)) {
      return bad_argument(fmt::format(
          "unknown header {}; an append takes Cairn-Key, Cairn-Header-NAME, Cairn-Expected-Offset, "
          "Cairn-Expected-Stream-Id, Idempotency-Key, Cairn-Retry-Conflicts and Cairn-Producer-Id, "
          "-Epoch and -Seq",
          field.name));
    }
  }
  return identity.finish(x.parameters.identity);
}

std::optional<problem> take_split(exchange& x, query_reader& query) {
  const auto text = query.take("split");
  if (!text) return std::nullopt;
  content_class& content = x.parameters.content;
  if (*text != "array" && *text != "lines") {
    return bad_argument(
        fmt::format("query parameter 'split' is '{}': expected array or lines", *text));
  }
  content.split = *text == "array" ? body_split::array : body_split::lines;
  if (const status good = check_split(content); !good) return bad_argument(good.error().detail);
  return std::nullopt;
}

/// Adds the attributes of a CloudEvent to `headers`, which then point into `attributes`. Its data
/// may be missing, or of any type. Such data is stored as bytes, with its type as a header.
void add_event_headers(const std::vector<event_attribute>& attributes, std::string_view body,
                       append_body_options& options, std::vector<proto::header_view>& headers) {
  const auto own = static_cast<std::ptrdiff_t>(headers.size());
  const auto add = [&](std::string_view name, std::string_view value) {
    const auto is_same = [name](const proto::header_view& h) { return iequals(h.name, name); };
    if (std::none_of(headers.begin(), headers.begin() + own, is_same))  // Cairn-Header-* wins
      headers.push_back({name, as_byte_span(value)});
  };
  for (const event_attribute& one : attributes)
    add(one.name, one.value);
  const auto format = classify_content_type(options.content_type).format;
  if (format && (!body.empty() || format == body_format::text)) return;
  if (!options.content_type.empty()) add("content-type", options.content_type);
  options.content_type = k_bytes_type;
}

void append_receipt_json(std::string& out, std::string_view stream, const append_receipt& receipt) {
  // Stream names never need escaping in JSON.
  out += "{\"stream\":\"";
  out += stream;
  out += "\",\"offset\":";
  append_number(out, receipt.offset.value());
  out += ",\"count\":";
  append_number(out, receipt.count);
  out += ",\"timestamp\":\"";
  append_utc(out, receipt.timestamp_ms);
  out += "\",\"position\":";
  append_number(out, receipt.position.value());
  out += ",\"term\":";
  append_number(out, receipt.term.value());
  out += ",\"index\":";
  append_number(out, receipt.index.value());
  out += ",\"durable_on\":";
  append_number(out, receipt.durable_on);
  out += ",\"replicas\":";
  append_number(out, receipt.replicas);
  if (receipt.stream_id != 0) {
    out += ",\"stream_id\":";
    append_number(out, receipt.stream_id);
  }
  out += "}\n";
}

void answer_receipt(exchange& x, const append_receipt& receipt) {
  thread_local std::string body;
  thread_local std::string lines;
  body.clear();
  append_receipt_json(body, x.stream, receipt);
  lines = "Location: /v1/streams/";
  for (const char& c : x.stream)
    lines += c == '/' ? std::string_view("%2F") : std::string_view(&c, 1);
  lines += "/records/";
  append_number(lines, receipt.offset.value());
  lines += "\r\n";
  if (receipt.replayed) lines += k_replayed_line;
  x.answer(201, k_json_type, body, lines);
}

void on_appended(exchange& x, const append_receipt& receipt) {
  if (x.route->run != run_proglog_produce) return answer_receipt(x, receipt);
  x.answer(200, k_json_type, format_proglog_produced(receipt.offset),
           receipt.replayed ? k_replayed_line : std::string_view{});
}

void submit(exchange& x, const encoded_batch& batch) {
  proto::command append{.stream = x.stream,
                        .what = proto::op::append{batch.payload.span(), batch.record_count},
                        .identity = x.parameters.identity};
  append.forgets_refusal = x.old_words != nullptr && append.identity && x.expected;
  x.write({&append, 1}, [&x](const append_receipt& receipt) { on_appended(x, receipt); });
}

}  // namespace

void append_receipts_json(std::string& out, const std::vector<stream_receipt>& receipts) {
  out += '[';
  for (std::size_t i = 0; i < receipts.size(); ++i) {
    append_receipt_json(out, receipts[i].stream, receipts[i].receipt);
    out.back() = i + 1 < receipts.size() ? ',' : ']';
  }
}

void on_appended_many(exchange& x, const std::vector<stream_receipt>& receipts) {
  std::string body = "{\"appends\":";
  append_receipts_json(body, receipts);
  x.answer(201, k_json_type, body + "}\n",
           receipts[0].receipt.replayed ? k_replayed_line : std::string_view{});
}

std::optional<problem> check_plain_append(exchange& x, check_input& in) {
  if (auto wrong = check_json_only(x, in)) return wrong;
  identity_fields identity;
  for (const header_field& field : in.head.cairn_fields) {
    if (!identity.take(field)) {
      const bool in_body = is_stream_condition(field.name) && x.route->run != run_proglog_produce;
      return bad_argument(
          fmt::format("the header {} is not supported here; {}", field.name,
                      in_body ? "give each of the appends its expected_offset or expected_stream_id"
                              : "use /v1/streams/{stream}/records"));
    }
  }
  return identity.finish(x.parameters.identity);
}

std::optional<problem> check_append(exchange& x, check_input& in) {
  x.parameters.content = classify_content_type(in.head.content_type.value_or(std::string_view{}));
  if (!x.parameters.content.format && is_binary_cloud_event(in.head))
    x.parameters.content = classify_content_type(k_bytes_type);
  if (!x.parameters.content.format) {
    return make_problem(415, "unsupported-media-type", std::move(x.parameters.content.detail));
  }
  if (auto wrong = take_split(x, in.query)) return wrong;
  if (auto wrong = check_cairn_fields(x, in.head)) return wrong;
  if (auto wrong = check_json_only(x, in)) return wrong;
  if (auto wrong = take_timeout(x, in.query)) return wrong;
  x.parameters.max_record_bytes = x.service().node.max_record_bytes(x.stream);
  x.body_limit_bytes = x.service().limits.body_bytes;
  if (x.parameters.content.holds_one_record()) {
    // An upper bound. The exact size is checked once the record has arrived.
    constexpr std::uint64_t k_slack_bytes = 64;  // white space around a JSON text
    x.body_limit_bytes =
        std::min(x.body_limit_bytes, x.parameters.max_record_bytes + k_slack_bytes);
  }
  return std::nullopt;
}

void run_append(exchange& x, const request_head& head, std::string_view body) {
  thread_local std::vector<proto::header_view> record_headers;
  record_headers.clear();
  append_body_options options;
  options.content_type = head.content_type.value_or(std::string_view{});
  options.split = x.parameters.content.split;
  options.max_record_bytes = x.parameters.max_record_bytes;
  for (const header_field& field : head.cairn_fields) {
    if (iequals(field.name, "Cairn-Key")) {
      options.key = as_byte_span(field.value);
    } else if (iequals(field.name.substr(0, k_header_prefix.size()), k_header_prefix)) {
      record_headers.push_back(
          {field.name.substr(k_header_prefix.size()), as_byte_span(field.value)});
    }
  }
  std::vector<event_attribute> attributes;
  // A batch is no event, and has no single record that could keep them.
  if (x.parameters.content.holds_one_record() && is_binary_cloud_event(head)) {
    attributes = event_attributes(head);
    add_event_headers(attributes, body, options, record_headers);
  }
  options.headers = record_headers;
  auto batch = parse_append_body(body, options);
  if (!batch) return x.fail(batch.error());
  submit(x, *batch);
}

std::optional<problem> check_proglog_produce(exchange& x, check_input& in) {
  // Accepts any content type, because proglog's clients send all kinds, such as curl's default.
  if (auto wrong = check_plain_append(x, in)) return wrong;
  x.parameters.max_record_bytes = x.service().node.max_record_bytes(x.stream);
  x.body_limit_bytes = std::min(x.service().limits.body_bytes,
                                x.parameters.max_record_bytes / 3 * 4 + std::uint64_t{1024});
  return std::nullopt;
}

void run_proglog_produce(exchange& x, const request_head&, std::string_view body) {
  auto batch = parse_proglog_produce(body, x.parameters.max_record_bytes);
  if (!batch) return x.fail(batch.error());
  submit(x, *batch);
}

std::optional<problem> check_append_many(exchange& x, check_input& in) {
  if (in.head.chunked || !in.head.coding.empty() || in.head.content_length > k_accounted_bytes) {
    if (auto wrong = x.who.require_some(action::append)) return wrong;
  }
  if (auto wrong = expect_json_body(x, in.head, x.service().limits.body_bytes)) return wrong;
  if (auto wrong = check_plain_append(x, in)) return wrong;
  return take_timeout(x, in.query);
}

void run_append_many(exchange& x, const request_head&, std::string_view body) {
  const auto appends = parse_appends(body);
  if (!appends) return x.fail(appends.error());
  std::vector<proto::command> parts = commands_of(*appends);
  if (!parts.empty()) parts[0].identity = x.parameters.identity;
  append_atomically(x, parts, [&x](const auto& receipts) { on_appended_many(x, receipts); });
}

}  // namespace cairn::net
