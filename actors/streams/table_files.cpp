#include "actors/streams/table_files.hpp"

namespace cairn::actors {

void table_files::splice(std::size_t first, std::size_t count, const run_files& added) {
  const auto join_front = [this](const storage::run_file_info& info) {
    ++cleaned_.tables;
    cleaned_.segments += info.file_bytes != 0 ? 1 : 0;
    cleaned_.file_bytes += info.file_bytes;
    cleaned_.saved_bytes += info.saved_bytes();
  };
  for (const auto& table : slice(first, first + count)) {
    disk_bytes_ -= table->info.disk_bytes();
    if (first >= cleaned_.tables) continue;
    --cleaned_.tables;
    cleaned_.segments -= table->info.file_bytes != 0 ? 1 : 0;
    cleaned_.file_bytes -= table->info.file_bytes;
    cleaned_.saved_bytes -= table->info.saved_bytes();
  }
  for (const auto& table : added) {
    disk_bytes_ += table->info.disk_bytes();
    if (first < cleaned_.tables && !table->info.cleaned) cleaned_ = {};
    if (first < cleaned_.tables) join_front(table->info);
  }
  shared_list::splice(first, count, added);
  while (cleaned_.tables < size() && (*this)[cleaned_.tables]->info.cleaned)
    join_front((*this)[cleaned_.tables]->info);
}

std::size_t table_files::count_below(std::uint64_t position) const {
  const auto found = std::ranges::lower_bound(*this, position, {}, &storage::run_file::begin);
  return static_cast<std::size_t>(found - begin());
}

// Tables without positions begin where the next one does.
std::size_t table_files::place_of(const storage::run_file& table) const {
  for (auto i = count_below(table.begin); i < size() && (*this)[i]->begin == table.begin; ++i) {
    if ((*this)[i].get() == &table) return i;
  }
  return size();
}

segment_info as_segment(const storage::run_file& cleaned) {
  const storage::run_file_info& info = cleaned.info;
  return {{},
          record_offset(info.begin),
          record_offset(info.end),
          info.file_bytes,
          true,
          static_cast<unix_ms>(info.first_ms),
          static_cast<unix_ms>(info.last_ms),
          cleaned.dead_bytes(),
          info.compressed(),
          info.saved_bytes()};
}

}  // namespace cairn::actors
