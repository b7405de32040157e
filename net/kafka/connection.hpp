// One Kafka client's connection: cuts its bytes into requests, and sends the responses in the order
// of the requests.
#pragma once

#include "net/kafka/exchange.hpp"
#include "net/kafka/frame_buffer.hpp"
#include "net/kafka/response.hpp"

#include <deque>

namespace cairn::net::kafka {

/// Invariant: several requests are open only if all are Produce requests. No request starts while
/// output is waiting, so a client that does not read holds little. Owner: one event loop.
class connection final : public session, unsent_output::holder {
public:
  static constexpr std::size_t k_request_bytes_max = 32 * k_mib_bytes;
  static constexpr std::size_t k_produce_bytes_max = 100 * k_mib_bytes;  ///< Kafka's default
  /// Before the client is known: enough for a token.
  static constexpr std::size_t k_stranger_request_bytes_max = 64 * k_kib_bytes;
  static constexpr std::size_t k_open_max = 256;  ///< Produce requests
  static constexpr std::chrono::minutes k_idle_time{10};

  explicit connection(port_context& home);

  void end(std::string_view why) override;
  void count_output() override { update_unsent(false); }

private:
  void on_open() override { wake(); }
  void pump() override;
  void tick() override;
  void drain() override;
  void on_close() override;
  void on_handshake_failed(std::string_view why) override {
    if (why == tls_stream::k_plain_http) refuse_http("Kafka");
  }
  void evict() override;
  [[nodiscard]] bool delays_stop() const override { return is_open(); }

  void take_input();
  [[nodiscard]] bool resize_input(std::size_t capacity);
  [[nodiscard]] bool has_acceptable_size();
  /// If only room is missing, the connection is woken when there is some.
  [[nodiscard]] bool may_start(std::string_view frame);
  void take_request(std::string_view frame);
  void start_request(std::string_view frame);
  /// Takes the header from the front of `frame`. Null: it has ended the connection.
  [[nodiscard]] std::unique_ptr<exchange> take_header(std::string_view& frame);
  [[nodiscard]] bool authenticate(exchange& x);
  void finish_requests();
  /// False: more of the response is to come.
  [[nodiscard]] bool respond(exchange& x);
  void update_unsent(bool moved);
  void transmit();

  client_service& service_;
  frame_buffer in_;
  client_limit::claim in_claim_;
  client_limit::claim failures_claim_;  // for `producers`
  bool is_known_;                       // it may send any request
  std::deque<std::unique_ptr<exchange>> open_;
  std::string out_;
  std::size_t sent_ = 0;              // of out_
  std::optional<response> response_;  // to the first of open_
  steady_time opened_at_;
  steady_time frame_at_;    // since when it waits for the rest of the first frame
  steady_time busy_at_;     // when it last had a request
  steady_time written_at_;  // when out_ was last empty or shrank
  bool input_ended_ = false;
  bool ending_ = false;
};

}  // namespace cairn::net::kafka
