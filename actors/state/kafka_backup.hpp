// Copies Kafka's topics and committed offsets between the state and the pages of a backup. Pure.
// See docs/internals/formats/backup.md.
#pragma once

#include "actors/state/stream_state.hpp"
#include "proto/cairn/v1/kafka_backup.pb.h"

namespace cairn::actors {

/// Gathers what belongs to the streams of one page.
class kafka_saver {
public:
  /// Returns an upper bound of the bytes that this adds.
  std::size_t add(const stream_state& state, const stream_state::stream& s);
  [[nodiscard]] const v1::SavedKafka& saved() const { return saved_; }

private:
  v1::SavedKafka saved_;
  std::map<std::uint64_t, v1::SavedKafka::Group*> groups_;  // of saved_, by number
};

/// Makes topics of the streams that `page` has just opened. invalid_argument: a partition is
/// missing; earlier topics stay.
[[nodiscard]] append_outcome import_topics(const stream_state& state, topic_table& topics,
                                           const proto::backup_page& page,
                                           const v1::SavedKafka& saved);

/// Sets a cursor, and returns the number of its row.
using cursor_setter =
    std::function<std::uint64_t(std::uint64_t stream_id, std::string_view name, record_offset)>;

/// Commits offsets in streams that are being restored, even if the group has members. Creates the
/// group if it is missing; `position` is that of the command. invalid_argument, not_found,
/// limit_reached: earlier offsets stay.
[[nodiscard]] append_outcome import_offsets(stream_state& state, const v1::SavedKafka::Group& saved,
                                            std::uint64_t position, const cursor_setter& set);

}  // namespace cairn::actors
