// Reads one page of the log. Private to this folder.
#pragma once

#include "actors/streams/read/run_search.hpp"

namespace cairn::actors {

/// Sets a records_reply. Its frames are valid even if the search then fails.
status answer_query(const read_source& source, const log_query& query, read_outcome& out);

/// Adds a run to a page of the log, unless it has no record left.
void add_log_frame(records_reply& reply, storage::run r, shared_bytes bytes, run_label label);

}  // namespace cairn::actors
