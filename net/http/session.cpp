#include "net/http/session.hpp"

#include <fmt/format.h>

namespace cairn::net {

session::session(event_loop& loop, worker& home, bool overflow)
    : client_connection(
          loop, overflow ? loop.config().limits.overflow : loop.config().limits.handshake, false),
      home_(home),
      overflow_(overflow),
      parser_(limits()),
      idle_since_(now()),
      phase_since_(now()) {}

session::~session() {
  CAIRN_CHECK(exchanges_.empty(), "a connection ends with open requests");
}

void session::on_handshake_failed(std::string_view why) {
  home_.metrics.count_refused(why.empty() ? refusal::timed_out : refusal::handshake);
  if (why == tls_stream::k_plain_http) {
    const std::string body = to_json(make_problem(400, "https-required", "this port uses HTTPS"),
                                     write_outcome::not_a_write);
    static_cast<void>(
        write(fmt::format("HTTP/1.1 400 Bad Request\r\nContent-Type: application/problem+json\r\n"
                          "Content-Length: {}\r\nConnection: close\r\n\r\n{}",
                          body.size(), body)));
  }
  if (overflow_) close();  // frees its slot for the next probe
}

void session::on_close() {
  if (exchanges_.empty() && !has_output()) end_output();
  receiving_ = nullptr;
  for (exchange* const x : exchanges_) {
    release_held(*x);
    home_.give_back(x);
  }
  exchanges_.clear();
  loop_.unsent().update(*this, 0, false);
  --home_.sessions;
}

exchange& session::new_exchange() {
  exchange* const x = home_.take_exchange();
  x->begin(*this);
  exchanges_.push_back(x);
  return *x;
}

bool session::can_take_request() const {
  // Responses other than appends and reads may be large and costly. They are built one at a time,
  // and only for a client that reads. Nothing may run after a response that ends the connection.
  const exchange* const latest = exchanges_.empty() ? nullptr : exchanges_.back();
  const bool busy =
      awaits_write() ||
      (latest != nullptr && !(latest->keep_alive && has_trait(latest->route, k_pipelined)));
  if (busy && input_.size() > 0) return false;
  return exchanges_.size() < limits().max_pipelined && in_flight_body_bytes_ < limits().body_bytes;
}

void session::drain() {
  if (std::exchange(key_wait_, {}).is_waiting())
    refuse(problem(failure{errc::unavailable, "the node is stopping"}).closing());
  if (exchanges_.empty() && !head_begun_ && !has_output()) return close();
  for (exchange* const x : exchanges_) {
    if (x->body && !x->done) x->body->drain(*x);
  }
}

void session::tick() {
  if (key_wait_.is_waiting()) {
    advance();
    read_more();
    if (!is_open()) return;
  }
  for (std::size_t i = 0; i < exchanges_.size(); ++i) {
    exchange& x = *exchanges_[i];
    if (now() >= x.deadline) x.expire();
    if (x.done || !(x.waits || (x.body && !x.has_written() && !x.body->has_written()))) continue;
    // This node gets no more records, so waiting readers must move to another one.
    const auto excluded =
        x.waits && x.route->needs != permission::observe ? x.excluded() : std::nullopt;
    if (excluded && x.status == 0) {
      x.fail(x.about(*excluded));
    } else if (excluded && x.body) {
      x.body->end_early(x, *excluded);
    }
    if (!is_open()) return;
    // A long response must end when its permission expires or is revoked.
    if (const auto refused = x.done ? std::nullopt : x.who.recheck()) {
      if (x.status != 0) return close();
      x.fail(*refused);
    }
  }
  if (has_output() && now() - write_progress_ > limits().write) return evict();
  check_read_deadline();
}

void session::check_read_deadline() {
  if (receiving_ != nullptr) {
    if (decoder_is_behind()) return;  // the delay is ours
    const std::size_t received = decoder_ ? decoder_->received_bytes() : body_.size();
    const auto earned = std::chrono::milliseconds(received * 1000 / limits().body_min_bytes_per_s);
    if (now() - phase_since_ > limits().body + earned) time_out("body");
  } else if (reading_ == reading::head && head_begun_) {
    if (!can_take_request()) return;  // the delay is ours, not the client's
    if (now() - phase_since_ > (overflow_ ? limits().overflow : limits().header)) time_out("head");
  } else if (exchanges_.empty() && !has_output()) {
    if (now() - idle_since_ > (overflow_ ? limits().overflow : limits().idle)) close();
  }
}

void session::time_out(std::string_view what) {
  home_.metrics.count_refused(refusal::timed_out);
  problem late = make_problem(408, "request-timeout",
                              fmt::format("the request {} did not arrive in time", what))
                     .closing();
  if (receiving_ != nullptr) {
    refuse_body(std::move(late));
  } else {
    refuse(std::move(late));
  }
}

}  // namespace cairn::net
