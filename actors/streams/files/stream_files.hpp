// The files in `<log>/streams`: the manifest, state files and run files. See
// docs/internals/formats/streams.md.
#pragma once

#include "actors/streams/applied_streams.hpp"
#include "actors/streams/stream_messages.hpp"

namespace cairn::actors {

/// Blocks of rows. A row in a newer file, or earlier in the same file, replaces another with its
/// key.
struct state_file_info {
  std::uint64_t number = 0;
  std::uint64_t bytes = 0;
  log_index index;  ///< the last entry that it includes

  [[nodiscard]] std::string name() const;
};

/// The stored part of erasure_status.
struct cluster_erasure {
  record_offset erased_to{};
  log_index lags_at{};
  unix_ms lags_since_ms = 0;  ///< by this node's wall clock
};

/// A file that lists the tables as they once were, so that the manifest needs only the later edits.
struct table_base {
  std::uint64_t number = 0;  ///< 0: there is none, and the manifest lists all tables
  std::string edits{};       ///< encoded
  std::uint64_t weight = 0;  ///< the tables in `edits`, and at least 1 for each edit

  [[nodiscard]] std::string name() const;
};

/// Lists the files in use. Any others are left over from an interrupted change.
struct manifest {
  std::uint64_t last_number = 0;
  std::vector<state_file_info> states;  ///< oldest first
  table_files tables;
  run_files copied;  ///< of an unfinished copy; they follow the leading cleaned `tables`
  /// The files lack records that were dead at this entry, so an earlier state may have holes.
  log_index whole_at{};
  std::uint64_t copied_origin = 0;  ///< byte_origin() of the member that sent `copied`
  erased_point erased{};            ///< this node has no record that was dead there
  cluster_erasure all_erased{};
  std::uint64_t local_from = 0;  ///< see run_tables::local_from
  std::uint64_t round = 0;       ///< all tables have passed it, see compaction_table
  /// Likewise for `copied`. Without those: if it is above `round`, a table from a later round may
  /// follow an older one.
  std::uint64_t copied_round = 0;
  table_base base{};

  /// Changes `tables`, and notes that in `base`.
  void splice(std::size_t first, std::size_t count, const run_files& added);
};

/// What is wrong with the order and coverage of the files, see file_set. Empty: nothing. Of the
/// tables, it checks only that those in [first, last) follow their neighbours.
[[nodiscard]] std::string fault_of(const manifest& content, const applied_point& saved,
                                   std::size_t first = 0, std::size_t last = SIZE_MAX);

/// Blocks on the disk. Reads fail like block_reader; writes fail with disk_full or io_error.
class stream_files {
public:
  /// The run files share `cache`, if there is one.
  stream_files(storage::env& env, const std::string& log_directory,
               std::shared_ptr<storage::table_cache> cache = nullptr);

  /// From its copy if it is damaged or missing. An empty manifest if there is neither.
  [[nodiscard]] result<manifest> read_manifest() const;
  /// Atomic, and durable on return.
  [[nodiscard]] status write_manifest(const manifest& content) const;
  /// Writes the manifest or its copy again if one is damaged, missing or outdated. corruption: both
  /// are damaged.
  [[nodiscard]] status mend_manifest() const;
  /// Likewise, but corruption also if both are missing.
  [[nodiscard]] status mend_base(const table_base& base) const;
  /// With its copy. Durable on return. disk_full also if they would take much of the free space.
  [[nodiscard]] status write_base(const table_base& base, const table_files& tables) const;
  /// Sets `state.bytes`. Durable on return.
  [[nodiscard]] status write_state(state_file_info& state, const state_rows& rows) const;
  /// Writes the copy of a state file, unless it has a good one. corruption: the file is damaged.
  [[nodiscard]] status keep_copy(const state_file_info& state, std::uint64_t kept_bytes = 0) const;
  /// Removes a file and its copy.
  [[nodiscard]] status remove(const std::string& file_path) const;
  /// Makes names and removals durable.
  [[nodiscard]] status sync() const { return env_.sync_directory(directory_); }
  /// Removes the files that `content` does not name. Call it only while no thread uses them.
  void remove_others(const manifest& content) const;

  /// Reads all files, and returns what is wrong with each.
  [[nodiscard]] std::vector<error> verify() const;

  /// Calls `row(key, value)` for the newest version of each row. `row` returns false if the row is
  /// malformed. With `use_copies`, a damaged block is read from the file's copy.
  [[nodiscard]] status read_rows(std::span<const state_file_info> states,
                                 const std::function<bool(std::uint64_t, std::string_view)>& row,
                                 bool use_copies = false) const;
  [[nodiscard]] status check_rows(std::span<const state_file_info> states) const {
    return read_rows(states, [](auto, auto) { return true; });
  }
  [[nodiscard]] result<std::unique_ptr<stream_state>> read_state(
      std::span<const state_file_info> states, bool use_copies = false) const;

  [[nodiscard]] std::shared_ptr<storage::run_file> open(const storage::run_file_info& info) const;
  [[nodiscard]] std::string path(const std::string& name) const;
  [[nodiscard]] const std::string& directory() const { return directory_; }
  /// See table_cache. @pre there is one.
  [[nodiscard]] std::uint64_t loaded_bytes() const { return cache_->loaded_bytes; }
  [[nodiscard]] storage::env& env() const { return env_; }

private:
  /// The content of the manifest, its base, or a copy. not_found, or as block_reader.
  [[nodiscard]] result<shared_bytes> manifest_content(const std::string& file_path) const;
  /// From the copy if the file is damaged or missing.
  [[nodiscard]] result<shared_bytes> either_content(const std::string& name) const;
  [[nodiscard]] status mend(const std::string& name) const;
  [[nodiscard]] status read_base(varint_reader& from, manifest& to) const;

  storage::env& env_;
  const std::string directory_;
  const std::shared_ptr<storage::table_cache> cache_;
};

}  // namespace cairn::actors
