// cairn undo. docs/runbooks/deletion.md.
#include "apps/backup/saved_cluster.hpp"
#include "apps/backup/undo/merge.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/cairn/copies/backup_names.hpp"
#include "apps/cairn/copies/command_report.hpp"
#include "apps/cairn/read/read_start.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/screen.hpp"
#include "net/text/rfc3339.hpp"
#include "storage/base/amount.hpp"
#include "storage/base/text.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <thread>

namespace cairn::cli {
namespace {

constexpr std::string_view k_open_at_deletion =
    "records of transactions that were open at the deletion stay gone, even if those have "
    "committed since";

struct undo_flags {
  backup::undo_choice choice;
  backup::restore_options options;
  std::uint64_t rate_bytes = 0;
  bool accept_gaps = false;
  bool merges = false;
};

status list_removals(const undo_flags& flags, command_session& session) {
  boost::json::array all;
  console::table rows({{"POSITION"}, {"TIME"}, {"KIND"}, {"STREAM"}, {"SUBJECT"}, {"UNTIL"}});
  const status listed = session.api().removals(flags.choice.name, [&](const auto& one) {
    if (net::parse_time(text_in(one, "time")) < flags.choice.since_ms) return false;
    const std::string stream = net::text_of(one, "stream");
    all.push_back(one);
    const auto* const held = one.if_contains("held");
    const std::string until = text_in(one, "until") + (one.contains("undone") ? " (undone)" : "");
    rows.add({std::to_string(net::number_of(one, "position").value_or(0)), text_in(one, "time"),
              text_in(one, "kind"), stream.empty() ? "(cluster)" : stream, text_in(one, "subject"),
              held != nullptr && *held == true ? "(held by an undo)" : until});
    return true;
  });
  if (!listed) return listed.error();
  session.print(fmt::format("{{\"removals\":{}}}\n", boost::json::serialize(all)),
                all.empty() ? "There is no removal that can be undone.\n" : rows.text({}));
  if (!all.empty() && !session.options.quiet && !session.options.json)
    fmt::print(stderr, "To undo: cairn undo STREAM, or cairn undo --prefix P --since TIME\n");
  return {};
}

/// One run of the command.
class undo_job final : command_report {
public:
  undo_job(const undo_flags& flags, command_session& session)
      : command_report(session), flags_(flags) {}

  status run() { return end(undo(), link_); }

private:
  status undo() {
    const auto cluster = link_.connect();
    if (!cluster) return cluster.error();
    options_.guards.report = this;
    if (flags_.merges) return merge(*cluster);
    auto plan = backup::plan_undo(*cluster, flags_.choice);
    if (!plan) return plan.error();
    if (auto fine = check_plan(*plan); !fine) return fine;
    expected_bytes_ = 2 * plan->source.live_bytes;
    const auto done = restore_plainly(*cluster, *std::move(plan), true);
    return done ? report(*done) : done.error();
  }

  status check_plan(const backup::undo_plan& plan) {
    options_.prefix = plan.prefix;
    status fine = check_new_names(plan, options_, "the name or prefix");
    if (fine) fine = check_rivals(plan);
    if (fine) fine = report_doubts(plan);
    return fine ? check_settings(plan) : fine;
  }

  // A merge replaces the stream, so it never guesses. A copy under a new name is refused only if it
  // would bring back no record. Without either flag, these names are refused or skipped as taken.
  status check_rivals(const backup::undo_plan& plan) const {
    constexpr std::size_t k_shown_max = 20;
    backup::name_set names;
    std::string commands;
    for (const auto& [topic, two] : plan.rivals) {
      if (!flags_.merges && !(options_.as && two.is_newest_harmless)) continue;
      const std::string& name = flags_.choice.is_prefix ? topic : flags_.choice.name;
      names.insert(name);
      if (names.size() > k_shown_max) continue;
      commands += advice_for(name, two.earlier, "");
      commands += advice_for(name, two.newest,
                             two.is_newest_harmless ? ", which has removed no record so far" : "");
    }
    if (names.empty()) return {};
    // Only the node knows if a fork holds a name, so the commands above may still be refused.
    if (flags_.merges)
      commands +=
          "\n  If the stream has a fork, or its content type has changed, use --as NAME instead of "
          "--merge.";
    return error{errc::invalid_argument,
                 fmt::format("nothing was restored, because you may mean an earlier removal of {} "
                             "than the newest. Choose one by its position.{}",
                             some_names(names), commands)};
  }

