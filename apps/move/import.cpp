// An import is a restore whose source grows. The ends of the unfinished streams are its progress.
#include "apps/backup/page_sender.hpp"
#include "apps/move/activity.hpp"
#include "apps/move/import_plan.hpp"
#include "apps/move/import_retention.hpp"
#include "apps/move/import_room.hpp"
#include "apps/move/kafka/acls.hpp"
#include "apps/move/kafka/groups.hpp"
#include "apps/move/kafka/reader.hpp"
#include "apps/move/progress.hpp"
#include "apps/move/run_builder.hpp"
#include "apps/move/settings.hpp"
#include "net/client/answers.hpp"
#include "proto/topic_policy.hpp"

namespace cairn::moving {
namespace {

using proto::restore_step;

std::string route_of(const cairn_partition& copy) {
  return "/v1/streams/" + net::url_escaped(copy.name);
}

class importing {
public:
  importing(const move_job& job, import_plan plan)
      : job_(job), plan_(std::move(plan)), ids_(partitions_of(plan_.source)) {
    checked_.write = [this](auto page) {
      if (auto fits = room_.check_page(page); !fits) return fits;
      return write_and_compare(job_.cluster, plan_.copies, page);
    };
  }

  status run() {
    status done = watch_.begin(job_.flags.finish);
    if (done) done = resume_drops();
    if (!done) return done;
    const auto unknown = check_same_source(job_, plan_, watch_.first().bounds);
    if (!unknown) return unknown.error();
    done = announce_import(job_, plan_);
    if (done) done = drop_copies(*unknown);
    if (!done) return done;
    prepare();
    done = room_.check_pass(ranges_);
    if (done) done = check_retention_ahead(job_, plan_, watch_.first(), ranges_);
    if (done && !job_.flags.dry_run) done = copy();
    if (done && !job_.flags.dry_run && job_.flags.finish) done = finish();
    if (done) summarize();
    if (done.code() == errc::disk_full)
      return error{errc::disk_full,
                   done.error().detail +
                       "\n  A node's disk is full. Make room, and repeat the command to go on."};
    return done;
  }

private:
  struct topic_state {
    std::size_t first = 0;  // its partitions in `ids_` are [first, end)
    std::size_t end = 0;
    imported_settings settings;
    import_progress progress;
    // Before this pass:
    std::uint64_t tombstone_ms = 0;  // the lower of the values then and now
    bool had_records = false;
    bool was_checked = false;  // the last pass was complete
  };
  struct partition_state {
    topic_state* topic = nullptr;
    copy_place place{};
    std::uint64_t count = 0;  // records of this pass
  };

  result<activity> look_at_source() {
    // Only --finish needs the groups, and a broker that is down keeps them from being listed.
    auto groups =
        job_.flags.finish ? groups_of(job_.kafka, ids_, open_commits::refuse) : group_states();
    auto bounds = groups ? bounds_of(job_.kafka, ids_) : groups.error();
    auto topics = bounds ? selected_topics(job_) : bounds.error();
    if (!topics) return topics.error();
    std::erase_if(*topics, [this](const auto& one) { return plan_.finished.contains(one.first); });
    if (job_.flags.finish && partitions_of(*topics) != ids_)
      return error{errc::unavailable,
                   "Kafka's topics or partitions have changed; repeat the command"};
    return activity{*std::move(bounds), *std::move(groups)};
  }

  status look_at_copies() {
    auto now = list_cairn_topics(job_.cluster, job_.flags.stream_prefix(),
                                 [this](const auto& name) { return topics_.contains(name); });
    if (!now) return now.error();
    plan_.copies = *std::move(now);
    for (std::size_t i = 0; i < ids_.size(); ++i) {
      const auto copy = plan_.copies.partitions.find(ids_[i]);
      copy_place& place = parts_[i].place;
      if (copy == plan_.copies.partitions.end())
        return error{errc::not_found,
                     ids_[i].text() + " was deleted in Cairn, or a fork holds its name"};
      if (place.stream == 0) place.stream = copy->second.id;
      if (copy->second.id != place.stream || copy->second.offsets().end != place.next)
        return error{errc::unavailable,
                     ids_[i].text() + " was changed by another command; repeat this one"};
    }
    return {};
  }

