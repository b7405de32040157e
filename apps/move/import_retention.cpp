#include "apps/move/import_retention.hpp"

#include "apps/copy/copy_size.hpp"
#include "apps/move/activity.hpp"
#include "apps/move/kafka/groups.hpp"
#include "apps/move/kafka/reader.hpp"
#include "apps/move/run_builder.hpp"
#include "apps/move/settings.hpp"
#include "apps/session/json_fields.hpp"

namespace cairn::moving {
namespace {

class retention_losses {
public:
  retention_losses(const move_job& job, const kafka_topics& topics, const cairn_topics& copies)
      : job_(job), copies_(copies) {
    for (const auto& [name, topic] : topics) {
      const imported_settings own = import_settings(topic.config, 0);
      if (!copying::is_spared_copy(own.stream, &own.row)) limits_[name] = own.stream;
    }
    for (const auto& [id, copy] : copies.partitions) {
      if (!limits_.contains(id.topic)) continue;
      bytes_[id] = copy.bytes;
      total_bytes_ += copy.bytes;
    }
    // If this fails, announce_import() has warned of it.
    cap_bytes_ = job.link.setting("retention_bytes").value_or(0);
  }

  /// Adds the size of records that are not copied yet, where a limit needs it.
  status measure(const kafka_topics& topics, std::vector<offset_range> rest) {
    std::erase_if(rest, [this](const offset_range& one) {
      const auto limit = limits_.find(one.partition.topic);
      return limit == limits_.end() ||
             (cap_bytes_ == 0 && (!job_.flags.dry_run || limit->second.retention_bytes == 0));
    });
    if (rest.empty()) return {};
    return scan_kafka(job_, topics, rest, [&](const proto::saved_run& r) {
      bytes_[rest[r.stream].partition] += r.bytes.size();
      total_bytes_ += copying::bytes_on_disk(r.bytes.size(), 1);
      return status();
    });
  }

  void find_in_cluster() {
    if (cap_bytes_ != 0 && total_bytes_ > cap_bytes_)
      lines_.push_back(fmt::format("the topics take {}, but the cluster's retention_bytes is {}",
                                   cli::bytes_text(total_bytes_), cli::bytes_text(cap_bytes_)));
  }

  status find_in_topics(const activity& source) {
    std::map<std::uint64_t, std::vector<partition_id>> by_age;
    for (const auto& [id, bounds] : source.bounds) {
      if (!limits_.contains(id.topic)) continue;
      const stream_settings& limit = limits_.at(id.topic);
      if (limit.retention_bytes != 0 && bytes_[id] > limit.retention_bytes)
        note(id,
             fmt::format("it takes {} without compression, but its retention.bytes is {}",
                         cli::bytes_text(bytes_[id]), limit.retention_bytes),
             readers_below(source, id, bounds.stable));
      if (const std::uint64_t first = first_copied(id); first > bounds.first) {
        const readers behind = readers_below(source, id, first);
        if (cap_bytes_ != 0 || !behind.empty())
          note(id,
               fmt::format(
                   "the cluster's retention_bytes or retention_ms, or a trim, has already removed "
                   "the offsets below {}. To copy them again, delete the topic in Cairn",
                   first),
               behind);
      }
      if (limit.retention_ms != 0 && !source.groups.empty())
        by_age[limit.retention_ms].push_back(id);
    }
    for (const auto& [age_ms, ids] : by_age) {
      if (auto found = find_unread(source, ids, age_ms); !found) return found;
    }
    return {};
  }

  status verdict() const {
    if (lines_.empty()) return {};
    std::string text = "Cairn's retention would remove imported records:" + some_lines(lines_);
    if (!job_.flags.force)
      text +=
          "\nRaise a topic's setting in Kafka, or the cluster's with 'cairn settings set'. To "
          "finish anyway and LOSE these records, add --force to --finish.";
    if (!job_.flags.force && !job_.flags.dry_run)
      return error{errc::limit_reached, "not finished, because " + text};
    job_.report.warn(text);
    return {};
  }

private:
  using readers = std::map<std::uint64_t, std::vector<std::string>>;  // by their next offset

  /// A group that has offsets only in other partitions of the topic has read nothing of this one.
  static readers readers_below(const activity& source, const partition_id& id, std::uint64_t end) {
    readers found;
    for (const auto& [name, group] : source.groups) {
      const auto any = group.offsets.lower_bound({id.topic, 0});
      if (any == group.offsets.end() || any->first.topic != id.topic) continue;
      const std::int64_t own = group.offsets.contains(id) ? group.offsets.at(id).offset : 0;
      const auto next = static_cast<std::uint64_t>(std::max<std::int64_t>(own, 0));
      if (next < end && why_left_out(name, group).empty()) found[next].push_back(group_name(name));
    }
    return found;
  }

  [[nodiscard]] std::uint64_t first_copied(const partition_id& id) const {
    return copies_.partitions.contains(id) ? copies_.partitions.at(id).offsets().first : 0;
  }

