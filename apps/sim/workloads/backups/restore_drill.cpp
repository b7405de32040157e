#include "apps/sim/workloads/backups/restore_drill.hpp"

#include "apps/backup/plan/history_plan.hpp"
#include "apps/backup/saved_cluster.hpp"
#include "apps/sim/cluster/bucket_advice.hpp"
#include "apps/sim/cluster/direct_reads.hpp"
#include "apps/sim/cluster/lone_node.hpp"
#include "apps/sim/workloads/copies/finished_copy.hpp"

namespace cairn::sim {
namespace {

/// About as many as a restore sends.
constexpr std::uint64_t k_restore_commands = 10;

std::string flag_of(const backup::restore_point& point) {
  if (point.backup) return fmt::format(" --backup {}", *point.backup);
  if (point.time_ms) return fmt::format(" --time {}", *point.time_ms);
  return point.before_position ? fmt::format(" --before-position {}", *point.before_position) : "";
}

}  // namespace

std::string restore_drill::from_backups(backup::target& from,
                                        std::span<const backup::manifest> taken) {
  const backup::manifest& newest = taken.back();
  if (auto wrong = to_point(from, {}, newest.position, "newest"); !wrong.empty()) return wrong;
  if (auto wrong = restore_access(from); !wrong.empty()) return "restore --replace: " + wrong;
  const backup::manifest& any = taken[random_.below(taken.size())];
  if (newest.position == 0 || random_.one_in(6))
    return to_point(from, {.backup = any.number}, any.position, "by number");
  // The cleaner has taken least from the recent past, so a restore has the fewest excuses there.
  const std::uint64_t position =
      newest.position - random_.below(1 + random_.below(newest.position));
  const unix_ms time_ms = past_.time_at(position);
  // More may have been written in the backup's last millisecond.
  if (time_ms != 0 && time_ms < newest.log_ms && random_.coin())
    return to_point(from, {.time_ms = time_ms}, past_.position_at(time_ms), "by time");
  return to_point(from, {.before_position = position}, past_.start_of_write(position),
                  "by position");
}

std::string restore_drill::to_point(backup::target& from, const backup::restore_point& point,
                                    std::uint64_t position, std::string_view kind) {
  const auto plan = backup::plan_restore(from, point, "", pace_);
  const restore_claim claim{.position = position,
                            .asked = point.before_position,
                            .limits_cursors = point.time_ms || point.before_position};
  const std::string wrong = plan ? carry_out(from, *plan, claim, kind) : plan.error().detail;
  return wrong.empty() ? "" : fmt::format("restore{}: {}", flag_of(point), wrong);
}

std::string restore_drill::restore_access(backup::target& from) {
  const auto saved = backup::newest_cluster_rows(from);
  if (!saved) return saved.error().detail;
  if (saved->backup == 0) return "the backup lacks the rules and tokens";
  v1::ClusterRows rows = saved->rows;
  if (rows.rules().empty() && rows.tokens().empty()) return {};
  rows.clear_quotas();
  rows.clear_settings();
  lone_node fresh(random_.next(), past_.end_ms() + 1);
  const auto send = [&fresh](const v1::AccessCommand& c) {
    const std::string body = c.SerializeAsString();
    return fresh.write(item_of({.what = proto::op::access{body}}));
  };
  v1::AccessCommand c;
  c.mutable_restore()->set_mark("drill");
  *c.mutable_restore()->mutable_patch()->mutable_add() = rows.rules();
  *c.mutable_restore()->mutable_tokens() = rows.tokens();
  if (const append_outcome got = send(c); got.code != errc::none) return got.detail;
  // A repeated command must not bring back what was revoked since.
  if (!rows.tokens().empty()) {
    v1::AccessCommand revoke;
    revoke.set_revoke(rows.tokens().rbegin()->id());
    rows.mutable_tokens()->RemoveLast();
    if (send(revoke).code != errc::none || send(c).code != errc::none) return "cannot be repeated";
  }
  const auto now = backup::read_cluster({"new", [&fresh](const read_request& request) {
                                           return read_backup_page(fresh.store(), request);
                                         }});
  if (!now) return now.error().detail;
  counts_.add("restores", "of access");
  return now->rows().SerializeAsString() == rows.SerializeAsString() ? "" : "other rules or tokens";
}

std::string restore_drill::from_history(const testing::sim_bucket& bucket) {
  testing::sim_env clock;
  testing::sim_bucket faultless(clock);
  const auto from = faultless.open();
  for (const std::string& name : bucket.names())
    static_cast<void>(from->put(name, *bucket.find(name)));
  const auto made = backup::plan_from_history(*from, {}, pace_);
  // Without a catalog or one of its packs, the command refuses.
  if (made ? !made->lost_packs.empty() : made.code() == errc::not_found) return {};
  if (!made) return "restore --history: " + made.error().detail;
  restore_claim claim{.position = past_.start_of_write(made->plan.source.position),
                      .of_history = true,
                      .compacted = made->compacted};
  for (const auto& [id, s] : made->plan.streams) {
    if (made->has_blind_end) claim.doubtful.insert(s.name);
  }
  const std::string wrong = carry_out(*from, made->plan, claim, "of history");
  return wrong.empty() ? "" : fmt::format("restore --history of {}: {}", made->catalog, wrong);
}

std::string restore_drill::carry_out(backup::target& from, const backup::restore_plan& plan,
                                     restore_claim claim, std::string_view kind) {
  lone_node fresh(random_.next(), past_.end_ms() + 1);
  const auto some_command = [this] {
    return random_.one_in(4) ? 1 + random_.below(k_restore_commands) : k_never;
  };
  const std::uint64_t breaks_at = some_command();
  const std::uint64_t expires_at = some_command();
  std::uint64_t commands = 0;
  const backup::cluster_access cluster{
      "new", [&](const read_request& request) { return read_backup_page(fresh.store(), request); },
      [&](std::string_view page) {
        if (++commands == breaks_at) return status(error{errc::unavailable, "the link is lost"});
        status written = fresh.restore(page);
        if (commands == expires_at) fresh.expire_everything();
        return written;
      }};
  backup::restore_options options;
  options.no_retention = random_.coin();
  auto done = backup::restore(cluster, from, plan, options, pace_);
  if (!done && commands >= breaks_at) {
    counts_.add("restores", "resumed");
    done = backup::restore(cluster, from, plan, options, pace_);
  }
  const std::string mishaps = fmt::format("{}{}", commands >= breaks_at ? "when resumed, " : "",
                                          commands >= expires_at ? "while records expire, " : "");
  if (!done) return mishaps + done.error().detail;

  for (const auto& [id, s] : plan.streams)
    claim.ids[s.name] = id;
  for (const auto& [reason, names] : plan.caveats.doubtful)
    claim.doubtful.insert(names.begin(), names.end());
  claim.may_lack_streams = plan.caveats.may_lack_streams || !claim.doubtful.empty();
  claim.has_inexact_cursors = plan.caveats.has_inexact_cursors;
  claim.maybe_empty = plan.caveats.maybe_empty;
  claim.expiring = done->expiring;
  counts_.add("restores", claim.may_lack_streams || claim.has_inexact_cursors ? "in doubt" : kind);
  std::string wrong = check_restored(fresh.store(), claim, past_);
  if (wrong.empty()) wrong = back_up_and_expire(fresh);
  return wrong.empty() ? "" : mishaps + wrong;
}

}  // namespace cairn::sim
