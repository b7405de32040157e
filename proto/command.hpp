// Commands: what data entries carry. A command is a header, followed by its records if it is an
// append. Every replica applies them in order (actors/state). Layout in docs/formats/record.md.
//
// To a reader of cairn.v1.RecordBatch a header is an unknown field. So consecutive appends form one
// batch without a copy.
#pragma once

#include "storage/base/checksum.hpp"
#include "storage/base/stream.hpp"
#include "storage/base/varint.hpp"

#include <optional>
#include <span>
#include <vector>

namespace cairn::proto {

/// Producer epochs and sequence numbers are below this, so adding one never overflows.
inline constexpr std::uint64_t k_sequence_limit = std::uint64_t{1} << 63;
/// Streams in one atomic append.
inline constexpr std::size_t k_parts_max = 1000;

/// Identifies an append across nodes and retries, within its stream.
struct append_identity {
  hash128 hash{};         ///< of the idempotency key, or of the producer's id
  bool producer = false;  ///< false: `epoch` and `seq` are 0
  std::uint64_t epoch = 0;
  std::uint64_t seq = 0;

  bool operator==(const append_identity&) const = default;
};

[[nodiscard]] append_identity identity_of_key(std::string_view key);
/// @pre both numbers < k_sequence_limit.
[[nodiscard]] append_identity identity_of_producer(std::string_view id, std::uint64_t epoch,
                                                   std::uint64_t seq);

/// The numbers are those on disk.
enum class command_kind : std::uint8_t {
  append = 0,     ///< `records`, if the next offset is `expected`
  create = 1,     ///< `number` is the record limit of the receiving node
  configure = 2,  ///< changes `settings`
  remove = 3,
  expire = 4,      ///< removes the stream if its `expire_ms` had passed at the time `number`
  trim = 5,        ///< below the offset `number`
  set_cursor = 6,  ///< `cursor` to `number`, if it is at `expected`
  remove_cursor = 7,
  set_defaults = 8,     ///< `settings` for new streams with the prefix `stream`
  set_streams_max = 9,  ///< to `number`
  renew = 10,           ///< the stream was read: its TTL starts again
  restore = 11,         ///< `records` is a page of a backup, and `record_count` its positions
};

/// What a request of the Durable Streams protocol adds to its command.
struct durable_write {
  bool creates = false;  ///< false: the stream must exist
  bool closes = false;
  bool forks_at_end = false;  ///< the request named no offset, so any fork of the source matches
  std::string_view content_type{};
  std::string_view seq{};  ///< Stream-Seq; empty: none
  // Only with `creates`.
  stream_expiry expiry{};
  fork_point fork{};               ///< the command's records start with the copy of the source
  std::uint64_t first_offset = 0;  ///< above 0 if the source was trimmed
};

void put_durable_write(std::string& to, const durable_write& write);
/// Fails the reader if the bytes are malformed. The result points into them.
[[nodiscard]] durable_write take_durable_write(varint_reader& from);

/// Does not own its strings and bytes.
struct command {
  command_kind kind = command_kind::append;
  std::string_view stream{};
  byte_span records{};  ///< cairn.v1.RecordBatch
  std::uint32_t record_count = 0;
  std::optional<record_offset> expected{};
  std::optional<append_identity> identity{};  ///< only in the first command of a write
  std::uint64_t body_hash = 0;                ///< of the whole write; set by encode_write()
  bool may_create = true;                     ///< an append creates a missing stream
  std::string_view cursor{};
  std::uint64_t number = 0;
  settings_change settings{};
  std::optional<durable_write> durable{};  ///< only in a write of one command

  /// The leader expected a refusal or a duplicate, and left the records out.
  [[nodiscard]] bool stripped() const { return record_count > 0 && records.empty(); }
  /// How many positions it takes in the log.
  [[nodiscard]] std::uint32_t positions() const { return records.empty() ? 1 : record_count; }
};

/// Encodes a write: one command, or up to k_parts_max appends to different streams that are applied
/// together or not at all. Sets the item's `payload` and `record_count`.
[[nodiscard]] append_item encode_write(std::span<const command> parts);

/// Takes one write from the front of `rest`. Does not check the records. False: malformed.
[[nodiscard]] bool next_write(byte_span& rest, std::vector<command>& parts);

/// The size of the largest record as `max_record_bytes` counts it: value, key and headers.
[[nodiscard]] std::uint64_t largest_record_bytes(byte_span records);

}  // namespace cairn::proto
