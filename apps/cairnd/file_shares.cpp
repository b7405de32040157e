#include "apps/cairnd/file_shares.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::apps {

namespace {

/// For everything but clients and sealed segments: event loops, listeners, links, active segment.
constexpr std::uint64_t k_node_files = 128;
constexpr std::uint64_t k_files_per_segment = 2;
/// Sealed segments get 1/16 of all descriptors, and so do health probes.
constexpr std::uint64_t k_small_share = 16;
constexpr std::uint64_t k_tables_share = 64;
/// A socket, and while it connects a second one, or what a name lookup needs.
constexpr std::uint64_t k_files_per_webhook = 4;
/// For up to 82 connections to the bucket, and the cache.
constexpr std::uint64_t k_history_files = 384;
constexpr std::uint64_t k_history_open_files_min = 1024;

}  // namespace

status fit_to_open_files(node_config& config, std::uint64_t open_files_max) {
  const bool has_history = config.history.target != nullptr;
  const std::uint64_t needed = has_history ? k_history_open_files_min : k_open_files_min;
  if (open_files_max < needed) {
    return error{errc::unavailable,
                 fmt::format("a node{} needs at least {} open files, but the limit is {}; raise it "
                             "with 'ulimit -n' or LimitNOFILE=",
                             has_history ? " with --history-target" : "", needed, open_files_max)};
  }
  const std::uint64_t share = open_files_max / k_small_share;
  auto& segments = config.log.open_segments_max;
  segments = static_cast<std::uint32_t>(std::min<std::uint64_t>(segments, share));
  auto& tables = config.history.open_tables_max;
  tables = std::min(tables, open_files_max / k_tables_share);
  auto& http = config.http_limits;
  http.overflow_connections = std::min<std::uint64_t>(http.overflow_connections, share);
  auto& webhooks = config.webhooks.connections_max;
  webhooks = std::min<std::uint64_t>(webhooks, (open_files_max - k_node_files) / k_small_share);
  const std::uint64_t kept = k_node_files + tables + k_files_per_segment * segments +
                             http.overflow_connections + (has_history ? k_history_files : 0) +
                             (config.webhooks.allow.empty() ? 0 : k_files_per_webhook * webhooks);
  http.max_connections = std::min<std::uint64_t>(http.max_connections, open_files_max - kept);
  return {};
}

}  // namespace cairn::apps