  /// Describes the removal, and gives the command that undoes it for this stream.
  [[nodiscard]] std::string advice_for(const std::string& name, const v1::RemovalRow& row,
                                       std::string_view remark) const {
    const bool of_cluster = row.streams().empty();
    std::string_view what =
        of_cluster ? "change of the cluster's retention" : "change of retention";
    if (row.kind() == v1::RemovalRow::DELETE) what = "deletion";
    if (row.kind() == v1::RemovalRow::TRIM) what = "trim";
    const std::string copy =
        options_.as ? *options_.as + name.substr(flags_.choice.name.size()) : "old/" + name;
    // A merge cannot undo the cluster's retention.
    std::string rest = flags_.merges && !of_cluster ? "--merge" : "--as " + quoted_for_shell(copy);
    if (flags_.choice.with_later) rest += " --with-later";
    if (options_.no_retention) rest += " --no-retention";
    if (options_.dry_run) rest += " --dry-run";
    for (const std::string& word : connection_words(session_.options))
      rest += ' ' + quoted_for_shell(word);
    return fmt::format("\n  To undo the {} at {}{}:\n    cairn undo {} --position {} {}", what,
                       utc_text(row.time_ms()), remark, quoted_for_shell(name), row.position(),
                       rest);
  }

  status ask(const std::string& intent) {
    bar_.clear();
    return flags_.options.dry_run ? status() : session_.confirm(intent);
  }

  result<backup::restore_summary> restore_plainly(const backup::cluster_access& cluster,
                                                  backup::undo_plan plan, bool asks) {
    backup::restore_options options = options_;
    options.before_writing = [this, asks, intent = intent_of(plan)](const auto& consumers) {
      if (!consumers.empty()) warn_once(repeats_text(consumers));
      return asks ? ask(intent) : status();
    };
    return backup::undo(cluster, std::move(plan), std::move(options), pace_);
  }

  // One topic after the other, so that the clients of each wait only for its own copy.
  status merge(const backup::cluster_access& cluster) {
    auto plan = backup::plan_merge(cluster, flags_.choice);
    if (!plan) return plan.error();
    if (auto fine = check_plan(plan->plain); !fine) return fine;
    warn("skipped, because an undo or a merge has brought them back already", plan->copies);
    expected_bytes_ = 2 * (plan->bytes + plan->plain.source.live_bytes);
    if (auto agreed = plan->items.empty() ? status() : announce(cluster, *plan); !agreed)
      return agreed;
    backup::restore_summary all;
    const auto add = [&all](result<backup::restore_summary> done) -> status {
      if (!done) return done.error();
      all.records += done->records;
      all.streams.merge(done->streams);
      all.lost.merge(done->lost);
      all.expiring.merge(done->expiring);
      all.reserved.merge(done->reserved);
      return {};
    };
    if (!plan->plain.streams.empty()) {
      if (auto done = add(restore_plainly(cluster, std::move(plan->plain), plan->items.empty()));
          !done)
        return done;
    }
    options_.before_finishing = [&] { return await_groups(cluster); };
    for (const backup::merge_item& item :
         flags_.options.dry_run ? decltype(plan->items){} : plan->items) {
      if (auto done = add(backup::merge(cluster, item, options_, pace_)); !done) return done;
    }
    if (flags_.options.dry_run) {
      all.records += plan->records;
      all.streams.merge(plan->streams);
    }
    return report(all);
  }

  status announce(const backup::cluster_access& cluster, const backup::merge_plan& plan) {
    for (const backup::merge_item& item : plan.items) {
      if (auto fits = backup::check_merge(cluster, item, options_, pace_); !fits) return fits;
    }
    const std::string intent = fmt::format(
        "The merge copies up to {} into {}: the old records, and then the current ones. Their "
        "clients wait meanwhile.",
        bytes_text(plan.bytes), some_names(plan.streams));
    note(intent);
    if (!plan.repeating.empty()) warn_once(repeats_text(plan.repeating));
    warn("these cursors and Kafka groups go back, and get the later records again", plan.rewound);
    warn("these get their old retention or expiry back, which may remove current records",
         plan.keep_less);
    warn(
        "afterwards, only --as can undo the earlier removals of these, except deletions. To merge "
        "several trims, give the --position of the first",
        plan.plain.removed_before);
    warn("the number of partitions has changed, so a key's records may lie in different partitions",
         plan.regrouped);
    warn("the offsets that some cursors had before the removal are not known", plan.lack_cursors);
    if (plan.had_open != plan.plain.had_open) warn(k_open_at_deletion, plan.had_open);
    warn(
        "readers that keep their own offset must be reset; without a stream id, they get no error. "
        "An append that is retried across the merge may be stored twice");
    return ask("This aborts open transactions in these streams, and gives the streams new ids.");
  }

