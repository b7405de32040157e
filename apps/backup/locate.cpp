#include "apps/backup/locate.hpp"

#include "apps/backup/missed_events.hpp"
#include "apps/backup/restore_source.hpp"
#include "apps/backup/saved_cluster.hpp"
#include "apps/backup/seen_records.hpp"
#include "proto/breaks.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::backup {
namespace {

/// By stream id: the first offset that the reader has not seen.
using first_unseen = std::unordered_map<std::uint64_t, std::uint64_t>;

/// What the plan's records show about a reader.
struct reader_place {
  first_unseen unseen;
  unix_ms seen_ms = 0;    ///< of the newest record that it has seen
  name_set behind_purge;  ///< it may not have come as far as their last purged tombstone
};

result<reader_place> find_place(const run_source& from, const restore_plan& plan,
                                std::uint64_t position, pacer& pace) {
  reader_place found;
  for (const auto& [id, s] : plan.streams)
    found.unseen[id] = s.bounds.next.value();
  if (position >= plan.source.position) return found;
  auto purged = plan.purged_offset;
  const status read = read_planned(from, plan, pace, [&](proto::saved_run& r) {
    if (r.is_gap()) return status();
    const std::uint64_t seen = std::min(r.count, position - std::min(position, r.position));
    std::uint64_t& first = found.unseen.at(r.stream);
    if (seen < r.count) first = std::min(first, r.offset + seen);
    if (seen == 0) return status();
    found.seen_ms = std::max(found.seen_ms, r.time_ms);
    if (const auto end = purged.find(r.stream);
        end != purged.end() && r.offset + seen >= end->second)
      purged.erase(end);
    return status();
  });
  if (!read) return read.error();
  for (const auto& [id, offset] : purged) {
    if (offset != 0 && position != 0 && plan.streams.contains(id))
      found.behind_purge.insert(plan.streams.at(id).name);
  }
  return found;
}

/// The restore has aborted the open records, but the lost cluster may have committed them.
result<std::uint64_t> first_open_before(const run_source& from, const restore_plan& plan,
                                        std::uint64_t position, pacer& pace) {
  if (plan.open.size() == 0) return position;
  const status read = from(plan, [&](proto::backup_page& page) {
    for (const proto::saved_run& r : page.runs) {
      if (!r.is_gap() && plan.open.first_in(r)) position = std::min(position, r.position);
    }
    return pace.pass(page);
  });
  if (!read) return read.error();
  return position;
}

/// A cluster that a known jump has replaced cannot have come this far without a jump of its own.
bool is_deep_in_gap(const log_jumps& jumps, shown_position position) {
  return std::ranges::any_of(jumps.all, [at = position.value()](const log_jumps::jump& one) {
    return one.has_in_gap(at) && at >= one.begin.value() + k_break_distance_min;
  });
}

/// A position this far beyond the backup's `end` is taken for another cluster's. The limit is lower
/// after a break: a second recovery or restore of the same past differs only by the random part of
/// its jump, so its readers would seem to be merely ahead, and would skip this cluster's records.
std::uint64_t lead_limit(const log_jumps& jumps, record_offset end, record_offset newest_end) {
  constexpr std::uint64_t k_lead_min = std::uint64_t{1} << 24U;
  if (jumps.all.empty()) return k_break_distance_min;
  const std::uint64_t used = jumps.distance(jumps.all.back().end, std::max(end, newest_end));
  return std::min(k_break_distance_min, jumps.distance(end, newest_end) + k_lead_min + used);
}

/// 0 if it is unknown, which only makes lead_limit() stricter. The newest backup may be damaged.
record_offset newest_end(target& from, const restore_plan& plan) {
  if (plan.read_records) return {};
  const auto numbers = backup_numbers(from);
  if (!numbers || numbers->empty()) return {};
  const auto newest = read_manifest(from, numbers->back());
  return record_offset(newest ? newest->position : 0);
}

error after_unknown_break(shown_position revert_from) {
  return {errc::invalid_argument,
          fmt::format("that position seems to follow a recovery or restore that this backup does "
                      "not know, so the reader may have missed records. Rebuild the reader from "
                      "position 0. If it has read everything before position {0} from the cluster "
                      "that took this backup, revert its later records, and use --locate {0}",
                      revert_from.value())};
}

/// Notes in `found` what the reader misses from the stored `position` on.
status add_missed(target& from, const restore_plan& plan, const restore_options& options,
                  std::uint64_t position, unix_ms seen_ms, pacer& pace, located& found) {
  const auto missed = find_missed_events(from, plan, position, seen_ms, pace);
  if (!missed) return missed.error();
  found.missed_deletions = missed_by(missed->deleted, position, options.prefix);
  found.missed_trims = missed_by(missed->trimmed, position, options.prefix);
  found.may_miss_more = position < missed->unknown_below;
  return {};
}

/// Refuses what is neither proven nor accepted. `is_noted`: the cluster knows the restored point.
status check_proven(const located& found, const name_set& strays, bool is_noted,
                    const restore_options& options, const locate_consent& consent) {
  const name_set& changed = found.unconfirmed.empty() ? strays : found.unconfirmed;
  if (!changed.empty() && !is_noted && !consent.names_point)
    return error{errc::invalid_argument,
                 fmt::format("cannot confirm that this point was restored, because stream '{}' "
                             "cannot be compared in full. {}",
                             *changed.begin(), k_locate_advice)};
  if (consent.accept_gaps) return {};
  if (!found.unconfirmed.empty() && options.skip_existing)
    return error{errc::invalid_argument,
                 fmt::format("cannot confirm that the restore did not skip stream '{}'. If it "
                             "skipped no stream that the reader has read, add --accept-gaps. "
                             "Otherwise, rebuild the reader from position 0",
                             *found.unconfirmed.begin())};
  if (!found.may_miss_more) return {};
  return error{errc::invalid_argument,
               "the target may not show all deletions after that position, so the reader could "
               "keep the records of deleted streams. Rebuild the reader from position 0, or add "
               "--accept-gaps if that does not matter"};
}

/// True if the cluster has noted that --replace restored this plan. A reader may use a prefix
/// although all streams were restored.
bool was_replaced_from(const v1::SavedCluster& now, const restore_plan& plan,
                       const restore_options& options) {
  const bool keeps_names = options.as.value_or(options.prefix) == options.prefix;
  return now.restore_mark() == restore_mark(plan.source, options).text ||
         (keeps_names && now.restore_mark() == restore_mark(plan.source, {}).text);
}

/// The streams up to this stored id are from the restore with --replace. 0: none is known to be.
std::uint64_t last_replaced_id(const v1::SavedCluster& now) {
  const std::string& mark = now.restore_mark();
  return !mark.empty() && now.breaks().mark().starts_with(mark) ? now.breaks().last_id_before() : 0;
}

bool is_own_position(const v1::SavedCluster& now, const log_jumps& jumps, shown_position position) {
  return jumps.has_restore() && jumps.all[0].end.value() <= position.value() &&
         position.value() <= now.next_position() && jumps.stored(position);
}

/// The streams of the cluster at one moment.
struct restored_streams {
  first_unseen unseen;            ///< all of a stream that is not from the backup
  std::set<std::uint64_t> begun;  ///< those that still have records that the reader has seen
  seen_streams seen;
  name_set strays;  ///< not in the backup, but older than it: their deletion may be lost
  std::uint64_t end = 0;
};

/// The streams up to the stored id `last_other_id` are known to be from another plan.
result<restored_streams> match_streams(const cluster_access& cluster, const restore_plan& plan,
                                       const restore_options& options, const first_unseen& saved,
                                       std::uint64_t last_other_id) {
  const std::string prefix = options.as.value_or(options.prefix);
  restored_streams found;
  std::unordered_map<std::string, const proto::saved_stream*> by_name;
  for (const auto& [id, s] : plan.streams) {
    const std::string name = prefix + s.name.substr(options.prefix.size());
    by_name[name] = &s;
    if (saved.at(id) != 0) found.seen[id] = {saved.at(id), name};
  }
  const auto is_in_scope = [&](const std::string& name) {
    return name.starts_with(prefix) &&
           (options.prefix + name.substr(prefix.size())).starts_with(plan.source.prefix);
  };
  bool has_any = false;
  const status listed = cluster.list_streams("", [&](proto::backup_page& page) -> status {
    if (found.end == 0) found.end = page.begin;  // a stream that is not listed has no run before
    for (const proto::saved_stream& s : page.streams) {
      found.unseen[s.id] = 0;
      const proto::saved_stream* const planned =
          by_name.contains(s.name) ? by_name[s.name] : nullptr;
      if (planned != nullptr && !mark_of(s).empty())
        return error{errc::unavailable,
                     fmt::format("stream '{}' is still being restored; finish that first", s.name)};
      if (planned == nullptr || s.created_ms > planned->created_ms ||
          (s.created_ms < planned->created_ms && !options.clamp_times)) {
        if (is_in_scope(s.name) && s.created_ms <= plan.source.taken_ms &&
            s.bounds.next != record_offset{})
          found.strays.insert(s.name);
        continue;
      }
      const std::uint64_t unseen = found.unseen[s.id] = saved.at(planned->id);
      // With a newer backup, a reader of lost records would seem to have missed nothing.
      if (s.bounds.next.value() < unseen ||
          (s.id <= last_other_id && planned->bounds.next != record_offset{}))
        return not_restored_from_plan(s.name);
      if (unseen != 0)
        found.seen[planned->id] = {unseen, s.name, s.id, s.bounds.lowest.value(),
                                   s.settings.compact != 0 || planned->settings.compact != 0};
      if (s.bounds.lowest.value() < unseen) found.begun.insert(s.id);
      has_any = true;
    }
    return {};
  });
  if (!listed) return listed.error();
  if (has_any) return found;
  return error{errc::not_found,
               "this cluster has no stream of that backup. Restore it first, and then use the same "
               "flags with --locate"};
}

/// Leaves those streams in `begun` that have seen records after the result.
result<std::uint64_t> first_position_in(const cluster_access& cluster, restored_streams& streams,
                                        pacer& pace) {
  std::optional<std::uint64_t> first;
  const status read =
      cluster.read_runs("", 0, streams.end, [&](proto::backup_page& page) -> status {
        for (const proto::saved_run& r : page.runs) {
          const auto unseen = streams.unseen.find(r.stream);
          const bool has_news =
              unseen != streams.unseen.end() && !r.is_gap() && r.offset + r.count > unseen->second;
          const bool ends_seen = r.count != 0 && unseen != streams.unseen.end() &&
                                 r.offset + r.count >= unseen->second;
          if (ends_seen && (!first || r.is_gap())) streams.begun.erase(r.stream);
          if (r.count != 0 && !has_news) continue;
          const std::uint64_t seen =
              r.count == 0 ? 0 : std::max(unseen->second, r.offset) - r.offset;
          first = std::min(first.value_or(UINT64_MAX), r.position + seen);
        }
        return first ? error{errc::would_block, "found"} : pace.pass(page);
      });
  if (!first && !read) return read.error();
  return first.value_or(streams.end);
}

}  // namespace

