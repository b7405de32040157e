// The coordinator of Kafka's consumer groups, without a clock, a thread or randomness. The
// CoordinatorActor and the simulator drive it: advance(), then one input, then take().
//
// A *tenure* is the time in which this node is the coordinator in one term. It starts with a read
// barrier, after which the state has every generation that an earlier term has stored. Only
// generations are durable. Joins, heartbeats and pending member ids end with the tenure.
#pragma once

#include "actors/groups/group.hpp"

#include <functional>
#include <memory>

namespace cairn::actors {
class group_table;
}  // namespace cairn::actors

namespace cairn::groups {

/// Calls its argument with the groups of this node's applied state.
using table_reader = std::function<void(const std::function<void(const actors::group_table&)>&)>;

/// Who the coordinator is, as far as this node knows.
enum class seat : std::uint8_t { nobody, other, self };

/// Invariants:
/// 1. Every call gets exactly one answer.
/// 2. A member learns an assignment only after it is committed.
/// 3. Once loaded, it has every group with members. It has no group that is idle.
///
/// Owner: one thread at a time.
class coordinator {
public:
  explicit coordinator(table_reader stored, const limits& limit = {});

  /// Sets the time, and handles the deadlines that have passed. @pre it does not go back.
  void advance(std::uint64_t now_ms);
  /// Ends or starts a tenure if something has changed. `salt` is a new random number.
  void set_seat(seat who, term_id term, std::uint64_t salt);
  void call(call_id id, std::shared_ptr<const v1::GroupCall> call);
  /// These two ignore what an earlier tenure has asked for.
  void barrier_ended(std::uint64_t id, bool passed);
  void store_ended(const append_outcome& outcome);

  [[nodiscard]] effects take();
  /// When advance() has work. Nothing: never, unless there is an input.
  [[nodiscard]] std::optional<std::uint64_t> next_deadline_ms() const;

  [[nodiscard]] bool serves() const { return loaded_; }
  [[nodiscard]] std::size_t group_count() const { return groups_.size(); }
  [[nodiscard]] std::uint64_t bytes() const { return context_.bytes; }
  /// Aborts if an invariant is broken. Looks at everything.
  void check() const;

private:
  void ask_barrier();
  void refuse_held(v1::GroupError error);
  void serve(call_id id, const v1::GroupCall& call);
  void list(call_id id);
  /// Reads it from the state unless it is in memory. Null: it does not exist.
  group* find(const std::string& id);
  /// After each input to a group: starts its store, or drops it.
  void settle(group& g);

  table_reader stored_;
  group_context context_;  // outlives the groups
  seat seat_ = seat::nobody;
  term_id term_;
  bool loaded_ = false;
  std::uint64_t last_request_ = 0;
  std::optional<std::uint64_t> barrier_;                                        // in flight
  std::optional<std::uint64_t> barrier_again_ms_;                               // it has failed
  std::vector<std::pair<call_id, std::shared_ptr<const v1::GroupCall>>> held_;  // until loaded
  std::map<std::string, group> groups_;
  std::map<request_id, group*> stores_;  // in flight
};

}  // namespace cairn::groups
