// Copies records that have no attempt left to their subscription's dead-letter stream.
#pragma once

#include "actors/subscriptions/log_access.hpp"

namespace cairn::actors {

/// Stores a dead letter for each of `answer.dying()`, in one write with the ack that ends its
/// record. If the stream refuses it, parks the record. After any other failure the record stays
/// dying, and a later tick leases it again. `done` runs when all have been tried, at once if there
/// are none. It waits only briefly for records from the bucket. `log` must outlive the work.
void store_dead_letters(log_access& log, v1::ConsumerAnswer answer, std::function<void()> done);

}  // namespace cairn::actors