result<located> locate(const cluster_access& cluster, target& from, const restore_plan& plan,
                       const restore_options& options, shown_position position, pacer& pace,
                       const locate_consent& consent) {
  const auto now = read_cluster(cluster);
  if (!now) return now.error();
  const log_jumps new_jumps = proto::jumps_of(now->breaks());
  if (is_own_position(*now, new_jumps, position))
    return located{.position = position, .is_own = true};
  const log_jumps old_jumps = proto::jumps_of(plan.breaks);
  const auto resume = old_jumps.resume_position(position);
  const auto stored = resume ? old_jumps.stored(*resume) : std::nullopt;
  if (!stored)
    return error{errc::invalid_argument,
                 fmt::format("position {} is from before an earlier restore, or from another "
                             "cluster, so this backup cannot place it. Let the reader start again "
                             "at position 0",
                             position.value())};
  const record_offset end(plan.source.position);
  const run_source runs = runs_in(from);
  // Even a reader before the backup's end may have read the open records, after their commit.
  const auto seen_to = first_open_before(runs, plan, std::min(*stored, end).value(), pace);
  if (!seen_to) return seen_to.error();
  located found{.was_ahead = *resume != position || *seen_to < stored->value()};
  found.revert_from = old_jumps.shown_limit(found.was_ahead ? record_offset(*seen_to) : end);
  if (old_jumps.distance(end, *stored) >= lead_limit(old_jumps, end, newest_end(from, plan)) ||
      is_deep_in_gap(old_jumps, position))
    return after_unknown_break(found.revert_from);
  const auto place = find_place(runs, plan, *seen_to, pace);
  if (!place) return place.error();
  found.missed_tombstones = place->behind_purge;
  if (auto added = add_missed(from, plan, options, *seen_to, place->seen_ms, pace, found); !added)
    return added.error();
  const bool is_known = was_replaced_from(*now, plan, options);
  auto streams =
      match_streams(cluster, plan, options, place->unseen, is_known ? 0 : last_replaced_id(*now));
  if (!streams) return streams.error();
  const auto first = first_position_in(cluster, *streams, pace);
  if (!first) return first.error();
  found.position = new_jumps.shown(record_offset(*first));
  found.may_repeat = !streams->begun.empty();
  if (is_known && !consent.accept_gaps) streams->strays.clear();
  // The cluster has noted the point, but not which streams and records came back.
  if (!is_known || consent.accept_gaps || options.skip_existing) {
    auto unknown = compare_seen(cluster, runs, plan, options, streams->seen, streams->end, pace);
    if (!unknown) return unknown.error();
    found.unconfirmed = *std::move(unknown);
  }
  if (auto proven = check_proven(found, streams->strays, is_known, options, consent); !proven)
    return proven.error();
  found.unconfirmed.merge(streams->strays);
  return found;
}

}  // namespace cairn::backup
