// All subscriptions of a log: creates and removes them, passes commands to them, and tells them
// about their streams. docs/internals/formats/subscriptions.md has the rows.
#pragma once

#include "actors/state/rows/state_table.hpp"
#include "actors/state/subscriptions/selector_index.hpp"
#include "actors/state/subscriptions/subscription_tasks.hpp"
#include "storage/base/shared_limit.hpp"

#include <deque>

namespace cairn::actors {

/// The error for a key that names no subscription.
[[nodiscard]] error missing_subscription(const subscription_key& key);
/// subscription_pushes if a worker pulls from a subscription that has a webhook, or the reverse.
[[nodiscard]] status check_puller(const subscription& s, bool pushes);

/// Pure. Owner: one thread at a time. Functions with a parameter `changed` add the
/// proto::change_hash_of() of each subscription for which a waiting pull should look again.
class subscription_table final : public state_table {
public:
  using by_name = std::map<std::string, std::unique_ptr<subscription>, std::less<>>;
  using changes = std::vector<std::size_t>;

  /// Both outlive it.
  subscription_table(table_list& tables, const stream_facts& streams)
      : state_table(tables, {},
                    {row_subkind::subscription, row_subkind::range, row_subkind::range_counter}),
        tables_(tables),
        streams_(streams) {}

  /// Null: there is none. Valid until the next command.
  [[nodiscard]] const subscription* find(const subscription_key& key) const { return lookup(key); }
  [[nodiscard]] const subscription* with_id(std::uint64_t id) const;
  [[nodiscard]] const by_name& all() const { return by_name_; }
  [[nodiscard]] const range_ledger& ledger() const { return ledger_; }
  /// False: no checkpoint can have an error text.
  [[nodiscard]] bool was_used() const { return ledger_.last_id != 0 || !by_id_.empty(); }

  /// Applies a command that is not about a cursor. Changes nothing if it fails.
  [[nodiscard]] append_outcome apply(const v1::ConsumerCommand& c, subject_id who,
                                     const consumer_step& at, changes& changed);
  /// For acks that come with appends: fails as apply() would, or with lease_lost if any is lost.
  [[nodiscard]] status check_all_held(const v1::ConsumerCommand& c) const;
  /// True if the command ends a lease that exists.
  [[nodiscard]] bool ends_any(const v1::ConsumerCommand& c) const;

  /// `count` records of the stream are stored from `position` on.
  void stored(std::string_view stream, std::uint64_t position, std::uint64_t count,
              changes& changed);
  /// The command at `position` has closed open ranges of the stream. Every such command calls it.
  void released(std::string_view stream, std::uint64_t stream_id, std::uint64_t position,
                changes& changed);
  /// See subscription::forget_records().
  void removed(std::string_view stream, std::uint64_t stream_id, std::uint64_t before_offset,
               bool deleted, changes& changed);

  /// For undos: visits those that select the stream. Call note_changed() for one that gets ranges.
  void for_each_reader(std::string_view stream, const std::function<void(subscription&)>& visit);
  void note_changed(subscription& s, std::uint64_t position, changes& changed);

  /// For the leader: what is due at this log time. Returns it again until it is done.
  [[nodiscard]] subscription_tasks find_tasks(unix_ms log_ms, const lease_grace& grace);

  /// How far a backup has read the ranges. It means the same on every replica.
  struct backup_place {
    std::uint64_t since = UINT64_MAX;  ///< it has seen the changes below this position
    /// It has the ranges before this one.
    std::uint64_t subscription = 0;
    std::uint64_t time_ms = 0;
    std::uint64_t range = 0;
  };
  /// Adds a bounded number of changed and further ranges to `to`, and moves `place`. True: the
  /// backup now has all ranges as they are at `log_end`, except for the effects of removed().
  [[nodiscard]] bool save_ranges(backup_place& place, std::uint64_t log_end,
                                 v1::SavedConsumers& to) const;

  void count_memory(state_bytes& to) const override;
  void mark_all_changed() override;
  void take_slice(state_rows& to) override;
  bool restore(row_type type, std::uint64_t number, std::string_view body) override;
  status finish_restore() override;

private:
  struct range_change {
    std::uint64_t position = 0;
    std::uint64_t subscription = 0;
    std::uint64_t range = 0;
  };

  [[nodiscard]] subscription* lookup(const subscription_key& key) const;
  [[nodiscard]] append_outcome create(const v1::ConsumerCommand& c, subject_id who,
                                      const consumer_step& at);
  /// Fails if the records in `dead_letter` could come back to a subscription with this selection,
  /// as the dead letters of other subscriptions.
  [[nodiscard]] status check_no_loop(const v1::SubscriptionSettings& selection,
                                     const std::string& dead_letter);
  [[nodiscard]] status run(subscription& s, const v1::ConsumerCommand& c, const consumer_step& at);
  /// @pre its id and name are new.
  subscription& add(std::uint64_t id, v1::SubscriptionRow row);
  void remove(subscription& s);
  /// Brings the indexes up to date after a change.
  void file(subscription& s);
  void measure(subscription& s);

  // subscription_backup.cpp
  /// Puts the ranges that the command at `position` has touched into the journal.
  void note_touched(std::uint64_t id, std::uint64_t position);
  /// Changes nothing if it fails.
  [[nodiscard]] status take_restore(const v1::ConsumerCommand& c, const consumer_step& at);

  table_list& tables_;
  const stream_facts& streams_;
  // These two outlive the subscriptions.
  range_ledger ledger_;
  selector_index selectors_;
  by_name by_name_;
  std::map<std::uint64_t, subscription*> by_id_;
  shared_limit shares_{"subscriptions"};
  std::set<std::uint64_t> restoring_;  // their rows say so

  // Not part of the replicated state.
  std::set<std::uint64_t> with_tasks_;  // these, and no others, may have something due
  std::vector<std::uint64_t> removed_;  // since the last checkpoint
  std::vector<std::pair<std::uint64_t, range>> restored_;  // with their subscription
  std::deque<range_change> journal_;  // by position; has all changes from journal_from_ on
  std::uint64_t journal_from_ = 0;
  std::uint64_t counted_bytes_ = 0;  // of all subscriptions
};

}  // namespace cairn::actors
