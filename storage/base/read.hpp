// Read requests and replies. The same types are used from the gateway to storage.
#pragma once

#include "storage/base/stream.hpp"

#include <chrono>
#include <functional>
#include <memory>
#include <vector>

namespace cairn {

enum class read_subject : std::uint8_t {
  records,   ///< of one stream
  log,       ///< the records of all streams with a prefix, in commit order; offsets are positions
  stream,    ///< the description of one stream
  streams,   ///< the descriptions of all streams with a prefix, by name
  cursors,   ///< of one stream
  defaults,  ///< for new streams with a prefix; listed as streams whose name is their prefix
  // For backups. The reply has one frame, whose payload is a page (proto/backup_page.hpp).
  saved_streams,  ///< streams with a prefix, starting at id `offset`
  saved_runs,     ///< runs of those and of deleted streams, in positions [offset, end)
};

enum class read_start : std::uint8_t {
  at_offset,  ///< `read_request::offset`
  earliest,   ///< the lowest offset kept
  latest,     ///< `read_request::offset` records before the end
  at_time,    ///< the first record that is not older than `read_request::time_ms`
  at_cursor,  ///< the cursor `read_request::name`
};

struct read_request {
  using name_filter = std::function<bool(std::string_view)>;

  read_subject subject = read_subject::records;
  std::string stream{};  ///< its name, or the prefix
  /// From an earlier reply. If that stream has been deleted, the read fails with stream_deleted. 0:
  /// any stream with this name.
  std::uint64_t stream_id = 0;
  read_start start = read_start::earliest;
  record_offset offset{};
  unix_ms time_ms = 0;
  std::uint32_t max_records = 100;  ///< or streams; for records a hint, as frames are never split
  std::uint64_t max_bytes = 1024 * 1024;  ///< also a hint; the first frame is always returned
  std::chrono::milliseconds wait{0};      ///< for a record, if there is none yet
  bool linearizable = false;              ///< learn the end from the leader first
  bool may_be_missing = false;            ///< a stream that does not exist counts as empty
  bool waits_for_stream = false;  ///< `wait` ends when the stream exists, even without a record
  bool needs_record = false;      ///< a start at the end fails with offset_not_written
  /// By the rules of Durable Streams: `wait` ends when the stream is closed, and a deleted stream
  /// that still has forks fails with stream_deleted.
  bool durable = false;

  std::string name{};    ///< of a cursor (empty: all), or where a list of streams resumes
  bool grouped = false;  ///< a list groups names at the next slash
  std::shared_ptr<const name_filter> shown{};  ///< streams in a list; any thread; null: all
  record_offset end{};                         ///< with read_subject::saved_runs

  bool operator==(const read_request&) const = default;
};

/// Consecutive records of one stream. Record i of the payload has offset `base_offset + i`.
struct record_frame {
  record_offset base_offset;
  std::uint32_t record_count = 0;  ///< 0: the payload is a command that deleted or trimmed
  unix_ms timestamp_ms = 0;        ///< of all of its records
  term_id term;
  log_index index;
  shared_bytes payload;      ///< cairn.v1.RecordBatch, checksum verified
  record_offset position{};  ///< of the first record
  std::string stream{};      ///< only with read_subject::log
};

struct read_reply {
  record_offset start;  ///< the request's start, as an offset
  std::vector<record_frame> frames;
  log_range bounds;             ///< of the stream or log at the time of the read
  std::uint64_t stream_id = 0;  ///< counts creations and is never reused; 0: no such stream
  record_offset searched_to{};  ///< with read_subject::log: where the next read starts

  std::vector<stream_info> streams{};
  std::vector<std::string> groups{};
  std::string resume_after{};  ///< empty: the list is complete
  std::vector<cursor_info> cursors{};
  bool closed = false;  ///< `bounds.next` is final
};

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
};

}  // namespace cairn
