// A restore keeps its progress in the cluster: it marks each unfinished stream with a cursor.
#include "apps/backup/restore.hpp"

#include "apps/backup/consumer_restore.hpp"
#include "apps/backup/copy_size.hpp"
#include "apps/backup/opening.hpp"
#include "apps/backup/page_sender.hpp"
#include "apps/backup/saved_cluster.hpp"
#include "proto/lost_records.hpp"
#include "proto/undo_mark.hpp"
#include "storage/base/checksum.hpp"
#include "storage/base/text.hpp"
#include "storage/base/topic.hpp"

#include <fmt/format.h>

namespace cairn::backup {
namespace {

using proto::restore_step;

error marked_by_another(const std::string& name, std::string_view mark) {
  std::string other = "restore with another time, position or prefix; finish that restore";
  const auto undo = proto::undo_mark::parse(mark);
  if (undo && undo->holder)
    return {errc::already_exists,
            fmt::format("stream '{}' belongs to an unfinished merge; finish that with 'cairn undo "
                        "{} --merge'",
                        name, first_partition_of(name))};
  if (undo) other = fmt::format("undo; finish that with --position {}", undo->position);
  return {
      errc::already_exists,
      fmt::format("stream '{}' belongs to an unfinished {}, or delete the stream", name, other)};
}

class restoring {
public:
  restoring(const cluster_access& cluster, restore_plan plan, const restore_options& options,
            pacer& pace)
      : cluster_(cluster),
        plan_(std::move(plan)),
        options_(options),
        pace_(pace),
        prefix_(options.as.value_or(options.prefix)) {
    const std::string what =
        fmt::format("{} {} {} {} {}", plan_.source.cluster_id, plan_.source.prefix,
                    plan_.source.position, options.prefix, prefix_);
    mark_ = fmt::format("{}{:016x}", proto::k_restore_mark, checksum64(as_byte_span(what)));
    const auto adapt = [this](std::string& name, stream_settings& settings) {
      name.replace(0, options_.prefix.size(), prefix_);
      if (options_.no_retention) settings = {.max_record_bytes = settings.max_record_bytes};
    };
    for (auto& [id, s] : plan_.streams) {
      adapt(s.name, s.settings);
      if (options.no_retention) s.durable.expiry = {};
      ids_[s.name] = id;
    }
    for (auto& [name, settings] : plan_.cluster.defaults) {
      adapt(name, settings);
      if (settings != stream_settings{}) summary_.defaults.insert(name);
    }
  }

  result<restore_summary> run(const run_source& from) {
    // An empty command brings the log's time up to date.
    status done =
        options_.dry_run ? status() : cluster_.write(proto::encode_page({restore_step::cluster}));
    if (done) done = look();
    if (done && options_.check_cluster) done = options_.check_cluster(mark_, resumes_);
    if (done) done = leave_out_existing();
    if (done) leave_out_partial_topics();
    if (done && !options_.dry_run) done = check_times();
    if (done && !options_.dry_run && !plan_.kafka.empty())
      done = require_kafka("Nothing was restored. The backup has Kafka topics or groups");
    if (done && !options_.dry_run) done = require_gaps();
    if (done) done = choose_consumers(cluster_, options_, plan_, summary_.consumers);
    if (done && options_.check_room) done = check_room(from);
    if (done && options_.before_writing) done = announce();
    if (done) done = options_.dry_run ? add_consumers() : write(from);
    if (done && options_.dry_run && options_.before_finishing) done = options_.before_finishing();
    if (!done) return done.error();
    for (const auto& [id, s] : plan_.streams) {
      summary_.streams.insert(s.name);
      summary_.records += s.bounds.next.since(s.bounds.lowest);
    }
    summary_.records -= gap_offsets_;
    summary_.kafka = plan_.topics_and_groups();
    return std::move(summary_);
  }

private:
  /// A stream in the cluster that has the same name as one in the plan.
  struct existing {
    std::uint64_t id = 0;
    log_range bounds;
    unix_ms created_ms = 0;
    bool ours = false;
  };

