#pragma once
// One client's connection: socket, TLS, HTTP/2 (nghttp2) and its calls.
//
// nghttp2's callbacks only pass bytes and create or destroy calls. Methods run in pump(), outside
// the callbacks, so a call is never destroyed while it runs.

#include "net/grpc/call.hpp"
#include "net/tls/tls_stream.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <map>

struct nghttp2_session;

namespace cairn::net::rpc {

/// Owner: one event loop, through a shared_ptr.
class connection final : public call_owner, public std::enable_shared_from_this<connection> {
public:
  using queue = std::vector<std::shared_ptr<connection>>;

  /// The connection adds itself to `due` when it needs pump(), and when it has closed.
  connection(boost::asio::ip::tcp::socket socket, call_context& context, queue& due);
  ~connection() override;

  /// Reads, runs the calls that can continue and writes; each only once, to be fair to others.
  void pump();
  /// Checks the deadlines.
  void tick();
  /// Sends GOAWAY, and closes after the last call.
  void drain();
  void close();
  [[nodiscard]] bool closed() const { return !socket_.is_open(); }
  /// False once everything has been sent and only the client has yet to close.
  [[nodiscard]] bool serves() const { return !closed() && !lingering_; }

  [[nodiscard]] bool shakes_hands() const { return shaking_hands_ && !closed(); }

  void wake() override;
  [[nodiscard]] presented_identity identity() const override;
  [[nodiscard]] std::size_t window_bytes(std::int32_t id) const override;
  void reset(std::int32_t id) override;

private:
  struct callbacks;
  struct open_call {
    open_call(connection& owner, std::int32_t id) : it(owner, owner.context_, id) {}
    call it;
    bool responding = false;
  };

  [[nodiscard]] call* find(std::int32_t id);
  [[nodiscard]] bool handshake();
  void receive();
  void respond(std::int32_t id, open_call& open);
  void transmit();
  void await(tls_state state);
  void strike(bool ping);
  void linger();

  boost::asio::ip::tcp::socket socket_;
  call_context& context_;
  queue& due_;
  std::string address_;
  std::optional<tls_stream> tls_;
  std::optional<certificate_facts> certificate_;
  nghttp2_session* session_ = nullptr;
  std::map<std::int32_t, open_call> calls_;
  std::string out_;
  steady_time close_at_;        // for the handshake, for a call's headers, and for lingering
  steady_time busy_at_;         // when it last had a call
  steady_time written_at_;      // when `out_` was last empty or shrank
  std::size_t strikes_ = 0;     // control and invalid frames since the last response
  steady_time stranger_since_;  // max() once a call is authenticated, or without authentication
  bool is_due_ = false;
  bool shaking_hands_ = false;
  bool awaits_read_ = false;
  bool awaits_write_ = false;
  bool broken_ = false;  // send GOAWAY, then close
  bool lingering_ = false;
};

}  // namespace cairn::net::rpc
