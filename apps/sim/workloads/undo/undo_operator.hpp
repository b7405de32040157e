// An operator who undoes removals with the real code. It plans and reads in the simulated cluster,
// but writes the copy to a new node, so that every record of the cluster stays unique. In the
// cluster, it only begins undos that stall, and gives them up later.
//
// The rule: an undo gives the streams from right before the removal, or says what they may lack. It
// is refused only if the removal has ended.
#pragma once

#include "apps/backup/undo/undo.hpp"
#include "apps/sim/cluster/page_reader.hpp"
#include "apps/sim/workloads/undo/removal_book.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option undo_interval_ms{"undo_interval_ms", 2000,
                                         1};  ///< with undo_ms: a removal is undone

}  // namespace opt

class lone_node;

class undo_operator final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::undo_ms] != 0; }

  undo_operator(cluster& of, std::uint64_t seed);

  void start() override;
  /// Waits for the removals that must end within the run.
  void settle() override;
  /// Undoes a removal from this member alone. If all have ended, it must keep no removed record.
  void check_member(node& n) override;
  void before_commit(const raft::entry& e) override { book_.apply(e); }
  void before_upkeep(node& n) override;
  /// No removal may keep records below `erased_to`.
  void after_upkeep(node& n, actors::stream_effects& out) override;
  /// A ready node has all kept records.
  void files_changed(node& n) override;

private:
  using page_source = std::function<result<shared_bytes>(const read_request&)>;
  struct attempt {
    const removal_book::removal& removal;
    std::uint64_t id = 0;     // of the stream that is asked for
    bool has_places = false;  // when it began, the cluster's version could name those of readers
    backup::restore_options options{};
    backup::undo_plan plan{};
    backup::restore_summary summary{};
  };

  [[nodiscard]] bool is_settled() const;
  void undo_under_faults();
  void stall_or_give_up();
  void give_up();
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

  removal_book book_;
  page_reader pages_{random_.next(), cluster_, *this};
  record_offset erased_to_;  // the highest that any node has named
};

}  // namespace cairn::sim
