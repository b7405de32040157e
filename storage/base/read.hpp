// Read requests and replies. The same types are used from the gateway to storage.
// Each query names the type of its reply.
//
// Positions are shown ones (see log_jumps), except in the pages of streams and of backups, and
// where a comment calls them stored.
#pragma once

#include "storage/base/check.hpp"
#include "storage/base/consumer_queries.hpp"
#include "storage/base/stream.hpp"
#include "storage/base/topic.hpp"
#include "storage/base/usage.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <variant>
#include <vector>

namespace cairn {

namespace proto {
class record_filter;
}

/// At the lowest offset kept.
struct start_earliest {
  bool operator==(const start_earliest&) const = default;
};
/// Counts offsets, back from the end of what the query may read.
struct start_before_end {
  std::uint64_t records = 0;
  bool operator==(const start_before_end&) const = default;
};
/// At the first record that is not older.
struct start_at_time {
  unix_ms time_ms = 0;
  bool operator==(const start_at_time&) const = default;
};
struct start_at_cursor {
  std::string name;
  bool operator==(const start_at_cursor&) const = default;
};
/// Counts the selected records of the log, back from its end. The node never gets it: net::follower
/// turns it into a position, with tail_query.
struct start_at_last {
  std::uint64_t records = 0;
  bool operator==(const start_at_last&) const = default;
};
using read_start = std::variant<start_earliest, record_offset, start_before_end, start_at_time,
                                start_at_cursor, start_at_last>;

/// Which records to read. The limits are hints: frames are never split, and the first is returned.
struct read_page {
  read_start start{};
  std::uint32_t max_records = 100;
  std::uint64_t max_bytes = 1024 * 1024;
  std::chrono::milliseconds wait{0};  ///< for a record, if there is none yet
  bool operator==(const read_page&) const = default;
};

/// Consecutive offsets of one stream. The payload may skip some: use proto::record_walk.
struct record_frame {
  record_offset base_offset;
  std::uint32_t record_count = 0;  ///< of offsets; 0: the payload is a deletion or a trim
  unix_ms timestamp_ms = 0;        ///< of all of its records
  term_id term;
  log_index index;
  shared_bytes payload;          ///< cairn.v1.RecordBatch, checksum verified
  record_offset position{};      ///< of the first record
  std::string stream{};          ///< only with log_query and last_query
  std::uint32_t rest_count = 0;  ///< offsets of the same append that follow
};

/// A page of a stream, or of the log. Invariants: an offset of a stream in [start, searched_to)
/// that has no record here is a gap. Each frame has a record at `start` or at its base, whichever
/// is later.
struct records_reply {
  record_offset start{};  ///< the query's start, as an offset
  std::vector<record_frame> frames{};
  log_range bounds{};           ///< at the time of the read
  std::uint64_t stream_id = 0;  ///< see stream_info; 0: no such stream, or the log
  record_offset searched_to{};  ///< where the next read starts, if all frames are used
  bool closed = false;          ///< `bounds.next` is final
  bool uses_bucket = false;     ///< of a stream: the frames are from the bucket
  record_offset stable{};  ///< committed reads end here: at the first open record, or `bounds.next`
  record_offset compact_to{};      ///< of a stream: below it, a later read may have fewer records
  record_offset first_position{};  ///< of the log: the cluster's retention has passed all before it

