#include "actors/streams/files/table_view.hpp"

#include "actors/streams/files/pack_reader.hpp"

namespace cairn::actors {

table_view::table_view(const run_tables& tables) : tables_(tables) {
  if (!tables.history || tables.history->packs.empty()) return;
  pack_count_ = tables.history->packs.size();
  packs_end_ = tables.history->packs.back()->info.end;
  first_own_ = tables.find(packs_end_);
  CAIRN_CHECK(packs_end_ >= tables.local_from, "no table has position {}", packs_end_);
}

std::size_t table_view::number_of(std::uint64_t position) const {
  if (position >= packs_end_) return tables_.find(position) - first_own_ + pack_count_;
  const run_files& packs = tables_.history->packs;
  const auto found = std::ranges::partition_point(
      packs, [position](const auto& pack) { return pack->info.end <= position; });
  return static_cast<std::size_t>(found - packs.begin());
}

std::size_t table_view::guess_by_time(std::uint64_t time_ms) const {
  std::size_t low = first_own_;
  for (std::size_t high = tables_.files.size(); low < high;) {
    const std::size_t middle = (low + high) / 2;
    if (tables_.files[middle]->info.last_ms < time_ms) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low - first_own_ + pack_count_;
}

std::uint64_t table_view::begin_of(std::size_t table) const {
  if (table < pack_count_) return tables_.history->packs[table]->begin;
  return std::max(tables_[own(table)].begin, packs_end_);
}

// A node that is catching up may know of packs beyond the end of its log.
std::uint64_t table_view::end_of(std::size_t table, std::uint64_t last_end) const {
  return table + 1 < size() ? std::min(begin_of(table + 1), last_end) : last_end;
}

std::shared_ptr<storage::run_file> table_view::cleaned(std::size_t table) const {
  return table < pack_count_ ? tables_.history->packs[table] : tables_.cleaned(own(table));
}

bool table_view::needs_bucket(std::size_t table, std::uint64_t time_ms) const {
  if (table >= pack_count_) return false;
  const storage::run_file_info& info = tables_.history->packs[table]->info;
  return info.file_bytes != 0 && info.last_ms >= time_ms;
}

status table_view::after_use(std::size_t pack, const status& outcome) const {
  tables_.history->reader->used(tables_.history->packs[pack], outcome);
  if (outcome) return outcome;
  return error{errc::unavailable, std::string(k_bucket_read_failed) + outcome.error().detail};
}

status table_view::find(std::size_t table, std::uint64_t stream, storage::run_floor from,
                        std::size_t count_max, bool cached_only,
                        std::vector<storage::run>& to) const {
  if (table < pack_count_)
    return after_use(table, cleaned(table)->find(stream, from, count_max, false, to));
  from.position = std::max(from.position, packs_end_);
  return tables_[own(table)].find(stream, from, count_max, cached_only, to);
}

void table_view::will_find(std::size_t first, std::size_t last, std::uint64_t stream) const {
  const std::size_t end = std::min(own(last) + 1, tables_.files.size());
  for (std::size_t i = own(first); i < end; ++i)
    tables_.files[i]->will_load();
  for (std::size_t i = own(first); i < end; ++i)
    tables_.files[i]->will_find(stream);
}

status table_view::first_in_pack(std::size_t pack, std::uint64_t stream,
                                 std::vector<storage::run>& to, bool& is_lost) const {
  CAIRN_CHECK(pack < pack_count_, "table {} is not a pack", pack);
  const status found = cleaned(pack)->find(stream, {}, 1, false, to);
  is_lost = found.code() == errc::not_found || found.code() == errc::corruption;
  return after_use(pack, found);
}

status table_view::scan(std::size_t table, std::uint64_t position, std::uint64_t time_ms,
                        std::size_t count_max, bool cached_only,
                        std::vector<storage::run>& to) const {
  if (table < pack_count_)
    return after_use(table, cleaned(table)->scan(position, time_ms, count_max, false, to));
  return tables_[own(table)].scan(std::max(position, packs_end_), time_ms, count_max, cached_only,
                                  to);
}

status table_view::scan_rows(std::size_t table, std::uint64_t position, std::size_t count_max,
                             std::vector<storage::run>& to) const {
  if (table < pack_count_)
    return after_use(table, cleaned(table)->scan_rows(position, count_max, to));
  return tables_[own(table)].scan_rows(std::max(position, packs_end_), count_max, to);
}

status table_view::read(const storage::log_reader& log, std::size_t table,
                        std::span<const storage::run> runs, bool cached_only,
                        std::vector<shared_bytes>& to) const {
  const auto file = cleaned(table);
  if (table >= pack_count_)
    return file ? file->read(runs, cached_only, to) : log.read_runs(runs, cached_only, to);
  if (runs.empty()) return {};
  const auto next = table + 1 < pack_count_ ? cleaned(table + 1) : nullptr;
  tables_.history->reader->look_ahead(*file, next.get());
  return after_use(table, file->read(runs, false, to));
}

void table_view::in_parallel(std::size_t count,
                             const std::function<void(std::size_t)>& work) const {
  if (auto* const objects = tables_.history->reader->objects())
    return objects->in_parallel(count, work);
  for (std::size_t i = 0; i < count; ++i)
    work(i);
}

}  // namespace cairn::actors
