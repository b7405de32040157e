// Commands: what data entries carry. A command is a header, followed by its records if it is an
// append. Every replica applies them in order (actors/state). Layout in
// docs/internals/formats/record.md.
//
// To a reader of cairn.v1.RecordBatch a header is an unknown field. So consecutive appends form one
// batch without a copy.
#pragma once

#include "storage/base/checksum.hpp"
#include "storage/base/jumps.hpp"
#include "storage/base/stream.hpp"
#include "storage/base/varint.hpp"

#include <optional>
#include <span>
#include <variant>
#include <vector>

namespace cairn::proto {

/// Producer epochs and sequence numbers are below this, so adding one never overflows.
inline constexpr std::uint64_t k_sequence_limit = std::uint64_t{1} << 63;
/// Kafka's sequence numbers wrap here.
inline constexpr std::uint64_t k_batch_sequence_limit = std::uint64_t{1} << 31;
[[nodiscard]] constexpr std::uint64_t sequence_after(std::uint64_t seq, std::uint64_t records) {
  return (seq + records) % k_batch_sequence_limit;
}
/// Numbers wrap, so the nearer way counts.
[[nodiscard]] constexpr bool sequence_precedes(std::uint64_t a, std::uint64_t b) {
  const std::uint64_t ahead = (b - a) % k_batch_sequence_limit;
  return ahead != 0 && ahead < k_batch_sequence_limit / 2;
}
/// Streams in one atomic append.
inline constexpr std::size_t k_parts_max = 1000;

/// Identifies an append across nodes and retries, within its stream.
struct append_identity {
  hash128 hash{};         ///< of the idempotency key, or of the producer's id
  bool producer = false;  ///< false: `epoch` and `seq` are 0
  std::uint64_t epoch = 0;
  std::uint64_t seq = 0;
  /// The producer is a Kafka client: `seq` is the number of the first record, and the body does not
  /// matter. Only in a write of one append, and from k_cluster_version_kafka.
  bool batch = false;
  /// With `batch`: an earlier batch may be missing, so an unknown producer must not start here.
  bool continues = false;
  /// With `batch`: its client knows that the numbers before `seq` have failed, and has given them
  /// up. From k_cluster_version_one_history.
  bool skips = false;
  /// Its client asks for command::forgets_refusal, and cannot do without it. Not stored.
  bool retries_conflicts = false;

