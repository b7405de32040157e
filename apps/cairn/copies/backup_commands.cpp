// cairn backup and cairn restore. docs/reference/backup.md.
#include "apps/backup/locate.hpp"
#include "apps/backup/plan/history_plan.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/cairn/copies/backup_names.hpp"
#include "apps/cairn/copies/cluster_restore.hpp"
#include "apps/cairn/copies/restore_flags.hpp"
#include "apps/session/name_advice.hpp"
#include "apps/session/numbers.hpp"
#include "proto/breaks.hpp"
#include "storage/base/text.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <unistd.h>

namespace cairn::cli {
namespace {

constexpr std::string_view k_wider_consumers =
    "left out, because they select streams outside --prefix";

boost::json::object json_of_backup(const backup::manifest& m) {
  return {{"backup", m.number},        {"time", utc_text(m.taken_ms)},
          {"position", m.position},    {"streams", m.stream_count},
          {"records", m.record_count}, {"restore_bytes", total_bytes(m.parcels())},
          {"prefix", m.prefix}};
}

/// A position in a backup, as the clients of its cluster have seen it.
std::uint64_t shown_in(const v1::BreaksRow& breaks, std::uint64_t position) {
  return proto::jumps_of(breaks).shown(record_offset(position)).value();
}

/// One run of a command.
class backup_job final : command_report {
public:
  using action = status (backup_job::*)();

  backup_job(const backup_flags& flags, command_session& session)
      : command_report(session), flags_(flags) {}

  status run(action what) {
    auto opened = backup::open_target(flags_.target, interrupted());
    if (flags_.target == "-" && (what != &backup_job::take || ::isatty(STDOUT_FILENO) == 1))
      opened = error{errc::invalid_argument,
                     "'cairn backup -' writes a tar file to a pipe or file; to read it, unpack it "
                     "with 'tar -x -C DIRECTORY'"};
    if (!opened) return session_.usage(opened.error().detail);
    target_ = *std::move(opened);
    const auto name = full_target_name(flags_.target, what == &backup_job::take);
    if (name) target_name_ = *name;
    const status done = name ? (this->*what)() : name.error();
    status ended = end(done, link_);
    if (done.code() == errc::corruption &&
        (what == &backup_job::verify || what == &backup_job::prune))
      fmt::print(stderr,
                 "  Later backups may share the damage. If the cluster still runs: cairn backup {} "
                 "--full\n",
                 flags_.target);
    return ended;
  }

  status take() {
    if (auto connected = connect(); !connected) return connected;
    if (auto locked = target_->lock(); !locked) return locked;
    const auto made = backup::take_backup(cluster_, *target_, flags_.prefix, flags_.full, pace_);
    if (!made) return made.error();
    note(fmt::format("wrote backup {} to {}: {} in {}, before position {}; copied {} in {:.1f} s",
                     made->number, target_name_, count_of(made->record_count, "record"),
                     count_of(made->stream_count, "stream"), made->position,
                     bytes_text(pace_.bytes), bar_.elapsed_s()));
    note("saved", made->consumers);
    note("saved", made->kafka);
    warn(std::string(k_wider_consumers), made->partial);
    if (made->stream_count == 0)
      warn(fmt::format("no stream name starts with '{}'", flags_.prefix));
    warn_of_wide_prefix(session_, flags_.prefix);
    if (!made->warning.empty()) warn(made->warning);
    if (made->has_old_offsets)
      warn(
          "the offsets of groups may be older than their transactions; finish the upgrade, and "
          "take another backup");
    if (!made->has_cluster) warn_of_unsaved_kinds();
    warn_if_ahead(*made);
    if (flags_.target != "-") print_json(json_of_backup(*made));
    return {};
  }

  status list() {
    warn_of_inner_targets();
    static constexpr std::string_view k_row = "{:>6}  {:24}  {:>12}  {:>9}  {:>12}  {:>12}  {}\n";
    session_.print("", fmt::format(k_row, "BACKUP", "TIME", "POSITION", "STREAMS", "RECORDS",
                                   "RESTORE SIZE", "PREFIX"));
    boost::json::array all;
    status listed = for_backups(true, [&](std::uint64_t number) -> status {
      const auto m = backup::read_manifest(*target_, number);
      if (!m) return m.error();
      all.push_back(json_of_backup(*m));
      session_.print(
          "", fmt::format(k_row, number, utc_text(m->taken_ms), m->position, m->stream_count,
                          m->record_count, bytes_text(total_bytes(m->parcels())), m->prefix));
      return {};
    });
    print_json({{"backups", all}});
    return listed;
  }

