// Copies Kafka's topics and committed offsets from the state to the pages of a backup. Pure.
// See docs/internals/formats/backup.md.
#pragma once

#include "actors/state/rules/state_tables.hpp"
#include "proto/cairn/v1/kafka_backup.pb.h"

namespace cairn::actors {

/// Gathers what belongs to the streams of one page.
class kafka_saver {
public:
  /// Returns an upper bound of the bytes that this adds.
  std::size_t add(const state_tables& state, const stream_row& s);
  [[nodiscard]] const v1::SavedKafka& saved() const { return saved_; }

private:
  v1::SavedKafka saved_;
  std::map<std::uint64_t, v1::SavedKafka::Group*> groups_;  // of saved_, by number
};

}  // namespace cairn::actors
