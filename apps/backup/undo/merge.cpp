#include "apps/backup/undo/merge.hpp"

#include "apps/backup/consumer_restore.hpp"
#include "apps/backup/saved_cluster.hpp"
#include "apps/backup/undo/merged_topic.hpp"
#include "proto/cluster_version.hpp"

#include <fmt/format.h>

namespace cairn::backup {
namespace {

struct taken_name {
  std::uint64_t id = 0;
  copying::copy_mark mark;
  std::vector<cursor_info> cursors;
};
using taken_names = std::map<std::string, taken_name>;

result<taken_names> list_names(const cluster_access& cluster, const std::string& prefix) {
  taken_names found;
  const status listed = cluster.list_streams(prefix, [&](proto::backup_page& page) {
    for (const proto::saved_stream& s : page.streams)
      found[s.name] = {s.id, copying::copy_mark::of(s), s.cursors};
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

status find_begun(const cluster_access& cluster, const taken_names& names,
                  const undo_choice& choice, merge_plan& to) {
  for (const auto& [name, first] : names) {
    if (!first.mark.is_merge() || first_partition_of(name) != name ||
        (!choice.is_prefix && name != choice.name))
      continue;
    merge_item item{.name = name, .has_begun = true};
    for (const taken_name* const one : partitions_in(names, name)) {
      if (one->mark.is_merge()) item.marks.push_back(*one->mark.removal());
    }
    if (item.marks.empty() || item.marks[0].source == 0) continue;
    const auto jumps = choice.position ? cluster.jumps() : log_jumps();
    if (!jumps) return jumps.error();
    if (const std::uint64_t begun = jumps->shown(record_offset(item.marks[0].position)).value();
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
    if (!holders[0]->mark.text.empty() && !holders[0]->mark.is_merge()) continue;
    moved.insert(s.name);
    if (!holders[0]->mark.text.empty()) continue;
    if (plan.of_cluster)
      return error{errc::invalid_argument,
                   "a merge cannot undo a change of the cluster's retention; use --as instead"};
    const auto topic = plan.topics.find(id);
    const std::vector sources = topic != plan.topics.end() ? topic->second : std::vector{id};
    merge_item& item = to.items.emplace_back(merge_item{s.name});
    for (std::size_t i = 0; i < std::max(sources.size(), holders.size()); ++i)
      item.marks.push_back({plan.marks.at(id).position, i < sources.size() ? sources[i] : 0,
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
  for (auto& [reason, doubted] : plan.caveats.doubtful)
    std::erase_if(doubted, is_moved);
  std::erase_if(plan.caveats.doubtful, [](const auto& one) { return one.second.empty(); });
  return {};
}

status check_keys(const merge_item& item, const merged_topic& topic) {
  const std::string_view cause = topic.warnings().revives_keys;
  if (cause.empty()) return {};
  return error{errc::invalid_argument,
               fmt::format("cannot merge '{}': {}, so deleted keys could come back. It was not "
                           "changed; use --as instead",
                           item.name, cause)};
}

status preview(const cluster_access& cluster, const taken_names& names, const merge_item& item,
               merge_plan& to) {
  auto topic = merged_topic::describe(cluster, item.name, item.marks);
  if (!topic) return topic.error();
  if (!item.has_begun) {
    if (auto read = topic->check_history(); !read) return read;
    if (auto safe = check_keys(item, *topic); !safe) return safe;
  }
  for (const taken_name* const holder : partitions_in(names, item.name))
    topic->note_cursors(holder->id, holder->cursors);
  to.rewound.insert(topic->warnings().rewound.begin(), topic->warnings().rewound.end());
  if (topic->warnings().keeps_less) to.keep_less.insert(item.name);
  const kept_streams& plan = topic->plan();
  to.bytes += plan.source.live_bytes;
  for (const auto& [id, s] : plan.streams) {
    to.streams.insert(s.name);
    to.records += s.bounds.next.since(s.bounds.lowest);
    const v1::SavedPlaces::Stream& places = plan.places.at(id);
    to.repeating.subscriptions.insert(places.unknown().begin(), places.unknown().end());
    if (places.had_open()) to.had_open.insert(s.name);
  }
  if (plan.caveats.has_inexact_cursors) to.lack_cursors.insert(item.name);
  if (item.marks.back().source == 0 || item.marks.back().holder == 0U)
    to.regrouped.insert(item.name);
  return {};
}

/// The old records of one topic, and then those of the holders of its names.
class merge_source final : public undo_source {
public:
  /// `has_begun`: the holders are gone already, so opening the copy frees no space.
  merge_source(const cluster_access& cluster, merged_topic& topic, bool has_begun,
               const restore_options& options, pacer& pace)
      : undo_source(cluster, topic.plan(), topic.runs(pace.stop), options, pace) {
    if (!has_begun) replaced_bytes_ = topic.held_bytes();
  }

  [[nodiscard]] copying::source_traits traits() const override {
    copying::source_traits own = undo_source::traits();
    own.finishes_whole_topics = true;
    own.replaced_bytes = replaced_bytes_;
    return own;
  }

private:
  [[nodiscard]] std::string_view advice_after(errc /*code*/) const override {
    return "The cluster keeps their records.";
  }

  std::map<std::uint64_t, std::uint64_t> replaced_bytes_;
};

/// Deletes the holders, or else the `dropped` copy, and opens a new copy in the same command. A
/// merge cannot be given up, so the first opening reads the whole source: a missing pack must show
/// while the holders still exist. Dropping a copy only frees space, so no guard refuses that.
status take_names(const cluster_access& cluster, const merge_item& item, std::uint64_t dropped,
                  restore_options options, pacer& pace) {
  auto topic = merged_topic::describe(cluster, item.name, item.marks);
  if (!topic) return topic.error();
  if (dropped != 0) options.guards = {.force = true};
  merge_source from(cluster, *topic, dropped != 0, options, pace);
  copying::writer to(cluster, from, options.guards, pace);
  if (auto fits = to.check(dropped == 0); !fits) return fits;
  if (dropped == 0) {
    // The topic may have changed while the source was read, and the nodes do not check all of this.
    const auto now = merged_topic::describe(cluster, item.name, item.marks);
    if (!now) return now.error();
    if (auto safe = check_keys(item, *now); !safe) return safe;
  }
  return to.open(topic->ids(), dropped);
}

/// Reads the places anew: the last opening has made all subscriptions pass over the copy.
result<restore_summary> copy_topic(const cluster_access& cluster, const merge_item& item,
                                   const restore_options& options, pacer& pace) {
  auto topic = merged_topic::describe(cluster, item.name, item.marks);
  if (!topic) return topic.error();
  const std::string_view cause = topic->warnings().revives_keys;
  if (!cause.empty() && options.guards.report != nullptr)
    options.guards.report->warn(fmt::format("{}, so deleted keys may come back", cause),
                                {item.name});
  return merge_source(cluster, *topic, true, options, pace).run();
}

result<restore_summary> with_resumption(result<restore_summary> done) {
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
  if (auto found = find_begun(cluster, *names, choice, plan); !found) return found.error();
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
    const status possible = preview(cluster, *names, item, plan);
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
  if (item.has_begun) return {};
  auto topic = merged_topic::describe(cluster, item.name, item.marks);
  if (!topic) return topic.error();
  merge_source from(cluster, *topic, false, options, pace);
  return copying::writer(cluster, from, options.guards, pace).check();
}

result<restore_summary> merge(const cluster_access& cluster, const merge_item& item,
                              restore_options options, pacer& pace) {
  options.prefix = item.name;
  if (!item.has_begun) {
    const status begun = take_names(cluster, item, 0, options, pace);
    if (begun.code() == errc::already_exists)
      return error{begun.code(),
                   begun.error().detail +
                       "\n  But if another command has merged it meanwhile, leave it as it is."};
    if (!begun) return begun.error();
  }
  auto done = copy_topic(cluster, item, options, pace);
  if (done.code() != errc::not_found && done.code() != errc::corruption &&
      done.code() != errc::invalid_argument && done.code() != errc::already_exists)
    return with_resumption(std::move(done));
  const auto names = list_names(cluster, item.name);
  if (!names) return names.error();
  const auto copy = names->find(item.name);
  if (copy == names->end() ||
      copy->second.mark.text != copying::copy_mark::of_removal(item.marks[0]).text)
    return error{
        errc::already_exists,
        fmt::format("another command has finished or ended the merge into '{}' meanwhile, so leave "
                    "the stream as it is",
                    item.name)};
  if (done.code() == errc::already_exists) return with_resumption(std::move(done));
  // The copy does not fit its sources, for example because the holder's start has moved before the
  // merge began. A plain undo would be deleted now.
  if (auto again = take_names(cluster, item, copy->second.id, options, pace); !again)
    return again.error();
  return with_resumption(copy_topic(cluster, item, options, pace));
}

}  // namespace cairn::backup
