// Reads Cairn's streams as topics, over the routes of a backup. Unlike the Kafka port, those are
// always on, and show unfinished streams. Unlike JSON, they keep every byte. All functions block,
// and fail with the errors of the cluster.
#pragma once

#include "apps/backup/take/backup.hpp"
#include "apps/move/partition.hpp"
#include "proto/topics.hpp"

namespace cairn::moving {

struct cairn_partition : proto::saved_stream {
  std::uint64_t stable = 0;
  proto::compaction_mark compaction{};

  [[nodiscard]] partition_bounds offsets() const {
    return {bounds.lowest.value(), std::max(stable, bounds.lowest.value()), bounds.next.value()};
  }
  [[nodiscard]] std::optional<std::uint64_t> cursor(std::string_view cursor_name) const;
};

struct cairn_topics {
  std::map<std::string, topic_info> topics;  ///< by their names in Kafka
  by_partition<cairn_partition> partitions;
  group_states groups;         ///< without members
  backup::name_set forbidden;  ///< streams whose names Kafka does not allow
  unix_ms time_ms = 0;         ///< of the log's last entry
};

/// Leaves out the stream 'default' while it is unused, because every cluster has it.
result<cairn_topics> list_cairn_topics(const backup::cluster_access& cluster,
                                       const std::string& prefix,
                                       const std::function<bool(const std::string&)>& is_wanted);

/// unsupported: the node's release cannot serve the reads below.
status require_stream_reads(const backup::cluster_access& cluster);

/// Is told before each part of a range that starts at `first`: tombstones below `purged` are gone.
using purge_sink =
    std::function<status(std::size_t range, std::uint64_t first, std::uint64_t purged)>;

/// corruption: a record is lost. @pre each range is within the stable offsets of a partition.
status read_cairn(const backup::cluster_access& cluster, const cairn_topics& from,
                  const std::vector<offset_range>& ranges, const record_sink& take,
                  const purge_sink& purged = {});

/// Enough of a record to recognise it in the other cluster.
struct record_print {
  std::uint64_t offset = 0;
  std::int64_t time_ms = 0;
  std::uint64_t digest = 0;  ///< of key, value and headers
  std::uint64_t bytes = 0;   ///< of those, encoded
  std::uint64_t key = 0;     ///< its digest; 0: none
  bool is_tombstone = false;

  record_print(std::uint64_t at, const proto::new_record& record);
  bool operator==(const record_print&) const = default;
};

struct record_tail {
  std::map<std::uint64_t, record_print> records;  ///< by offset
  std::uint64_t bytes = 0;                        ///< of all

  [[nodiscard]] const record_print& first() const { return records.begin()->second; }
  [[nodiscard]] const record_print& last() const { return records.rbegin()->second; }
  [[nodiscard]] bool reaches(std::uint64_t more_bytes) const {
    return bytes - last().bytes >= more_bytes;
  }
};

/// Of each range that has a record: its last, and `more_bytes` of those before it. Otherwise as
/// read_cairn().
result<by_partition<record_tail>> last_records(const backup::cluster_access& cluster,
                                               const cairn_topics& from,
                                               std::vector<offset_range> left,
                                               std::uint64_t more_bytes = 0);

/// The mark of a partition that is being imported from this cluster.
[[nodiscard]] inline std::string import_mark(std::string_view kafka_id) {
  return copying::copy_mark::of_import(kafka_id).text;
}

}  // namespace cairn::moving
