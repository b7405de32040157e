// One consumer group: its members, and the rebalances that give them assignments.
//
//   empty ──join──► preparing ──all have joined──► completing ──assignments stored──► stable
//                       ▲                              │                                 │
//                       └───── a member comes, goes or changes, or a store fails ────────┘
//
// It is empty again when its last member has gone.
#pragma once

#include "actors/groups/deadline.hpp"
#include "actors/groups/effects.hpp"
#include "storage/base/shared_limit.hpp"

namespace cairn::groups {

/// What all groups of a coordinator share.
struct group_context {
  limits limit;
  std::uint64_t now_ms = 0;
  deadline::queue deadlines{};
  std::uint64_t bytes = 0;
  shared_limit shares{"memory of the group coordinator"};
  std::uint64_t salt = 0;  ///< makes member ids differ from those of other tenures
  std::uint64_t last_member = 0;
  effects out{};

  void answer(call_id id, v1::GroupError error) {
    out.answers.emplace_back(id, v1::GroupAnswer()).second.set_error(error);
  }
};

/// Invariants, tested by check():
/// 1. It has members unless it is empty. While completing or stable, one of them is the leader.
/// 2. All members have a protocol in common, and no two have the same instance id.
/// 3. A member either waits for an answer, or has a session deadline.
/// 4. Syncs wait only while completing. Joins wait only while preparing, or for a store.
/// 5. A group that is preparing or completing has a deadline, or waits for a store.
///
/// At most one store is in flight. One that failed may still be applied later, but the state
/// refuses it after a higher generation. So a group with members rebalances after a failure.
///
/// Only a stored generation can fence a commit, because the next coordinator may give the number
/// of any other to a generation with other owners. So if a member commits in generation 3, and the
/// last stored one is 2, the answer to CheckCommit names 2. The commit must be written with that.
class group {
public:
  /// Continues from `stored`, with new timers. `context` must outlive it.
  group(group_context& context, const v1::GroupRow& stored, bool has_offsets);
  /// Answers waiting calls with GROUP_NOT_COORDINATOR.
  ~group();
  group(const group&) = delete;
  group& operator=(const group&) = delete;

  /// @pre it is not a List.
  void call(call_id id, const v1::GroupCall& call);
  /// A deadline has passed: that of a member or pending id, or the group's own if `id` is empty.
  void expire(const std::string& id);

  /// Does nothing if it is no member.
  void expel_for_merge(const std::string& id);

  /// What must be stored now, if anything. Call store_ended() later.
  [[nodiscard]] std::optional<v1::Generation> take_store();
  /// `error` is for the calls that wait; GROUP_REBALANCING means that the number is taken.
  /// `stored_number` is the generation in this node's state.
  void store_ended(v1::GroupError error, const std::string& why,
                   std::optional<std::int32_t> stored_number);
  /// Rebalances a stable group if the state has a later generation.
  void follow_stored(std::int32_t stored_number);
  /// The state has offsets of this group. Rebalances it once if a restore has brought the first.
  void follow_offsets();

  /// True if it has nothing that the state lacks.
  [[nodiscard]] bool is_idle() const;
  [[nodiscard]] const std::string& id() const { return id_; }
  [[nodiscard]] subject_id owner() const { return owner_; }
  [[nodiscard]] v1::GroupState state() const { return state_; }
  [[nodiscard]] const std::string& protocol_type() const { return protocol_type_; }
  /// Aborts if an invariant is broken. Looks at all members.
  void check() const;

private:
  /// Roughly what a member or a pending id takes besides its message.
  static constexpr std::uint64_t k_member_bytes = 640;

  struct member {
    member(group& of, const std::string& id) : session(of.context_.deadlines, of, id) {}
    v1::GroupMember about;
    deadline session;
    std::optional<call_id> join;
    std::optional<call_id> sync;
    bool has_synced = true;
    bool was_assigned = false;  // so it may own partitions, and is in generation `last_stored_`
    bool can_skip = false;
    std::string former_id;  // of a static member that has returned
  };

