// The run tables as a reader sees them: first the packs, and then this node's own tables from where
// those end. Private to this folder.
#pragma once

#include "actors/streams/applied_streams.hpp"
#include "storage/log/log_reader.hpp"

namespace cairn::actors {

/// Cheap to make. Thread-safe. `tables` must outlive it.
///
/// find(), scan() and read() do what those of a run_file do. For a pack they wait for the bucket,
/// and their only error is unavailable: a pack that cannot be read never looks empty.
class table_view {
public:
  explicit table_view(const run_tables& tables);

  [[nodiscard]] std::size_t size() const { return pack_count_ + tables_.size() - first_own_; }
  /// The tables with lower numbers are packs.
  [[nodiscard]] std::size_t pack_count() const { return pack_count_; }
  /// The number of the table that covers `position`.
  [[nodiscard]] std::size_t number_of(std::uint64_t position) const;
  /// The first of this node's own tables with a run of this time or a later one. Only a guess,
  /// because restored runs keep their time.
  [[nodiscard]] std::size_t guess_by_time(std::uint64_t time_ms) const;
  /// The first position after a table; `last_end` for the last one.
  [[nodiscard]] std::uint64_t end_of(std::size_t table, std::uint64_t last_end) const;
  [[nodiscard]] std::uint64_t begin_of(std::size_t table) const;
  /// The table if it is a pack or a cleaned segment. Null: its records are in the log.
  [[nodiscard]] std::shared_ptr<storage::run_file> cleaned(std::size_t table) const;
  /// True for a pack that has a run of this time or a later one.
  [[nodiscard]] bool needs_bucket(std::size_t table, std::uint64_t time_ms = 0) const;

  [[nodiscard]] status find(std::size_t table, std::uint64_t stream, storage::run_floor from,
                            std::size_t count_max, bool cached_only,
                            std::vector<storage::run>& to) const;
  /// The stream's first run in a pack. Sets `is_lost` if the object is missing or damaged.
  [[nodiscard]] status first_in_pack(std::size_t pack, std::uint64_t stream,
                                     std::vector<storage::run>& to, bool& is_lost) const;
  [[nodiscard]] status scan(std::size_t table, std::uint64_t position, std::uint64_t time_ms,
                            std::size_t count_max, bool cached_only,
                            std::vector<storage::run>& to) const;
  [[nodiscard]] status scan_rows(std::size_t table, std::uint64_t position, std::size_t count_max,
                                 std::vector<storage::run>& to) const;
  [[nodiscard]] status read(const storage::log_reader& log, std::size_t table,
                            std::span<const storage::run> runs, bool cached_only,
                            std::vector<shared_bytes>& to) const;
  /// Lets the disk begin to find the stream in all tables from `first` to `last`. @pre no packs.
  void will_find(std::size_t first, std::size_t last, std::uint64_t stream) const;
  /// See object_reader::in_parallel(). @pre there are packs.
  void in_parallel(std::size_t count, const std::function<void(std::size_t)>& work) const;

private:
  [[nodiscard]] std::size_t own(std::size_t table) const {
    return table - pack_count_ + first_own_;
  }
  [[nodiscard]] status after_use(std::size_t pack, const status& outcome) const;

  const run_tables& tables_;
  std::size_t pack_count_ = 0;
  std::uint64_t packs_end_ = 0;
  std::size_t first_own_ = 0;  // in tables_; it may have runs below packs_end_, which are hidden
};

}  // namespace cairn::actors
