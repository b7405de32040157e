#pragma once
// A gateway thread with its event loop, its connections of all protocols, and one service. It has
// no locks: only the functions under "from any thread" may be called from outside run().

#include "net/loop/client_connection.hpp"
#include "net/loop/gateway.hpp"
#include "net/loop/unsent_output.hpp"

#include <atomic>
#include <boost/asio/steady_timer.hpp>
#include <deque>
#include <vector>

namespace cairn::net {

using loop_timer = boost::asio::basic_waitable_timer<
    std::chrono::steady_clock, boost::asio::wait_traits<std::chrono::steady_clock>, loop_executor>;

/// One protocol's part of a thread. Owner: that thread's event loop.
class protocol {
public:
  virtual ~protocol() = default;
  /// A new connection. `overflow`: takes_overflow() has allowed it.
  [[nodiscard]] virtual connection_ptr connect(bool overflow) = 0;
  /// Asked for a socket beyond `max_connections`; `extra` others are beyond it already. On false
  /// the socket is closed, and the protocol may have written a refusal to it.
  [[nodiscard]] virtual bool takes_overflow(std::size_t extra, int descriptor) = 0;
  /// Called after the connections have written their output.
  virtual void end_round() {}
  /// Called after the connections' tick(), also after the last one has closed.
  virtual void tick() {}
};

/// How a new connection gets its place.
enum class arrival : std::uint8_t {
  within_limit,
  replaces_stranger,  ///< the oldest one is closed
  overflow,           ///< protocol::takes_overflow() has allowed it
};

class event_loop {
public:
  /// The arguments outlive the loop.
  event_loop(const gateway_config& config, client_usage& usage, backend& node);

  /// Adds a protocol, and returns its number. Call it before run().
  std::size_t add_protocol(const protocol_maker& make);
  /// Runs until stop(). Call it once, on a dedicated thread.
  void run();

  // --- from any thread ---------------------------------------------------------------------------
  /// Takes over a connected socket that is already counted in `client_usage::connections`.
  void adopt(int descriptor, std::size_t protocol_number, arrival how);
  /// How many connections a new one could replace. See client_connection::claim_for().
  [[nodiscard]] std::size_t strangers() const {
    return stranger_count_.load(std::memory_order_relaxed);
  }
  /// False if too many connections are queued for this loop. Check before adopt(), which never
  /// refuses.
  [[nodiscard]] bool takes_more() const {
    return arriving_.load(std::memory_order_relaxed) < k_arriving_max;
  }
  /// Its clients in about the last second.
  [[nodiscard]] std::shared_ptr<const std::vector<client_activity>> clients() const {
    return reported_clients_.get();
  }
  /// Closes the connections of a protocol, also those that are adopted later.
  void close_protocol(std::size_t number);
  /// Stops accepting requests. Calls `idle` on this loop's thread when no connection is busy.
  void drain(std::function<void()> idle);
  /// Closes all connections and ends run().
  void stop();

  // --- from this thread --------------------------------------------------------------------------
  [[nodiscard]] boost::asio::io_context& io() { return io_; }
  [[nodiscard]] const gateway_config& config() const { return config_; }
  [[nodiscard]] client_usage& usage() { return usage_; }
  [[nodiscard]] client_service& service() { return service_; }
  [[nodiscard]] unsent_output& unsent() { return unsent_; }
  [[nodiscard]] protocol& protocol_at(std::size_t number) { return *protocols_.at(number); }

  /// Ends the current round early, so that responses are written first.
  void cut_round() { round_over_ = true; }

private:
  friend class client_connection;
  static constexpr std::size_t k_arriving_max = 16;

  void run_round();
  void begin_round();
  void pump_due();
  void arm_tick();
  void report_clients();
  void forget(client_connection& closed);
  /// `first`: it is the next to be replaced.
  void add_stranger(client_connection& one, bool first);
  void remove_stranger(client_connection& one);
  void each_connection(void (*visit)(client_connection&));
  static void drain_one(client_connection& one);

  const gateway_config& config_;
  client_usage& usage_;
  boost::asio::io_context io_;
  loop_timer ticker_;
  bool ticking_ = false;
  bool round_begun_ = false;
  bool round_over_ = false;
  std::atomic<bool> woken_{false};
  std::atomic<std::size_t> arriving_{0};  // adopted, not started yet
  std::atomic<bool> stopped_{false};
  client_service service_;
  unsent_output unsent_;
  client_table clients_;
  steady_time clients_since_;  // the start of the table's period
  latest<std::vector<client_activity>> reported_clients_;
  std::vector<std::unique_ptr<protocol>> protocols_;
  std::vector<std::size_t> closed_protocols_;
  std::vector<connection_ptr> connections_;     // all that are not closed; each stores its index
  std::list<client_connection*> strangers_;     // the next to be replaced first
  std::atomic<std::size_t> stranger_count_{0};  // its size
  std::vector<connection_ptr> due_;
  std::vector<connection_ptr> pumping_;
  std::deque<connection_ptr> handshakes_;
  std::function<void()> when_idle_;
};

}  // namespace cairn::net
