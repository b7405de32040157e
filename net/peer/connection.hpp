#pragma once
// A connection to another node during the exchange of hellos.

#include "net/peer/hello.hpp"
#include "net/tls/certificate.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <string>

namespace cairn::net {

/// The transport of a connection: plain TCP, or TLS (peer_tls.hpp).
class peer_stream {
public:
  virtual ~peer_stream() = default;
  /// Reads exactly `size` bytes to `to`, which must stay valid until `done` is called.
  virtual void read(char* to, std::size_t size, std::function<void(bool ok)> done) = 0;
  /// Writes `bytes`, which must stay valid until `done` is called.
  virtual void write(std::string_view bytes, std::function<void(bool ok)> done) = 0;
  /// Calls `readable` when data arrives or the peer closes.
  virtual void watch(std::function<void()> readable) = 0;
  /// Returns a connected, non-blocking descriptor, owned by the caller; -1: none. Cancels pending
  /// operations; their callbacks may still be called with false.
  [[nodiscard]] virtual int release() = 0;
  virtual void close() = 0;
  /// The peer's verified certificate, once something has been read. Empty without TLS.
  [[nodiscard]] virtual certificate_facts certificate() const { return {}; }
  /// True if the peer has sent a part of a TLS handshake.
  [[nodiscard]] virtual bool has_begun_tls() const { return false; }
  /// Why TLS has failed, or empty.
  [[nodiscard]] virtual std::string tls_failure() const { return {}; }
};

using peer_socket = boost::asio::ip::tcp::socket;

/// Plain TCP without encryption or authentication.
[[nodiscard]] std::unique_ptr<peer_stream> make_plain_stream(peer_socket socket);

/// Sets TCP_NODELAY, keep-alive, and a timeout for unacknowledged data of `silence`.
void set_peer_socket_options(peer_socket& socket, std::chrono::milliseconds silence);

struct peer_frame {
  peer_frame_header header;
  std::string body;
};

/// Used on the endpoint's thread. No callbacks after close(), release() or the deadline.
class peer_connection : public std::enable_shared_from_this<peer_connection> {
public:
  using frame_handler = std::function<void(result<peer_frame>)>;

  /// `remote`: address of the peer, "host:port", for log lines.
  peer_connection(boost::asio::io_context& io, std::unique_ptr<peer_stream> stream,
                  std::string remote)
      : stream_(std::move(stream)), timer_(io), remote_(std::move(remote)) {}

  /// Closes the connection after `span` and calls `expired`, unless closed or released before.
  void set_deadline(std::chrono::milliseconds span, std::function<void()> expired);
  /// Reads one frame. invalid_argument: malformed; unavailable: closed by the peer.
  void receive(frame_handler done);
  void send(std::string frame, std::function<void(bool ok)> done);
  /// Sends `frame` and closes. No more callbacks.
  void send_and_close(std::string frame);
  /// Calls `closed` when the peer closes or sends data out of turn.
  void watch(std::function<void()> closed);
  [[nodiscard]] int release();
  void close();

  [[nodiscard]] const std::string& remote() const { return remote_; }
  [[nodiscard]] const peer_stream& stream() const { return *stream_; }
  /// What receive() has found in place of a frame's header, after it has failed.
  [[nodiscard]] std::string_view unexpected() const { return heard_ ? std::string_view() : in_; }
  /// True if a frame has been received.
  [[nodiscard]] bool heard() const { return heard_; }

private:
  void read_body(peer_frame_header header, frame_handler done);

  std::unique_ptr<peer_stream> stream_;
  boost::asio::steady_timer timer_;
  std::string remote_;
  std::string in_;
  std::string out_;
  bool over_ = false;
  bool heard_ = false;
};

}  // namespace cairn::net
