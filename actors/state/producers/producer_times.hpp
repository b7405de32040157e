// The highest timestamp so far of each stream that Kafka clients write. Runs carry it, so the run
// tables are an index of the producers' times.
#pragma once

#include "actors/state/rows/row_table.hpp"

namespace cairn::actors {

/// Invariant: no record of a stream, from `first_offset` on, has a time above `highest_ms`. A
/// record without a producer's time has that of its append. Pure. Owner: one thread at a time.
class producer_times {
public:
  struct index {
    std::uint64_t first_offset = 0;
    unix_ms highest_ms = 0;  ///< at least 1. It never falls, so its record may be gone
  };

  explicit producer_times(table_list& tables)
      : all_(tables, row_subkind::producer_times, state_part::streams) {}

  /// Null: the stream has no index. Valid until the next change.
  [[nodiscard]] const index* find(std::uint64_t stream_id) const { return all_.find(stream_id); }
  /// Takes in a batch at `offset`, and returns storage::run::producer_ms for it. An index begins if
  /// `begins` is set, or if the first record has a producer's time.
  [[nodiscard]] std::uint64_t add(std::uint64_t stream_id, std::uint64_t offset, byte_span records,
                                  unix_ms log_ms, bool begins);
  void remove(std::uint64_t stream_id) { all_.erase(stream_id); }

private:
  struct format {
    using rows = id_table<index>;
    static std::string save(const index& known);
    static bool load(std::uint64_t number, std::string_view body, index& known);
  };

  row_table<format> all_;
};

}  // namespace cairn::actors
