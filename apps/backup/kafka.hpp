// Kafka's topics and committed offsets, as a backup has them. docs/internals/formats/backup.md.
#pragma once

#include "apps/backup/consumers.hpp"

namespace cairn::backup {

/// Removes the consumers that are attached to a page with streams, and keeps the rest. corruption.
status keep_only_kafka(proto::backup_page& page);

/// True if one of the records has a field that only Kafka clients set.
[[nodiscard]] bool has_kafka_fields(const proto::saved_run& r);

/// Finds the topics by the names of their streams, because a row may be older or newer than the
/// streams. Gives each a row with that count, and gives its partitions the settings of the first.
/// Adds to `strays` the partitions whose predecessor is missing.
[[nodiscard]] topic_streams join_partitions(std::map<std::uint64_t, proto::saved_stream>& streams,
                                            saved_kafka& kafka, name_set& strays);

}  // namespace cairn::backup