  status verify() {
    warn_of_inner_targets();
    return for_backups(flags_.all, [this](std::uint64_t number) -> status {
      const auto plan = backup::plan_restore(*target_, {number}, "", pace_);
      if (!plan) return plan.error();
      expected_bytes_ = pace_.bytes + total_bytes(plan->source.records);
      const status read =
          read_planned(backup::runs_in(*target_), *plan, pace_, [](auto&) { return status(); });
      if (read) note(fmt::format("backup {} is complete and undamaged", number));
      if (read) note("it has", plan->consumers.names());
      if (read) note("it has", plan->topics_and_groups());
      if (read) print_json(json_of_backup(plan->source));
      warn_if_unsaved(*plan);
      for (const auto& [reason, names] : plan->caveats.doubtful)
        warn(std::string(reason), names);
      warn_if_ahead(plan->source);
      return read;
    });
  }

  status ask_to_prune() {
    if (session_.options.yes) return {};
    const auto numbers = backup::backup_numbers(*target_);
    if (!numbers) return numbers.error();
    const auto surplus = backup::surplus_of(*target_, *numbers, flags_.keep);
    if (!surplus) return surplus.error();
    if (surplus->empty()) return {};
    return session_.confirm(fmt::format("This removes {} of {} from {}.",
                                        count_of(surplus->size(), "old backup"), numbers->size(),
                                        flags_.target));
  }

  status prune() {
    if (auto any = for_backups(false, [](auto) { return status(); }); !any) return any;
    if (auto agreed = ask_to_prune(); !agreed) return agreed;
    if (auto locked = target_->lock(); !locked) return locked;
    const auto freed =
        backup::prune(*target_, flags_.keep, [this](auto& page) { return pace_.pass(page); });
    if (!freed) return freed.error();
    if (!freed->merging.empty())
      warn(fmt::format(
          "nothing was pruned, because the newest backup lacks '{0}', which was being merged. "
          "Run 'cairn undo {0} --merge', back up, and prune again",
          freed->merging));
    note(fmt::format("removed {} and freed {}", count_of(freed->backups, "old backup"),
                     bytes_text(freed->bytes)));
    print_json({{"removed", freed->backups}, {"freed_bytes", freed->bytes}});
    if (target_->keeps_versions()) warn(std::string(backup::k_versions_warning));
    return {};
  }

  status restore() {
    if (auto connected = connect(); !connected) return connected;
    auto plan = flags_.history ? plan_from_history() : plan_from_backup();
    if (!plan) return plan.error();
    if (auto valid = check_new_names(*plan, flags_, "--prefix"); !valid) return valid;
    if (flags_.locate) return locate(*plan, *flags_.locate);
    const backup::manifest source = plan->source;
    const v1::BreaksRow breaks = plan->breaks;
    const bool exact = is_exact(*plan);
    const std::optional<std::uint64_t> consumers_from = plan->caveats.consumers_from;
    warn_if_unsaved(*plan);
    backup::restore_options options = flags_;
    options.before_writing = [this](const backup::consumer_names& names) {
      if (!names.empty()) warn(repeats_text(names));
      return status();
    };
    cluster_restore around(link_, cluster_, flags_.history ? nullptr : target_.get(), flags_, *plan,
                           *this);
    around.take_part(options);
    options.guards.report = this;
    std::map<std::string, unix_ms> created_ms;
    for (const auto& [id, s] : plan->streams) {
      if (!flags_.prefix.empty()) created_ms[s.name] = s.created_ms;
    }
    const auto done = backup::restore(cluster_, *target_, *std::move(plan), options, pace_);
    if (!done) return done.error();
    const status reported = report(*done);
    report(done->consumers, consumers_from);
    around.advise_readers();
    if (done->streams.empty() || !flags_.prefix.empty())
      warn_if_deleted(source, breaks, created_ms);
    if (!exact) warn("the result may be incomplete; see the warnings above");
    return reported;
  }

private:
  /// True if the flags have selected this point ever since it could be restored. --time has not: a
  /// later backup can add records from just before the previous one was taken.
  [[nodiscard]] bool is_pinned(const backup::restore_plan& plan) const {
    if (flags_.history) return !flags_.catalog.empty();
    return flags_.point.backup || flags_.point.before_position || plan.source.number == 1;
  }

