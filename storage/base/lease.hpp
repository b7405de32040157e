// A worker's request for records, and what it gets. The same types are used from the gateway to the
// dispatcher.
#pragma once

#include "storage/base/read.hpp"

namespace cairn {

struct pull_request {
  subscription_key from{};
  std::uint32_t leases = 1;
  std::uint32_t records = 1;  ///< in each lease
  std::chrono::milliseconds wait{0};
  std::string worker{};
  bool pushes = false;  ///< the worker is the subscription's webhook
};

/// Consecutive records of one stream, leased by a committed command.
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
