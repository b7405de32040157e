#include "actors/history/pack_check.hpp"
#include "actors/streams/files/stream_files.hpp"
#include "apps/backup/history_target.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/first_release_data/migration.hpp"
#include "apps/session/progress_bar.hpp"
#include "net/records/record_format.hpp"
#include "storage/base/text.hpp"
#include "storage/files/paths.hpp"
#include "storage/files/posix_env.hpp"
#include "storage/log/verify.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

struct verify_options {
  std::string directory;
  std::string history_target;
};

// Logs are a few levels below the data directory.
constexpr int k_depth_max = 4;

// A log has no segment before its first entry, and for a moment while it is replaced by a snapshot.
bool belongs_to_log(const storage::directory_entry& file) {
  return !file.is_directory &&
         (file.name == storage::k_start_name ||
          storage::parse_segment_file_name(file.name, storage::k_store_suffix).has_value());
}

bool is_unmigrated(storage::env& env, const std::string& path) {
  const auto needed = first_release::needs_migration(env, path);
  return needed && *needed;
}

// Finds log directories at or below `path`.
status find_logs(storage::env& env, const std::string& path, int depth,
                 std::vector<std::string>& found) {
  const auto entries = env.list(path);
  if (!entries) return entries.error();
  const bool old = is_unmigrated(env, path);
  if (old || std::any_of(entries->begin(), entries->end(), belongs_to_log)) found.push_back(path);
  if (old) return {};  // below it may be the unfinished files of a migration
  for (const auto& entry : *entries) {
    if (!entry.is_directory || depth == k_depth_max) continue;
    auto good = find_logs(env, storage::join_path(path, entry.name), depth + 1, found);
    if (!good) return good;
  }
  return {};
}

std::string_view level_name(const storage::verify_finding& finding) {
  return finding.level == storage::verify_finding::severity::damage ? "damage" : "note";
}

void print_report(const std::string& directory, const storage::verify_report& report) {
  for (const auto& finding : report.findings) {
    fmt::print("{}: {}: at byte {}: {}\n", level_name(finding), finding.file,
               finding.position_bytes, finding.what);
  }
  fmt::print("{}: {} to {}, {} in {} in {}, {}: {}\n", directory, report.lowest_offset.value(),
             report.next_offset.value(), count_of(report.records, "position"),
             count_of(report.frames, "frame"), count_of(report.segments, "segment"),
             bytes_text(report.bytes), report.damaged() ? "DAMAGED" : "clean");
}

std::string report_json(const std::string& directory, const storage::verify_report& report) {
  std::string out = "{\"directory\":";
  net::append_json_string(out, directory);
  out += fmt::format(
      ",\"damaged\":{},\"lowest_offset\":{},\"next_offset\":{},\"records\":{},\"frames\":{},"
      "\"segments\":{},\"bytes\":{},\"findings\":[",
      report.damaged(), report.lowest_offset.value(), report.next_offset.value(), report.records,
      report.frames, report.segments, report.bytes);
  for (std::size_t i = 0; i < report.findings.size(); ++i) {
    const auto& finding = report.findings[i];
    out += fmt::format("{}{{\"severity\":\"{}\",\"file\":", i == 0 ? "" : ",", level_name(finding));
    net::append_json_string(out, finding.file);
    out += fmt::format(",\"position_bytes\":{},\"what\":", finding.position_bytes);
    net::append_json_string(out, finding.what);
    out += '}';
  }
  return out + "]}";
}

void add_pack_findings(const result<actors::pack_report>& packs, const std::string& where,
                       bool has_target, storage::verify_report& to) {
  using severity = storage::verify_finding::severity;
  const auto add = [&](severity level, const std::string& what) {
    to.findings.push_back({.level = level, .file = where, .what = clean_text(what, 1000)});
  };
  if (!packs) {
    if (has_target) add(severity::damage, "cannot check the bucket: " + packs.error().detail);
    return;
  }
  for (const error& found : packs->damage)
    add(severity::damage, found.detail);
  for (const std::string& name : packs->unknown)
    add(severity::note, name + ": unknown to this node. It may be newer; do not delete it");
  if (!has_target && packs->packs == 0) return;
  add(severity::note,
      fmt::format("packs in the bucket: {} ({}). {}", packs->packs, bytes_text(packs->bytes),
                  has_target ? fmt::format("Problems found: {}", packs->damage.size())
                             : "To check them, add --history-target"));
}

status run_verify(const verify_options& options, command_session& session) {
  const auto env = storage::make_posix_env();
  result<std::shared_ptr<storage::object_target>> target =
      std::shared_ptr<storage::object_target>();
  if (!options.history_target.empty()) target = backup::open_history_target(options.history_target);
  if (!target) return session.usage(target.error().detail);
  std::vector<std::string> logs;
  if (auto good = find_logs(*env, options.directory, 0, logs); !good)
    return session.usage(good.error().detail);
  if (logs.empty()) {
    return session.usage(fmt::format("{}: no log found (no {} or *{} file within {} levels)",
                                     options.directory, storage::k_start_name,
                                     storage::k_store_suffix, k_depth_max));
  }
  std::sort(logs.begin(), logs.end());
  bool damaged = false;
  for (const auto& log : logs) {
    progress_bar bar(!session.options.quiet);
    const auto progress = [&bar](std::uint64_t done, std::uint64_t total) {
      bar.update({0, done, total});
    };
    auto report = is_unmigrated(*env, log) ? first_release::verify(*env, log)
                                           : storage::verify_log(*env, log, progress);
    bar.clear();
    if (!report) {
      print_error(report.error().detail);
      damaged = true;
      continue;
    }
    const actors::stream_files streams(*env, log);
    for (const error& found : streams.verify())
      report->findings.push_back({.level = storage::verify_finding::severity::damage,
                                  .file = streams.directory(),
                                  .what = found.detail});
    const auto packs = actors::check_packs(streams, *target, progress);
    bar.clear();
    add_pack_findings(packs, streams.directory(), *target != nullptr, *report);
    damaged = damaged || report->damaged();
    if (session.options.json) {
      fmt::print("{}\n", report_json(log, *report));
    } else {
      print_report(log, *report);
    }
  }
  return session.end_with(damaged ? exit_failed : exit_ok);
}

}  // namespace

void add_verify_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<verify_options>();
  auto* command =
      app.add_subcommand("verify", "Check the files of a stopped node without changing them");
  command->add_option("DIR", options->directory, "A data directory or log directory")->required();
  command->add_option(
      "--history-target", options->history_target,
      "Also download and check the uploaded objects (packs) in this bucket or directory");
  add_output_option(*command, session, "text", "text, or json (one object per log)");
  command->footer(
      "Checks every header, checksum and index entry. 'note': the next start repairs this, or "
      "removes\n"
      "a last write that shows no sign of a sync. 'damage': stored bytes are missing or changed.\n"
      "A running node's files may show notes at the end. In a one-node cluster, 'cairnd "
      "accept-loss'\n"
      "says which records are lost.\n\n"
      "Exit codes: 0 clean; 1 damage; 2 no log found, or wrong usage.\n\n"
      "Example:\n"
      "  cairn verify /var/lib/cairn\n");
  command->callback(session.callback(run_verify, options));
}

}  // namespace cairn::cli