  status locate(const backup::restore_plan& plan, std::uint64_t position) {
    const auto found =
        backup::locate(cluster_, *target_, plan, flags_, shown_position(position), pace_,
                       {.names_point = is_pinned(plan), .accept_gaps = flags_.accept_gaps});
    if (!found) return found.error();
    if (found->is_own) note("that is a position of this cluster already");
    warn(
        "cannot confirm that these streams were restored from this point, because they cannot be "
        "compared in full. Check that the restore printed the same point",
        found->unconfirmed);
    if (found->was_ahead)
      warn(
          fmt::format("the reader was ahead of the backup's committed records; first revert what "
                      "it has applied from the old position {} on",
                      found->revert_from.value()));
    if (found->may_repeat)
      warn(
          "the reader may get some records again, because unseen ones lie between them, for "
          "example from writes during the restore");
    warn(
        "the reader will not see the deletion of these streams, so first discard what it has built "
        "from them. If an undo or a merge has brought one back, it gets all its records again",
        found->missed_deletions);
    warn(
        "a trim or an expiry may have removed records of these streams after that position, and "
        "the reader gets no event for that",
        found->missed_trims);
    warn(
        "these streams may have purged tombstones after that position, so the reader must discard "
        "their keys and read them again from their start",
        found->missed_tombstones);
    if (found->may_miss_more) warn("the reader may miss deletions that the target does not show");
    bar_.clear();
    session_.print("", fmt::format("{}\n", found->position.value()));
    const auto array_of = [](const backup::name_set& names) {
      return boost::json::array(names.begin(), names.end());
    };
    print_json({{"position", found->position.value()},
                {"was_ahead", found->was_ahead},
                {"may_repeat", found->may_repeat},
                {"missed_deletions", array_of(found->missed_deletions)},
                {"missed_trims", array_of(found->missed_trims)},
                {"missed_tombstones", array_of(found->missed_tombstones)},
                {"unconfirmed", !found->unconfirmed.empty() || found->may_miss_more},
                {"revert_from", found->was_ahead ? found->revert_from.value() : position}});
    return {};
  }

  /// After a recovery, the newer backups may be in a folder of the old target.
  status refuse_outer_target() const {
    if (flags_.point.backup || flags_.point.before_position || flags_.point.time_ms) return {};
    const auto inner = inner_targets_text(flags_.target);
    if (!inner || inner->empty()) return inner ? status() : inner.error();
    return error{errc::invalid_argument,
                 fmt::format("nothing was restored, because {}\n  Name the target that you mean. "
                             "If {} itself has the backup, add --backup NUMBER.",
                             *inner, flags_.target)};
  }

  void warn_of_inner_targets() {
    if (const auto inner = inner_targets_text(flags_.target); inner && !inner->empty())
      warn(*inner);
  }

  result<backup::restore_plan> plan_from_backup() {
    if (auto alone = refuse_outer_target(); !alone) return alone.error();
    auto plan = backup::plan_restore(*target_, flags_.point, flags_.prefix, pace_);
    if (!plan) return plan.error();
    if (auto sure = report_doubts(*plan); !sure) return sure.error();
    if (plan->streams.empty()) warn_if_deleted(plan->source, plan->breaks, {});
    if (plan->streams.empty())
      return error{
          errc::not_found,
          fmt::format("the backup has no streams{}{}; see 'cairn backup list {}'",
                      flags_.prefix.empty() ? "" : " that start with '" + flags_.prefix + "'",
                      flags_.point.time_ms ? " at " + utc_text(*flags_.point.time_ms) : "",
                      flags_.target)};
    const std::uint64_t position = shown_in(plan->breaks, plan->source.position);
    if (flags_.point.before_position > position)
      warn(fmt::format("position {} is inside an append or a deletion, which is left out whole",
                       *flags_.point.before_position));
    if (plan->caveats.has_inexact_cursors)
      warn("the backups do not show the cursors and committed offsets at exactly that point");
    note(fmt::format("using backup {}, before position {}", plan->source.number, position));
    note("that backup was taken at " + taken_text(plan->source));
    expected_bytes_ = pace_.bytes + 2 * total_bytes(plan->source.records);  // write, then compare
    return plan;
  }

