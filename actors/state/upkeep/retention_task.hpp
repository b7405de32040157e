// What the leader knows of a stream when it begins to count its records. See retention_table.
#pragma once

#include "proto/cairn/v1/compaction.pb.h"
#include "storage/base/stream.hpp"

namespace cairn::actors {

struct retention_task {
  std::string stream{};
  std::uint64_t stream_id = 0;
  stream_settings settings{};
  v1::RetentionRow row{};
  std::uint64_t total_bytes = 0;
  // Offsets.
  std::uint64_t floor = 0;
  std::uint64_t keys_from = 0;  ///< below it, no two records have one key
  std::uint64_t keys_to = 0;    ///< from it on, records replace nothing
  std::uint64_t stable = 0;
  std::uint64_t next = 0;
};

}  // namespace cairn::actors
