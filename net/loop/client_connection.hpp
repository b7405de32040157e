#pragma once
// A client's connection, plain or with TLS. It does the handshake, moves bytes without blocking,
// and closes without losing output. A protocol derives from it and gives the bytes a meaning.
//
// Owner: its event loop's thread. It lives as long as the loop's lists or a socket operation refer
// to it, and at least until the end of the round in which it closes.

#include "net/auth/gatekeeper.hpp"
#include "net/backend.hpp"
#include "net/loop/client_table.hpp"
#include "net/service/client_limit.hpp"
#include "net/tls/tls_stream.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <boost/smart_ptr/intrusive_ref_counter.hpp>
#include <list>

namespace cairn::net {

class event_loop;

/// A concrete executor for sockets and timers. The default, any_io_executor, adds an indirect call
/// to every operation.
using loop_executor = boost::asio::io_context::executor_type;

class client_connection
    : public boost::intrusive_ref_counter<client_connection, boost::thread_unsafe_counter> {
public:
  virtual ~client_connection() = default;
  client_connection(const client_connection&) = delete;
  client_connection& operator=(const client_connection&) = delete;

  /// Schedules one call of pump() for the end of this round.
  void wake();
  /// Closes at once, and drops pending responses. Idempotent.
  void close();
  [[nodiscard]] bool closed() const { return phase_ == phase::closed; }
  /// The client's IP address; empty if the connection was lost before anybody asked.
  [[nodiscard]] const std::string& address();
  /// Address and certificate. Valid as long as the connection.
  [[nodiscard]] presented_identity identity(const char* door) const;
  /// Counts the connection towards the share of `who`, instead of the subject of an earlier
  /// request. overloaded: that share is used up. With authentication on, a connection that counts
  /// for nobody is a *stranger*, and a new one replaces it when the node has no other place.
  [[nodiscard]] std::optional<failure> claim_for(const caller& who);
  [[nodiscard]] bool is_stranger() const { return stranger_place_.has_value(); }
  /// Counts a request for the list of clients. `door`: a literal, the same in each call.
  void count_request(const char* door, const caller& who);
  /// The queue in which the writes of `who` on this connection wait for their turn.
  [[nodiscard]] queue_key queue_of(const caller& who) const {
    return who.id() == k_no_subject ? own_queue_ : who.id();
  }

protected:
  /// `http2`: the TLS handshake agrees to "h2".
  client_connection(event_loop& home, std::chrono::milliseconds handshake_timeout, bool http2);

  // The loop calls these four only while is_open().
  virtual void on_open() = 0;
  /// Does a fair share of the work that is due, and writes. Calls wake() if more is left.
  virtual void pump() = 0;
  /// Enforces timeouts. Called a few times a second.
  virtual void tick() = 0;
  /// The node is stopping: ends after the requests in flight.
  virtual void drain() = 0;

  /// Releases all requests. Called once, while the socket is still open.
  virtual void on_close() = 0;
  /// `why` is empty after a timeout. write() is without TLS here.
  virtual void on_handshake_failed(std::string_view /*why*/) {}
  /// The result of receive(): bytes, `closed` or `failed`.
  virtual void on_received(tls_step /*step*/) {}
  /// False: a node that stops need not wait for this connection.
  [[nodiscard]] virtual bool delays_stop() const { return true; }

  /// Between the handshake and linger() or close().
  [[nodiscard]] bool is_open() const { return phase_ == phase::open; }
  /// These never block. Pass a state other than `done` to await().
  [[nodiscard]] tls_step read(std::span<char> into);
  [[nodiscard]] tls_step write(std::string_view bytes);
  /// Calls wake() when the socket is ready for `wanted`. Any other state closes the connection.
  void await(tls_state wanted);
  /// Reads as soon as there is input, and calls on_received() later. It saves a system call over
  /// await() and read(), but `into` must stay untouched meanwhile. @pre !awaits_read()
  void receive(std::span<char> into);
  [[nodiscard]] bool awaits_read() const { return awaits_read_; }
  [[nodiscard]] bool awaits_write() const { return awaits_write_; }
  /// True if read() may return something although the socket is not readable.
  [[nodiscard]] bool has_buffered_input() const { return tls_ && tls_->has_input(); }

  /// Counts input that nobody wants. Closes the connection beyond `linger_bytes`.
  void discard(std::size_t bytes);
  /// Tells a TLS client that the output is complete.
  void end_output();
  /// Ends the output, and discards input until the client closes or `linger` has passed. Closing
  /// with unread input would reset the connection, and the client might lose the last response.
  void linger();
  /// Tells an HTTP client that this is the port for `protocol_name`, and lingers.
  void refuse_http(std::string_view protocol_name);
  /// Without a limit, the kernel buffers megabytes for each client that does not read.
  void limit_kernel_buffer(std::size_t unsent_bytes);

  event_loop& loop_;

private:
  friend class event_loop;
  using socket = boost::asio::basic_stream_socket<boost::asio::ip::tcp, loop_executor>;
  /// Only moves forward.
  enum class phase : std::uint8_t { handshake, open, lingering, closed };

  void start(int descriptor);
  void continue_handshake();
  void check_deadlines();
  void on_ready();
  void count_received(std::size_t bytes);
  void leave_client_table();
  void receive_tls(std::span<char> into, tls_state wanted);
  void finish_receive(tls_step step);

  socket socket_;
  std::unique_ptr<tls_stream> tls_;
  std::string address_;
  std::string certificate_name_;  // empty: no certificate
  std::int64_t certificate_expires_s_ = 0;
  const std::chrono::milliseconds handshake_timeout_;
  steady_time close_at_;  // ends the handshake, or lingering
  std::uint64_t discarded_bytes_ = 0;
  std::size_t place_ = 0;  // in the loop's list
  std::size_t protocol_number_ = 0;
  std::optional<std::list<client_connection*>::iterator> stranger_place_;
  client_limit::claim claim_;
  client_table::counts* counted_in_ = nullptr;  // null before the first request, and once closed
  std::uint64_t uncounted_bytes_ = 0;
  subject_id counted_as_ = k_no_subject;
  const queue_key own_queue_;
  phase phase_ = phase::handshake;
  const bool http2_;
  bool is_due_ = false;
  bool awaits_read_ = false;
  bool awaits_write_ = false;
};

using connection_ptr = boost::intrusive_ptr<client_connection>;

}  // namespace cairn::net