  /// Records expire up to the first that is young enough. An offset below that one proves no loss:
  /// a group that has read everything may still stand before a transaction's marker.
  status find_unread(const activity& source, const std::vector<partition_id>& ids,
                     std::uint64_t age_ms) {
    const unix_ms oldest_ms = backup::wall_clock_ms() - static_cast<unix_ms>(age_ms);
    if (oldest_ms <= 0) return {};
    const auto kept = offsets_at(job_.kafka, job_.kafka.committed(), ids, oldest_ms);
    if (!kept) return kept.error();
    for (const auto& [id, young] : *kept) {
      const partition_bounds& bounds = source.bounds.at(id);
      const std::uint64_t first = job_.flags.dry_run ? bounds.first : first_copied(id);
      const std::uint64_t end =
          young < 0 ? bounds.stable : std::min(bounds.stable, static_cast<std::uint64_t>(young));
      if (first >= end) continue;
      readers losers;
      for (const auto& [next, names] : readers_below(source, id, end)) {
        const auto time_ms = first_time_in({id, std::max(first, next), end});
        if (!time_ms) return time_ms.error();
        if (*time_ms > 0 && *time_ms < oldest_ms) losers[next] = names;
      }
      if (!losers.empty())
        note(id,
             fmt::format("unread records are older than its retention.ms ({})",
                         cli::duration_text(age_ms)),
             losers);
    }
    return {};
  }

  /// Not positive if the range has no record, or its first has no timestamp and so counts as new.
  result<unix_ms> first_time_in(const offset_range& range) const {
    std::optional<unix_ms> found;
    const record_sink take = [&found](std::size_t, std::uint64_t, const proto::new_record& record) {
      found = record.producer_time_ms.value_or(0);
      return status(error{});  // ends the read
    };
    const status read = job_.flags.dry_run ? read_kafka(job_.kafka, {range}, take)
                                           : read_cairn(job_.cluster, copies_, {range}, take);
    if (!found && !read) return read.error();
    return found.value_or(0);
  }

  void note(const partition_id& id, const std::string& cause, const readers& behind) {
    std::string& line = lines_.emplace_back(id.text() + ": " + cause);
    for (const auto& [next, names] : behind) {
      for (const std::string& name : names)
        line += fmt::format("; {} is at offset {}", name, next);
    }
  }

  const move_job& job_;
  const cairn_topics& copies_;
  std::map<std::string, stream_settings> limits_;  // of the topics that retention applies to
  by_partition<std::uint64_t> bytes_;
  std::uint64_t total_bytes_ = 0;
  std::uint64_t cap_bytes_ = 0;
  std::vector<std::string> lines_;
};

}  // namespace

status scan_kafka(const move_job& job, const kafka_topics& topics,
                  const std::vector<offset_range>& ranges, const copying::run_handler& take) {
  std::vector<copy_place> places;
  places.reserve(ranges.size());
  for (const offset_range& one : ranges) {
    const imported_settings own = import_settings(topics.at(one.partition.topic).config, 0);
    places.push_back({places.size(), one.first, 0, own.shows_log_time});
  }
  run_builder builder(backup::wall_clock_ms(), [&take](proto::saved_run r) { return take(r); });
  const status read = read_kafka(job.kafka, ranges, [&](auto i, auto offset, auto& record) {
    // The copy itself reports a record that Cairn cannot hold.
    return fault_of_record(record).empty() ? builder.add(places[i], offset, record) : status();
  });
  return read ? builder.flush() : read;
}

status check_retention_ahead(const move_job& job, const import_plan& plan, const activity& source,
                             std::vector<offset_range> rest) {
  if (!job.flags.dry_run && (!job.flags.finish || job.flags.force)) return {};
  retention_losses losses(job, plan.source, plan.copies);
  status done = losses.measure(plan.source, std::move(rest));
  losses.find_in_cluster();
  if (done && job.flags.dry_run) {
    // The summary warns if the groups cannot be listed.
    const auto groups = groups_of(job.kafka, partitions_of(plan.source), open_commits::ignore);
    done = losses.find_in_topics({source.bounds, groups ? *groups : group_states()});
  }
  return done ? losses.verdict() : done;
}

status check_retention_at_finish(const move_job& job, const import_plan& plan,
                                 const activity& source) {
  const auto copies =
      list_cairn_topics(job.cluster, job.flags.stream_prefix(),
                        [&plan](const auto& name) { return plan.source.contains(name); });
  if (!copies) return copies.error();
  for (const auto& [id, bounds] : source.bounds) {
    if (!copies->partitions.contains(id))
      return error{errc::not_found, id.text() + " was deleted in Cairn"};
  }
  retention_losses losses(job, plan.source, *copies);
  losses.find_in_cluster();
  const status found = losses.find_in_topics(source);
  return found ? losses.verdict() : found;
}

}  // namespace cairn::moving
