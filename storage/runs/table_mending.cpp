#include "storage/runs/table_mending.hpp"

#include "storage/base/checksum.hpp"
#include "storage/base/units.hpp"
#include "storage/files/file_remains.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/second_copy.hpp"

#include <map>

namespace cairn::storage {
namespace {

/// More than a block of runs can have. Bounds the search for the next block after damage.
constexpr std::uint64_t k_runs_block_bytes_max = 12 * k_kib_bytes;

/// A file that cannot be opened counts as damaged, unless descriptors are short.
status open_to_check(env& env, const std::string& path, file_remains& into) {
  status opened = into.open(env, path);
  if (opened.code() == errc::io_error) return error{errc::corruption, opened.error().detail};
  return opened;
}

/// The content of the intact block at the start of `bytes`. Empty: there is none.
byte_span intact_block(byte_span bytes) {
  if (bytes.size() < k_block_header_bytes) return {};
  const auto size = load_le<std::uint32_t>(bytes.data());
  if (size > bytes.size() - k_block_header_bytes) return {};
  const byte_span content = bytes.subspan(k_block_header_bytes, size);
  return checksum64(content) == load_le<std::uint64_t>(bytes.data() + 4) ? content : byte_span();
}

/// Adds the runs of all intact blocks in [at, end) of a file.
status collect_runs(env& env, const std::string& path, std::uint64_t at, std::uint64_t end,
                    run_coding coding, std::map<std::uint64_t, run>& by_position) {
  file_remains from;
  if (auto opened = open_to_check(env, path, from); !opened) return opened;
  end = std::min(end, from.size_bytes());
  for (std::vector<run> block; at < end; block.clear()) {
    const byte_span content = intact_block(from.at(at, std::min(end - at, k_runs_block_bytes_max)));
    if (content.empty() || !decode_runs(as_text(content), block, coding)) {
      ++at;
      continue;
    }
    at += k_block_header_bytes + content.size();
    for (const run& r : block)
      by_position.emplace(r.position, r);
  }
  return {};
}

}  // namespace

status check_table(env& env, const run_file& table, std::uint64_t kept_bytes) {
  const run_file_info& info = table.info;
  if (info.file_bytes == 0) return {};
  file_remains own;
  if (auto opened = open_to_check(env, table.path, own); !opened) return opened;
  const std::uint64_t start = info.table_at();
  const byte_span bytes = own.at(start, info.file_bytes - start);
  std::vector<std::uint64_t> starts;
  for (std::uint64_t at = 0; starts.empty() || start + at < info.file_bytes;) {
    const byte_span content = intact_block(bytes.subspan(at));
    const bool is_directory = start + at == info.directory_at;
    if (content.empty() ||
        (is_directory && varint_reader(as_text(content)).number() != info.number))
      return block_reader(env, table.path).damage(start + at);
    starts.push_back(at);
    at += k_block_header_bytes + content.size();
  }
  if (start + starts.back() != info.directory_at)
    return block_reader(env, table.path).damage(start + starts.back());

  const std::string_view first_list = as_text(bytes.first(starts[starts.size() / 2]));
  file_remains copy;
  if (auto opened = copy.open(env, copy_path(table.path)); opened.code() == errc::disk_full)
    return opened;
  if (as_text(copy.at(0, first_list.size() + 1)) == first_list) return {};
  if (auto room = check_room_for_copy(env, table.path, first_list.size(), kept_bytes); !room)
    return room;
  block_writer to(env, copy_path(table.path));
  to.add_bytes(first_list);
  return to.finish();
}

result<std::vector<run>> recover_runs(env& env, const run_file& table) {
  const run_file_info& info = table.info;
  std::map<std::uint64_t, run> by_position;
  status read =
      collect_runs(env, copy_path(table.path), 0, info.file_bytes, info.coding(), by_position);
  if (read)
    read = collect_runs(env, table.path, info.table_at(), info.directory_at, info.coding(),
                        by_position);
  if (!read) return read.error();
  std::vector<run> runs;
  std::uint64_t run_bytes = 0;
  for (const auto& [position, r] : by_position) {
    if (position < info.begin || r.first_position() >= info.end) continue;
    runs.push_back(r);
    run_bytes += r.stored_bytes();
  }
  // No run is empty, so the sum shows whether one is missing.
  if (run_bytes != info.run_bytes)
    return error{errc::corruption, table.path + ": a part of its table is lost in all copies"};
  return runs;
}

status rewrite_table(env& env, const run_file& table, std::span<const run> runs) {
  const run_file_info& info = table.info;
  const std::uint64_t start = info.table_at();
  run_file_info made{.number = info.number, .compressed_bytes = info.compressed_bytes};
  const std::string bytes = encode_table(runs, start, made);
  if (made.run_bytes != info.run_bytes || made.directory_at != info.directory_at ||
      made.file_bytes != info.file_bytes)
    return error{errc::corruption, table.path + ": the rebuilt table differs from the manifest"};
  auto to = env.open(table.path, open_mode::read_write);
  if (to.code() == errc::not_found) to = env.open(table.path, open_mode::create);
  const byte_span piece = as_byte_span(bytes);
  status written = to ? (*to)->allocate(start, piece.size()) : to.error();
  if (written) written = (*to)->pwrite({&piece, 1}, start);
  if (written) written = (*to)->sync_data();
  if (written) written = env.sync_directory(parent_path(table.path));
  table.unload();  // it may have a removed file open
  return written;
}

}  // namespace cairn::storage
