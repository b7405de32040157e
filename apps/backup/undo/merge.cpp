#include "apps/backup/undo/merge.hpp"

#include "apps/backup/consumer_restore.hpp"
#include "apps/backup/copy_size.hpp"
#include "apps/backup/saved_cluster.hpp"
#include "apps/backup/undo/merged_topic.hpp"
#include "proto/cluster_version.hpp"

#include <fmt/format.h>

namespace cairn::backup {
namespace {

struct taken_name {
  std::uint64_t id = 0;
  std::string mark;
};
using taken_names = std::map<std::string, taken_name>;

result<taken_names> list_names(const cluster_access& cluster, const std::string& prefix) {
  taken_names found;
  const status listed = cluster.list_streams(prefix, [&](proto::backup_page& page) {
    for (const proto::saved_stream& s : page.streams)
      found[s.name] = {s.id, std::string(mark_of(s))};
    return status();
  });
  if (!listed) return listed.error();
  return found;
}

/// In the order of their numbers.
std::vector<const taken_name*> partitions_in(const taken_names& names, const std::string& topic) {
  std::vector<const taken_name*> all;
  for (auto one = names.find(topic); one != names.end();
       one = names.find(partition_stream(topic, static_cast<std::uint32_t>(all.size()))))
    all.push_back(&one->second);
  return all;
}

status find_begun(const taken_names& names, const undo_choice& choice, merge_plan& to) {
  for (const auto& [name, first] : names) {
    if (!first.mark.starts_with(proto::undo_mark::k_merge_prefix) ||
        first_partition_of(name) != name || (!choice.is_prefix && name != choice.name))
      continue;
    merge_item item{.name = name, .has_begun = true};
    for (const taken_name* const one : partitions_in(names, name)) {
      if (const auto mark = proto::undo_mark::parse(one->mark); mark && mark->holder)
        item.marks.push_back(*mark);
    }
    if (item.marks.empty() || item.marks[0].source == 0) continue;
    if (const std::uint64_t begun = item.marks[0].position;
        choice.position.value_or(begun) != begun) {
      if (choice.is_prefix) continue;
      return error{errc::already_exists,
                   fmt::format("the merge of the removal at position {} into '{}' is unfinished; "
                               "first finish that, without --position",
                               begun, name)};
    }
    to.items.push_back(std::move(item));
  }
  return {};
}

/// Moves the topics whose names are in use out of `to.plain`.
status find_taken(const taken_names& names, merge_plan& to) {
  undo_plan& plan = to.plain;
  name_set moved;
  for (const auto& [id, s] : plan.streams) {
    const auto holders = partitions_in(names, s.name);
    if (first_partition_of(s.name) != s.name || holders.empty()) continue;
    // The plain undo resumes its own streams, and names those of others.
    if (!holders[0]->mark.empty() &&
        !holders[0]->mark.starts_with(proto::undo_mark::k_merge_prefix))
      continue;
    moved.insert(s.name);
    if (!holders[0]->mark.empty()) continue;
    if (plan.of_cluster)
      return error{errc::invalid_argument,
                   "a merge cannot undo a change of the cluster's retention; use --as instead"};
    const auto topic = plan.topics.find(id);
    const std::vector sources = topic != plan.topics.end() ? topic->second : std::vector{id};
    merge_item& item = to.items.emplace_back(merge_item{s.name});
    for (std::size_t i = 0; i < std::max(sources.size(), holders.size()); ++i)
      item.marks.push_back({plan.removals.at(id), i < sources.size() ? sources[i] : 0,
                            i < holders.size() ? holders[i]->id : 0});
  }
  const auto is_moved = [&](const std::string& name) {
    return moved.contains(std::string(first_partition_of(name)));
  };
  std::erase_if(plan.streams, [&](const auto& s) {
    if (is_moved(s.second.name)) plan.source.live_bytes -= s.second.bytes;
    return is_moved(s.second.name);
  });
  const auto stays = [&](std::uint64_t id) { return plan.streams.contains(id); };
  std::erase_if(plan.topics, [&](const auto& topic) { return !stays(topic.first); });
  plan.kafka.keep(stays);
  // A merge has the later records, and so the latest value of each key.
  std::erase_if(plan.lost_later, is_moved);
  for (auto& [reason, doubted] : plan.doubtful)
    std::erase_if(doubted, is_moved);
  std::erase_if(plan.doubtful, [](const auto& one) { return one.second.empty(); });
  return {};
}

status preview(const cluster_access& cluster, const merge_item& item, merge_plan& to) {
  const auto topic = merged_topic::describe(cluster, item.name, item.marks);
  if (!topic) return topic.error();
  if (topic->warnings().revives_keys && !item.has_begun)
    return error{
        errc::invalid_argument,
        fmt::format("cannot merge '{}': the current stream has purged tombstones, so deleted "
                    "keys could come back. Nothing was changed; use --as instead",
                    item.name)};
  to.rewound.insert(topic->warnings().rewound.begin(), topic->warnings().rewound.end());
  if (topic->warnings().keeps_less) to.keep_less.insert(item.name);
  const restore_plan& plan = topic->plan();
  to.bytes += plan.source.live_bytes;
  for (const auto& [id, s] : plan.streams) {
    to.streams.insert(s.name);
    to.records += s.bounds.next.since(s.bounds.lowest);
    const v1::SavedPlaces::Stream& places = plan.places.at(id);
    to.repeating.subscriptions.insert(places.unknown().begin(), places.unknown().end());
    if (places.had_open()) to.had_open.insert(s.name);
  }
  if (plan.has_inexact_cursors) to.lack_cursors.insert(item.name);
  if (item.marks.back().source == 0 || item.marks.back().holder == 0U)
    to.regrouped.insert(item.name);
  return {};
}

/// Reads the places anew: the last opening has made all subscriptions pass over the copy.
result<restore_summary> copy_topic(const cluster_access& cluster, const merge_item& item,
                                   const restore_options& options, pacer& pace) {
  const auto topic = merged_topic::describe(cluster, item.name, item.marks);
  if (!topic) return topic.error();
  restore_plan plan = topic->plan();
  plan.replaced_bytes.clear();  // the holders are gone already
  auto done = restore(cluster, topic->runs(pace.stop), std::move(plan), options, pace);
  if (done) return done;
  return error{done.code(),
               done.error().detail + "\n  The merge has begun. The same command resumes it."};
}

}  // namespace

result<merge_plan> plan_merge(const cluster_access& cluster, const undo_choice& choice) {
  if (first_partition_of(choice.name) != choice.name)
    return error{errc::invalid_argument, fmt::format("a merge takes a whole topic; name '{}'",
                                                     first_partition_of(choice.name))};
  const auto names = list_names(cluster, choice.name);
  if (!names) return names.error();
  merge_plan plan;
  if (auto found = find_begun(*names, choice, plan); !found) return found.error();
  if (choice.is_prefix || plan.items.empty()) {
    auto all = plan_undo(cluster, choice);
    if (!all && (all.code() != errc::not_found || plan.items.empty())) return all.error();
    if (all) plan.plain = *std::move(all);
    // Clients wait for an unfinished merge, so it comes before a question about other streams.
    if (!plan.plain.rivals.empty() && !plan.items.empty())
      return error{errc::already_exists,
                   fmt::format("the merge into '{0}' is unfinished; first run 'cairn undo {0} "
                               "--merge', and then repeat this command",
                               plan.items[0].name)};
    if (!plan.plain.rivals.empty()) return plan;
    if (auto found = find_taken(*names, plan); !found) return found.error();
  }
  if (plan.items.empty()) return plan;

  const auto now = read_cluster(cluster);
  if (!now) return now.error();
  if (now->version() < proto::k_cluster_version_breaks)
    return error{errc::unsupported,
                 fmt::format("a merge needs cluster version {}; see 'cairn cluster version'. "
                             "Nothing was changed",
                             proto::k_cluster_version_breaks)};
  for (merge_item& item : std::exchange(plan.items, {})) {
    const status possible = preview(cluster, item, plan);
    if (possible.code() == errc::already_exists && choice.is_prefix) {
      plan.copies.insert(item.name);
    } else if (!possible) {
      return possible.error();
    } else {
      plan.items.push_back(std::move(item));
    }
  }
  const auto readers = consumers_of(cluster, choice.name, plan.streams, {});
  if (!readers) return readers.error();
  plan.repeating.cursors = readers->cursors;
  return plan;
}

status check_merge(const cluster_access& cluster, const merge_item& item,
                   const restore_options& options, pacer& pace) {
  if (item.has_begun || !options.check_room) return {};
  const auto topic = merged_topic::describe(cluster, item.name, item.marks);
  if (!topic) return topic.error();
  const run_source runs = topic->runs(pace.stop);
  copy_size size(topic->plan(), runs, pace, {});
  return options.check_room(size);
}

result<restore_summary> merge(const cluster_access& cluster, const merge_item& item,
                              restore_options options, pacer& pace) {
  options.prefix = item.name;
  if (!item.has_begun) {
    const auto before = merged_topic::describe(cluster, item.name, item.marks);
    if (!before) return before.error();
    // There is no way back afterwards, so a missing pack or a lack of room must show now.
    const run_source runs = before->runs(pace.stop);
    copy_size size(before->plan(), runs, pace, {});
    status fits = size.measure();
    if (fits && options.check_room) fits = options.check_room(size);
    if (!fits) return fits.error();
    if (auto begun = cluster.write(before->opening()); !begun) return begun.error();
  }
  auto done = copy_topic(cluster, item, options, pace);
  if (done.code() != errc::not_found && done.code() != errc::corruption &&
      done.code() != errc::invalid_argument)
    return done;
  // The copy does not fit its sources, for example because the holder's start has moved before the
  // merge began. A plain undo would be deleted now.
  const auto names = list_names(cluster, item.name);
  if (!names) return names.error();
  const auto copy = names->find(item.name);
  if (copy == names->end() || copy->second.mark != item.marks[0].text()) return done;
  const auto topic = merged_topic::describe(cluster, item.name, item.marks);
  if (!topic) return topic.error();
  if (auto again = cluster.write(topic->opening(copy->second.id)); !again) return again.error();
  return copy_topic(cluster, item, options, pace);
}

}  // namespace cairn::backup
