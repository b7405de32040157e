#include "storage/base/checksum.hpp"
#include "storage/base/units.hpp"
#include "storage/files/paths.hpp"
#include "storage/runs/compressed_records.hpp"
#include "storage/runs/run_table.hpp"

#include <optional>
#include <ranges>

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
/// Work on a whole table unpacks about this many rows at a time.
constexpr std::size_t k_step_runs = 64 * k_block_runs;
constexpr std::size_t k_table_piece_bytes = 512 * k_kib_bytes;

/// Its end iterator may be read, and gives `end`.
auto block_numbers(std::size_t first, std::size_t end) {
  return std::views::iota(static_cast<std::uint32_t>(first), static_cast<std::uint32_t>(end));
}

}  // namespace

std::string run_file_info::name() const {
  return fmt::format("{:010}{}", number, cleaned ? ".cleaned" : ".runs");
}

std::uint64_t run_file_info::plain_bytes() const {
  return compressed() ? std::max(file_bytes, run_bytes + k_plain_row_bytes * run_count)
                      : disk_bytes();
}

void encode_table(const packed_runs& runs, std::uint64_t at, run_file_info& info,
                  const std::function<void(std::string_view)>& take) {
  if (runs.empty()) return;
  const std::vector<std::uint32_t> by_stream = runs.order_by(packed_runs::key::stream);
  std::vector<run> firsts;
  firsts.reserve(2 * (runs.size() / k_block_runs + 1));
  std::vector<run> block;
  std::string starts;
  std::string bytes;
  std::string piece;  // starts at `at`
  const auto add = [&](const run& r, bool ends_list) {
    block.push_back(r);
    if (block.size() < k_block_runs && !ends_list) return;
    firsts.push_back(block.front());
    put_numbers(starts, at + piece.size());
    encode_runs(bytes, block, info.coding());
    put_block(piece, bytes);
    bytes.clear();
    block.clear();
    if (piece.size() < k_table_piece_bytes) return;
    take(piece);
    at += piece.size();
    piece.clear();
  };
  info.first_ms = info.last_ms = runs[0].time_ms;
  info.run_count = runs.size();
  for (std::size_t i = 0; i < info.run_count; ++i) {
    const run r = runs[i];
    info.run_bytes += r.stored_bytes();
    info.gap_span = std::max(info.gap_span, r.gap_span);
    if (r.time_ms < info.last_ms) info.first_ms = 0;
    info.last_ms = std::max(info.last_ms, r.time_ms);
    add(r, i + 1 == info.run_count);
  }
  for (const std::uint32_t i : by_stream)
    add(runs[i], i == by_stream.back());
  info.directory_at = at + piece.size();
  put_numbers(bytes, info.number);
  put_text(bytes, starts);
  encode_runs(bytes, firsts, info.coding());
  put_block(piece, bytes);
  info.file_bytes = at + piece.size();
  take(piece);
}

status write_run_file(block_writer& to, const packed_runs& runs, run_file_info& info) {
  if (runs.empty()) return {};
  encode_table(runs, to.size_bytes(), info, [&to](std::string_view piece) { to.add_bytes(piece); });
  return to.finish();
}

table_cache::table_cache(std::uint64_t files_max, std::uint64_t bytes_max)
    : files(files_max), blocks(bytes_max), blocks_max_(bytes_max / k_cached_block_bytes) {}

bool table_cache::admits(std::atomic<std::uint32_t>& missed) {
  const std::uint32_t now = misses_.fetch_add(1, std::memory_order_relaxed);
  return now - missed.exchange(now, std::memory_order_relaxed) < blocks_max_;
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
  cache_->files.erase(info.number, info.number);
  cache_->blocks.erase({info.number, 0}, {info.number, UINT64_MAX});
}

block_reader run_file::open(table_cache* cache, bool cached_only) const {
  return {env_,       path, cached_only, source.get(), cache != nullptr ? &cache->files : nullptr,
          info.number};
}

