#pragma once
// HTTP load from one thread. Uses epoll directly, with one send and one receive per request, to
// leave most of the CPU to a node on the same machine.
//
// In a closed loop, each connection sends its next request after the answer to the previous one.
// With a rate (an open loop), requests are due at fixed times and take the next free connection.
// Their latency counts from those times, so a stall counts for every request that it delays.
//
// When a connection breaks or times out, its request has failed (an append may still be stored).
// The connection moves to the next server, with short pauses between attempts.

#include "apps/cairn/inspect/latency_histogram.hpp"
#include "net/client/client_socket.hpp"
#include "storage/base/result.hpp"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace cairn::cli {

/// How long a load with a rate goes on after its end, for the requests that are still due.
inline constexpr std::chrono::seconds k_load_grace{1};

struct load_options {
  /// Tried in turn, starting with the first. @pre not empty
  std::vector<net::server_address> servers;
  net::client_access access;
  std::uint32_t connection_count = 16;
  std::uint32_t rate_per_s = 0;             ///< of requests, at most k_rate_max; 0: a closed loop
  std::chrono::milliseconds warm_up{1000};  ///< not counted
  std::chrono::milliseconds duration{10'000};
  std::chrono::milliseconds connect_timeout{3000};
  std::chrono::milliseconds request_timeout{30'000};  ///< without progress
  /// Gives up when all connections have been broken for this long. Zero: after one more attempt.
  std::chrono::milliseconds failover_limit{0};
  /// Returns the next request of a connection to the given one of `servers`. The reference must
  /// stay valid until the next call for this connection.
  std::function<const std::string&(std::uint32_t connection, std::size_t server)> next_request;
  const std::atomic<bool>* interrupted = nullptr;
  std::function<void(double part, std::uint64_t answer_count)> progressed;
};

/// How a load kept to its rate. The warm-up is not counted.
struct rate_report {
  std::uint64_t due_count = 0;
  /// Not sent or not answered at the end. They are in the latencies, with their wait until then.
  std::uint64_t unanswered_count = 0;
  std::uint64_t queued_count = 0;  ///< requests that found no free connection when they were due
  /// From when a request was due and a connection free, until it was sent.
  latency_histogram send_delays;
  double busy_share = 0;  ///< the part of the time in which this thread did not wait
  double overrun_s = 0;   ///< from the planned end to the last answer
};

struct load_report {
  double elapsed_s = 0;
  std::uint64_t sent_bytes = 0;      ///< in complete requests
  std::uint64_t received_bytes = 0;  ///< in complete answers
  std::uint64_t good_count = 0;      ///< successful requests
  latency_histogram latencies;       ///< of those, and of rate.unanswered_count
  rate_report rate;
  std::map<unsigned, std::uint64_t> failed_by_status;
  /// Broken connections, each with one pending request.
  std::uint64_t broken_count = 0;
  std::string sample;  ///< the first answer other than 2xx
  /// Longest time in which requests got no successful answer, including the warm-up.
  std::chrono::nanoseconds longest_gap{0};
  std::string gave_up;  ///< the reason, if it ended early because no server was reachable

  [[nodiscard]] std::uint64_t failed_count() const;
};

/// Runs the load. unavailable: cannot connect to the first server, or no timer.
[[nodiscard]] result<load_report> run_load(const load_options& options);

}  // namespace cairn::cli
