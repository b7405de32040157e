#include "net/records/record_format.hpp"

#include "net/text/base64.hpp"
#include "net/text/scan.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <cstring>
#include <tuple>

namespace cairn::net {

namespace {

void append_base64_string(std::string& out, byte_span bytes) {
  out += '"';
  append_base64(out, bytes);
  out += '"';
}

// Puts JSON on one line. Line ends in strings are escaped, so raw ones are white space.
void append_on_one_line(std::string& out, std::string_view json) {
  const auto start = out.size();
  out += json;
  char* const begin = out.data() + start;
  char* const end = out.data() + out.size();
  for (const char line_end : {'\n', '\r'}) {
    if (std::memchr(begin, line_end, json.size()) != nullptr)
      std::replace(begin, end, line_end, ' ');
  }
}

void append_key(std::string& out, byte_span key) {
  if (is_utf8(as_text(key))) {
    out += ",\"key\":";
    append_json_string(out, as_text(key));
  } else {
    out += ",\"key_base64\":";
    append_base64_string(out, key);
  }
}

struct shown_header {
  proto::header_view header;
  bool is_text = false;
  bool is_replaced = false;  ///< a later header has the same name
};
constexpr std::size_t k_usual_headers = 16;
using shown_headers = boost::container::small_vector<shown_header, k_usual_headers>;

// Sorts, because a Kafka record may have very many headers.
void mark_replaced(shown_headers& all) {
  boost::container::small_vector<shown_header*, k_usual_headers> by_name;
  for (shown_header& one : all)
    by_name.push_back(&one);
  std::ranges::sort(by_name, {},
                    [](shown_header* one) { return std::tuple(one->header.name, one); });
  for (std::size_t i = 1; i < by_name.size(); ++i)
    by_name[i - 1]->is_replaced = by_name[i - 1]->header.name == by_name[i]->header.name;
}

void append_header_value(std::string& out, const shown_header& one) {
  if (one.header.is_null) {
    out += "null";
  } else if (one.is_text) {
    append_json_string(out, as_text(one.header.value));
  } else {
    append_base64_string(out, one.header.value);
  }
}

// Writes only the headers with UTF-8 values, or only the others.
void append_header_object(std::string& out, const shown_headers& all, bool utf8) {
  bool first = true;
  for (const shown_header& one : all) {
    if (one.is_text != utf8 || one.is_replaced || one.header.is_null) continue;
    if (first) out += utf8 ? ",\"headers\":{" : ",\"headers_base64\":{";
    if (!first) out += ',';
    first = false;
    append_json_string(out, one.header.name);
    out += ':';
    append_header_value(out, one);
  }
  if (!first) out += '}';
}

void append_headers(std::string& out, const proto::header_range& headers) {
  shown_headers all;
  all.reserve(headers.size());
  for (const proto::header_view& header : headers)
    all.push_back({header, header.is_null || is_utf8(as_text(header.value))});
  mark_replaced(all);
  append_header_object(out, all, true);
  const auto is_in_object = [](const shown_header& one) {
    return one.is_text && !one.is_replaced && !one.header.is_null;
  };
  if (std::ranges::all_of(all, is_in_object)) return;
  append_header_object(out, all, false);
  out += ",\"header_list\":[";
  for (const shown_header& one : all) {
    out += "{\"name\":";
    append_json_string(out, one.header.name);
    out += one.is_text ? ",\"value\":" : ",\"value_base64\":";
    append_header_value(out, one);
    out += "},";
  }
  out.back() = ']';
}

void append_producer_time(std::string& out, std::int64_t time_ms) {
  constexpr std::int64_t k_no_time = -1;                         // in Kafka's protocol
  constexpr std::int64_t k_first_date_ms = -62'167'219'200'000;  // 0000-01-01T00:00:00.000Z
  constexpr std::int64_t k_last_date_ms = 253'402'300'799'999;   // 9999-12-31T23:59:59.999Z
  if (time_ms == k_no_time) return;
  if (time_ms < k_first_date_ms || time_ms > k_last_date_ms) {
    out += ",\"producer_timestamp_ms\":";
    out += std::to_string(time_ms);
    return;
  }
  out += ",\"producer_timestamp\":\"";
  append_utc(out, time_ms);
  out += '"';
}

// Otherwise the bytes that follow a large value would double the string.
void reserve_for_value(std::string& out, const proto::record_view& record) {
  constexpr std::size_t k_large_bytes = std::size_t{2} << 20U;
  constexpr std::size_t k_following_bytes = 4096;
  std::size_t bytes = record.value.size();
  if (bytes < k_large_bytes) return;
  if (record.kind == proto::value_kind::bytes) bytes += bytes / 3;
  if (record.kind == proto::value_kind::text) {
    for (const char c : as_text(record.value)) {
      if (c == '"' || c == '\\') ++bytes;
      if (static_cast<unsigned char>(c) < ' ') bytes += 5;  // at most: \u0000
    }
  }
  out.reserve(out.size() + bytes + k_following_bytes);
}

void append_value(std::string& out, const proto::record_view& record) {
  if (record.tombstone) {
    out += ",\"tombstone\":true";
  } else if (record.kind == proto::value_kind::json) {
    out += ",\"value\":";
    append_on_one_line(out, as_text(record.value));
  } else if (record.kind == proto::value_kind::text && is_utf8(as_text(record.value))) {
    out += ",\"value\":";
    append_json_string(out, as_text(record.value));
  } else {
    out += ",\"value_base64\":";
    append_base64_string(out, record.value);
  }
}

}  // namespace

void record_formatter::append_timestamp(std::string& out, unix_ms timestamp_ms) {
  if (timestamp_ms != cached_ms_ || cached_text_.empty()) {
    cached_text_.clear();
    append_utc(cached_text_, timestamp_ms);
    cached_ms_ = timestamp_ms;
  }
  out += cached_text_;
}

void record_formatter::append_json(std::string& out, record_offset offset, unix_ms timestamp_ms,
                                   const proto::record_view& record) {
  out += "{\"offset\":";
  append_number(out, offset.value());
  out += ",\"timestamp\":\"";
  append_timestamp(out, timestamp_ms);
  out += '"';
  if (record.producer_time_ms) append_producer_time(out, *record.producer_time_ms);
  if (record.key) append_key(out, *record.key);
  if (!record.headers.empty()) append_headers(out, record.headers);
  reserve_for_value(out, record);
  append_value(out, record);
  out += '}';
}

void record_formatter::append_ndjson(std::string& out, record_offset offset, unix_ms timestamp_ms,
                                     const proto::record_view& record) {
  append_json(out, offset, timestamp_ms, record);
  out += '\n';
}

void record_formatter::append_sse(std::string& out, record_offset offset, std::uint64_t stream_id,
                                  unix_ms timestamp_ms, const proto::record_view& record) {
  out += "id: ";
  append_number(out, offset.value());
  out += '.';
  append_number(out, stream_id);
  out += "\ndata: ";
  append_json(out, offset, timestamp_ms, record);
  out += "\n\n";
}

}  // namespace cairn::net
