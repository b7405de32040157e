// What nodes and the command line both derive from a v1::BreaksRow. Pure.
#pragma once

#include "proto/cairn/v1/break.pb.h"
#include "storage/base/jumps.hpp"

namespace cairn::proto {

[[nodiscard]] inline log_jumps jumps_of(const v1::BreaksRow& row) {
  log_jumps jumps;
  for (int i = 0; i + 1 < row.jumps_size(); i += 2)
    jumps.all.push_back({record_offset(row.jumps(i)), record_offset(row.jumps(i + 1))});
  return jumps;
}

}  // namespace cairn::proto
