// What the three kinds of copy share: catch_up_copy, repair_copy and room_copy. Each asks a member
// for portions in their order, and writes the runs in the answers to new cleaned segments.
//
// Invariants: at most one copy runs, and meanwhile nothing else replaces a table. The edit that
// adds a file also raises manifest::whole_at to the entry at which its runs were chosen.
#pragma once

#include "actors/streams/copy/copy_sender.hpp"
#include "actors/streams/copy/copy_window.hpp"
#include "actors/streams/live/rewriter.hpp"
#include "actors/streams/upkeep/pack_follower.hpp"

namespace cairn::actors {

/// Its records would bring back what this node has removed.
inline const error k_older_round{errc::would_block, "the other member is still compacting"};

class copy_receiver {
public:
  virtual ~copy_receiver() = default;

  [[nodiscard]] bool is_running() const { return !sources_.empty(); }
  [[nodiscard]] bool asks(raft::node_id member) const {
    return is_running() && sources_.back() == member;
  }
  [[nodiscard]] std::uint64_t due_ns() const { return again_ns_; }
  /// Sends the open request if that is due, or gives up on a silent member. @pre is_running()
  void drive();
  /// Ignores all but the answer to the open request.
  void receive(raft::node_id from, const wire::copy_answer& answer);
  /// Removes its unfinished files.
  virtual void stop();

protected:
  /// After a member was silent, or had nothing to offer.
  static constexpr std::uint64_t k_retry_ns = 2'000'000'000;

  copy_receiver(store_context& store, pack_follower& packs, std::uint32_t attempts_max)
      : store_(store), packs_(packs), attempts_max_(attempts_max) {}

  /// Takes an answer that is no refusal. Then it must ask again, stop, or fail.
  [[nodiscard]] virtual status take(const wire::copy_answer& answer) = 0;
  /// The last source has failed. stop() follows.
  virtual void failed(const error& why, bool was_silent) = 0;

  void start(std::vector<raft::node_id> sources, const wire::copy_request& first);
  void ask(std::uint64_t from, std::uint64_t at_ns = 0);
  /// Goes on with the next source.
  void fail(const error& why);
  /// Checks an answer with sizes, and asks for more. True: it was the last.
  [[nodiscard]] result<bool> take_sizes(const wire::copy_answer& answer);
  /// Checks an answer with runs, and opens writer_ for them. `own`: the table that they replace.
  [[nodiscard]] result<std::vector<live_run>> take_runs(const wire::copy_answer& answer,
                                                        const storage::run_file* own);
  /// The answer replaces a table, but not all earlier ones. See manifest::copied_round.
  void note_mixing(const wire::copy_answer& answer);

  store_context& store_;
  file_set& files_ = store_.files;
  std::vector<raft::node_id> sources_;  ///< the last one is being asked
  wire::copy_request request_;
  std::unique_ptr<rewriter> writer_;
  log_index whole_at_;  ///< of the runs so far

private:
  /// Sends the next request early, with the same id, so that the link does not rest.
  void ask_ahead(std::uint64_t from);

  pack_follower& packs_;
  const std::uint32_t attempts_max_;
  std::uint32_t attempts_ = 0;
  std::uint64_t again_ns_ = 0;
  bool was_silent_ = false;
  copy_window window_;
  std::pair<std::uint64_t, std::uint64_t> ahead_;  // the id and start of the last such request
  bool is_successor_ = false;                      // the open request has the id of an earlier one
};

}  // namespace cairn::actors
