#include "net/loop/client_connection.hpp"

#include "net/loop/event_loop.hpp"
#include "net/text/wrong_port.hpp"
#include "storage/base/log_line.hpp"

#include <array>
#include <boost/asio/post.hpp>
#include <netinet/tcp.h>
#include <random>
#include <sys/socket.h>

namespace cairn::net {

namespace {

using boost::system::error_code;

/// How long after its deadline a handshake may still wait for the node to read its bytes.
constexpr std::chrono::seconds k_handshake_backlog_max{30};

/// Converts the result of send() or recv().
tls_step step_of(ssize_t returned, tls_state if_blocked) {
  if (returned > 0) return {tls_state::done, static_cast<std::size_t>(returned)};
  if (returned == 0) return {tls_state::closed};
  return {errno == EAGAIN || errno == EINTR ? if_blocked : tls_state::failed};
}

auto wait_of(tls_state state) {
  using base = boost::asio::socket_base;
  return state == tls_state::wants_write ? base::wait_write : base::wait_read;
}

}  // namespace

// Random, so that the keys of different nodes differ. If two were equal, they would share a turn.
static queue_key new_queue_key() {
  static std::atomic<queue_key> last = std::uint64_t{std::random_device()()} << 32U;
  return last.fetch_add(1, std::memory_order_relaxed) + 1;
}

client_connection::client_connection(event_loop& home, std::chrono::milliseconds handshake_timeout,
                                     bool http2)
    : loop_(home),
      socket_(home.io()),
      handshake_timeout_(handshake_timeout),
      close_at_(home.service().now + handshake_timeout),
      own_queue_(new_queue_key()),
      http2_(http2) {}

void client_connection::start(int descriptor) {
  error_code failed;
  socket_.assign(boost::asio::ip::tcp::v6(), descriptor, failed);  // only open() uses the family
  if (failed) ::close(descriptor);
  if (!failed) socket_.non_blocking(true, failed);
  if (!failed) socket_.set_option(boost::asio::ip::tcp::no_delay(true), failed);
  if (failed) return close();
  limit_kernel_buffer(2 * loop_.config().limits.output_chunk_bytes);
  if (loop_.config().keeper) static_cast<void>(address());  // for identity()
  if (loop_.config().tls) return await(tls_state::wants_read);
  phase_ = phase::open;
  on_open();
}

void client_connection::continue_handshake() {
  if (closed()) return;
  if (!tls_) {  // created late, so that a silent connection costs little
    const tls_credentials& own = *loop_.config().tls;
    tls_ =
        std::make_unique<tls_stream>(*own.current(), socket_.native_handle(), own.config().clients);
    if (http2_) tls_->offer_http2();
    // The hello may have waited behind many others, and the client needs time for its next step.
    close_at_ = loop_.service().now + handshake_timeout_;
  }
  const tls_state state = tls_->handshake();
  if (state == tls_state::failed) {
    const std::string why = std::exchange(tls_, nullptr)->failure();
    log_info(log_component::gateway)
        .sparsely()
        .field("client", address())
        .say("a TLS handshake failed: {}", why);
    on_handshake_failed(why);
    return linger();  // so that the client can read the alert
  }
  if (state != tls_state::done) return await(state);
  if (auto certificate = tls_->peer()) {
    certificate_name_ = std::move(certificate->subject);
    certificate_expires_s_ = certificate->expires_s;
  }
  phase_ = phase::open;
  on_open();
}

void client_connection::check_deadlines() {
  if (is_open()) return tick();
  if (loop_.service().now <= close_at_) return;
  if (phase_ == phase::handshake) {
    // Unread bytes show that the node is late, not the client.
    error_code lost;
    if (socket_.available(lost) > 0 && loop_.service().now <= close_at_ + k_handshake_backlog_max)
      return;
    on_handshake_failed({});
  }
  close();
}

const std::string& client_connection::address() {
  if (!address_.empty()) return address_;
  error_code lost;
  const auto client = socket_.remote_endpoint(lost);
  if (!lost) address_ = client.address().to_string();
  return address_;
}

presented_identity client_connection::identity(const char* door) const {
  return {.door = door,
          .address = address_,
          .certificate_name = certificate_name_,
          .certificate_expires_s = certificate_expires_s_};
}

std::optional<failure> client_connection::claim_for(const caller& who) {
  if (who.id() == k_no_subject) return std::nullopt;
  auto refused = claim_.set(loop_.usage().subject_connections, who.id());
  if (!refused) loop_.remove_stranger(*this);
  return refused;
}

void client_connection::count_request(const char* door, const caller& who) {
  if (closed()) return;
  if (counted_in_ == nullptr || who.id() != counted_as_) {
    leave_client_table();
    counted_as_ = who.id();
    counted_in_ = &loop_.clients_.connect({std::string(who.subject()), address(), door});
  }
  ++counted_in_->requests;
  counted_in_->received_bytes += std::exchange(uncounted_bytes_, 0);
}

void client_connection::leave_client_table() {
  if (counted_in_ != nullptr) --std::exchange(counted_in_, nullptr)->connections;
}

void client_connection::wake() {
  if (!std::exchange(is_due_, true)) loop_.due_.emplace_back(this);
}

tls_step client_connection::read(std::span<char> into) {
  const tls_step step = tls_ ? tls_->read(into.data(), into.size())
                             : step_of(::recv(socket_.native_handle(), into.data(), into.size(), 0),
                                       tls_state::wants_read);
  count_received(step.bytes);
  return step;
}

// What comes before the first request is checked counts with that request.
void client_connection::count_received(std::size_t bytes) {
  (counted_in_ != nullptr ? counted_in_->received_bytes : uncounted_bytes_) += bytes;
}

tls_step client_connection::write(std::string_view bytes) {
  if (tls_) return tls_->write(bytes);
  return step_of(::send(socket_.native_handle(), bytes.data(), bytes.size(), MSG_NOSIGNAL),
                 tls_state::wants_write);
}

void client_connection::await(tls_state wanted) {
  if (wanted != tls_state::wants_read && wanted != tls_state::wants_write) return close();
  bool& awaits = wanted == tls_state::wants_read ? awaits_read_ : awaits_write_;
  if (std::exchange(awaits, true)) return;
  socket_.async_wait(wait_of(wanted), [self = connection_ptr(this), &awaits](const error_code& ec) {
    awaits = false;
    if (ec) return self->close();
    self->on_ready();
  });
}

void client_connection::on_ready() {
  if (closed()) return;
  if (is_open()) return wake();
  if (phase_ == phase::handshake) return loop_.handshakes_.push_back(this);
  std::array<char, 16 * k_kib_bytes> unwanted;
  const tls_step step = read(unwanted);
  await(step.state == tls_state::done ? tls_state::wants_read : step.state);
  discard(step.bytes);
}

void client_connection::receive(std::span<char> into) {
  CAIRN_CHECK(!awaits_read_, "two reads of one connection are pending");
  awaits_read_ = true;
  if (tls_) return receive_tls(into, tls_state::done);
  socket_.async_read_some(
      boost::asio::buffer(into.data(), into.size()),
      [self = connection_ptr(this)](const error_code& ec, std::size_t count) {
        self->count_received(count);
        if (!ec) return self->finish_receive({tls_state::done, count});
        self->finish_receive(
            {ec == boost::asio::error::eof ? tls_state::closed : tls_state::failed});
      });
}

void client_connection::receive_tls(std::span<char> into, tls_state wanted) {
  auto ready = [self = connection_ptr(this), into](const error_code& ec = {}) {
    const tls_step step = ec || !self->is_open() ? tls_step{tls_state::failed} : self->read(into);
    if (step.bytes > 0 || step.state == tls_state::closed || step.state == tls_state::failed)
      return self->finish_receive(step);
    self->receive_tls(into, step.state);
  };
  if (wanted == tls_state::done && tls_->has_input()) {
    boost::asio::post(loop_.io(), std::move(ready));
  } else {
    socket_.async_wait(wait_of(wanted), std::move(ready));
  }
}

void client_connection::finish_receive(tls_step step) {
  awaits_read_ = false;
  loop_.begin_round();
  if (is_open()) return on_received(step);
  on_ready();
}

void client_connection::discard(std::size_t bytes) {
  discarded_bytes_ += bytes;
  if (discarded_bytes_ > loop_.config().limits.linger_bytes) close();
}

void client_connection::end_output() {
  if (tls_) tls_->end_output();
}

void client_connection::linger() {
  if (phase_ >= phase::lingering) return;
  phase_ = phase::lingering;
  if (is_stranger() || claim_.amount() > 0) loop_.add_stranger(*this, true);
  claim_.release();
  close_at_ = loop_.service().now + loop_.config().limits.linger;
  end_output();
  tls_.reset();
  if (::shutdown(socket_.native_handle(), SHUT_WR) != 0) return close();
  await(tls_state::wants_read);
}

void client_connection::refuse_http(std::string_view protocol_name) {
  log_info(log_component::gateway)
      .sparsely()
      .field("client", address())
      .say("the client speaks HTTP, but this is the {} port", protocol_name);
  const auto& url = loop_.config().http_url;
  static_cast<void>(write(wrong_port_answer(protocol_name, url ? url() : "")));
  linger();
}

void client_connection::limit_kernel_buffer(std::size_t unsent_bytes) {
  const int value = static_cast<int>(unsent_bytes);
  (void)::setsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &value, sizeof value);
}

void client_connection::close() {
  if (closed()) return;
  phase_ = phase::closed;
  wake();  // keeps it alive for our callers
  on_close();
  error_code ignored;
  socket_.close(ignored);
  loop_.forget(*this);
}

}  // namespace cairn::net
