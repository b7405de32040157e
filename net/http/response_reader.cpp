#include "net/http/response_reader.hpp"

#include "net/http/field_line.hpp"
#include "net/http/query.hpp"
#include "storage/base/text.hpp"

#include <algorithm>

namespace cairn::net {

namespace {

constexpr std::size_t k_head_bytes_max = std::size_t{64} * 1024;
constexpr std::string_view k_head_end = "\r\n\r\n";

}  // namespace

std::string_view response_reader::take(std::string_view& input) {
  if (place_ == place::head) take_head_bytes(input);
  if (input.empty()) return {};
  if (place_ == place::chunked_body) {
    const auto piece = chunks_.take(input);
    if (chunks_.has_failed()) fail(chunks_.failure());
    if (chunks_.is_complete()) place_ = place::complete;
    return piece;
  }
  if (place_ != place::sized_body && place_ != place::endless_body) return {};
  const auto piece =
      input.substr(0, static_cast<std::size_t>(std::min<std::uint64_t>(left_bytes_, input.size())));
  input.remove_prefix(piece.size());
  if (place_ == place::endless_body) return piece;
  left_bytes_ -= piece.size();
  if (left_bytes_ == 0) place_ = place::complete;
  return piece;
}

void response_reader::end_of_input() {
  if (place_ == place::endless_body) {
    place_ = place::complete;
  } else if (place_ != place::complete && place_ != place::failed) {
    fail("the connection closed before the end of the response");
  }
}

std::optional<std::string_view> response_reader::field(std::string_view name) const {
  const auto found = std::find_if(fields_.begin(), fields_.end(),
                                  [&](const header_field& one) { return iequals(one.name, name); });
  if (found == fields_.end()) return std::nullopt;
  return found->value;
}

void response_reader::take_head_bytes(std::string_view& input) {
  // 1xx responses are followed by the final one.
  while (place_ == place::head && !input.empty()) {
    const auto known = head_.size();
    head_ += input.substr(0, k_head_bytes_max - known);
    const auto end = head_.find(k_head_end, known < 3 ? 0 : known - 3);
    if (end == std::string::npos) {
      input.remove_prefix(head_.size() - known);
      if (head_.size() == k_head_bytes_max) fail("response head too large");
      return;
    }
    head_.resize(end + k_head_end.size());
    input.remove_prefix(head_.size() - known);
    read_head();
  }
}

void response_reader::read_head() {
  fields_.clear();
  std::string_view rest(head_.data(), head_.size() - 2);

  if (!read_status_line(take_until(rest, "\r\n"))) return fail("expected HTTP/1.1");
  while (!rest.empty()) {
    const auto next = parse_field_line(take_until(rest, "\r\n"));
    if (!next) return fail("malformed header line");
    const bool is_length =
        iequals(next->name, "Content-Length") || iequals(next->name, "Transfer-Encoding");
    if (is_length && field(next->name)) return fail("duplicate length");
    fields_.push_back(*next);
  }
  if (status_ / 100 != 1) return choose_body();
  head_.clear();
}

bool response_reader::read_status_line(std::string_view line) {
  // HTTP/1.1 200 OK: the reason may be empty, and some servers also omit the space before it.
  if (!line.starts_with("HTTP/1.") || line.size() < 12 || line[8] != ' ') return false;
  if (line.size() > 12 && line[12] != ' ') return false;
  const auto status = parse_exact_u64(line.substr(9, 3));
  if (!status || *status < 100) return false;
  status_ = static_cast<unsigned>(*status);
  keeps_alive_ = line[7] != '0';
  return true;
}

void response_reader::choose_body() {
  if (const auto connection = field("Connection")) {
    keeps_alive_ =
        keeps_alive_ ? !iequals(*connection, "close") : iequals(*connection, "keep-alive");
  }
  const auto length = field("Content-Length");
  const auto coding = field("Transfer-Encoding");
  if (status_ == 204 || status_ == 304) {
    place_ = place::complete;
  } else if (coding) {
    if (length || !iequals(*coding, "chunked")) return fail("ambiguous length");
    place_ = place::chunked_body;
  } else if (length) {
    const auto bytes = parse_exact_u64(*length);
    if (!bytes) return fail("invalid Content-Length");
    left_bytes_ = *bytes;
    place_ = left_bytes_ == 0 ? place::complete : place::sized_body;
  } else {
    left_bytes_ = std::numeric_limits<std::uint64_t>::max();
    keeps_alive_ = false;
    place_ = place::endless_body;
  }
}

void response_reader::fail(std::string_view why) {
  failure_ = why;
  place_ = place::failed;
}

}  // namespace cairn::net
