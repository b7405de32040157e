#pragma once
// A connection: reads requests, lets handlers answer them, writes the answers in order.
//
// Reading continues while responses are pending, up to `max_pipelined` of them. This allows
// pipelining and detects clients that leave. All output of one round of the event loop is sent in
// one write. Owner: its event loop.

#include "net/http/body_decoder.hpp"
#include "net/http/dispatch.hpp"
#include "net/http/exchange.hpp"
#include "net/http/request.hpp"
#include "net/http/request_parser.hpp"
#include "net/http/target.hpp"
#include "net/http/worker.hpp"

#include <boost/beast/core/flat_buffer.hpp>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

namespace cairn::net {

class session final : public client_connection,
                      private exchange_owner,
                      private unsent_output::holder {
public:
  /// `overflow`: it exceeds max_connections, so only probes and metrics are answered.
  session(event_loop& loop, worker& home, bool overflow);
  ~session() override;

  /// Continues the response that waits for the record cache. False: the connection has closed.
  bool on_cache_room();

private:
  /// What the next bytes are.
  enum class reading : std::uint8_t {
    head,
    sized_body,   ///< read directly into `body_`
    body_pieces,  ///< chunked or compressed
    nothing,      ///< accepts no more requests; discards input
  };
  // session_read.cpp: bytes to requests
  void read_more();
  [[nodiscard]] boost::asio::mutable_buffer room_for_input();
  void on_received(tls_step step) override;
  void on_end_of_input();
  void advance();
  [[nodiscard]] bool advance_head();
  [[nodiscard]] bool advance_body();
  [[nodiscard]] bool take_sized(std::string_view bytes);
  [[nodiscard]] bool advance_pieces();
  [[nodiscard]] bool advance_decoder();
  [[nodiscard]] bool decoder_is_behind() const { return decoder_ && decoder_->is_behind(); }
  void take_head(std::size_t head_bytes);
  [[nodiscard]] std::optional<problem> check(exchange& x);
  [[nodiscard]] std::optional<problem> check_body(const exchange& x) const;
  [[nodiscard]] std::uint64_t sent_bytes_max(const exchange& x) const;
  void begin_body(exchange& x, std::size_t head_bytes);
  void run_in_place(exchange& x, std::size_t head_bytes, std::size_t body_bytes);
  void finish_body();
  void end_request();
  [[nodiscard]] bool hold_bytes(exchange& x, std::size_t total_bytes);
  void release_held(exchange& x);
  void refuse(problem what);
  void refuse_request(exchange& x, problem what, std::size_t head_bytes);
  void refuse_body(problem what);
  void stop_reading();

  // session_write.cpp: answers to bytes
  void on_output(exchange& x) override;
  void on_broken(exchange& x) override;
  void on_cache_wanted() override;
  [[nodiscard]] bool is_latest(const exchange& x) const override {
    return !exchanges_.empty() && exchanges_.back() == &x;
  }
  void pump() override;
  void write_answers();
  void account_output();
  void evict() override;
  void collect_output();
  void finish_front();
  void write_some();
  void end_gracefully();
  [[nodiscard]] bool has_output() const { return written_ < output_.size(); }

  // session.cpp
  void on_open() override { read_more(); }
  void on_handshake_failed(std::string_view why) override;
  void tick() override;
  void drain() override;
  void on_close() override;
  [[nodiscard]] exchange& new_exchange();
  [[nodiscard]] bool can_take_request() const;
  void check_read_deadline();
  void time_out(std::string_view what);
  [[nodiscard]] const gateway_limits& limits() const { return loop_.config().limits; }
  [[nodiscard]] steady_time now() const { return loop_.service().now; }

  worker& home_;
  const bool overflow_;
  bool broken_ = false;
  bool waits_for_cache_ = false;
  bool reads_body_ = false;          // the pending read goes into `body_`, else into `input_`
  bool input_ended_ = false;         // the client has sent its last byte
  bool close_when_written_ = false;  // close after the current output

  // Input. While a body arrives, `held_head_` keeps the bytes that `head_` points into.
  boost::beast::flat_buffer input_;
  boost::beast::flat_buffer held_head_;
  reading reading_ = reading::head;
  request_parser parser_;
  key_wait key_wait_;  // while it waits, the head stays in `input_` and nothing is read
  request_head head_;
  request_target target_;
  exchange* receiving_ = nullptr;  // the request whose body is arriving
  boost::beast::flat_buffer body_;
  std::unique_ptr<body_decoder> decoder_;  // holds a compressed body, instead of `body_`
  std::uint64_t in_flight_body_bytes_ = 0;
  queue_key queue_ = k_shared_queue;  // of all requests in flight
  steady_time idle_since_{};          // end of the last response
  steady_time phase_since_{};         // start of the head or the body
  bool head_begun_ = false;

  // Output.
  std::deque<exchange*> exchanges_;  // in the order of the requests
  std::string output_;
  std::size_t written_ = 0;
  steady_time write_progress_{};
};

}  // namespace cairn::net
