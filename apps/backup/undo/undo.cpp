#include "apps/backup/undo/undo.hpp"

#include "apps/backup/plan/verdict.hpp"
#include "apps/backup/plan/whole_point.hpp"
#include "apps/backup/saved_cluster.hpp"
#include "apps/backup/undo/removal_index.hpp"
#include "proto/cluster_version.hpp"

#include <fmt/format.h>

namespace cairn::backup {
namespace {

constexpr std::string_view k_replaced_since =
    "keys may be missing, because records after the removal have replaced them (--with-later "
    "copies those too)";
constexpr std::string_view k_purged_since =
    "deleted keys may come back, because tombstones were purged after a trim of all records "
    "(without --with-later, the copy ends at the removal)";

/// Asks for the first places. The page has a mark for each that it has begun, and at least one.
result<proto::backup_page> read_places(const cluster_access& cluster,
                                       std::span<const removed_place> places, bool with_later) {
  places = places.first(std::min(places.size(), removed_query::k_places_max));
  const read_request request{
      .what = removed_query{.places = {places.begin(), places.end()}, .with_later = with_later},
      .linearizable = true};
  auto bytes = cluster.read(request);
  // The node may have got files from one that had seen the removal end.
  if (bytes.code() == errc::corruption) bytes = cluster.read(request);
  if (!bytes) return bytes.error();
  auto page = proto::decode_page(*bytes);
  if (page && (page->marks.empty() || page->marks.size() > places.size()))
    return error{errc::corruption, "unexpected response; try another node"};
  return page;
}

bool may_lack_keys(const restore_plan& plan, const proto::saved_stream& s,
                   std::uint64_t compact_to) {
  const std::uint64_t lowest = s.bounds.lowest.value();
  const std::uint64_t next = s.bounds.next.value();
  const auto open = plan.open.first_in({s.id, lowest, next - lowest, 0, 0, {}});
  // Committed records may follow an open range, also one that starts the stream.
  const bool shows_some = open ? open->first > lowest || open->end < next : lowest < next;
  return shows_some && !has_latest_values(plan.open, s.id, lowest, next, compact_to);
}

/// A removal knows the open transactions of its own streams. For others, the journal shows them.
status hide_later_commits(const cluster_access& cluster, std::span<const removed_place> places,
                          undo_plan& plan) {
  std::map<std::uint64_t, std::set<std::uint64_t>> streams;  // by position
  for (const removed_place& place : places) {
    if (place.row != place.removal && plan.streams.contains(place.stream))
      streams[plan.marks.at(place.stream).position].insert(place.stream);
  }
  if (streams.empty()) return {};
  const auto bytes = cluster.read(
      {.what = saved_streams_query{.consumers = std::string(proto::k_consumers_journal)},
       .linearizable = true});
  const auto page = bytes ? proto::decode_page(*bytes) : bytes.error();
  auto journal = page ? proto::attached<v1::SavedJournal>(*page) : page.error();
  if (!journal) return journal.error();
  restore_plan all;
  all.journal = *std::move(journal);
  for (const auto& [position, ids] : streams) {
    const auto undone = undo_steps(all, {.before_position = position}, position);
    if (!undone) return undone.error();
    for (const proto::saved_range& range : undone->open.all()) {
      if (ids.contains(range.stream)) plan.open.add(range);
    }
    if (!undone->blurs_commits && (undone->is_known || undone->has_all_aborts)) continue;
    for (const std::uint64_t id : ids) {
      plan.caveats.doubtful["transactions may be split at that point (--with-later has them whole)"]
          .insert(plan.streams.at(id).name);
    }
  }
  plan.hidden.add(plan.open.all());
  return {};
}

name_set filled_topics(const restore_plan& plan) {
  name_set filled;
  for (const auto& [id, s] : plan.streams) {
    if (s.bounds.lowest < s.bounds.next) filled.emplace(first_partition_of(s.name));
  }
  return filled;
}

/// Of topics that were empty at these deletions, finds those that would have had records if the
/// cluster's retention had not been shortened. Each gets the number of the newest such change.
result<std::map<std::string, std::uint64_t>> emptied_by_cluster(
    const cluster_access& cluster, const removal_index& index,
    std::span<const removed_place> deletions, bool with_later) {
  std::map<std::string, std::uint64_t> emptied;
  for (const std::uint64_t number : index.of_cluster()) {
    // With the row of the deletion, the stream's own trims and retention still apply.
    std::vector<removed_place> places;
    for (const removed_place& one : deletions) {
      if (number < one.removal) places.push_back({number, one.stream, one.row});
    }
    kept_streams then;
    if (auto read = describe_places(cluster, places, with_later, then); !read) return read.error();
    for (const std::string& topic : filled_topics(then))
      emptied[topic] = std::max(emptied[topic], number);
  }
  return emptied;
}

/// A removal that found a topic empty must not hide the one that emptied it, unless it has deleted
/// a topic that its own trims or retention had emptied, such as a drained queue.
/// Returns true if `index` will now choose an earlier removal for some topic.
result<bool> pass_over_empty(const cluster_access& cluster, const undo_plan& plan,
                             std::span<const removed_place> places, bool with_later,
                             removal_index& index) {
  name_set filled = filled_topics(plan);
  name_set used;
  std::vector<removed_place> deletions;
  for (const removed_place& place : places) {
    const auto s = plan.streams.find(place.stream);
    if (s == plan.streams.end() || s->second.bounds.next.value() == 0) continue;
    const std::string topic(first_partition_of(s->second.name));
    if (index.row(place.removal).kind() != v1::RemovalRow::DELETE || filled.contains(topic) ||
        !plan.removed_before.contains(topic))
      continue;
    used.insert(topic);
    deletions.push_back(place);
  }
  const auto emptied = emptied_by_cluster(cluster, index, deletions, with_later);
  if (!emptied) return emptied.error();
  std::erase_if(used, [&](const std::string& topic) { return emptied->contains(topic); });
  filled.merge(used);
  bool found = false;
  for (const removed_place& place : places) {
    const auto s = plan.streams.find(place.stream);
    const std::string topic(s == plan.streams.end() ? "" : first_partition_of(s->second.name));
    if (filled.contains(topic) || !plan.removed_before.contains(topic)) continue;
    // Trims between the cluster's change and the deletion are not what emptied the topic.
    index.pass_over(topic, emptied->contains(topic) ? emptied->at(topic) + 1 : place.removal);
    found = true;
  }
  return found;
}

/// Leaves out the topics that had no records, and notes the removals of the others. `earlier` has
/// the same places from a read before the plan's; it is empty if the plan `knows_purges`.
status note_removals(const removal_index& index, std::span<const removed_place> places,
                     const kept_streams& earlier, undo_plan& plan) {
  const name_set filled = filled_topics(plan);
  plan.source.position = UINT64_MAX;
  std::set<std::uint64_t> deleted;
  for (const removed_place& place : places) {
    const auto found = plan.streams.find(place.stream);
    if (found == plan.streams.end())
      return error{errc::corruption, "the response lacks a stream; try another node"};
    const proto::saved_stream& s = found->second;
    const v1::RemovalRow& row = index.row(place.removal);
    if (index.has_lost_later(s)) plan.lost_later.insert(s.name);
    // If later records have replaced all of them, only a gap is left, and the stream seems empty.
    if (row.streams().empty() && s.bounds.lowest == s.bounds.next &&
        !has_latest_values(plan.open, s.id, 0, s.bounds.next.value(), plan.compact_to[s.id]))
      plan.caveats.doubtful[k_replaced_since].insert(s.name);
    if (row.streams().empty() && !filled.contains(std::string(first_partition_of(s.name)))) {
      plan.streams.erase(found);
      continue;
    }
    plan.marks[s.id] = {row.position(), s.id};
    plan.numbers[s.id] = place.removal;
    plan.source.position = std::min(plan.source.position, row.position());
    plan.source.live_bytes += s.bytes;
    plan.of_cluster |= row.streams().empty();
    if (row.streams().empty()) {
      plan.exposed.insert(s.id);  // such a removal does not stop the stream's own retention
      // The page's mark may be later than the stream's start, but these purges are not.
      const auto known = earlier.purged_offset.find(s.id);
      plan.purged_offset[s.id] =
          known == earlier.purged_offset.end() ? s.purged_offset.value() : known->second;
    }
    plan.caveats.has_inexact_cursors |= row.lacks_cursors();
    if (row.kind() == v1::RemovalRow::DELETE) deleted.insert(s.id);
    if (row.kind() != v1::RemovalRow::DELETE) plan.places.erase(s.id);
    if (plan.places.contains(s.id) && plan.places.at(s.id).had_open()) plan.had_open.insert(s.name);
  }
  // Only a deletion knows the committed offsets of its time.
  auto topics = std::exchange(plan.kafka.topics, {});
  plan.kafka.keep([&](std::uint64_t id) { return deleted.contains(id); });
  for (auto& [id, topic] : topics) {
    topic.clear_spared();  // ids and positions of the old streams
    if (plan.streams.contains(id)) plan.kafka.topics[id].Swap(&topic);
  }
  return {};
}

void note_purges_across(const removal_index& index, undo_plan& plan) {
  for (const auto& [id, s] : plan.streams) {
    const std::set<std::uint64_t> emptied_at = index.emptied_at(id);
    if (purges_across(emptied_at, s.bounds, s.bounds.next.value())) plan.exposed.insert(id);
    const std::uint64_t purged_end = std::max(plan.purged_offset[id], s.purged_offset.value());
    if (purges_across(emptied_at, s.bounds, purged_end))
      plan.caveats.doubtful[k_purged_since].insert(s.name);
  }
}

/// The planned partitions of one topic, by id.
using planned_topic = std::vector<const proto::saved_stream*>;

/// The newest removal below `number` whose undo brings back records that the plan lacks.
result<std::optional<std::uint64_t>> find_earlier_loss(const cluster_access& cluster,
                                                       const removal_index& index,
                                                       const planned_topic& topic,
                                                       std::uint64_t number) {
  for (const std::uint64_t earlier : index.removals_before(*topic[0], number)) {
    std::vector<removed_place> places;
    for (const proto::saved_stream* const s : topic) {
      if (s->bounds.lowest.value() > 0) places.push_back(index.place_of(*s, earlier));
    }
    kept_streams then;
    const status read = describe_places(cluster, places, true, then);
    // not_found: that removal has just become final.
    if (!read && read.code() != errc::not_found) return read.error();
    for (const proto::saved_stream* const s : topic) {
      if (then.streams.contains(s->id) && then.streams.at(s->id).bounds.lowest < s->bounds.lowest)
        return std::optional(earlier);
    }
  }
  return std::optional<std::uint64_t>();
}

/// Applications trim streams and set their retention as a routine, also after somebody's mistake.
/// So the newest removal has a rival if it follows a deletion of the name, or if it has removed
/// nothing while an earlier one has.
status find_rivals(const cluster_access& cluster, const removal_index& index, undo_plan& plan) {
  std::map<std::string, planned_topic> topics;
  for (const auto& [id, s] : plan.streams) {
    const std::string name(first_partition_of(s.name));
    if (plan.removed_before.contains(name) && index.lowest_now(s)) topics[name].push_back(&s);
  }
  for (const auto& [name, topic] : topics) {
    const std::uint64_t number = plan.numbers.at(topic[0]->id);
    const bool is_harmless = index.row(number).kind() == v1::RemovalRow::RETENTION &&
                             std::ranges::all_of(topic, [&index](const proto::saved_stream* s) {
                               return index.lowest_now(*s) <= s->bounds.lowest.value();
                             });
    result<std::optional<std::uint64_t>> rival = index.deletion_before(*topic[0]);
    if (!*rival && is_harmless) rival = find_earlier_loss(cluster, index, topic, number);
    if (!rival) return rival.error();
    if (*rival) plan.rivals[name] = {index.row(number), index.row(**rival), is_harmless};
  }
  if (plan.rivals.empty()) return {};
  const auto jumps = cluster.jumps();
  if (!jumps) return jumps.error();
  for (auto& [name, two] : plan.rivals) {
    for (v1::RemovalRow* const row : {&two.newest, &two.earlier})
      row->set_position(jumps->shown(record_offset(row->position())).value());
  }
  return {};
}

/// The lost cluster may have listed another removal at a position in a gap, so that is refused.
/// But a restore's gap begins at 0, and contains the removals that this cluster made before it.
result<log_jumps> jumps_for(const cluster_access& cluster, const undo_choice& choice) {
  if (!choice.position) return log_jumps();
  auto jumps = cluster.jumps();
  const shown_position position(*choice.position);
  if (!jumps || jumps->stored(position) || !jumps->resume_position(position)) return jumps;
  return error{errc::rolled_back,
               fmt::format("position {} is from before a recovery; 'cairn undo' lists "
                           "the removals with their current positions",
                           *choice.position)};
}

/// `unfinished`: a stream of that name that was still being copied, if there was one.
error nothing_to_undo(const cluster_access& cluster, const undo_choice& choice,
                      const std::string& unfinished) {
  // Its removal may have ended just because another command has finished the copy since.
  bool can_give_up = false;
  const auto look = [&](const proto::backup_page& page) {
    for (const proto::saved_stream& s : page.streams)
      can_give_up |=
          s.name == unfinished && !mark_of(s).empty() && !copying::copy_mark::of(s).is_merge();
    return status();
  };
  if (auto listed = unfinished.empty() ? status() : cluster.list_streams(unfinished, look); !listed)
    return listed.error();
  return {errc::not_found,
          fmt::format(
              "no removal of {}'{}'{} can be undone: there was none, or it is too late. "
              "'cairn undo' lists those within undo_ms; older ones need a backup{}",
              choice.is_prefix ? "a stream that starts with " : "", choice.name,
              choice.position ? fmt::format(" at position {}", *choice.position) : "",
              can_give_up
                  ? fmt::format(". '{}' is an unfinished copy; if its source is gone, delete it",
                                unfinished)
                  : "")};
}

error purged_meanwhile(const std::string& stream) {
  return {errc::not_found, fmt::format("the source of '{}' was compacted meanwhile, so deleted "
                                       "keys could come back; start again",
                                       stream)};
}

/// False: the page must be read again. It is a stream's first, and may have values whose tombstones
/// were purged while it was read. `purged` has the known purges by stream id, and gets the new one.
result<bool> check_marks(const kept_streams& plan, std::span<const removed_place> places,
                         std::span<const proto::compaction_mark> marks,
                         std::map<std::uint64_t, std::uint64_t>& purged) {
  bool is_usable = true;
  for (std::size_t i = 0; i < marks.size(); ++i) {
    const proto::saved_stream& s = plan.streams.at(places[i].stream);
    if (marks[i].purged_offset > std::max(places[i].offset, purged.at(s.id))) {
      if (places[i].offset > s.bounds.lowest.value() || plan.exposed.contains(s.id))
        return purged_meanwhile(s.name);
      purged[s.id] = marks[i].purged_offset;
      is_usable = false;
    }
    if (may_lack_keys(plan, s, marks[i].compact_to) &&
        !may_lack_keys(plan, s, plan.compact_to.at(s.id)))
      return error{errc::not_found,
                   fmt::format("the source of '{}' was compacted meanwhile, so keys may be "
                               "missing; start again with --with-later",
                               s.name)};
  }
  return is_usable;
}

status read_removed(const cluster_access& cluster, const kept_streams& plan,
                    const page_handler& take) {
  std::vector<removed_place> all;
  for (const auto& [id, s] : plan.streams) {
    if (s.bounds.lowest < s.bounds.next)
      all.push_back({plan.numbers.at(id), id, 0, s.bounds.lowest.value(), s.bounds.next.value()});
  }
  std::ranges::stable_sort(all, {}, &removed_place::removal);  // the oldest ends first
  auto purged = plan.purged_offset;
  for (std::span places(all); !places.empty();) {
    auto page = read_places(cluster, places, false);
    if (!page) return page.error();
    const auto is_usable = check_marks(plan, places, page->marks, purged);
    if (!is_usable) return is_usable.error();
    if (!*is_usable) continue;
    places = places.subspan(page->marks.size() - 1);
    removed_place& last = places.front();
    const std::uint64_t first = last.offset;
    for (const proto::saved_run& r : page->runs) {
      if (r.stream == last.stream) last.offset = std::max(last.offset, r.offset + r.count);
    }
    if (last.offset == first) return error{errc::corruption, "empty response; try another node"};
    if (last.offset >= last.end) places = places.subspan(1);
    if (auto taken = take(*page); !taken) return taken;
  }
  return {};
}

}  // namespace

result<bool> tells_purges(const cluster_access& cluster) {
  const auto now = read_cluster(cluster);
  if (!now) return now.error();
  return now->version() >= proto::k_cluster_version_proofs;
}

status describe_places(const cluster_access& cluster, std::span<const removed_place> places,
                       bool with_later, kept_streams& to) {
  while (!places.empty()) {
    auto page = read_places(cluster, places, with_later);
    if (!page) return page.error();
    places = places.subspan(page->marks.size());
    if (auto added = add_to_plan(*page, to); !added) return added;
    auto saved = page->runs.empty() ? v1::SavedPlaces() : proto::attached<v1::SavedPlaces>(*page);
    if (!saved) return saved.error();
    for (v1::SavedPlaces::Stream& one : *saved->mutable_places()) {
      if (const auto s = to.streams.find(one.id()); s != to.streams.end())
        s->second.purged_offset = record_offset(one.purged_offset());
      to.places[one.id()].Swap(&one);
    }
  }
  return {};
}

bool purges_across(const std::set<std::uint64_t>& emptied_at, log_range bounds,
                   std::uint64_t purged_end) {
  const auto first = emptied_at.upper_bound(bounds.lowest.value());
  return first != emptied_at.end() && *first < std::min(bounds.next.value(), purged_end);
}

run_source runs_in(const cluster_access& cluster, const kept_streams& kept) {
  return [&](const restore_plan&, const page_handler& take) {
    return read_removed(cluster, kept, take);
  };
}

copying::source_traits undo_source::traits() const {
  copying::source_traits own = restore_source::traits();
  own.repeats = false;
  own.reads_cluster = own.must_fit = true;
  return own;
}

// A resumed copy may start below the plan, because the source's retention has moved on, or another
// node has named the start in a gap. If the copy has 0 to 9 and the plan now starts at 20, reading
// must continue at 10, and the result starts at 0.
//
// If a tombstone at 15 was purged meanwhile, the copy may have the value that it deleted. So may
// the expired records from 10 to 14, even if the copy is still empty.
status undo_source::read(copying::writer& to) {
  for (auto& [id, s] : kept_.streams) {
    const auto [first, copied] = to.there().of(id).bounds;
    const record_offset planned = s.bounds.lowest;
    if (to.there().of(id).is_ours) s.bounds.lowest = std::min(planned, copied);
    const bool has_begun = std::min(s.bounds.lowest, first) < copied;
    const bool reads_expired = s.bounds.lowest < planned && kept_.exposed.contains(id);
    if (copied >= s.bounds.next || !(has_begun || reads_expired)) continue;
    if (kept_.purged_offset[id] > copied.value()) return purged_meanwhile(s.name);
    kept_.exposed.insert(id);
  }
  status done = restore_source::read(to);
  for (auto& [id, s] : kept_.streams) {
    if (const auto copy = to.there().of(id); copy.is_ours)
      s.bounds.lowest = std::min(s.bounds.lowest, copy.bounds.lowest);
  }
  return done;
}

std::string_view undo_source::advice_after(errc code) const {
  if (code == errc::not_found || code == errc::corruption)
    return "They have the records that were copied so far; delete them when you have read those.";
  return "The same command resumes it. To give up, delete them.";
}

result<undo_plan> plan_undo(const cluster_access& cluster, const undo_choice& choice) {
  const std::string prefix(choice.is_prefix ? choice.name : first_partition_of(choice.name));
  const auto jumps = jumps_for(cluster, choice);
  if (!jumps) return jumps.error();
  const auto knows_purges = tells_purges(cluster);
  if (!knows_purges) return knows_purges.error();
  removal_index index(choice, *jumps);
  unix_ms complete_from_ms = 0;
  std::string unfinished;
  // In this order, a stream that is deleted meanwhile is in one of the lists.
  status done = cluster.list_streams(prefix, [&](proto::backup_page& page) {
    for (const proto::saved_stream& s : page.streams) {
      index.add_existing(s);
      if ((choice.is_prefix || s.name == prefix) && !mark_of(s).empty()) unfinished = s.name;
    }
    return status();
  });
  if (done)
    done = cluster.list_removals(prefix, [&](auto& page) {
      complete_from_ms = std::max(complete_from_ms, page.time_ms);
      return index.add_removals(page);
    });
  undo_plan plan;
  kept_streams earlier;
  std::vector<removed_place> all;
  for (bool again = true; done && again;) {
    plan = undo_plan();
    earlier = kept_streams();
    all = index.choose(plan);
    if (!*knows_purges) done = describe_places(cluster, all, choice.with_later, earlier);
    if (done) done = describe_places(cluster, all, choice.with_later, plan);
    const auto passed =
        done ? pass_over_empty(cluster, plan, all, choice.with_later, index) : done.error();
    if (!passed) return passed.error();
    again = *passed;
  }
  plan.complete_from_ms = complete_from_ms;
  plan.knows_purges = *knows_purges;
  if (done) done = note_removals(index, all, earlier, plan);
  if (done && !choice.position) done = find_rivals(cluster, index, plan);
  if (done && plan.has_transactions && !choice.with_later)
    done = hide_later_commits(cluster, all, plan);
  if (!done) return done.error();
  if (plan.streams.empty() && plan.caveats.doubtful.contains(k_replaced_since))
    return error{errc::not_found, fmt::format("'{}': {}", choice.name, k_replaced_since)};
  if (plan.streams.empty()) return nothing_to_undo(cluster, choice, unfinished);
  note_purges_across(index, plan);
  name_set alone;
  plan.topics = join_partitions(plan.streams, plan.kafka, alone);
  for (const auto& [id, s] : plan.streams) {
    if (may_lack_keys(plan, s, plan.compact_to[id]))
      plan.caveats.doubtful[k_replaced_since].insert(s.name);
  }
  return plan;
}

result<restore_summary> undo(const cluster_access& cluster, undo_plan plan, restore_options options,
                             pacer& pace) {
  options.prefix = plan.prefix;
  if (!options.as && first_partition_of(plan.prefix) != plan.prefix)
    return error{errc::already_exists,
                 fmt::format("'{}' is one partition; give its copy a name with --as", plan.prefix)};
  // A source that still exists may purge tombstones after the plan, and before they are copied.
  const run_source runs = [&](const restore_plan&, const page_handler& take) {
    return read_removed(cluster, plan, [&](proto::backup_page& page) {
      for (const proto::compaction_mark& mark : page.marks) {
        if (const auto s = plan.streams.find(mark.stream); s != plan.streams.end())
          s->second.purged_offset =
              std::max(s->second.purged_offset, record_offset(mark.purged_offset));
      }
      return take(page);
    });
  };
  return undo_source(cluster, plan, runs, options, pace).run();
}

}  // namespace cairn::backup
