// Reads about the space that streams take. They count the live records on one node's disk, before
// compression. A prefix selects streams as in prefix_selects().
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace cairn {

struct quota_info {
  std::string prefix{};
  std::uint64_t bytes_max = 0;
  std::optional<std::uint64_t> bytes{};  ///< nothing: not measured yet
};

struct quotas_reply {
  std::vector<quota_info> quotas{};  ///< by prefix
};

struct quotas_query {
  using reply = quotas_reply;
  bool operator==(const quotas_query&) const = default;
};

/// A stream, a topic with all its partitions, or a folder, whose name ends with a slash.
struct usage_part {
  std::string name{};
  std::uint64_t bytes = 0;
  std::uint64_t records = 0;
  std::uint64_t streams = 0;
  std::uint64_t bucket_bytes = 0;  ///< live, but only in the bucket; not part of `bytes`
};

struct usage_reply {
  usage_part all{};
  std::vector<usage_part> parts{};  ///< the largest first: on the disk, then in the bucket
};

/// What is right under a prefix. unavailable: the node has not measured these streams yet.
struct usage_query {
  using reply = usage_reply;
  std::string prefix{};
  std::uint64_t limit = 100;  ///< of parts; at least 1
  bool operator==(const usage_query&) const = default;
};

}  // namespace cairn
