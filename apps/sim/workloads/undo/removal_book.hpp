// The removals of a run. A real state of its own says which rows exist. The book says which must
// exist, and for how long, and takes from the model what they keep.
#pragma once

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/removal_table.hpp"
#include "apps/sim/base/swarm.hpp"
#include "apps/sim/model/flag_book.hpp"
#include "apps/sim/model/model.hpp"

namespace cairn::sim {

/// Pure.
class removal_book final : private model::observer {
public:
  struct stream_before {
    std::string name;
    std::uint64_t lowest = 0;
    stream_settings settings;
    bool is_named = false;  ///< by the row
  };
  struct removal {
    std::shared_ptr<const v1::RemovalRow> row;
    std::map<std::uint64_t, stream_before> streams{};  ///< all that existed, by id
    bool has_ended = false;
    std::uint64_t window_ms = k_never;   ///< the shortest that was in effect for it
    std::uint64_t erasure_ms = k_never;  ///< likewise, of the deadline for erasure alone
    bool is_held = false;                ///< the stalled undo is about it
    unix_ms given_up_ms = 0;             ///< when that was last given up
    bool may_be_passed = false;          ///< the state has held it, so later ones may end first
  };

  /// The references outlive it. `fail` gets each violated guarantee. @pre nothing is committed yet.
  removal_book(const swarm& config, model& records, const flag_book& flags,
               std::function<void(const std::string&)> fail);

  /// The next committed entry. @pre the flags have applied it, and the model has not.
  void apply(const raft::entry& e);
  /// A member has missed a round, or has a damaged file. So it may ask that all removals end.
  void saw_sick_member() { had_sick_member_ = true; }

  /// By number, with those that have ended.
  [[nodiscard]] const std::map<std::uint64_t, removal>& all() const { return all_; }
  /// Null: all have ended.
  [[nodiscard]] const removal* oldest() const;
  /// From this offset on, an undo must give the stream's records. @pre `of.streams` has it.
  [[nodiscard]] std::uint64_t kept_from(const removal& of, std::uint64_t id) const;
  /// How long a removal lasts now.
  [[nodiscard]] std::uint64_t window_ms() const;
  /// The cluster version in which the last entry was applied.
  [[nodiscard]] std::uint64_t rules() const { return state_.rules(); }
  [[nodiscard]] unix_ms log_ms() const { return state_.applied().timestamp_ms; }

private:
  void before_write(const proto::command& c, std::uint64_t position) override;
  void after_write(std::uint64_t position) override;
  void note_streams(removal& to) const;
  void follow_stalled_undo();
  void end(removal& one);

  const swarm& config_;
  const model& model_;
  const flag_book& flags_;
  const std::function<void(const std::string&)> fail_;
  actors::stream_state state_;
  actors::applied_entry applied_;
  std::map<std::uint64_t, removal> all_;
  std::uint64_t oldest_ = 0;               // all below this number have ended
  std::map<std::uint64_t, removal*> new_;  // of the last entry's writes, by position
  std::vector<std::pair<std::uint64_t, std::uint64_t>> lowest_;  // ids and offsets before a request
  std::uint64_t stalled_id_ = 0;  // of k_stalled_copy; 0: there is none
  bool had_sick_member_ = false;
  bool was_off_ = false;  // the state learns late that flags have turned it on again
};

}  // namespace cairn::sim
