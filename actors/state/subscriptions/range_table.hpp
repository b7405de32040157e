// The unfinished records of one subscription, as ranges of offsets. Clients see a range as a "row".
#pragma once

#include "actors/state/rows/row_sweep.hpp"
#include "actors/state/rows/sorted_set.hpp"
#include "actors/state/subscriptions/stream_facts.hpp"
#include "proto/cairn/v1/consumer.pb.h"
#include "proto/gap_list.hpp"

#include <boost/unordered/unordered_flat_map.hpp>
#include <boost/unordered/unordered_flat_set.hpp>
#include <memory>
#include <set>

namespace cairn::actors {

using range_state = v1::PendingRow::State;

/// The records [next, end) of a stream. Only those at its front are ever leased.
struct range {
  std::uint64_t id = 0;  ///< never reused; 0: not in a table yet
  std::uint64_t stream = 0;
  std::uint64_t next = 0;
  std::uint64_t end = 0;
  std::uint64_t time_ms = 0;  ///< the record at `next` is not older
  range_state state = v1::PendingRow::READY;
  /// Its place among the ranges of its state. Ready: its turn. Parked: since when. Else: when due.
  std::uint64_t rank = 0;
  std::uint32_t attempt = 0;  ///< deliveries of the record at `next`
  /// The records before it were in a lease that failed, so each is leased alone.
  std::uint64_t careful_end = 0;
  std::uint64_t lease = 0;  ///< not 0 exactly while it is leased or dying
  std::uint64_t lease_end = 0;
  std::string worker{};
  std::string error{};  ///< read it through live_error()
  /// Like `time_ms`: lower bounds for the run of the record at `next`, if that is live.
  std::uint64_t position = 0;
  std::uint64_t last_byte = 0;
  bool unseen = false;       ///< it is leased, but the node is still reading or sending its records
  bool redriven = false;     ///< finished records may follow it
  bool had_company = false;  ///< it is leased, and another lease of its worker has run out
  bool alone = false;        ///< the record at `next` is a suspect: it may have killed a worker
  /// Delayed by its header: that time, which may be after `rank`. A ready suspect: until when it
  /// waits for a worker without leases. Else 0.
  std::uint64_t due_ms = 0;
  /// Those that are known. It learns none while it is leased, so acks count what was delivered.
  proto::gap_list gaps{};

  [[nodiscard]] bool is_valid() const;
  [[nodiscard]] v1::QuotedRecord front() const;
  /// Empty once front() may_be_dead().
  [[nodiscard]] std::string live_error(const stream_facts& streams) const;
};

/// An error text may quote its record, so it must not outlive it. Records expire without a command.
/// So the text stays in memory, but no answer, checkpoint or backup gets it once this is true. It
/// never becomes false again, and is never true before k_cluster_version_settings.
[[nodiscard]] bool may_be_dead(const v1::QuotedRecord& record, const stream_facts& streams);
/// The same without compaction.
[[nodiscard]] bool may_be_expired(const v1::QuotedRecord& record, const stream_facts& streams);

/// What the range tables of all subscriptions share.
struct range_ledger {
  std::uint64_t last_id = 0;
  std::uint64_t saved_id = 0;  ///< no checkpoint has a range with a higher id
  std::size_t count = 0;
  std::size_t gaps = 0;
  std::uint64_t text_bytes = 0;          ///< the heap_bytes() of workers and errors
  std::vector<std::uint64_t> removed{};  ///< saved ranges, since the last checkpoint
  std::vector<std::uint64_t> touched{};  ///< changed or removed; the ledger's owner empties it
};

/// Pure. Owner: one thread at a time. A pointer to a range is valid until the range is removed.
///
/// Invariant: a ready range is in in(READY) or in suspects() exactly if it may be leased. With
/// `keeps_order`, that is only the first range of a stream without a lease. A ready range that
/// begins at or after leasable_end() is *held back*, and in no queue. That is derived, not stored:
/// when a transaction ends, the owner must put() the ranges that it no longer holds back.
class range_table {
public:
  /// (rank or time, id)
  using queue = sorted_set<std::pair<std::uint64_t, std::uint64_t>>;

  /// `ledger` and the ranges of `open` transactions outlive it.
  range_table(range_ledger& ledger, const transaction_ranges& open, bool keeps_order)
      : ledger_(ledger), open_(open), keeps_order_(keeps_order) {}