  /// Expelled members learn it from their next heartbeat, or else their sessions end.
  status await_groups(const backup::cluster_access& cluster) {
    for (int looks = 0; !interrupted(); ++looks) {
      const auto now = backup::read_cluster(cluster);
      if (!now || now->expelled() == 0) return now ? status() : now.error();
      if (looks == 0)
        note(fmt::format("waiting for {} of Kafka groups to join again, or to time out",
                         count_of(now->expelled(), "member")));
      const std::chrono::milliseconds pause(100);
      std::this_thread::sleep_for(pause);  // tidy-ok: a blocking call on its caller's thread
    }
    return error{errc::unavailable, "interrupted"};
  }

  static std::string intent_of(const backup::undo_plan& plan) {
    backup::name_set names;
    for (const auto& [id, s] : plan.streams)
      names.insert(s.name);
    return fmt::format("This restores up to {} from {}.", bytes_text(plan.source.live_bytes),
                       some_names(names));
  }

  status report_doubts(const backup::undo_plan& plan) {
    warn("these also have an earlier removal (see 'cairn undo', and use --position)",
         plan.removed_before);
    warn("these were already empty at their newest removal, so this undoes an earlier removal",
         plan.passed_over);
    warn("records that were appended after the removal are gone too (--with-later copies them)",
         plan.lost_later);
    warn(k_open_at_deletion, plan.had_open);
    if (plan.caveats.has_inexact_cursors)
      warn("some cursors and committed offsets were too many to keep");
    for (const auto& [reason, names] : plan.caveats.doubtful)
      warn(reason, names);
    if (plan.caveats.doubtful.empty() || flags_.accept_gaps) return {};
    return error{errc::not_found, "nothing was restored. To continue anyway, add --accept-gaps"};
  }

  status check_settings(const backup::undo_plan& plan) {
    constexpr std::uint64_t k_retention_ms_min = 60'000;
    const auto kept_ms = link_.setting("undo_ms");
    if (const unix_ms since_ms = flags_.choice.since_ms;
        kept_ms && since_ms != 0 && std::cmp_greater(backup::wall_clock_ms() - since_ms, *kept_ms))
      warn("this finds only the removals of the last " + duration_text(*kept_ms));
    if (flags_.choice.since_ms != 0 && flags_.choice.since_ms < plan.complete_from_ms)
      warn("removals before " + utc_text(plan.complete_from_ms) +
           " may have ended, and are then left out");
    if (options_.guards.force || !plan.of_cluster) return {};
    const std::uint64_t age_ms = link_.setting("retention_ms").value_or(0);
    if (age_ms != 0 && age_ms < k_retention_ms_min)
      return error{errc::invalid_argument,
                   fmt::format("nothing was restored: the cluster would remove the records again "
                               "after {}. First run 'cairn settings set retention_ms TIME'",
                               duration_text(age_ms))};
    if (age_ms != 0 || link_.setting("retention_bytes") != 0U)
      warn("the cluster's retention applies to restored records; see 'cairn settings'");
    return {};
  }

  status report(const backup::restore_summary& done) {
    warn("skipped, because they exist (use --as)", done.skipped);
    warn("some records were lost before the removal, and cannot be read", done.lost);
    warn("restored records are past their retention (to keep them, use --as and --no-retention)",
         done.expiring);
    warn("an earlier restore or undo has left these unfinished", done.unfinished);
    bar_.clear();
    const std::string text =
        fmt::format("{} {} in {}: {}\n", flags_.options.dry_run ? "Would restore" : "Restored",
                    count_of(done.records, "record"), count_of(done.streams.size(), "stream"),
                    some_names(done.streams));
    session_.tell(summary_json(done), done.streams.empty() ? "" : text);
    if (auto all = check_reserved(done); !all || !done.streams.empty()) return all;
    return error{errc::already_exists, "nothing was restored: all streams already exist"};
  }