bool run_file::decode(std::string_view bytes, std::vector<run>& to,
                      std::uint64_t last_stream) const {
  if (!decode_runs(bytes, to, info.coding(), last_stream)) return false;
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
  std::vector<run> firsts;
  firsts.reserve(list->starts.size());
  if (number != info.number || !decode(from.rest(), firsts) || firsts.size() != list->starts.size())
    return file.damage(info.directory_at);
  list->starts.push_back(info.directory_at);
  if (!std::ranges::is_sorted(list->starts)) return file.damage(info.directory_at);
  list->starts.shrink_to_fit();
  list->firsts = packed_runs(firsts);
  list->uses = std::vector<block_list::use>(firsts.size());
  list->memory_bytes = list->firsts.memory_bytes() +
                       firsts.size() * (sizeof(std::uint64_t) + sizeof(block_list::use));
  directory_.share(list);
  if (cache_) cache_->loaded_bytes += list->memory_bytes;
  return {std::move(list)};
}

status run_file::read_block(block_reader& file, const block_list& list, std::size_t i,
                            std::vector<run>& rows, std::uint64_t last_stream) const {
  const auto bytes = file.block(list.starts[i], list.starts[i + 1]);
  if (!bytes) return bytes.error();
  rows.clear();
  if (!decode(bytes->text(), rows, last_stream) || rows.empty() || rows.front() != list.firsts[i])
    return file.damage(list.starts[i]);
  return {};
}

std::pair<std::size_t, std::size_t> run_file::block_list::of_stream(std::uint64_t stream) const {
  const std::size_t half = firsts.size() / 2;
  const auto stream_of = [this](std::size_t i) {
    return firsts.key_of(i, packed_runs::key::stream);
  };
  const auto own = std::ranges::equal_range(block_numbers(half, 2 * half), stream, {}, stream_of);
  return {std::max<std::size_t>(*own.begin(), half + 1) - 1, *own.end()};
}

template <class Before>
status run_file::search(table_cache* cache, std::optional<std::uint64_t> stream, Before before,
                        std::size_t count_max, bool cached_only, std::vector<run>& to,
                        bool with_gaps) const {
  if (cache != nullptr) used_ns_.store(env_.monotonic_ns(), std::memory_order_relaxed);
  const auto loaded = blocks(cached_only);
  if (!loaded) return loaded.error();
  const block_list& list = **loaded;
  auto [i, end] =
      stream ? list.of_stream(*stream) : std::pair(std::size_t{0}, list.firsts.size() / 2);
  if (i >= end) return {};
  if (count_max == 1) {
    if (const run first = list.firsts[i]; !before(first) && (with_gaps || !first.is_gap())) {
      to.push_back(first);
      return {};
    }
  }
  const auto begins_before = [&](std::size_t block) { return before(list.firsts[block]); };
  i = *std::ranges::partition_point(block_numbers(i + 1, end), begins_before) - 1;

  const std::uint64_t last_stream = stream.value_or(UINT64_MAX);
  thread_local std::vector<run> uncached;
  std::optional<block_reader> file;
  for (const std::size_t cached_end = cache != nullptr ? i + k_cached_blocks_max : 0; i < end;
       ++i) {
    const std::pair key(info.number, list.starts[i]);
    block_list::use& use = list.uses[i];
    const auto cached = cache != nullptr && use.may_be_cached ? cache->blocks.find(key) : nullptr;
    if (!cached) {
      if (!file) file.emplace(open(cache, cached_only));
      const bool keeps = i < cached_end && cache->admits(use.missed);
      if (auto read = read_block(*file, list, i, uncached, keeps ? UINT64_MAX : last_stream); !read)
        return read;
      if (keeps)
        cache->blocks.put(key, std::make_shared<std::vector<run>>(uncached), k_cached_block_bytes);
      if (cache != nullptr) use.may_be_cached.store(keeps, std::memory_order_relaxed);
    }
    const std::vector<run>& rows = cached ? *cached : uncached;
    for (auto r = std::ranges::partition_point(rows, before);
         r != rows.end() && r->stream <= last_stream; ++r) {
      if (before(*r) || (!with_gaps && r->is_gap())) continue;
      to.push_back(*r);
      if (--count_max == 0) return {};
    }
  }
  return {};
}