  /// Adds or replaces a range, or removes it if it is empty. Gives it an id if it has none.
  /// Drops the gaps that are outside it.
  void put(range r);
  /// The id that put() has given out last.
  [[nodiscard]] std::uint64_t last_id() const { return ledger_.last_id; }
  void clear();

  /// Null: there is none.
  [[nodiscard]] const range* find(std::uint64_t id) const;
  [[nodiscard]] const range* first(range_state state) const;
  /// The stream's range with the highest offsets.
  [[nodiscard]] const range* last_of(std::uint64_t stream) const;
  /// The stream's first range that ends after `offset`.
  [[nodiscard]] const range* first_of(std::uint64_t stream, std::uint64_t offset = 0) const;
  /// A leased range of the worker, other than `except`: a suspect, or else the next to run out.
  [[nodiscard]] const range* leased_to(std::string_view worker, std::uint64_t except = 0) const;
  /// The ids of the stream's ranges, by offset.
  [[nodiscard]] std::vector<std::uint64_t> of_stream(std::uint64_t stream) const;
  /// The ids of those that were held back when they were last put.
  [[nodiscard]] std::vector<std::uint64_t> held_back(std::uint64_t stream) const;
  /// The stream's first offset in an open transaction, or else UINT64_MAX.
  [[nodiscard]] std::uint64_t leasable_end(std::uint64_t stream) const;
  [[nodiscard]] const queue& in(range_state state) const { return by_state_.at(index(state)); }
  [[nodiscard]] const queue& suspects() const { return suspects_; }
  [[nodiscard]] const queue& by_time() const { return by_time_; }

  /// Only with `keeps_order`: one of its ranges is leased or dying.
  [[nodiscard]] bool is_leased(std::uint64_t stream) const {
    return leased_streams_.contains(stream);
  }
  [[nodiscard]] std::size_t size() const { return ranges_.size(); }
  [[nodiscard]] std::uint64_t records() const { return records_; }
  [[nodiscard]] std::uint64_t ready_records() const { return ready_records_; }
  /// True if the next lease of so many records would split a range, while most ranges are leased,
  /// delayed or parked. Once most are ready again, leases are the way to get rid of them.
  [[nodiscard]] bool piles_up(std::uint64_t lease_records) const;
  /// How many more ranges it may have.
  [[nodiscard]] std::size_t room() const;
  /// How many more gaps they may know.
  [[nodiscard]] std::size_t gap_room() const;

  /// See the functions of state_table with the same names. They leave the removed ranges to the
  /// owner of the ledger.
  void mark_all_changed();
  void take_slice(std::uint64_t subscription, const stream_facts& streams, state_rows& to);
  /// Loads a saved range, which does not count as changed. @pre it is valid, and its id is new.
  void restore(range r);

private:
  [[nodiscard]] static std::size_t index(range_state state) {
    return static_cast<std::size_t>(state);
  }
  [[nodiscard]] queue& queue_of(const range& r);
  /// With `keeps_order`: adds the stream's first range to its queue if it may be leased, or takes
  /// it out. Every change of a stream's ranges stands between the two.
  void offer_first(std::uint64_t stream, bool offers);
  void link(const range& r);
  void unlink(const range& r);

  range_ledger& ledger_;
  const transaction_ranges& open_;
  const bool keeps_order_;
  // Quick to grow: it has at most k_ranges_max entries, and hashes only their ids.
  boost::unordered_flat_map<std::uint64_t, std::unique_ptr<range>> ranges_;
  std::array<queue, v1::PendingRow::State_ARRAYSIZE> by_state_;
  queue suspects_;
  queue by_time_;
  sorted_set<std::array<std::uint64_t, 4>> by_worker_;       // leased: (its hash, !alone, rank, id)
  boost::unordered_flat_set<std::uint64_t> leased_streams_;  // only with keeps_order_
  sorted_set<std::array<std::uint64_t, 3>> by_stream_;       // (stream, end, id)
  std::set<std::array<std::uint64_t, 2>> held_back_;         // (stream, id)
  std::uint64_t records_ = 0;
  std::uint64_t ready_records_ = 0;
  std::size_t gaps_ = 0;
  boost::unordered_flat_set<std::uint64_t> changed_;  // only ranges that exist
  row_sweep<std::array<std::uint64_t, 3>> sweep_;
};

[[nodiscard]] v1::RangeRow row_of(const range& r, std::uint64_t subscription,
                                  const stream_facts& streams);
/// The result may be invalid.
[[nodiscard]] range range_of(const v1::RangeRow& row, std::uint64_t id);

}  // namespace cairn::actors
