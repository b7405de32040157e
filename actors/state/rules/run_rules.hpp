// Turns the records and events of a write into runs. Pure. None of these can fail.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// A run of one event, for the caller to change. `bytes` are in the entry.
storage::run& add_run(byte_span bytes, std::uint64_t position, const write_step& at);
/// Shows the write, a deletion or trim of `s`, to the readers of the log.
void add_event(state_tables& state, const stream_row& s, const write_step& at);
/// The entry's last run has just got these records of `s`. Cuts it into pieces, and indexes them.
void cut_run(state_tables& state, stream_row& s, byte_span records, std::uint64_t count,
             const write_step& at);
/// Appends the records of one part, and tells the other tables. @pre check_append() has passed.
void store_records(state_tables& state, stream_row& s, const proto::command& part,
                   std::uint64_t position, const write_step& at);
/// Fills in what is known only when no further write can join a run.
void finish_runs(byte_span payload, std::span<storage::run> runs);

}  // namespace cairn::actors
