// An export keeps its progress in Kafka, in the same transactions as its records.
#include "apps/move/activity.hpp"
#include "apps/move/kafka/groups.hpp"
#include "apps/move/kafka/reader.hpp"
#include "apps/move/kafka/topics.hpp"
#include "apps/move/kafka/writer.hpp"
#include "apps/move/settings.hpp"
#include "apps/move/translate.hpp"
#include "net/client/answers.hpp"

#include <ranges>
#include <thread>

namespace cairn::moving {
namespace {

status cannot_export(const partition_id& id, std::string_view why) {
  return error{
      errc::already_exists,
      fmt::format(
          "cannot export {}: {}.\n  If the clients use Kafka again, do not export it. Otherwise "
          "delete the topic in Kafka to export it from its start. That LOSES what only Kafka has.",
          id.text(), why)};
}

status written_by_others(const partition_id& id, std::uint64_t offset) {
  return cannot_export(id, fmt::format("others have written to it in Kafka, at offset {} (or an "
                                       "export whose progress is lost)",
                                       offset));
}

std::string topic_config_text(const topic_config& config) {
  std::string text;
  for (const auto& [name, one] : std::views::reverse(config))  // the retention comes first
    text += fmt::format("{}{}={}", text.empty() ? "" : ", ", name, one.value);
  return text;
}

/// Reads all pages of the groups or the transactions.
status list_all(cli::backup_link& link, decltype(&cli::cluster_api::groups) list,
                const std::function<void(const boost::json::object&)>& take) {
  const auto each = [&take](const boost::json::object& row) {
    take(row);
    return true;
  };
  return (link.api().*list)(each, "&consistency=linearizable");
}

/// A group that has never committed may be reading any topic.
status find_cairn_members(cli::backup_link& link, group_states& groups) {
  std::map<std::string, group_state*> by_cursor;
  for (auto& [id, group] : groups)
    by_cursor[proto::cursor_of_group(id)] = &group;
  return list_all(link, &cli::cluster_api::groups, [&](const auto& one) {
    if (net::array_of(one, "members").empty()) return;
    if (const auto own = by_cursor.find(net::text_of(one, "cursor")); own != by_cursor.end()) {
      own->second->has_members = true;
    } else if (net::array_of(one, "offsets").empty() &&
               net::text_of(one, "protocol_type") == "consumer") {
      groups[net::text_of(one, "id")].has_members = true;
    }
  });
}

/// No route shows the offsets that a transaction holds, but sending them counts as a use of their
/// group. So this waits for those that began before the latest use. Later ones cannot prolong it.
status await_open_offsets(const move_job& job) {
  std::string used;  // these times sort as text
  status done = list_all(job.link, &cli::cluster_api::groups, [&used](const auto& one) {
    used = std::max(used, net::text_of(one, "last_used"));
  });
  for (const auto since = kafka_link::clock::now(); done;
       std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    std::vector<std::string> open;
    done = list_all(job.link, &cli::cluster_api::transactions, [&](const auto& one) {
      if (net::text_of(one, "started") <= used) open.push_back(net::text_of(one, "id"));
    });
    if (open.empty()) break;
    if (job.kafka.gives_up(since))
      return error{
          errc::unavailable,
          fmt::format("not finished, because an open transaction may hold offsets in these "
                      "topics:{}\nWait longer with --retry SECONDS. If its client has "
                      "stopped, end it with 'cairn transactions abort ID'.",
                      some_lines(open))};
  }
  return done;
}

class exporting {
public:
  explicit exporting(const move_job& job) : job_(job) {}

  status run() {
    const bool writes = !job_.flags.dry_run;
    status done = watch_.begin(job_.flags.finish);
    if (done) done = compare_topics();
    if (done) done = choose_new_settings();
    // Before the progress is read, so that no earlier export can add to it.
    if (done && writes) done = writer_.start(batch_bytes_);
    if (done) done = find_progress();
    if (done) done = check_target();
    if (done) done = compare_last_records();
    if (done && writes) done = copy();
    if (done && writes) done = check_target();
    if (done) warn_of_single_replicas();
    if (done && writes && job_.flags.finish) done = finish();
    if (done) summarize();
    return done;
  }

private:
  /// The first look chooses the partitions.
  result<activity> look_at_source() {
    auto now = list_cairn_topics(job_.cluster, job_.flags.stream_prefix(),
                                 [this](const std::string& name) {
                                   if (job_.flags.selects(name)) return true;
                                   unselected_.insert(name);
                                   return false;
                                 });
    if (!now) return now.error();
    if (source_.topics.empty()) source_ = *now;
    const auto id_of = [](const auto& one) { return one.second.id; };
    if (!std::ranges::equal(now->partitions, source_.partitions, {}, id_of, id_of))
      return error{errc::unavailable,
                   "Cairn's topics or partitions have changed; repeat the command"};
    activity found{{}, std::move(now->groups)};
    for (const auto& [id, s] : now->partitions)
      found.bounds[id] = s.offsets();
    const status listed =
        job_.flags.finish ? find_cairn_members(job_.link, found.groups) : status();
    if (!listed) return listed.error();
    return found;
  }