  bool operator==(const append_identity&) const = default;
};

[[nodiscard]] append_identity identity_of_key(std::string_view key);
/// @pre both numbers < k_sequence_limit.
[[nodiscard]] append_identity identity_of_producer(std::string_view id, std::uint64_t epoch,
                                                   std::uint64_t seq);

/// What a command does.
namespace op {
struct append {
  byte_span records{};  ///< cairn.v1.RecordBatch
  std::uint32_t count = 0;
};
struct create {
  settings_change settings{};
  std::uint64_t node_record_bytes = 0;  ///< the record limit of the node that took the request
};
struct configure {
  settings_change settings{};
};
struct remove {};
/// Removes the stream if it had expired at this time.
struct expire {
  std::uint64_t time_ms = 0;
};
struct trim {
  std::uint64_t before_offset = 0;
};
struct set_cursor {
  std::string_view name{};
  std::uint64_t offset = 0;
};
struct remove_cursor {
  std::string_view name{};
};
/// For new streams whose name starts with `command::stream`.
struct set_defaults {
  settings_change settings{};
};
struct set_streams_max {
  std::uint64_t streams_max = 0;
};
/// The stream was read: its TTL starts again.
struct renew {};
struct restore {
  byte_span page{};  ///< proto/backup_page.hpp
  std::uint32_t positions = 0;
};
/// About a subscription, or a cursor on the whole log. From k_cluster_version_consumers.
struct consumer {
  std::string_view body{};  ///< cairn.v1.ConsumerCommand
};
/// About a Kafka topic or consumer group. From k_cluster_version_kafka.
struct kafka {
  std::string_view body{};  ///< cairn.v1.KafkaCommand
};
/// Removes all partitions of the topic `command::stream`. From k_cluster_version_kafka.
struct remove_topic {
  byte_span removals{};  ///< proto::removals_of()
  std::uint32_t partitions = 0;
};
/// About the objects in the bucket. From k_cluster_version_history.
struct history {
  std::string_view body{};  ///< cairn.v1.HistoryCommand
};
/// Sets or resets cluster settings. From k_cluster_version_settings.
struct patch_settings {
  std::string_view body{};  ///< proto::encode_patch()
};
/// Begins or ends a round of compaction. From k_cluster_version_gaps.
struct compaction {
  std::string_view body{};  ///< cairn.v1.CompactionCommand
};
/// About a Kafka transaction. From k_cluster_version_gaps.
struct transaction {
  std::string_view body{};  ///< cairn.v1.TransactionCommand
};
/// Sets or removes the quota of a prefix. From k_cluster_version_access.
struct quota {
  std::string_view body{};  ///< cairn.v1.Quota
};
/// Changes the cluster's rules or tokens. From k_cluster_version_access.
struct access {
  std::string_view body{};  ///< cairn.v1.AccessCommand
};
/// One step of a break. From k_cluster_version_breaks.
struct jump {
  std::string_view body{};                    ///< cairn.v1.Break
  std::uint64_t positions = k_jump_step_min;  ///< at most k_jump_step_max
};
/// Replaces the topic `command::stream` by the empty copy of an undo. From
/// k_cluster_version_breaks. A gateway has only the page of a restore as `body`: see
/// encode_merge().
struct merge {
  std::string_view body{};
  std::uint64_t positions = 1;  ///< at most one for each byte of `body`
};
}  // namespace op

/// The index is the kind's number on disk. Each kind has a row in the table in command.cpp.
using operation = std::variant<op::append, op::create, op::configure, op::remove, op::expire,
                               op::trim, op::set_cursor, op::remove_cursor, op::set_defaults,
                               op::set_streams_max, op::renew, op::restore, op::consumer, op::kafka,
                               op::remove_topic, op::history, op::patch_settings, op::compaction,
                               op::transaction, op::quota, op::access, op::jump, op::merge>;

/// How a node treats all commands of one kind.
struct command_traits {
  /// It can take something of a subject's share. Deletions and trims must not name their subject,
  /// because clients parse them in backups.
  bool has_subject = false;
  bool needs_time = true;      ///< a clock that is not set must not stamp it
  bool is_upkeep = false;      ///< see command::is_upkeep()
  std::uint32_t version = 0;   ///< the cluster version from which clients may ask for it
  std::string_view feature{};  ///< names it in the refusal below that version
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

/// What must hold for a command, besides its expected offset. From k_cluster_version_undo.
struct conditions {
  std::optional<std::uint64_t> stream_id{};  ///< a missing stream has the id 0
  /// Whether the stream, cursor or subscription that the command names exists.
  std::optional<bool> exists{};

