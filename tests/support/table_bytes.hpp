// A whole run table as one string, for tests that store or damage it.
#pragma once

#include "storage/runs/run_table.hpp"

namespace cairn::testing {

inline std::string table_bytes(std::span<const storage::run> runs, storage::run_file_info& info) {
  std::string bytes;
  storage::encode_table(storage::packed_runs(runs), 0, info,
                        [&bytes](std::string_view piece) { bytes += piece; });
  return bytes;
}

}  // namespace cairn::testing
