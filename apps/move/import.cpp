// Kafka as the growing source of a copy. Each pass copies up to Kafka's present end.
#include "apps/copy/writer.hpp"
#include "apps/move/activity.hpp"
#include "apps/move/import_plan.hpp"
#include "apps/move/import_retention.hpp"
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

std::string route_of(const proto::saved_stream& copy) {
  return "/v1/streams/" + net::url_escaped(copy.name);
}

class kafka_source final : public copying::copy_source {
public:
  kafka_source(const move_job& job, import_plan plan)
      : job_(job), plan_(std::move(plan)), ids_(partitions_of(plan_.source)) {}

  [[nodiscard]] copying::source_traits traits() const override {
    return {.prefix = job_.flags.stream_prefix(),
            .grows = true,
            .finishes_whole_topics = true,
            .refusal = "nothing was imported"};
  }
  [[nodiscard]] const copying::copy_contents& contents() const override { return contents_; }
  [[nodiscard]] copying::copy_mark mark_for(std::uint64_t /*id*/) const override {
    return copying::copy_mark::of_import(job_.kafka.cluster_id());
  }
  status before_finish() override { return watch_.check(); }

  // Without a bound, only the guard of the cluster's retention reads ahead. So the topics that are
  // exempt from it are not read twice.
  status scan(const copying::destination& /*there*/, copying::pacer& /*pace*/,
              const copying::run_handler& take) override {
    job_.report.say("Reading the new records once, to see if they fit the cluster's size limit.");
    std::vector<offset_range> counted = ranges_;
    std::erase_if(counted, [this](const offset_range& one) {
      const imported_settings& own = topics_.at(one.partition.topic).settings;
      return copying::is_spared_copy(own.stream, &own.row);
    });
    return scan_kafka(job_, plan_.source, counted, [&](proto::saved_run& r) {
      r.stream = id_of(counted[r.stream].partition);
      return take(r);
    });
  }

