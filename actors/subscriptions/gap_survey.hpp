// Finds the gaps ahead of a pull's leases, because applying cannot read records. Once the state has
// them, a lease spans as many offsets as its records need. See docs/internals/delivery.md.
#pragma once

#include "actors/subscriptions/log_access.hpp"
#include "proto/gap_list.hpp"

#include <map>

namespace cairn::actors {

/// Pure: its owner does the reads, one at a time. Owner: one thread.
///
/// Invariant: it reports an offset only if a read has shown that it is in a gap.
class gap_survey {
public:
  /// `granted` outlives it. `records`: wanted in each lease.
  gap_survey(const v1::ConsumerAnswer& granted, std::uint32_t records);

  /// One of the grants has a gap at `offset` that it does not name. @pre no read has begun.
  void add(const v1::Grant& grant, std::uint64_t offset, bool skips_bucket);
  /// Nothing: the survey is complete, or at its limits.
  [[nodiscard]] std::optional<read_request> next_read() const;
  /// The answer to next_read(). After a failure, it goes on with the next grant.
  void take(const read_outcome& got);
  /// Adds what it has found so far.
  void report(v1::ConsumerCommand::Acknowledge& to) const;

private:
  struct place {
    const v1::Grant* grant = nullptr;
    bool skips_bucket = false;
  };
  struct surveyed_stream {
    std::uint64_t wanted = 0;  // records still to pass
    std::vector<proto::gap_list::gap> gaps;
  };

  /// Notes the page's gaps. Returns the offset up to which it has done so.
  std::uint64_t take_page(const records_reply& page, surveyed_stream& of);

  std::map<std::pair<std::uint64_t, std::uint64_t>, place> open_;  // by stream id and offset
  std::map<std::uint64_t, surveyed_stream> streams_;
  std::uint64_t room_ = 0;   // for more gaps
  std::uint64_t bytes_ = 0;  // of the records that it has passed
};

}  // namespace cairn::actors
