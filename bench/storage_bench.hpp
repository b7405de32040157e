#pragma once
// The parts of storage_bench. Each measures one thing and adds its results.

#include "bench/support/results.hpp"
#include "bench/support/scratch_dir.hpp"
#include "storage/files/env.hpp"

namespace cairn::bench {

struct storage_options {
  bool smoke = false;  ///< use tiny sizes, only to check that it runs
  std::size_t rounds = 9;
};

/// Compares synced appends with a bare pwrite and fdatasync of the same size.
void measure_appends(storage::env& env, const scratch_dir& scratch, const storage_options& options,
                     results& into);
/// The same for longer than the preallocated space lasts, while old segments are trimmed.
void measure_sustained_appends(storage::env& env, const scratch_dir& scratch,
                               const storage_options& options, results& into);
/// Sequential and random reads from the page cache.
void measure_reads(storage::env& env, const scratch_dir& scratch, const storage_options& options,
                   results& into);
/// Opening a log after a clean close, after SIGKILL and without its indexes.
void measure_opens(storage::env& env, const scratch_dir& scratch, const storage_options& options,
                   results& into);

}  // namespace cairn::bench
