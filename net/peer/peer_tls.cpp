#include "net/peer/peer_tls.hpp"

#include "net/tls/tls_stream.hpp"

#include <array>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sys/socket.h>

namespace cairn::net {

namespace {

constexpr int k_relay_bytes = 64 * 1024;  // per direction and turn

bool has_ended(tls_state state) {
  return state == tls_state::closed || state == tls_state::failed;
}

/// Calls `next` from the event loop, once `socket` is ready for what `state` wants, if anything.
template <class Socket>
void continue_after(Socket& socket, tls_state state, std::function<void()> next) {
  if (state != tls_state::wants_read && state != tls_state::wants_write) {
    return boost::asio::post(socket.get_executor(), std::move(next));
  }
  socket.async_wait(state == tls_state::wants_read ? Socket::wait_read : Socket::wait_write,
                    [next = std::move(next)](const boost::system::error_code&) { next(); });
}

/// Each direction reads again only when it has written everything, so backpressure passes through.
class tls_relay : public std::enable_shared_from_this<tls_relay> {
public:
  tls_relay(boost::asio::io_context& io, std::unique_ptr<tls_stream> tls)
      : tls_(std::move(tls)), outer_(io), inner_(io) {}

  /// Takes both descriptors. Any thread.
  void start(int outer, int inner) {
    boost::system::error_code ec;
    for (const auto& [to, descriptor] : {std::pair{&outer_, outer}, {&inner_, inner}}) {
      if (!ec) to->assign(descriptor, ec);
      if (ec) ::close(descriptor);
    }
    if (ec) return;
    continue_after(outer_, tls_state::done, [self = shared_from_this()] {
      self->inwards();
      self->outwards();
    });
  }

private:
  using descriptor_type = boost::asio::posix::stream_descriptor;

  void inwards() {
    if (!outer_.is_open()) return;
    if (to_inner_.empty()) {
      std::size_t filled = 0;
      tls_step step;
      do {
        step = tls_->read(in_.data() + filled, in_.size() - filled);
        filled += step.bytes;
      } while (step.bytes > 0 && filled < in_.size() && tls_->has_input());
      to_inner_ = {in_.data(), filled};
      const bool drained = step.state == tls_state::done && !tls_->has_input();
      after_read_ = drained ? tls_state::wants_read : step.state;
    }
    if (!to_inner_.empty()) {
      const auto count = ::write(inner_.native_handle(), to_inner_.data(), to_inner_.size());
      if (count < 0 && errno != EAGAIN) return end();
      if (count > 0) to_inner_.remove_prefix(static_cast<std::size_t>(count));
    }
    if (!to_inner_.empty()) return then(inner_, tls_state::wants_write, &tls_relay::inwards);
    then(outer_, after_read_, &tls_relay::inwards);
  }

  void outwards() {
    if (!outer_.is_open()) return;
    if (to_outer_.empty()) {
      const auto count = ::read(inner_.native_handle(), out_.data(), out_.size());
      if (count == 0 || (count < 0 && errno != EAGAIN)) return end();
      if (count > 0) to_outer_ = {out_.data(), static_cast<std::size_t>(count)};
    }
    const tls_step step = tls_->write(to_outer_);
    to_outer_.remove_prefix(step.bytes);
    if (!to_outer_.empty()) return then(outer_, step.state, &tls_relay::outwards);
    then(inner_, tls_state::wants_read, &tls_relay::outwards);
  }

  void then(descriptor_type& side, tls_state state, void (tls_relay::*next)()) {
    if (has_ended(state)) return end();
    continue_after(side, state, [self = shared_from_this(), next] { (*self.*next)(); });
  }

  void end() {
    boost::system::error_code ignored;
    outer_.close(ignored);
    inner_.close(ignored);
  }

