// A worker's request for records, and what it gets. The same types are used from the gateway to the
// dispatcher.
#pragma once

#include "storage/base/answer_memory.hpp"
#include "storage/base/read.hpp"

namespace cairn {

/// The detail of overloaded, if not even one record fits.
inline constexpr std::string_view k_no_memory_for_pull =
    "the node has no memory for more answers now; no attempt was used, so pull again soon";

enum class answer_fate : std::uint8_t { sending, sent, broken };

struct pull_request {
  subscription_key from{};
  std::uint32_t leases = 1;
  std::uint32_t records = 1;  ///< in each lease
  std::chrono::milliseconds wait{0};
  std::string worker{};
  bool pushes = false;  ///< the worker is the subscription's webhook
  /// Pays for the records. Without enough, the answer is smaller, or overloaded. Null: no limit.
  std::shared_ptr<answer_memory> memory{};
  /// The puller updates it, on the thread of the pull. The leases are kept while the answer is
  /// being sent, and are given back if it is broken off. Null: it counts as sent.
  std::shared_ptr<const answer_fate> fate{};
};

/// Records of one stream, leased by a committed command. Only gaps lie between them.
struct leased_records {
  std::string lease;  ///< see proto::lease_id
  std::string stream;
  std::uint64_t stream_id = 0;
  std::uint32_t attempt = 0;  ///< of the first record, from 1
  unix_ms expires_ms = 0;
  std::vector<record_frame> frames;  ///< at least one; they hold exactly the leased records
};

using leases = std::vector<leased_records>;

}  // namespace cairn
