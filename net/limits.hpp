#pragma once
// All limits and timeouts of the gateway. The defaults are part of the HTTP API; a node with little
// memory lowers some (docs/internals/memory.md), and so do tests.

#include "storage/base/units.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace cairn::net {

/// Limits per client and for all clients together.
struct gateway_limits {
  using ms = std::chrono::milliseconds;

  // All connections.
  std::size_t max_connections = 10'000;                 ///< more get 503 and are closed
  std::size_t overflow_connections = 64;                ///< extra ones, only for probes and metrics
  std::uint64_t max_held_bytes = 512 * k_mib_bytes;     ///< requests and large answers; then 429
  std::uint64_t record_cache_bytes = 64 * k_mib_bytes;  ///< see records/record_cache.hpp
  std::uint64_t unsent_bytes = 128 * k_mib_bytes;       ///< see loop/unsent_output.hpp
  std::uint64_t waiting_readers = 20'000;               ///< the node's limit, which subjects share
  std::size_t grpc_calls = 32'768;
  bool counts_reserved = false;  ///< memory that is never touched counts too, as for RLIMIT_DATA

  // One connection.
  std::size_t max_pipelined = 16;                     ///< unanswered requests; then reading pauses
  std::size_t output_chunk_bytes = 64 * k_kib_bytes;  ///< the most a response writes at a time

  // One request.
  std::size_t target_bytes = 8 * k_kib_bytes;
  std::size_t header_bytes = 32 * k_kib_bytes;  ///< excluding the request line
  std::size_t header_fields = 500;
  std::uint64_t body_bytes = 16 * k_mib_bytes;
  std::size_t chunk_line_bytes = 4 * k_kib_bytes;  ///< chunk size and extensions
  std::size_t trailer_bytes = 8 * k_kib_bytes;

  // Timeouts. `header` is for the complete head. A body may take `body` plus its received bytes
  // divided by `body_min_bytes_per_s`. A write must make progress within `write`.
  ms handshake{5'000};  ///< of TLS
  ms header{10'000};
  ms body{30'000};
  std::uint64_t body_min_bytes_per_s = 64 * k_kib_bytes;
  ms idle{75'000};
  ms write{30'000};
  ms overflow{2'000};                   ///< for a request on a connection over the limit
  ms linger{2'000};                     ///< for the client to read an error before we close
  ms backend_grace{1'000};              ///< beyond a request's deadline, for the node's own answer
  ms read_deadline{30'000};             ///< for reads, in addition to wait_ms
  std::size_t node_event_streams = 32;  ///< of /v1/events, per gateway thread; more get 429
  ms event_comment{15'000};             ///< interval of comments on an idle event stream
  ms cut_off{15'000};                   ///< without a leader; then readers at the end are told
  std::uint64_t linger_bytes = 32 * k_mib_bytes;  ///< input discarded during `linger`

  // Durable Streams.
  ms long_poll{20'000};
  ms event_stream_age{60'000};  ///< then the reader reconnects, so proxies can merge readers
  ms unknown_outcome{60'000};   ///< to find out whether a write was stored
  std::uint64_t fork_bytes = 64 * k_mib_bytes;  ///< copies in memory, per thread; more get 429
};

/// Limits of request parameters, with the defaults of the API.
inline constexpr std::uint64_t k_append_timeout_ms_default = 10'000;
inline constexpr std::uint64_t k_append_timeout_ms_max = 60'000;
inline constexpr std::uint64_t k_read_wait_ms_max = 60'000;
inline constexpr std::uint64_t k_read_limit_default = 100;
inline constexpr std::uint64_t k_read_limit_max = 10'000;
inline constexpr std::uint64_t k_read_bytes_default = k_mib_bytes;
inline constexpr std::uint64_t k_read_bytes_max = 16 * k_mib_bytes;
/// How much a response reads from the node at a time.
inline constexpr std::uint64_t k_read_step_bytes = 256 * k_kib_bytes;

/// Additional limits of gRPC.
inline constexpr std::size_t k_grpc_metadata_bytes = 8 * k_kib_bytes;
inline constexpr std::size_t k_grpc_small_message_bytes = 16 * k_kib_bytes;  ///< without records
inline constexpr std::uint32_t k_grpc_connection_calls_max = 256;

/// Smaller bodies do not count towards max_held_bytes; the number of requests limits them.
inline constexpr std::size_t k_accounted_bytes = 16 * k_kib_bytes;

}  // namespace cairn::net