  [[nodiscard]] bool is_undo() const { return !plan_.removals.empty(); }
  [[nodiscard]] std::launch sending() const {
    return is_undo() ? std::launch::deferred : std::launch::async;
  }

  /// An undo has a mark for each stream, because the next attempt may find other removals.
  [[nodiscard]] std::string mark_for(std::uint64_t id) const {
    return is_undo() ? plan_.undo_mark_of(id).text() : mark_;
  }

  [[nodiscard]] std::string_view advice_after(errc code) const {
    if (!plan_.merge_marks.empty()) return "The cluster keeps their records.";
    if (is_undo() && (code == errc::not_found || code == errc::corruption))
      return "They have the records that were copied so far; delete them when you have read those.";
    if (is_undo()) return "The same command resumes it. To give up, delete them.";
    if (code != errc::corruption || plan_.read_records) return "The same command resumes it.";
    return "If the backup is damaged, delete them, find a good one with 'cairn backup verify "
           "--all', and use --backup. With --replace, use a new cluster.";
  }

  status check_room(const run_source& from) {
    copy_size::by_stream copied_to;
    for (const auto& [id, there] : present_)
      copied_to[id] = there.bounds.next.value();
    return options_.check_room(size_.emplace(plan_, from, pace_, std::move(copied_to)));
  }

  [[nodiscard]] cluster_access for_records() {
    if (!size_ || !options_.recheck_room) return cluster_;
    copy_size::by_stream ids;
    for (const auto& [id, there] : present_)
      ids[id] = there.id;
    return size_->deducting(cluster_, ids, options_.recheck_room);
  }

  [[nodiscard]] status announce() const {
    if (consumer_count_ == 0) return options_.before_writing({});
    name_set unfilled;
    name_set unplaced;  // subscriptions get all their records
    name_set unknown;
    for (const auto& [id, s] : plan_.streams) {
      const auto there = present_.find(id);
      if (s.bounds.lowest == s.bounds.next ||
          (there != present_.end() && there->second.bounds.next >= s.bounds.next))
        continue;
      unfilled.insert(s.name);
      const auto places = plan_.places.find(id);
      if (places == plan_.places.end() || prefix_ != options_.prefix ||
          plan_.streams.size() > proto::k_passed_copies_max) {
        unplaced.insert(s.name);
      } else {
        unknown.insert(places->second.unknown().begin(), places->second.unknown().end());
      }
    }
    auto found = consumers_of(cluster_, prefix_, unfilled, unplaced);
    if (!found) return found.error();
    found->subscriptions.merge(unknown);
    return options_.before_writing(*found);
  }

  status write(const run_source& from) {
    const std::uint64_t first_position = resumes_ && !is_undo() ? 0 : end_position_;
    status done = open_streams(cluster_, plan_,
                               {last_id_, [this](std::uint64_t id) { return mark_for(id); },
                                options_.prefix.empty() && plan_.source.prefix.empty(), sending()});
    if (done) done = look();
    if (done) leave_out_reserved();
    if (done) lower_starts(&log_range::next);
    if (done) done = fill(from);
    if (done) lower_starts(&log_range::lowest);
    if (done) done = look();
    if (done) done = compare(from, first_position);
    if (done) done = add_consumers();  // while the marks make a repeated restore resume
    if (done) done = add_offsets();    // likewise
    if (done && options_.before_finishing) done = options_.before_finishing();
    if (done) done = finish();
    if (!done)
      return error{
          done.code(),
          fmt::format("{}\n  The restore is not finished, and its streams refuse appends. {}",
                      done.error().detail, advice_after(done.code()))};
    if (look()) note_expiring();
    return {};
  }

  /// A run of the backup comes back from the cluster as exactly one run. Gaps may merge.
  void add_to_digest(std::uint64_t& digest, const proto::saved_run& r) const {
    if (r.is_gap()) return;
    const auto time_ms = static_cast<std::uint64_t>(options_.clamp_times ? 0 : r.time_ms);
    const std::array facts{digest, r.offset, r.count, time_ms};
    digest = checksum64(r.bytes.span(), checksum64(byte_span(std::as_bytes(std::span(facts)))));
  }

