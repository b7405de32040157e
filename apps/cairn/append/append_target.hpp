#pragma once
// What `cairn append` asks the cluster about its stream or topic, before it sends a record.

#include "apps/cairn/append/append_session.hpp"
#include "apps/session/context.hpp"

#include <string>

namespace cairn::cli {

/// Fills in `settings.topic` for the topic `settings.stream`. Prints any failure, and returns the
/// exit code.
[[nodiscard]] int find_topic_layout(append_settings& settings, const global_options& global);

/// For records with keys. Says nothing if the caller may not read the stream.
void warn_of_partitions(const std::string& stream, const global_options& global);

/// To follow the error about a missing file. Empty if `word` is unlike the name of a stream.
[[nodiscard]] std::string stream_advice(const std::string& word);

}  // namespace cairn::cli
