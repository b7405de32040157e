// session: from bytes to requests.
#include "net/http/dispatch.hpp"
#include "net/http/request_log.hpp"
#include "net/http/session.hpp"

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <fmt/format.h>

namespace cairn::net {

namespace {

constexpr std::size_t k_received_bytes_max = 64 * 1024;  // per read, except for bodies
constexpr std::size_t k_first_bytes = 4096;
constexpr std::size_t k_waiting_bytes = 512;
constexpr std::size_t k_discard_bytes = 16 * 1024;
constexpr std::size_t k_body_reserved_bytes = 1024 * 1024;

using boost::beast::flat_buffer;

std::string_view view_of(const flat_buffer& buffer) {
  return {static_cast<const char*>(buffer.data().data()), buffer.size()};
}

void append_to(flat_buffer& buffer, std::string_view bytes) {
  buffer.commit(boost::asio::buffer_copy(buffer.prepare(bytes.size()), boost::asio::buffer(bytes)));
}

/// Room for at most `most` bytes. Only a full buffer grows, by its size or by `block_bytes`.
boost::asio::mutable_buffer room_in(flat_buffer& buffer, std::size_t block_bytes,
                                    std::size_t most = k_received_bytes_max) {
  const std::size_t free = buffer.capacity() - buffer.size();
  return buffer.prepare(std::min(most, free > 0 ? free : std::max(block_bytes, buffer.size())));
}

problem unexpected_body() {
  return bad_argument("this request takes no body");
}

}  // namespace

void session::read_more() {
  if (!is_open() || awaits_read() || input_ended_ || decoder_is_behind()) return;
  if (key_wait_.is_waiting()) return;
  // Reading pauses while the pipeline is full, and resumes after a response.
  if (reading_ == reading::head && !can_take_request()) return;
  const boost::asio::mutable_buffer room = room_for_input();
  reads_body_ = reading_ == reading::sized_body;
  receive({static_cast<char*>(room.data()), room.size()});
}

boost::asio::mutable_buffer session::room_for_input() {
  if (reading_ == reading::sized_body) {
    return room_in(body_, k_accounted_bytes,
                   static_cast<std::size_t>(*head_.content_length) - body_.size());
  }
  if (decoder_) return input_.prepare(k_accounted_bytes);
  if (reading_ == reading::nothing) return room_in(input_, k_discard_bytes);
  if (reading_ == reading::head && input_.size() == 0 && !exchanges_.empty() &&
      exchanges_.back()->waits) {
    // There may be thousands of waiting readers, and they send nothing.
    input_ = {};
    return room_in(input_, k_waiting_bytes);
  }
  return room_in(input_, k_first_bytes);
}

void session::on_received(tls_step step) {
  const std::size_t count = step.bytes;
  home_.metrics.count_bytes_in(count);
  if (step.state == tls_state::closed) return on_end_of_input();
  if (step.state == tls_state::failed) return close();  // an incomplete request is dropped
  if (!reads_body_) {
    input_.commit(count);
  } else if (reading_ == reading::sized_body) {
    body_.commit(count);
    if (!take_sized(view_of(body_).substr(body_.size() - count))) return read_more();
  } else {  // the body was refused meanwhile
    discard(count);
    body_ = {};
  }
  advance();
  read_more();
}

void session::on_end_of_input() {
  input_ended_ = true;
  if (receiving_ != nullptr) {
    refuse_body(bad_framing("the connection closed before the end of the body"));
    return;
  }
  stop_reading();
  // Treat a client with an open-ended wait as gone. Still write responses in flight, because a
  // client may half-close right after its request.
  for (const exchange* const x : exchanges_) {
    if (x->waits) return close();
    x->note_end_of_input();
    if (x->body) x->body->note_end_of_input();
  }
  wake();
}

void session::stop_reading() {
  reading_ = reading::nothing;
  head_begun_ = false;
  receiving_ = nullptr;
  held_head_ = {};
  decoder_.reset();
  if (!awaits_read()) body_ = {};
}

void session::advance() {
  if (awaits_read()) return;  // the buffers must not move, and hold nothing new
  while (!closed()) {
    switch (reading_) {
      case reading::head:
        if (!advance_head()) return;
        break;
      case reading::sized_body:
      case reading::body_pieces:
        if (!advance_body()) return;
        break;
      case reading::nothing:
        discard(input_.size());
        input_ = {};
        return;
    }
  }
}

bool session::advance_head() {
  if (input_.size() == 0) {
    if (input_.capacity() > k_first_bytes) input_ = {};  // an idle connection costs little
    return false;
  }
  if (!can_take_request()) return false;
  if (!head_begun_) {
    head_begun_ = true;
    phase_since_ = now();
    parser_.reset();
  }
  // An empty line before a request is ignored (RFC 9112, 2.2).
  if (view_of(input_).starts_with("\r\n")) {
    input_.consume(2);
    head_begun_ = false;
    return true;
  }
  if (parser_.read_head(view_of(input_), head_)) {
    if (key_wait_.holds(loop_.config().keeper.get(), head_.authorization.value_or(""))) {
      parser_.reset();  // tick() reads the head again
      return false;
    }
    take_head(parser_.head_bytes());
    return true;
  }
  if (parser_.has_failed()) refuse(parser_.failure());
  return parser_.has_failed();
}

std::optional<problem> session::check(exchange& x) {
  if (auto wrong = check_source(x, head_)) return wrong;
  if (auto wrong = parse_target(head_.target, target_)) return wrong;
  if (auto wrong = check_request(x, head_, target_, identity("http"))) return wrong;
  count_request("http", x.who);
  // Pipelined requests keep their order, even if their subjects differ.
  if (exchanges_.size() == 1) queue_ = queue_of(x.who);
  x.queue = queue_;
  x.may_be_shed = true;
  if (x.who.id() != k_no_subject) held_for = x.who.id();
  if (overflow_ && !has_trait(x.route, k_vital)) {
    home_.metrics.count_refused(refusal::too_many_connections);
    problem crowded = failure{errc::overloaded, "too many connections"};
    crowded.status = 503;  // the same status as the listener's refusal
    return std::move(crowded).closing();
  }
  if (auto refused = overflow_ ? std::nullopt : claim_for(x.who);
      refused && !has_trait(x.route, k_vital)) {
    home_.metrics.count_refused(refusal::too_many_connections);
    x.outcome = write_outcome::rejected;
    return problem(*refused).closing();
  }
  if (x.parameters.format == read_format::events) {
    if (auto excluded = x.excluded()) return excluded;
  }
  return head_.has_body() ? check_body(x) : std::nullopt;
}

std::optional<problem> session::check_body(const exchange& x) const {
  // Proxies send no chunks in place of no body.
  if (x.body_limit_bytes == 0 && !head_.chunked) return unexpected_body();
  if (auto wrong = head_.coding.empty() ? std::nullopt : check_coding(head_)) return wrong;
  if (head_.content_length && *head_.content_length > sent_bytes_max(x)) {
    const bool is_record = x.parameters.content.format && x.body_limit_bytes < limits().body_bytes;
    return make_problem(
               413, to_string(errc::too_large),
               fmt::format("the body has {} bytes, the limit is {}{}", *head_.content_length,
                           x.body_limit_bytes,
                           is_record ? " for one record (max_record_bytes); for several, add "
                                       "?split=lines or ?split=array"
                                     : ""))
        .with_fact("limit_bytes", x.body_limit_bytes);
  }
  return std::nullopt;
}

std::uint64_t session::sent_bytes_max(const exchange& x) const {
  const std::uint64_t decoded = x.body_limit_bytes;
  if (head_.coding.empty() || decoded == 0 || decoded >= limits().body_bytes) return decoded;
  // Random data grows when it is compressed.
  return std::min(decoded + decoded / 8 + k_kib_bytes, limits().body_bytes);
}

void session::take_head(std::size_t head_bytes) {
  exchange& x = new_exchange();
  x.method = head_.method;
  x.minor_version = head_.minor_version;
  x.keep_alive = head_.keep_alive && !overflow_;
  if (head_.traceparent) x.take_traceparent(*head_.traceparent);
  if (auto wrong = check(x)) return refuse_request(x, std::move(*wrong), head_bytes);
  if (!head_.has_body()) return run_in_place(x, head_bytes, 0);
  if (!head_.chunked && head_.coding.empty() &&
      *head_.content_length <= input_.size() - head_bytes) {
    return run_in_place(x, head_bytes, static_cast<std::size_t>(*head_.content_length));
  }
  begin_body(x, head_bytes);
}

void session::run_in_place(exchange& x, std::size_t head_bytes, std::size_t body_bytes) {
  if (body_bytes >= k_accounted_bytes && !hold_bytes(x, body_bytes)) return;
  std::string_view rest = view_of(input_).substr(head_bytes);
  run_request(x, head_, parser_.take_body(rest));
  input_.consume(head_bytes + body_bytes);
  end_request();
}

void session::end_request() {
  head_begun_ = false;
  receiving_ = nullptr;
  reading_ = head_.keep_alive && !overflow_ ? reading::head : reading::nothing;
}

void session::begin_body(exchange& x, std::size_t head_bytes) {
  receiving_ = &x;
  phase_since_ = now();
  if (head_.expects_continue) {
    x.out += "HTTP/1.1 100 Continue\r\n\r\n";
    on_output(x);
  }
  // Keep the head in place, because views point into it. Move the start of the body.
  held_head_ = std::move(input_);
  const std::string_view rest = view_of(held_head_).substr(head_bytes);
  if (const auto format = compression_named(head_.coding))
    decoder_ = std::make_unique<body_decoder>(*format, x.body_limit_bytes);
  if (head_.chunked || decoder_) {
    reading_ = reading::body_pieces;
    parser_.limit_chunks(sent_bytes_max(x));
    append_to(input_, rest);
    return;
  }
  reading_ = reading::sized_body;
  body_.max_size(static_cast<std::size_t>(*head_.content_length));
  const client_limit& memory = loop_.usage().request_bytes;
  const bool has_plenty = memory.used() + k_body_reserved_bytes < memory.limit() / 4;
  body_.reserve(std::min(body_.max_size(), has_plenty ? k_body_reserved_bytes : k_accounted_bytes));
  append_to(body_, rest);
  static_cast<void>(take_sized(rest));
}

// The bytes are in `body_` already, so Beast only counts them. False: the body was refused.
bool session::take_sized(std::string_view bytes) {
  static_cast<void>(parser_.take_body(bytes));
  // A full buffer doubles before the next read.
  const std::size_t capacity = body_.size() < body_.capacity()
                                   ? body_.capacity()
                                   : std::min(2 * body_.size(), body_.max_size());
  return hold_bytes(*receiving_, capacity);
}

bool session::advance_body() {
  if (reading_ == reading::sized_body) {
    if (!parser_.is_complete()) return false;
    finish_body();
    return true;
  }
  return advance_pieces();
}

bool session::advance_pieces() {
  std::string_view rest = view_of(input_);
  for (auto piece = parser_.take_body(rest); !piece.empty(); piece = parser_.take_body(rest)) {
    if (decoder_) {
      decoder_->add(piece);
      continue;
    }
    append_to(body_, piece);
    if (!hold_bytes(*receiving_, limits().counts_reserved ? body_.capacity() : body_.size()))
      return true;  // refused: out of memory
  }
  if (parser_.has_failed()) {
    refuse_body(receiving_->body_limit_bytes == 0 ? unexpected_body() : parser_.failure());
    return true;
  }
  input_.consume(input_.size() - rest.size());
  if (decoder_) return advance_decoder();
  if (!parser_.is_complete()) return false;
  finish_body();
  return true;
}

// One step at a time, so that other connections get their turns. pump() takes the next one.
bool session::advance_decoder() {
  if (auto wrong = decoder_->step(parser_.is_complete())) {
    refuse_body(*std::move(wrong));
    return true;
  }
  if (!hold_bytes(*receiving_, decoder_->memory_bytes(limits().counts_reserved))) return true;
  if (decoder_->is_behind()) wake();
  if (!decoder_->is_done()) return false;
  finish_body();
  return true;
}

void session::finish_body() {
  // The token may have expired or been revoked while the body arrived.
  if (auto refused = receiving_->who.recheck()) return refuse_body(*std::move(refused));
  const std::string_view body = decoder_ ? decoder_->body() : view_of(body_);
  const auto turn = loop_.usage().turn_to_decode(body.size());
  run_request(*receiving_, head_, body);
  body_ = {};
  decoder_.reset();
  held_head_ = {};
  end_request();
}

bool session::hold_bytes(exchange& x, std::size_t total_bytes) {
  if (total_bytes < k_accounted_bytes) total_bytes = 0;
  const std::uint64_t before = x.body_memory.amount();
  const auto refused = x.body_memory.set(loop_.usage().request_bytes, x.who.id(), total_bytes);
  if (refused) {
    receiving_ = &x;
    refuse_body(*refused);
  } else {
    in_flight_body_bytes_ = in_flight_body_bytes_ - before + total_bytes;
  }
  return !refused;
}

void session::release_held(exchange& x) {
  in_flight_body_bytes_ -= x.body_memory.amount();
  x.body_memory.release();
}

void session::refuse(problem what) {
  home_.metrics.count_refused(refusal::bad_request);
  exchange& x = new_exchange();
  x.method = http_method::other;
  log_refusal(x, address(), what);
  stop_reading();
  x.fail(std::move(what).closing());
}

void session::refuse_request(exchange& x, problem what, std::size_t head_bytes) {
  const std::size_t body_bytes =
      static_cast<std::size_t>(head_.chunked ? 0 : head_.content_length.value_or(0));
  const bool all_here = !head_.chunked && body_bytes <= input_.size() - head_bytes;
  if (!all_here || what.close) {
    // An unread body follows, so the start of the next request is unknown.
    stop_reading();
    x.fail(std::move(what).closing());
    return;
  }
  x.fail(what);
  input_.consume(head_bytes + body_bytes);
  end_request();
}

void session::refuse_body(problem what) {
  exchange& x = *receiving_;
  stop_reading();
  x.fail(std::move(what).closing());
}

}  // namespace cairn::net
