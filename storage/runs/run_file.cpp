#include "storage/base/checksum.hpp"
#include "storage/base/units.hpp"
#include "storage/files/paths.hpp"
#include "storage/runs/compressed_records.hpp"
#include "storage/runs/run_table.hpp"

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
/// Work on a whole table unpacks about this many rows at a time.
constexpr std::size_t k_step_runs = 64 * k_block_runs;
constexpr std::size_t k_table_piece_bytes = 512 * k_kib_bytes;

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
  list->firsts.reserve(list->starts.size());
  if (number != info.number || !decode(from.rest(), list->firsts) ||
      list->firsts.size() != list->starts.size())
    return file.damage(info.directory_at);
  list->starts.push_back(info.directory_at);
  if (!std::ranges::is_sorted(list->starts)) return file.damage(info.directory_at);
  directory_.set(*list);
  return {std::move(list)};
}

result<table_cache::block> run_file::read_block(block_reader& file, const block_list& list,
                                                std::size_t i) const {
  const auto bytes = file.block(list.starts[i], list.starts[i + 1]);
  if (!bytes) return bytes.error();
  auto rows = std::make_shared<std::vector<run>>();
  rows->reserve(k_block_runs);
  if (!decode(bytes->text(), *rows) || rows->empty() || rows->front() != list.firsts[i])
    return file.damage(list.starts[i]);
  return {std::move(rows)};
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
      auto rows = read_block(*file, **list, by_stream ? half + i : i);
      if (!rows) return rows.error();
      block = std::move(*rows);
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
  const auto list = blocks(false);
  if (!list) return list.error();
  block_reader file(env_, path, false, source.get());
  std::vector<run> unread;
  std::uint64_t unread_bytes = 0;
  const auto read_records = [&] {
    std::vector<shared_bytes> bytes;
    unread_bytes = 0;
    return read(std::exchange(unread, {}), false, bytes);
  };
  const std::size_t count = (*list)->firsts.size();
  for (std::size_t i = 0; i < count; ++i) {
    const auto block = read_block(file, **list, i);
    if (!block) return block.error();
    if (!info.cleaned || i >= count / 2) continue;
    for (const run& r : **block) {
      unread.push_back(r);
      unread_bytes += r.size;
      if (unread.size() < k_step_runs && unread_bytes < k_mib_bytes) continue;
      if (auto good = read_records(); !good) return good;
    }
  }
  return read_records();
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
