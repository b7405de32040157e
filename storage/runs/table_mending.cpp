#include "storage/runs/table_mending.hpp"

#include "storage/base/checksum.hpp"
#include "storage/base/units.hpp"
#include "storage/files/file_remains.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/second_copy.hpp"

#include <ranges>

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

/// The same for a block of runs at byte `at` of a file, which must end by `end`.
byte_span intact_runs(file_remains& file, std::uint64_t at, std::uint64_t end) {
  return intact_block(file.at(at, std::min(end - at, k_runs_block_bytes_max)));
}

/// The first run that was found for each position of a table.
class found_runs {
public:
  explicit found_runs(const run_file_info& info) : info_(info) {}

  void add(const run& r) {
    if (r.position < info_.begin || r.first_position() >= info_.end) return;
    const auto count = static_cast<std::uint32_t>(rising_.size());
    const auto position_of = [this](std::uint32_t i) { return rising_.key_of(i, k_position); };
    if (count == 0 || r.position > position_of(count - 1)) {
      rising_.push_back(r);
    } else if (!std::ranges::binary_search(std::views::iota(0U, count), r.position, {},
                                           position_of)) {
      others_.push_back(r);
    }
  }

  [[nodiscard]] packed_runs sorted() && {
    if (others_.empty()) return std::move(rising_);
    packed_runs all;
    const std::vector<std::uint32_t> order = others_.order_by(k_position);
    auto other = order.begin();
    for (std::size_t i = 0; i < rising_.size(); ++i) {
      const run next = rising_[i];
      for (; other != order.end() && others_.key_of(*other, k_position) < next.position; ++other) {
        const run r = others_[*other];
        if (all.empty() || all.back().position != r.position) all.push_back(r);
      }
      all.push_back(next);
    }
    return all;
  }

private:
  static constexpr auto k_position = packed_runs::key::position;

  const run_file_info& info_;
  packed_runs rising_;
  packed_runs others_;  // not in rising_, and below its last; they may repeat
};

/// Adds the runs of all intact blocks in [at, end) of a file.
status collect_runs(env& env, const std::string& path, std::uint64_t at, std::uint64_t end,
                    run_coding coding, found_runs& found) {
  file_remains from;
  if (auto opened = open_to_check(env, path, from); !opened) return opened;
  end = std::min(end, from.size_bytes());
  for (std::vector<run> block; at < end; block.clear()) {
    const byte_span content = intact_runs(from, at, end);
    if (content.empty() || !decode_runs(as_text(content), block, coding)) {
      ++at;
      continue;
    }
    at += k_block_header_bytes + content.size();
    for (const run& r : block)
      found.add(r);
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
  const auto damage = [&](std::uint64_t at) { return block_reader(env, table.path).damage(at); };
  // Calls `take(at, content)` for each block of runs before byte `end`.
  const auto read_blocks = [&](std::uint64_t end, const auto& take) -> status {
    for (std::uint64_t at = start; at < end;) {
      const byte_span content = intact_runs(own, at, end);
      if (content.empty()) return damage(at);
      take(at, as_text(content));
      at += k_block_header_bytes + content.size();
    }
    return {};
  };
  std::vector<std::uint64_t> starts;
  status read = read_blocks(info.directory_at, [&](auto at, auto) { starts.push_back(at); });
  if (!read) return read;
  const std::uint64_t directory_bytes = info.file_bytes - info.directory_at;
  const byte_span directory = intact_block(own.at(info.directory_at, directory_bytes));
  if (starts.empty() || k_block_header_bytes + directory.size() != directory_bytes ||
      varint_reader(as_text(directory)).number() != info.number)
    return damage(info.directory_at);

  const std::uint64_t list_end = starts[starts.size() / 2];
  file_remains copy;
  if (auto opened = copy.open(env, copy_path(table.path)); opened.code() == errc::disk_full)
    return opened;
  if (copy.size_bytes() == list_end - start) {
    bool is_same = true;
    read = read_blocks(list_end, [&](std::uint64_t at, std::string_view content) {
      is_same = is_same && as_text(intact_runs(copy, at - start, list_end - start)) == content;
    });
    if (!read || is_same) return read;
  }
  if (auto room = check_room_for_copy(env, table.path, list_end - start, kept_bytes); !room)
    return room;
  block_writer to(env, copy_path(table.path));
  read = read_blocks(list_end, [&to](auto, std::string_view content) { to.add_block(content); });
  return read ? to.finish() : read;
}

result<packed_runs> recover_runs(env& env, const run_file& table) {
  const run_file_info& info = table.info;
  found_runs found(info);
  status read = collect_runs(env, copy_path(table.path), 0, info.file_bytes, info.coding(), found);
  if (read)
    read = collect_runs(env, table.path, info.table_at(), info.directory_at, info.coding(), found);
  if (!read) return read.error();
  packed_runs runs = std::move(found).sorted();
  std::uint64_t run_bytes = 0;
  for (std::size_t i = 0; i < runs.size(); ++i)
    run_bytes += runs[i].stored_bytes();
  // No run is empty, so the sum shows whether one is missing.
  if (run_bytes != info.run_bytes)
    return error{errc::corruption, table.path + ": a part of its table is lost in all copies"};
  return runs;
}

status rewrite_table(env& env, const run_file& table, const packed_runs& runs) {
  const run_file_info& info = table.info;
  const std::uint64_t start = info.table_at();
  const auto encode = [&](const std::function<void(std::string_view)>& take) {
    run_file_info facts{.number = info.number, .compressed_bytes = info.compressed_bytes};
    encode_table(runs, start, facts, take);
    return facts;
  };
  const run_file_info made = encode([](auto) {});  // wrong runs must not replace what is left
  if (made.run_bytes != info.run_bytes || made.directory_at != info.directory_at ||
      made.file_bytes != info.file_bytes)
    return error{errc::corruption, table.path + ": the rebuilt table differs from the manifest"};
  auto to = env.open(table.path, open_mode::read_write);
  if (to.code() == errc::not_found) to = env.open(table.path, open_mode::create);
  status written = to ? (*to)->allocate(start, info.file_bytes - start) : to.error();
  std::uint64_t at = start;
  encode([&](std::string_view bytes) {
    const byte_span piece = as_byte_span(bytes);
    if (written) written = (*to)->pwrite({&piece, 1}, at);
    at += piece.size();
  });
  if (written) written = (*to)->sync_data();
  if (written) written = env.sync_directory(parent_path(table.path));
  table.unload();  // it may have a removed file open
  return written;
}

}  // namespace cairn::storage
