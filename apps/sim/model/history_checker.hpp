#pragma once
// Checks that a history is linearizable. In general that is a search over all orders. For a log the
// offsets give the order of the appends. That leaves only bounds on the moment when each record
// appeared:
//
//   lo[i]  latest time at which record i certainly did not exist
//   hi[i]  earliest time at which it certainly existed
//
//   append of record i          lo[i] = its start, hi[i] = its end if it was acknowledged
//   read that saw length L      hi[L-1] = its end at the latest
//   exact length e at a read    lo[e] = its start at the earliest
//   records of one append       all get the highest lo and the lowest hi
//
// The history is linearizable exactly if, for every i, the highest lo of [0, i] is below the lowest
// hi of [i, end). Two open intervals meet exactly if each begins before the other ends, and reads
// of one length do not constrain each other, so checking the bounds is enough. A read that is not
// linearizable shows an earlier state: it gives a hi and no lo.

#include "apps/sim/model/history.hpp"

#include <optional>
#include <string>

namespace cairn::sim {

/// The first violation.
struct violation {
  /// agreement, duplicate, origin, density, batch, read past end, final read, hole, order
  /// inversion, stale read, non-monotonic reads, read from the future.
  std::string rule;
  std::string detail;  ///< a sentence with offsets, values and times
};

/// Returns nothing if there is no violation. O(n log n) in all records sent and seen.
[[nodiscard]] std::optional<violation> find_violation(const history& h);

}  // namespace cairn::sim
