#pragma once
// Encodes and decodes flight recorder dumps (docs/internals/formats/recorder.md). Pure: callers
// access the files.

#include "actors/raft/core.hpp"
#include "actors/recorder/flight_recorder.hpp"
#include "storage/base/result.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace cairn::actors {

/// Kinds of items after the image of a chunk. The numbers are part of the format.
enum class recorded_kind : std::uint8_t { input = 1, take = 2, drawn = 3, done = 4 };

/// A chunk as stored in the ring.
struct raw_chunk {
  std::uint64_t sequence = 0;
  std::vector<std::byte> bytes;
};

struct dump_head {
  recorder_identity identity;
  std::string reason;  ///< reason for the dump
  unix_ms written_ms = 0;
};

/// A recorded call of the core.
struct recorded_step {
  std::uint64_t at_us = 0;           ///< monotonic
  std::optional<raft::input> in;     ///< nullopt: take_ready()
  std::vector<std::uint64_t> draws;  ///< random numbers used by the core
  /// Fingerprint of the result. nullopt: the core never returned, or the recording ends here.
  std::optional<std::uint32_t> fingerprint;
};

struct dump_chunk {
  std::uint64_t sequence = 0;
  bool continues = false;  ///< no gap before this chunk
  std::uint64_t began_us = 0;
  unix_ms began_ms = 0;
  std::vector<std::byte> image;  ///< core::save()
  std::vector<recorded_step> steps;
};

struct recorder_dump {
  dump_head head;
  std::vector<dump_chunk> chunks;  ///< in order; at least one
};

/// Encodes a complete file.
[[nodiscard]] std::vector<std::byte> encode_dump(const dump_head& head,
                                                 const std::vector<raw_chunk>& chunks);

/// Decodes and fully validates a file. unsupported: another version. corruption: damaged; the
/// detail names the problem and its position.
[[nodiscard]] result<recorder_dump> decode_dump(byte_span file);

/// Decodes one chunk as stored in the ring, for tests. nullopt: invalid at byte `where`.
[[nodiscard]] std::optional<dump_chunk> decode_chunk(const raft::core_config& config,
                                                     const raw_chunk& raw, std::size_t& where);

}  // namespace cairn::actors
