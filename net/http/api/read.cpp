// Reading: a range, one record, proglog's GET /.
#include "net/http/accept.hpp"
#include "net/http/api/event_id.hpp"
#include "net/http/api/handlers.hpp"
#include "net/http/api/record_response.hpp"
#include "net/records/proglog_json.hpp"
#include "net/service/cursors.hpp"
#include "net/service/names.hpp"
#include "net/text/rfc3339.hpp"
#include "proto/record_filter.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>

namespace cairn::net {

namespace {

constexpr std::string_view k_event_type = "text/event-stream";

/// The other names of JSON Lines come last, so that they are chosen only if they are asked for.
constexpr auto k_range_types = [] {
  std::array<std::string_view, k_json_lines_types.size() + 2> all{k_json_type};
  std::ranges::copy(k_json_lines_types, all.begin() + 2);
  all[1] = std::exchange(all[2], k_event_type);
  return all;
}();

/// Only JSON Lines can carry limit=all, so that gets them if the client takes them at all.
std::optional<std::string_view> range_type(std::string_view accept, bool to_the_end) {
  if (const auto lines = to_the_end ? negotiate(accept, k_json_lines_types) : std::nullopt)
    return k_json_lines_types.at(*lines);
  const auto chosen = negotiate(accept, k_range_types);
  return chosen ? std::optional(k_range_types.at(*chosen)) : std::nullopt;
}

/// The path that a proxy has removed from the URL, if it says so. It goes into a link, so it must
/// be a plain path.
std::string_view forwarded_prefix(const request_head& head) {
  for (const header_field& field : head.fields) {
    if (!iequals(field.name, "X-Forwarded-Prefix")) continue;
    std::string_view prefix = field.value;
    if (prefix.ends_with('/')) prefix.remove_suffix(1);
    return prefix.starts_with('/') && is_stream_name(prefix.substr(1)) ? prefix : "";
  }
  return {};
}

/// Null: the request reads the whole log.
records_query* of_stream(exchange& x) {
  return std::get_if<records_query>(&x.parameters.read.what);
}

std::optional<problem> take_last(exchange& x, query_reader& query) {
  if (query.take("from") || query.take("from_time"))
    return bad_argument(
        "query parameter 'last' excludes 'from' and 'from_time'; to go on after a page, send only "
        "'from'");
  auto& start = x.parameters.read.page()->start.emplace<start_at_last>();
  return query.take_number("last", 0, std::numeric_limits<std::uint64_t>::max(), start.records);
}

/// Parses `from`, `from_time` or `last`, which exclude each other.
std::optional<problem> take_start(exchange& x, query_reader& query) {
  if (of_stream(x) != nullptr && query.has_unsupported("last"))
    return bad_argument(
        "query parameter 'last' is for /v1/log/records; for one stream use from=-N");
  if (of_stream(x) == nullptr && query.take("last")) return take_last(x, query);
  read_start& start = x.parameters.read.page()->start;
  if (of_stream(x) != nullptr) query.accept_number_as("from", "offset");
  const auto from = query.take("from");
  const auto from_time = query.take("from_time");
  if (from && from_time) {
    return bad_argument("query parameters 'from' and 'from_time' exclude each other");
  }
  if (from_time) {
    const auto time = parse_time(*from_time);
    if (!time) {
      return bad_argument(fmt::format(
          "query parameter 'from_time' is '{}': expected RFC 3339 or epoch milliseconds",
          *from_time));
    }
    start = start_at_time{*time};
  } else if (from && *from == "latest") {
    start = start_before_end{};
  } else if (from && from->starts_with("cursor:")) {
    x.parameters.item = from->substr(from->find(':') + 1);
    start = start_at_cursor{x.parameters.item};
    return check_stream_name(x.parameters.item, "cursor");
  } else if (from && *from != "earliest") {
    const bool before_end = from->starts_with('-');
    const auto offset = parse_exact_u64(from->substr(before_end ? 1 : 0));
    if (!offset) {
      return bad_argument(fmt::format(
          "query parameter 'from' is '{}'; expected {}, cursor:NAME, -N, earliest or latest{}",
          *from, of_stream(x) == nullptr ? "a position" : "an offset",
          parse_time(*from) ? "; for a time, use from_time" : ""));
    }
    start = before_end ? read_start(start_before_end{*offset}) : record_offset(*offset);
  }
  return std::nullopt;
}

/// Last-Event-ID overrides `from`: a browser that reconnects sends both.
std::optional<problem> take_last_event(exchange& x, const request_head& head) {
  if (!head.last_event_id || head.last_event_id->empty()) return std::nullopt;
  const auto place = parse_event_id(*head.last_event_id);
  if (!place) {
    return bad_argument(
        fmt::format("the header Last-Event-ID is '{}': expected an event id", *head.last_event_id));
  }
  x.parameters.read.page()->start = place->start;
  const std::uint64_t id = place->stream_id.value_or(0);
  if (of_stream(x) == nullptr || id == 0) return std::nullopt;
  const std::uint64_t asked = std::exchange(of_stream(x)->stream_id, id);
  // After a break, a browser still has the previous id in its URL. The node judges the event's.
  if (asked == 0 || asked == id || (asked < id && id - asked >= k_break_distance_min))
    return std::nullopt;
  return x.about({errc::stream_deleted,
                  fmt::format("Last-Event-ID has stream id {}, but the parameter stream_id is {}",
                              id, asked)});
}

std::optional<problem> take_amounts(exchange& x, query_reader& query) {
  std::uint64_t limit = k_read_limit_default;
  std::uint64_t max_bytes = k_read_bytes_default;
  std::uint64_t wait_ms = 0;
  x.parameters.pages_on = query.take("wait_ms").has_value();
  if (!x.parameters.to_the_end) {
    if (auto wrong = query.take_number("limit", 1, k_read_limit_max, limit)) {
      wrong->detail += ", or all, which gives application/x-ndjson";
      return wrong;
    }
  } else if (x.parameters.format != read_format::ndjson) {
    return bad_argument(
        "query parameter 'limit' is 'all': that needs Accept: application/x-ndjson");
  }
  if (auto wrong = query.take_number("max_bytes", 1, k_read_bytes_max, max_bytes)) return wrong;
  if (auto wrong = query.take_number("wait_ms", 0, k_read_wait_ms_max, wait_ms)) return wrong;
  if (of_stream(x) != nullptr && of_stream(x)->may_be_missing && !query.take("wait_ms")) {
    of_stream(x)->waits_for_stream = true;
    wait_ms = k_read_wait_ms_max;
  }
  // nginx asks with HTTP/1.0, and answers 504 after 60 s of silence.
  if (x.minor_version == 0) wait_ms = std::min<std::uint64_t>(wait_ms, 55'000);
  read_page& page = *x.parameters.read.page();
  page.max_records = static_cast<std::uint32_t>(limit);
  page.max_bytes = max_bytes;
  page.wait = std::chrono::milliseconds(wait_ms);
  return std::nullopt;
}

void read_one(exchange& x) {
  auto& query = std::get<records_query>(x.parameters.read.what);
  query.page = {.start = *x.parameters.offset, .max_records = 1};
  query.needs_record = true;
  record_response::start(x, record_response::shape::record);
}

}  // namespace

std::optional<problem> check_read_range(exchange& x, check_input& in) {
  x.parameters.to_the_end = in.query.take("limit") == "all";
  const auto type = range_type(in.head.accept, x.parameters.to_the_end);
  if (!type) {  // names only the usual types
    std::size_t none = 0;
    return negotiate_or_refuse(in.head, std::span(k_range_types).first(3), none);
  }
  x.parameters.format = type == k_json_type    ? read_format::json
                        : type == k_event_type ? read_format::events
                                               : read_format::ndjson;
  auto filter = filter_of(in.query.take_conditions());
  if (!filter) return bad_argument(filter.error().detail);
  x.parameters.filter = *std::move(filter);
  // A client sends it so that a node that would misread its conditions refuses them.
  std::uint64_t syntax = 0;
  if (auto wrong = in.query.take_number("where_syntax", 1, proto::record_filter::k_syntax, syntax))
    return wrong;
  if (auto wrong = take_start(x, in.query)) return wrong;
  if (auto wrong = take_consistency(x, in.query)) return wrong;
  if (records_query* const query = of_stream(x)) {
    if (auto wrong = take_stream_id(in.query, query->stream_id)) return wrong;
  }
  if (const auto create = of_stream(x) == nullptr ? std::nullopt : in.query.take("create")) {
    if (*create != "wait")
      return bad_argument(fmt::format("query parameter 'create' is '{}': expected wait", *create));
    of_stream(x)->may_be_missing = true;
  }
  if (x.parameters.format != read_format::events) return take_amounts(x, in.query);
  for (const std::string_view name : {"limit", "max_bytes", "wait_ms"}) {
    if (in.query.has_unsupported(name)) {
      return bad_argument(
          fmt::format("query parameter '{}' is not supported with text/event-stream", name));
    }
  }
  return take_last_event(x, in.head);
}

void run_read_range(exchange& x, const request_head& head, std::string_view) {
  using shape = record_response::shape;
  const shape wanted = x.parameters.format == read_format::events ? shape::events : shape::page;
  const std::string_view type =
      range_type(head.accept, x.parameters.to_the_end).value_or(k_json_type);
  if (of_stream(x) != nullptr || x.parameters.item.empty())
    return record_response::start(x, wanted, type, forwarded_prefix(head));
  start_at_log_cursor(x, x.parameters.item, x.parameters.read, x.parameters.has_prefix,
                      [&x, wanted, type, prefix = std::string(forwarded_prefix(head))] {
                        record_response::start(x, wanted, type, prefix);
                      });
}

std::optional<problem> check_read_record(exchange& x, check_input& in) {
  constexpr std::array<std::string_view, 2> offers{k_json_type, k_bytes_type};
  const auto offset = parse_exact_u64(in.item);
  if (!offset) {
    return bad_argument(
        fmt::format("invalid offset '{}' in the path: expected a number; the last record is at "
                    "/v1/streams/{{stream}}/records?from=-1",
                    in.item));
  }
  x.parameters.offset = record_offset(*offset);
  std::size_t chosen = 0;
  if (auto wrong = negotiate_or_refuse(in.head, offers, chosen)) return wrong;
  x.parameters.format = chosen == 0 ? read_format::ndjson : read_format::bytes;
  auto& query = x.parameters.read.what.emplace<records_query>();
  if (auto wrong = take_stream_id(in.query, query.stream_id)) return wrong;
  return take_consistency(x, in.query);
}

void run_read_record(exchange& x, const request_head&, std::string_view) {
  read_one(x);
}

std::optional<problem> check_proglog_consume(exchange& x, check_input& in) {
  constexpr std::uint64_t k_body_bytes_max = 1024;
  x.parameters.front_page = wants_front_page(in);
  if (x.parameters.front_page) return std::nullopt;
  x.parameters.format = read_format::proglog;
  if (auto wrong = check_json_only(x, in)) return wrong;
  x.body_limit_bytes = k_body_bytes_max;
  std::uint64_t offset = 0;
  if (auto wrong =
          in.query.take_number("offset", 0, std::numeric_limits<std::uint64_t>::max(), offset)) {
    return wrong;
  }
  const bool in_query = in.query.take("offset").has_value();
  if (in_query == in.head.has_body()) {
    return bad_argument(in_query
                            ? "the offset is given twice, in the query and in the body"
                            : "this is a Cairn node: see /v1/streams, /ui/ and /openapi.json. To "
                              "read a record here, send ?offset=N or the body {\"offset\":N}");
  }
  if (in_query) x.parameters.offset = record_offset(offset);
  return std::nullopt;
}

void run_proglog_consume(exchange& x, const request_head&, std::string_view body) {
  if (x.parameters.front_page) return answer_front_page(x);
  if (!x.parameters.offset) {
    const auto offset = parse_proglog_consume(body);
    if (!offset) return x.fail(bad_argument(offset.error().detail));
    x.parameters.offset = *offset;
  }
  read_one(x);
}

std::optional<problem> take_consistency(exchange& x, query_reader& query) {
  const auto text = query.take("consistency");
  if (!text) return std::nullopt;
  if (*text != "linearizable") {
    return bad_argument(
        fmt::format("query parameter 'consistency' is '{}': expected linearizable", *text));
  }
  x.parameters.read.linearizable = true;
  return std::nullopt;
}

std::optional<problem> take_stream_id(query_reader& query, std::uint64_t& id) {
  return query.take_number("stream_id", 0, std::numeric_limits<std::uint64_t>::max(), id);
}

std::string stream_id_line(std::uint64_t id) {
  return id == 0 ? "" : fmt::format("Cairn-Stream-Id: {}\r\n", id);
}

std::optional<problem> check_read_log(exchange& x, check_input& in) {
  const std::string prefix(in.query.take("prefix").value_or(""));
  x.parameters.read.what = log_query{prefix};
  if (auto wrong = check_selection(prefix)) return wrong;
  x.parameters.has_prefix = in.query.take("prefix").has_value();
  // A cursor may bring the prefix. The permission is then checked when that is known.
  const bool from_cursor = in.query.take("from").value_or("").starts_with("cursor:");
  if (auto wrong = from_cursor ? std::nullopt : x.who.require_all(action::read, prefix))
    return wrong;
  return check_read_range(x, in);
}

}  // namespace cairn::net