  status compare_topics() {
    job_.report.warn("these streams stay behind, because Kafka forbids their names",
                     source_.forbidden);
    for (const std::string& line : skipped_topic_lines(unselected_))
      job_.report.say(line);
    std::vector<partition_id> all;
    all.reserve(source_.partitions.size());
    for (const auto& [id, s] : source_.partitions)
      all.push_back(id);
    if (auto chosen = job_.flags.check_selection(all, "in Cairn"); !chosen) return chosen;
    auto found =
        describe_topics(job_.kafka, [this](auto& name) { return source_.topics.contains(name); });
    if (!found) return found.error();
    existing_ = *std::move(found);
    backup::name_set shorter;
    backup::name_set restamped;
    for (const auto& [name, own] : source_.topics) {
      if (own.is_unfinished)
        return error{errc::unavailable,
                     fmt::format("topic '{}' is unfinished. Finish its import, restore or undo, or "
                                 "choose other topics with --topic",
                                 name)};
      if (!existing_.contains(name))
        missing_[name] = {static_cast<std::int32_t>(own.partitions), export_settings(own)};
      const kafka_topic& target = (existing_.contains(name) ? existing_ : missing_).at(name);
      if (!std::cmp_equal(target.partitions, own.partitions))
        return error{
            errc::invalid_argument,
            fmt::format("topic '{}' has {} in Cairn, but {} in Kafka; add the missing ones", name,
                        cli::count_of(own.partitions, "partition"), target.partitions)};
      const imported_settings there = import_settings(target.config, 0);
      for (const auto limit : {&stream_settings::retention_ms, &stream_settings::retention_bytes}) {
        if (there.stream.*limit - 1 < own.settings.*limit - 1)
          shorter.insert(name);  // 0 is the longest
      }
      if (there.shows_log_time) restamped.insert(name);
      if (there.stream.max_record_bytes != 0)
        batch_bytes_ = std::min(batch_bytes_, there.stream.max_record_bytes);
      for (std::int32_t i = 0; i < target.partitions; ++i) {
        const cairn_partition& s = source_.partitions.at({name, i});
        parts_[{name, i}].is_compacted =
            there.stream.compact != 0 || s.settings.compact != 0 || s.compaction.compact_to != 0;
      }
    }
    job_.report.warn(
        "Kafka's retention is shorter than Cairn's, and may delete records on arrival in these "
        "topics",
        shorter);
    job_.report.warn(
        "with LogAppendTime, Kafka gives new timestamps to the records of these topics", restamped);
    return {};
  }