  /// Where a reader stands before it uses a frame: at the first record, or at the end of the
  /// search.
  [[nodiscard]] record_offset first_offset() const {
    return std::max(start, frames.empty() ? searched_to : frames[0].base_offset);
  }
};

/// Records of one stream.
struct records_query {
  using reply = records_reply;
  std::string stream{};
  /// From an earlier reply. If that stream has been deleted, the read fails with stream_deleted. 0:
  /// any stream with this name. An id from before the last break is valid up to the stream's
  /// border; a start beyond it fails with rolled_back.
  std::uint64_t stream_id = 0;
  read_page page{};
  bool may_be_missing = false;    ///< a stream that does not exist counts as empty
  bool waits_for_stream = false;  ///< the wait ends when the stream exists, even without a record
  bool needs_record = false;      ///< at the start; else offset_not_written or offset_removed
  /// By the rules of Durable Streams: the wait ends when the stream is closed, and a deleted stream
  /// that still has forks fails with stream_deleted.
  bool durable = false;
  bool uncommitted = false;  ///< also read from the stable offset on; never aborted records
  /// If the records of the first frame are larger than this on average, the read may fail with
  /// too_large instead of loading them.
  std::uint64_t record_bytes_max = UINT64_MAX;
  /// For the node's own readers, instead of `stream_id`. All other ids in this file are shown ones,
  /// except in the pages of backups: see break_table.
  std::uint64_t stored_id = 0;
  bool operator==(const records_query&) const = default;
};

/// Stored positions [first, second) in which a prefix selects no live record, the highest first.
using quiet_ranges = std::vector<std::pair<std::uint64_t, std::uint64_t>>;

/// The records of all streams with a prefix, in commit order, up to the first one in an open
/// transaction. Offsets are positions.
struct log_query {
  using reply = records_reply;
  std::string prefix{};
  read_page page{};
  std::shared_ptr<const quiet_ranges> quiet{};  ///< from a tail_query; saves a scan. May be null
  bool operator==(const log_query&) const = default;
};

/// How far a search from the end of the log has come. `searched_from` and `quiet_to` are stored.
struct tail_reply {
  std::optional<std::uint64_t> searched_from{};  ///< it has all runs that start here or later
  /// Of the oldest record that counts. Without any, that of the oldest selected run, or the end.
  record_offset start{};
  std::uint64_t records = 0;         ///< that count
  std::uint64_t examined_bytes = 0;  ///< that it has read
  quiet_ranges quiet{};              ///< some of those that it has passed
  std::uint64_t quiet_to = 0;        ///< where the oldest selected run starts, or the end
  record_offset first_position{};    ///< as in records_reply
  bool is_complete = false;          ///< it has enough records, or there are no others
  bool operator==(const tail_reply&) const = default;
};

/// One step of the search for the place from which a log_query gives its last `records`.
struct tail_query {
  using reply = tail_reply;
  std::string prefix{};
  std::uint64_t records = 0;
  std::shared_ptr<const proto::record_filter> filter{};  ///< only its matches count; null: all
  tail_reply so_far{};                                   ///< the reply of the previous step
  bool operator==(const tail_query&) const = default;
};

struct last_reply {
  std::vector<record_frame> frames{};  ///< of one record each; may be none though streams are left
  record_offset position{};            ///< the query's, or where a log_query would end
  std::string resume_after{};          ///< empty: no streams are left
};

/// The last committed record before a position, of each stream with a prefix, by name. If that
/// record is gone, the stream's oldest live one stands in.
struct last_query {
  using reply = last_reply;
  std::string prefix{};
  std::string after{};                      ///< a stream name
  std::optional<record_offset> position{};  ///< nothing: where a log_query would end
  std::uint32_t max_records = 100;          ///< at least 1
  std::uint64_t max_bytes = 1024 * 1024;    ///< a hint, as in read_page
  // The node sets these two for the first step of a linearizable list. They fail it with
  // unavailable while an open transaction keeps its position too low.
  bool must_be_current = false;  ///< no committed record with the prefix may follow the position
  record_offset must_reach{};    ///< the lowest stored position that will do
  bool operator==(const last_query&) const = default;
};

/// Where a reader stands in one stream of a set.
struct stream_place {
  std::string stream{};
  record_offset offset{};       ///< of the next record that it wants
  std::uint64_t stream_id = 0;  ///< from an earlier reply; 0: any stream with this name, or none
  bool operator==(const stream_place&) const = default;
};

struct set_reply {
  /// The numbers of the places that are not at the end of their stream on this node. A read of that
  /// stream tells more: it has records or a gap there, or is gone, or this node is behind.
  std::vector<std::size_t> ready{};
  std::vector<log_range> ends{};        ///< of each place's stream. Its lowest offset may be higher
  std::vector<record_offset> stable{};  ///< likewise
  std::vector<std::uint64_t> record_bytes{};  ///< likewise: the mean of all that it ever had
};

/// Which streams of a set have something to read. Reads no records.
struct set_query {
  using reply = set_reply;
  static constexpr std::size_t k_places_max = 65536;  ///< more fail with too_large
  std::vector<stream_place> places{};
  std::chrono::milliseconds wait{0};  ///< for any of them, if none is ready yet
  bool uncommitted = false;  ///< else all from the stable offset to the next one counts as the end
  bool operator==(const set_query&) const = default;
};

/// Starts the detail of a read that is unavailable because of the bucket.
inline constexpr std::string_view k_bucket_read_failed =
    "cannot read old records from the bucket: ";

struct stream_reply {
  stream_info info{};
  bool uses_bucket = false;      ///< some of its records may be in the bucket
  record_offset indexed_from{};  ///< where its index of producers' times begins
  unix_ms highest_ms = 0;        ///< in that index, also of removed records; 0: it has none
  std::uint64_t generation = 0;  ///< the query's, or what has taken its place at a break
};

/// The description of one stream.
struct stream_query {
  using reply = stream_reply;
  std::string stream{};
  bool durable = false;  ///< a deleted stream that still has forks fails with stream_deleted
  /// The stream id in a Durable Streams offset. That may be the id of a fork's source, or made up;
  /// only that of an earlier stream fails with stream_deleted, unless this one has inherited the
  /// offset `generation_record` from it.
  std::uint64_t generation = 0;
  std::uint64_t generation_record = 0;
  std::uint64_t stream_id = 0;  ///< as in records_query
  /// Do not wait for the bucket: the lowest offset and the bytes may be estimates.
  bool estimate = false;
  bool hurries = false;  ///< a slow bucket gives estimates too; only for answers that mark them
  // Both raise the lowest offset, and lower the bytes.
  bool lasting = false;     ///< leave out what the next step of a topic's `retention_bytes` removes
  unix_ms producer_ms = 0;  ///< leave out the runs before the first with this time in the index
  std::uint64_t stored_id = 0;  ///< as in records_query
  bool operator==(const stream_query&) const = default;
};

struct list_reply {
  std::vector<stream_info> streams{};
  std::vector<std::string> groups{};
  std::string resume_after{};  ///< empty: the list is complete
};

/// The descriptions of all streams with a prefix, by name.
struct list_query {
  using reply = list_reply;
  using name_filter = std::function<bool(std::string_view)>;
  std::string prefix{};
  std::string after{};  ///< `resume_after` of the previous reply
  std::uint32_t max_names = 100;
  bool grouped = false;                        ///< group names at the next slash
  std::shared_ptr<const name_filter> shown{};  ///< called on any thread; null: all
  bool operator==(const list_query&) const = default;
};

struct cursors_reply {
  std::vector<cursor_info> cursors{};
  log_range bounds{};  ///< of their stream. Its lowest offset may be higher
  std::uint64_t stream_id = 0;
};

struct cursors_query {
  using reply = cursors_reply;
  std::string stream{};
  std::string name{};           ///< empty: all
  std::uint64_t stream_id = 0;  ///< as in records_query
  bool operator==(const cursors_query&) const = default;
};

/// The defaults for new streams, listed as streams whose name is their prefix.
struct defaults_query {
  using reply = list_reply;
  std::string prefix{};
  bool operator==(const defaults_query&) const = default;
};

struct removal_info {
  std::uint64_t position = 0;
  unix_ms time_ms = 0;
  unix_ms until_ms = 0;
  std::string subject{};
  std::string_view kind{};  ///< a literal
  std::string stream{};     ///< empty: the cluster's retention
  std::uint64_t stream_id = 0;
  std::uint64_t partitions = 0;
  bool is_held = false;  ///< by an unfinished undo, so it outlasts `until_ms`
  bool is_undone = false;
};

struct removals_reply {
  std::vector<removal_info> removals{};
  std::optional<std::uint64_t> next{};  ///< `below` for the next page
};

/// The removals that can be undone, the newest first. A page has all or none of one position.
struct removals_query {
  using reply = removals_reply;
  std::string prefix{};
  std::uint64_t below = UINT64_MAX;  ///< a position
  std::uint64_t limit = 100;         ///< at least 1
  std::string subject{};             ///< only those that it has asked for; empty: all
  bool operator==(const removals_query&) const = default;
};

/// Whether a page of a backup may wait for the history's bucket.
enum class bucket_use : std::uint8_t {
  needed,
  wanted,  ///< the same to a node, but a failure of the bucket is not worth a retry
  none,    ///< lowest offsets may be too low; positions in the bucket are a page without runs
};

struct backup_reply {
  shared_bytes page{};  ///< see proto/backup_page.hpp
};

/// For backups: the streams with a prefix, by id.
struct saved_streams_query {
  using reply = backup_reply;
  std::string prefix{};
  std::uint64_t from = 0;  ///< a stream id
  /// After the last stream, the consumers at this place (proto/saved_consumers.hpp). Empty: none.
  std::string consumers{};
  bucket_use bucket = bucket_use::needed;
  bool operator==(const saved_streams_query&) const = default;
};

/// Likewise: the runs of those streams and of deleted ones, in the positions [from, to).
struct saved_runs_query {
  using reply = backup_reply;
  std::string prefix{};
  std::uint64_t from = 0;
  std::uint64_t to = 0;
  bucket_use bucket = bucket_use::needed;
  bool operator==(const saved_runs_query&) const = default;
};

/// A stream right before a removal. Removals are named by the numbers of their rows.
struct removed_place {
  std::uint64_t removal = 0;
  std::uint64_t stream = 0;
  std::uint64_t row = 0;  ///< the first from `removal` on that has the stream; 0: none
  /// Asks for the runs with the offsets [offset, end). If `end` is 0, for the stream's description.
  std::uint64_t offset = 0;
  std::uint64_t end = 0;
  bool operator==(const removed_place&) const = default;
};

/// For an undo: as many of the places as fit a page. Without any, the removals of a prefix.
/// not_found: a removal has ended; corruption: an offset is not stored.
struct removed_query {
  using reply = backup_reply;
  static constexpr std::size_t k_places_max = 80;  ///< they fit a URL
  std::string prefix{};
  std::uint64_t from = 0;  ///< the number of a removal
  std::vector<removed_place> places{};
  bool with_later = false;  ///< a description includes what was appended after the removal
  bool operator==(const removed_query&) const = default;
};

struct empty_reply {};

/// A timer: it reads nothing, and is answered after this time.
struct pause_query {
  using reply = empty_reply;
  std::chrono::nanoseconds length{0};
  bool operator==(const pause_query&) const = default;
};

struct any_query
    : std::variant<records_query, log_query, stream_query, list_query, cursors_query,
                   defaults_query, saved_streams_query, saved_runs_query, removed_query, set_query,
                   subscriptions_query, pending_query, work_query, backlog_query, log_cursors_query,
                   stream_cursors_query, topics_query, groups_query, pause_query, last_query,
                   redrive_query, seek_query, transactions_query, removals_query, quotas_query,
                   usage_query, tail_query> {
  using variant::variant;
  any_query();
  any_query(const any_query&);
  any_query(any_query&&) noexcept;
  any_query& operator=(const any_query&);
  any_query& operator=(any_query&&) noexcept;
  ~any_query();
  bool operator==(const any_query&) const;
};

struct read_request {
  any_query what{};
  bool linearizable = false;  ///< learn the end from the leader first
  unix_ms now_ms = 0;         ///< the log's time. The node sets it if wants_time()
  bool skips_bucket = false;  ///< fail with would_block instead of asking the bucket

