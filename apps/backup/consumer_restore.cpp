#include "apps/backup/consumer_restore.hpp"

#include "apps/backup/missed_events.hpp"
#include "proto/breaks.hpp"
#include "storage/base/topic.hpp"

#include <fmt/ranges.h>

namespace cairn::backup {
namespace {

status send_consumer(const cluster_access& cluster, const v1::ConsumerCommand& c) {
  proto::backup_page page;
  proto::attach(page, c);
  return cluster.write(proto::encode_page(page));
}

bool has_name_with(const name_set& names, const std::string& prefix) {
  const std::string topic(topic_of_prefix(prefix));
  if (!topic.empty() && names.contains(topic)) return true;
  const auto first = names.lower_bound(prefix);
  return first != names.end() && prefix_selects(prefix, *first);
}

bool selects_any(const v1::SubscriptionSettings& settings, const name_set& names) {
  return settings.has_prefix() ? has_name_with(names, settings.prefix())
                               : names.contains(settings.stream());
}

/// The ranges of each subscription, with the cluster's stream ids and only the restored records.
std::map<std::uint64_t, std::vector<v1::RangeRow>> restored_ranges(const restore_plan& plan,
                                                                   const filled_cluster& filled) {
  std::map<std::uint64_t, std::vector<v1::RangeRow>> all;
  for (v1::RangeRow row : plan.consumers.ranges()) {
    const auto stream = plan.streams.find(row.stream_id());
    if (stream == plan.streams.end()) continue;
    const log_range& bounds = stream->second.bounds;
    if (row.next() < bounds.lowest.value()) {  // what had failed is gone
      row.set_next(bounds.lowest.value());
      row.clear_state();
      row.clear_rank();
      row.clear_attempt();
      row.clear_error();
    }
    row.set_end(std::min(row.end(), bounds.next.value()));
    row.set_stream_id(filled.id_of(row.stream_id()));
    row.clear_id();
    if (row.next() < row.end()) all[row.subscription()].push_back(std::move(row));
  }
  for (auto& [id, rows] : all) {
    std::ranges::sort(rows, {}, [](const auto& r) { return std::pair(r.stream_id(), r.next()); });
  }
  return all;
}

/// `c` has everything but the ranges.
status send_subscription(const cluster_access& cluster, v1::ConsumerCommand c,
                         std::span<const v1::RangeRow> rows) {
  v1::ConsumerCommand::Restore& part = *c.mutable_restore();
  part.set_first(true);
  for (auto next = rows.begin(); !part.has_total(); part.set_first(false)) {
    part.clear_ranges();
    for (; next != rows.end() && part.ranges_size() < proto::k_import_ranges_max; ++next)
      *part.add_ranges() = *next;
    if (next == rows.end()) part.set_total(rows.size());
    if (auto sent = send_consumer(cluster, c); !sent) return sent;
  }
  return {};
}

/// A client has created this name during the restore, which nodes allow if it selects no unfinished
/// stream. It stays as it is, like one that existed before.
void note_taken_name(name_set consumer_names::*kind, const std::string& name,
                     consumer_summary& summary) {
  (summary.restored.*kind).erase(name);
  (summary.rewound.*kind).erase(name);
  (summary.existing.*kind).insert(name);
}

status restore_subscriptions(const cluster_access& cluster, const restore_plan& plan,
                             const filled_cluster& filled, bool dry_run,
                             consumer_summary& summary) {
  auto ranges = restored_ranges(plan, filled);
  for (const auto& [name, saved] : plan.consumers.subscriptions) {
    const v1::SubscriptionSettings& settings = saved.settings();
    // Its position would pass over the records of those streams.
    const bool reads_others = selects_any(settings, filled.others);
    const bool rewinds = reads_others || !filled.positions.keeps_order() || saved.restoring() ||
                         plan.caveats.unplaced.subscriptions.contains(name);
    summary.restored.subscriptions.insert(name);
    if (rewinds) summary.rewound.subscriptions.insert(name);
    if (settings.has_webhook()) summary.webhooks.insert(name);
    if (dry_run) continue;
    v1::ConsumerCommand c = proto::command_for({name, saved.id()});
    v1::SubscriptionRow& row = *c.mutable_restore()->mutable_subscription() = saved;
    if (const std::uint64_t id = saved.quoted().stream_id(); id != 0) {
      if (!plan.streams.contains(id)) row.clear_last_error();
      row.mutable_quoted()->set_stream_id(plan.streams.contains(id) ? filled.id_of(id) : 0);
    }
    if (rewinds) {
      row.set_position(0);
      ranges.erase(saved.id());
      c.mutable_restore()->set_pause_reason(
          "paused by a restore, which could not keep its place; set paused to false to deliver "
          "all its records again");
    } else {
      row.set_position(filled.positions.translate(saved.position(), filled.end_position));
      for (const v1::PassedCopy& one : saved.passed()) {
        if (plan.streams.contains(one.stream_id()))
          (*c.mutable_restore()->add_passed() = one).set_stream_id(filled.id_of(one.stream_id()));
      }
    }
    row.clear_passed();
    status sent = send_subscription(cluster, std::move(c), ranges[saved.id()]);
    if (sent.code() == errc::already_exists) {
      note_taken_name(&consumer_names::subscriptions, name, summary);
      summary.webhooks.erase(name);
    } else if (!sent) {
      return sent;
    }
  }
  return {};
}

/// Empty: the cursor's reader misses nothing.
std::string warning_for(const v1::LogCursorRow& cursor, shown_position old,
                        const missed_events& missed) {
  const name_set deleted = missed_by(missed.deleted, cursor.position(), cursor.prefix());
  const name_set trimmed = missed_by(missed.trimmed, cursor.position(), cursor.prefix());
  const bool is_unknown = cursor.position() != 0 && cursor.position() < missed.unknown_below;
  std::vector<std::string> parts;
  if (!deleted.empty()) parts.push_back("the deletion of " + copying::some_names(deleted));
  if (!trimmed.empty()) parts.push_back("a trim of " + copying::some_names(trimmed));
  if (is_unknown) parts.emplace_back("deletions that the backups do not show");
  if (parts.empty()) return {};
  return fmt::format(
      "the reader of cursor '{}' on the log may miss {}, because a restore repeats no events. Keep "
      "that reader stopped. After the restore, repeat this command with --locate {} to see what it "
      "must discard. You need not move the cursor{}",
      cursor.name(), fmt::join(parts, " and "), old.value(),
      is_unknown ? ". If that is refused, rebuild the reader from position 0" : "");
}

}  // namespace

status find_cursors_to_locate(target& from, const restore_plan& plan,
                              const std::map<std::string, v1::LogCursorRow>& cursors,
                              copying::copy_report* report, pacer& pace,
                              consumer_summary& summary) {
  constexpr std::size_t k_warnings_max = 10;
  std::uint64_t lowest = plan.source.position;
  for (const auto& [name, cursor] : cursors) {
    if (cursor.position() != 0) lowest = std::min(lowest, cursor.position());
  }
  if (lowest == plan.source.position) return {};
  auto missed = find_missed_events(from, plan, lowest, 0, pace);
  if (!missed && pace.stop) return missed.error();
  if (!missed) {  // an older backup may be in cold storage, which must not prevent the restore
    if (report != nullptr)
      report->warn("cannot search the backups for missed events: " + missed.error().detail);
    missed = missed_events{.unknown_below = plan.source.position};
  }
  const log_jumps jumps = proto::jumps_of(plan.breaks);
  for (const auto& [name, cursor] : cursors) {
    const shown_position old = jumps.shown(record_offset(cursor.position()));
    const std::string warning = warning_for(cursor, old, *missed);
    if (warning.empty()) continue;
    summary.to_locate[name] = old;
    if (report != nullptr && summary.to_locate.size() <= k_warnings_max) report->warn(warning);
  }
  if (report != nullptr && summary.to_locate.size() > k_warnings_max)
    report->warn(
        fmt::format("{} cursors on the log may miss events, and only {} are shown. With "
                    "-o json, the result lists all",
                    summary.to_locate.size(), k_warnings_max));
  return {};
}

status choose_consumers(const cluster_access& cluster, const restore_options& options,
                        restore_plan& plan, consumer_summary& summary) {
  summary.partial = plan.consumers.limit_to(options.prefix);
  if (options.no_consumers || options.as.value_or(options.prefix) != options.prefix)
    summary.unwanted = std::exchange(plan.consumers, {}).names();
  if (plan.consumers.names().empty()) return {};
  v1::ConsumerCommand nothing;
  nothing.mutable_restore();
  if (auto able = options.dry_run ? status() : send_consumer(cluster, nothing); !able) {
    return error{able.code(),
                 fmt::format("{}\n  Nothing was restored. The backup has subscriptions or cursors "
                             "on the log, which need cluster version 4. To restore only the "
                             "streams, add --no-consumers.",
                             able.error().detail)};
  }
  const auto ignore = [](const proto::backup_page&) { return status(); };
  const auto there = list_all(cluster, options.prefix, proto::k_consumers_without_ranges, ignore);
  if (!there) return there.error();
  for (const auto& [name, row] : there->subscriptions) {
    const auto saved = plan.consumers.subscriptions.find(name);
    if (saved == plan.consumers.subscriptions.end() ||
        (row.restoring() && row.id() == saved->second.id()))
      continue;
    plan.consumers.subscriptions.erase(saved);
    summary.existing.subscriptions.insert(name);
  }
  for (const auto& [name, row] : there->cursors) {
    if (plan.consumers.cursors.erase(name) > 0) summary.existing.cursors.insert(name);
  }
  return {};
}

status restore_consumers(const cluster_access& cluster, const restore_plan& plan,
                         const filled_cluster& filled, bool dry_run, consumer_summary& summary) {
  for (const auto& [name, saved] : plan.consumers.cursors) {
    const bool rewinds = has_name_with(filled.others, saved.prefix()) ||
                         !filled.positions.keeps_order() ||
                         plan.caveats.unplaced.cursors.contains(name);
    summary.restored.cursors.insert(name);
    if (rewinds) summary.rewound.cursors.insert(name);
    if (dry_run) continue;
    v1::ConsumerCommand c = proto::command_for({name});
    c.mutable_cursor()->set_restores(true);
    c.mutable_cursor()->mutable_change()->set_prefix(saved.prefix());
    c.mutable_cursor()->mutable_change()->set_position(
        rewinds ? 0 : filled.positions.translate(saved.position(), filled.end_position));
    status sent = send_consumer(cluster, c);
    if (sent.code() == errc::already_exists) {
      note_taken_name(&consumer_names::cursors, name, summary);
    } else if (!sent) {
      return sent;
    }
  }
  return restore_subscriptions(cluster, plan, filled, dry_run, summary);
}

result<consumer_names> consumers_of(const cluster_access& cluster, const std::string& prefix,
                                    const name_set& streams, const name_set& unplaced) {
  const auto ignore = [](const proto::backup_page&) { return status(); };
  const auto there = list_all(cluster, prefix, proto::k_consumers_without_ranges, ignore);
  if (!there) return there.error();
  consumer_names found;
  for (const auto& [name, row] : there->subscriptions) {
    if (selects_any(row.settings(), unplaced)) found.subscriptions.insert(name);
  }
  for (const auto& [name, row] : there->cursors) {
    if (has_name_with(streams, row.prefix())) found.cursors.insert(name);
  }
  return found;
}

}  // namespace cairn::backup
