#include "storage/base/checksum.hpp"
#include "storage/base/units.hpp"
#include "storage/files/paths.hpp"
#include "storage/runs/compressed_records.hpp"
#include "storage/runs/run_table.hpp"

#include <numeric>
#include <optional>

namespace cairn::storage {
namespace {

constexpr std::size_t k_block_runs = 64;
/// What a run typically takes in the two lists of a plain table.
constexpr std::uint64_t k_plain_row_bytes = 40;
/// A thread that serves other clients too decompresses at most this many blocks for one read.
/// One step of a replay fits.
constexpr std::uint64_t k_quick_blocks_max = 10;
/// A search adds only its first blocks to the cache, so that a replay displaces little.
constexpr std::size_t k_cached_blocks_max = 3;
/// With the cache's own entry.
constexpr std::uint64_t k_cached_block_bytes = k_block_runs * sizeof(run) + 256;

using run_order = std::vector<std::pair<std::uint64_t, const run*>>;  // with their stream

/// A stable radix sort, which is several times faster than comparing.
void sort_by_stream(run_order& order) {
  std::uint64_t differing = 0;
  for (const auto& row : order)
    differing |= row.first ^ order.front().first;
  run_order sorted(order.size());
  for (unsigned shift = 0; shift < 64; shift += 8) {
    const auto digit_of = [shift](std::uint64_t stream) { return stream >> shift & 0xffU; };
    if (digit_of(differing) == 0) continue;
    std::array<std::size_t, 256> places{};
    for (const auto& row : order)
      ++places[digit_of(row.first)];
    std::exclusive_scan(places.begin(), places.end(), places.begin(), std::size_t{0});
    for (const auto& row : order)
      sorted[places[digit_of(row.first)]++] = row;
    order.swap(sorted);
  }
}

template <class Runs>
std::string encode_any_table(const Runs& runs, std::uint64_t at, run_file_info& info) {
  if (runs.size() == 0) return {};
  run_order order;
  order.reserve(runs.size());
  info.first_ms = info.last_ms = runs[0].time_ms;
  info.run_count = runs.size();
  for (std::size_t i = 0; i < runs.size(); ++i) {
    const run& r = runs[i];
    order.emplace_back(r.stream, &r);
    info.run_bytes += r.stored_bytes();
    info.gap_span = std::max(info.gap_span, r.gap_span);
    if (r.time_ms < info.last_ms) info.first_ms = 0;
    info.last_ms = std::max(info.last_ms, r.time_ms);
  }
  std::vector<run> firsts;
  std::vector<run> block;
  std::string starts;
  std::string bytes;
  std::string table;
  for (const bool by_stream : {false, true}) {
    if (by_stream) sort_by_stream(order);
    for (const auto& row : order) {
      block.push_back(*row.second);
      if (block.size() < k_block_runs && &row != &order.back()) continue;
      firsts.push_back(block.front());
      put_numbers(starts, at + table.size());
      encode_runs(bytes, block, info.coding());
      put_block(table, bytes);
      bytes.clear();
      block.clear();
    }
  }
  info.directory_at = at + table.size();
  put_numbers(bytes, info.number);
  put_text(bytes, starts);
  encode_runs(bytes, firsts, info.coding());
  put_block(table, bytes);
  info.file_bytes = at + table.size();
  return table;
}

}  // namespace

std::string run_file_info::name() const {
  return fmt::format("{:010}{}", number, cleaned ? ".cleaned" : ".runs");
}

std::uint64_t run_file_info::plain_bytes() const {
  return compressed() ? std::max(file_bytes, run_bytes + k_plain_row_bytes * run_count)
                      : disk_bytes();
}

std::string encode_table(std::span<const run> runs, std::uint64_t at, run_file_info& info) {
  return encode_any_table(runs, at, info);
}

status write_run_file(block_writer& to, const memory_run_table& runs, run_file_info& info) {
  if (runs.size() == 0) return {};
  to.add_bytes(encode_any_table(runs, to.size_bytes(), info));
  return to.finish();
}

status write_run_file(block_writer& to, std::span<const run> runs, run_file_info& info) {
  if (runs.empty()) return {};
  to.add_bytes(encode_table(runs, to.size_bytes(), info));
  return to.finish();
}

run_file::run_file(env& env, const std::string& directory, const run_file_info& facts,
                   std::shared_ptr<table_cache> cache)
    : run_file(env, join_path(directory, facts.name()), facts, nullptr, {}) {
  cache_ = std::move(cache);
}

run_file::run_file(env& env, std::string name, const run_file_info& facts,
                   std::shared_ptr<byte_source> from, byte_shift shifted)
    : run_table(facts.begin),
      info(facts),
      path(std::move(name)),
      source(std::move(from)),
      shift(shifted),
      live_bytes(facts.run_bytes),
      env_(env) {}

void run_file::unload() const {
  directory_.set({});
  leave_cache();
}

void run_file::leave_cache() const {
  if (!cache_) return;
  cache_->files.erase(path, path);
  cache_->blocks.erase({info.number, 0}, {info.number, UINT64_MAX});
}

bool run_file::decode(std::string_view bytes, std::vector<run>& to) const {
  if (!decode_runs(bytes, to, info.coding())) return false;
  if (shift.bytes == 0) return true;
  for (run& r : to)
    r.bytes_before += r.stream == shift.stream ? shift.bytes : 0;
  return true;
}

result<std::shared_ptr<const run_file::block_list>> run_file::blocks(bool cached_only) const {
  if (auto known = directory_.get(); !known->firsts.empty() || info.file_bytes == 0) return known;
  if (cached_only) return error{errc::would_block, "the run table is not in memory"};
  block_reader file(env_, path, false, source.get());
  const auto bytes = file.block(info.directory_at, info.file_bytes);
  if (!bytes) return bytes.error();
  varint_reader from(bytes->text());
  const std::uint64_t number = from.number();
  auto list = std::make_shared<block_list>();
  for (varint_reader starts(from.text()); !starts.empty();)
    list->starts.push_back(starts.number());
  if (number != info.number || !decode(from.rest(), list->firsts) ||
      list->firsts.size() != list->starts.size())
    return file.damage(info.directory_at);
  list->starts.push_back(info.directory_at);
  if (!std::ranges::is_sorted(list->starts)) return file.damage(info.directory_at);
  directory_.set(*list);
  return {std::move(list)};
}

// The wanted runs are consecutive: those for which neither `before` nor `after` is true.
template <class Before, class After>
status run_file::search(table_cache* cache, bool by_stream, Before before, After after,
                        std::size_t count_max, bool cached_only, std::vector<run>& to,
                        bool with_gaps) const {
  if (cache != nullptr) used_ns_.store(env_.monotonic_ns(), std::memory_order_relaxed);
  const auto list = blocks(cached_only);
  if (!list) return list.error();
  const std::size_t half = (*list)->firsts.size() / 2;
  const auto firsts = std::span((*list)->firsts).subspan(by_stream ? half : 0, half);
  const auto starts = std::span((*list)->starts).subspan(by_stream ? half : 0);
  auto i = static_cast<std::size_t>(std::ranges::partition_point(firsts, before) - firsts.begin());
  if (i == 0 && count_max == 1 && half > 0 && (with_gaps || !firsts[0].is_gap())) {
    if (!after(firsts[0])) to.push_back(firsts[0]);
    return {};
  }
  std::optional<block_reader> file;
  i -= i > 0 ? 1 : 0;
  for (const std::size_t cached_end = i + k_cached_blocks_max; i < half && !after(firsts[i]); ++i) {
    const std::pair key(info.number, starts[i]);
    table_cache::block block = cache != nullptr ? cache->blocks.find(key) : nullptr;
    if (!block) {
      if (!file)
        file.emplace(env_, path, cached_only, source.get(),
                     cache != nullptr ? &cache->files : nullptr);
      const auto bytes = file->block(starts[i], starts[i + 1]);
      if (!bytes) return bytes.error();
      auto rows = std::make_shared<std::vector<run>>();
      rows->reserve(k_block_runs);
      if (!decode(bytes->text(), *rows) || rows->empty() || rows->front() != firsts[i])
        return file->damage(starts[i]);
      block = std::move(rows);
      if (cache != nullptr && i < cached_end) cache->blocks.put(key, block, k_cached_block_bytes);
    }
    for (auto r = std::ranges::partition_point(*block, before); r != block->end() && !after(*r);
         ++r) {
      if (before(*r) || (!with_gaps && r->is_gap())) continue;
      to.push_back(*r);
      if (--count_max == 0) return {};
    }
  }
  return {};
}

status run_file::find(std::uint64_t stream, const run_floor& from, std::size_t count_max,
                      bool cached_only, std::vector<run>& to) const {
  const auto before = [&](const run& r) {
    return r.stream == stream ? !from.keeps(r) : r.stream < stream;
  };
  const auto after = [&](const run& r) { return r.stream > stream; };
  return search(cache_.get(), true, before, after, count_max, cached_only, to);
}

status run_file::scan(std::uint64_t position, std::uint64_t time_ms, std::size_t count_max,
                      bool cached_only, std::vector<run>& to) const {
  if (info.last_ms < time_ms) return {};
  // Restored runs keep their time, so a binary search could miss newer runs before them.
  while (info.first_ms == 0 && time_ms != 0) {
    if (cached_only) return error{errc::would_block, "the search may be slow"};
    std::vector<run> some;
    if (auto found = scan(position, 0, 16 * k_block_runs, false, some); !found || some.empty())
      return found;
    for (const run& r : some) {
      position = r.end_position();
      if (r.time_ms < time_ms) continue;
      to.push_back(r);
      if (--count_max == 0) return {};
    }
  }
  const auto before = [&](const run& r) {
    return r.end_position() <= position || r.time_ms < time_ms;
  };
  const auto never = [](const run&) { return false; };
  return search(cache_.get(), false, before, never, count_max, cached_only, to, false);
}

status run_file::scan_rows(std::uint64_t position, std::size_t count_max,
                           std::vector<run>& to) const {
  const auto before = [&](const run& r) { return r.end_position() <= position; };
  const auto never = [](const run&) { return false; };
  return search(nullptr, false, before, never, count_max, false, to);
}

status run_file::read(std::span<const run> runs, bool cached_only,
                      std::vector<shared_bytes>& to) const {
  block_reader file(env_, path, cached_only, source.get(), cache_ ? &cache_->files : nullptr);
  if (info.compressed()) {
    if (cached_only && compressed_blocks_of(runs) > k_quick_blocks_max)
      return error{errc::would_block, "decompressing may be slow"};
    return runs.empty() ? status() : read_compressed(file, info, runs, to);
  }
  while (!runs.empty()) {
    if (runs[0].is_gap()) {
      to.emplace_back();
      runs = runs.subspan(1);
      continue;
    }
    const std::uint64_t start = runs[0].at;
    std::uint64_t end = start;
    std::size_t count = 0;
    for (; count < runs.size() && runs[count].at == end; ++count) {
      if (end > info.run_bytes || runs[count].size > info.run_bytes - end) return file.damage(end);
      end += runs[count].size;
    }
    const auto bytes = file.bytes(start, end - start);
    if (!bytes) return bytes.error();
    for (const run& r : runs.first(count)) {
      shared_bytes one = bytes->slice(r.at - start, r.size);
      if (!r.is_gap() && checksum32(one.span()) != r.checksum) return file.damage(r.at);
      to.push_back(std::move(one));
    }
    runs = runs.subspan(count);
  }
  return {};
}

status run_file::verify() const {
  if (!source) {
    if (auto opened = env_.open(path, open_mode::read)) (*opened)->drop_cache();
  }
  unload();
  const auto never = [](const run&) { return false; };
  std::vector<run> runs;
  for (const bool by_stream : {true, false}) {
    runs.clear();
    if (auto s = search(nullptr, by_stream, never, never, SIZE_MAX, false, runs); !s) return s;
  }
  for (std::span<const run> rest = runs; info.cleaned && !rest.empty();) {
    std::size_t count = 0;
    for (std::uint64_t size = 0; count < rest.size() && size < k_mib_bytes; ++count)
      size += rest[count].size;
    std::vector<shared_bytes> bytes;
    if (auto s = read(rest.first(count), false, bytes); !s) return s;
    rest = rest.subspan(count);
  }
  return {};
}

std::uint64_t run_file::memory_bytes() const {
  return directory_.get()->firsts.size() * (sizeof(run) + sizeof(std::uint64_t));
}

std::uint64_t run_file::dead_bytes() const {
  if (live_bytes == 0) return info.disk_bytes();
  const double share =
      static_cast<double>(info.run_bytes - live_bytes) / static_cast<double>(info.run_bytes);
  return info.void_bytes + static_cast<std::uint64_t>(
                               share * static_cast<double>(info.disk_bytes() - info.void_bytes));
}

}  // namespace cairn::storage