  /// Nothing shows that these are copies of Kafka's present topics. Kafka has none of their
  /// records, so a new copy reads no more than a continued one.
  status drop_copies(const backup::name_set& topics) {
    for (const std::string& name : topics) {
      // A copy that retention has outrun keeps records that exist nowhere else.
      if (name == k_default_stream ||
          import_progress::of(plan_.copies.topics.at(name).row.get()).is_outrun != 0)
        return start_again(
            name,
            fmt::format(
                "Kafka has none of the copied records of topic '{}', and may have recreated it.",
                name));
    }
    job_.report.warn(
        "Kafka has compacted all copied records away, so these topics start again as new streams",
        topics);
    for (const std::string& name : topics) {
      if (auto dropped = drop_copy(name); !dropped) return dropped;
    }
    return {};
  }

  /// Completes each drop_copy() that an earlier pass has begun.
  status resume_drops() {
    for (const auto& [name, source] : plan_.source) {
      const auto first = plan_.copies.partitions.find({name, 0});
      if (first == plan_.copies.partitions.end() || first->second.offsets().end != k_dropped_end)
        continue;
      job_.report.warn(fmt::format(
          "topic '{}' starts again, because an earlier pass has begun to delete its copy", name));
      if (auto dropped = drop_copy(name); !dropped) return dropped;
    }
    return {};
  }

  /// Another import may finish the topic at any time, and clients may then write. But only an
  /// unfinished topic takes the gap, and no import can finish one that has it.
  status drop_copy(const std::string& name) {
    const cairn_partition first = plan_.copies.partitions.at({name, 0});
    plan_.copies.topics.erase(name);
    std::erase_if(plan_.copies.partitions,
                  [&](const auto& one) { return one.first.topic == name; });
    if (job_.flags.dry_run) return {};
    status done;
    if (const std::uint64_t end = first.offsets().end; end < k_dropped_end) {
      proto::backup_page gap{restore_step::fill};
      // The node lowers the time to the present.
      gap.runs.push_back({first.id, end, k_dropped_end - end, 0, k_setting_max, {}, true});
      done = job_.cluster.write(proto::encode_page(gap));
    }
    if (done) {
      const auto gone = job_.link.send("DELETE", route_of(first), {}, {},
                                       {{"Cairn-Expected-Offset", std::to_string(k_dropped_end)}});
      if (gone || gone.code() == errc::not_found) return {};
      done = gone.error();
    }
    return error{done.code(),
                 fmt::format("cannot delete the old copy of topic '{}': {}\n  Repeat the command.",
                             name, done.error().detail)};
  }

  void prepare() {
    for (const auto& [name, source] : plan_.source) {
      const auto copy = plan_.copies.topics.find(name);
      const v1::TopicRow* const row =
          copy == plan_.copies.topics.end() ? nullptr : copy->second.row.get();
      topic_state& t = topics_[name];
      t.first = parts_.size();
      t.end = t.first + static_cast<std::size_t>(source.partitions);
      t.progress = import_progress::of(row);
      t.settings = import_settings(source.config, t.progress.largest_bytes);
      t.tombstone_ms = std::min(t.settings.stream.tombstone_ms,
                                proto::with_times_of(row, t.settings.stream).tombstone_ms);
      const bool shows_log_time = t.settings.shows_log_time;
      for (std::size_t i = t.first; i < t.end; ++i) {
        const partition_bounds& now = watch_.first().bounds.at(ids_[i]);
        copy_place place{0, now.first, 0, shows_log_time};
        if (copy != plan_.copies.topics.end()) {
          const cairn_partition& s = plan_.copies.partitions.at(ids_[i]);
          place = {s.id, s.offsets().end, s.last_append_ms, shows_log_time};
          t.had_records |= s.offsets().first < s.offsets().end;
        }
        parts_.push_back({&t, place});
        ranges_.push_back({ids_[i], place.next, now.stable});
      }
      t.was_checked = t.progress.checked_offsets == sum_of_ends(t);
      if (!t.had_records) t.progress.checked_ms = begun_ms_;
    }
    job_.report.expect(ranges_);
  }

  [[nodiscard]] std::uint64_t sum_of_ends(const topic_state& t) const {
    std::uint64_t sum = 0;
    for (std::size_t i = t.first; i < t.end; ++i)
      sum += parts_[i].place.next;
    return sum;
  }