  status look() {
    present_.clear();
    others_.clear();
    const bool has_consumers = !plan_.consumers.names().empty();
    return cluster_.list_streams(prefix_, [&](proto::backup_page& page) {
      end_position_ = page.end;
      last_id_ = page.last_stream_id;
      log_ms_ = page.time_ms;
      consumer_count_ = consumer_count(page);
      for (const auto& [name, settings] : page.defaults)
        has_defaults_.insert(name);
      for (const proto::saved_stream& s : page.streams) {
        const std::string_view mark = mark_of(s);
        if (has_consumers && mark != mark_ && s.bounds.lowest != s.bounds.next)
          others_.insert(s.name);
        const auto found = ids_.find(s.name);
        if (found == ids_.end() && !mark.empty()) summary_.unfinished.insert(s.name);
        if (found == ids_.end()) continue;
        const bool ours = mark == mark_for(found->second);
        present_[found->second] = {s.id, s.bounds, s.created_ms, ours};
        resumes_ |= ours;
        if (!mark.empty() && !ours) return status(marked_by_another(s.name, mark));
      }
      return status();
    });
  }

  status leave_out_existing() {
    std::erase_if(summary_.defaults,
                  [this](const auto& name) { return has_defaults_.contains(name); });
    std::erase_if(plan_.cluster.defaults, [this](const auto& row) {
      return options_.skip_existing || !summary_.defaults.contains(row.first);
    });
    for (const auto& [id, there] : present_) {
      const proto::saved_stream& s = plan_.streams.at(id);
      const bool is_default = s.name == k_default_stream;
      // Every cluster has this stream, so it is a conflict only if it has records.
      const bool is_free = is_default && there.bounds.next.value() == 0 &&
                           (s.bounds.next.value() > 0 || !options_.skip_existing);
      if (there.ours || is_free) continue;
      const bool same = there.created_ms == s.created_ms;
      const bool finished =
          resumes_ && (same || (s.created_ms > log_ms_ && there.bounds.next >= s.bounds.next));
      const bool unused = is_default && s.bounds.next.value() == 0;
      if (!finished && !options_.skip_existing && !unused)
        return error{
            errc::already_exists,
            fmt::format("stream '{}' already exists; nothing was restored. Use {}--as for "
                        "other names, or --skip-existing to restore only the other streams",
                        s.name,
                        is_undo() && !options_.as ? "--merge to keep its records too, " : "")};
      if (!unused) summary_.skipped.insert(s.name);
      if (s.bounds.lowest != s.bounds.next &&
          (!same || there.bounds.lowest > s.bounds.lowest || there.bounds.next < s.bounds.next))
        summary_.lacking.insert(s.name);
      plan_.streams.erase(id);
    }
    return {};
  }

  // A topic that exists gets no further partitions. Those that a first attempt has opened belong to
  // their topic already.
  void leave_out_partial_topics() {
    const auto is_planned = [this](std::uint64_t id) { return plan_.streams.contains(id); };
    std::erase_if(plan_.topics, [&](const auto& topic) {
      if (std::ranges::all_of(topic.second, is_planned)) return false;
      for (const std::uint64_t id : topic.second) {
        if (present_.contains(id)) continue;
        const proto::saved_stream s = std::move(plan_.streams.extract(id).mapped());
        summary_.skipped.insert(s.name);
        if (s.bounds.lowest != s.bounds.next) summary_.lacking.insert(s.name);
      }
      plan_.kafka.topics.erase(topic.first);
      return true;
    });
    plan_.kafka.keep(is_planned);
  }

  // The copy of a resumed undo may start below the plan: its source's retention has moved on, or
  // another node has named the start in a gap. For a higher start, see has_lost_start().
  void lower_starts(record_offset log_range::*to) {
    for (auto& [id, s] : plan_.streams) {
      if (is_undo() && present_[id].ours)
        s.bounds.lowest = std::min(s.bounds.lowest, present_[id].bounds.*to);
    }
  }

