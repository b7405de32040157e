#include "net/records/record_format.hpp"

#include "net/text/base64.hpp"
#include "net/text/scan.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <cstring>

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

// Writes only the headers with UTF-8 values, or only the others.
void append_headers(std::string& out, const proto::header_range& headers, bool utf8) {
  bool first = true;
  for (auto header = headers.begin(); header != proto::header_range::end(); ++header) {
    if (is_utf8(as_text(header->value)) != utf8) continue;
    if (first) out += utf8 ? ",\"headers\":{" : ",\"headers_base64\":{";
    if (!first) out += ',';
    first = false;
    append_json_string(out, header->name);
    out += ':';
    if (utf8) {
      append_json_string(out, as_text(header->value));
    } else {
      append_base64_string(out, header->value);
    }
  }
  if (!first) out += '}';
}

void append_value(std::string& out, const proto::record_view& record) {
  if (record.kind == proto::value_kind::json) {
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
  if (record.key) append_key(out, *record.key);
  if (!record.headers.empty()) {
    append_headers(out, record.headers, true);
    append_headers(out, record.headers, false);
  }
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
