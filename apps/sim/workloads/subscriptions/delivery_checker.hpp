// Checks the guarantees of subscriptions (docs/reference/subscriptions.md) against the committed
// log.
//
// It keeps a naive account of every unfinished record and every lease, and schedules nothing. The
// answers to most commands reach no client, so it applies the log to a real state of its own.
// After each write, it judges the answer and the rows that are left.
#pragma once

#include "actors/state/stream_state.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "apps/sim/workloads/subscriptions/delivery_notes.hpp"
#include "storage/base/lease.hpp"

namespace cairn::sim {

/// After the first violation, its account is no longer right.
class delivery_checker {
public:
  /// `streams` and `counts` outlive it. `fail` gets each violated guarantee.
  delivery_checker(model& streams, counters& counts, std::function<void(const std::string&)> fail)
      : model_(streams), counts_(counts), fail_(std::move(fail)) {}

  /// Applies the next committed entry, to the model too.
  void apply(const raft::entry& e);
  /// A node has answered a write.
  void saw_outcome(const append_outcome& outcome);
  /// A worker has got a lease.
  void saw_lease(const leased_records& got);
  /// A node with damaged files has planned this seek, and has warned of it.
  void saw_doubtful_seek(const v1::ConsumerCommand& c) { doubtful_.insert(c.SerializeAsString()); }

  /// As of the last entry.
  [[nodiscard]] const actors::subscription_table& subscriptions() const {
    return state_.subscriptions();
  }
  [[nodiscard]] unix_ms log_ms() const { return state_.applied().timestamp_ms; }
  /// The cluster's version allows seeks, redrives and delays.
  [[nodiscard]] bool has_redelivery() const {
    return state_.rules() >= proto::k_cluster_version_redelivery;
  }
  [[nodiscard]] bool has_spans() const { return state_.rules() >= proto::k_cluster_version_scale; }
  /// True if every retained record is finished, or with `or_parked` waits for a resume.
  [[nodiscard]] bool is_drained(bool or_parked);

private:
  struct open_record {
    std::uint64_t deliveries = 0;  // without those that were given back
    bool used_up = false;          // it may be parked, or become a dead letter
    bool parked = false;
    std::uint64_t delayed_to_ms = 0;  // by the action `delay`
  };
  struct held_lease {
    std::uint64_t stream = 0;
    std::uint64_t next = 0;
    std::uint64_t end = 0;
    std::uint64_t due_ms = 0;
    bool dying = false;
    bool unseen = false;  // its node is still reading the records
    proto::gap_list gaps{};
  };
  struct granted_lease {
    v1::Grant given;
    std::uint64_t due_by_ms = 0;  // no record that is due later may reach the worker
  };
  struct account {
    subscription_key key;
    v1::SubscriptionSettings settings;
    std::map<std::uint64_t, std::map<std::uint64_t, open_record>> open;  // by stream and offset
    std::map<std::uint64_t, held_lease> leases;
    std::uint64_t leased_to = 0;  // the position after the last record leased since the last seek
    unix_ms from_ms = 0;          // older records count as before the position
    std::uint64_t done = 0;
    std::uint64_t dead = 0;
    bool missed_some = false;  // records were removed before they were finished
  };

  // delivery_checker.cpp
  /// The state has just applied this write. `e` holds it alone.
  void follow_write(const raft::entry& e, const std::vector<proto::command>& write);
  /// Gives the subscriptions what the model has stored. False: nothing.
  bool take_new_records(const std::vector<proto::command>& write);
  void follow(const v1::ConsumerCommand& c, const append_outcome& outcome);
  void create(const v1::ConsumerCommand& c, const v1::Subscription& created);
  void start(account& a, const v1::SeekOptions& at);
  void seek(account& a, const v1::ConsumerCommand& c);
  void redrive(account& a, const v1::ConsumerCommand::Redrive& c, const v1::RedriveResult& told);
  void follow_cursor(const v1::ConsumerCommand& c, const append_outcome& outcome);
  void resume(account& a, const v1::ResumeOptions& which);
  [[nodiscard]] account* find(const v1::ConsumerCommand& c);
  void forget_removed(account& a);
  void check_rows(account& a);
  void check_row(account& a, const actors::range& row);
  void violate(const account& a, std::uint64_t stream, std::uint64_t offset, std::string_view what);
  void violate(const std::string& why) const { fail_(why); }

  // delivery_leases.cpp
  /// What the command must fail with. `all`: its acks come with appends, so none may be lost.
  [[nodiscard]] errc refusal_of(const v1::ConsumerCommand& c, bool all);
  void grant(account& a, const v1::Grant& given, bool dying);
  void acknowledge(account& a, const v1::ConsumerCommand::Acknowledge& acks,
                   const v1::ConsumerAnswer& answer);
  void end_lease(account& a, const v1::ConsumerCommand::Acknowledge& acks, int number);
  /// The records of the lease from this offset on have used no attempt.
  static void give_back(account& a, const held_lease& lease, std::uint64_t from);
  void end_dying(account& a, const held_lease& lease);
  static void blame(account& a, const held_lease& lease, bool named, bool gives_up);
  void tick(account& a, bool ends_leases);

  model& model_;
  counters& counts_;
  const std::function<void(const std::string&)> fail_;
  delivery_notes notes_{model_};
  actors::stream_state state_;
  actors::applied_entry applied_;
  std::map<std::string, account> accounts_;
  std::map<std::string, std::uint64_t> cursors_;
  std::map<std::uint64_t, std::uint64_t> taken_;  // records of each stream that the accounts know
  std::map<std::uint64_t, granted_lease> undelivered_;  // by lease
  std::set<std::pair<log_index, std::string>> answers_;
  std::set<std::string> doubtful_;  // serialized commands
  // The write that is being applied.
  const proto::command* write_ = nullptr;
  std::uint64_t position_ = 0;
  std::uint64_t time_ms_ = 0;
};

}  // namespace cairn::sim
