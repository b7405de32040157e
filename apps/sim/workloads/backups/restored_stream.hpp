// Compares a stream that a restore or an undo has made with the model's stream at one position.
#pragma once

#include "actors/replica/log_store.hpp"
#include "apps/sim/workloads/backups/cluster_past.hpp"

namespace cairn::sim {

struct restored_stream {
  log_range bounds;
  std::map<std::uint64_t, model_record> records;  ///< by offset
  cursor_offsets cursors;
  stream_settings settings;
  std::uint64_t purged_offset = 0;  ///< as clients see it
};

/// Errors of the node's reads.
[[nodiscard]] result<restored_stream> read_restored(const actors::log_store& node,
                                                    const std::string& name);

/// The checks return what is wrong; empty: nothing.
class past_records {
public:
  /// `all` outlives it.
  past_records(const model::stream& all, std::uint64_t position)
      : all_(all), position_(position), next_(all.offset_at(position)) {}

  [[nodiscard]] std::uint64_t next() const { return next_; }
  /// Each record has the value and time of its offset. The other checks rely on that.
  [[nodiscard]] std::string check_written(const restored_stream& got) const;
  /// No record is below `first`, aborted, open or later.
  [[nodiscard]] std::string check_shown(const restored_stream& got, std::uint64_t first) const;
  /// From `first` on, only compaction may leave out a committed record. With `needs_keys`, each key
  /// must keep its latest value.
  [[nodiscard]] std::string check_missing(const restored_stream& got, std::uint64_t first,
                                          bool needs_keys) const;
  /// A reader that resumes can tell from `purged_offset` that it has missed the deletion of a key.
  /// @pre check_missing() has passed with `needs_keys`.
  [[nodiscard]] std::string check_purged(const restored_stream& got, std::uint64_t first) const;

private:
  [[nodiscard]] std::string about(std::string_view what, std::uint64_t offset) const;

  const model::stream& all_;
  const std::uint64_t position_;
  const std::uint64_t next_;
};

}  // namespace cairn::sim
