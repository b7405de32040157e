// Finds the stream that a query names, and judges the id that its reader has. Private to this
// folder.
#pragma once

#include "actors/streams/read/run_search.hpp"

namespace cairn::actors {

/// The fields of the queries that name one stream.
struct wanted_stream {
  std::string_view name;
  std::uint64_t id = 0;
  std::uint64_t stored_id = 0;
  std::uint64_t generation = 0;
  std::uint64_t offset = 0;  ///< the reader's place under `id` or `generation`; 0: it names none
  bool needs_record = false;
  const std::string* cursor = nullptr;  ///< null: none; empty: all
  bool durable = false;
  bool may_be_missing = false;
};

struct opened_stream : stream_view {
  std::vector<cursor_info> cursors;  ///< the wanted ones
  producer_times::index times;
  std::uint64_t named_bytes = 0;  ///< see floor_steps
  std::uint64_t compact_to = 0;
  bool is_stale = false;         ///< see stale_files()
  fork_point shown_fork;         ///< with shown ids
  std::uint64_t generation = 0;  ///< see stream_reply
};

/// Fills `s` if the name exists, even if it then fails. not_found, stream_deleted, rolled_back.
/// unavailable: the id is from before a break whose restore has not finished this stream.
[[nodiscard]] status open_stream(const applied_streams& streams, wanted_stream wanted,
                                 opened_stream& s, read_outcome& out);

}  // namespace cairn::actors
