#include "apps/backup/locate.hpp"

#include "apps/backup/restore_source.hpp"
#include "apps/backup/saved_cluster.hpp"
#include "proto/breaks.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::backup {
namespace {

/// By stream id: the first offset that the reader has not seen.
using first_unseen = std::unordered_map<std::uint64_t, std::uint64_t>;

result<first_unseen> find_unseen(const run_source& from, const restore_plan& plan,
                                 std::uint64_t position, pacer& pace, name_set& deleted) {
  first_unseen unseen;
  for (const auto& [id, s] : plan.streams)
    unseen[id] = s.bounds.next.value();
  if (position >= plan.source.position) return unseen;
  const run_source with_events = [&](const restore_plan& whole, const page_handler& take) {
    return from(whole, [&](proto::backup_page& page) {
      for (const proto::saved_run& r : page.runs) {
        const bool is_between = r.position >= position && r.position < plan.source.position;
        if (const auto event = is_between ? event_of(r) : std::nullopt;
            event && !event->is<proto::op::trim>())
          deleted.emplace(event->stream);
      }
      return take(page);
    });
  };
  const status read = read_planned(with_events, plan, pace, [&](proto::saved_run& r) {
    std::uint64_t& first = unseen.at(r.stream);
    if (!r.is_gap() && r.position + r.count > position)
      first = std::min(first, r.offset + position - std::min(position, r.position));
    return status();
  });
  if (!read) return read.error();
  return unseen;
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

/// The streams up to this stored id are from a restore with --replace of another backup or point.
/// 0: none is known to be. A reader may use a prefix although all streams were restored.
std::uint64_t last_id_of_other_restore(const v1::SavedCluster& now, const restore_plan& plan,
                                       const restore_options& options) {
  const std::string& mark = now.restore_mark();
  if (mark.empty() || !now.breaks().mark().starts_with(mark)) return 0;
  const bool is_it =
      mark == restore_mark(plan.source, options).text || mark == restore_mark(plan.source, {}).text;
  return is_it ? 0 : now.breaks().last_id_before();
}

/// The streams of the cluster at one moment.
struct restored_streams {
  first_unseen unseen;            ///< all of a stream that is not from the backup
  std::set<std::uint64_t> begun;  ///< those that still have records that the reader has seen
  std::uint64_t end = 0;
};

result<restored_streams> match_streams(const cluster_access& cluster, const restore_plan& plan,
                                       const restore_options& options, const first_unseen& saved,
                                       std::uint64_t last_other_id) {
  std::unordered_map<std::string, const proto::saved_stream*> by_name;
  for (const auto& [id, s] : plan.streams)
    by_name[options.as.value_or(options.prefix) + s.name.substr(options.prefix.size())] = &s;
  restored_streams found;
  bool has_any = false;
  const status listed = cluster.list_streams("", [&](proto::backup_page& page) -> status {
    if (found.end == 0) found.end = page.begin;  // a stream that is not listed has no run before
    for (const proto::saved_stream& s : page.streams) {
      found.unseen[s.id] = 0;
      const auto named = by_name.find(s.name);
      if (named == by_name.end()) continue;
      if (!mark_of(s).empty())
        return error{errc::unavailable,
                     fmt::format("stream '{}' is still being restored; finish that first", s.name)};
      const unix_ms created_ms = named->second->created_ms;
      if (options.clamp_times ? s.created_ms > created_ms : s.created_ms != created_ms) continue;
      found.unseen[s.id] = saved.at(named->second->id);
      // With a newer backup, a reader of lost records would seem to have missed nothing.
      if (s.bounds.next.value() < found.unseen[s.id] ||
          (s.id <= last_other_id && named->second->bounds.next != record_offset{}))
        return error{errc::invalid_argument,
                     fmt::format("stream '{}' was not restored from this backup and point. Give "
                                 "--locate the target and flags of the restore, such as --backup",
                                 s.name)};
      if (s.bounds.lowest.value() < found.unseen[s.id]) found.begun.insert(s.id);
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

result<located> locate(const cluster_access& cluster, const run_source& from,
                       const restore_plan& plan, const restore_options& options,
                       shown_position position, pacer& pace, record_offset newest_end) {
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
  // Even a reader before the backup's end may have read the open records, after their commit.
  const auto seen_to = first_open_before(from, plan, std::min(*stored, end).value(), pace);
  if (!seen_to) return seen_to.error();
  located found{.was_ahead = *resume != position || *seen_to < stored->value()};
  found.revert_from = old_jumps.shown_limit(found.was_ahead ? record_offset(*seen_to) : end);
  found.follows_unknown_break =
      old_jumps.distance(end, *stored) >= lead_limit(old_jumps, end, newest_end) ||
      is_deep_in_gap(old_jumps, position);
  const auto saved = find_unseen(from, plan, *seen_to, pace, found.missed_deletions);
  if (!saved) return saved.error();
  std::erase_if(found.missed_deletions,
                [&](const std::string& name) { return !name.starts_with(options.prefix); });
  const auto now = read_cluster(cluster);
  if (!now) return now.error();
  auto streams =
      match_streams(cluster, plan, options, *saved, last_id_of_other_restore(*now, plan, options));
  if (!streams) return streams.error();
  const auto first = first_position_in(cluster, *streams, pace);
  if (!first) return first.error();
  const auto new_jumps = cluster.jumps();
  if (!new_jumps) return new_jumps.error();
  found.position = new_jumps->shown(record_offset(*first));
  found.may_repeat = !streams->begun.empty();
  return found;
}

}  // namespace cairn::backup
