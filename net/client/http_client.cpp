#include "net/client/http_client.hpp"

#include "net/client/response_reader.hpp"
#include "net/text/scan.hpp"
#include "storage/base/units.hpp"

#include <algorithm>
#include <boost/beast/core/buffers_to_string.hpp>
#include <boost/beast/http/message.hpp>
#include <cstring>
#include <fmt/format.h>
#include <poll.h>

namespace cairn::net {

namespace {

using std::chrono::milliseconds;

constexpr std::size_t k_read_bytes = 64 * k_kib_bytes;
constexpr milliseconds k_interrupt_poll{100};
constexpr std::uint64_t k_wait_s_max = 24 * 60 * 60;

// nullopt: a field has more than the 64 KiB that Beast can hold.
std::optional<std::string> head_of(const http_request& request, field_list fields) {
  namespace http = boost::beast::http;
  fields.emplace_back("User-Agent", "cairn");
  fields.insert(fields.end(), request.fields.begin(), request.fields.end());
  if (!request.content_type.empty()) {
    fields.emplace_back("Content-Type", request.content_type);
    fields.emplace_back("Content-Length", std::to_string(request.body.size()));
  }
  http::request_header<> head;
  head.method_string(request.method);
  head.target(request.target);
  for (const auto& [name, value] : fields) {
    boost::system::error_code too_large;
    head.insert(http::string_to_field(name), name, value, too_large);
    if (too_large) return std::nullopt;
  }
  const http::fields::writer writer(head, head.version(), head.method());
  return boost::beast::buffers_to_string(writer.get());
}

// Splits a stream of bytes into lines for a handler.
class line_splitter {
public:
  line_splitter(const line_handler& handler, std::uint64_t line_bytes_max)
      : handler_(handler), line_bytes_max_(line_bytes_max) {}

  // False: the handler wants no more lines, or a line is too long.
  bool feed(std::string_view bytes) {
    while (!bytes.empty()) {
      const void* end = std::memchr(bytes.data(), '\n', bytes.size());
      const auto size =
          end == nullptr ? bytes.size()
                         : static_cast<std::size_t>(static_cast<const char*>(end) - bytes.data());
      if (end == nullptr) {
        pending_ += bytes;
        too_long_ = pending_.size() > line_bytes_max_;
        return !too_long_;
      }
      if (!hand_over(bytes.substr(0, size))) return false;
      bytes.remove_prefix(size + 1);
    }
    return true;
  }

  bool finish() { return pending_.empty() || hand_over({}); }
  [[nodiscard]] bool too_long() const { return too_long_; }

private:
  bool hand_over(std::string_view end_of_line) {
    if (pending_.empty()) return handler_(without_cr(end_of_line));
    pending_ += end_of_line;
    const bool more = handler_(without_cr(pending_));
    pending_.clear();
    return more;
  }

  static std::string_view without_cr(std::string_view line) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    return line;
  }

  const line_handler& handler_;
  std::uint64_t line_bytes_max_;
  std::string pending_;
  bool too_long_ = false;
};

void read_fields(const response_reader& reader, http_answer& answer) {
  answer.status = reader.status();
  answer.next_offset = parse_exact_u64(reader.field("Cairn-Next-Offset").value_or(""));
  answer.resume_offset = parse_exact_u64(reader.field("Cairn-Resume-Offset").value_or(""));
  answer.stream_id = parse_exact_u64(reader.field("Cairn-Stream-Id").value_or("")).value_or(0);
  answer.cluster_id = reader.field("Cairn-Cluster").value_or("");
  answer.no_leader = reader.field("Cairn-No-Leader") == "true";
  answer.retired = reader.field("Cairn-Retired").has_value();
  answer.fields_found = reader.field("Cairn-Fields-Found") == "true";
  answer.warning = reader.field("Cairn-Warning").value_or("");
  answer.replayed = reader.field("Cairn-Replayed") == "true";
  const auto wait_s = parse_exact_u64(reader.field("Retry-After").value_or(""));
  if (wait_s) answer.retry_after_s = static_cast<std::uint32_t>(std::min(*wait_s, k_wait_s_max));
}

}  // namespace

bool http_client::is_connected() {
  // Between requests, a readable socket means that the node has closed it.
  pollfd idle{socket_.descriptor(), POLLIN, 0};
  if (idle.fd >= 0 && ::poll(&idle, 1, 0) != 0) socket_.close();
  return socket_.descriptor() >= 0;
}

void http_client::disconnect() {
  socket_.close();
  unanswered_count_ = 0;
}

error http_client::close_after(const error& why) {
  disconnect();
  return {why.code, fmt::format("{}: {}", server_.authority(), why.detail)};
}