  status read(copying::writer& to) override {
    // The records of earlier passes were compared with Kafka, so these must be the same streams.
    for (const offset_range& one : ranges_) {
      const auto copy = to.there().of(id_of(one.partition));
      const auto known = plan_.copies.partitions.find(one.partition);
      if (copy.id == 0)
        return error{errc::not_found,
                     one.partition.text() + " was deleted in Cairn, or a fork holds its name"};
      if (copy.bounds.next.value() != one.first ||
          (known != plan_.copies.partitions.end() && known->second.id != copy.id))
        return error{errc::unavailable,
                     one.partition.text() + " was changed by another command; repeat this one"};
    }
    run_builder builder(to.there().log_ms, [&to](auto r) { return to.add(std::move(r)); });
    status done = read_kafka(
        job_.kafka, ranges_,
        [&](auto i, auto offset, auto& record) { return add(builder, i, offset, record); },
        [this](auto i, const offset_range& lost) { return note_loss(i, lost); });
    for (std::size_t i = 0; done && i < parts_.size(); ++i)
      done = builder.end_at(parts_[i].place, ranges_[i].end);
    return done ? builder.flush() : done;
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
    writer_.emplace(job_.cluster, *this, copying::guard_options{job_.flags.force, &job_.report},
                    pace_);
    done = writer_->check();
    if (done) done = check_retention_ahead(job_, plan_, watch_.first(), ranges_);
    if (done && !job_.flags.dry_run) done = copy();
    if (done && !job_.flags.dry_run && job_.flags.finish) done = finish();
    if (done) summarize();
    if (done.code() == errc::disk_full)
      return error{errc::disk_full,
                   done.error().detail +
                       "\n  A node's disk is full. Make room, and repeat the command to continue."};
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

  /// The id of a partition in `contents_`.
  [[nodiscard]] std::uint64_t id_of(const partition_id& id) const {
    return topics_.at(id.topic).first + static_cast<std::uint64_t>(id.number) + 1;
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
    if (const std::uint64_t end = first.offsets().end; end < k_dropped_end)
      done = copying::abandon(job_.cluster, {first.id, end, k_dropped_end});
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
        copy_place place{id_of(ids_[i]), now.first, 0, shows_log_time};
        if (copy != plan_.copies.topics.end()) {
          const cairn_partition& s = plan_.copies.partitions.at(ids_[i]);
          place = {place.stream, s.offsets().end, s.last_append_ms, shows_log_time};
          t.had_records |= s.offsets().first < s.offsets().end;
        }
        parts_.push_back({&t, place});
        ranges_.push_back({ids_[i], place.next, now.stable});
      }
      t.was_checked = t.progress.checked_offsets == sum_of_ends(t);
      if (!t.had_records) t.progress.checked_ms = begun_ms_;
      describe(t);
    }
    contents_.has_transactions = true;
    job_.report.expect(ranges_);
  }

  [[nodiscard]] std::uint64_t sum_of_ends(const topic_state& t) const {
    std::uint64_t sum = 0;
    for (std::size_t i = t.first; i < t.end; ++i)
      sum += parts_[i].place.next;
    return sum;
  }

  /// Puts the topic into `contents_`, with its present settings and progress.
  void describe(const topic_state& t) {
    std::vector<std::uint64_t> partitions;
    for (const partition_id& id : std::span(ids_).subspan(t.first, t.end - t.first)) {
      const partition_bounds& now = watch_.first().bounds.at(id);
      proto::saved_stream& s = contents_.streams[partitions.emplace_back(id_of(id))];
      s.name =
          partition_stream(proto::stream_of_topic(id.topic), static_cast<std::uint32_t>(id.number));
      s.bounds = {record_offset(now.first), record_offset(now.stable)};
      s.created_ms = k_setting_max;  // the node lowers it to the present
      s.settings = t.settings.stream;
      s.cursors = {{import_cursor(job_.kafka.cluster_id()), s.bounds.next}};
    }
    v1::TopicRow& row = contents_.kafka.topics[partitions.at(0)] = t.settings.row;
    row.set_partitions(static_cast<std::uint32_t>(partitions.size()));
    t.progress.add_to(row);
    contents_.topics[partitions[0]] = partitions;
  }

  /// Creates the chosen topics, or replaces their rows.
  status put_topics(const std::function<bool(const topic_state&)>& is_chosen) {
    if (auto sent = writer_->flush(); !sent) return sent;
    std::vector<std::uint64_t> chosen;
    for (const auto& [name, t] : topics_) {
      if (!is_chosen(t)) continue;
      describe(t);
      std::ranges::copy(contents_.topics.at(id_of({name, 0})), std::back_inserter(chosen));
    }
    return writer_->open(chosen);
  }

  status copy() {
    status done = copying::probe_gaps(job_.cluster);
    if (done) done = put_topics([](const topic_state& t) { return !t.had_records; });
    if (!done) return done;
    done = writer_->fill();
    if (done.code() == errc::limit_reached)
      return error{done.code(), "the import has stopped, and the same command resumes it: " +
                                    done.error().detail};
    if (done) done = writer_->compare();
    if (done) done = note_pass();
    if (done) warn_of_differences();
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
      if (kept) kept = writer_->flush();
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
    for (const auto& id : ids_) {
      const auto copy = writer_->there().of(id_of(id));
      const std::uint64_t bytes_max = topics_.at(id.topic).settings.stream.retention_bytes;
      if (!job_.flags.finish && bytes_max != 0 && copy.bytes > bytes_max)
        oversized.insert(id.topic);
      if (copy.bounds.lowest.value() > watch_.first().bounds.at(id).first)
        shortened.insert(id.topic);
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
      if (why_left_out(id, group).empty()) add_group(id, group);
    }
    for (auto& [id, s] : contents_.streams)
      s.bounds.lowest = writer_->there().of(id).bounds.lowest;
    if (done) done = writer_->finish();
    if (!done) return done;
    return watch_.check_afterwards(
        "The topics are open already. Stop that client. To get what it has changed, delete them in "
        "Cairn before clients write there, and import them again.");
  }

  /// Removes what Kafka has removed since it was copied.
  status align_starts() {
    backup::name_set longer;
    by_partition<std::uint64_t> shown_ids;  // after a break, they differ from the stored ones
    for (const auto& id : ids_) {
      const proto::saved_stream& copy = contents_.streams.at(id_of(id));
      if (copy.bounds.lowest <= writer_->there().of(id_of(id)).bounds.lowest) continue;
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
    if (auto same = shown_ids.empty() ? status() : writer_->compare(); !same) return same;
    for (const auto& [id, shown_id] : shown_ids) {
      const auto trimmed = job_.link.send(
          "POST", route_of(contents_.streams.at(id_of(id))) + "/trim",
          fmt::format(R"({{"before_offset":{}}})", watch_.first().bounds.at(id).first),
          "application/json", {{"Cairn-Expected-Stream-Id", std::to_string(shown_id)}});
      if (!trimmed) return trimmed.error();
    }
    job_.report.warn("these topics begin with records that Kafka no longer has", longer);
    return {};
  }

  void add_group(const std::string& id, const group_state& group) {
    v1::SavedKafka::Group& saved = contents_.kafka.groups[id];
    saved.set_id(id);
    saved.set_protocol_type("consumer");
    for (const auto& [partition, one] : group.offsets) {
      v1::SavedKafka::Offset& to = *saved.add_offsets();
      to.set_stream_id(id_of(partition));
      to.set_offset(static_cast<std::uint64_t>(std::max<std::int64_t>(one.offset, 0)));
      to.set_negative_offset(std::min<std::int64_t>(one.offset, 0));
      to.set_text(one.text);
    }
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
  client_watch watch_{[this] { return look_at_source(); }};
  std::map<std::string, topic_state> topics_;
  // These three have the same order.
  const std::vector<partition_id> ids_;
  std::vector<partition_state> parts_;
  std::vector<offset_range> ranges_;  // of this pass
  backup::name_set retimed_;
  copying::copy_contents contents_;
  copying::pacer pace_{cli::interrupted()};
  std::optional<copying::writer> writer_;  // once `contents_` has all streams
};

}  // namespace

status import_topics(const move_job& job) {
  auto plan = plan_import(job);
  if (!plan) return plan.error();
  for (const std::string& name : plan->finished)
    job.report.say(fmt::format("topic '{}': already finished", name));
  return plan->source.empty() ? status() : kafka_source(job, *std::move(plan)).run();
}

}  // namespace cairn::moving
