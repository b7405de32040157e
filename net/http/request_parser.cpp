#include "net/http/request_parser.hpp"

#include "net/http/request_fields.hpp"
#include "net/text/scan.hpp"
#include "net/text/wrong_port.hpp"
#include "storage/base/check.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <limits>
#include <utility>

namespace cairn::net {

namespace {

namespace http = boost::beast::http;

constexpr std::size_t k_method_bytes_max = 32;  // longer than any registered method
constexpr std::string_view k_crlf = "\r\n";

bool is_control_byte(char c) {
  return (static_cast<unsigned char>(c) < 0x20 && c != '\t') || c == 0x7f;
}

bool needs_escape_in_url(char c) {
  return static_cast<unsigned char>(c) >= 0x80 || c == '#' || c == '\\';
}

/// True if `line` continues the field of the line before it.
bool is_folded(std::string_view line) {
  return line.starts_with(' ') || line.starts_with('\t');
}

problem explain_version(std::string_view version) {
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  if (version.size() != 8 || !version.starts_with("HTTP/") || !is_digit(version[5]) ||
      version[6] != '.' || !is_digit(version[7])) {
    return bad_framing("the request line has no valid HTTP version");
  }
  return make_problem(505, "http-version-not-supported",
                      fmt::format("{} is not supported: use HTTP/1.1 or 1.0", version))
      .closing();
}

/// `line` was refused. It has no CRLF, and may be only the start of a long line.
problem explain_request_line(std::string_view line, const gateway_limits& limits) {
  const auto spaces = std::ranges::count(line, ' ');
  if (spaces == 0) return bad_framing("the request line has no target and version (HTTP/0.9?)");
  const auto method = take_until(line, " ");
  const auto target = take_until(line, " ");
  if (!is_token(method)) return bad_framing("the method is not a token");
  if (method.size() > k_method_bytes_max) {
    return make_problem(501, "unsupported",
                        fmt::format("unknown method of {} characters", method.size()))
        .closing();
  }
  if (target.size() > limits.target_bytes) {
    return make_problem(414, "uri-too-long",
                        fmt::format("the URL has more than {} bytes", limits.target_bytes))
        .closing()
        .with_fact("limit_bytes", limits.target_bytes);
  }
  if (spaces == 1) return bad_framing("the request line has no HTTP version (HTTP/0.9?)");
  if (line != "HTTP/1.1" && line != "HTTP/1.0") return explain_version(line);
  if (target.empty()) return bad_framing("the request line has no target");
  const auto wrong = std::ranges::find_if(target, needs_escape_in_url);
  if (wrong == target.end()) return bad_framing("the URL has a tab; percent-encode it");
  if (*wrong == '#' || *wrong == '\\') {
    return bad_framing(fmt::format("the URL has the character '{}'; percent-encode it", *wrong));
  }
  return bad_framing("the URL has non-ASCII bytes; percent-encode them");
}

/// `line` was refused. It ends before its CRLF or before another control character.
problem explain_chunk_line(std::string_view line, bool has_crlf, bool has_bad_size) {
  if (has_crlf && has_bad_size && !line.empty() && hex_digit(line.front()) >= 0) {
    return bad_framing("chunk size does not fit 64 bits");
  }
  if (!line.contains(';') || hex_digit(line.front()) < 0) {
    return bad_framing("chunk size is not a hexadecimal number");
  }
  return bad_framing(has_crlf ? "malformed chunk extension"
                              : "control character in a chunk extension");
}

problem explain_control_byte(char c) {
  if (c == '\r') return bad_framing("CR without LF");
  if (c == '\n') return bad_framing("LF without CR");
  return bad_framing(fmt::format("control character 0x{:02x} in the request head{}",
                                 static_cast<unsigned char>(c),
                                 c == 0 ? "; a Kafka client needs the port of --kafka" : ""));
}

}  // namespace

request_parser::request_parser(const gateway_limits& limits) : limits_(&limits) {
  // Beast has one limit for the request line, fields and trailers. Ours have a status each.
  header_limit(std::numeric_limits<std::int32_t>::max());
  body_limit(boost::none);
}

void request_parser::reset() {
  auto kept_fields = std::move(fields_);
  kept_fields.clear();
  *this = request_parser(*limits_);
  fields_ = std::move(kept_fields);
}

const problem& request_parser::failure() const {
  CAIRN_CHECK(failure_.has_value(), "the request has not failed");
  return *failure_;
}

bool request_parser::read_head(std::string_view bytes, request_head& head) {
  CAIRN_CHECK(!is_header_done() && !has_failed(), "the head has already ended");
  auto unread = bytes.substr(head_bytes_);
  feed(unread);
  if (has_failed() || !is_header_done()) return false;

  const auto text_at = [&](place where) { return bytes.substr(where.begin, where.size); };
  head.clear();
  head.method_text = text_at(method_);
  head.method = net::parse_method(head.method_text);
  head.target = text_at(target_);
  head.minor_version = minor_version_;
  head.chunked = chunked();
  if (const auto length = content_length()) head.content_length = *length;
  for (const field_place& field : fields_)
    head.fields.push_back({text_at(field.name), text_at(field.value)});
  failure_ = read_fields(head, accept_memory_);
  return !has_failed();
}

std::string_view request_parser::take_body(std::string_view& input) {
  CAIRN_CHECK(is_header_done(), "a body before the end of its head");
  piece_ = {};
  while (piece_.empty() && !input.empty() && !is_done() && !has_failed()) {
    feed(input);
    if (stalled_bytes_ > 0) break;
  }
  return piece_;
}

void request_parser::feed(std::string_view& input) {
  // Beast reads an incomplete line from its start each time, which is quadratic if the line comes
  // byte by byte. Only a control character or the limit can end it.
  if (stalled_bytes_ > 0 && input.size() <= line_bytes_max() &&
      std::ranges::none_of(input.substr(stalled_bytes_ - 1), is_control_byte)) {
    stalled_bytes_ = input.size();
    return;
  }
  rest_ = input;
  error_code ec;
  const std::size_t used = put(boost::asio::const_buffer(input.data(), input.size()), ec);
  // After an error, Beast's count may include a part of the wrong line.
  input = ec ? rest_ : input.substr(used);
  stalled_bytes_ = ec ? input.size() : 0;
  if (ec && !has_failed()) failure_ = explain(ec);
}

request_parser::place request_parser::place_of(text part) const {
  const auto in_line = static_cast<std::size_t>(part.data() - rest_.data());
  return {static_cast<std::uint32_t>(head_bytes_ + in_line),
          static_cast<std::uint32_t>(part.size())};
}

/// With the CRLF. The limits of chunk sizes and trailers count neither an LF nor the empty line.
std::size_t request_parser::line_bytes_max() const {
  if (next_ == line_kind::request) return limits_->target_bytes + k_method_bytes_max + 16;
  if (next_ == line_kind::field) return fields_left_bytes_;
  if (next_ == line_kind::chunk_size) return limits_->chunk_line_bytes + 1;
  return std::max(fields_left_bytes_ + 1, k_crlf.size());
}

// The callbacks accept a line by removing it from `rest_`, or set an error for explain().

void request_parser::on_request_impl(http::verb, text method, text target, int version,
                                     error_code& ec) {
  if (method.size() > k_method_bytes_max || target.size() > limits_->target_bytes ||
      std::ranges::any_of(target, needs_escape_in_url)) {
    ec = http::error::bad_target;
    return;
  }
  method_ = place_of(method);
  target_ = place_of(target);
  minor_version_ = version == 10 ? 0 : 1;
  head_bytes_ = take_until(rest_, "\n").size() + 1;
  next_ = line_kind::field;
  fields_left_bytes_ = limits_->header_bytes;
}

void request_parser::on_field_impl(http::field known, text name, text value, error_code& ec) {
  const std::size_t line_bytes = rest_.find('\n') + 1;
  // The value of a folded field may point into Beast's stack.
  if (line_bytes > line_bytes_max() || is_folded(rest_.substr(line_bytes))) {
    ec = http::error::bad_obs_fold;
    return;
  }
  if (next_ == line_kind::trailer) {  // trailers are ignored
    fields_left_bytes_ -= line_bytes - 1;
  } else if (fields_.size() == limits_->header_fields) {
    failure_ = make_problem(431, "headers-too-large",
                            fmt::format("there are more than {} headers", limits_->header_fields))
                   .closing();
    ec = http::error::header_limit;
  } else {
    fields_.push_back({place_of(name), place_of(value)});
    has_length_ |= known == http::field::content_length;
    has_coding_ |= known == http::field::transfer_encoding;
    head_bytes_ += line_bytes;
    fields_left_bytes_ -= line_bytes;
  }
  rest_.remove_prefix(line_bytes);
}

void request_parser::on_header_impl(error_code& ec) {
  if (k_crlf.size() > line_bytes_max()) {
    ec = http::error::header_limit;
    return;
  }
  head_bytes_ += k_crlf.size();
  next_ = line_kind::chunk_size;
  fields_left_bytes_ = limits_->trailer_bytes;
}

void request_parser::on_chunk_header_impl(std::uint64_t size, text extensions, error_code& ec) {
  // Beast reads the CRLF behind a chunk's data together with the next size.
  auto behind = rest_.substr(chunks_bytes_ > 0 ? k_crlf.size() : 0);
  if (take_until(behind, "\n").size() + 1 > line_bytes_max() ||
      std::ranges::any_of(extensions, is_control_byte)) {
    ec = http::error::bad_chunk_extension;
  } else if (size > chunks_limit_bytes_ - chunks_bytes_) {
    failure_ = make_problem(413, to_string(errc::too_large),
                            fmt::format("the body has more than {} bytes", chunks_limit_bytes_))
                   .with_fact("limit_bytes", chunks_limit_bytes_)
                   .closing();
    ec = http::error::body_limit;
  } else {
    chunks_bytes_ += size;
    rest_ = behind;
    if (size == 0) next_ = line_kind::trailer;
  }
}

std::size_t request_parser::on_body_impl(text piece, error_code&) {
  piece_ = piece;
  return piece.size();
}

std::size_t request_parser::on_chunk_body_impl(std::uint64_t, text piece, error_code& ec) {
  return on_body_impl(piece, ec);
}

// A wrong line is judged at its first control character, normally its CR, or at its limit. So the
// refusal is the same however the line arrives. Beast's `need_more` can be a refusal too: it waits
// for a CR after a bare LF, and for the end of a quoted string after the end of the line.
std::optional<problem> request_parser::explain(const error_code& ec) const {
  std::string_view bytes = rest_;
  if (next_ == line_kind::chunk_size && chunks_bytes_ > 0) {
    if (k_crlf.starts_with(bytes)) return std::nullopt;
    if (bytes.front() != '\r') return bad_framing("chunk longer than its size");
    if (!bytes.starts_with(k_crlf)) return bad_framing("chunk without CRLF");
    bytes.remove_prefix(k_crlf.size());
  }
  const auto allowed = bytes.substr(0, line_bytes_max());
  const std::string_view line(allowed.begin(), std::ranges::find_if(allowed, is_control_byte));
  const auto end = allowed.substr(line.size(), k_crlf.size());
  if (end.empty() || end == "\r") {
    if (bytes.size() == allowed.size()) return std::nullopt;
    return explain_long_line(line);
  }
  if (next_ == line_kind::chunk_size) {
    if (end != k_crlf && end.front() == '\r') return bad_framing("chunk size line without CRLF");
    return explain_chunk_line(line, end == k_crlf, ec == http::error::bad_chunk);
  }
  if (end != k_crlf) {
    if (next_ == line_kind::trailer) return bad_framing("control character in a trailer");
    if (next_ == line_kind::request && bytes.starts_with('\x16'))
      return bad_framing(fmt::format("{} (the first byte is 0x16); use http://", k_unexpected_tls));
    return explain_control_byte(end.front());
  }
  if (next_ == line_kind::request) return explain_request_line(line, *limits_);
  return explain_field(line, ec);
}

problem request_parser::explain_long_line(std::string_view start) const {
  if (next_ == line_kind::request) return explain_request_line(start, *limits_);
  if (next_ == line_kind::chunk_size) return bad_framing("chunk size line too long");
  if (next_ == line_kind::trailer) return bad_framing("trailers too long");
  return make_problem(431, "headers-too-large",
                      fmt::format("the headers have more than {} bytes", limits_->header_bytes))
      .with_fact("limit_bytes", limits_->header_bytes)
      .closing();
}

std::optional<problem> request_parser::explain_field(std::string_view line,
                                                     const error_code& ec) const {
  const bool has_name = ec != http::error::bad_field;
  const auto behind = rest_.substr(line.size() + k_crlf.size());
  if (has_name && behind.empty()) return std::nullopt;  // the next line may continue this one
  const bool folded = is_folded(has_name ? behind : line);
  const auto name = line.substr(0, line.find(':'));
  if (next_ == line_kind::trailer) {
    if (folded || !has_name) return bad_framing("malformed trailer name");
    return bad_framing(fmt::format("{} is not allowed as a trailer", name));
  }
  if (folded) return bad_framing("folded headers are not supported");
  if (!has_name) return bad_framing("malformed header line: expected 'name: value'");

  // Beast has refused the value of a field that it reads itself.
  const auto known = http::string_to_field(name);
  const std::string_view usual_name = http::to_string(known);
  const bool is_length = known == http::field::content_length;
  if (!is_length && known != http::field::transfer_encoding) {
    return bad_framing(fmt::format("malformed {} header", usual_name));
  }
  if (is_length ? has_length_ : has_coding_) {
    return bad_framing(fmt::format("duplicate header {}", usual_name));
  }
  return bad_framing(has_length_ || has_coding_
                         ? "Content-Length and Transfer-Encoding are both given"
                         : "invalid Content-Length");
}

}  // namespace cairn::net
