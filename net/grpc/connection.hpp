#pragma once
// HTTP/2 (nghttp2) on one client's connection, and its calls.
//
// nghttp2's callbacks only pass bytes and create or destroy calls. Methods run in pump(), outside
// the callbacks, so a call is never destroyed while it runs.

#include "net/grpc/call.hpp"

#include <map>

struct nghttp2_session;

namespace cairn::net::rpc {

/// Owner: one event loop.
class connection final : public call_owner {
public:
  explicit connection(call_context& context);
  ~connection() override;

  [[nodiscard]] std::size_t window_bytes(std::int32_t id) const override;
  void reset(std::int32_t id) override;

private:
  struct callbacks;
  struct open_call {
    open_call(connection& owner, std::int32_t id) : it(owner, owner.context_, id) {}
    call it;
    bool responding = false;
  };

  void on_open() override { wake(); }
  /// Reads, runs the calls that can continue and writes; each only once, to be fair to others.
  void pump() override;
  void tick() override;
  /// Sends GOAWAY, and closes after the last call.
  void drain() override;
  void on_close() override;
  void on_handshake_failed(std::string_view why) override {
    if (why == tls_stream::k_plain_http) refuse_http("gRPC");
  }
  /// An idle gRPC client may take long to notice that the connection has ended.
  [[nodiscard]] bool delays_stop() const override { return is_open(); }

  [[nodiscard]] call* find(std::int32_t id);
  void take_input();
  void respond(std::int32_t id, open_call& open);
  void transmit();
  void strike(bool ping);

  call_context& context_;
  const client_service& service_;
  nghttp2_session* session_ = nullptr;
  std::map<std::int32_t, open_call> calls_;
  std::string out_;
  steady_time close_at_;     // for the first frame, and for a call's headers
  steady_time busy_at_;      // when it last had a call
  steady_time written_at_;   // when `out_` was last empty or shrank
  std::size_t strikes_ = 0;  // control and invalid frames since the last response
  steady_time opened_at_;
  bool may_speak_ = false;  // an HTTP/1 client must not get SETTINGS before its answer
  bool broken_ = false;     // send GOAWAY, then close
};

}  // namespace cairn::net::rpc