  /// Creates the chosen topics, or replaces their rows. A command has only whole topics.
  status put_topics(const std::function<bool(const topic_state&)>& is_chosen) {
    status sent = runs_.finish();  // one thread at a time may use the cluster
    backup::page_sender to(job_.cluster, restore_step::open, std::launch::deferred);
    std::uint64_t number = 0;
    for (const auto& [name, t] : topics_) {
      if (!sent || !is_chosen(t)) continue;
      std::vector<proto::saved_stream> streams(t.end - t.first);
      for (std::uint32_t i = 0; i < streams.size(); ++i) {
        const record_offset first(watch_.first().bounds.at(ids_[t.first + i]).first);
        streams[i].name = partition_stream(proto::stream_of_topic(name), i);
        streams[i].bounds = {first, first};
        streams[i].created_ms = k_setting_max;  // the node lowers it to the present
        streams[i].settings = t.settings.stream;
        streams[i].cursors = {{import_mark(job_.kafka.cluster_id()), {}}};
      }
      v1::SavedKafka rows;
      v1::SavedKafka::Topic& topic = *rows.add_topics();
      topic.set_stream_id(streams[0].id = ++number);
      *topic.mutable_row() = t.settings.row;
      topic.mutable_row()->set_partitions(static_cast<std::uint32_t>(streams.size()));
      t.progress.add_to(*topic.mutable_row());
      sent = to.add(std::move(streams), rows);
    }
    return sent ? to.finish() : sent;
  }

  status copy() {
    // This changes nothing but the log's time. A cluster version without gaps refuses it.
    status done = job_.cluster.write(
        proto::encode_page({.step = restore_step::cluster, .has_transactions = true}));
    if (done) done = put_topics([](const topic_state& t) { return !t.had_records; });
    if (done) done = look_at_copies();
    if (!done) return done;
    run_builder builder(plan_.copies.time_ms, [this](auto r) { return runs_.add(std::move(r)); });
    done = read_kafka(
        job_.kafka, ranges_,
        [&](auto i, auto offset, auto& record) { return add(builder, i, offset, record); },
        [this](auto i, const offset_range& lost) { return note_loss(i, lost); });
    for (std::size_t i = 0; done && i < parts_.size(); ++i)
      done = builder.end_at(parts_[i].place, ranges_[i].end);
    if (done) done = builder.flush();
    if (done) done = runs_.finish();
    if (done) done = look_at_copies();
    if (done) done = note_pass();
    if (done) warn_of_differences();
    if (done) warn_of_full_quotas(job_, plan_.copies);
    return done;
  }

  /// One topic's refusal must not make the others late.
  status note_pass() {
    std::set<const topic_state*> passed;
    std::string refusals;
    for (auto& [name, t] : topics_) {
      if (const status safe = check_tombstones(name, t); !safe) {
        refusals += (refusals.empty() ? "" : "\n") + safe.error().detail;
        continue;
      }
      t.progress.checked_ms = begun_ms_;
      t.progress.checked_offsets = sum_of_ends(t);
      passed.insert(&t);
    }
    const status put = put_topics([&](const topic_state& t) { return passed.contains(&t); });
    return put && !refusals.empty() ? error{errc::invalid_argument, refusals} : put;
  }

  status add(run_builder& to, std::size_t i, std::uint64_t offset,
             const proto::new_record& record) {
    partition_state& part = parts_[i];
    topic_state& t = *part.topic;
    if (const std::string fault = fault_of_record(record); !fault.empty()) {
      status kept = to.flush();
      if (kept) kept = runs_.finish();
      if (!kept) return kept;
      return error{
          errc::invalid_argument,
          fmt::format("Cairn cannot hold the record of {} at offset {}: {}.\n  Choose other topics "
                      "with --topic. Or delete the records up to and including it in Kafka.",
                      ids_[i].text(), offset, fault)};
    }
    t.progress.largest_bytes = std::max(t.progress.largest_bytes, size_of(record));
    if (const auto limit = t.settings.stream.max_record_bytes;
        limit != 0 && t.progress.largest_bytes > limit) {
      // Before the record is stored, because a later pass will not see it.
      t.settings = import_settings(plan_.source.at(ids_[i].topic).config, t.progress.largest_bytes);
      if (auto put = put_topics([&t](const auto& one) { return &one == &t; }); !put) return put;
    }
    status added = to.add(part.place, offset, record);
    if (part.place.shows_log_time && record.producer_time_ms != part.place.time_ms)
      retimed_.insert(ids_[i].topic);
    ++part.count;
    job_.report.copied(i, record);
    return added;
  }

