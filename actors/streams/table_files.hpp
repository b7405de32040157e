// The run files of one node, by position.
#pragma once

#include "storage/base/read.hpp"
#include "storage/base/shared_list.hpp"
#include "storage/runs/run_table.hpp"

namespace cairn::actors {

using run_files = std::vector<std::shared_ptr<storage::run_file>>;

/// A shared_list that keeps some sums.
class table_files : shared_list<std::shared_ptr<storage::run_file>> {
public:
  /// The tables before the first one in the log.
  struct cleaned_front {
    std::size_t tables = 0;
    std::uint64_t segments = 0;  ///< those with a file
    std::uint64_t file_bytes = 0;
    std::uint64_t saved_bytes = 0;
  };

  using shared_list::back, shared_list::begin, shared_list::empty, shared_list::end,
      shared_list::front, shared_list::size, shared_list::slice, shared_list::operator[];

  void splice(std::size_t first, std::size_t count, const run_files& added);

  [[nodiscard]] run_files all() const { return slice(0, size()); }
  [[nodiscard]] const cleaned_front& cleaned() const { return cleaned_; }
  [[nodiscard]] std::uint64_t disk_bytes() const { return disk_bytes_; }
  /// How many tables begin below `position`.
  [[nodiscard]] std::size_t count_below(std::uint64_t position) const;
  /// size(): it is not in the list.
  [[nodiscard]] std::size_t place_of(const storage::run_file& table) const;

private:
  cleaned_front cleaned_;
  std::uint64_t disk_bytes_ = 0;
};

[[nodiscard]] segment_info as_segment(const storage::run_file& cleaned);

}  // namespace cairn::actors
