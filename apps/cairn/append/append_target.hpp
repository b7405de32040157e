#pragma once
// What `cairn append` asks the cluster about its stream or topic, before it sends a record.

#include "apps/cairn/append/append_session.hpp"
#include "apps/session/session.hpp"

#include <string>

namespace cairn::cli {

/// Fills in `settings.topic` for the topic `settings.stream`.
status find_topic_layout(append_settings& settings, command_session& session);

/// For records with keys. Says nothing if the caller may not read the stream.
void warn_of_partitions(const std::string& stream, command_session& session);

/// To follow the error about a missing file. Empty if `word` is unlike the name of a stream.
[[nodiscard]] std::string stream_advice(const std::string& word);

}  // namespace cairn::cli
