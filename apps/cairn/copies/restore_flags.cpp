#include "apps/cairn/copies/restore_flags.hpp"

#include "apps/cairn/read/read_start.hpp"
#include "apps/session/numbers.hpp"
#include "net/text/rfc3339.hpp"
#include "storage/base/text.hpp"

#include <fmt/format.h>

namespace cairn::cli {

void add_restore_flags(CLI::App& command, backup_flags& flags) {
  const auto take_time = [&flags](const std::string& word) {
    // No age such as 1h, because the same command must resume a restore.
    flags.point.time_ms = net::parse_time(http_time_of(word).value_or(""));
    if (!flags.point.time_ms)
      throw CLI::ValidationError(
          "--time", fmt::format("'{}': expected a time such as 2026-12-24T18:00:00Z", word));
    if (const std::string wrong = check_typed_time(word, time_use::change); !wrong.empty())
      throw CLI::ValidationError("--time", wrong);
    constexpr unix_ms k_year_ms = unix_ms{365} * 86'400'000;
    if (*flags.point.time_ms < k_year_ms) {
      print_warning("--time {} means {}: a number counts milliseconds", word,
                    utc_text(*flags.point.time_ms));
    }
  };
  auto* number =
      command
          .add_option("--backup", flags.point.backup, "Restore this backup instead of the newest")
          ->transform(whole_number(1));
  auto* time = command
                   .add_option_function<std::string>(
                       "--time", take_time,
                       "Restore the streams as of this time: RFC 3339, or epoch milliseconds")
                   ->excludes(number);
  auto* position =
      command
          .add_option("--before-position", flags.point.before_position,
                      "Restore the streams as they were just before this position of the log")
          ->transform(whole_number(0))
          ->excludes(number, time);
  const auto take_history = [&flags](const std::string& word) {
    flags.target = word;
    flags.history = true;
  };
  auto* history = command.add_option_function<std::string>(
      "--history", take_history, "Instead of a backup, read a lost cluster's --history-target");
  history->type_name("TARGET")->excludes(number, time, position, command.get_option("TARGET"));
  command.add_option("--catalog", flags.catalog, "Use this catalog instead of the newest")
      ->needs(history);
  command.add_option("--prefix", flags.prefix, "Only streams whose names start with this");
  command.add_option_function<std::string>(
      "--as", [&flags](const std::string& word) { flags.as = word; },
      "Replace the prefix with this in the restored names");
  auto* replace = command.add_flag("--replace", flags.replaces,
                                   "The old cluster is gone: restore its access and settings, and "
                                   "give readers of lost records an error");
  command
      .add_flag("--keep-ids", flags.keeps_ids,
                "Keep the stream ids. Only for a move that has lost no record")
      ->needs(replace);
  command
      .add_option("--locate", flags.locate,
                  "Restore nothing; print the new position for this one of the old cluster")
      ->type_name("POSITION")
      ->transform(whole_number(0));
  command.add_flag("--skip-existing", flags.skip_existing,
                   "Skip streams that already exist, and restore the others");
  command.add_flag("--no-retention", flags.no_retention,
                   "Drop the streams' retention and expiry; the cluster's still applies");
  command.add_flag("--no-consumers", flags.no_consumers,
                   "Do not restore subscriptions and cursors on the log");
  command.add_flag("--accept-gaps", flags.accept_gaps,
                   "Accept an inexact point, a damaged history, or a doubtful result of --locate");
  command.add_flag("--clamp-times", flags.clamp_times,
                   "Replace timestamps in the future with the time of the restore");
  command.add_flag("--force", flags.guards.force,
                   "Restore even if the copy may not fit the memory or retention_bytes");
  command.add_flag("--dry-run", flags.dry_run, "Only list what would be restored");
  add_rate_flag(command, flags.rate_bytes);
}

}  // namespace cairn::cli
