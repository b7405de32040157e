// What an import and an export store, so that any machine can repeat them. Pure. See
// docs/internals/formats/kafka.md.
#pragma once

#include "apps/move/partition.hpp"
#include "proto/topics.hpp"

namespace cairn::moving {

/// The cursor that a finished import leaves at the end of each partition.
[[nodiscard]] std::string import_cursor(std::string_view kafka_id);

/// The end of partition 0 of a copy that an import is about to delete.
inline constexpr std::uint64_t k_dropped_end = std::uint64_t{1} << 52U;

/// With the id of the Cairn cluster, the transactional id and the group of its exports.
inline constexpr std::string_view k_export_prefix = "cairn-export-";

/// Of one topic. Its row has them, as settings that no client sees.
struct import_progress {
  std::uint64_t checked_ms = 0;       ///< when the last complete pass began
  std::uint64_t checked_offsets = 0;  ///< the sum of the ends that it reached
  std::uint64_t largest_bytes = 0;    ///< no copied record is larger
  std::uint64_t is_outrun = 0;        ///< 1: the source's retention has passed the copy

  [[nodiscard]] static import_progress of(const v1::TopicRow* row);
  void add_to(v1::TopicRow& row) const;
};

/// Of one partition. Kafka has it as a committed offset.
struct export_progress {
  std::uint64_t kafka_next = 0;   ///< follows the last record that both clusters have
  std::uint64_t stream = 0;       ///< its id
  std::uint64_t next = 0;         ///< the first offset of the stream that is not exported
  std::uint64_t same_below = 0;   ///< lower offsets mean the same in both clusters
  std::uint64_t dense_next = 0;   ///< `kafka_next` without the export's markers and aborted records
  std::uint64_t clean_below = 0;  ///< Kafka has no value that a lower tombstone deletes
  std::uint64_t is_finished = 0;  ///< 1: a --finish has committed all groups

  bool operator==(const export_progress&) const = default;
  /// Nothing: an export has not written it.
  [[nodiscard]] static std::optional<export_progress> of(const committed_offset& stored);
  [[nodiscard]] committed_offset stored() const;
};

}  // namespace cairn::moving
