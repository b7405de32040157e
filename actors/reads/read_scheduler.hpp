#pragma once
// The algorithm of a read, for all reads of one client thread. Uses no CAF, clock or thread and
// never waits for the disk, so both a gateway port and the simulator can drive it.
//
//   reads.start(...); reads.confirmed(...); reads.log_grew();   // as many as there are
//   read_effects out = reads.work();                            // again while has_work()
//
// A read first tries the page cache. What it finds there decides the next step:
//   - the run tables need the disk: a `search`, on a thread that may block;
//   - only the records do: a `segment_read`, for the segment that has them;
//   - they are in the bucket: a `pack_read`, which takes none of the turns at the disk;
//   - damage: a `repair_step`, and then it starts again;
//   - not there: `ask_leader` and start again, because this node may be behind;
//   - only a gap: it goes on behind it, after the other reads have had their turn;
//   - no record yet: it waits for a change of its streams, or for the end of its `wait`.
//
// Invariants: each read is answered exactly once, unless it is cancelled. Until then it is in one
// place: in a queue, behind one question, or waiting. It holds no records there.

#include "actors/replica/admission_control.hpp"
#include "actors/replica/log_observer.hpp"
#include "actors/replica/messages.hpp"
#include "actors/streams/read/stream_reader.hpp"

#include <deque>
#include <set>
#include <unordered_map>
#include <variant>

namespace cairn::actors {

/// Wait until this node has applied all that the leader has committed. Answer with confirmed().
struct ask_leader {};
/// Run stream_reader::find(). Answer with found().
struct search {
  read_request request;
};
/// Wait for log_repair, or with `of_table` for stream_store::repair(). Answer with repaired().
struct repair_step {
  await_repair wanted;
  bool of_table = false;
};

struct read_effects {
  /// The driver answers each exactly once, also for a cancelled read. It answers a segment_read
  /// with fetched(), and a pack_read with downloaded().
  using question = std::variant<ask_leader, search, segment_read, pack_read, repair_step>;

  std::vector<std::pair<request_id, read_outcome>> answers;
  std::vector<std::pair<request_id, question>> questions;
  /// Call log_grew() once the committed end passes this. Replaces an earlier wish.
  std::optional<record_offset> await_beyond;
};

/// Owner: one thread. Times are nanoseconds on any clock that does not go back.
class read_scheduler {
public:
  /// Reads beyond log_limits::disk_turns wait, because a refusal would abort a response that has
  /// started. Likewise for the bucket, and for one pack. Beyond the third number, reads are
  /// refused.
  static constexpr std::size_t k_bucket_turns_per_disk_turn = 4;
  static constexpr std::size_t k_pack_reads_max = 8;
  static constexpr std::size_t k_remote_queue_max = 4096;
  /// The description of a stream waits this long for the bucket, and then has estimates.
  static constexpr std::uint64_t k_describe_ns = 3'000'000'000;
  /// One work() reads no more than this, so that many readers do not delay appends.
  static constexpr std::size_t k_work_reads_max = 128;
  static constexpr std::uint64_t k_work_bytes_max = 2 * k_mib_bytes;
  /// A read gives up after this many repairs, or this many losses of its segment in a row.
  static constexpr std::uint32_t k_retries_max = 8;
  /// After this many attempts that found only a gap, the answer is an empty page that advances.
  static constexpr std::uint32_t k_gap_steps_max = 256;

  /// `admission` and `observer` must outlive this.
  read_scheduler(std::shared_ptr<const applied_streams> streams,
                 std::shared_ptr<const storage::log_reader> log, admission_control& admission,
                 log_observer& observer);
  ~read_scheduler();
  read_scheduler(const read_scheduler&) = delete;
  read_scheduler& operator=(const read_scheduler&) = delete;

  /// Fails as stream_reader::read() does, or with overloaded or unavailable. @pre `id` is new.
  void start(request_id id, read_request request, std::uint64_t now_ns);
  /// Drops the read, if it is open. An answer that work() has not returned yet is still returned.
  void cancel(request_id id);

  void confirmed(request_id id, const barrier_answer& answer);
  void found(request_id id, read_outcome outcome);
  /// unavailable means that the segment or its actor is gone: the read starts again.
  void fetched(request_id id, segment_records records);
  void downloaded(request_id id, read_outcome outcome);
  void repaired(request_id id, repair_result result);
  /// Wakes the reads whose streams have changed.
  void log_grew();
  /// Ends the waits that are due.
  void expire(std::uint64_t now_ns);

  /// Tries the queued reads. Equal ones that follow each other share one attempt.
  [[nodiscard]] read_effects work();
  [[nodiscard]] bool has_work() const;
  /// When expire() is due next; UINT64_MAX: no read waits.
  [[nodiscard]] std::uint64_t due_ns() const;
  [[nodiscard]] std::size_t waiting_count() const { return waiting_.size(); }
  [[nodiscard]] bool is_waiting(request_id id) const;

private:
  struct open_read {
    read_request request;
    std::uint64_t wait_until_ns = 0;  // 0: it does not wait for records
    std::uint64_t timer_ns = 0;       // ends a pause, or a description's wait for the bucket
    bool left_bucket = false;         // it goes on without the answer to its pack_read
    bool confirmed = false;           // the leader has been asked
    std::uint32_t losses = 0;         // of its segment
    std::uint32_t repairs = 0;
    std::uint32_t gap_steps = 0;
    std::optional<record_offset> start{};  // of its reply, once `request` has moved over a gap
    record_offset damaged_at{};
    std::optional<repair_result> frames{};  // the first step's result, during the second
  };

  void take(request_id id, read_outcome outcome);
  void pass_gap(request_id id, const records_reply& seen);
  void go_to_disk(request_id id, read_outcome outcome);
  /// Frees the read's turn at the disk, and returns what it had found before.
  read_outcome leave_disk(request_id id);
  void go_to_bucket(request_id id, std::shared_ptr<const storage::run_file> pack);
  [[nodiscard]] bool has_turn_at(std::uint64_t pack) const;
  void wait(request_id id, const read_outcome& seen);
  void stop_waiting(request_id id);
  void await_commit();
  void finish(request_id id, read_outcome outcome);

  const std::shared_ptr<const applied_streams> streams_;
  const stream_reader reader_;
  admission_control& admission_;
  log_observer& observer_;
  read_effects out_;

  std::unordered_map<request_id, open_read> reads_;
  // These five may have cancelled reads.
  std::deque<request_id> queue_;
  std::deque<request_id> cold_queue_;                  // for a place in cold_
  std::unordered_map<request_id, read_outcome> cold_;  // each counts in admission_.cold_reads
  std::deque<std::pair<request_id, std::shared_ptr<const storage::run_file>>> remote_queue_;
  std::unordered_map<request_id, std::uint64_t> remote_;  // with the number of their pack

  std::set<std::pair<std::uint64_t, request_id>> timers_;   // only of open reads
  std::set<std::pair<std::uint64_t, request_id>> waiting_;  // each counts in waiting_readers
  std::set<std::pair<std::size_t, request_id>> waiting_by_stream_;  // by the hash of the name
  record_offset changes_from_;                    // waiting reads have seen the log up to here
  std::optional<record_offset> awaiting_beyond_;  // the driver reports a commit beyond this
};

}  // namespace cairn::actors
