// When whole streams expire, by their `expire_ms` or TTL, and which are next.
#pragma once

#include "actors/state/rows/state_table.hpp"
#include "actors/state/streams/retention_clock.hpp"
#include "actors/state/streams/stream_index.hpp"

#include <set>

namespace cairn::actors {

/// Has no rows: the queue differs between nodes, and only the leader's is looked at. Invariant:
/// each stream that can expire has one place, which is its `queued_ms`. Pure. Owner: one thread at
/// a time.
class expiry_queue final : public state_table {
public:
  /// All outlive it.
  expiry_queue(table_list& tables, const stream_index& streams, const retention_clock& clock)
      : state_table(tables), streams_(streams), clock_(clock) {}

  /// By the timestamps in the log, or with `now` in settled time. 0: never.
  [[nodiscard]] unix_ms expiry_of(const stream_row& s, const expiry_time& now = {},
                                  unix_ms leads_since_ms = 0) const;

  /// The stream may expire sooner than before, or no longer.
  void follow(const stream_row& s) { place(s, expiry_of(s)); }
  void remove(const stream_row& s) { place(s, 0); }
  /// Makes take_due() on this node respect a renewal, even if that never gets into the log.
  void note_read(std::string_view name, unix_ms settled_ms);
  void take_due(due_commands& to) override;
  void count_memory(state_bytes& to) const override {
    to[state_part::streams] += (expiring_.size() + postponed_.size()) * cost::k_expiry;
  }

private:
  [[nodiscard]] unix_ms durable_expiry_of(const stream_row& s, const expiry_time& now,
                                          unix_ms leads_since_ms) const;
  void place(const stream_row& s, unix_ms at_ms);
  void correct_queues(unix_ms settled_ms);

  const stream_index& streams_;
  const retention_clock& clock_;
  // (time, id); the real expiry may be later.
  std::set<std::pair<unix_ms, std::uint64_t>> expiring_;
  // Likewise, for streams that take_due() has looked at. In settled time, not in timestamps.
  std::set<std::pair<unix_ms, std::uint64_t>> postponed_;
  unix_ms looked_ms_ = 0;
  std::optional<std::uint64_t> uncorrected_id_;  // see correct_queues()
};

}  // namespace cairn::actors
