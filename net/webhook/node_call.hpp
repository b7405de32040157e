// The pusher's requests to its own node. They have no subject, and need no permission.
#pragma once

#include "net/service/request.hpp"

namespace cairn::net::webhook {

/// Owner: the pusher's thread.
class node_call final : public request {
public:
  /// `failed` gets every failure, including a timeout.
  node_call(client_service& home, std::function<void(const failure&)> failed)
      : request(home, "webhook"), failed_(std::move(failed)) {}
  ~node_call() override { cancel(); }
  node_call(const node_call&) = delete;
  node_call& operator=(const node_call&) = delete;

  void fail(const failure& what) override {
    cancel();
    failed_(what);
  }
  /// Call it regularly.
  void check_deadline() {
    if (service().now > deadline) fail(overdue());
  }

private:
  [[nodiscard]] steady_time write_deadline() const override {
    return service().now + k_pull_write_time;
  }

  std::function<void(const failure&)> failed_;
};

}  // namespace cairn::net::webhook
