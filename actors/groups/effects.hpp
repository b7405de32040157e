// The limits of the coordinator, and the work that it gives to its driver.
#pragma once

#include "proto/topics.hpp"
#include "storage/base/append.hpp"

#include <optional>
#include <vector>

namespace cairn::groups {

/// Chosen by the driver.
using call_id = std::uint64_t;

struct limits {
  std::int32_t session_ms_min = 1000;
  std::int32_t session_ms_max = 30 * 60'000;
  std::int32_t rebalance_ms_max = 30 * 60'000;  ///< a longer timeout is cut
  std::int32_t pending_ms_max = 10'000;         ///< a new member id must be used within this time
  /// The first rebalance waits this long after each new member, but no longer than the maximum.
  std::uint32_t gather_ms = 100;
  std::uint32_t gather_ms_max = 1000;
  std::uint32_t retry_ms = 500;      ///< after a failed barrier, or store of an empty group
  std::size_t members_max = 10'000;  ///< of one group, with its pending ids
  std::uint64_t group_bytes_max = proto::k_generation_bytes_max;
  std::uint64_t bytes_max = 128 * k_mib_bytes;  ///< of all groups
  std::size_t held_calls_max = 10'000;          ///< that wait for the barrier
};

/// For the node's log. `group` and `member` come from clients, and may contain any bytes.
struct notice {
  enum class kind : std::uint8_t { rebalancing, stable, expelled, not_stored, full };
  kind what = kind::rebalancing;
  std::string group;
  std::string member;  ///< that it is about; may be empty
  std::string reason;
  std::int32_t generation = 0;
  std::size_t members = 0;
};

struct effects {
  std::vector<std::pair<call_id, v1::GroupAnswer>> answers;
  /// Append each, with a deadline. Pass its outcome to coordinator::store_ended().
  std::vector<append_item> stores;
  /// Do a read barrier, and pass this id to coordinator::barrier_ended().
  std::optional<std::uint64_t> barrier;
  std::vector<notice> notices;
};

}  // namespace cairn::groups
