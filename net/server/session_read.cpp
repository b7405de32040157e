// session: from bytes to requests.
#include "net/http/request_parser.hpp"
#include "net/server/dispatch.hpp"
#include "net/server/request_log.hpp"
#include "net/server/session.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>
#include <fmt/format.h>

namespace cairn::net {

namespace {

constexpr std::size_t k_received_bytes_max = 64 * 1024;  // per read, except for bodies
constexpr std::size_t k_waiting_bytes = 512;
constexpr std::size_t k_discard_bytes = 16 * 1024;
constexpr std::size_t k_body_reserved_bytes = 1024 * 1024;

problem body_too_large(std::uint64_t limit_bytes) {
  return make_problem(413, to_string(errc::too_large),
                      fmt::format("the body has more than {} bytes", limit_bytes))
      .with_fact("limit_bytes", limit_bytes)
      .closing();
}

}  // namespace

void session::read_more() {
  if (closed_ || read_pending_ || input_ended_) return;
  // Reading pauses while the pipeline is full, and resumes after a response.
  if (reading_ == reading::head && !can_take_request()) return;
  input_buffer& into = reading_ == reading::sized_body ? body_ : input_;
  std::size_t most = k_received_bytes_max;
  if (reading_ == reading::sized_body) {
    most = static_cast<std::size_t>(*head_.content_length) - body_.size();
    into.make_room(std::min(most, std::max<std::size_t>(body_.size(), k_accounted_bytes)));
  } else if (reading_ == reading::nothing) {
    into.make_room(k_discard_bytes);
  } else if (reading_ == reading::head && into.empty() && !exchanges_.empty() &&
             exchanges_.back()->waits) {
    // There may be thousands of waiting readers, and they send nothing.
    into.release();
    into.make_room(1, k_waiting_bytes);
  } else {
    into.make_room(1);
  }
  read_pending_ = true;
  reads_body_ = reading_ == reading::sized_body;
  if (tls_) return read_tls(into.free_space(), std::min(most, into.free_bytes()));
  socket_.async_read_some(
      boost::asio::buffer(into.free_space(), std::min(most, into.free_bytes())),
      [self = boost::intrusive_ptr<session>(this)](
          const boost::system::error_code& ec, std::size_t count) { self->on_read(ec, count); });
}

void session::on_read(const boost::system::error_code& ec, std::size_t count) {
  read_pending_ = false;
  if (closed_) return;
  home_.metrics().count_bytes_in(count);
  if (ec == boost::asio::error::eof) return on_end_of_input();
  if (ec) return abort();  // also a reset; an incomplete request is dropped
  if (!reads_body_) {
    input_.commit(count);
  } else if (reading_ == reading::sized_body) {
    body_.commit(count);
    if (!hold_bytes(*receiving_, count)) return read_more();
  } else {  // the body was refused meanwhile
    discarded_bytes_ += count;
    body_.release();
  }
  advance();
  read_more();
}

void session::on_end_of_input() {
  input_ended_ = true;
  if (lingering_) return abort();
  if (receiving_ != nullptr) {
    refuse_body(bad_framing("the connection closed before the end of the body"));
    return;
  }
  stop_reading();
  // Treat a client with an open-ended wait as gone. Still write responses in flight, because a
  // client may half-close right after its request.
  for (const exchange* const x : exchanges_) {
    if (x->waits) return abort();
  }
  home_.mark_dirty(*this);
}

void session::stop_reading() {
  reading_ = reading::nothing;
  head_begun_ = false;
  receiving_ = nullptr;
  held_head_.release();
  if (!read_pending_) body_.release();
}

void session::advance() {
  if (read_pending_) return;  // the buffers must not move, and hold nothing new
  while (!closed_) {
    switch (reading_) {
      case reading::head:
        if (!advance_head()) return;
        break;
      case reading::sized_body:
      case reading::chunked_body:
        if (!advance_body()) return;
        break;
      case reading::nothing:
        discarded_bytes_ += input_.size();
        input_.release();
        if (discarded_bytes_ > home_.limits().linger_bytes) abort();
        return;
    }
  }
}

bool session::advance_head() {
  if (input_.empty()) {
    input_.shrink();
    return false;
  }
  if (!can_take_request()) return false;
  if (!head_begun_) {
    head_begun_ = true;
    phase_since_ = home_.context().now;
    scanner_.reset();
  }
  // An empty line before a request is ignored (RFC 9112, 2.2).
  if (input_.view().starts_with("\r\n")) {
    input_.consume(2);
    head_begun_ = false;
    return true;
  }
  switch (scanner_.scan(input_.view())) {
    case header_scanner::state::need_more:
      return false;
    case header_scanner::state::failed:
      refuse(scanner_.take_failure());
      return true;
    case header_scanner::state::complete:
      take_head(scanner_.head_bytes());
      return true;
  }
  return false;
}

std::optional<problem> session::check(exchange& x) {
  if (auto wrong = check_source(x, head_)) return wrong;
  if (auto wrong = parse_target(head_.target, target_)) return wrong;
  if (auto wrong = check_request(x, head_, target_, client_)) return wrong;
  if (overflow_ && !has_trait(x.route, k_vital)) {
    home_.metrics().count_refused(refusal::too_many_connections);
    problem crowded = problem_of({.code = errc::overloaded, .detail = "too many connections"}, {});
    crowded.status = 503;  // the same status as the listener's refusal
    return std::move(crowded).closing();
  }
  if (x.parameters.format == read_format::events) {
    const auto excluded = home_.shared().config.excluded->get();
    if (!excluded->empty()) return problem_of({.code = errc::unavailable, .detail = *excluded}, {});
  }
  if (!head_.has_body()) return std::nullopt;
  if (x.body_limit_bytes == 0) return bad_argument("this request takes no body");
  if (head_.content_length && *head_.content_length > x.body_limit_bytes) {
    return make_problem(413, to_string(errc::too_large),
                        fmt::format("the body has {} bytes, the limit is {}", *head_.content_length,
                                    x.body_limit_bytes))
        .with_fact("limit_bytes", x.body_limit_bytes);
  }
  return std::nullopt;
}

void session::take_head(std::size_t head_bytes) {
  if (auto wrong = parse_head(input_.view().substr(0, head_bytes), head_, accept_memory_)) {
    return refuse(std::move(*wrong));
  }
  exchange& x = new_exchange();
  x.method = head_.method;
  x.minor_version = head_.minor_version;
  x.keep_alive = head_.keep_alive && !overflow_;
  if (head_.traceparent) x.take_traceparent(*head_.traceparent);
  if (auto wrong = check(x)) return refuse_request(x, std::move(*wrong), head_bytes);
  if (!head_.has_body()) return run_in_place(x, head_bytes, 0);
  if (!head_.chunked && *head_.content_length <= input_.size() - head_bytes) {
    return run_in_place(x, head_bytes, static_cast<std::size_t>(*head_.content_length));
  }
  begin_body(x, head_bytes);
}

void session::run_in_place(exchange& x, std::size_t head_bytes, std::size_t body_bytes) {
  if (body_bytes >= k_accounted_bytes && !hold_bytes(x, body_bytes)) return;
  run_request(x, head_, input_.view().substr(head_bytes, body_bytes));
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
  phase_since_ = home_.context().now;
  if (head_.expects_continue) {
    x.out += "HTTP/1.1 100 Continue\r\n\r\n";
    on_output(x);
  }
  // Keep the head in place, because views point into it. Move the start of the body.
  held_head_ = std::move(input_);
  const std::string_view rest = held_head_.view().substr(head_bytes);
  if (head_.chunked) {
    reading_ = reading::chunked_body;
    chunks_.emplace(chunk_limits{.body_bytes = x.body_limit_bytes,
                                 .line_bytes = home_.limits().chunk_line_bytes,
                                 .trailer_bytes = home_.limits().trailer_bytes});
    input_.append(rest);
    return;
  }
  reading_ = reading::sized_body;
  body_.make_room(static_cast<std::size_t>(
      std::min<std::uint64_t>(*head_.content_length, k_body_reserved_bytes)));
  body_.append(rest);
  static_cast<void>(hold_bytes(x, rest.size()));
}

bool session::advance_body() {
  if (reading_ == reading::sized_body) {
    if (body_.size() < *head_.content_length) return false;
    finish_body();
    return true;
  }
  return advance_chunks();
}

bool session::advance_chunks() {
  std::string_view rest = input_.view();
  for (auto piece = chunks_->take(rest); !piece.empty(); piece = chunks_->take(rest)) {
    body_.append(piece);
    if (!hold_bytes(*receiving_, piece.size())) return true;  // refused: out of memory
  }
  if (chunks_->has_failed()) {
    refuse_body(chunks_->is_too_large() ? body_too_large(receiving_->body_limit_bytes)
                                        : bad_framing(std::string(chunks_->failure())));
    return true;
  }
  input_.consume(input_.size() - rest.size());
  if (!chunks_->is_complete()) return false;
  finish_body();
  return true;
}

void session::finish_body() {
  // The token may have expired or been revoked while the body arrived.
  if (auto refused = receiving_->who.recheck()) return refuse_body(*std::move(refused));
  run_request(*receiving_, head_, body_.view());
  body_.release();
  held_head_.release();
  end_request();
}

bool session::hold_bytes(exchange& x, std::size_t bytes) {
  auto& held = home_.shared().held_bytes;
  x.held_bytes += bytes;
  in_flight_body_bytes_ += bytes;
  if (held.fetch_add(bytes, std::memory_order_relaxed) + bytes <= home_.limits().max_held_bytes) {
    return true;
  }
  receiving_ = &x;
  refuse_body(problem_of(
      {.code = errc::overloaded, .detail = "too many request bodies are held in memory"}, {}));
  return false;
}

void session::release_held(exchange& x) {
  if (x.held_bytes == 0) return;
  in_flight_body_bytes_ -= x.held_bytes;
  home_.shared().held_bytes.fetch_sub(std::exchange(x.held_bytes, 0), std::memory_order_relaxed);
}

void session::refuse(problem what) {
  home_.metrics().count_refused(refusal::bad_request);
  exchange& x = new_exchange();
  x.method = http_method::other;
  log_refusal(x, client_address(), what);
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