  /// Only after fill(). A copy that starts above the plan lacks nothing if only gaps lie between.
  [[nodiscard]] bool has_lost_start(const proto::saved_stream& s, const existing& there) const {
    const auto gaps = leading_gaps_.find(there.id);
    return there.bounds.lowest > s.bounds.lowest &&
           (gaps == leading_gaps_.end() || there.bounds.lowest.value() > gaps->second);
  }

  // The list of streams does not show reserved names, but open() could not create those streams.
  void leave_out_reserved() {
    std::erase_if(plan_.streams, [this](const auto& row) {
      return !present_.contains(row.first) && summary_.reserved.insert(row.second.name).second;
    });
  }

  [[nodiscard]] status check_times() const {
    for (const auto& [id, s] : plan_.streams) {
      const unix_ms newest_ms = std::max(s.created_ms, s.last_append_ms);
      if (newest_ms > log_ms_ && !options_.clamp_times)
        return error{
            errc::invalid_argument,
            fmt::format(
                "stream '{}' has timestamps up to {}, but the cluster's time is {}; nothing was "
                "restored. If that time is right, add --clamp-times",
                s.name, utc_text(newest_ms), utc_text(log_ms_))};
    }
    return {};
  }

  // Retention by age takes effect later, so fill() checks for that case.
  void note_expiring() {
    for (const auto& [id, s] : plan_.streams) {
      const unix_ms end_ms = s.durable.expiry.at_ms;
      if (has_lost_start(s, present_[id]) || (end_ms != 0 && end_ms <= log_ms_))
        summary_.expiring.insert(s.name);
    }
  }

  /// Sends a command that changes nothing, and that an earlier cluster version refuses.
  status require_kafka(std::string_view why) {
    proto::backup_page page{restore_step::fill};
    proto::attach(page, v1::SavedKafka());
    const status able = cluster_.write(proto::encode_page(page));
    takes_kafka_ = able.ok();
    if (able) return {};
    return error{able.code(),
                 fmt::format("{}\n  {}, which need cluster version 5; see 'cairn cluster version'.",
                             able.error().detail, why)};
  }

  /// Likewise, for gaps and transactions.
  [[nodiscard]] status try_later_page() const {
    return cluster_.write(
        proto::encode_page({.step = restore_step::cluster, .has_transactions = true}));
  }

  [[nodiscard]] status require_gaps() const {
    const bool needed = std::ranges::any_of(plan_.streams, [this](const auto& row) {
      return has_later_settings(row.second.settings) || plan_.compact_to.contains(row.first) ||
             plan_.hidden.first_in({row.first, 0, row.second.bounds.next.value(), 0, 0, {}});
    });
    if (!needed) return {};
    const status able = try_later_page();
    return able ? able : error{able.code(), able.error().detail + "\n  Nothing was restored."};
  }

  status fill(const run_source& from) {
    for (const auto& [id, s] : plan_.streams) {
      const auto [first, copied] = present_[id].bounds;
      if (is_undo() && std::min(s.bounds.lowest, first) < copied && copied < s.bounds.next &&
          plan_.purged_offset[id] > copied.value())
        return purged_meanwhile(s.name);
    }
    const cluster_access checked = for_records();
    page_sender to(checked, restore_step::fill, sending());
    std::uint64_t sent_at_bytes = pace_.bytes;
    for (const auto& [id, there] : present_) {
      if (is_undo()) copied_before_[there.id] = there.bounds.next.value();
    }
    for (const auto& [name, row] : plan_.consumers.subscriptions)
      positions_.want(row.position());
    for (const auto& [name, row] : plan_.consumers.cursors)
      positions_.want(row.position());
    const status read = read_planned(from, plan_, pace_, [&](proto::saved_run& r) -> status {
      std::uint64_t& digest = digests_[r.stream];
      if (!is_undo()) add_to_digest(digest, r);
      const proto::saved_stream& s = plan_.streams.at(r.stream);
      if (proto::is_lost(r.bytes.text())) summary_.lost.insert(s.name);
      const auto age_ms = static_cast<unix_ms>(s.settings.retention_ms);
      if (age_ms != 0 && r.time_ms + age_ms < log_ms_) summary_.expiring.insert(s.name);
      const existing& there = present_[r.stream];
      r.stream = there.id;
      if (!r.is_gap()) positions_.pass_saved(r);
      if (is_undo() && r.is_gap()) {
        std::uint64_t& end = leading_gaps_.emplace(there.id, s.bounds.lowest.value()).first->second;
        if (end == r.offset) end += r.count;
      }
      if (r.sparse) gap_offsets_ += r.count - proto::spread_of(r).count;
      if (r.offset + r.count <= there.bounds.next.value()) return {};
      // The source of an undo may have been compacted since an earlier attempt. So its runs may end
      // elsewhere, and only those of this attempt can be compared.
      if ((r.is_gap() || is_undo()) && r.offset < there.bounds.next.value())
        split_off(r, there.bounds.next.value() - r.offset);
      if (is_undo()) add_to_digest(digest, r);
      if (!takes_kafka_ && has_kafka_fields(r)) {
        status able = to.finish();  // one thread at a time may write
        if (able) able = require_kafka("The backup has records of Kafka clients");
        if (!able) return able;
      }
      // A small run keeps its whole parcel in memory.
      if (pace_.bytes - sent_at_bytes > 16 * proto::k_page_bytes) {
        sent_at_bytes = pace_.bytes;
        if (auto sent = to.send(); !sent) return sent;
      }
      return to.add(std::move(r));
    });
    return read ? to.finish() : read;
  }

