// Kafka's topics and committed offsets, as a backup has them. docs/internals/formats/backup.md.
#pragma once

#include "apps/backup/consumers.hpp"
#include "proto/cairn/v1/kafka_backup.pb.h"

namespace cairn::backup {

struct kafka_names {
  name_set topics;  ///< the streams of their first partitions
  name_set groups;  ///< the names of their cursors, which are safe to print

  [[nodiscard]] bool empty() const { return topics.empty() && groups.empty(); }
};

/// With the stream ids of the backup. One thread.
struct saved_kafka {
  std::map<std::uint64_t, v1::TopicRow> topics;
  std::map<std::string, v1::SavedKafka::Group> groups;  ///< each has offsets

  [[nodiscard]] bool empty() const { return topics.empty() && groups.empty(); }
  /// Adds what is attached to a page with streams, if anything. corruption.
  status take(const proto::backup_page& page);
  /// @pre the two are about different streams.
  void add(saved_kafka other);
  /// Keeps only what belongs to these streams.
  void keep(const std::function<bool(std::uint64_t)>& stream);
  /// `name_of` is empty for a stream that does not count.
  [[nodiscard]] kafka_names names(const std::function<std::string(std::uint64_t)>& name_of) const;
};

/// Removes the consumers that are attached to a page with streams, and keeps the rest. corruption.
status keep_only_kafka(proto::backup_page& page);

/// True if one of the records has a field that only Kafka clients set.
[[nodiscard]] bool has_kafka_fields(const proto::saved_run& r);

/// The ids of each topic's streams, by the id of the first, and in the order of their numbers.
using topic_streams = std::map<std::uint64_t, std::vector<std::uint64_t>>;

/// Finds the topics by the names of their streams, because a row may be older or newer than the
/// streams. Gives each a row with that count, and gives its partitions the settings of the first.
/// Adds to `strays` the partitions whose predecessor is missing.
[[nodiscard]] topic_streams join_partitions(std::map<std::uint64_t, proto::saved_stream>& streams,
                                            saved_kafka& kafka, name_set& strays);

}  // namespace cairn::backup