  result<backup::restore_plan> plan_from_history() {
    auto made = backup::plan_from_history(
        *target_, {flags_.prefix, flags_.catalog, flags_.accept_gaps}, pace_);
    if (!made) return made.error();
    const backup::manifest& source = made->plan.source;
    const auto is_own = link_.keeps_history_in(target_name_, source.cluster_id);
    if (is_own && *is_own)
      return error{errc::invalid_argument,
                   target_name_ +
                       " is this cluster's own --history-target; nothing was restored. "
                       "Restore into a cluster with another target, or none"};
    if (!is_own) warn("cannot check the cluster's own --history-target: " + is_own.error().detail);
    note(fmt::format("using {} of cluster {}, before position {}", made->catalog, source.cluster_id,
                     shown_in(made->plan.breaks, source.position)));
    for (const std::string& why : made->passed_over)
      warn(why);
    warn("packs that are newer than the catalog are not restored", made->newer_packs);
    warn("packs are missing or damaged", made->lost_packs);
    if (!made->lost_packs.empty() && !flags_.accept_gaps)
      return error{errc::not_found,
                   "nothing was restored. If those packs have expired or cannot be put back, add "
                   "--accept-gaps"};
    if (auto sure = report_doubts(made->plan); !sure) return sure.error();
    if (made->plan.streams.empty())
      return error{errc::not_found, fmt::format("no stream name starts with '{}'", flags_.prefix)};
    warn(fmt::format(
        "{}, subscriptions, cursors and committed offsets are lost, and recent "
        "deletions may be undone",
        source.log_ms == 0 ? "all records" : "records newer than " + utc_text(source.log_ms)));
    if (made->has_blind_end)
      warn("this catalog does not show if the last transactions and atomic appends are whole");
    warn("these streams have no record in the bucket, and come back empty", made->empty);
    warn("the cluster had removed records of these streams, so older ones are left out too",
         made->shortened);
    warn("these compacted streams may lack keys whose latest record had not reached the bucket",
         made->compacted);
    warn("these closed streams lack their last records, and come back open", made->reopened);
    expected_bytes_ = 2 * source.live_bytes;
    return std::move(made->plan);
  }

  static bool is_exact(const backup::restore_plan& plan) {
    return plan.caveats.doubtful.empty() && !plan.caveats.may_lack_streams;
  }

  status report_doubts(const backup::restore_plan& plan) {
    for (const auto& [reason, names] : plan.caveats.doubtful)
      warn(std::string(reason), names);
    if (plan.caveats.may_lack_streams)
      warn(fmt::format(
          "streams that existed at that point may be missing: the backups up to number {} do not "
          "show every stream that was deleted after it",
          plan.source.number));
    if (!is_exact(plan) && plan.caveats.whole_before)
      warn(fmt::format("--before-position {} is the latest earlier point with known transactions",
                       shown_in(plan.breaks, *plan.caveats.whole_before)));
    if (!is_exact(plan) && !flags_.accept_gaps)
      return error{
          errc::not_found,
          flags_.locate
              ? "the target does not show that point exactly. Rebuild the reader from position 0, "
                "or add --accept-gaps"
              : fmt::format("nothing was restored, because the streams may have been different at "
                            "that point. Add --accept-gaps, or {}",
                            flags_.history ? "restore a backup" : "use --backup")};
    warn(
        "skipped streams whose restore was still running at that point, or their undo or merge (an "
        "earlier point may have them)",
        plan.caveats.unfinished);
    warn("skipped streams that were empty at that point, or did not exist yet",
         plan.caveats.maybe_empty);
    if (!flags_.prefix.empty() && !flags_.prefix.starts_with(plan.source.prefix))
      warn(fmt::format("the backup has only the streams that start with '{}'", plan.source.prefix));
    return {};
  }

  status report(const backup::restore_summary& done) {
    const std::string amount =
        count_of(done.records, "record") + " in " + count_of(done.streams.size(), "stream");
    if (session_.options.json) {
      fmt::print("{}", summary_json(done));
    } else if (flags_.dry_run) {
      note("would restore " + amount);
      for (const std::string& name : done.streams)
        fmt::print("{}\n", name);
    } else if (!done.streams.empty()) {
      note(fmt::format("restored and compared {} in {:.1f} s: {}", amount, bar_.elapsed_s(),
                       some_names(done.streams)));
    }
    note(flags_.dry_run ? "would restore" : "restored", done.kafka);
    if (!done.skipped.empty())
      note(fmt::format("skipped {}: {}", count_of(done.skipped.size(), "existing stream"),
                       some_names(done.skipped)));
    if (!done.defaults.empty())
      note(fmt::format("the restore {} the defaults for {}",
                       flags_.skip_existing ? "leaves out" : "includes",
                       some_names(done.defaults)));
    warn("skipped streams lack records that the backup has (restore them with --as)", done.lacking);
    warn(flags_.history
             ? "some records are lost, and readers must skip them"
             : "records were lost before this backup, and cannot be read (try an older backup)",
         done.lost);
    warn(
        "restored records are past their retention and expire now (to keep them, restore with --as "
        "and --no-retention, and check 'cairn settings')",
        done.expiring);
    if (auto all = check_reserved(done); !all) return all;
    if (done.streams.empty() && done.consumers.restored.empty() && !done.lacking.empty())
      return error{errc::already_exists, "nothing was restored: all streams already exist"};
    return {};
  }

