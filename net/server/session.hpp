#pragma once
// A connection: reads requests, lets handlers answer them, writes the answers in order.
//
// Reading continues while responses are pending, up to `max_pipelined` of them. This allows
// pipelining and detects clients that leave. All output of one round of the event loop is sent in
// one write. Owner: its worker's thread. It lives as long as the worker's lists or a socket
// operation refer to it.

#include "net/http/request.hpp"
#include "net/http/request_parser.hpp"
#include "net/http/target.hpp"
#include "net/server/dispatch.hpp"
#include "net/server/exchange.hpp"
#include "net/server/worker.hpp"
#include "net/tls/tls_stream.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/smart_ptr/intrusive_ref_counter.hpp>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>

namespace cairn::net {

class session final : public boost::intrusive_ref_counter<session, boost::thread_unsafe_counter>,
                      private exchange_owner {
public:
  session(worker& home, bool overflow);
  ~session() override;

  /// Takes over a connected socket.
  void start(int descriptor);
  /// Writes pending output. The worker calls it once per round for dirty sessions.
  void flush_output();
  /// Enforces the timeouts of the connection and its requests.
  void check_deadlines(steady_time now);
  /// Closes now if idle, otherwise after the responses in flight.
  void drain();
  /// Closes at once and drops pending responses.
  void abort();
  /// Continues the response that waits for the record cache. False: the connection has closed.
  bool on_cache_room();
  /// See worker::queue_handshake().
  void continue_handshake();

  /// True if it was not dirty before.
  [[nodiscard]] bool set_dirty() { return !std::exchange(dirty_, true); }
  [[nodiscard]] std::size_t place() const { return place_; }
  void set_place(std::size_t place) { place_ = place; }

private:
  /// What the next bytes are.
  enum class reading : std::uint8_t {
    head,
    sized_body,
    chunked_body,
    nothing,  ///< accepts no more requests; discards input
  };
  // session_read.cpp: bytes to requests
  void read_more();
  [[nodiscard]] boost::asio::mutable_buffer room_for_input();
  void on_read(const boost::system::error_code& ec, std::size_t count);
  void on_end_of_input();
  void advance();
  [[nodiscard]] bool advance_head();
  [[nodiscard]] bool advance_body();
  [[nodiscard]] bool take_sized(std::string_view bytes);
  [[nodiscard]] bool advance_chunks();
  void take_head(std::size_t head_bytes);
  [[nodiscard]] std::optional<problem> check(exchange& x);
  void begin_body(exchange& x, std::size_t head_bytes);
  void run_in_place(exchange& x, std::size_t head_bytes, std::size_t body_bytes);
  void finish_body();
  void end_request();
  [[nodiscard]] bool hold_bytes(exchange& x, std::size_t bytes);
  void release_held(exchange& x);
  void refuse(problem what);
  void refuse_request(exchange& x, problem what, std::size_t head_bytes);
  void refuse_body(problem what);
  void stop_reading();

  // session_write.cpp: answers to bytes
  void on_output(exchange& x) override;
  void on_broken(exchange& x) override;
  void on_cache_wanted() override;
  void write_answers();
  void account_output();
  void limit_kernel_buffer(std::size_t unsent_bytes);
  void drop_slow_reader();
  void collect_output();
  void finish_front();
  void write_some();
  void on_writable(const boost::system::error_code& ec);
  void end_gracefully();
  [[nodiscard]] bool has_output() const { return written_ < output_.size(); }

  // session_tls.cpp
  void await_handshake(tls_state wanted);
  void read_tls(char* to, std::size_t size, tls_state wanted = tls_state::done);
  std::size_t send_output(boost::system::error_code& ec);

  // session.cpp
  [[nodiscard]] exchange& new_exchange();
  [[nodiscard]] bool can_take_request() const;
  void check_read_deadline(steady_time now);
  void time_out(std::string_view what);
  [[nodiscard]] std::string client_address() const;

  worker& home_;
  loop_socket socket_;
  std::unique_ptr<tls_stream> tls_;
  client_facts client_;
  std::size_t place_ = 0;
  const bool overflow_;
  bool handshaking_ = false;
  bool dirty_ = false;
  bool closed_ = false;
  bool broken_ = false;
  bool waits_for_cache_ = false;
  bool read_pending_ = false;  // the kernel may write into a buffer, so do not touch them
  bool reads_body_ = false;    // into `body_`, else into `input_`
  bool write_pending_ = false;
  bool input_ended_ = false;         // the client has sent its last byte
  bool close_when_written_ = false;  // close after the current output
  bool lingering_ = false;

  // Input. While a body arrives, `held_head_` keeps the bytes that `head_` points into.
  boost::beast::flat_buffer input_;
  boost::beast::flat_buffer held_head_;
  reading reading_ = reading::head;
  request_parser parser_;
  request_head head_;
  request_target target_;
  exchange* receiving_ = nullptr;  // the request whose body is arriving
  boost::beast::flat_buffer body_;
  std::uint64_t discarded_bytes_ = 0;
  std::uint64_t in_flight_body_bytes_ = 0;
  steady_time idle_since_{};   // end of the last response
  steady_time phase_since_{};  // start of the head, the body or lingering
  bool head_begun_ = false;

  // Output.
  std::deque<exchange*> exchanges_;  // in the order of the requests
  std::string output_;
  std::size_t written_ = 0;
  unsent_output::account unsent_;
  steady_time write_progress_{};
};

}  // namespace cairn::net
