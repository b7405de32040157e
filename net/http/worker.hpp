#pragma once
// What the HTTP sessions of one event loop share. Owner: that loop.

#include "net/http/exchange.hpp"
#include "net/http/http_metrics.hpp"
#include "net/loop/event_loop.hpp"

namespace cairn::net {

class session;

class worker final : public protocol {
public:
  /// The arguments outlive it.
  worker(event_loop& loop, std::span<const route> routes, const web_access& access,
         http_metrics& shared);

  [[nodiscard]] exchange* take_exchange();
  void give_back(exchange* used);
  /// Queues a call of `s.on_cache_room()`.
  void wait_for_cache(session& s);

  worker_context context;
  worker_metrics metrics;
  std::size_t sessions = 0;  ///< that are not closed

private:
  connection_ptr connect(bool overflow) override;
  bool takes_overflow(std::size_t extra, int descriptor) override;
  void end_round() override;
  void tick() override { metrics.flush(sessions, exchanges_.size() - free_exchanges_.size()); }

  event_loop& loop_;
  std::deque<boost::intrusive_ptr<session>> cache_queue_;
  std::vector<std::unique_ptr<exchange>> exchanges_;
  std::vector<exchange*> free_exchanges_;
};

}  // namespace cairn::net
