#include "actors/streams/files/stream_files.hpp"

#include "actors/state/stream_state.hpp"
#include "storage/base/log_line.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/second_copy.hpp"

#include <boost/unordered/unordered_flat_map.hpp>
#include <set>

namespace cairn::actors {
namespace {

const std::string k_manifest_name = "manifest";
constexpr std::uint64_t k_streams_version = 1;
/// Only written for compressed files and packs, so that older programs can read all others.
constexpr std::uint64_t k_compressed_version = 2;
/// Likewise only after a round, or for gap rows.
constexpr std::uint64_t k_gaps_version = 3;
/// Likewise only with a table_base.
constexpr std::uint64_t k_base_version = 4;

template <class Info, class Use>
void with_fields(Info& i, std::uint64_t version, Use use) {
  use(i.number, i.cleaned, i.begin, i.end, i.file_bytes, i.directory_at, i.log_bytes, i.run_bytes,
      i.void_bytes, i.first_ms, i.last_ms);
  if (version >= k_compressed_version) use(i.compressed_bytes, i.run_count);
  if (version >= k_gaps_version) use(i.gap_span);
}

void put_run_files(std::string& to, std::uint64_t version, const run_files& list) {
  put_numbers(to, list.size());
  for (const auto& file : list)
    with_fields(file->info, version, [&](auto... fields) { put_numbers(to, fields...); });
}

run_files take_run_files(varint_reader& from, std::uint64_t version, const stream_files& disk) {
  run_files list;
  for (auto count = from.number(); count > 0 && from.ok(); --count) {
    storage::run_file_info info;
    with_fields(info, version, [&](auto&... fields) { from.numbers(fields...); });
    list.push_back(disk.open(info));
  }
  return list;
}

/// Rows of one kind mostly have neighbouring numbers, so a bit for each fits the processor's cache.
class key_set {
public:
  /// False: it has the key already.
  bool insert(std::uint64_t key) {
    const bool has_subkind =
        static_cast<row_kind>(key % (1U << k_row_kind_bits)) == row_kind::other;
    const unsigned shift = k_row_kind_bits + (has_subkind ? k_row_subkind_bits : 0);
    const std::uint64_t bit = std::uint64_t{1} << (key >> shift & 63U);
    std::uint64_t& word = words_[key & ~(std::uint64_t{63} << shift)];
    return (std::exchange(word, word | bit) & bit) == 0;
  }

private:
  boost::unordered_flat_map<std::uint64_t, std::uint64_t> words_;
};

}  // namespace

std::string fault_of(const manifest& content, const applied_point& saved, std::size_t first,
                     std::size_t last) {
  const auto gap_in = [](const run_files& list, std::uint64_t end) -> std::string {
    for (const auto& file : list) {
      if (file->begin != end || file->info.end < end)
        return fmt::format("file {} does not continue at position {}", file->info.number, end);
      end = file->info.end;
    }
    return {};
  };
  const table_files& tables = content.tables;
  const auto end_before = [&](std::size_t i) { return i == 0 ? 0 : tables[i - 1]->info.end; };
  std::string gap = gap_in(tables.slice(first, std::min(last, tables.size())), end_before(first));
  if (gap.empty() && !content.copied.empty())
    gap = gap_in(content.copied, content.copied.front()->begin);
  if (!gap.empty()) return gap;
  if (const std::uint64_t end = end_before(tables.size()); end != saved.next_position.value())
    return fmt::format("the tables end at position {}, and the checkpoint at {}", end,
                       saved.next_position.value());
  if (!std::ranges::is_sorted(content.states, {}, &state_file_info::index) ||
      (content.states.empty() ? log_index{} : content.states.back().index) != saved.entry.index)
    return "the state files do not lead up to the checkpoint";
  return {};
}

std::string state_file_info::name() const {
  return fmt::format("{:010}.state", number);
}

std::string table_base::name() const {
  return fmt::format("{:010}.tables", number);
}

void manifest::splice(std::size_t first, std::size_t count, const run_files& added) {
  tables.splice(first, count, added);
  if (base.number == 0) return;
  put_numbers(base.edits, first, count);
  put_run_files(base.edits, k_base_version, added);
  base.weight += std::max<std::size_t>(added.size(), 1);
}

stream_files::stream_files(storage::env& env, const std::string& log_directory,
                           std::shared_ptr<storage::table_cache> cache)
    : env_(env),
      directory_(storage::join_path(log_directory, "streams")),
      cache_(std::move(cache)) {}

std::string stream_files::path(const std::string& name) const {
  return storage::join_path(directory_, name);
}

std::shared_ptr<storage::run_file> stream_files::open(const storage::run_file_info& info) const {
  return std::make_shared<storage::run_file>(env_, directory_, info, cache_);
}

result<shared_bytes> stream_files::manifest_content(const std::string& file_path) const {
  auto opened = env_.open(file_path, storage::open_mode::read);
  if (!opened) return opened.error();
  const auto size = (*opened)->size_bytes();
  if (!size) return size.error();
  return storage::block_reader(env_, file_path).block(0, *size);
}

result<shared_bytes> stream_files::either_content(const std::string& name) const {
  auto bytes = manifest_content(path(name));
  if (bytes.code() == errc::not_found || bytes.code() == errc::corruption) {
    auto copy = manifest_content(storage::copy_path(path(name)));
    if (copy || bytes.code() == errc::not_found) bytes = std::move(copy);
  }
  return bytes;
}

status stream_files::read_base(varint_reader& from, manifest& to) const {
  to.base.number = from.number();
  const auto bytes = either_content(to.base.name());
  if (bytes.code() == errc::not_found)
    return error{errc::corruption, path(to.base.name()) + " and its copy are missing"};
  if (!bytes) return bytes.error();
  varint_reader listed(bytes->text());
  bool fits = listed.number() == to.base.number;
  to.tables.splice(0, 0, take_run_files(listed, k_base_version, *this));
  for (varint_reader edits(from.text()); fits && !edits.empty();) {
    const std::uint64_t first = edits.number();
    const std::uint64_t count = edits.number();
    const run_files added = take_run_files(edits, k_base_version, *this);
    fits = edits.ok() && first <= to.tables.size() && count <= to.tables.size() - first;
    if (fits) to.splice(first, count, added);
  }
  if (fits && listed.ok()) return {};
  return error{errc::corruption, path(to.base.name()) + ": does not fit the manifest"};
}

status stream_files::write_base(const table_base& base, const table_files& tables) const {
  std::string bytes;
  put_numbers(bytes, base.number);
  put_run_files(bytes, k_base_version, tables.all());
  const std::string own = path(base.name());
  status written = storage::check_room_for_copy(env_, own, 2 * (bytes.size() + 4 * k_kib_bytes), 0);
  for (const std::string& file : {own, storage::copy_path(own)}) {
    if (!written) break;
    storage::block_writer to(env_, file);
    to.add_block(bytes);
    written = to.finish();
  }
  if (written.code() == errc::disk_full) static_cast<void>(remove(own));
  return written;
}

result<manifest> stream_files::read_manifest() const {
  const auto bytes = either_content(k_manifest_name);
  if (bytes.code() == errc::not_found) return manifest{};
  if (!bytes) return bytes.error();
  varint_reader from(bytes->text());
  const std::uint64_t version = from.number();
  if (version < k_streams_version || version > k_base_version)
    return error{errc::unsupported, path(k_manifest_name) + ": another version of Cairn wrote it"};
  manifest found;
  found.last_number = from.number();
  for (auto count = from.number(); count > 0 && from.ok(); --count) {
    state_file_info& state = found.states.emplace_back();
    from.numbers(state.number, state.bytes, state.index);
  }
  if (version < k_base_version) {
    found.tables.splice(0, 0, take_run_files(from, version, *this));
  } else if (auto read = read_base(from, found); !read) {
    return read.error();
  }
  found.copied = take_run_files(from, version, *this);
  if (!from.empty()) from.numbers(found.whole_at, found.copied_origin);
  if (erased_point& erased = found.erased; !from.empty())
    from.numbers(erased.index, erased.position, erased.time_ms, found.all_erased.erased_to,
                 found.all_erased.lags_at, found.all_erased.lags_since_ms);
  if (!from.empty()) found.local_from = from.number();
  if (version >= k_gaps_version) from.numbers(found.round, found.copied_round);
  if (!from.ok()) return error{errc::corruption, path(k_manifest_name) + ": malformed"};
  return found;
}

status stream_files::write_manifest(const manifest& content) const {
  std::string bytes;
  std::uint64_t version = content.local_from != 0 ? k_compressed_version : k_streams_version;
  if ((content.round | content.copied_round) != 0) version = k_gaps_version;
  const run_files tables = content.base.number == 0 ? content.tables.all() : run_files{};
  for (const run_files* list : {&tables, &content.copied}) {
    for (const auto& file : *list) {
      if (file->info.compressed()) version = std::max(version, k_compressed_version);
      if (file->info.gap_span != 0) version = k_gaps_version;
    }
  }
  if (content.base.number != 0) version = k_base_version;
  put_numbers(bytes, version, content.last_number, content.states.size());
  for (const state_file_info& state : content.states)
    put_numbers(bytes, state.number, state.bytes, state.index.value());
  if (version < k_base_version) {
    put_run_files(bytes, version, tables);
  } else {
    put_numbers(bytes, content.base.number);
    put_text(bytes, content.base.edits);
  }
  put_run_files(bytes, version, content.copied);
  put_numbers(bytes, content.whole_at.value(), content.copied_origin);
  put_numbers(bytes, content.erased.index.value(), content.erased.position.value(),
              content.erased.time_ms, content.all_erased.erased_to.value(),
              content.all_erased.lags_at.value(), content.all_erased.lags_since_ms);
  if (content.local_from != 0 || version >= k_gaps_version) put_numbers(bytes, content.local_from);
  if (version >= k_gaps_version) put_numbers(bytes, content.round, content.copied_round);
  std::string block;
  storage::put_block(block, bytes);
  return storage::replace_with_copy(
      env_, path(k_manifest_name), as_byte_span(block),
      [this](const std::string& file) { return manifest_content(file).ok(); });
}

status stream_files::mend_manifest() const {
  const status mended = mend(k_manifest_name);
  return mended.code() == errc::not_found ? status() : mended;
}

status stream_files::mend_base(const table_base& base) const {
  const status mended = mend(base.name());
  return mended.code() == errc::not_found ? error{errc::corruption, mended.error().detail} : mended;
}

status stream_files::mend(const std::string& name) const {
  const std::string own = path(name);
  const auto bytes = manifest_content(own);
  if (bytes) {
    std::string block;
    storage::put_block(block, bytes->text());
    return storage::refresh_copy(env_, own, as_byte_span(block));
  }
  if (bytes.code() != errc::not_found && bytes.code() != errc::corruption) return bytes.error();
  if (manifest_content(storage::copy_path(own))) return storage::restore_from_copy(env_, own);
  return bytes.error();
}

status stream_files::write_state(state_file_info& state, const state_rows& rows) const {
  storage::block_writer to(env_, path(state.name()));
  for (const std::string& block : rows.blocks)
    to.add_block(block);
  state.bytes = to.size_bytes();
  return to.finish();
}

status stream_files::keep_copy(const state_file_info& state, std::uint64_t kept_bytes) const {
  const auto read_blocks = [&](const std::string& file_path, storage::block_writer* to) -> status {
    storage::block_reader from(env_, file_path);
    for (std::uint64_t at = 0; at < state.bytes;) {
      const auto block = from.block(at, state.bytes);
      if (!block) return block.error();
      if (to != nullptr) to->add_block(block->text());
      at += storage::k_block_header_bytes + block->size();
    }
    return to != nullptr ? to->finish() : status();
  };
  const std::string own = path(state.name());
  if (auto good = read_blocks(storage::copy_path(own), nullptr); good.code() != errc::corruption)
    return good;
  if (auto room = storage::check_room_for_copy(env_, own, state.bytes, kept_bytes); !room)
    return room;
  // Two damaged files may complete each other, so the old copy stays unless the file is good.
  if (auto good = read_blocks(own, nullptr); !good) return good;
  storage::block_writer copy(env_, storage::copy_path(own));
  return read_blocks(own, &copy);
}

status stream_files::remove(const std::string& file_path) const {
  if (auto removed = env_.remove(storage::copy_path(file_path)); !removed) return removed;
  return env_.remove(file_path);
}

void stream_files::remove_others(const manifest& content) const {
  std::set<std::string> kept;
  if (content.last_number != 0) kept.insert(k_manifest_name);
  if (content.base.number != 0) kept.insert(content.base.name());
  for (const state_file_info& state : content.states)
    kept.insert(state.name());
  const run_files tables = content.tables.all();
  for (const run_files* list : {&tables, &content.copied}) {
    for (const auto& file : *list)
      kept.insert(file->info.name());
  }
  for (const std::string& name : std::set(kept))
    kept.insert(storage::copy_path(name));
  const auto entries = env_.list(directory_);
  if (!entries) return;
  for (const storage::directory_entry& entry : *entries) {
    if (!kept.contains(entry.name)) static_cast<void>(env_.remove(path(entry.name)));
  }
}

status stream_files::read_rows(std::span<const state_file_info> states,
                               const std::function<bool(std::uint64_t, std::string_view)>& row,
                               bool use_copies) const {
  key_set seen;
  for (auto state = states.rbegin(); state != states.rend(); ++state) {
    storage::block_reader file(env_, path(state->name()));
    storage::block_reader copy(env_, storage::copy_path(path(state->name())));
    for (std::uint64_t at = 0; at < state->bytes;) {
      auto block = file.block(at, state->bytes);
      if (use_copies && block.code() == errc::corruption) {
        if (auto second = copy.block(at, state->bytes)) block = std::move(second);
      }
      if (!block) return block.error();
      for (varint_reader rows(block->text()); !rows.empty();) {
        const std::uint64_t key = rows.number();
        const std::string_view value = rows.text();
        if (!rows.ok() || (seen.insert(key) && !value.empty() && !row(key, value)))
          return file.damage(at);
      }
      at += storage::k_block_header_bytes + block->size();
    }
  }
  return {};
}

result<std::unique_ptr<stream_state>> stream_files::read_state(
    std::span<const state_file_info> states, bool use_copies) const {
  auto state = std::make_unique<stream_state>();
  status row;
  const auto restore = [&](auto key, auto value) {
    row = state->restore(key, value);
    return row.ok();
  };
  const status read = read_rows(states, restore, use_copies);
  if (row.code() == errc::unsupported)
    return error{row.code(), directory_ + ": " + row.error().detail};
  if (!read) return read.error();
  if (!states.empty() && state->applied().entry.index != states.back().index)
    return error{errc::corruption, path(states.back().name()) + ": belongs to another checkpoint"};
  if (const status done = state->finish_restore(); !done)
    return error{done.code(), directory_ + ": " + done.error().detail};
  for (const auto& [what, count] : state->tables().all.broken()) {
    log_error(log_component::storage)
        .field("directory", directory_)
        .field("rows", count)
        .say(
            "left out {} that do not fit the rest of the state. This is a bug; please report it, "
            "and replace this member",
            what);
  }
  return state;
}

std::vector<error> stream_files::verify() const {
  const auto found = read_manifest();
  if (!found) return {found.error()};
  std::vector<error> damage;
  if (const auto own = manifest_content(path(k_manifest_name)); !own && found->last_number != 0)
    damage.push_back(own.error());
  if (const auto own = manifest_content(path(found->base.name())); !own && found->base.number != 0)
    damage.push_back(own.error());
  if (const auto state = read_state(found->states); !state) {
    damage.push_back(state.error());
  } else if (const std::string fault = fault_of(*found, (*state)->applied()); !fault.empty()) {
    damage.push_back({errc::corruption, directory_ + ": " + fault});
  }
  for (const auto& table : found->tables) {
    if (const status good = table->verify(); !good) damage.push_back(good.error());
    table->unload();
  }
  return damage;
}

}  // namespace cairn::actors