  status note_loss(std::size_t i, const offset_range& lost) {
    // align_starts() cannot trim this stream.
    if (lost.partition == partition_id{std::string(k_default_stream), 0} &&
        parts_[i].topic->settings.stream.compact != 0 && parts_[i].place.time_ms != 0)
      return start_again(lost.partition.topic,
                         "Kafka has removed records of topic 'default' before they were copied, so "
                         "deleted keys could come back.");
    job_.report.warn(
        fmt::format("{}: Kafka has removed offsets {} to {} before they were copied; "
                    "they become a gap",
                    lost.partition.text(), lost.first, lost.end - 1));
    topic_state& t = *parts_[i].topic;
    // The gap of a compacted topic may have had tombstones, so what is before it must go.
    if (t.settings.stream.compact != 0 || parts_[i].place.time_ms == 0 || t.progress.is_outrun != 0)
      return {};
    t.progress.is_outrun = 1;
    return put_topics([&t](const topic_state& one) { return &one == &t; });
  }

  /// Kafka keeps a tombstone for delete.retention.ms after it has removed the values before it.
  /// Later, any gap may hide one for a value that was copied. A refusal leaves `checked_ms` as it
  /// is, so the next pass refuses too.
  status check_tombstones(const std::string& name, const topic_state& t) {
    const auto now_ms = static_cast<std::uint64_t>(backup::wall_clock_ms());
    if (t.settings.stream.compact == 0 || now_ms < t.progress.checked_ms + t.tombstone_ms)
      return {};
    std::vector<offset_range> gapped;
    std::uint64_t copied = 0;
    for (std::size_t i = t.first; i < t.end; ++i) {
      if (parts_[i].count == ranges_[i].end - ranges_[i].first) continue;
      gapped.push_back(ranges_[i]);
      copied += parts_[i].count;
    }
    if (t.had_records && t.was_checked && gapped.empty()) return {};
    if (!t.had_records) {  // no value is deleted if Kafka still has them all
      status read = read_kafka(job_.kafka, gapped, [&copied](auto, auto, auto&) {
        --copied;
        return status();
      });
      if (!read || copied == 0) return read;
    }
    return start_again(name, fmt::format("the copy of topic '{}' was behind for longer than its "
                                         "delete.retention.ms ({}). Compaction may have removed a "
                                         "tombstone meanwhile, and its key would come back.",
                                         name, cli::duration_text(t.tombstone_ms)));
  }

  void warn_of_differences() {
    backup::name_set shortened;
    backup::name_set oversized;
    for (const auto& [id, copy] : plan_.copies.partitions) {
      const std::uint64_t bytes_max = topics_.at(id.topic).settings.stream.retention_bytes;
      if (!job_.flags.finish && bytes_max != 0 && copy.bytes > bytes_max)
        oversized.insert(id.topic);
      if (copy.offsets().first > watch_.first().bounds.at(id).first) shortened.insert(id.topic);
    }
    job_.report.warn("the cluster's retention or a trim has removed copied records of these topics",
                     shortened);
    job_.report.warn(
        "after --finish, Cairn removes records that Kafka still has, because without compression "
        "they exceed the retention.bytes of these topics",
        oversized);
    job_.report.warn(
        "with LogAppendTime, timestamps cannot fall or lie in the future, so some have changed in "
        "these topics",
        retimed_);
  }

  status finish() {
    status done = watch_.check();
    if (done) done = align_starts();
    if (done) done = check_retention_at_finish(job_, plan_, watch_.first());
    for (const auto& [id, group] : watch_.first().groups) {
      if (done && why_left_out(id, group).empty()) done = add_group(id, group);
    }
    if (done) done = watch_.check();
    backup::page_sender to(job_.cluster, restore_step::finish, std::launch::deferred, true);
    for (const auto& [name, t] : topics_) {
      std::vector<proto::saved_stream> streams;
      for (std::size_t i = t.first; i < t.end; ++i) {
        proto::saved_stream& s = streams.emplace_back(plan_.copies.partitions.at(ids_[i]));
        s.settings = t.settings.stream;
        s.cursors = {{import_cursor(job_.kafka.cluster_id()), s.bounds.next}};
      }
      if (done) done = to.add(std::move(streams), {});
    }
    if (done) done = to.finish();
    if (!done) return done;
    return watch_.check_afterwards(
        "The topics are open already. Stop that client. To get what it has changed, delete them in "
        "Cairn before clients write there, and import them again.");
  }

