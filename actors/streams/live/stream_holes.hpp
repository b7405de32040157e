// Finds holes: records that the applied state says are live, but that this node does not have. They
// were left out because of a later trim or deletion, which this node has not applied.
#pragma once

#include "actors/streams/live/live_scan.hpp"

#include <map>
#include <string>
#include <unordered_map>

namespace cairn::actors {

class file_set;

/// Follows the live runs of all streams, in the order of their positions. Records that die
/// meanwhile may look like holes. Pure. Owner: one thread.
class hole_search {
public:
  /// The runs below position `begin` count as present.
  explicit hole_search(std::uint64_t begin) : begin_(begin) {}

  void add(const stream_state& state, const storage::run& r, bool readable);
  /// After the runs below position `end`: the streams with holes, each with the offset after its
  /// last one.
  [[nodiscard]] std::map<std::string, std::uint64_t> finish(const stream_state& state,
                                                            std::uint64_t end);

private:
  const std::uint64_t begin_;
  std::unordered_map<std::uint64_t, std::uint64_t> next_;  // offsets, by stream id
  std::map<std::string, std::uint64_t> holes_;
};

/// A hole_search of this node's own files. `in_log_from`: the first
/// position that the log has. Reads all run tables, but no records, and fails like block_reader.
/// @pre no entry is applied meanwhile.
[[nodiscard]] result<std::map<std::string, std::uint64_t>> find_holes(
    const applied_streams& streams, record_offset in_log_from);

/// An empty run after the stream's newest one, without a position. Nothing: it does not exist.
[[nodiscard]] std::optional<storage::run> end_of_stream(const stream_state& state,
                                                        std::uint64_t id);
/// Ends a gap row with the run before `next`. That run's time is not known, so the row gets an
/// upper bound. False: `next` does not begin inside it.
[[nodiscard]] bool end_gap_before(storage::run& gap, const storage::run& next);

/// For a stopped node whose log will go another way after `state`. A copied gap row may reach
/// further, and would hide the new records. Rewrites such files; durable on return. Errors of
/// run_file and rewriter.
[[nodiscard]] status shorten_gaps(file_set& files, const stream_state& state);

}  // namespace cairn::actors
