// One subscription: the scheduler that decides which records each worker gets. It runs when a
// command is applied, so all replicas decide alike. See docs/internals/adr/0070-subscriptions.md.
//
// Invariant: a selected record before position() is finished unless a range holds it, and no record
// at or after position() has been delivered since the last seek. Records older than from_ms() count
// as before it, and so do those below passed_end(). With `order: stream`, all ranges of a stream
// but the last are redriven.
//
// From k_cluster_version_whole_copies, the position of a prefix passes open transactions. Ranges
// then have open records, but no lease reaches the first of them in its stream.
#pragma once

#include "actors/state/subscriptions/passed_copies.hpp"
#include "actors/state/subscriptions/range_table.hpp"
#include "proto/subscriptions.hpp"

#include <list>

namespace cairn::actors {

/// What has been appended to the streams of one prefix or name. Subscriptions with the same
/// selector share it, so an append costs the same however many they are.
struct selected_appends {
  std::uint64_t records = 0;
  std::uint64_t end = 0;  ///< the position after the last of them
};

/// The command that is being applied.
struct consumer_step {
  const stream_facts& streams;
  std::uint64_t position = 0;
  std::uint64_t time_ms = 0;
  v1::ConsumerAnswer& answer;
};

/// Sets the position of a row, and all that depends on it. invalid_argument: the start is
/// malformed, or has not been reached yet. rolled_back. The row is then unchanged.
[[nodiscard]] status start_at(const v1::SeekOptions& start, v1::SubscriptionRow& row,
                              const consumer_step& at);

/// Pure. Owner: one thread at a time.
class subscription {
public:
  /// A dead letter that is not stored after this time is leased again.
  static constexpr std::uint64_t k_dying_ms = 5000;
  /// A suspect waits this long for a worker without leases, so that a job that never ends cannot
  /// stop all others.
  static constexpr std::uint64_t k_suspect_wait_ms = 60'000;

  /// What a worker's next lease command can get.
  enum class offer : std::uint8_t { nothing, one_suspect, ready_ranges };

  /// `appends`, `ledger` and `streams` outlive it. @pre the row's settings are valid.
  subscription(std::uint64_t number, v1::SubscriptionRow row, const selected_appends& appends,
               range_ledger& ledger, const stream_facts& streams);

  const std::uint64_t id;
  [[nodiscard]] const std::string& name() const { return row_.name(); }
  [[nodiscard]] const v1::SubscriptionSettings& settings() const { return row_.settings(); }
  [[nodiscard]] bool keeps_order() const {
    return settings().order() == v1::SubscriptionSettings::STREAM;
  }
  [[nodiscard]] const range_table& ranges() const { return ranges_; }
  /// Only meaningful while it is behind.
  [[nodiscard]] std::uint64_t position() const { return row_.position(); }
  /// See v1::SubscriptionRow.
  [[nodiscard]] std::uint64_t seeks() const { return row_.seeks(); }
  [[nodiscard]] std::uint64_t from_ms() const { return row_.from_ms(); }
  [[nodiscard]] bool splits_run() const { return row_.splits_run(); }
  [[nodiscard]] std::uint64_t started_at() const { return row_.started_at(); }
  [[nodiscard]] std::uint64_t passed_end(std::uint64_t stream) const {
    return actors::passed_end(row_, stream);
  }
  /// No selected record lies at or after this position.
  [[nodiscard]] std::uint64_t match_end() const { return std::max(row_.match_end(), appends_.end); }
  /// There may be selected records at or after position().
  [[nodiscard]] bool is_behind() const { return position() < match_end(); }
  /// How many, including those that have expired since. Too low until is_counted().
  [[nodiscard]] std::int64_t unscanned() const;
  [[nodiscard]] bool is_counted() const { return row_.counted(); }
  /// Its description without `lag_ms` and `oldest`. `log_end`: the applied end of the log.
  [[nodiscard]] v1::Subscription describe(std::uint64_t log_end) const;
  /// Its recent leases have often ended at gaps, which they may not span. Only for advice: a node
  /// forgets it when it restarts.
  [[nodiscard]] bool is_slowed_by_gaps() const;
  /// Its state without the ranges. Equal on all replicas.
  [[nodiscard]] v1::SubscriptionRow saved() const;

