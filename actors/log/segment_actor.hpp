#pragma once
// SegmentActor: one for each segment, in the log, cleaned or a pack in use. All reads of its
// records that need the disk or the bucket wait here, and so do those that need a repair. Equal
// ones share one job, which runs on a thread that may block. The actor has no thread or timer, so
// ten thousand of them cost only memory.
//
//   open ──► closed ◄──► being repaired ◄──► damaged        removed: the LogActor ends the actor
//
// Each request is answered once. If the actor ends first, CAF answers with an error, and the reader
// searches again.

#include "actors/events/actor_stats.hpp"
#include "actors/messages.hpp"
#include "actors/type_ids.hpp"
#include "storage/log/log_reader.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>
#include <list>
#include <memory>
#include <vector>

namespace cairn::actors {

struct segment_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  std::string name;
  std::uint64_t parent = 0;
  std::uint64_t restarts = 0;
  std::size_t reads_max = 0;                          ///< more waiting reads are refused
  std::shared_ptr<const storage::log_reader> reader;  ///< for the end of an open segment
  std::vector<caf::actor> readers;                    ///< ReaderActors, at least one
  segment_id id;
  segment_facts facts;
  caf::actor bucket{};  ///< takes the reads of a pack
};

class segment_state {
public:
  static constexpr const char* name = "cairn.segment";
  /// More reads that wait for a repair are refused as overloaded.
  static constexpr std::size_t k_repair_waiters_max = 16 * 1024;

  segment_state(caf::event_based_actor* self, segment_actor_config config);
  caf::behavior make_behavior();

private:
  /// The jobs of one kind that other actors are doing for this one, and who waits for each.
  template <class Question>
  struct shared_jobs {
    std::list<std::pair<Question, std::vector<caf::response_promise>>> open;
    std::size_t waiting = 0;  // promises in `open`
  };

  caf::result<segment_records> read(segment_read& wanted);
  caf::result<read_outcome> download(const pack_read& wanted);
  caf::result<repair_result> repair(const repair_segment& wanted);
  /// Lets the current request wait for `worker`'s answer to `question`, or to an equal one.
  template <class Answer, class Question>
  caf::response_promise share(shared_jobs<Question>& jobs, const Question& question,
                              const caf::actor& worker);
  /// Calls `done` once, with an answer of unavailable if `worker` ends first.
  template <class Answer, class Question, class Done>
  void ask(const caf::actor& worker, const Question& question, Done done);
  void count(const segment_records& got);
  [[nodiscard]] std::string state_line() const;

  caf::event_based_actor* self_;
  segment_actor_config config_;
  actor_stats stats_;
  shared_jobs<segment_read> reads_;
  shared_jobs<await_repair> frame_repairs_;
  shared_jobs<await_repair> table_repairs_;
  std::size_t downloads_ = 0;  // reads of a pack that wait for their answer
  std::uint64_t read_count_ = 0;
  std::uint64_t merged_count_ = 0;  // of read_count_: needed no disk read of their own
  std::uint64_t read_bytes_ = 0;
};

using segment_actor = caf::stateful_actor<segment_state>;

}  // namespace cairn::actors
