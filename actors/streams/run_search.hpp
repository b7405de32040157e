// Finds the runs of a stream in the run tables, and reads them. Private to this folder.
#pragma once

#include "actors/state/stream_state.hpp"
#include "actors/streams/stream_reader.hpp"

namespace cairn::actors {

/// Most runs or streams to examine while holding the state's lock.
inline constexpr std::size_t k_look_rows = 1024;

/// A copy of a stream's row. Its lowest offset and bytes are not known yet.
struct stream_view {
  stream_info info;
  std::uint64_t id = 0;
  std::uint64_t total_bytes = 0;
  std::uint64_t last_position = 0;
  storage::run_floor floor;
  std::shared_ptr<const run_tables> tables;
};

[[nodiscard]] stream_view view_of(const stream_state& state, const stream_state::stream& s,
                                  std::shared_ptr<const run_tables> tables);

/// The run's description for a reader, without its payload.
[[nodiscard]] record_frame frame_of(const storage::run& r);

/// How many of the run's stored records are below `offset`.
[[nodiscard]] std::uint64_t records_below(const storage::run& r, std::uint64_t offset);

/// Estimates the size of the run's first `records`. Less than the run's size if any record remains.
[[nodiscard]] std::uint64_t bytes_of_first(const storage::run& r, std::uint64_t records);

/// Appends the bytes of runs from one table, and stops at the first failure.
[[nodiscard]] status read_runs(const storage::log_reader& log, const run_tables& tables,
                               std::size_t table, std::span<const storage::run> runs,
                               bool cached_only, std::vector<shared_bytes>& to);

/// The searches of one read. Keeps `out.last_position` up to date.
class run_search {
protected:
  run_search(bool cached_only, read_outcome& out) : cached_only_(cached_only), out_(out) {}

  /// Replaces runs_ with the stream's runs in one table.
  status find(const stream_view& s, std::size_t table, const storage::run_floor& from,
              std::size_t count_max);
  /// The tables that have the stream's first runs from `from` on, oldest first.
  result<std::vector<std::size_t>> locate(const stream_view& s, const storage::run_floor& from);
  /// Leaves the first run that `from` keeps in runs_, and returns its first offset or the end.
  result<record_offset> find_first(const stream_view& s, const storage::run_floor& from);
  /// Completes `s` with its lowest offset and its live bytes.
  status find_lowest(stream_view& s);

  const bool cached_only_;
  read_outcome& out_;
  std::vector<storage::run> runs_;
};

/// Answers saved_streams_query and saved_runs_query (stream_backup.cpp). Waits for the disk.
[[nodiscard]] status read_backup_page(const applied_streams& streams,
                                      const storage::log_reader& log, const read_request& request,
                                      read_outcome& out);

}  // namespace cairn::actors
