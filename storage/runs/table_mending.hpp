// Mends the table of a run file. Its runs are on the disk three times: in the file's two sorted
// lists, and in the file's copy, which holds the first list. The bytes of a table follow from its
// runs, so it is rewritten in place, also while others read it. See
// docs/internals/formats/streams.md.
//
// Errors of all functions: corruption as stated; disk_full (also without a free descriptor);
// io_error.
#pragma once

#include "storage/runs/run_table.hpp"

namespace cairn::storage {

/// Checks the table, and writes its copy if that is missing or damaged. corruption: the table is
/// damaged. disk_full: the copy would leave less than `kept_bytes` free.
[[nodiscard]] status check_table(env& env, const run_file& table, std::uint64_t kept_bytes = 0);

/// All runs by position, from the blocks that are intact. corruption: some runs are in none.
[[nodiscard]] result<packed_runs> recover_runs(env& env, const run_file& table);

/// Writes the table again; durable on return. Does not restore the records of a cleaned segment.
/// corruption: these are not its runs. disk_full, io_error.
[[nodiscard]] status rewrite_table(env& env, const run_file& table, const packed_runs& runs);

}  // namespace cairn::storage