  // --- subscription.cpp: which records are unfinished -------------------------------------------

  /// invalid_argument: nothing has changed.
  [[nodiscard]] status change(const v1::ConsumerCommand::Define& to, const consumer_step& at);
  /// Likewise. It may be behind afterwards. Without a plan, no range stays.
  [[nodiscard]] status seek(const v1::ConsumerCommand& c, const consumer_step& at);
  /// Likewise. The caller moves the cursor to the answer's `next_offset`.
  [[nodiscard]] status redrive(const v1::ConsumerCommand::Redrive& found, const consumer_step& at);
  /// A selected record is stored at `position`. @pre !is_behind()
  void fall_behind(std::uint64_t position);
  void advance(const v1::Advance& by, const consumer_step& at);
  void take_count(const v1::ConsumerCommand::Counted& counted, const consumer_step& at);
  /// The stream's records before `offset` no longer exist. With `deleted`, leases on them end too.
  void forget_records(std::uint64_t stream, std::uint64_t offset, bool deleted);
  /// An undo has opened this stream. See passed_copies.hpp.
  void pass_copy(std::uint64_t stream);
  /// So many records that it has just been told of are in such a copy.
  void pass_copied(std::uint64_t records);
  /// The copy is finished at `position`, and these records in it are not. With too little room for
  /// their ranges, one has them all. @pre they rise, and are apart.
  void take_unfinished(const stream_row& copy, std::span<const offset_span> spans,
                       std::uint64_t position);
  /// A transaction with records in this stream has ended.
  void release(std::uint64_t stream);
  /// A selected record has died. A last error from before k_cluster_version_settings may quote it.
  void forget_unplaced_error();

  // --- subscription_leases.cpp: who works on them -----------------------------------------------

  [[nodiscard]] offer offer_for(std::string_view worker) const;
  void lease(const v1::ConsumerCommand::Lease& wanted, const consumer_step& at);
  /// The range that the ack's lease holds. Null: the lease has ended, or never existed.
  [[nodiscard]] const range* held_by(const v1::Ack& ack) const;
  /// invalid_argument: a `next_offset` is outside its lease.
  [[nodiscard]] status check(const v1::ConsumerCommand::Acknowledge& acks) const;
  /// @pre check() has passed.
  void acknowledge(const v1::ConsumerCommand::Acknowledge& acks, const consumer_step& at);
  void tick(const v1::ConsumerCommand::Tick& tick, const consumer_step& at);
  void resume(const v1::ResumeOptions& which, const consumer_step& at);

  // --- checkpoints: see state_table ------------------------------------------------------------

  void mark_all_changed();
  void take_slice(state_rows& to);
  void restore(range r) { ranges_.restore(std::move(r)); }
  /// For the restore of a backup: replaces its row, and adds ranges.
  /// @pre the row has the same selector, and the ranges are valid and have no id.
  void take_restored(v1::SubscriptionRow row, std::vector<range> more) {
    row_ = std::move(row);
    if (hides_error()) row_.clear_last_error();
    appends_seen_ = appends_.records;
    for (range& r : more)
      ranges_.put(std::move(r));
  }
  /// Call it before the subscription is destroyed.
  void clear() { ranges_.clear(); }
  /// An estimate of its memory without the ranges.
  [[nodiscard]] std::uint64_t memory_bytes() const;
  std::uint64_t counted_bytes = 0;  ///< the memory_bytes() that its table has last seen

private:
  /// How a lease has failed.
  struct failed_lease {
    std::uint64_t end = 0;  ///< of the records that were delivered
    bool named = false;     ///< the worker has said that the first record is the cause
    bool gives_up = false;  ///< whatever attempts are left
    bool spared = false;    ///< another lease may be the cause, so this is not the last attempt
    std::uint64_t delay_ms = 0;
    std::string_view error{};
  };