  /// The cluster's retention may have taken the oldest records, also while they were read back.
  /// Then only the live ones and those that were `read` can be compared.
  status leave_out_expired(const run_source& from, range_set read) {
    bool has_expired = false;
    for (const auto& [id, s] : plan_.streams) {
      const existing& there = present_[id];
      has_expired |= has_lost_start(s, there);
      if (there.bounds.lowest < there.bounds.next)
        read.add({there.id, there.bounds.lowest.value(), there.bounds.next.value()});
    }
    if (!has_expired) return {};
    if (is_undo())
      return error{errc::not_found,
                   "the cluster's retention has removed restored records; raise it with 'cairn "
                   "settings set', and start again"};
    digests_.clear();
    positions_.forget_saved();
    return read_planned(from, plan_, pace_, [&](proto::saved_run& r) {
      std::uint64_t& digest = digests_[r.stream];
      r.stream = present_[r.stream].id;
      while (const auto range = read.first_in(r)) {
        if (range->first > r.offset) split_off(r, range->first - r.offset);
        const proto::saved_run part = split_off(r, range->end - r.offset);
        add_to_digest(digest, part);
        if (!part.is_gap()) positions_.pass_saved(part);
      }
      return status();
    });
  }

  status compare(const run_source& from, std::uint64_t first_position) {
    range_set seen;
    std::unordered_map<std::uint64_t, std::uint64_t> stored;  // digests, by id in the cluster
    for (const auto& [id, s] : plan_.streams)
      stored[present_[id].id] = 0;
    status read =
        cluster_.read_runs(prefix_, first_position, end_position_, [&](proto::backup_page& page) {
          for (const proto::saved_run& r : page.runs) {
            const auto digest = stored.find(r.stream);
            if (r.count == 0 || digest == stored.end()) continue;
            seen.add({r.stream, r.offset, r.offset + r.count});
            if (r.is_gap() || (is_undo() && r.offset < copied_before_[r.stream])) continue;
            add_to_digest(digest->second, r);
            positions_.pass_stored(r);
          }
          return pace_.pass(page);
        });
    // Consumers go on from the end of the restored records, so later appends must not move it.
    const std::uint64_t end = end_position_;
    if (read) read = look();
    end_position_ = end;
    if (read) read = leave_out_expired(from, std::move(seen));
    if (!read) return read;
    for (const auto& [id, s] : plan_.streams) {
      const existing& there = present_[id];
      if (there.id == 0 || there.bounds.lowest < s.bounds.lowest ||
          there.bounds.next != s.bounds.next || stored[there.id] != digests_[id])
        return error{
            errc::corruption,
            fmt::format("stream '{}' differs from its source. Delete it, and restore again",
                        s.name)};
    }
    return {};
  }