  const undo_flags& flags_;
  backup_link link_{session_.options, [this](const std::string& line) { print(line); }};
  backup::restore_options options_ = flags_.options;
  std::uint64_t expected_bytes_ = 0;  // to write, and then to compare
  backup::pacer pace_{interrupted(), flags_.rate_bytes, [this](const backup::pacer& now) {
                        bar_.update({now.records, now.bytes, std::max(expected_bytes_, now.bytes)});
                      }};
};

unix_ms since_ms_of(const std::string& word) {
  constexpr std::size_t k_epoch_digits = 12;
  if (word != "0" && word.size() < k_epoch_digits &&
      word.find_first_not_of("0123456789") == std::string::npos)
    throw CLI::ValidationError("--since", fmt::format("'{}' needs a unit, as in 10m", word));
  if (const std::string wrong = check_typed_time(word, time_use::change); !wrong.empty())
    throw CLI::ValidationError("--since", wrong);
  if (const auto time = net::parse_time(http_time_of(word).value_or(""))) return *time;
  const auto now_ms = static_cast<std::uint64_t>(backup::wall_clock_ms());
  if (const auto age_ms = milliseconds_from_text(word))
    return static_cast<unix_ms>(now_ms - std::min(now_ms, *age_ms));
  throw CLI::ValidationError(
      "--since", fmt::format("'{}': expected a time such as 2026-12-24T18:00:00Z, or 10m", word));
}

}  // namespace

void add_undo_command(CLI::App& app, command_session& session) {
  const auto flags = std::make_shared<undo_flags>();
  CLI::App& command = *app.add_subcommand(
      "undo", "List recent deletions, trims and cuts of retention, or undo them");
  auto* stream = command.add_option("STREAM", flags->choice.name,
                                    "Restore this stream or topic as before its newest removal");
  auto* prefix = command.add_option("--prefix", flags->choice.name,
                                    "With --since or --position: restore all that start with this");
  prefix->excludes(stream);
  auto* since = command.add_option_function<std::string>(
      "--since", [flags](const std::string& word) { flags->choice.since_ms = since_ms_of(word); },
      "Only removals from this time on, or of this age, such as 10m");
  command.add_option("--position", flags->choice.position, "Undo the removal at this position")
      ->transform(whole_number(0))
      ->excludes(since);
  command.add_option_function<std::string>(
      "--as", [flags](const std::string& word) { flags->options.as = word; },
      "The new name, or the new prefix");
  command.add_flag("--with-later", flags->choice.with_later,
                   "Also copy the records that were appended after the removal");
  command.add_flag("--skip-existing", flags->options.skip_existing, "Skip names that are taken");
  command.add_flag("--no-retention", flags->options.no_retention,
                   "Drop the streams' retention, expiry and compaction");
  command.add_flag("--accept-gaps", flags->accept_gaps,
                   "Continue if compaction has changed a stream since the removal");
  auto* merge =
      command.add_flag("--merge", flags->merges,
                       "If the name is in use, put the old records before that stream's own");
  for (const char* const other :
       {"--as", "--with-later", "--skip-existing", "--no-retention", "--accept-gaps"})
    merge->excludes(other);
  command.add_flag("--force", flags->options.guards.force,
                   "Continue if the copy may not fit the disks, memory or retention");
  command.add_flag("--dry-run", flags->options.dry_run, "Only say what would be restored");
  command.add_flag("--yes,-y", session.options.yes, "Do not ask");
  add_rate_flag(command, flags->rate_bytes);
  add_output_option(command, session, "table");
  command.footer(
      "Removed records are kept for the cluster setting undo_ms. The same command resumes an\n"
      "interrupted undo. Its records are kept until it finishes, unless erasure is due.\n"
      "To give up, delete its streams; a merge cannot be given up.\n"
      "An undo needs 'admin', and 'read', 'append' and 'manage' on all streams.\n\n"
      "Examples:\n"
      "  cairn undo\n"
      "  cairn undo orders\n"
      "  cairn undo orders --merge\n"
      "  cairn undo orders --as old/orders\n"
      "  cairn undo --prefix users/ --since 10m\n");
  command.callback(session.callback([flags, stream, prefix, since, &session] {
    // No stream's name ends in a slash.
    flags->choice.is_prefix = stream->empty() || flags->choice.name.ends_with('/');
    if (!stream->empty() && flags->choice.is_prefix && since->empty() && !flags->choice.position) {
      throw CLI::ValidationError(fmt::format(
          "'{0}' is a folder: say which removals to undo, as in 'cairn undo --prefix {0} --since "
          "10m'",
          flags->choice.name));
    }
    const bool undoes =
        !stream->empty() || flags->choice.position || (!prefix->empty() && !since->empty());
    if (!undoes && (flags->options.as || session.options.yes || flags->merges))
      throw CLI::RequiredError("STREAM, --position, or --prefix with --since");
    return undoes ? undo_job(*flags, session).run() : list_removals(*flags, session);
  }));
}

}  // namespace cairn::cli
