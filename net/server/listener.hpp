#pragma once
// Accepts connections and assigns them to workers round-robin, skipping busy workers. Accepts a few
// at a time, so a flood waits in the kernel's queue and does not delay existing clients.

#include "net/server/worker.hpp"

#include <memory>
#include <vector>

namespace cairn::net {

/// Runs on the event loop of the first worker.
class listener {
public:
  listener(gateway_shared& shared, const std::vector<std::unique_ptr<worker>>& workers);

  /// Binds and listens. invalid_argument: invalid address; unavailable: the system refuses. Called
  /// before the workers run.
  [[nodiscard]] status open();
  [[nodiscard]] std::uint16_t port() const { return port_; }
  /// Stops accepting. Thread-safe. Takes effect when the first worker runs.
  void close();

private:
  void wait();
  void accept_ready();
  void pause(std::chrono::milliseconds span);
  [[nodiscard]] worker* choose_home();
  void place(int descriptor, worker& home);

  gateway_shared& shared_;
  const std::vector<std::unique_ptr<worker>>& workers_;
  loop_acceptor acceptor_;
  loop_timer pause_;
  std::size_t turn_ = 0;
  std::uint16_t port_ = 0;
};

}  // namespace cairn::net