  [[nodiscard]] bool any() const { return stream_id || exists; }
  bool operator==(const conditions&) const = default;
};

/// An operation, and the fields that the header of every kind can carry. Does not own its strings
/// and bytes.
struct command {
  std::string_view stream{};
  operation what{};
  std::optional<record_offset> expected{};    ///< the stream's next offset, or the cursor's offset
  std::optional<append_identity> identity{};  ///< only in the first command of a write
  std::uint64_t body_hash = 0;                ///< of the whole write; set by encode_write()
  bool may_create = true;                     ///< an append creates a missing stream
  std::optional<durable_write> durable{};     ///< only in a write of one command
  /// The subject_id of its sender, whose share it uses; 0: none. Only in the first command of a
  /// write, and from k_cluster_version_safeguards.
  std::uint64_t subject = 0;
  /// A missed condition leaves the key unused. Likewise from k_cluster_version_safeguards.
  bool forgets_refusal = false;
  /// A cairn.v1.ConsumerCommand with acks, which succeed or fail together with the write. Only in
  /// the first append of a write, and from k_cluster_version_consumers.
  std::string_view acks{};
  /// Refused with `forbidden` if a Kafka group has committed its cursor(). From
  /// k_cluster_version_group_cursors.
  bool spares_groups = false;
  /// `producer_id` becomes a recent producer of the stream. Only with the identity of a batch, and
  /// from k_cluster_version_whole_copies.
  bool names_producer = false;
  /// Not empty: the append belongs to the open transaction of this id, and `producer_id` has sent
  /// it. Only with the identity of a batch, and from k_cluster_version_gaps.
  std::string_view transaction{};
  std::int64_t producer_id = 0;
  /// The removal of a cursor checks `expected` only with `exists`, because older nodes wrote it to
  /// no effect.
  conditions only_if{};
  /// The name of its subject, for the list of removals. Only if may_remove(), and from
  /// k_cluster_version_undo.
  std::string_view sender{};
  /// The epoch of the rules and tokens that have allowed it; 0: it needs none. Not stored: the
  /// leader checks it. Only in the first command of a write.
  std::uint64_t access_epoch = 0;
  /// Neither is stored, and only the first command of a write has them.
  queue_key queue = k_shared_queue;
  bool may_be_shed = false;  ///< its client retries a refusal; see overload_guard

  template <class Op>
  [[nodiscard]] bool is() const {
    return std::holds_alternative<Op>(what);
  }
  /// Null: it is of another kind.
  template <class Op>
  [[nodiscard]] const Op* as() const {
    return std::get_if<Op>(&what);
  }
  /// What follows the header: the records of an append, the page of a restore, the removals of a
  /// topic, or nothing.
  [[nodiscard]] op::append body() const {
    if (const auto* append = as<op::append>()) return *append;
    if (const auto* topic = as<op::remove_topic>()) return {topic->removals, topic->partitions};
    const auto* restore = as<op::restore>();
    return restore != nullptr ? op::append{restore->page, restore->positions} : op::append{};
  }
  /// The cursor of `stream` that it sets or removes. Empty: none.
  [[nodiscard]] std::string_view cursor() const {
    if (const auto* set = as<op::set_cursor>()) return set->name;
    const auto* remove = as<op::remove_cursor>();
    return remove != nullptr ? remove->name : std::string_view();
  }
  [[nodiscard]] const command_traits& traits() const;
  /// True if it may free disk space, or keeps a stream from expiring. A nearly full follower still
  /// writes it.
  [[nodiscard]] bool is_upkeep() const;
  /// True for a client's request that can end records.
  [[nodiscard]] bool may_remove() const;
  /// The settings that it names; none for a kind without settings.
  [[nodiscard]] settings_change settings() const;
  /// The leader expected a refusal or a duplicate, and left the records out.
  [[nodiscard]] bool stripped() const { return body().count > 0 && body().records.empty(); }
  /// How many positions it takes in the log.
  [[nodiscard]] std::uint32_t positions() const {
    if (const auto* step = as<op::jump>()) return static_cast<std::uint32_t>(step->positions);
    if (const auto* call = as<op::merge>()) return static_cast<std::uint32_t>(call->positions);
    return body().records.empty() ? 1 : body().count;
  }
};

/// Encodes a write: one command, or up to k_parts_max appends to different streams that are applied
/// together or not at all. Sets the item's `payload` and `record_count`.
[[nodiscard]] append_item encode_write(std::span<const command> parts);

/// Takes one write from the front of `rest`. Does not check the records. False: malformed.
[[nodiscard]] bool next_write(byte_span& rest, std::vector<command>& parts);

/// The size of the largest record as `max_record_bytes` counts it: value, key and headers.
[[nodiscard]] std::uint64_t largest_record_bytes(byte_span records);

}  // namespace cairn::proto
