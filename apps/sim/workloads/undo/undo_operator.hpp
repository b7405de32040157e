// An operator who undoes removals with the real code. It plans and reads in the simulated cluster,
// but writes the copy to a new node, so that every record of the cluster stays unique. In the
// cluster, it only begins undos that stall, and gives them up later.
//
// The rule: an undo gives the streams from right before the removal, or says what they may lack. It
// is refused only if the removal has ended.
#pragma once

#include "apps/backup/undo.hpp"
#include "apps/sim/cluster/page_reader.hpp"
#include "apps/sim/workloads/undo/removal_book.hpp"
#include "apps/sim/workloads/undo/undo_counts.hpp"

namespace cairn::sim {

class lone_node;

/// It must outlive the scheduler's last event. Its checks fail the run.
class undo_operator {
public:
  /// Starts it. It works until the faults stop. The references outlive it.
  /// @pre nothing is committed yet.
  undo_operator(std::uint64_t seed, operator_surroundings around, model& streams,
                const flag_book& flags);
  undo_operator(undo_operator&&) = delete;

  /// See removal_book::apply().
  void apply(const raft::entry& e) { book_.apply(e); }
  /// Call it before its streams work.
  void watch(const machine& m);
  /// It has all kept records. @pre it is ready.
  void check_files(const machine& m) const;
  void check_erased(record_offset erased_to) const;
  /// True if no removal is left that must end within the run.
  [[nodiscard]] bool is_settled() const;
  /// Undoes a removal from this member alone. If all have ended, it must keep no removed record.
  /// @pre the faults have stopped, and it has applied all.
  void check_member(const machine& m);

  [[nodiscard]] const undo_counts& counts() const { return counts_; }

private:
  using page_source = std::function<result<shared_bytes>(const read_request&)>;
  struct attempt {
    const removal_book::removal& removal;
    std::uint64_t id = 0;  // of the stream that is asked for
    backup::restore_options options{};
    backup::undo_plan plan{};
    backup::restore_summary summary{};
  };

  void undo_under_faults();
  void stall_or_give_up();
  void give_up() const;
  void give_up_after(std::uint64_t delay_ms);
  [[nodiscard]] attempt choose(bool or_ended);
  [[nodiscard]] status carry_out(attempt& a, const page_source& read, lone_node& to);
  /// `is_excused` is asked after a failure.
  void undo(attempt a, const page_source& read, const bool& is_excused);
  // These return what is wrong; empty: nothing.
  [[nodiscard]] std::string judge_refusal(const attempt& a, const error& why);
  [[nodiscard]] std::string judge_copy(const attempt& a, const lone_node& to);
  [[nodiscard]] std::string judge_stream(const attempt& a, std::uint64_t id,
                                         const lone_node& to) const;

  testing::sim_random random_;
  operator_surroundings world_;
  const model& model_;
  removal_book book_;
  page_reader pages_;
  undo_counts counts_;
};

}  // namespace cairn::sim
