#pragma once
// The gateway's metrics. Each thread counts locally and adds its counts to the shared registry a
// few times a second, so a request needs no atomic operation.

#include "net/http/request.hpp"
#include "net/http/route.hpp"
#include "net/http/status.hpp"

#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

namespace prometheus {
class Registry;
}

namespace cairn::net {

/// Why the gateway closed a connection.
enum class refusal : std::uint8_t {
  too_many_connections,
  bad_request,
  timed_out,
  not_reading,
  handshake
};
inline constexpr std::size_t k_refusal_count = 5;

/// The families in the registry. Shared by the gateway's threads; thread-safe.
class http_metrics {
public:
  /// Registers the cairn_http_* families.
  http_metrics(prometheus::Registry& registry, std::span<const route> routes);
  ~http_metrics();
  http_metrics(const http_metrics&) = delete;
  http_metrics& operator=(const http_metrics&) = delete;

private:
  friend class worker_metrics;
  struct families;
  std::span<const route> routes_;
  std::unique_ptr<families> families_;
};

/// What one gateway thread has counted since its last flush. Owner: that thread.
class worker_metrics {
public:
  explicit worker_metrics(http_metrics& shared);

  /// Counts a response. `took`: time since the request head arrived.
  void count_request(http_method method, const route* row, int status,
                     std::chrono::nanoseconds took);
  void count_bytes_in(std::uint64_t bytes) { bytes_in_ += bytes; }
  void count_bytes_out(std::uint64_t bytes) { bytes_out_ += bytes; }
  void count_connection() { ++connections_; }
  void count_refused(refusal why) { ++refused_[static_cast<std::size_t>(why)]; }

  /// Adds the counts to the registry. The arguments are the current values of this thread.
  void flush(std::size_t open_connections, std::size_t in_flight);

private:
  static constexpr std::size_t k_bucket_count = 16;

  struct route_latency {
    std::array<std::uint32_t, k_bucket_count> buckets{};
    double sum_s = 0;
    bool dirty = false;
  };

  void flush_requests();
  void flush_latencies();

  http_metrics* shared_;
  std::vector<std::uint32_t> requests_;        // by slot
  std::vector<std::uint32_t> dirty_requests_;  // slots that are not 0
  std::vector<route_latency> latencies_;
  std::array<std::uint64_t, k_refusal_count> refused_{};
  std::uint64_t bytes_in_ = 0;
  std::uint64_t bytes_out_ = 0;
  std::uint64_t connections_ = 0;
  std::size_t flushed_open_ = 0;
  std::size_t flushed_in_flight_ = 0;
};

/// The body of GET /metrics: all of `registry` in the Prometheus text format.
[[nodiscard]] std::string format_metrics(prometheus::Registry& registry);

}  // namespace cairn::net