  /// Null: it asks something else.
  template <class Query>
  [[nodiscard]] const Query* as() const {
    return std::get_if<Query>(&what);
  }
  [[nodiscard]] bool wants_time() const {
    return as<subscriptions_query>() != nullptr || as<log_cursors_query>() != nullptr ||
           as<stream_cursors_query>() != nullptr || as<groups_query>() != nullptr ||
           as<transactions_query>() != nullptr || as<seek_query>() != nullptr;
  }
  /// Null: it asks for no records.
  [[nodiscard]] read_page* page() {
    if (auto* const records = std::get_if<records_query>(&what)) return &records->page;
    auto* const of_log = std::get_if<log_query>(&what);
    return of_log == nullptr ? nullptr : &of_log->page;
  }
  bool operator==(const read_request&) const = default;
};

/// Where a reader goes on after rolled_back.
struct resume_point {
  std::optional<record_offset> offset{};
  std::uint64_t stream_id = 0;               ///< with `offset`
  std::optional<shown_position> position{};  ///< not known after a restore
};

/// The reply to a read_request: the type that its query names.
struct read_reply
    : std::variant<empty_reply, records_reply, last_reply, set_reply, stream_reply, list_reply,
                   cursors_reply, backup_reply, consumers_reply, topics_reply, groups_reply,
                   transactions_reply, removals_reply, quotas_reply, usage_reply, tail_reply> {
  using variant::variant;
  read_reply();
  read_reply(const read_reply&);
  read_reply(read_reply&&) noexcept;
  read_reply& operator=(const read_reply&);
  read_reply& operator=(read_reply&&) noexcept;
  ~read_reply();
};

/// @pre `any` is the read_reply to a query that names `Reply`.
template <class Reply, class Any>
[[nodiscard]] auto& reply_as(Any& any) {
  auto* const reply = std::get_if<Reply>(&any);
  CAIRN_CHECK(reply != nullptr, "a reply of kind {} does not fit its query", any.index());
  return *reply;
}

struct segment_info {
  log_index base_index;  ///< names the segment; 0 for a cleaned one
  record_offset base_offset;
  record_offset next_offset;  ///< base_offset if no entry has records
  std::uint64_t size_bytes = 0;
  bool sealed = false;
  // Of the first and the last entry; 0 while there is none.
  unix_ms first_timestamp_ms = 0;
  unix_ms last_timestamp_ms = 0;
  std::uint64_t dead_bytes = 0;  ///< the cleaner's latest estimate
  bool compressed = false;
  std::uint64_t saved_bytes = 0;  ///< by compressing its records
};

/// Sums over the segments that a description of the log does not list.
struct unlisted_segments {
  std::uint64_t count = 0;
  std::uint64_t dead_bytes = 0;
  std::uint64_t saved_bytes = 0;
};

}  // namespace cairn