  /// Reads the records of the missing topics, because only they show how large a batch must be.
  status choose_new_settings() {
    if (missing_.empty()) return {};
    std::vector<offset_range> all;
    for (const partition_id& id : partitions_of(missing_)) {
      const partition_bounds own = source_.partitions.at(id).offsets();
      all.push_back({id, own.first, own.stable});
    }
    std::map<std::string, std::uint64_t> largest;
    const status read = read_cairn(job_.cluster, source_, all, [&](auto i, auto, auto& record) {
      std::uint64_t& bytes = largest[all[i].partition.topic];
      bytes = std::max(bytes, single_batch_bytes(record));
      return status();
    });
    if (!read) return read.error();
    const topic_config defaults = topic_defaults(job_.kafka);
    for (auto& [name, topic] : missing_)
      topic.config = export_settings(source_.topics.at(name), defaults, largest[name]);
    // The broker's limit may be lower than usual, so batches stay small if it is not known.
    const std::uint64_t limit = import_settings(defaults, 0).stream.max_record_bytes;
    batch_bytes_ = std::min<std::uint64_t>(batch_bytes_, limit != 0 ? limit : 100'000);
    return {};
  }

  /// Kafka writes the markers of a transaction a moment after its end.
  status look_at_target() {
    status outcome;
    const status settled = job_.kafka.patiently("export", [&]() -> kafka_reply {
      const auto bounds = bounds_of(job_.kafka, partitions_of(existing_));
      if (!bounds) outcome = bounds.error();
      for (const auto& [id, one] : bounds ? *bounds : by_partition<partition_bounds>()) {
        parts_.at(id).in_kafka = one;
        if (one.stable < one.end && !job_.flags.dry_run)
          return {RD_KAFKA_RESP_ERR__RETRY,
                  "another client has an open transaction in " + id.text()};
      }
      return {};
    });
    return outcome ? settled : outcome;
  }

  status find_progress() {
    if (auto looked = look_at_target(); !looked) return looked;
    const auto stored =
        offsets_of(job_.kafka, name_, partitions_of(existing_),
                   job_.flags.dry_run ? open_commits::ignore : open_commits::refuse);
    if (!stored) return stored.error();
    for (auto& [id, part] : parts_) {
      const cairn_partition& s = source_.partitions.at(id);
      const partition_bounds own = s.offsets();
      const auto last = stored->contains(id) ? export_progress::of(stored->at(id)) : std::nullopt;
      const auto imported = s.cursor(import_cursor(job_.kafka.cluster_id()));
      export_progress& at = part.progress;
      // A topic that Kafka has created again has nothing of the import, or of an earlier export.
      if (part.in_kafka.end != 0 && last && last->stream == s.id) {
        at = *last;
      } else if (part.in_kafka.end != 0 && last && imported.value_or(0) < last->kafka_next) {
        return cannot_export(
            id, "its stream was deleted, and created or restored since the last export");
      } else if (part.in_kafka.end != 0 && imported) {
        at.kafka_next = at.next = at.same_below = at.dense_next = at.clean_below = *imported;
      } else if (part.in_kafka.end != 0 && own.end != 0) {
        // Even if Kafka has removed them all, its consumers may have read these very records.
        return written_by_others(id, 0);
      } else {
        at.kafka_next = at.dense_next = part.in_kafka.first;
        at.next = own.first;
      }
      at.stream = s.id;
      if (at.kafka_next <= part.in_kafka.first)  // then Kafka has no value at all
        at.clean_below = std::max(s.compaction.compacted_offset, s.compaction.purged_offset);
      if (at.next > own.stable)
        return cannot_export(id, "Cairn has lost records that were exported");
      if (at.next < own.first) {
        if (part.is_compacted && at.kafka_next > part.in_kafka.first) return lacks_tombstones(id);
        job_.report.warn(
            fmt::format("{}: Cairn has removed offsets {} to {} before they were exported",
                        id.text(), at.next, own.first - 1));
      }
      ranges_.push_back({id, std::max(at.next, own.first), own.stable});
    }
    job_.report.expect(ranges_);
    return {};
  }

  static status lacks_tombstones(const partition_id& id) {
    return cannot_export(
        id, "Cairn may have removed tombstones that Kafka lacks, so deleted keys would come back");
  }

  /// The markers and the aborted records of exports are not delivered, so any record is another's.
  status refuse_others(const std::vector<offset_range>& ranges) {
    const auto refuse = [&ranges](std::size_t i, std::uint64_t offset) {
      return written_by_others(ranges[i].partition, offset);
    };
    return read_kafka(
        job_.kafka, ranges, [&](auto i, auto offset, auto&) { return refuse(i, offset); },
        [&](auto i, const offset_range& lost) {  // the last marker expires with its records
          return lost.end - lost.first > 1 ? refuse(i, lost.first) : status();
        });
  }

  status check_target() {
    if (auto looked = look_at_target(); !looked) return looked;
    std::vector<offset_range> tails;
    for (const auto& [id, part] : parts_) {
      if (part.in_kafka.end < part.progress.kafka_next)
        return cannot_export(id, "Kafka has recreated the topic, or lost records");
      tails.push_back({id, part.progress.kafka_next, part.in_kafka.stable});
    }
    return refuse_others(tails);
  }

  /// Offsets do not show that a cluster has lost records, and has got as many others.
  status compare_last_records() {
    std::vector<offset_range> shared;
    for (const auto& [id, part] : parts_) {
      const std::uint64_t first = source_.partitions.at(id).offsets().first;
      if (first < part.progress.next) shared.push_back({id, first, part.progress.next});
    }
    const auto last = last_records(job_.cluster, source_, shared);
    if (!last) return last.error();
    std::vector<offset_range> copies;
    for (const auto& [id, tail] : *last) {
      const record_print& own = tail.last();
      const export_progress& at = parts_.at(id).progress;
      if (own.offset < at.same_below) {
        copies.push_back({id, own.offset, own.offset + 1});
      } else if (own.offset + 1 == at.next || !parts_.at(id).is_compacted) {
        copies.push_back({id, at.kafka_next - 1, at.kafka_next});
      }
    }
    return read_kafka(job_.kafka, copies, [&](auto i, auto offset, auto& record) {
      const partition_id& id = copies[i].partition;
      if (record_print(offset, record).digest == last->at(id).last().digest) return status();
      return cannot_export(
          id, fmt::format(
                  "Kafka has another record at offset {}, so one of the clusters has lost records",
                  offset));
    });
  }

  status create_missing() {
    for (const auto& [name, topic] : missing_) {
      if (auto created = create_topic(job_.kafka, name, topic); !created)
        return error{created.code(),
                     fmt::format("{}\n  If Kafka refuses a setting, create the topic there with "
                                 "{}, and repeat the command. The export has asked for {}.",
                                 created.error().detail,
                                 cli::count_of(source_.topics.at(name).partitions, "partition"),
                                 topic_config_text(topic.config))};
      existing_[name] = topic;
    }
    return look_at_target();  // waits for the new topics
  }

  /// Existing topics count too, because an interrupted export may have created them.
  void warn_of_single_replicas() {
    const auto now =
        describe_topics(job_.kafka, [this](auto& name) { return existing_.contains(name); });
    if (!now) return job_.report.warn("cannot check the topics' replicas: " + now.error().detail);
    backup::name_set single;
    for (const auto& [name, topic] : *now) {
      if (topic.replicas == 1) single.insert(name);
    }
    job_.report.warn(
        "with only one replica in Kafka, one failed disk loses records. Use "
        "kafka-reassign-partitions.sh to raise the replication factor of these topics",
        single);
  }

  status copy() {
    status done = create_missing();
    // After a kill, only the progress tells that the topics are new.
    if (done) done = commit_all();
    const auto check_purge = [this](std::size_t i, std::uint64_t first, std::uint64_t purged) {
      const partition_id& id = ranges_[i].partition;
      return purged > std::max(first, parts_.at(id).progress.clean_below) ? lacks_tombstones(id)
                                                                          : status();
    };
    backup::name_set retimed;
    const auto add = [&](std::size_t i, std::uint64_t offset, proto::new_record record) {
      if (record.producer_time_ms == 0) {
        record.producer_time_ms = 1;
        retimed.insert(ranges_[i].partition.topic);
      }
      job_.report.copied(i, record);
      const status added = writer_.add(ranges_[i].partition, offset, record);
      return added && writer_.is_full() ? commit_records() : added;
    };
    if (done) done = read_cairn(job_.cluster, source_, ranges_, add, check_purge);
    if (done) done = commit_records();
    job_.report.warn("librdkafka cannot send the timestamp 0, so it has become 1 in these topics",
                     retimed);
    for (const offset_range& one : ranges_)
      parts_.at(one.partition).progress.next = one.end;  // past a gap at the end
    return done ? commit_all() : done;
  }

  status commit_records() {
    if (auto flushed = writer_.flush(); !flushed) return flushed;
    std::vector<offset_range> between;
    by_partition<committed_offset> stored;
    for (const auto& [id, wrote] : writer_.written()) {
      export_progress& at = parts_.at(id).progress;
      if (wrote.first < at.kafka_next || wrote.end - wrote.first != wrote.count)
        return cannot_export(id, "others are writing to it in Kafka");
      between.push_back({id, at.kafka_next, wrote.first});
      at.next = wrote.sources.back() + 1;
      if (at.same_below == at.kafka_next && wrote.first == wrote.sources[0] && wrote.end == at.next)
        at.same_below = wrote.end;
      at.kafka_next = wrote.end;
      at.dense_next += wrote.count;
      stored[id] = at.stored();
    }
    const status alone = refuse_others(between);
    return alone && !stored.empty() ? writer_.commit(stored) : alone;
  }

  /// Also keeps Kafka from expiring the progress of idle partitions.
  status commit_all() {
    for (auto next = parts_.begin(); next != parts_.end();) {
      by_partition<committed_offset> stored;
      for (; next != parts_.end() && stored.size() < kafka_writer::k_partitions_max; ++next)
        stored[next->first] = next->second.progress.stored();
      if (auto done = writer_.commit(stored); !done) return done;
    }
    return {};
  }

  /// A repeated --finish must not rewind a group, which may have read on in Kafka.
  status commit_group(const std::string& name, by_partition<committed_offset> offsets) {
    const auto ids = std::views::keys(offsets);
    const auto present =
        offsets_of(job_.kafka, name, {ids.begin(), ids.end()}, open_commits::refuse);
    if (!present) return present.error();
    backup::name_set kept;
    backup::name_set rewound;
    for (const auto& [id, there] : *present) {
      const bool is_repeat = parts_.at(id).progress.is_finished != 0;
      const bool is_ahead = there.offset > offsets.at(id).offset;
      if (is_ahead) (is_repeat ? kept : rewound).insert(id.topic);
      if (is_repeat && (is_ahead || there == offsets.at(id))) offsets.erase(id);
    }
    job_.report.warn(
        group_name(name) + " is ahead in Kafka, and keeps those offsets in these topics", kept);
    job_.report.warn(
        group_name(name) +
            " was ahead in Kafka, and is rewound to its position in Cairn in these topics",
        rewound);
    return offsets.empty() ? status() : commit_offsets(job_.kafka, name, offsets);
  }

  status finish() {
    group_states groups = source_.groups;
    status done = translate_offsets(job_, source_, parts_, groups);
    if (done) done = await_open_offsets(job_);  // the check sees what they commit
    if (done) done = watch_.check();
    for (const auto& [name, group] : groups) {
      if (done) done = commit_group(name, group.offsets);
    }
    for (auto& [id, part] : parts_)
      part.progress.is_finished = 1;
    if (done) done = commit_all();
    return done ? watch_.check_afterwards("Stop that client, and repeat the command.") : done;
  }

  void summarize() {
    move_report& report = job_.report;
    report.summarize(job_.flags.dry_run);
    for (const auto& [name, topic] : missing_)
      report.say(fmt::format("topic '{}' is new in Kafka, with {}", name,
                             topic_config_text(topic.config)));
    std::map<std::string, std::vector<std::int32_t>> shifted;
    for (const auto& [id, part] : parts_) {
      if (part.progress.same_below != part.progress.kafka_next)
        shifted[id.topic].push_back(id.number);
    }
    for (const auto& [name, numbers] : shifted)
      report.say(fmt::format("topic '{}': offsets now differ in partition {}", name,
                             fmt::join(numbers, ", ")));
    for (const auto& [id, group] : source_.groups)
      report.say(
          fmt::format("{}: {}", group_name(id), cli::count_of(group.offsets.size(), "offset")));
    report.say("Subscriptions, cursors, tokens, rules and transactional ids stay behind.");
    if (job_.flags.dry_run)
      return report.say(
          fmt::format("Nothing was changed, and the right to write was not checked. The export's "
                      "transactional id and group are '{}'.",
                      name_));
    if (job_.flags.finish)
      report.say(
          "Exported partitions end with a transaction marker. If one holds Debezium's schema "
          "history, append a null record to it: see docs/runbooks/kafka_move.md.");
    report.say(job_.flags.finish
                   ? "Finished. Start the clients on Kafka, with isolation.level=read_committed."
                   : "Stop the clients, and repeat with --finish, which also copies the groups.");
  }

  const move_job& job_;
  const std::string name_ = std::string(k_export_prefix) + job_.cluster.id;
  client_watch watch_{[this] { return look_at_source(); }};
  cairn_topics source_;
  std::set<std::string> unselected_;
  kafka_topics existing_;
  kafka_topics missing_;  // before this pass
  std::uint64_t batch_bytes_ = 1'000'000;
  by_partition<exported_partition> parts_;
  std::vector<offset_range> ranges_;  // of this pass, in Cairn
  kafka_writer writer_{job_.kafka, name_};
};

}  // namespace

status export_topics(const move_job& job) {
  return exporting(job).run();
}

}  // namespace cairn::moving