  // group_calls.cpp
  void join(call_id id, const v1::GroupCall::Join& join);
  [[nodiscard]] v1::GroupError refuse_join(const v1::GroupCall::Join& join) const;
  void join_first(call_id id, v1::GroupMember about, const v1::GroupCall::Join& join);
  void join_again(call_id id, v1::GroupMember about);
  void replace(call_id id, member& old, v1::GroupMember about, bool can_skip);
  void sync(call_id id, const v1::GroupCall& call);
  void assign(const v1::GroupCall::Sync& sync);
  [[nodiscard]] v1::GroupError heartbeat(const v1::GroupCall& call);
  void check_commit(call_id id, const v1::GroupCall& call);
  void leave(call_id id, const v1::GroupCall::Leave& leave);
  void describe(call_id id) const;
  /// Whether the sender is a member. `instance` may be null.
  [[nodiscard]] v1::GroupError judge(const std::string& id, const std::string* instance) const;
  /// The same, and whether it knows the generation.
  [[nodiscard]] v1::GroupError judge(const v1::GroupCall& call) const;

  // group.cpp
  [[nodiscard]] std::uint64_t bytes_of(const v1::GroupMember& about) const;
  /// False, with a notice, if something of size `before` may not grow to `after`.
  [[nodiscard]] bool has_room(std::uint64_t before, std::uint64_t after);
  void resize(std::uint64_t before, std::uint64_t after);
  /// Changes `protocol_`, or `protocol_type_` while there is no member.
  void set_name(std::string& name, std::string to);
  member& add(v1::GroupMember about);
  void count(const v1::GroupMember& about, bool in);
  /// Its waiting calls get `error`.
  void remove(member& m, v1::GroupError error);
  void remove_pending(const std::string& id);
  void expel(member& m, const char* reason);
  void set_assignment(member& m, const std::string& assignment);
  void renew(member& m);
  void hold_join(member& m, call_id id);
  void refuse_held(member& m, v1::GroupError error);
  void answer_join(member& m);
  void answer_sync(member& m);

  /// Starts a rebalance unless one is being prepared, and ends its joins if nobody is missing.
  void rebalance(const char* reason, const std::string& cause = {});
  void prepare(const char* reason, const std::string& cause);
  void expire_rebalance();
  void complete_joins();
  void become_empty();
  void next_generation();
  [[nodiscard]] std::string choose_protocol() const;
  [[nodiscard]] std::uint64_t rebalance_timeout_ms() const;
  /// Without members.
  [[nodiscard]] v1::Generation generation() const;
  /// The member with only the chosen protocol.
  [[nodiscard]] v1::GroupMember show(const member& m) const;
  void tell(notice::kind what, std::string reason, const std::string& cause = {}) const;

  group_context& context_;
  const std::string id_;
  const subject_id owner_;  // whose share all its bytes use
  v1::GroupState state_ = v1::GROUP_EMPTY;
  std::int32_t number_ = 0;
  std::int32_t last_stored_;  // the latest generation that this object has read or stored
  std::string protocol_type_;
  std::string protocol_;
  std::string leader_;
  bool expects_offsets_;  // it began with some, or has allowed a commit

  std::map<std::string, member> members_;
  std::map<std::string, deadline> pending_;       // ids given out with GROUP_MEMBER_ID_REQUIRED
  std::map<std::string, std::string> instances_;  // the member id of each
  std::map<std::string, std::size_t> support_;    // how many members know each protocol
  std::size_t joins_ = 0;                         // that wait
  std::uint64_t bytes_ = 0;

  deadline deadline_;  // for joins, for syncs, or to store the empty group again
  std::optional<std::uint64_t> gathers_until_ms_;  // in a first rebalance
  bool assigned_ = false;                          // the leader's sync has come
  bool wants_store_ = false;
  std::optional<std::int32_t> storing_;                      // the generation in flight
  std::vector<std::pair<call_id, v1::GroupAnswer>> leaves_;  // wait for the store
};

}  // namespace cairn::groups