  /// Removes what Kafka has removed since it was copied.
  status align_starts() {
    backup::name_set longer;
    by_partition<std::uint64_t> shown_ids;  // after a break, they differ from the stored ones
    for (const auto& [id, copy] : plan_.copies.partitions) {
      if (watch_.first().bounds.at(id).first <= copy.offsets().first) continue;
      // A trim would open the stream 'default' before its time.
      if (topics_.at(id.topic).progress.is_outrun != 0 || copy.name == k_default_stream) {
        longer.insert(id.topic);
        continue;
      }
      const auto body = job_.link.send("GET", route_of(copy) + "?consistency=linearizable", {}, {});
      if (!body) return body.error();
      shown_ids[id] = net::number_of(net::answer_object(*body), "stream_id").value_or(0);
    }
    // Another stream may take a name at any time. This proves that the ids are those of the copies.
    if (auto same = shown_ids.empty() ? status() : look_at_copies(); !same) return same;
    for (const auto& [id, shown_id] : shown_ids) {
      const auto trimmed = job_.link.send(
          "POST", route_of(plan_.copies.partitions.at(id)) + "/trim",
          fmt::format(R"({{"before_offset":{}}})", watch_.first().bounds.at(id).first),
          "application/json", {{"Cairn-Expected-Stream-Id", std::to_string(shown_id)}});
      if (!trimmed) return trimmed.error();
    }
    job_.report.warn("these topics begin with records that Kafka no longer has", longer);
    return {};
  }

  status add_group(const std::string& id, const group_state& group) {
    v1::SavedKafka::Group saved;
    saved.set_id(id);
    saved.set_protocol_type("consumer");
    for (const auto& [partition, one] : group.offsets) {
      v1::SavedKafka::Offset& to = *saved.add_offsets();
      to.set_stream_id(plan_.copies.partitions.at(partition).id);
      to.set_offset(static_cast<std::uint64_t>(std::max<std::int64_t>(one.offset, 0)));
      to.set_negative_offset(std::min<std::int64_t>(one.offset, 0));
      to.set_text(one.text);
    }
    return backup::send_group(job_.cluster, saved);
  }

  void summarize() {
    move_report& report = job_.report;
    report.summarize(job_.flags.dry_run);
    for (const auto& [name, t] : topics_) {
      if (t.settings.is_raised)
        report.say(
            fmt::format("topic '{}': raised max.message.bytes to {}, to fit its largest "
                        "record without compression",
                        name, t.settings.stream.max_record_bytes));
    }
    const auto groups = job_.flags.finish ? watch_.first().groups
                                          : groups_of(job_.kafka, ids_, open_commits::ignore);
    if (!groups) report.warn(groups.error().detail);
    for (const auto& [id, group] : groups ? *groups : group_states()) {
      const std::string_view why = why_left_out(id, group);
      if (why.empty()) {
        report.say(
            fmt::format("{}: {}", group_name(id), cli::count_of(group.offsets.size(), "offset")));
      } else if (group.offsets.empty()) {
        report.say(fmt::format("{} is left out: {}", group_name(id), why));
      } else {
        report.warn(fmt::format("{} is left out: {}", group_name(id), why));
      }
    }
    if (groups && groups->empty()) report.say("Kafka shows no group to this login.");
    report.say("Users, ACLs, quotas and transactional ids stay behind.");
    const auto rules = acl_advice(job_.kafka);
    if (!rules) report.warn(rules.error().detail);
    // librdkafka 2.0 reports a refusal as an empty list.
    if (rules && rules->empty())
      report.say("Kafka shows no ACL. It has none, or this login lacks Describe on the cluster.");
    if (rules && !rules->empty())
      report.say(fmt::format("Suggested rules for the ACLs, not applied:\n  {}",
                             fmt::join(*rules, "\n  ")));
    if (job_.flags.dry_run) return report.say("Nothing was changed.");
    report.say(job_.flags.finish ? "Finished. Start the clients on Cairn."
                                 : "The topics are unfinished. Stop their clients, and repeat with "
                                   "--finish, which also copies the groups.");
  }

  const move_job& job_;
  const std::uint64_t begun_ms_ = static_cast<std::uint64_t>(backup::wall_clock_ms());
  import_plan plan_;
  import_room room_{job_, plan_};
  client_watch watch_{[this] { return look_at_source(); }};
  std::map<std::string, topic_state> topics_;
  // These three have the same order.
  const std::vector<partition_id> ids_;
  std::vector<partition_state> parts_;
  std::vector<offset_range> ranges_;  // of this pass
  backup::name_set retimed_;
  backup::cluster_access checked_;
  // Last, because its thread uses the members above.
  backup::page_sender runs_{checked_, restore_step::fill, std::launch::async};
};

}  // namespace

status import_topics(const move_job& job) {
  auto plan = plan_import(job);
  if (!plan) return plan.error();
  for (const std::string& name : plan->finished)
    job.report.say(fmt::format("topic '{}': already finished", name));
  return plan->source.empty() ? status() : importing(job, *std::move(plan)).run();
}

}  // namespace cairn::moving
