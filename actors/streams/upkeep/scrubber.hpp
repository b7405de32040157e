// Finds damage in the stream files, keeps second copies of state files and run tables, and rebuilds
// damaged tables without another member. See docs/internals/adr/0028-two-copies.md.
//
// Invariant: the second copy of a damaged file is never dropped.
#pragma once

#include "actors/streams/upkeep/store_context.hpp"

#include <set>

namespace cairn::actors {

/// Its functions fail only with io_error.
class scrubber {
public:
  explicit scrubber(store_context& store);

  [[nodiscard]] std::uint64_t scrub_due_ns() const {
    return store_.config.scrub_interval_ns == 0 ? k_never_ns : scrub_at_ns_;
  }
  /// Verifies the next run file and returns it, or else the state files and the manifest.
  const storage::run_file* scrub();

  /// 0 after a commit. Later if work is left, or has found no room.
  [[nodiscard]] std::uint64_t copies_due_ns() const {
    return commits_seen_ == files_.changes().commits ? check_at_ns_ : 0;
  }
  /// Checks some files that are new or were not checked since the start, and writes their copies.
  [[nodiscard]] status keep_second_copies();
  /// For a full disk. They are written again once there is room.
  [[nodiscard]] status drop_second_copies();

  /// Takes the outcome of a read of a table or its records, and rebuilds the table if it can.
  void after_read(const storage::run_file& table, const status& read);
  /// Likewise for state files.
  void after_read(const status& read);
  /// An error: only another member can repair it.
  [[nodiscard]] status health(const storage::run_file& table) const {
    const auto found = damage_.find(table.info.number);
    return found == damage_.end() ? status() : found->second;
  }
  /// `changed` is called when health() has changed.
  void watch(std::function<void(const storage::run_file&)> changed) {
    changed_ = std::move(changed);
  }
  /// In any table. Saves a healthy node the search.
  [[nodiscard]] bool has_found_damage() const { return !damage_.empty(); }
  /// True until all state files are replaced.
  [[nodiscard]] bool states_are_damaged() const {
    return !files_.content().states.empty() && files_.content().states[0].number == damaged_states_;
  }

private:
  void set_checked(const storage::run_file& table, bool is_checked);
  void check_again();
  [[nodiscard]] result<bool> mend(const storage::run_file& table);
  [[nodiscard]] result<storage::packed_runs> replay_runs(const storage::run_file& table) const;
  void note_damage(const storage::run_file& table, error why);

  store_context& store_;
  file_set& files_ = store_.files;
  // By their numbers; only tables that are in the set.
  std::map<std::uint64_t, error> damage_;
  std::map<std::uint64_t, const storage::run_file*, std::greater<>> unchecked_;  // may lack a copy
  std::function<void(const storage::run_file&)> changed_ = [](const auto&) {};
  std::set<std::uint64_t> checked_states_;
  std::uint64_t damaged_states_ = 0;  // the number of the oldest state file at that time
  std::uint64_t commits_seen_ = 0;
  std::uint64_t check_at_ns_ = 0;
  std::uint64_t scrub_at_ns_ = 0;
  std::uint64_t next_scrubbed_ = 0;
};

}  // namespace cairn::actors