status http_client::await(clock::time_point since, milliseconds timeout) {
  pollfd waits{socket_.descriptor(),
               static_cast<short>(socket_.wants_to_write() ? POLLOUT : POLLIN), 0};
  while (!is_interrupted(options_)) {
    const auto left = std::chrono::ceil<milliseconds>(since + timeout - clock::now());
    if (left.count() <= 0) {
      return error{errc::unavailable, fmt::format("no progress for {} ms", timeout.count())};
    }
    if (::poll(&waits, 1, static_cast<int>(std::min(left, k_interrupt_poll).count())) > 0)
      return {};
  }
  return error{errc::unavailable, "interrupted"};
}

status http_client::connect_to(const socket_address& address, milliseconds timeout) {
  const auto since = clock::now();
  if (auto good = socket_.open(address); !good) return good;
  while (true) {
    if (auto good = await(since, timeout); !good) return good;
    const auto done = socket_.establish(access_, server_, alias_);
    if (!done) return done.error();
    if (*done) return {};
  }
}

status http_client::connect(milliseconds timeout) {
  const auto addresses = resolve_server(server_);
  if (!addresses) return close_after(addresses.error());
  block_.resize(k_read_bytes);
  status connected;
  for (const auto& address : *addresses) {
    connected = connect_to(address, timeout);
    if (connected) return {};
  }
  return close_after(connected.error());
}

status http_client::send(std::string_view bytes) {
  while (!bytes.empty()) {
    const auto sent = socket_.write(bytes);
    // A node that rejects a body answers and closes before reading all of it. Its answer is more
    // useful than "broken pipe", and reading fails if there is none.
    if (!sent) return {};
    bytes.remove_prefix(*sent);
    if (*sent > 0) continue;
    if (auto good = await(clock::now(), options_.request_timeout); !good) return good;
  }
  return {};
}

// Returns the next piece of the body, valid until the next call; empty at the end.
result<std::string_view> http_client::next_piece(response_reader& reader, milliseconds timeout) {
  while (!is_interrupted(options_)) {
    const auto piece = reader.take(input_);
    if (reader.has_failed()) {
      return error{errc::corruption, fmt::format("malformed response: {}", reader.failure())};
    }
    if (!piece.empty() || reader.is_complete()) return piece;
    const auto count = socket_.read(block_);
    if (!count) {
      if (socket_.has_ended()) reader.end_of_input();
      if (reader.is_complete()) return std::string_view();
      return count.error();
    }
    input_ = {block_.data(), *count};
    if (*count > 0) continue;
    if (auto good = await(clock::now(), timeout); !good) return good.error();
  }
  return error{errc::unavailable, "interrupted"};
}

result<http_answer> http_client::receive(const http_request& request) {
  response_reader reader;
  http_answer answer;
  line_splitter lines(request.on_line, options_.max_answer_bytes);
  for (bool more = true; more;) {
    const auto piece = next_piece(reader, options_.request_timeout + request.silence);
    if (!piece) return piece.error();
    if (answer.status == 0) {
      read_fields(reader, answer);
      if (request.on_head && answer.status == 200) request.on_head(answer);
    }
    if (piece->empty()) {
      lines.finish();
      break;
    }
    if (request.on_line && reader.status() == 200) {
      more = lines.feed(*piece);
    } else {
      answer.body += *piece;
    }
    if (lines.too_long() || answer.body.size() > options_.max_answer_bytes) {
      return error{errc::corruption,
                   fmt::format("the response is larger than {} bytes", options_.max_answer_bytes)};
    }
  }
  --unanswered_count_;
  if (!reader.is_complete() || !reader.keeps_alive()) disconnect();
  return answer;
}

result<http_answer> http_client::exchange(const http_request& request) {
  auto first = head_of(request, access_.fields_for(server_));
  if (!first) {  // a node would refuse it, so it must not look like a lost connection
    http_answer refusal;
    refusal.status = 431;
    refusal.body = R"({"code":"headers-too-large","detail":"a header has more than 64 KiB"})";
    return refusal;
  }
  send_request(*std::move(first), request.body);
  return answer_to(request);
}

void http_client::send_request(std::string head, std::string_view body) {
  if (unanswered_count_++ == 0) input_ = {};
  // A small request travels in one packet, and a large body is not copied.
  const auto start = body.substr(0, k_read_bytes);
  sent_ = send(head += start);
  if (sent_) sent_ = send(body.substr(start.size()));
}

void http_client::send_ahead(const http_request& request) {
  if (auto head = head_of(request, access_.fields_for(server_)))
    return send_request(*std::move(head), request.body);
  ++unanswered_count_;
  sent_ = error{errc::unavailable, "a header has more than 64 KiB"};
}

result<http_answer> http_client::answer_to(const http_request& request) {
  CAIRN_CHECK(unanswered_count_ > 0, "no request was sent");
  if (!sent_) return close_after(sent_.error());
  auto answer = receive(request);
  if (!answer) return close_after(answer.error());
  return answer;
}

}  // namespace cairn::net
