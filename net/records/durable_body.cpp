#include "net/records/durable_body.hpp"

#include "net/records/json_text.hpp"
#include "net/records/record_limits.hpp"
#include "net/text/base64.hpp"
#include "storage/base/text.hpp"

namespace cairn::net {
namespace {

std::string_view without_json_space(std::string_view text) {
  return trim_json_end(text.substr(std::min(text.find_first_not_of(" \t\r\n"), text.size())));
}

/// Removes and returns the first value of a comma-separated list. @pre the values are valid JSON.
std::string_view take_message(std::string_view& rest) {
  std::size_t end = 0;
  for (int depth = 0; end < rest.size() && (depth > 0 || rest[end] != ','); ++end) {
    if (rest[end] == '[' || rest[end] == '{') ++depth;
    if (rest[end] == ']' || rest[end] == '}') --depth;
    if (rest[end] != '"') continue;
    for (++end; rest[end] != '"'; ++end) {
      if (rest[end] == '\\') ++end;
    }
  }
  const std::string_view message = without_json_space(rest.substr(0, end));
  rest.remove_prefix(std::min(end + 1, rest.size()));
  return message;
}

/// Removes and returns up to `size` bytes. Never splits a UTF-8 character of text.
std::string_view take_slice(std::string_view& rest, std::size_t size, bool text) {
  for (int i = 0; text && i < 3 && size > 1 && size < rest.size() && (rest[size] & 0xc0) == 0x80;
       ++i)
    --size;
  const std::string_view slice = rest.substr(0, size);
  rest.remove_prefix(slice.size());
  return slice;
}

}  // namespace

proto::value_kind kind_of_stream(std::string_view content_type) {
  if (iequals(media_type_of(content_type), "application/json")) return proto::value_kind::json;
  return iequals(content_type.substr(0, 5), "text/") ? proto::value_kind::text
                                                     : proto::value_kind::bytes;
}

status encode_durable_body(std::string_view body, std::string_view content_type,
                           std::uint64_t max_record_bytes, proto::batch_encoder& to) {
  proto::new_record record;
  record.kind = kind_of_stream(content_type);
  const bool json = record.kind == proto::value_kind::json;
  if (!json && content_type != usual_content_type(record.kind)) record.content_type = content_type;
  if (json && !body.empty()) {
    if (auto good = thread_json_checker().check(body); !good)
      return error{good.code(), "body: " + good.error().detail};
    body = without_json_space(body);
    if (body.front() == '[') body = without_json_space(body.substr(1, body.size() - 2));
  }
  append_body_options limits;
  limits.max_record_bytes = max_record_bytes;
  for (std::uint32_t count = 1; !body.empty(); ++count) {
    if (count > limits.max_records) return detail::too_many_records(limits);
    record.value = as_byte_span(
        json ? take_message(body)
             : take_slice(body, max_record_bytes, record.kind == proto::value_kind::text));
    const auto where = [count] { return fmt::format("message {}", count); };
    if (auto good = detail::check_size(record.value.size(), limits, where); !good) return good;
    to.append(record);
  }
  return {};
}

void event_data_writer::begin(std::string& out, bool base64) {
  base64_ = base64;
  last_ = '\n';
  out += "event: data\ndata:";
}

void event_data_writer::add(std::string& out, std::string_view data) {
  if (base64_) {
    const std::string bytes = carried_ + std::string(data);
    const std::size_t whole = bytes.size() / 3 * 3;
    append_base64(out, as_byte_span(bytes).first(whole));
    carried_ = bytes.substr(whole);
    return;
  }
  const auto ends_line = [](char c) { return c == '\r' || c == '\n'; };
  while (!data.empty()) {
    std::size_t size = 1;
    if (!ends_line(data[0])) {
      if (data[0] == ' ' && ends_line(last_)) out += ' ';  // readers drop one space after the colon
      size = static_cast<std::size_t>(std::ranges::find_if(data, ends_line) - data.begin());
      out += data.substr(0, size);
    } else if (data[0] == '\r' || last_ != '\r') {
      out += "\ndata:";
    }
    last_ = data[size - 1];
    data.remove_prefix(size);
  }
}

void event_data_writer::end(std::string& out) {
  append_base64(out, as_byte_span(carried_));
  carried_.clear();
  out += "\n\n";
}

}  // namespace cairn::net
