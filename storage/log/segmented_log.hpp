#pragma once
// The log on disk: many segments, one of them active. The writer's side; log_reader.hpp is the
// readers' side.
//
// Terms: appended = written to the active store; durable = fdatasync'd; visible = published to
// readers. A replica publishes entries once they are committed.
//
// Owner: one thread at a time (the log actor's). Other threads may use only the results of
// reader(), publisher(), scrubber() and background().

#include "storage/base/bytes.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/read.hpp"
#include "storage/base/result.hpp"
#include "storage/base/units.hpp"
#include "storage/files/env.hpp"
#include "storage/log/config_file.hpp"
#include "storage/log/log_publisher.hpp"
#include "storage/log/log_start.hpp"
#include "storage/segment/frame.hpp"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace cairn::storage {

/// Upper limit for the size of a segment.
inline constexpr std::uint64_t k_segment_bytes_max = 4 * k_gib_bytes - 1;

class log_reader;
class log_scrubber;
class background_work;
struct log_shared;
class segment;
struct store_extent;
class durable_mark;
class spare_segments;
class slot_file;

/// Limits and sizes of one log. Changes take effect at the next segment.
struct log_config {
  /// A segment takes frames until this size. 4 KiB to 4 GiB - 1. A single larger frame gets a
  /// segment of its own.
  std::uint64_t segment_bytes = 64 * k_mib_bytes;
  /// Size of an index, at 16 bytes per frame. The log rolls when it is full. 0: a sixteenth of
  /// segment_bytes, at most 16 MiB.
  std::uint64_t index_bytes = 0;
  /// Space is reserved, and in the background filled with zeros, in steps of this many bytes ahead
  /// of the writes.
  std::uint64_t prefill_bytes = 64 * k_mib_bytes;
  /// How many sealed segments stay open for readers (two descriptors each).
  std::uint32_t open_segments_max = 64;
  /// Number of store files to prepare ahead. One trimmed file may be kept in addition. 0: none.
  std::uint32_t spare_segments_max = 1;
  /// Identifies the log. Stored in every file header; files of another log are refused.
  std::uint64_t log_id = 0;
  /// The file of a trimmed segment may be used again. It then keeps old records until they are
  /// overwritten.
  bool recycles = true;
};

/// What recovery found and did. The counts are zero after a clean close.
struct recovery_report {
  bool clean = true;                ///< the last close was graceful
  std::uint64_t scanned_bytes = 0;  ///< read to find the end
  /// Cut off the active segment: a bad write, if nothing shows that it was synced.
  std::uint64_t torn_bytes = 0;
  std::uint64_t rebuilt_indexes = 0;  ///< rebuilt from their stores
  std::uint64_t removed_files = 0;    ///< left by an interrupted roll or trim
  std::vector<std::string> warnings;  ///< one sentence each, naming file and position
  /// Base index of the segment that was loaded last. If opening has failed, look for damage there.
  log_index last_segment;
};

/// Entries from `first` up to the next run, or the end of the log, have this term.
struct stored_term_run {
  log_index first;
  term_id term;
  bool operator==(const stored_term_run&) const = default;
};

/// Where a log begins, for install() and start().
struct log_origin {
  log_index index;                ///< of the last trimmed entry; 0: none
  term_id term;                   ///< of that entry
  record_offset next_offset;      ///< of the first record after it
  shared_bytes configuration;     ///< in force there; empty: none is known
  unix_ms last_timestamp_ms = 0;  ///< of that entry; later ones are not older; 0: unknown
};

class segmented_log {
public:
  /// Opens the log in `directory`, or creates an empty one. After a crash: scans the active
  /// segment, truncates a torn write and rebuilds indexes; all of that is durable on return.
  /// Only what was published before is visible (durable.mark). Fails with corruption (names
  /// file and position; nothing has been changed), io_error, disk_full, invalid_argument (config).
  /// The directory must be locked by the caller for as long as the log lives.
  [[nodiscard]] static result<std::unique_ptr<segmented_log>> open(env& env, std::string directory,
                                                                   const log_config& config,
                                                                   recovery_report& report);

  ~segmented_log();
  segmented_log(const segmented_log&) = delete;
  segmented_log& operator=(const segmented_log&) = delete;

  /// Appends frames in order; offsets follow from record counts. Rolls to a new segment where
  /// needed (what was appended before is then durable). Returns the base offset of the first frame.
  /// Durable only after sync(), visible only once published. disk_full: nothing of this call has
  /// been appended, and the log stays usable. invalid_argument, too_large: likewise. io_error: the
  /// log is fenced, see fenced().
  /// @pre index as frame_input says; terms do not fall.
  [[nodiscard]] result<record_offset> append(std::span<const frame_input> frames);

  /// Makes everything appended durable: one fdatasync. A failure fences the log permanently.
  [[nodiscard]] status sync();