  void report(const backup::consumer_summary& done, std::optional<std::uint64_t> older_backup) {
    note(flags_.dry_run ? "would restore" : "restored", done.restored);
    note(flags_.no_consumers ? "left out" : "because of --as, left out", done.unwanted);
    warn(std::string(k_wider_consumers), done.partial);
    warn("these already exist and are not changed, so restored records are new to them",
         done.existing);
    warn(
        "these cannot keep their place, and start at the beginning of the log (subscriptions "
        "are paused)",
        done.rewound);
    warn("webhooks are paused (set paused to false when no other cluster sends them)",
         done.webhooks);
    if (older_backup && !done.restored.empty())
      warn(fmt::format(
          "subscriptions and cursors on the log are as of backup {}; records that were finished "
          "after it are delivered again, and the appends of their acks are stored again. --backup "
          "is exact",
          *older_backup));
  }

  /// For a restore that may be meant to bring a deleted stream back.
  void warn_if_deleted(const backup::manifest& source, const v1::BreaksRow& breaks,
                       const std::map<std::string, unix_ms>& created_ms) {
    if (flags_.history || flags_.point.time_ms || flags_.point.before_position) return;
    const auto found = backup::last_deletion(*target_, source, flags_.prefix);
    if (!found) return warn(found.error().detail);
    const auto& last = *found;
    if (!last) return;
    // An undo or a merge brings a stream back with its time of creation.
    if (const auto now = created_ms.find(last->stream);
        now == created_ms.end() || now->second >= last->time_ms)
      warn(fmt::format(
          "'{}' was deleted at {}; to get it back, add --before-position {} or --time {}",
          last->stream, utc_text(last->time_ms), shown_in(breaks, last->position),
          utc_text(last->time_ms - 1)));
  }

  void warn_of_unsaved_kinds() {
    if (const auto kinds = link_.unsaved_kinds(); !kinds.empty())
      warn(fmt::format("the cluster has {}, but this backup has no rules, tokens or quotas: {}",
                       fmt::join(kinds, " and "),
                       flags_.prefix.empty() ? "upgrade all nodes, and take another"
                                             : "only one without --prefix saves them"));
  }

  void warn_if_unsaved(const backup::restore_plan& plan) {
    if (plan.caveats.unsaved_consumers > 0)
      warn(fmt::format(
          "an older release took this backup, and did not save the subscriptions and cursors on "
          "the log (there were {})",
          plan.caveats.unsaved_consumers));
  }

  void print_json(const boost::json::object& result) const {
    session_.print(boost::json::serialize(result) + '\n', "");
  }

  using command_report::note, command_report::warn;
  void warn(const std::string& line, const backup::consumer_names& names) {
    if (!names.empty()) warn(line + ": " + consumers_text(names));
  }

  void note(const std::string& line, const backup::consumer_names& names) {
    if (!names.empty()) note(line + " " + consumers_text(names));
  }

  void note(const std::string& line, const backup::kafka_names& names) {
    for (const auto& [some, what] :
         {std::pair(&names.topics, "Kafka topic"), {&names.groups, "Kafka group"}}) {
      if (!some->empty())
        note(fmt::format("{} {} ({})", line, count_of(some->size(), what), some_names(*some)));
    }
  }

  void warn_if_ahead(const backup::manifest& m) {
    if (m.is_ahead())
      warn(fmt::format(
          "a clock was wrong: the log's time was {} at {}. A restore may need --clamp-times",
          utc_text(m.log_ms), utc_text(m.taken_ms)));
  }

