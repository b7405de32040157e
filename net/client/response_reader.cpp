#include "net/client/response_reader.hpp"

#include "net/text/scan.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <utility>

namespace cairn::net {

namespace {

namespace http = boost::beast::http;

constexpr std::size_t k_head_bytes_max = std::size_t{64} * 1024;  // also of a chunk's size line
constexpr std::string_view k_bare_status = "HTTP/1.1 200";

}  // namespace

response_reader::response_reader() {
  header_limit(k_head_bytes_max);
  body_limit(boost::none);
}

void response_reader::reset() {
  auto kept_fields = std::move(fields_);
  kept_fields.clear();
  *this = response_reader();
  fields_ = std::move(kept_fields);
}

std::string_view response_reader::take(std::string_view& input) {
  piece_ = {};
  while (piece_.empty() && !input.empty() && !is_done() && !has_failed()) {
    error_code ec;
    if (line_.empty()) input.remove_prefix(feed(input.substr(0, k_head_bytes_max), ec));
    if (!has_failed() && (ec || !line_.empty())) continue_line(input);
    if (is_complete() && code_ / 100 == 1) reset();
  }
  return piece_;
}

// Copies no further than to the end of a line, because the body may start there.
void response_reader::continue_line(std::string_view& input) {
  const auto allowed = input.substr(0, k_head_bytes_max - line_.size());
  const auto more = allowed.substr(0, std::min(allowed.find('\n'), allowed.size()) + 1);
  line_ += more;
  input.remove_prefix(more.size());
  if (more.ends_with('\n')) {
    // Some servers omit the space before an empty reason, and Beast needs it.
    if (code_ == 0 && line_.size() == k_bare_status.size() + 2) {
      line_.insert(k_bare_status.size(), " ");
    }
    error_code ec;
    line_.erase(0, feed(line_, ec));
  }
  if (line_.size() == k_head_bytes_max) failure_ = "a line is too long";
}

std::size_t response_reader::feed(std::string_view bytes, error_code& ec) {
  const std::size_t used = put(boost::asio::const_buffer(bytes.data(), bytes.size()), ec);
  const bool may_lack_space = ec == http::error::bad_status && line_.empty();
  if (ec && ec != http::error::need_more && !may_lack_space) failure_ = ec.message();
  return used;
}

void response_reader::end_of_input() {
  if (is_done() || has_failed()) return;
  error_code ec = http::error::partial_message;
  if (is_header_done()) put_eof(ec);
  if (ec) failure_ = "the connection closed before the end of the response";
}

std::optional<std::string_view> response_reader::field(std::string_view name) const {
  for (std::string_view rest = fields_; !rest.empty();) {
    auto line = take_until(rest, "\n");
    if (iequals(take_until(line, ":"), name)) return line;
  }
  return std::nullopt;
}

void response_reader::on_response_impl(int code, text, int, error_code& ec) {
  if (code < 100) ec = http::error::bad_value;
  code_ = static_cast<unsigned>(code);
}

void response_reader::on_field_impl(http::field known, text name, text value, error_code& ec) {
  if (is_header_done()) return;  // trailers are ignored
  // Beast accepts equal lengths, and codings that we cannot decode.
  if (known == http::field::content_length) {
    if (has_framing_ || !parse_exact_u64(value)) ec = http::error::bad_content_length;
    has_framing_ = true;
  } else if (known == http::field::transfer_encoding) {
    if (has_framing_ || !cairn::iequals(value, "chunked")) ec = http::error::bad_transfer_encoding;
    has_framing_ = true;
  }
  fields_.append(name).append(1, ':').append(value).append(1, '\n');
}

std::size_t response_reader::on_body_impl(text piece, error_code&) {
  piece_ = piece;
  return piece.size();
}

std::size_t response_reader::on_chunk_body_impl(std::uint64_t, text piece, error_code& ec) {
  return on_body_impl(piece, ec);
}

}  // namespace cairn::net
