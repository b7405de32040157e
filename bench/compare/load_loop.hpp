#pragma once
// The event loop of the load generator. Each connection keeps `in_flight` requests outstanding, and
// sends the next one as soon as a response arrives.
//
// With a `rate`, the loop is open: requests are due at even intervals, whatever the server does.
// Each goes to a connection that has none outstanding, or waits for one. Its latency counts from
// the time when it was due, so a stall counts for every request that it delays. The load ends when
// all requests that were due have their responses.

#include "bench/compare/wire.hpp"

#include <cstdint>
#include <netinet/in.h>
#include <string>
#include <vector>

namespace cairn::bench {

struct load_plan {
  work_plan work;
  std::vector<sockaddr_in> addresses;  ///< used round-robin
  std::uint32_t connections = 1;
  std::uint32_t in_flight = 1;  ///< requests per connection; above 1 only for NATS
  double warm_up_s = 0;         ///< not measured
  double seconds = 1;           ///< duration, unless the work ends earlier
  std::uint64_t limit = 0;      ///< maximum number of requests; 0: no limit
  double rate = 0;              ///< requests per second; 0: as fast as the server answers
  std::vector<int> server_pids;
};

/// Results, without the warm-up.
struct load_metrics {
  double seconds = 0;
  std::uint64_t requests = 0;
  std::uint64_t records = 0;
  std::uint64_t refusals = 0;
  std::string refusal;                 ///< text of the first refusal
  std::vector<std::uint32_t> took_us;  ///< latency of each request
  std::vector<double> server_cpu_s;    ///< user and system time, in the order of the pids
  double own_cpu_s = 0;
};

/// Runs the load. Fails if a server is unreachable, closes a connection, violates its protocol, or
/// is silent for 30 s.
[[nodiscard]] result<load_metrics> run_load(const load_plan& plan, shared_state& shared);

}  // namespace cairn::bench
