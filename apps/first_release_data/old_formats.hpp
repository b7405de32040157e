// Parsers for the files of the first release (docs/internals/formats/first_release.md). Pure. They
// return nothing if the bytes are damaged or malformed. Results point into the input.
#pragma once

#include "proto/command.hpp"
#include "storage/log/config_file.hpp"
#include "storage/segment/store_header.hpp"

#include <optional>
#include <vector>

namespace cairn::first_release {

/// The format version in an intact store header of any release.
[[nodiscard]] std::optional<std::uint32_t> parse_store_version(byte_span header);
[[nodiscard]] std::optional<storage::store_header> parse_store_header(byte_span header);

/// The value of `log.start` or `hard_state`.
[[nodiscard]] std::optional<byte_span> parse_slots(byte_span file);

/// What `durable.mark` knows. All of it is 0 if the file is damaged.
struct old_mark {
  std::uint64_t identity = 0;  ///< of the active segment; 0: there was none
  record_offset base_offset;
  std::uint64_t durable_bytes = 0;
  log_index shown;  ///< the last entry that readers have seen
};
[[nodiscard]] old_mark parse_mark(byte_span file);

struct old_config {
  storage::stored_config config;
  shared_bytes sessions;  ///< empty unless it came with a snapshot
};
[[nodiscard]] std::optional<std::vector<old_config>> parse_configs(const shared_bytes& file);

/// A stored append with an idempotency key, or of a producer.
struct old_receipt {
  proto::append_identity identity;
  std::uint64_t body_hash = 0;  ///< checksum64() of its records
  record_offset offset{};
  unix_ms timestamp_ms = 0;
  term_id term{};
  log_index index{};
};

struct old_sessions {
  log_index applied;
  std::vector<old_receipt> keys;                    ///< oldest first
  std::vector<std::vector<old_receipt>> producers;  ///< the last appends of each; none is empty
};
[[nodiscard]] std::optional<old_sessions> parse_sessions(byte_span file);

/// The appends in the payload of a data entry with `record_count` records. Appends without an
/// identity cannot be told apart, so they come as one.
[[nodiscard]] std::optional<std::vector<proto::command>> parse_appends(byte_span payload,
                                                                       std::uint32_t record_count);

}  // namespace cairn::first_release