void run_file::will_load() const {
  if (memory_bytes() == 0 && info.file_bytes != 0)
    open(cache_.get(), false).will_read(info.directory_at, info.file_bytes - info.directory_at);
}

void run_file::will_find(std::uint64_t stream) const {
  const auto list = blocks(false);
  if (!list) return;
  const auto [first, end] = (*list)->of_stream(stream);
  const std::vector<std::uint64_t>& starts = (*list)->starts;
  if (first < end)
    open(cache_.get(), false)
        .will_read(starts[first], starts[std::min(end, first + 2)] - starts[first]);
}

void run_file::will_read(std::span<const run> runs) const {
  block_reader file = open(cache_.get(), false);
  for (const run& r : runs)
    info.compressed() ? will_read_compressed(file, r) : file.will_read(r.at, r.size);
}

status run_file::find(std::uint64_t stream, const run_floor& from, std::size_t count_max,
                      bool cached_only, std::vector<run>& to) const {
  const auto before = [&](const run& r) {
    return r.stream == stream ? !from.keeps(r) : r.stream < stream;
  };
  return search(cache_.get(), stream, before, count_max, cached_only, to);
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
  return search(cache_.get(), std::nullopt, before, count_max, cached_only, to, false);
}

status run_file::scan_rows(std::uint64_t position, std::size_t count_max,
                           std::vector<run>& to) const {
  const auto before = [&](const run& r) { return r.end_position() <= position; };
  return search(nullptr, std::nullopt, before, count_max, false, to);
}

result<packed_runs> run_file::rows_from(std::uint64_t position) const {
  packed_runs all;
  for (std::vector<run> some;; some.clear()) {
    if (auto found = scan_rows(position, k_step_runs, some); !found) return found.error();
    for (const run& r : some)
      all.push_back(r);
    if (some.size() < k_step_runs) return all;
    position = some.back().end_position();
  }
}

status run_file::read(std::span<const run> runs, bool cached_only,
                      std::vector<shared_bytes>& to) const {
  block_reader file = open(cache_.get(), cached_only);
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
    if (auto opened = env_.open(path, open_mode::read)) (*opened)->drop_cache(0, 0);
  }
  unload();
  const auto list = blocks(false);
  if (!list) return list.error();
  block_reader file(env_, path, false, source.get());
  const std::uint64_t step_bytes = source ? k_mib_bytes : k_background_step_bytes;
  std::vector<run> unread;
  std::uint64_t unread_bytes = 0;
  const auto read_records = [&] {
    std::vector<shared_bytes> bytes;
    unread_bytes = 0;
    return read(std::exchange(unread, {}), false, bytes);
  };
  const std::size_t count = (*list)->firsts.size();
  std::vector<run> rows;
  for (std::size_t i = 0; i < count; ++i) {
    if (auto good = read_block(file, **list, i, rows); !good) return good;
    if (!info.cleaned || i >= count / 2) continue;
    for (const run& r : rows) {
      unread.push_back(r);
      unread_bytes += r.size;
      if (unread.size() < k_step_runs && unread_bytes < step_bytes) continue;
      if (auto good = read_records(); !good) return good;
    }
  }
  return read_records();
}

std::uint64_t run_file::memory_bytes() const {
  return directory_.get()->memory_bytes;
}

std::uint64_t run_file::dead_bytes() const {
  if (live_bytes == 0) return info.disk_bytes();
  const double share =
      static_cast<double>(info.run_bytes - live_bytes) / static_cast<double>(info.run_bytes);
  return info.void_bytes + static_cast<std::uint64_t>(
                               share * static_cast<double>(info.disk_bytes() - info.void_bytes));
}

}  // namespace cairn::storage
