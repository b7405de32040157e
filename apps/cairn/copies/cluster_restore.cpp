#include "apps/cairn/copies/cluster_restore.hpp"

#include "apps/cairn/copies/backup_names.hpp"
#include "proto/access.hpp"
#include "proto/breaks.hpp"
#include "proto/cluster_version.hpp"
#include "proto/topic_ids.hpp"
#include "storage/base/checksum.hpp"
#include "storage/base/jumps.hpp"
#include "storage/base/text.hpp"

#include <fmt/ranges.h>

namespace cairn::cli {
namespace {

std::string size_text(int count, const char* what) {
  return count_of(static_cast<std::uint64_t>(count), what);
}

/// A wrong one may be what has destroyed the old cluster's records.
bool is_only_printed(const v1::ClusterRows::Setting& setting) {
  return setting.name() == "retention_ms" || setting.name() == "retention_bytes";
}

error with_context(const error& why, std::string_view context) {
  return {why.code, fmt::format("{}: {}", context, why.detail)};
}

/// A backup has no borders, so this may name too many.
backup::name_set with_previous_ids(const backup::restore_plan& plan) {
  std::set<std::uint64_t> with_ranges;
  for (const v1::RangeRow& r : plan.consumers.ranges()) {
    if (r.stream_id() <= plan.breaks.last_id_before() &&
        proto::may_show_previous_id(plan.breaks, r.position()))
      with_ranges.insert(r.subscription());
  }
  backup::name_set names;
  for (const auto& [name, row] : plan.consumers.subscriptions) {
    const bool is_behind = row.position() < row.match_end();
    if (with_ranges.contains(row.id()) ||
        (is_behind && proto::may_show_previous_id(plan.breaks, row.position())))
      names.insert(name);
  }
  return names;
}

}  // namespace

cluster_restore::cluster_restore(backup_link& link, const backup::cluster_access& cluster,
                                 backup::target* from, const backup_flags& flags,
                                 const backup::restore_plan& plan, command_report& report)
    : link_(link),
      cluster_(cluster),
      from_(from),
      flags_(flags),
      replaces_(flags.replaces),
      report_(report),
      old_end_(plan.source.position) {
  step_.mutable_restore()->set_added(plan.breaks.added());
  step_.mutable_restore()->set_last_id(plan.cluster.last_stream_id);
  step_.mutable_restore()->set_keeps_ids(flags.keeps_ids);
  // A topic under another name is another topic, so its id comes from a cluster that never existed.
  const bool renames = flags.as && *flags.as != flags.prefix;
  *step_.mutable_topic_ids() = proto::topic_ids_after(
      plan.breaks, renames ? "copy in " + cluster.id : plan.source.cluster_id,
      plan.cluster.last_stream_id, cluster.id);
  if (!plan.breaks.jumps().empty()) old_end_ = std::max(old_end_, *plan.breaks.jumps().rbegin());
  if (const backup::name_set names = with_previous_ids(plan); !names.empty())
    keys_warning_ = proto::changed_keys_text(plan.breaks, some_names(names, std::ssize(names)));
}

void cluster_restore::take_part(backup::restore_options& options) {
  dry_run_ = options.dry_run;
  options.check_cluster = [this, skips = options.skip_existing](const auto& mark, bool resumes) {
    return check(mark, resumes, skips);
  };
  options.clears_cluster = [this] { return clears_; };
  options.has_reserved_ids = [this] {
    return clears_ || (replaces_ && found_.breaks().reserved_from() != 0);
  };
  options.before_writing = [this, earlier = options.before_writing](const auto& names) {
    if (status done = earlier ? earlier(names) : status(); !done) return done;
    if (!replaces_) return add_revocations();
    if (!keys_warning_.empty()) report_.warn(keys_warning_);
    const status broken = add_break();
    return broken ? add_access() : broken;
  };
  options.before_finishing = [this] { return replaces_ ? add_limits() : status(); };
}

status cluster_restore::check(const std::string& mark, bool resumes, bool skips_existing) {
  mark_ = mark;
  const auto now = backup::read_cluster(cluster_);
  if (!now) return now.error();
  found_ = *now;
  can_replace_ = now->version() >= proto::k_cluster_version_replace;
  if (replaces_ && !can_replace_) {
    report_.warn(
        fmt::format("--replace has no effect below cluster version {}; see 'cairn cluster version'",
                    proto::k_cluster_version_replace));
    replaces_ = false;
  }
  // An older node does not tell, and a cluster in use must keep its own rules.
  const bool is_new = now->has_rows() && !now->is_used();
  has_access_ = now->restore_mark() == mark;
  clears_ = replaces_ && !has_access_ && now->version() >= proto::k_cluster_version_proofs;
  if (!clears_) step_.clear_topic_ids();
  if (!replaces_ && has_access_ && resumes)
    return error{errc::invalid_argument, "this restore began with --replace; add it to resume"};
  if (!replaces_) return is_new ? load_rows() : status();

  if (status loaded = load_rows(); !loaded) return loaded;
  // It also finds the owners, which a repeated request would not.
  auto answer = send_access(true);
  if (!answer) return with_context(answer.error(), "nothing was restored");
  preview_ = *std::move(answer);
  // With --skip-existing, a restore that has finished would set its quotas once more.
  if (is_new || (has_access_ && (resumes || !skips_existing))) return {};
  return error{
      errc::already_exists,
      "nothing was restored: --replace needs a new cluster, but this one has had a record, "
      "a deletion or a restore. Start one with empty data directories. Without the flag, readers "
      "may skip records unnoticed, and a restore leaves out rules, tokens, quotas and cluster "
      "settings"};
}

status cluster_restore::load_rows() {
  auto found = from_ != nullptr ? backup::newest_cluster_rows(*from_) : backup::newest_rows{};
  if (found) {
    saved_ = *std::move(found);
  } else if (replaces_ || interrupted()) {
    return with_context(found.error(), "nothing was restored");
  } else {
    report_.warn("cannot add revocations: " + found.error().detail);
  }
  return {};
}

result<std::string> cluster_restore::send_access(bool dry_run) {
  v1::AccessRestore wanted;
  wanted.set_mark(mark_);
  *wanted.mutable_patch()->mutable_add() = saved_.rows.rules();
  *wanted.mutable_tokens() = saved_.rows.tokens();
  return link_.send("POST", fmt::format("/v1/restore/access?dry_run={}", dry_run),
                    wanted.SerializeAsString(), "application/octet-stream");
}

void cluster_restore::warn_of_replacement() const {
  if (saved_.backup == 0)
    return report_.warn(fmt::format(
        "{} has no rules, tokens, quotas or settings. Set them again, and repeat all revocations",
        from_ == nullptr ? "a history" : "a backup with a prefix, or of a release before 0.17.0,"));
  for (const v1::ClusterRows::Setting& setting : saved_.rows.settings()) {
    if (is_only_printed(setting))
      report_.warn(
          fmt::format("this cluster's own {0} applies, because the old one's may have caused the "
                      "loss. To use that, run 'cairn settings set {0} {1}'",
                      setting.name(), setting.value()));
  }
  if (saved_.rows.rules().empty() && saved_.rows.tokens().empty()) return;
  const auto answer = net::answer_object(preview_);
  backup::name_set owners;
  for (const boost::json::value& one : net::array_of(answer, "owners")) {
    if (one.is_string()) owners.emplace(one.get_string());
  }
  if (!owners.empty())
    report_.warn(
        "the backup is not signed, so check these owners, whom it adds or gives a token: " +
        some_names(owners, std::ssize(owners)));
  if (const auto* const uses = answer.if_contains("uses_rules"); uses == nullptr || *uses != true)
    report_.warn(
        "this cluster runs without --auth-policy, and lets everyone in. The backup's rules and "
        "tokens apply once it has one: then check 'cairn auth list' and 'cairn tokens list'");
  report_.warn(
      fmt::format("rules and tokens are those of backup {}: repeat the revocations since {}",
                  saved_.backup, utc_text(saved_.taken_ms)));
}

// The node checks again when it applies the break, so a record that arrives meanwhile is safe.
status cluster_restore::announce_removals() const {
  backup::name_set names;
  status listed = cluster_.list_streams("", [&names](const proto::backup_page& page) {
    for (const proto::saved_stream& s : page.streams) {
      if (proto::is_removed_by_replace(s.name) && s.bounds.next == record_offset{})
        names.insert(s.name);
    }
    return status();
  });
  if (listed && !names.empty())
    report_.warn(
        fmt::format("this restore {} {} that never had a record: {}. Restart the Kafka clients "
                    "that have used them",
                    dry_run_ ? "would remove" : "removes", count_of(names.size(), "empty stream"),
                    some_names(names)));
  return listed;
}

// It comes before the access, whose mark then shows a resumed restore that the jump is complete.
status cluster_restore::add_break() {
  // With the cluster's id, so that two restores of one backup get other ids and positions.
  step_.set_mark(mark_ + ' ' + cluster_.id);
  const v1::BreaksRow& last = found_.breaks();
  const bool has_begun = last.mark() == step_.mark();
  const bool is_same = has_begun && (last.last_id_before() == 0) == flags_.keeps_ids;
  breaks_ = found_.version() >= proto::k_cluster_version_breaks && (has_begun || !has_access_);
  if (breaks_ && has_access_ && !is_same)
    return error{errc::invalid_argument,
                 fmt::format("this restore began {} --keep-ids; resume it in the same way",
                             flags_.keeps_ids ? "without" : "with")};
  if (!breaks_ || has_access_) return {};
  if (status told = clears_ ? announce_removals() : status(); !told || dry_run_) return told;

  if (saved_.backup != 0) {  // the point may be an earlier one
    const auto newest = backup::read_manifest(*from_, saved_.backup);
    if (!newest) return newest.error();
    old_end_ = std::max(old_end_, newest->position);
  }
  const std::uint64_t target = jump_target(old_end_, checksum64(as_byte_span(step_.mark())));
  std::uint64_t end = found_.next_position();
  const bool lacks_ids = clears_ && last.reserved_from() == 0;  // it began before an upgrade
  if (is_same && !lacks_ids && !last.jumps().empty() && *last.jumps().rbegin() >= target) return {};
  do {
    step_.set_positions(end < target ? jump_step(end, target) : k_jump_step_min);
    const auto sent = link_.send("POST", "/v1/restore/break", step_.SerializeAsString(),
                                 "application/octet-stream");
    if (!sent) return with_context(sent.error(), "no record was restored");
    end += step_.positions();
  } while (end < target);
  return {};
}

void cluster_restore::advise_readers() const {
  if (flags_.as && *flags_.as != flags_.prefix) return;  // nobody has a place in a copy
  if (breaks_) {
    return report_.note(
        "positions of the old cluster are refused. For each reader that has saved one, add "
        "--locate POSITION to this command: it prints where to continue");
  }
  const std::string remedy =
      found_.version() < proto::k_cluster_version_breaks
          ? fmt::format("From cluster version {}, --replace refuses such places instead",
                        proto::k_cluster_version_breaks)
          : "A restore with --replace into a new cluster refuses such places instead";
  report_.warn("readers with saved offsets or positions may skip records; reset them. " + remedy);
}

status cluster_restore::add_access() {
  warn_of_replacement();
  if (has_access_) return {};
  if (const auto sent = dry_run_ ? preview_ : send_access(false); !sent)
    return with_context(sent.error(), "cannot add the rules and tokens");
  if (saved_.rows.rules_size() + saved_.rows.tokens_size() > 0)
    report_.note(fmt::format("{} {} and {}", dry_run_ ? "would restore" : "restored",
                             size_text(saved_.rows.rules_size(), "rule"),
                             size_text(saved_.rows.tokens_size(), "token")));
  return {};
}

status cluster_restore::add_revocations() {
  boost::json::array revocations;
  for (const std::string& rule : saved_.rows.rules()) {
    if (proto::is_revocation(rule)) revocations.emplace_back(rule);
  }
  const int count = static_cast<int>(revocations.size());
  std::vector<std::string> left_out;
  for (const auto& [size, what] : {std::pair(saved_.rows.rules_size() - count, "rule"),
                                   {saved_.rows.tokens_size(), "token"},
                                   {saved_.rows.quotas_size(), "quota"},
                                   {saved_.rows.settings_size(), "cluster setting"}}) {
    if (size > 0) left_out.push_back(size_text(size, what));
  }
  if (!left_out.empty())
    report_.warn(fmt::format(
        "this restore leaves out {}{}", fmt::join(left_out, ", "),
        can_replace_ ? ". To get them, restore with --replace into a new cluster" : ""));
  if (count == 0) return {};
  const auto status_of = [](const auto& answer) { return answer ? status() : answer.error(); };
  const status sent = dry_run_ ? status_of(link_.api().rules())
                               : status_of(link_.api().change_rules({{"add", revocations}}));
  const std::string amount = size_text(count, "revocation");
  // Released scripts restore without being owners, and into clusters without a policy.
  const int refusal = sent ? 0 : link_.refusal();
  if (refusal == 400 || refusal == 403 || refusal == 409 || refusal == 501) {
    report_.warn(fmt::format("this restore leaves out {}, so revoked JWTs may work here: {}",
                             amount, sent.error().detail));
    return {};
  }
  if (!sent) return with_context(sent.error(), "cannot add the revocations");
  report_.note(fmt::format("{} {}", dry_run_ ? "would restore" : "restored", amount));
  return {};
}

status cluster_restore::add_limits() {
  const cluster_api api = link_.api();
  const std::string_view verb = dry_run_ ? "would restore" : "restored";
  for (const v1::Quota& quota : saved_.rows.quotas()) {
    const auto sent = dry_run_ ? std::string() : api.set_quota(quota.prefix(), quota.bytes_max());
    if (!sent)
      return with_context(sent.error(),
                          fmt::format("cannot set the quota of '{}'", clean_text(quota.prefix())));
  }
  if (!saved_.rows.quotas().empty())
    report_.note(fmt::format("{} {}", verb, size_text(saved_.rows.quotas_size(), "quota")));
  for (const v1::ClusterRows::Setting& setting : saved_.rows.settings()) {
    if (is_only_printed(setting)) continue;
    const std::string text = fmt::format("{} {}", clean_text(setting.name()), setting.value());
    const auto sent = dry_run_ ? std::string() : api.set_setting(setting.name(), setting.value());
    if (!sent) return with_context(sent.error(), "cannot restore the setting " + text);
    report_.note(fmt::format("{} the setting {}", verb, text));
  }
  return {};
}

}  // namespace cairn::cli
