// Owns the manifest and the files that it names. apply() is the only way to change them. An edit
// shows at once, is durable after commit(), and only then are the files that it replaced removed.
//
// Invariants, checked at each edit, and the first two also by read():
// - The tables cover the positions from 0 to the checkpoint, in order and without gaps or overlap.
// - The copied files follow each other likewise. State files are in the order of their entries.
// - The checkpoint never goes back, and records that have left the log never return to it.
#pragma once

#include "actors/streams/files/stream_files.hpp"

#include <functional>
#include <map>

namespace cairn::actors {

/// One atomic change. The files that it adds must be durable.
struct file_edit {
  run_files removed{};  ///< neighbours
  run_files added{};    ///< in their place, or else at the end
  std::optional<state_file_info> state{};
  bool replaces_states = false;
  std::optional<applied_point> saved{};  ///< with a `state` that is a new checkpoint
  /// The new list. Files that leave it and are not `added` are removed at once, because the disk
  /// may have no room for a manifest. So after a crash, the list may name missing files.
  std::optional<run_files> copied{};
  // See manifest. The first two are ignored if they are lower.
  log_index whole_at{};
  std::uint64_t local_from = 0;
  bool forgets_whole_at = false;
  std::optional<std::uint64_t> copied_origin{};
  std::optional<erased_point> erased{};
  std::optional<cluster_erasure> all_erased{};
  std::optional<std::uint64_t> round{};
  std::optional<std::uint64_t> copied_round{};
};

struct stored_checkpoint {
  manifest content;
  std::unique_ptr<stream_state> state;
  status intact;  ///< corruption: second copies were needed
};

/// Owner: one thread, which waits for the disk.
class file_set {
public:
  /// Counts since the start, so that others can tell if what they know is outdated.
  struct change_counts {
    std::uint64_t tables = 0;
    std::uint64_t cleaned = 0;  ///< a cleaned segment came or went
    std::uint64_t drops = 0;    ///< dead runs left a table; the log may still have their bytes
    std::uint64_t commits = 0;
  };

  /// Empty. `readers` see each change, and must outlive this; null on a stopped node.
  /// A manifest that would list more than `listed_max` tables gets a new table_base.
  file_set(storage::env& env, const std::string& log_directory, applied_streams* readers = nullptr,
           std::shared_ptr<storage::table_cache> cache = nullptr,
           std::uint64_t listed_max = UINT64_MAX)
      : disk_(env, log_directory, std::move(cache)), readers_(readers), listed_max_(listed_max) {}

  /// Told that tables from number `first` on have been replaced. It must not edit the set.
  using watcher =
      std::function<void(std::size_t first, const run_files& removed, const run_files& added)>;
  /// @pre the set is empty.
  void watch(watcher changed) { watchers_.push_back(std::move(changed)); }

  /// Changes nothing. Errors of stream_files; corruption also if an invariant does not hold.
  [[nodiscard]] result<stored_checkpoint> read() const;
  /// Continues with what read() has found. @pre nothing was applied.
  void resume(const stored_checkpoint& found);

  [[nodiscard]] std::uint64_t new_number() { return ++manifest_.last_number; }
  /// What an edit would give. corruption: it breaks an invariant.
  [[nodiscard]] result<manifest> after(const file_edit& edit) const;
  /// Aborts if after() fails, so that a bug deletes nothing.
  void apply(const file_edit& edit);
  /// disk_full: the edits stay in effect; try again. io_error: the node must stop.
  [[nodiscard]] status commit();
  /// Mends the manifest, its base and their copies, or has commit() write them. Fails only with
  /// io_error.
  [[nodiscard]] status check_manifest();
  /// For a state file that no edit will add.
  void discard(const state_file_info& state) { old_states_.push_back(disk_.path(state.name())); }
  /// Removes the replaced files that nobody reads. One that stays is tried again next time.
  /// @pre is_committed()
  void remove_obsolete();
  /// Unloads the tables that readers have used least recently, until the others fit.
  void limit_memory(std::uint64_t bytes_max);

  [[nodiscard]] const stream_files& disk() const { return disk_; }
  [[nodiscard]] const manifest& content() const { return manifest_; }
  [[nodiscard]] const table_files& tables() const { return manifest_.tables; }
  [[nodiscard]] const applied_point& saved() const { return saved_; }
  [[nodiscard]] const change_counts& changes() const { return changes_; }
  [[nodiscard]] bool is_committed() const { return committed_; }
  [[nodiscard]] bool has_obsolete() const { return !old_states_.empty() || !old_tables_.empty(); }
  /// The first table that ends after `position`, or the number of tables.
  [[nodiscard]] std::size_t index_of(std::uint64_t position) const;
  /// The tables before the first one in the log, and the position after them.
  [[nodiscard]] std::size_t cleaned_count() const { return tables().cleaned().tables; }
  [[nodiscard]] std::uint64_t cleaned_end() const;
  [[nodiscard]] std::uint64_t state_bytes() const;

private:
  [[nodiscard]] std::size_t place_of(const file_edit& edit) const;
  [[nodiscard]] status renew_base();
  void set_base(table_base next);

  const stream_files disk_;
  applied_streams* const readers_;
  const std::uint64_t listed_max_;
  manifest manifest_;
  applied_point saved_;
  bool committed_ = true;
  std::vector<std::string> old_states_;  // paths, also of bases
  run_files old_tables_;
  change_counts changes_;
  std::vector<watcher> watchers_;
  std::uint64_t unloaded_bytes_ = 0;  // of table_cache::loaded_bytes; never too high
};

/// What a job remembers about each table. Forgets tables that have left the set.
template <class Note>
class table_notes {
public:
  explicit table_notes(const file_set& files) : files_(files) {}

  /// Valid while the table is in the set.
  Note& operator[](const storage::run_file& table) const {
    if (notes_.size() > 2 * files_.tables().size()) {
      auto all = std::exchange(notes_, {});
      for (const auto& kept : files_.tables())
        notes_.insert(all.extract(kept->info.number));
    }
    return notes_[table.info.number];
  }

private:
  const file_set& files_;
  mutable std::map<std::uint64_t, Note> notes_;  // a missing note equals an empty one
};

}  // namespace cairn::actors