  /// Reserves space for the next frames, `bytes` in total (frame_stride_bytes each). Rolls early if
  /// the active segment is too full, which makes earlier appends durable. disk_full: not enough
  /// space. too_large: more than any segment can hold. io_error: fenced. The reservation does not
  /// cover config frames (their payloads are also written elsewhere) or frames appended with one,
  /// more than room_frames() frames, or frames stamped weeks after the first one of their segment.
  [[nodiscard]] status reserve(std::uint64_t bytes);
  /// Bytes of frames that are sure to fit; 0: unknown.
  [[nodiscard]] std::uint64_t room_bytes() const;
  /// How many frames may share room_bytes(). The index sets this limit.
  [[nodiscard]] std::uint64_t room_frames() const;
  /// The size of a new segment's index.
  [[nodiscard]] std::uint64_t index_bytes() const;

  /// Drops every entry and restarts the log after `origin`; durable on return. A crash leaves the
  /// old log or the new, empty one. disk_full, too_large: nothing has changed. io_error: fenced.
  /// @pre origin.index is beyond what is published, and origin.next_offset not below it.
  [[nodiscard]] status install(const log_origin& origin);

  /// Removes all entries from `first_removed` on; durable on return. Readers must not have seen
  /// them.
  /// @pre first_removed >= the index of the first entry kept, and the entry is not published.
  [[nodiscard]] status truncate_suffix(log_index first_removed);

  /// Durably makes `offset` the lowest offset, then removes sealed segments that lie wholly below
  /// it. invalid_argument: beyond the published end. If `offset` is not above the lowest offset,
  /// only removes segments that an earlier trim had to keep.
  [[nodiscard]] status trim_prefix(record_offset offset);

  /// Prevents all trims from removing entries from `first_held` on.
  void hold_from(log_index first_held) { first_held_ = first_held; }
  /// Leaves this much disk space free. Writes that would use it fail with disk_full.
  /// Space is taken in large steps only while `ample_bytes` stay free.
  void keep_free(std::uint64_t bytes, std::uint64_t ample_bytes) {
    kept_free_bytes_ = bytes;
    ample_bytes_ = ample_bytes - std::min(ample_bytes, bytes);
  }
  /// Removes the files that were prepared for later segments, to give their space to others.
  void drop_spares();
  /// Changes log_config::recycles. With false, durably removes the old bytes from spare files and
  /// from the active segment, which may lose its reserved room. A failed write fences the log.
  [[nodiscard]] status set_recycling(bool recycles);

  /// Makes the next append start a new segment, if the active one holds entries. What was appended
  /// is durable on return.
  [[nodiscard]] status roll();
  /// Seals the active segment now, if it holds entries, so that a trim can remove it. Its successor
  /// has the same room reserved. disk_full: nothing has changed. io_error: fenced.
  [[nodiscard]] status seal();

  /// Syncs and closes the log. Truncates index padding and unused space, so that the next open
  /// needs no scan. The log takes no more writes, even if this fails.
  [[nodiscard]] status close();

  [[nodiscard]] record_offset lowest_offset() const;
  [[nodiscard]] record_offset next_offset() const;     ///< of the next record appended
  [[nodiscard]] record_offset durable_offset() const;  ///< end of what sync() has covered
  [[nodiscard]] log_index first_index() const;  ///< of the first entry kept; next_index() if none
  [[nodiscard]] log_index next_index() const;
  [[nodiscard]] term_id last_term() const;  ///< 0 when the log has never held an entry
  [[nodiscard]] unix_ms last_timestamp_ms() const;
  /// The entry before the first one kept, and the configuration at that point.
  [[nodiscard]] log_origin start() const;
  /// The config entries kept, ascending.
  [[nodiscard]] std::vector<stored_config> configs() const;
  /// The terms of the entries kept. Cheap: looks only into segments where the term changes.
  /// corruption, io_error.
  [[nodiscard]] result<std::vector<stored_term_run>> term_runs() const;
  /// Of all frames and headers; not what is reserved ahead.
  [[nodiscard]] std::uint64_t size_bytes() const;
  [[nodiscard]] std::vector<segment_info> segments() const;
  /// One of them. @pre i < segment_count()
  [[nodiscard]] segment_info segment_at(std::size_t i) const;
  /// How many of them begin below `offset`.
  [[nodiscard]] std::size_t segments_below(record_offset offset) const;
  /// Both are cheap, unlike segments(), and can be called after each write to detect a roll.
  [[nodiscard]] std::size_t segment_count() const;
  [[nodiscard]] log_index active_base_index() const;  ///< next_index() without a segment
  /// True after a failed write or sync: the state on disk is unknown. Every later write fails with
  /// io_error.
  [[nodiscard]] bool fenced() const;
  /// True if somebody has deleted the file of the active segment. Costs one system call.
  [[nodiscard]] bool is_deleted() const;

  /// The readers' side. Thread-safe; may outlive the log.
  [[nodiscard]] std::shared_ptr<log_reader> reader() const;

  /// For the thread that learns what is committed. Thread-safe; may outlive the log.
  [[nodiscard]] log_publisher publisher() const;