  status add_consumers() {
    const filled_cluster filled{positions_, end_position_, others_,
                                [this](std::uint64_t id) { return present_[id].id; }};
    return restore_consumers(cluster_, plan_, filled, options_.dry_run, summary_.consumers);
  }

  status add_offsets() {
    for (const auto& [id, group] : plan_.kafka.groups) {
      v1::SavedKafka::Group own;
      own.set_id(id);
      own.set_protocol_type(group.protocol_type());
      for (const v1::SavedKafka::Offset& one : group.offsets()) {
        if (plan_.streams.contains(one.stream_id()))
          (*own.add_offsets() = one).set_stream_id(present_[one.stream_id()].id);
      }
      if (auto sent = send_group(cluster_, own); !sent) return sent;
    }
    return {};
  }

  /// The old cluster may have committed the records that this restore aborts.
  status find_borders() {
    if (is_undo() || plan_.open.size() == 0) return {};
    const auto now = read_cluster(cluster_);
    if (!now || now->breaks().count() == 0) return now ? status() : now.error();
    for (const auto& [id, s] : plan_.streams) {
      if (const auto open = plan_.open.first_in({id, 0, s.bounds.next.value(), 0, 0, {}}))
        plan_.places[id].set_after_first_open(open->first + 1);
    }
    return {};
  }

  status finish() {
    if (auto found = find_borders(); !found) return found;
    // For the cluster's journal. A version that refuses the flag has none.
    const status able = plan_.has_transactions ? try_later_page() : status();
    if (!able && able.code() != errc::unsupported) return able;
    page_sender to(cluster_, restore_step::finish, sending(), plan_.has_transactions && able.ok());
    if (!plan_.merge_marks.empty()) to.keep_together();
    for (auto& [id, s] : plan_.streams) {
      s.id = present_[id].id;
      const auto places = plan_.places.find(id);
      if (auto sent = to.add(s, places == plan_.places.end() ? nullptr : &places->second); !sent)
        return sent;
    }
    return to.finish();
  }

  const cluster_access& cluster_;
  restore_plan plan_;
  const restore_options& options_;
  pacer& pace_;
  const std::string prefix_;  // in the cluster
  std::string mark_;
  std::optional<copy_size> size_;
  position_map positions_;
  std::uint64_t gap_offsets_ = 0;
  std::unordered_map<std::uint64_t, std::uint64_t> copied_before_;  // offsets, by id in the cluster
  std::unordered_map<std::uint64_t, std::uint64_t> leading_gaps_;   // their ends, likewise
  // These use the stream ids of the backup.
  std::unordered_map<std::string, std::uint64_t> ids_;
  std::unordered_map<std::uint64_t, existing> present_;
  std::unordered_map<std::uint64_t, std::uint64_t> digests_;
  // The state of the cluster at the latest look().
  std::uint64_t end_position_ = 0;
  std::uint64_t last_id_ = 0;
  unix_ms log_ms_ = 0;
  std::uint64_t consumer_count_ = 0;
  name_set has_defaults_;
  name_set others_;  // see filled_cluster
  bool resumes_ = false;
  bool takes_kafka_ = false;  // the cluster has said so
  restore_summary summary_;
};

}  // namespace

error purged_meanwhile(const std::string& stream) {
  return {errc::not_found, fmt::format("the source of '{}' was compacted meanwhile, so deleted "
                                       "keys could come back; start again",
                                       stream)};
}

result<restore_summary> restore(const cluster_access& cluster, target& from, restore_plan plan,
                                const restore_options& options, pacer& pace) {
  const auto objects = from.list("");
  if (!objects) return objects.error();
  if (auto whole = check_present(plan.source, *objects); !whole) return whole.error();
  return restore(cluster, runs_in(from), std::move(plan), options, pace);
}

result<restore_summary> restore(const cluster_access& cluster, const run_source& from,
                                restore_plan plan, const restore_options& options, pacer& pace) {
  if (options.as && options.as->find(k_partition_mark) != std::string::npos)
    return error{errc::invalid_argument,
                 "--as: names with '~' are for the partitions of Kafka topics"};
  return restoring(cluster, std::move(plan), options, pace).run(from);
}

}  // namespace cairn::backup
