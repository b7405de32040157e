#include "apps/first_release_data/migration.hpp"

#include "actors/replica/entry_frames.hpp"
#include "actors/streams/live/rewriter.hpp"
#include "apps/first_release_data/old_log.hpp"
#include "apps/first_release_data/translation.hpp"
#include "storage/base/log_line.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/slot_file.hpp"
#include "storage/files/whole_file.hpp"
#include "storage/log/background_work.hpp"

#include <filesystem>
#include <fmt/format.h>

namespace cairn::first_release {
namespace {

using storage::join_path;

/// The new files are written here, inside the log's directory: that may be a mount point.
constexpr std::string_view k_staging_name = "migration";
// Empty files in there. Either one says that the new files are complete and durable.
constexpr std::string_view k_removing_name = "step.removing";
constexpr std::string_view k_moving_name = "step.moving";
constexpr std::string_view k_own_start_name = "first_release.start";

/// Small, because an append opens all the segments that it needs at once.
constexpr std::uint64_t k_batch_bytes = 128 * k_kib_bytes;
/// Smaller than usual, because the disk must hold both logs.
constexpr std::uint64_t k_reserved_bytes_max = 4 * k_mib_bytes;

enum class step : std::uint8_t { none, removing, moving };

result<step> step_of(storage::env& env, const std::string& directory) {
  const auto entries = env.list(join_path(directory, k_staging_name));
  if (entries.code() == errc::not_found) return step::none;
  if (!entries) return entries.error();
  for (const storage::directory_entry& entry : *entries) {
    if (entry.name == k_removing_name) return step::removing;
    if (entry.name == k_moving_name) return step::moving;
  }
  return step::none;
}

status remove_tree(const std::string& path) {
  std::error_code failed;
  std::filesystem::remove_all(path, failed);
  if (!failed) return {};
  return error{errc::io_error, fmt::format("cannot remove {}: {}", path, failed.message())};
}

/// Visits the translation of each entry.
result<old_log::notes> read_translated(const old_log& old, const std::function<bool()>& goes_on,
                                       const old_log::visitor& visit) {
  constexpr std::uint64_t k_look_bytes = k_mib_bytes;
  std::uint64_t bytes = 0;
  return old.read([&](const raft::entry& e) -> status {
    bytes += e.size_bytes();
    if (bytes >= k_look_bytes) {
      bytes = 0;
      if (!goes_on()) return error{errc::unavailable, "the node is stopping"};
    }
    const auto translated = translate_entry(e);
    return translated ? visit(*translated) : translated.error();
  });
}

/// Reads everything. `report.bytes` is the size of the translated entries.
status survey(const old_log& old, const std::function<bool()>& goes_on,
              storage::verify_report& report) {
  report.segments = old.segment_count();
  report.lowest_offset = report.next_offset = old.start().first_offset;
  const auto notes = read_translated(old, goes_on, [&report](const raft::entry& e) {
    ++report.frames;
    report.records += e.record_count;
    report.bytes += storage::frame_stride_bytes(e.payload.size());
    report.next_offset = e.next_offset();
    return status();
  });
  if (!notes) return notes.error();
  report.findings.insert(report.findings.end(), notes->begin(), notes->end());
  return {};
}

// Asking first keeps a hopeless attempt from filling the disk for other programs.
status check_room(storage::env& env, const std::string& directory,
                  const storage::verify_report& found) {
  const auto free = env.free_bytes(directory);
  if (!free) return free.error();
  const std::uint64_t needed = found.bytes + found.frames * sizeof(storage::index_entry);
  if (*free > needed) return {};
  return error{errc::disk_full,
               fmt::format("no room on the disk: a second copy of the log needs {} bytes, but "
                           "only {} are free",
                           needed, *free)};
}

/// Writes the checkpoint that stands for the trimmed entries.
status write_start_state(storage::env& env, const std::string& to, const old_log& old) {
  const actors::stream_files files(env, to);
  if (auto made = env.make_directories(files.directory()); !made) return made;
  actors::manifest content;
  actors::state_file_info& state = content.states.emplace_back();
  state.number = ++content.last_number;
  state.index = old.start().index;
  storage::block_writer writer(env, files.path(state.name()));
  const actors::state_rows rows = state_at(old.start(), old.sessions());
  for (const std::string& block : rows.blocks)
    writer.add_block(block);
  state.bytes = writer.size_bytes();
  if (auto written = writer.finish(); !written) return written;

  const std::uint64_t offset = old.start().first_offset.value();
  if (offset > 0) {
    const auto table = actors::rewriter(files, ++content.last_number, 0).finish(offset);
    if (!table) return table.error();
    content.tables.splice(content.tables.size(), 0, {*table});
    std::string value;
    put_fixed(value, offset);
    const auto kept =
        storage::slot_file::open(env, join_path(to, k_own_start_name), as_byte_span(value));
    if (!kept) return kept.error();
  }
  return files.write_manifest(content);
}

status write_entries(storage::segmented_log& log, const old_log& old,
                     const std::function<bool()>& goes_on) {
  std::vector<storage::frame_input> batch;
  std::uint64_t batch_bytes = 0;
  const auto flush = [&]() -> status {
    if (const auto appended = log.append(batch); !appended) return appended.error();
    batch.clear();
    batch_bytes = 0;
    while (log.background()->run_one()) {  // frees what full segments have reserved
    }
    return {};
  };
  const auto read = read_translated(old, goes_on, [&](const raft::entry& e) {
    batch.push_back(actors::frame_of(e));
    batch_bytes += e.size_bytes();
    return batch_bytes >= k_batch_bytes ? flush() : status();
  });
  if (!read) return read.error();
  if (auto flushed = flush(); !flushed) return flushed;
  return log.sync();
}

status write_log(storage::env& env, const std::string& to, storage::log_config config,
                 const old_log& old, const std::function<bool()>& goes_on) {
  config.spare_segments_max = 0;
  config.prefill_bytes = std::min(config.prefill_bytes, k_reserved_bytes_max);
  storage::recovery_report report;
  const auto opened = storage::segmented_log::open(env, to, config, report);
  if (!opened) return opened.error();
  storage::segmented_log& log = **opened;
  if (const storage::log_start& start = old.start(); start.index != log_index{}) {
    const auto members = translate_config(old.start_config());
    if (!members) return members.error();
    if (auto begun = log.install(
            {start.index, start.term, start.first_offset, *members, start.last_timestamp_ms});
        !begun)
      return begun;
    if (auto written = write_start_state(env, to, old); !written) return written;
  }
  if (auto written = write_entries(log, old, goes_on); !written) return written;
  // Raft decides about the entries after this one.
  const log_index shown = std::min(old.shown(), log_index(log.next_index().value() - 1));
  if (const auto end = log.publisher().publish(shown); !end) return end.error();
  return log.close();
}

/// Writes the new files. Leaves the old ones alone.
status stage(storage::env& env, const std::string& directory, const storage::log_config& config,
             const std::function<bool()>& goes_on) {
  const std::string staging = join_path(directory, k_staging_name);
  if (auto removed = remove_tree(staging); !removed) return removed;
  const auto old = old_log::open(env, directory);
  if (!old) return old.error();
  storage::verify_report found;
  if (auto read = survey(*old, goes_on, found); !read) return read;
  if (auto room = check_room(env, directory, found); !room) return room;
  for (const storage::verify_finding& note : found.findings)
    log_warning(log_component::storage)
        .say("{}, at byte {}: {}", note.file, note.position_bytes, note.what);
  log_info(log_component::storage)
      .field("bytes", found.bytes)
      .say("copying {} records, from offset {}, to the stream '{}'", found.records,
           found.lowest_offset.value(), k_default_stream);
  if (auto written = write_log(env, staging, config, *old, goes_on); !written) return written;
  return env.sync_directory(staging);
}

std::string_view advice_for(errc code) {
  if (code == errc::disk_full) return "Free or add disk space, and start the node again";
  if (code != errc::corruption) return "Start the node again to retry";
  return "In a cluster, replace this node; the others have the records. Otherwise restore the "
         "files from a copy, or read the intact records with the first release";
}

bool is_old_file(std::string_view name) {
  return name.ends_with(storage::k_store_suffix) || name.ends_with(storage::k_index_suffix) ||
         name.ends_with(storage::k_spare_suffix) || name.ends_with(storage::k_temporary_suffix) ||
         name == storage::k_start_name || name == storage::k_configs_name ||
         name == storage::k_mark_name || name == k_sessions_name;
}

// Old and new files have the same names, so all old ones go before the first new one comes.
status remove_old_files(storage::env& env, const std::string& directory) {
  const std::string staging = join_path(directory, k_staging_name);
  // A killed process may have left a step whose name is not durable yet.
  if (auto synced = env.sync_directory(staging); !synced) return synced;
  const auto entries = env.list(directory);
  if (!entries) return entries.error();
  for (const storage::directory_entry& entry : *entries) {
    if (entry.is_directory || !is_old_file(entry.name)) continue;
    if (auto removed = env.remove(join_path(directory, entry.name)); !removed) return removed;
  }
  if (auto synced = env.sync_directory(directory); !synced) return synced;
  return env.rename(join_path(staging, k_removing_name), join_path(staging, k_moving_name));
}

status move_new_files(storage::env& env, const std::string& directory) {
  const std::string staging = join_path(directory, k_staging_name);
  if (auto synced = env.sync_directory(staging); !synced) return synced;
  const auto entries = env.list(staging);
  if (!entries) return entries.error();
  for (const storage::directory_entry& entry : *entries) {
    if (entry.name == k_moving_name) continue;
    if (auto moved = env.rename(join_path(staging, entry.name), join_path(directory, entry.name));
        !moved)
      return moved;
  }
  for (const std::string& path : {directory, staging}) {
    if (auto synced = env.sync_directory(path); !synced) return synced;
  }
  if (auto removed = remove_tree(staging); !removed) return removed;
  return env.sync_directory(directory);
}

}  // namespace

result<bool> needs_migration(storage::env& env, const std::string& directory) {
  const auto reached = step_of(env, directory);
  if (!reached) return reached.error();
  if (*reached != step::none) return true;
  return is_old_log(env, directory);
}

status migrate(storage::env& env, const std::string& directory, const storage::log_config& config,
               const migration_hooks& hooks) {
  const std::string staging = join_path(directory, k_staging_name);
  const auto reached = step_of(env, directory);
  if (!reached) return reached.error();
  if (*reached == step::none) {
    status staged = stage(env, directory, config, hooks.goes_on);
    if (staged) staged = hooks.shut_out_older();
    if (!staged) {
      static_cast<void>(remove_tree(staging));  // or else the next attempt does
      return error{staged.code(), fmt::format("{}. The old files are unchanged. {}",
                                              staged.error().detail, advice_for(staged.code()))};
    }
    if (auto made = env.open(join_path(staging, k_removing_name), storage::open_mode::create);
        !made)
      return made.error();
  }
  if (*reached != step::moving) {
    if (auto removed = remove_old_files(env, directory); !removed) return removed;
  }
  return move_new_files(env, directory);
}

result<storage::verify_report> verify(storage::env& env, const std::string& directory) {
  using severity = storage::verify_finding::severity;
  storage::verify_report report;
  const auto reached = step_of(env, directory);
  if (!reached) return reached.error();
  if (*reached != step::none) {
    return error{errc::unavailable,
                 directory + ": not checked, because its migration is unfinished; start the node"};
  }
  report.findings.push_back(
      {severity::note, directory, 0, "written by the first release; the next start migrates it"});
  const auto old = old_log::open(env, directory);
  const auto always = [] { return true; };
  const status read = old ? survey(*old, always, report) : old.error();
  if (read.code() == errc::corruption) {
    report.findings.push_back({severity::damage, directory, 0, read.error().detail});
  } else if (!read) {
    return read.error();
  }
  return report;
}

result<record_offset> own_start(storage::env& env, const std::string& directory) {
  const std::string path = join_path(directory, k_own_start_name);
  const auto file = storage::read_whole_file(env, path, k_mib_bytes);
  if (file.code() == errc::not_found) return record_offset{};
  if (!file) return file.error();
  const auto value = parse_slots(file->span());
  if (!value || value->size() != sizeof(std::uint64_t))
    return error{errc::corruption, path + " is damaged"};
  return record_offset(load_le<std::uint64_t>(value->data()));
}

status forget_own_start(storage::env& env, const std::string& directory) {
  return env.remove(join_path(directory, k_own_start_name));
}

}  // namespace cairn::first_release
