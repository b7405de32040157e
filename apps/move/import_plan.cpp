#include "apps/move/import_plan.hpp"

#include "apps/backup/consumer_restore.hpp"
#include "apps/cairn/copies/backup_names.hpp"
#include "apps/move/activity.hpp"
#include "apps/move/kafka/groups.hpp"
#include "apps/move/kafka/reader.hpp"
#include "apps/move/progress.hpp"
#include "apps/move/settings.hpp"
#include "storage/base/text.hpp"

namespace cairn::moving {
namespace {

// A command of a page_sender has at most so much before its last record.
constexpr std::uint64_t k_tail_bytes = proto::k_page_bytes / 2;

/// Repeats the last check of their --finish, which may have been killed before it.
status check_finished(const move_job& job, const cairn_topics& copies, const kafka_topics& topics) {
  const auto now = bounds_of(job.kafka, partitions_of(topics));
  if (!now) return now.error();
  activity then;
  for (const auto& [id, bounds] : *now) {
    const auto copy = copies.partitions.find(id);
    then.bounds[id].stable =
        copy == copies.partitions.end()
            ? 0
            : copy->second.cursor(import_cursor(job.kafka.cluster_id())).value_or(0);
  }
  auto groups = job.flags.finish && !topics.empty()
                    ? groups_of(job.kafka, partitions_of(topics), open_commits::ignore)
                    : group_states();
  if (!groups) return groups.error();
  // Groups read on in Cairn, so only an offset that is further in Kafka is a change.
  for (const auto& [name, group] : *groups) {
    const auto own = copies.groups.find(name);
    const auto is_copied = [&](const auto& one) {
      return own != copies.groups.end() && own->second.offsets.contains(one.first) &&
             own->second.offsets.at(one.first).offset >= one.second.offset;
    };
    if (!why_left_out(name, group).empty() || std::ranges::all_of(group.offsets, is_copied))
      then.groups[name] = group;
  }
  const std::string changes = some_lines(signs_of_clients(then, {*now, *groups}));
  if (changes.empty()) return {};
  return error{
      errc::already_exists,
      fmt::format(
          "nothing was imported. A finished copy already exists, and Kafka has changed since:{}\n"
          "Choose other topics with --topic. Or delete these in Cairn, which LOSES what clients "
          "have written there.",
          changes)};
}

error differs(const partition_id& id, std::uint64_t offset) {
  return start_again(id.topic,
                     fmt::format("{} differs from its copy at offset {}: Kafka has "
                                 "recreated the topic or lost records, or the copy is damaged.",
                                 id.text(), offset));
}

struct compared_tails {
  backup::name_set recognised;       // topics with an equal record
  by_partition<record_tail> unseen;  // compaction may have removed them in Kafka
};

/// Compares the last_records() of the copies with Kafka.
result<compared_tails> compare_tails(const move_job& job, const import_plan& plan,
                                     std::vector<offset_range> ranges, std::uint64_t more_bytes) {
  auto unseen = last_records(job.cluster, plan.copies, ranges, more_bytes);
  if (!unseen) return unseen.error();
  for (offset_range& one : ranges) {
    const record_tail& tail = (*unseen)[one.partition];
    if (!tail.records.empty() && tail.reaches(more_bytes)) one.first = tail.first().offset;
  }
  backup::name_set recognised;
  const auto compare = [&](std::size_t i, std::uint64_t offset, const proto::new_record& record) {
    recognised.insert(ranges[i].partition.topic);
    const auto own = unseen->at(ranges[i].partition).records.extract(offset);
    return own && own.mapped() == record_print(offset, record)
               ? status()
               : differs(ranges[i].partition, offset);
  };
  const auto excuse = [&](std::size_t, const offset_range& lost) {
    auto& own = unseen->at(lost.partition).records;
    own.erase(own.begin(), own.lower_bound(lost.end));
    return status();
  };
  if (auto read = read_kafka(job.kafka, ranges, compare, excuse); !read) return read.error();
  std::erase_if(*unseen, [](const auto& one) { return one.second.records.empty(); });
  for (const auto& [id, tail] : *unseen) {
    if (import_settings(plan.source.at(id.topic).config, 0).stream.compact == 0)
      return differs(id, tail.first().offset);
  }
  return compared_tails{std::move(recognised), *std::move(unseen)};
}

/// A pass that has failed or was killed has read back all its pages but the last. That page may
/// have gone to any partition of a topic that has grown since its last complete pass.
status compare_unchecked(const move_job& job, const import_plan& plan,
                         const std::vector<offset_range>& shared) {
  constexpr std::uint64_t k_round_offsets = 500'000;  // limits the memory
  std::map<std::string, std::uint64_t> grown;
  for (const auto& [id, copy] : plan.copies.partitions)
    grown[id.topic] += copy.offsets().end;
  for (const auto& [name, copy] : plan.copies.topics)
    grown[name] -= import_progress::of(copy.row.get()).checked_offsets;
  for (auto next = shared.begin(); next != shared.end();) {
    std::vector<offset_range> some;
    for (std::uint64_t sum = 0; next != shared.end() && sum < k_round_offsets; ++next) {
      const std::uint64_t count = std::min(grown[next->partition.topic], next->end - next->first);
      some.push_back({next->partition, next->end - count, next->end});
      sum += count;
    }
    if (auto same = compare_tails(job, plan, some, k_tail_bytes); !same) return same.error();
  }
  return {};
}

/// Compaction removes a value only for a later record with its key. Looks for those of the last
/// values in `gone`, so that the cost does not grow with the copy.
status check_overwritten(const move_job& job, const cairn_topics& copies,
                         const offset_range& gone) {
  const partition_id& id = gone.partition;
  auto own = last_records(job.cluster, copies, {gone}, k_tail_bytes);
  if (!own) return own.error();
  std::map<std::uint64_t, std::uint64_t> values;  // the offset of each key
  for (const auto& [offset, one] : (*own)[id].records) {
    values[one.key] = offset;
    if (one.is_tombstone || one.key == 0) values.erase(one.key);
  }
  // During the read, compaction can replace a record with one beyond the range.
  offset_range later = gone;
  for (int round = 0; round < 3; ++round) {
    const auto now = bounds_of(job.kafka, {id});
    if (!now) return now.error();
    std::erase_if(values, [&](const auto& one) { return one.second < now->at(id).first; });
    later = {id, later.end, now->at(id).stable};
    const status read = read_kafka(job.kafka, {later}, [&](auto, auto offset, auto& record) {
      values.erase(record_print(offset, record).key);
      return values.empty() ? status(error{}) : status();  // an error ends the read
    });
    if (values.empty()) return {};
    if (!read) return read.error();
  }
  return start_again(
      id.topic,
      fmt::format("{} no longer has the key that was copied at offset {}: Kafka has "
                  "recreated the topic, or removed a tombstone after delete.retention.ms.",
                  id.text(), values.begin()->second));
}

/// For a partition whose last copied record is compacted away. The source's first record in
/// `shared` must be in the copy. False: there is none.
result<bool> check_compacted(const move_job& job, const cairn_topics& copies,
                             const offset_range& shared) {
  std::optional<record_print> first;
  const status read = read_kafka(job.kafka, {shared}, [&](auto, auto offset, auto& record) {
    first.emplace(offset, record);
    return status(error{});  // ends the read
  });
  if (!first) {
    const status overwritten = read ? check_overwritten(job, copies, shared) : read;
    if (!overwritten) return overwritten.error();
    return false;
  }
  const auto own =
      last_records(job.cluster, copies, {{shared.partition, first->offset, first->offset + 1}});
  if (!own) return own.error();
  if (!own->empty() && own->begin()->second.last() == *first) return true;
  return differs(shared.partition, first->offset);
}

void warn_of_cluster_retention(const move_job& job, const kafka_topics& topics) {
  const auto all = job.link.api().settings();
  if (!all) return job.report.warn("cannot check the cluster's retention: " + all.error().detail);
  for (const std::string_view name : {"retention_ms", "retention_bytes"}) {
    const bool is_age = name == "retention_ms";
    const std::uint64_t limit = all->values.contains(name) ? all->values.at(name) : 0;
    if (limit == 0) continue;
    backup::name_set affected;
    for (const auto& [topic, source] : topics) {
      const imported_settings own = import_settings(source.config, 0);
      const bool ends_sooner =
          is_age && own.stream.retention_ms != 0 && own.stream.retention_ms <= limit;
      if (!ends_sooner && !proto::is_compact_only(own.row)) affected.insert(topic);
    }
    job.report.warn(
        fmt::format("the cluster's {} ({}) removes the oldest records of all streams, even during "
                    "the import; see 'cairn settings'. It can remove records that Kafka keeps in "
                    "these topics",
                    name, is_age ? cli::duration_text(limit) : cli::bytes_text(limit)),
        affected);
  }
}

/// Kafka deletes only whole segments, so it often has records beyond a topic's retention.
status warn_of_old_records(const move_job& job, const kafka_topics& topics) {
  std::map<std::uint64_t, kafka_topics> by_age;
  for (const auto& [name, topic] : topics)
    by_age[import_settings(topic.config, 0).stream.retention_ms][name].partitions =
        topic.partitions;
  backup::name_set expiring;
  for (const auto& [age_ms, some] : by_age) {
    const unix_ms oldest_ms = backup::wall_clock_ms() - static_cast<unix_ms>(age_ms);
    if (age_ms == 0 || oldest_ms <= 0) continue;
    const auto first = offsets_at(job.kafka, job.kafka.committed(), partitions_of(some), 1);
    const auto kept =
        first ? offsets_at(job.kafka, job.kafka.committed(), partitions_of(some), oldest_ms)
              : first;
    if (!kept) return kept.error();
    for (const auto& [id, offset] : *first) {
      if (offset >= 0 && kept->at(id) != offset) expiring.insert(id.topic);
    }
  }
  job.report.warn(
      "after --finish, Cairn removes records that Kafka still has, because they are older than the "
      "retention.ms of these topics",
      expiring);
  return {};
}

/// Kafka lists only the groups that a login may describe, but refuses a request for any other.
void warn_of_hidden_groups(const move_job& job, const kafka_topics& topics) {
  if (job.flags.config.empty()) return;
  const auto any =
      offsets_of(job.kafka, "any-other-group", {{topics.begin()->first, 0}}, open_commits::ignore);
  if (!any)
    job.report.warn(
        "this login may not see all groups, and hidden groups are not imported. Give it Describe "
        "on all groups and on the cluster. " +
        any.error().detail);
}

/// Cairn has no share groups, so their consumers would silently get no more records after the move.
/// Nothing shows whether such a group reads these topics, so the operator must decide. An opaque
/// group with committed offsets is a Streams group, because share groups commit none.
status check_opaque_groups(const move_job& job, const kafka_topics& topics) {
  if (!job.flags.finish || topics.empty()) return {};
  const auto groups = listed_groups(job.kafka);
  if (!groups) return groups.error();
  std::vector<std::string> unknown;
  for (const auto& [id, group] : *groups) {
    if (!group.is_opaque) continue;
    const auto offsets = offsets_of(job.kafka, id, partitions_of(topics), open_commits::ignore);
    if (!offsets) return offsets.error();
    if (offsets->empty()) {
      unknown.push_back(group_name(id));
    } else {
      job.report.warn(
          fmt::format("cannot see whether {} has members. Make sure that its application has "
                      "stopped, and start it on Cairn with group.protocol=classic",
                      group_name(id)));
    }
  }
  if (unknown.empty()) return {};
  const std::string text =
      "a share group may still read these topics, and Cairn has no share groups:" +
      some_lines(unknown);
  if (job.flags.force) {
    job.report.warn(text);
    return {};
  }
  return error{errc::unavailable,
               "not finished, because " + text +
                   "\nCheck with 'kafka-share-groups.sh --describe'. If these groups have stopped "
                   "or read other topics, add --force. That also accepts losses through retention, "
                   "so first read the warnings of --dry-run."};
}

result<kafka_topics> select_topics(const move_job& job, std::set<std::string>& unselected) {
  auto topics = describe_topics(job.kafka, [&](const std::string& name) {
    if (job.flags.selects(name)) return true;
    unselected.insert(name);
    return false;
  });
  if (!topics) return topics;
  // Every Cairn has this stream, so it is no topic to move while it is unused.
  const auto usual = topics->find(std::string(k_default_stream));
  if (usual == topics->end() || usual->second.partitions != 1) return topics;
  const auto bounds = bounds_of(job.kafka, {{usual->first, 0}});
  if (!bounds) return bounds.error();
  if (bounds->begin()->second.end == 0) topics->erase(usual);
  return topics;
}

}  // namespace

std::string_view why_left_out(const std::string& id, const group_state& group) {
  if (group.offsets.empty() && group.is_opaque)
    return "it may be a share group, which cannot move to Cairn, so --finish needs --force";
  if (group.offsets.empty()) return "it has no offset in these topics";
  if (id.starts_with(k_export_prefix)) return "it is the progress of an export";
  if (!proto::is_group_id(id)) return "its id is empty or too long";
  const bool fits = std::ranges::all_of(group.offsets, [](const auto& one) {
    return one.second.text.size() <= proto::k_commit_text_bytes_max;
  });
  return fits ? "" : "the metadata of an offset is over 4 KiB";
}

error start_again(const std::string& topic, std::string_view why) {
  if (topic == k_default_stream)
    return {
        errc::invalid_argument,
        fmt::format("{}\n  This stream cannot be deleted. To give up its import, trim it.", why)};
  return {errc::invalid_argument,
          fmt::format("{}\n  To start again, delete the topic with 'cairn streams delete {}', and "
                      "repeat the import.",
                      why, proto::stream_of_topic(topic))};
}

result<kafka_topics> selected_topics(const move_job& job) {
  std::set<std::string> unselected;
  return select_topics(job, unselected);
}

result<import_plan> plan_import(const move_job& job) {
  const auto is_wanted = [&job](const std::string& name) { return job.flags.selects(name); };
  std::set<std::string> unselected;
  auto source = select_topics(job, unselected);
  if (!source) return source.error();
  for (const std::string& line : skipped_topic_lines(unselected))
    job.report.say(line);
  const status fine =
      job.flags.check_selection(partitions_of(*source), "that this login sees in Kafka");
  auto copies =
      fine ? list_cairn_topics(job.cluster, job.flags.stream_prefix(), is_wanted) : fine.error();
  if (!copies) return copies.error();
  import_plan plan{*std::move(source), *std::move(copies), {}};
  kafka_topics finished;
  backup::name_set orphans;
  std::vector<std::string> taken;
  for (const auto& [name, copy] : plan.copies.topics) {
    const cairn_partition& first = plan.copies.partitions.lower_bound({name, 0})->second;
    const bool is_ours = backup::mark_of(first) == import_mark(job.kafka.cluster_id());
    if (!plan.source.contains(name)) {
      if (is_ours) orphans.insert(name);
    } else if (!copy.is_unfinished && first.cursor(import_cursor(job.kafka.cluster_id()))) {
      finished.insert(plan.source.extract(name));
      plan.finished.insert(name);
    } else if (!is_ours) {
      taken.push_back(
          fmt::format("stream '{}' already exists{}", copy.stream,
                      copy.is_unfinished ? ", as an unfinished copy of another source" : ""));
    }
  }
  if (!taken.empty())
    return error{errc::already_exists,
                 fmt::format("nothing was imported:{}\nChoose other topics with --topic, or delete "
                             "these streams.",
                             some_lines(taken))};
  for (const auto& [name, topic] : plan.source) {
    if (std::cmp_greater(topic.partitions, k_partitions_max))
      return error{errc::limit_reached,
                   fmt::format("topic '{}' has over {} partitions", name, k_partitions_max)};
  }
  if (auto same = check_finished(job, plan.copies, finished); !same) return same.error();
  if (auto known = check_opaque_groups(job, plan.source); !known) return known.error();
  job.report.warn(
      "Kafka no longer shows these topics, so they stay unfinished until you delete them", orphans);
  return plan;
}

result<backup::name_set> check_same_source(const move_job& job, const import_plan& plan,
                                           const by_partition<partition_bounds>& source) {
  for (const auto& [name, topic] : plan.source) {
    const auto copy = plan.copies.topics.find(name);
    if (copy != plan.copies.topics.end() &&
        !std::cmp_equal(copy->second.partitions, topic.partitions))
      return start_again(name, fmt::format("topic '{}' now has {} partitions, and its copy has {}.",
                                           name, topic.partitions, copy->second.partitions));
  }
  std::vector<offset_range> shared;
  for (const auto& [id, copy] : plan.copies.partitions) {
    if (!source.contains(id)) continue;
    const partition_bounds own = copy.offsets();
    if (source.at(id).stable < own.end) return differs(id, source.at(id).stable);
    if (source.at(id).first < own.end)
      shared.push_back({id, std::max(own.first, source.at(id).first), own.end});
  }
  auto tails = compare_tails(job, plan, shared, 0);
  if (!tails) return tails.error();
  backup::name_set unknown;
  for (const offset_range& one : shared) {
    if (!tails->unseen.contains(one.partition)) continue;
    const auto has_equal = check_compacted(job, plan.copies, one);
    if (!has_equal) return has_equal.error();
    (*has_equal ? tails->recognised : unknown).insert(one.partition.topic);
  }
  if (auto same = compare_unchecked(job, plan, shared); !same) return same.error();
  std::erase_if(unknown, [&](const auto& name) { return tails->recognised.contains(name); });
  return unknown;
}

status announce_import(const move_job& job, const import_plan& plan) {
  std::map<std::string, backup::name_set> skipped;
  for (const auto& [name, topic] : plan.source) {
    for (const std::string& setting : import_settings(topic.config, 0).skipped)
      skipped[clean_text(setting)].insert(name);
  }
  for (const auto& [setting, topics] : skipped)
    job.report.warn(
        fmt::format("Cairn does not know the setting {} or its value, and skips it in these topics",
                    setting),
        topics);
  warn_of_cluster_retention(job, plan.source);
  warn_of_hidden_groups(job, plan.source);
  if (auto told = warn_of_old_records(job, plan.source); !told) return told;
  backup::name_set streams;
  for (const partition_id& id : partitions_of(plan.source))
    streams.insert(
        partition_stream(proto::stream_of_topic(id.topic), static_cast<std::uint32_t>(id.number)));
  const auto readers =
      backup::consumers_of(job.cluster, job.flags.stream_prefix(), streams, streams);
  if (!readers) return readers.error();
  if (!readers->empty())
    job.report.warn(cli::consumers_text(*readers, PTRDIFF_MAX) + " will get all imported records");
  return {};
}

}  // namespace cairn::moving
