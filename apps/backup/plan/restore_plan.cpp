// Chooses the backups for a point, and reads the records of a plan. plan/ finds the streams of a
// point between two backups.
#include "apps/backup/plan/evidence.hpp"
#include "apps/backup/plan/rewind.hpp"
#include "proto/breaks.hpp"
#include "proto/cairn/v1/cluster_backup.pb.h"
#include "proto/record_codec.hpp"
#include "storage/base/text.hpp"
#include "storage/base/topic.hpp"

#include <fmt/format.h>

namespace cairn::backup {
namespace {

/// Larger runs are split, so that each fits a restore command.
constexpr std::size_t k_run_bytes_max = proto::k_restore_bytes_max - 1024;

constexpr std::string_view k_split_append =
    "that position may be inside an atomic append (--time never is)";
constexpr std::string_view k_stray =
    "these partitions lack the rest of their topic (to get a deleted topic, use the position at "
    "which its first partition was deleted)";

bool ends_after(const manifest& backup, const restore_point& point) {
  return backup.position > point.before_position.value_or(UINT64_MAX) ||
         backup.log_ms > point.time_ms.value_or(INT64_MAX);
}

/// Translates the user's position. A recovered cluster needs a target of its own, so each backup
/// ends after all jumps, and both numbers choose the same backups.
result<record_offset> stored_point(const restore_plan& plan, shown_position position) {
  const log_jumps jumps = proto::jumps_of(plan.breaks);
  if (const auto stored = jumps.stored(position)) return *stored;
  const auto resume = jumps.resume_position(position);
  // Other jumps have moved no record, so a position inside means their start.
  const auto may_have_moved = [position](const log_jumps::jump& one) {
    return one.from_stable && position > one.stable && position.value() < one.end.value();
  };
  if (!resume || std::ranges::none_of(jumps.all, may_have_moved))
    return record_offset(position.value());
  return error{errc::rolled_back,
               fmt::format("position {} is from before a recovery, which has changed the positions "
                           "after {}. Use a position of the recovered cluster, or --time",
                           position.value(), resume->value())};
}

status plan_between(target& from, const manifest& earlier, const manifest& later,
                    restore_point point, restore_plan& plan, pacer& pace) {
  const auto is_earlier = [&] {
    return later.number == 0 || (earlier.number != 0 && point.before_position == earlier.position);
  };
  if (auto loaded = is_earlier() ? status() : load_streams(from, later, plan); !loaded)
    return loaded;
  result<append_start> start = append_start{};
  if (point.before_position && !is_earlier()) {
    const auto stored = stored_point(plan, shown_position(*point.before_position));
    if (!stored) return stored.error();
    start = find_append_start(from, plan, stored->value());
    if (!start) return start.error();
    point.before_position = std::max(start->position, earlier.position);
  }
  const bool is_thinned = start->thinned_stream != 0;
  if (!is_earlier() || is_thinned) {
    auto made = rewind(from, earlier, std::move(plan), point, start->thinned_stream, pace);
    if (!made) return made.error();
    plan = *std::move(made);
  }
  if (is_earlier()) {
    // That backup is exact for all but a thinned stream, whose name only rewind() can find.
    auto thinned = plan.caveats.doubtful.extract(k_thinned_append);
    plan = restore_plan();
    if (auto loaded = load_streams(from, earlier, plan); !loaded) return loaded;
    plan.caveats.may_lack_streams = is_thinned && thinned.empty();
    plan.caveats.doubtful.insert(std::move(thinned));
    return doubt_old_offsets(from, plan);
  }
  for (const std::uint64_t id : start->unsure_streams) {
    if (const auto s = plan.streams.find(id); s != plan.streams.end())
      plan.caveats.doubtful[k_split_append].insert(s->second.name);
  }
  return doubt_old_offsets(from, plan);  // the later list may begin before the point
}

/// Takes as much from the front of the run as can be one run of a restore command.
proto::saved_run take_part(proto::saved_run& r, const range_set& hidden) {
  if (const auto range = r.is_gap() ? std::nullopt : hidden.first_in(r);
      range && range->first == r.offset) {
    proto::saved_run gap = split_off(r, range->end - r.offset);
    gap.bytes = {};
    gap.sparse = true;
    return gap;
  }
  // A skip takes positions, and a command may have no more of those than bytes.
  if (r.is_gap() ||
      (r.count <= r.bytes.size() && r.bytes.size() <= k_run_bytes_max && !hidden.first_in(r)))
    return split_off(r, r.count);
  proto::batch_reader reader(r.bytes.span());
  byte_span record;
  return split_off(r, reader.next(record)
                          ? std::clamp<std::uint64_t>(reader.position() - 1, 1, r.count)
                          : r.count);
}

/// Leaves out the rest of the topics that have unfinished partitions, and joins the others.
void choose_topics(restore_plan& plan) {
  name_set unfinished;
  for (const std::string& name : plan.caveats.unfinished)
    unfinished.emplace(first_partition_of(name));
  std::erase_if(plan.streams, [&](const auto& row) {
    const std::string& name = row.second.name;
    return !unfinished.empty() && unfinished.contains(std::string(first_partition_of(name))) &&
           plan.caveats.unfinished.insert(name).second;
  });
  plan.kafka.keep([&plan](std::uint64_t id) { return plan.streams.contains(id); });
  name_set strays;
  plan.topics = join_partitions(plan.streams, plan.kafka, strays);
  if (!strays.empty()) plan.caveats.doubtful[k_stray] = std::move(strays);
}

}  // namespace

kafka_names restore_plan::topics_and_groups() const {
  return kafka.names([this](std::uint64_t id) {
    const auto found = streams.find(id);
    return found == streams.end() ? std::string() : found->second.name;
  });
}

status add_to_plan(proto::backup_page& page, restore_plan& to) {
  if (!page.streams.empty()) to.listed_from = std::min(to.listed_from, page.begin);
  for (proto::saved_stream& s : page.streams)
    to.streams.emplace(s.id, std::move(s));
  std::ranges::move(page.defaults, std::back_inserter(to.cluster.defaults));
  to.cluster.streams_max = page.streams_max;
  to.cluster.last_stream_id = page.last_stream_id;
  to.has_transactions |= page.has_transactions;
  to.open.add(page.open);
  to.hidden.add(page.open);
  to.hidden.add(page.aborted);
  to.aborted.insert(to.aborted.end(), page.aborted.begin(), page.aborted.end());
  for (const proto::compaction_mark& mark : page.marks) {
    to.compact_to[mark.stream] = std::max(to.compact_to[mark.stream], mark.compact_to);
    to.purged_offset[mark.stream] = std::max(to.purged_offset[mark.stream], mark.purged_offset);
  }
  to.caveats.unsaved_consumers = consumer_count(page);
  if (page.runs.empty()) return status();
  auto journal = proto::attached<v1::SavedJournal>(page);
  if (!journal) return journal.error();
  if (journal->has_head()) to.journal = *std::move(journal);
  const auto around = proto::attached<v1::SavedCluster>(page);
  if (!around) return around.error();
  if (around->has_breaks()) to.breaks = around->breaks();
  const auto taken = to.consumers.take(page);
  return taken ? to.kafka.take(page) : taken.error();
}

result<restore_plan> plan_restore(target& from, const restore_point& point,
                                  const std::string& prefix, pacer& pace) {
  auto numbers = point.backup ? std::vector{*point.backup} : backup_numbers(from);
  if (!numbers) return numbers.error();
  if (numbers->empty())
    return error{errc::not_found,
                 "the target has no complete backup; for a --history-target, use --history"};
  manifest earlier;
  manifest later;
  for (; !numbers->empty() && earlier.number == 0; numbers->pop_back()) {
    const auto found = read_manifest(from, numbers->back());
    if (!found) return found.error();
    (ends_after(*found, point) ? later : earlier) = *found;
  }
  if (later.number == 0 && (point.before_position > earlier.position ||
                            point.time_ms > std::max(earlier.log_ms, earlier.taken_ms)))
    return error{errc::not_found,
                 fmt::format("that point is after the newest backup ({}, position {}); take a "
                             "new backup, or omit --time and --before-position",
                             utc_text(earlier.taken_ms), earlier.position)};
  if (point.time_ms && later.is_ahead() && *point.time_ms <= wall_clock_ms())
    return error{
        errc::invalid_argument,
        fmt::format("--time cannot find that point: a clock was wrong, and the log's time was {} "
                    "at {}. Use --before-position or --backup",
                    utc_text(later.log_ms), utc_text(later.taken_ms))};
  restore_plan plan;
  status made = plan_between(from, earlier, later, point, plan, pace);
  if (made) made = limit_plan(plan, prefix);
  if (!made) return made.error();
  return plan;
}

result<std::optional<deletion>> last_deletion(target& from, const manifest& backup,
                                              const std::string& prefix) {
  std::optional<deletion> found;
  const auto look = [&](proto::backup_page& page) {
    for (const proto::saved_run& r : page.runs) {
      const auto event = event_of(r);
      if (event && !event->is<proto::op::trim>() && event->stream.starts_with(prefix) &&
          first_partition_of(event->stream) == event->stream)
        found = {std::string(event->stream), r.position, r.time_ms};
    }
    return status();
  };
  const auto parcels =
      std::span(backup.records).last(std::min<std::size_t>(backup.records.size(), 64));
  for (auto p = parcels.rbegin(); p != parcels.rend() && !found; ++p) {
    if (auto read = read_parcels(from, backup, {&*p, 1}, look); !read) return read.error();
  }
  return found;
}

status limit_plan(restore_plan& plan, const std::string& prefix) {
  if (const std::size_t mark = prefix.find(k_partition_mark); mark != std::string::npos)
    return error{errc::invalid_argument,
                 fmt::format("a topic is restored with all its partitions; use --prefix '{}'",
                             prefix.substr(0, mark))};
  plan.has_all_ids = !plan.streams.empty() && plan.streams.size() == plan.cluster.last_stream_id;
  const auto is_other = [&](const std::string& name) {
    return !name.starts_with(prefix) || !name.starts_with(plan.source.prefix) ||
           name.starts_with('_');
  };
  for (auto& [reason, names] : plan.caveats.doubtful)
    std::erase_if(names, is_other);
  std::erase_if(plan.caveats.doubtful, [](const auto& row) { return row.second.empty(); });
  std::erase_if(plan.caveats.maybe_empty, is_other);
  std::erase_if(plan.cluster.defaults, [&](const auto& row) { return is_other(row.first); });
  std::erase_if(plan.streams, [&](const auto& row) {
    if (is_other(row.second.name)) return true;
    if (mark_of(row.second).empty()) return false;
    plan.caveats.unfinished.insert(row.second.name);
    return true;
  });
  choose_topics(plan);
  return {};
}

run_source runs_in(target& from) {
  return [&from](const restore_plan& plan, const page_handler& take) {
    return plan.read_records ? plan.read_records(take)
                             : read_parcels(from, plan.source, plan.source.records, take);
  };
}

status read_planned(const run_source& from, const restore_plan& plan, pacer& pace,
                    const std::function<status(proto::saved_run&)>& take) {
  std::unordered_map<std::uint64_t, std::pair<std::uint64_t, std::uint64_t>> missing;
  for (const auto& [id, s] : plan.streams)
    missing[id] = {s.bounds.lowest.value(), s.bounds.next.value()};
  const auto take_page = [&](proto::backup_page& page) -> status {
    if (auto passed = pace.pass(page); !passed) return passed;
    for (proto::saved_run& r : page.runs) {
      const auto found = missing.find(r.stream);
      if (found == missing.end()) continue;
      auto& [next, end] = found->second;
      if (r.offset > next || r.offset + r.count <= next) continue;
      if (r.offset < next) split_off(r, next - r.offset);
      for (auto wanted = split_off(r, std::min(r.count, end - next)); wanted.count > 0;) {
        auto part = take_part(wanted, plan.hidden);
        next += part.count;
        if (auto taken = take(part); !taken) return taken;
      }
    }
    return {};
  };
  if (auto read = from(plan, take_page); !read) return read;
  for (const auto& [id, range] : missing) {
    if (range.first != range.second)
      return error{errc::corruption,
                   fmt::format("backup {} lacks offset {} of stream '{}'", plan.source.number,
                               range.first, plan.streams.at(id).name)};
  }
  return {};
}

}  // namespace cairn::backup