  /// For the thread that looks for damage. Thread-safe; may outlive the log.
  [[nodiscard]] log_scrubber scrubber() const;

  /// Work that makes later appends faster (zero-filled spare segments, sealing old ones). Run it on
  /// any other thread; running it is optional. Thread-safe.
  [[nodiscard]] std::shared_ptr<background_work> background() const;

private:
  struct cursor;
  struct run;
  struct prepared_segment;

  segmented_log(env& env, std::string directory, const log_config& config);

  status load(recovery_report& report);
  void publish_again();
  status load_start(const std::vector<log_index>& bases);
  status finish_install(const std::vector<log_index>& bases);
  status load_configs();
  status check_names(const std::vector<log_index>& bases) const;
  status cut_recycled();
  status load_segments(const std::vector<log_index>& bases, recovery_report& report);
  [[nodiscard]] status check_frames(std::span<const frame_input> frames) const;
  [[nodiscard]] std::vector<run> plan(std::span<const frame_input> frames,
                                      std::uint64_t active_limit_bytes) const;
  /// Reserves space and prepares segments for `runs`. A failure leaves only reserved space behind.
  [[nodiscard]] status find_room(std::span<const run> runs, std::span<const frame_input> frames,
                                 std::vector<prepared_segment>& prepared);
  [[nodiscard]] bool fits(const cursor& at, const frame_input& frame) const;
  [[nodiscard]] result<prepared_segment> prepare_segment(const run& first_run,
                                                         log_index first_index);
  void discard(prepared_segment prepared);
  void discard(std::vector<prepared_segment>& prepared);
  status activate(prepared_segment prepared);
  status reserve_active(std::uint64_t end_bytes);
  /// ok, or disk_full with the reason why `path` cannot grow by this size.
  [[nodiscard]] status disk_has(std::uint64_t bytes, const std::string& path) const;
  [[nodiscard]] bool has_entries_for(std::uint64_t bytes) const;
  status begin_segment(std::uint64_t bytes);
  status write_run(const run& part, std::span<const frame_input> frames);
  /// How many sealed segments, from the front, lie wholly below `offset`.
  [[nodiscard]] std::size_t count_below(record_offset offset);
  /// True if the segment is published, not held, and takes no more writes.
  [[nodiscard]] bool may_go(const segment& part);
  status remove_front(std::size_t count);
  /// The start of the log after removing its first `count` segments.
  [[nodiscard]] log_start start_after(std::size_t count) const;
  status save_start(const log_start& next);
  status drop_segments();
  /// Looks up the term and time of the last entry, even if the last segment is empty.
  void note_last_entry();
  /// Header of an entry that is kept.
  [[nodiscard]] result<frame_header> header_of(log_index index) const;
  status note_configs(std::span<const frame_input> frames);
  void forget_configs_from(log_index first_removed);
  status save_configs();
  status reopen_for_writing(const std::shared_ptr<segment>& target);
  /// What remains of a segment when only its first entries are kept.
  [[nodiscard]] result<store_extent> extent_before(const std::shared_ptr<segment>& target,
                                                   std::uint64_t entries_kept);
  status cut_active(const store_extent& kept);
  status fence(status failed);
  void set_mark(const segment& of, std::uint64_t position_bytes, std::uint64_t index_checksum = 0);
  status fill_ahead();
  void request_spare();
  void spread_zeros(std::uint64_t written_bytes);
  [[nodiscard]] status refusal() const;

  env& env_;
  std::string directory_;
  log_config config_;
  std::shared_ptr<log_shared> shared_;
  std::shared_ptr<segment> active_;  // null while the log has no segment
  std::unique_ptr<durable_mark> mark_;
  std::unique_ptr<slot_file> start_file_;
  log_start start_;
  std::vector<stored_config> configs_;  // ascending; only the last before the start matters
  bool configs_changed_ = false;        // the file still lists dropped configurations
  std::uint64_t room_end_ = 0;          // the active segment always takes frames up to here
  std::uint64_t owed_zeros_bytes_ = 0;  // to the spare
  std::uint64_t usual_sync_bytes_ = 0;  // a moving average over about eight syncs
  std::shared_ptr<spare_segments> spares_;
  std::shared_ptr<background_work> background_;
  // Invariant: lowest <= durable_offset_ <= next_offset_.
  std::uint64_t sealed_bytes_ = 0;  // of all segments but the active one
  record_offset next_offset_;
  record_offset durable_offset_;
  log_index next_index_{1};
  log_index durable_index_;
  term_id last_term_;
  unix_ms last_timestamp_ms_ = 0;
  log_index first_held_{0xffff'ffff'ffff'ffff};
  std::uint64_t kept_free_bytes_ = 0;
  std::uint64_t ample_bytes_ = 0;  // on top of that
  bool roll_before_next_ = false;
  bool fenced_ = false;
  bool closed_ = false;
};

}  // namespace cairn::storage