  /// Drops all records that the plan does not keep, and ends the leases of workers.
  void cut_ranges(const v1::SeekPlan& plan);
  void move_to(std::uint64_t position, const consumer_step& at);
  /// The range that these records would extend. Null: they need a new one.
  [[nodiscard]] const range* range_before(const v1::Advance::Records& records) const;
  [[nodiscard]] bool is_unfinished(const v1::ConsumerCommand::Redrive::Letter& letter) const;
  void add_records(const v1::Advance::Records& records);
  /// Takes the records before `offset` out of `r`. Returns how many.
  static std::uint64_t pass(range& r, std::uint64_t offset);
  /// Takes the records that the stream is known to have lost out of `r`. False: there are none.
  bool pass_removed(range& r, const consumer_step& at);
  /// The offsets from `first` to `end` are gone. Takes them out of the later ranges without a
  /// lease.
  void pass_gap(const range& first, std::uint64_t end);
  /// Takes a known gap at its front out of `r`. False: there is none.
  bool pass_known_gap(range& r);
  /// Takes the offsets before `offset` out of `r`. Counts their records as done; returns how many.
  std::uint64_t pass_done(range& r, std::uint64_t offset);
  [[nodiscard]] bool spans_gaps() const;
  /// Gives the gaps to the ready ranges that have them, as far as there is room.
  void learn_gaps(const v1::ConsumerCommand::Acknowledge& acks);
  /// Stores `r` behind the other ready ranges, or with `is_next` before them.
  void make_ready(range r, bool is_next = false);
  /// `about`: the range whose first record has failed, or null.
  void note_error(std::string_view error, const range* about, const consumer_step& at);
  [[nodiscard]] bool hides_error() const {
    return row_.has_quoted() && may_be_dead(row_.quoted(), streams_);
  }
  /// A worker gets only live records, so the stream's floor is a lower bound for what it can quote.
  void raise_bounds(range& r) const;

  /// With `order: none`, makes the records from `offset` on a ready range of their own, if there is
  /// room for one. Returns its id, or 0.
  std::uint64_t split(range& r, std::uint64_t offset);
  /// The ids of the ranges that a lease command names, after splitting them at their offsets.
  std::list<std::uint64_t> take_named(const v1::ConsumerCommand::Lease& wanted);
  static void grant(range& r, std::uint64_t count, std::uint64_t due_ms, const consumer_step& at,
                    v1::Grant& given);
  /// Leases the first offsets of a ready range, and returns the id of the rest, as split() does.
  std::uint64_t lease_front(range r, std::uint64_t count, const v1::ConsumerCommand::Lease& wanted,
                            const consumer_step& at);
  [[nodiscard]] const range* held_by(const proto::lease_id& lease) const;
  /// Applies the ack with this number.
  void end_lease(range r, const proto::lease_id& lease,
                 const v1::ConsumerCommand::Acknowledge& acks, int number, const consumer_step& at);
  void delay(range r, const v1::Ack& ack, const consumer_step& at);
  void wait(range r, std::uint64_t delay_ms, const consumer_step& at);
  void time_out(range r, const consumer_step& at);
  void end_dying(range r, const v1::Ack& ack, const consumer_step& at);
  [[nodiscard]] std::uint64_t backoff_ms(const range& r, const consumer_step& at) const;
  void fail(range r, const failed_lease& how, const consumer_step& at);
  void give_up(range r, const consumer_step& at);
  void park(range r, const consumer_step& at);

  v1::SubscriptionRow row_;  // `match_end` and `unscanned` lack what appends_ has seen since
  const stream_facts& streams_;
  const selected_appends& appends_;
  std::uint64_t appends_seen_;  // the part of appends_.records that row_ includes
  range_table ranges_;
  std::uint64_t gap_cost_ = 0;  // rises with each gap, and falls with each record that is done
  std::string saved_;           // the row in the last checkpoint
};

}  // namespace cairn::actors