  std::unique_ptr<tls_stream> tls_;
  descriptor_type outer_;
  descriptor_type inner_;
  tls_state after_read_ = tls_state::done;
  std::string_view to_inner_;  // of in_
  std::string_view to_outer_;  // of out_
  std::array<char, k_relay_bytes> in_{};
  std::array<char, k_relay_bytes> out_{};
};

/// Callbacks keep the stream's owner alive, and so the stream.
class encrypted_stream : public peer_stream {
public:
  encrypted_stream(peer_socket socket, std::unique_ptr<tls_stream> tls,
                   boost::asio::io_context& relays)
      : socket_(std::move(socket)), tls_(std::move(tls)), relays_(relays) {
    boost::system::error_code ec;
    socket_.non_blocking(true, ec);
    if (ec) socket_.close(ec);
  }

  void read(char* to, std::size_t size, std::function<void(bool)> done) override {
    transfer([=, this](std::size_t at) { return tls_->read(to + at, size - at); }, 0, size, done);
  }
  void write(std::string_view bytes, std::function<void(bool)> done) override {
    if (tls_failure() == tls_stream::k_plain_http) {  // only the answer to that is written
      (void)::send(socket_.native_handle(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
      return continue_after(socket_, tls_state::done, [done] { done(false); });
    }
    transfer([=, this](std::size_t at) { return tls_->write(bytes.substr(at)); }, 0, bytes.size(),
             done);
  }
  void watch(std::function<void()> readable) override {
    const bool now = !socket_.is_open() || tls_->has_input();
    continue_after(socket_, now ? tls_state::done : tls_state::wants_read, std::move(readable));
  }
  int release() override {
    boost::system::error_code ec;
    const int outer = socket_.release(ec);
    if (ec) return -1;
    std::array<int, 2> pair{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair.data()) != 0) {
      ::close(outer);
      return -1;
    }
    // The owner measures progress at its end of the socketpair, so keep the buffer behind it small.
    (void)::setsockopt(outer, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &k_relay_bytes, sizeof k_relay_bytes);
    std::make_shared<tls_relay>(relays_, std::move(tls_))->start(outer, pair[0]);
    return pair[1];
  }
  void close() override {
    boost::system::error_code ignored;
    socket_.close(ignored);
  }
  certificate_facts certificate() const override {
    return (tls_ ? tls_->peer() : std::nullopt).value_or(certificate_facts{});
  }
  bool has_begun_tls() const override { return tls_ && tls_->has_received(); }
  std::string tls_failure() const override { return tls_ ? tls_->failure() : ""; }

private:
  void transfer(const std::function<tls_step(std::size_t)>& move, std::size_t at, std::size_t size,
                const std::function<void(bool)>& done) {
    tls_step step{socket_.is_open() ? tls_state::done : tls_state::closed};
    if (step.state == tls_state::done && at < size) step = move(at);
    at += step.bytes;
    continue_after(socket_, step.state, [=, this] {
      if (has_ended(step.state) || at == size) return done(!has_ended(step.state));
      transfer(move, at, size, done);
    });
  }

  peer_socket socket_;
  std::unique_ptr<tls_stream> tls_;  // null once released
  boost::asio::io_context& relays_;
};

}  // namespace

peer_tls::peer_tls(std::shared_ptr<const tls_credentials> credentials)
    : credentials_(std::move(credentials)),
      thread_([this, stay = boost::asio::make_work_guard(relays_)] { relays_.run(); }) {
  pthread_setname_np(thread_.native_handle(), "cairn-peer-tls");
}

peer_tls::~peer_tls() {
  relays_.stop();
}

std::unique_ptr<peer_stream> peer_tls::wrap(peer_socket socket, bool dialled) {
  const auto own = credentials_->current();
  auto tls = std::make_unique<tls_stream>(*own, socket.native_handle(),
                                          dialled ? tls_side::connecting : tls_side::accepting);
  return std::make_unique<encrypted_stream>(std::move(socket), std::move(tls), relays_);
}

}  // namespace cairn::net
