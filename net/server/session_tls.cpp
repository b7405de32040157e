// session: HTTPS.
#include "net/server/session.hpp"
#include "storage/base/log_line.hpp"

#include <boost/asio/post.hpp>

namespace cairn::net {

namespace {

loop_socket::wait_type wait_of(tls_state state) {
  return state == tls_state::wants_write ? loop_socket::wait_write : loop_socket::wait_read;
}

std::string use_https_response() {
  const std::string body = to_json(make_problem(400, "https-required", "this port uses HTTPS"),
                                   write_outcome::not_a_write);
  return fmt::format(
      "HTTP/1.1 400 Bad Request\r\nContent-Type: application/problem+json\r\n"
      "Content-Length: {}\r\nConnection: close\r\n\r\n{}",
      body.size(), body);
}

}  // namespace

void session::await_handshake(tls_state wanted) {
  socket_.async_wait(wait_of(wanted), [self = boost::intrusive_ptr<session>(this)](
                                          const boost::system::error_code&) {
    if (!self->closed_) self->home_.queue_handshake(*self);
  });
}

void session::continue_handshake() {
  if (closed_) return;
  if (!tls_) {  // created late, so that a silent connection costs little
    const tls_credentials& own = *home_.shared().config.tls;
    tls_ =
        std::make_unique<tls_stream>(*own.current(), socket_.native_handle(), own.config().clients);
  }
  const tls_state state = tls_->handshake();
  if (state == tls_state::closed) return abort();
  if (state == tls_state::failed) {
    home_.metrics().count_refused(refusal::handshake);
    log_info(log_component::gateway)
        .sparsely()
        .field("client", client_address())
        .say("a TLS handshake failed: {}", tls_->failure());
    if (boost::system::error_code ignored; tls_->failure() == tls_stream::k_plain_http) {
      socket_.write_some(boost::asio::buffer(use_https_response()), ignored);
    }
    // Lingers, so that the client can read the alert.
    tls_.reset();
    handshaking_ = false;
    return end_gracefully();
  }
  if (state != tls_state::done) return await_handshake(state);
  handshaking_ = false;
  if (auto certificate = tls_->peer()) {
    client_.certificate_name = std::move(certificate->subject);
    client_.certificate_expires_s = certificate->expires_s;
  }
  read_more();
}

void session::read_tls(char* to, std::size_t size, tls_state wanted) {
  auto read = [self = boost::intrusive_ptr<session>(this), to,
               size](boost::system::error_code ec = {}) {
    if (ec || self->closed_) return self->on_read(ec, 0);
    const tls_step step = self->tls_->read(to, size);
    if (step.state == tls_state::closed) ec = boost::asio::error::eof;
    if (step.state == tls_state::failed) ec = boost::asio::error::connection_reset;
    if (ec || step.bytes > 0) return self->on_read(ec, step.bytes);
    self->read_tls(to, size, step.state);
  };
  if (wanted == tls_state::done && tls_->has_input()) {
    boost::asio::post(home_.io(), std::move(read));
  } else {
    socket_.async_wait(wait_of(wanted), std::move(read));
  }
}

std::size_t session::send_output(boost::system::error_code& ec) {
  const auto bytes = std::string_view(output_).substr(written_);
  if (!tls_) return socket_.write_some(boost::asio::buffer(bytes.data(), bytes.size()), ec);
  const tls_step step = tls_->write(bytes);
  if (step.state != tls_state::done && step.state != tls_state::wants_write) {
    ec = boost::asio::error::connection_reset;
  }
  return step.bytes;
}

}  // namespace cairn::net
