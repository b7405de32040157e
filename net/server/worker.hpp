#pragma once
// A gateway thread with its event loop, connections and backend_port. It has no locks: only the
// functions under "from any thread" may be called from outside run().

#include "net/backend.hpp"
#include "net/server/exchange.hpp"
#include "net/server/gateway.hpp"
#include "net/server/http_metrics.hpp"

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace cairn::net {

class session;

/// A concrete executor for sockets and timers. The default, any_io_executor, adds an indirect call
/// to every operation.
using loop_executor = boost::asio::io_context::executor_type;
using loop_socket = boost::asio::basic_stream_socket<boost::asio::ip::tcp, loop_executor>;
using loop_acceptor = boost::asio::basic_socket_acceptor<boost::asio::ip::tcp, loop_executor>;
using loop_timer = boost::asio::basic_waitable_timer<
    std::chrono::steady_clock, boost::asio::wait_traits<std::chrono::steady_clock>, loop_executor>;

/// What the threads of one gateway share.
struct gateway_shared {
  gateway_shared(const gateway_config& settings, backend& the_node, std::string host_name)
      : config(settings),
        access(settings.web, std::move(host_name)),
        node(the_node),
        metrics(*settings.registry) {}

  const gateway_config config;
  const web_access access;
  backend& node;
  http_metrics metrics;
  std::atomic<std::size_t>& connections = config.usage->connections;
  std::atomic<std::uint64_t>& held_bytes = config.usage->held_bytes;
};

class worker {
public:
  worker(gateway_shared& shared, std::uint64_t seed);
  ~worker();
  worker(const worker&) = delete;
  worker& operator=(const worker&) = delete;

  /// Runs the event loop until stop(). Call it once, on a dedicated thread.
  void run();

  // --- from any thread ---------------------------------------------------------------------------
  /// Takes over a connected socket that is already counted in `shared.connections`. `overflow`: it
  /// exceeds max_connections, so only probes and metrics are answered.
  void adopt(int descriptor, bool overflow);
  /// False if too many connections are queued for this worker. Check before adopt(), which never
  /// refuses.
  [[nodiscard]] bool takes_more() const {
    return arriving_.load(std::memory_order_relaxed) < k_arriving_max;
  }
  /// Stops accepting requests. Calls `idle` on this worker's thread when no connection is left.
  void drain(std::function<void()> idle);
  /// Closes all connections and ends run().
  void stop();

  // --- from this thread --------------------------------------------------------------------------
  [[nodiscard]] boost::asio::io_context& io() { return io_; }
  [[nodiscard]] worker_context& context() { return context_; }
  [[nodiscard]] const gateway_limits& limits() const { return shared_.config.limits; }
  [[nodiscard]] worker_metrics& metrics() { return metrics_; }
  [[nodiscard]] gateway_shared& shared() { return shared_; }
  [[nodiscard]] unsent_output& unsent() { return unsent_; }

  [[nodiscard]] exchange* take_exchange();
  void give_back(exchange* used);

  /// Ends the current round early, so that responses are written first.
  void end_round() { round_over_ = true; }
  /// Schedules the output of `s` for the end of this round.
  void mark_dirty(session& s);
  /// Queues a call of `s.on_cache_room()`.
  void wait_for_cache(session& s);
  /// Queues a call of `s.continue_handshake()`. A handshake costs as much as many requests, so each
  /// round runs only one.
  void queue_handshake(session& s);
  /// Removes a closed session.
  void forget(session& s);

private:
  static constexpr std::size_t k_arriving_max = 16;

  void run_round();
  void write_dirty();
  void refresh_clock();
  void arm_tick();
  void tick();
  void add(int descriptor, bool overflow);

  gateway_shared& shared_;
  boost::asio::io_context io_;
  loop_timer ticker_;
  std::chrono::milliseconds tick_every_;
  bool ticking_ = false;
  bool round_over_ = false;
  std::unique_ptr<backend_port> port_;
  std::atomic<bool> woken_{false};
  std::atomic<std::size_t> arriving_{0};  // adopted, not added yet
  std::atomic<bool> stopped_{false};
  worker_context context_;
  worker_metrics metrics_;
  record_cache records_;
  unsent_output unsent_;
  std::vector<boost::intrusive_ptr<session>> sessions_;  // each stores its index
  std::vector<boost::intrusive_ptr<session>> dirty_;
  std::vector<boost::intrusive_ptr<session>> writing_;
  std::deque<boost::intrusive_ptr<session>> cache_queue_;
  std::deque<boost::intrusive_ptr<session>> handshakes_;
  std::vector<std::unique_ptr<exchange>> exchanges_;
  std::vector<exchange*> free_exchanges_;
  std::function<void()> when_idle_;
  std::int64_t date_second_ = -1;
};

}  // namespace cairn::net