  /// Calls `look` for the newest backup, or for all. Continues after a damaged one.
  status for_backups(bool all, const std::function<status(std::uint64_t)>& look) {
    const auto numbers = backup::backup_numbers(*target_);
    if (!numbers) return numbers.error();
    if (numbers->empty())
      return error{errc::not_found, fmt::format("{} has no complete backup", flags_.target)};
    status last;
    for (const std::uint64_t number : std::span(*numbers).last(all ? numbers->size() : 1)) {
      const status good = look(number);
      if (interrupted()) return error{errc::unavailable, "interrupted"};
      if (good) continue;
      bar_.clear();
      if (!last) print_error(last.error().detail);
      last = error{good.code(), fmt::format("backup {}: {}", number, good.error().detail)};
    }
    return last;
  }

  status connect() {
    auto found = link_.connect();
    if (!found) return found.error();
    cluster_ = *std::move(found);
    return {};
  }

  const backup_flags& flags_;
  std::optional<std::uint64_t> expected_bytes_;
  backup::pacer pace_{interrupted(), flags_.rate_bytes, [this](const backup::pacer& now) {
                        bar_.update({now.records, now.bytes, expected_bytes_});
                      }};
  std::unique_ptr<backup::target> target_;
  std::string target_name_;
  backup_link link_{session_.options, [this](const std::string& line) { note(line); }};
  backup::cluster_access cluster_;
};

}  // namespace

void add_backup_commands(CLI::App& app, command_session& session) {
  const auto add = [&](CLI::App& parent, const char* name, const char* help,
                       backup_job::action what) {
    const auto flags = std::make_shared<backup_flags>();
    CLI::App* const command = parent.add_subcommand(name, help);
    command->add_option("TARGET", flags->target,
                        "Where the backups are: a directory, or s3://BUCKET/PATH (required)");
    add_output_option(*command, session, "text");
    command->callback(session.callback([flags, command, what, &session] {
      if (!command->get_subcommands().empty()) return status();
      if (flags->target.empty()) throw CLI::RequiredError("TARGET");
      // In 'cairn backup --json list', the flag belongs to a command that does not run.
      if (command->count("--output") + command->count("--json") == 0) session.options.json = false;
      return backup_job(*flags, session).run(what);
    }));
    return std::pair(command, flags);
  };
  const auto [take, taking] =
      add(app, "backup", "Take an incremental backup to a directory or to S3", &backup_job::take);
  take->require_subcommand(0, 1);
  take->add_option("--prefix", taking->prefix, "Only streams whose names start with this");
  take->add_flag("--full", taking->full, "Copy everything again, not only what is new");
  taking->rate_bytes = 100 * 1024 * 1024;
  add_rate_flag(*take, taking->rate_bytes);
  take->footer(
      "'cairn backup -' writes a tar file to standard output. S3 is set up as for the AWS CLI:\n"
      "with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL, with a\n"
      "profile (AWS_PROFILE), or with a web identity.\n\nExamples:\n"
      "  cairn backup ./backups\n  cairn backup verify s3://backups/cairn\n");
  CLI::App* const list =
      add(*take, "list", "List the backups in a target", &backup_job::list).first;
  list->footer("Example:\n  cairn backup list ./backups\n");
  const auto [verify, verifying] =
      add(*take, "verify", "Read the newest backup and verify its checksums", &backup_job::verify);
  verify->add_flag("--all", verifying->all, "Check all backups");
  const auto [prune, pruning] = add(*take, "prune", "Remove old backups", &backup_job::prune);
  prune->add_option("--keep", pruning->keep.newest, "Number of recent backups to keep")
      ->transform(whole_number(1))
      ->required();
  prune->add_option("--keep-days", pruning->keep.days, "Also keep the first backup of so many days")
      ->transform(whole_number(0));
  prune->footer("Example:\n  cairn backup prune ./backups --keep 7\n");
  prune->add_flag("--yes,-y", session.options.yes, "Do not ask before removing backups");
  const auto [restore, restoring] = add(
      app, "restore", "Add the streams and subscriptions of a backup to a new or running cluster",
      &backup_job::restore);
  add_restore_flags(*restore, *restoring);
  restore->footer(
      "The same command resumes an interrupted restore. Set --rate if the cluster is in "
      "use.\n\nExamples:\n"
      "  cairn restore /var/backups/cairn --replace\n"
      "  cairn restore /var/backups/cairn --locate 18204\n"
      "  cairn restore --history s3://history/cairn\n"
      "  cairn restore /var/backups/cairn --prefix orders/ --as old/ --time "
      "2026-12-24T18:00:00Z\n");
}

}  // namespace cairn::cli
