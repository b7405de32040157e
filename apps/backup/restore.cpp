#include "apps/backup/restore.hpp"

#include "apps/backup/consumer_restore.hpp"
#include "apps/backup/restore_source.hpp"
#include "apps/backup/saved_cluster.hpp"
#include "proto/cluster_version.hpp"
#include "proto/lost_records.hpp"
#include "storage/base/text.hpp"
#include "storage/base/topic.hpp"

#include <fmt/format.h>

namespace cairn::backup {
namespace {

using copying::destination;

/// The streams that keep their ids, or the others, in the order in which they are created. Only
/// where ids are kept, and the plan fits one command, may other streams come between the partitions
/// of a topic.
std::vector<std::uint64_t> opening_order(const restore_plan& plan, std::uint64_t last_id,
                                         bool keeps_id) {
  // Every cluster has the stream 'default', with the same id.
  const auto can_keep = [&](std::uint64_t id) {
    return id > last_id || plan.streams.at(id).name == k_default_stream;
  };
  std::vector<std::uint64_t> order;
  std::set<std::uint64_t> partitions;
  for (const auto& [first, ids] : plan.topics) {
    partitions.insert(ids.begin(), ids.end());
    const auto [low, high] = std::ranges::minmax(ids);
    const bool fits = high - low < ids.size() || plan.streams.size() <= k_partitions_max;
    if (keeps_id == (fits && std::ranges::all_of(ids, can_keep)))
      order.insert(order.end(), ids.begin(), ids.end());
  }
  for (const auto& [id, s] : plan.streams) {
    if (!partitions.contains(id) && keeps_id == can_keep(id)) order.push_back(id);
  }
  if (keeps_id) std::ranges::sort(order);
  return order;
}

bool awaits_records(const proto::saved_stream& s, const destination::stream& copy) {
  return s.bounds.lowest != s.bounds.next && copy.bounds.next < s.bounds.next;
}

name_set unfilled_streams(const restore_plan& plan, const destination& there) {
  name_set names;
  for (const auto& [id, s] : plan.streams) {
    if (awaits_records(s, there.of(id))) names.insert(s.name);
  }
  return names;
}

/// All streams, with the partitions of each topic together. Reserved ids can be taken in any order.
std::vector<std::uint64_t> order_by_topic(const restore_plan& plan) {
  std::vector<std::uint64_t> order;
  for (const auto& [first, ids] : plan.topics)
    order.insert(order.end(), ids.begin(), ids.end());
  const std::set<std::uint64_t> partitions(order.begin(), order.end());
  for (const auto& [id, s] : plan.streams) {
    if (!partitions.contains(id)) order.push_back(id);
  }
  return order;
}

status check_times(const restore_plan& plan, unix_ms log_ms) {
  for (const auto& [id, s] : plan.streams) {
    const unix_ms newest_ms = std::max(s.created_ms, s.last_append_ms);
    if (newest_ms > log_ms)
      return error{
          errc::invalid_argument,
          fmt::format(
              "stream '{}' has timestamps up to {}, but the cluster's time is {}; nothing was "
              "restored. If that time is right, add --clamp-times",
              s.name, utc_text(newest_ms), utc_text(log_ms))};
  }
  return {};
}

status require_gaps(const cluster_access& cluster, const restore_plan& plan) {
  const bool needed = std::ranges::any_of(plan.streams, [&plan](const auto& row) {
    return has_later_settings(row.second.settings) || plan.compact_to.contains(row.first) ||
           plan.hidden.first_in({row.first, 0, row.second.bounds.next.value(), 0, 0, {}});
  });
  if (!needed) return {};
  const status able = copying::probe_gaps(cluster);
  return able ? able : error{able.code(), able.error().detail + "\n  Nothing was restored."};
}

/// Below the cluster version that keeps `purged_offset`, only the operator can tell the readers.
status warn_of_lost_purges(const cluster_access& cluster, const restore_plan& plan,
                           copying::copy_report& report) {
  name_set names;
  for (const auto& [id, s] : plan.streams) {
    const auto compacted = plan.compact_to.find(id);  // the setting may be gone
    const bool may_be_purged =
        s.settings.compact != 0 || (compacted != plan.compact_to.end() && compacted->second != 0);
    if (s.purged_offset > s.bounds.lowest || (!plan.knows_purges && may_be_purged))
      names.insert(s.name);
  }
  if (names.empty()) return {};
  const auto now = read_cluster(cluster);
  if (!now) return now.error();
  if (!plan.knows_purges || now->version() < proto::k_cluster_version_proofs)
    report.warn(
        fmt::format(
            "this copy began below cluster version {}, so these streams will not show whether "
            "tombstones were purged. A reader that was far behind must discard their keys and read "
            "from the start",
            proto::k_cluster_version_proofs),
        names);
  return {};
}

}  // namespace

copying::copy_mark restore_mark(const manifest& source, const restore_options& options) {
  return copying::copy_mark::of_restore(fmt::format("{} {} {} {} {}", source.cluster_id,
                                                    source.prefix, source.position, options.prefix,
                                                    options.as.value_or(options.prefix)));
}

restore_source::restore_source(const cluster_access& cluster, restore_plan& plan, run_source runs,
                               const restore_options& options, pacer& pace)
    : cluster_(cluster),
      plan_(plan),
      runs_(std::move(runs)),
      options_(options),
      pace_(pace),
      prefix_(options.as.value_or(options.prefix)),
      mark_(restore_mark(plan.source, options)) {
  const auto adapt = [this](std::string& name, stream_settings& settings) {
    name.replace(0, options_.prefix.size(), prefix_);
    if (options_.no_retention) settings = {.max_record_bytes = settings.max_record_bytes};
  };
  for (auto& [id, s] : plan_.streams) {
    adapt(s.name, s.settings);
    if (options.no_retention) s.durable.expiry = {};
    if (const auto purged = plan_.purged_offset.find(id); purged != plan_.purged_offset.end())
      s.purged_offset = std::max(s.purged_offset, record_offset(purged->second));
  }
  for (auto& [name, settings] : plan_.cluster.defaults) {
    adapt(name, settings);
    if (settings != stream_settings{}) summary_.defaults.insert(name);
  }
}

copying::source_traits restore_source::traits() const {
  return {.prefix = prefix_,
          .repeats = true,
          .has_future_times = options_.clamp_times,
          .bytes_max = std::max(plan_.source.live_bytes, total_bytes(plan_.source.records)),
          .subscription_rows =
              static_cast<std::uint64_t>(std::ranges::distance(plan_.consumers.ranges()))};
}

result<restore_summary> restore_source::run(target* backups) {
  backups_ = backups;
  if (options_.as && options_.as->find(k_partition_mark) != std::string::npos)
    return error{errc::invalid_argument,
                 "--as: names with '~' are for the partitions of Kafka topics"};
  copying::writer to(cluster_, *this, options_.guards, pace_);
  // An empty command brings the log's time up to date.
  status done = options_.dry_run
                    ? status()
                    : cluster_.write(proto::encode_page({proto::restore_step::cluster}));
  saved_cursors_ = plan_.consumers.cursors;
  if (done) done = to.list();
  if (done) done = choose(to.there());
  if (done && !summary_.consumers.existing.empty()) done = refuse_early_readers(to);
  if (done) done = to.check();
  if (done && options_.before_writing) done = announce(to.there());
  if (done && options_.dry_run) done = warn_readers(to.there());
  if (done) done = options_.dry_run ? add_consumers(to) : write(to);
  if (done && options_.dry_run && options_.before_finishing) done = options_.before_finishing();
  if (!done) return done.error();
  for (const auto& [id, s] : plan_.streams) {
    summary_.streams.insert(s.name);
    summary_.unfinished.erase(s.name);
    summary_.records += s.bounds.next.since(s.bounds.lowest);
  }
  summary_.records -= gap_offsets_;
  summary_.kafka = plan_.topics_and_groups();
  return std::move(summary_);
}

status restore_source::choose(const destination& there) {
  status done =
      options_.check_cluster ? options_.check_cluster(mark_.text, there.has_begun) : status();
  if (done) done = leave_out_existing(there);
  if (done) leave_out_partial_topics(there);
  if (done && !options_.dry_run && !options_.clamp_times) done = check_times(plan_, there.log_ms);
  if (done && !options_.dry_run && !plan_.kafka.empty())
    done = require_kafka("Nothing was restored. The backup has Kafka topics or groups");
  if (done && !options_.dry_run) done = require_gaps(cluster_, plan_);
  return done ? choose_consumers(cluster_, options_, plan_, summary_.consumers) : done;
}

std::string_view restore_source::advice_after(errc code) const {
  if (code != errc::corruption || plan_.read_records) return "The same command resumes it.";
  return "If the backup is damaged, delete them, find a good one with 'cairn backup verify "
         "--all', and use --backup. With --replace, use a new cluster.";
}

status restore_source::warn_readers(const destination& there) {
  copying::copy_report* const report = options_.guards.report;
  status done = report != nullptr ? warn_of_lost_purges(cluster_, plan_, *report) : status();
  if (prefix_ != options_.prefix) return done;  // no cursor on the log has a place in a copy
  // An interrupted attempt may have restored a cursor already.
  std::erase_if(saved_cursors_, [&](const auto& one) {
    return !plan_.consumers.cursors.contains(one.first) &&
           !(there.has_begun && summary_.consumers.existing.cursors.contains(one.first));
  });
  if (!done || saved_cursors_.empty()) return done;
  CAIRN_CHECK(backups_ != nullptr, "{} cursors on the log come without their backup",
              saved_cursors_.size());
  return find_cursors_to_locate(*backups_, plan_, saved_cursors_, report, pace_,
                                summary_.consumers);
}

status restore_source::announce(const destination& there) const {
  if (consumer_count_ == 0) return options_.before_writing({});
  name_set unfilled;
  name_set unplaced;  // subscriptions get all their records
  name_set unknown;
  for (const auto& [id, s] : plan_.streams) {
    if (!awaits_records(s, there.of(id))) continue;
    unfilled.insert(s.name);
    const auto* const places = places_of(id);
    if (places == nullptr || prefix_ != options_.prefix ||
        plan_.streams.size() > proto::k_passed_copies_max) {
      unplaced.insert(s.name);
    } else {
      unknown.insert(places->unknown().begin(), places->unknown().end());
    }
  }
  auto found = consumers_of(cluster_, prefix_, unfilled, unplaced);
  if (!found) return found.error();
  found->subscriptions.merge(unknown);
  return options_.before_writing(*found);
}

// A worker that starts before the streams are opened creates its subscription anew. The saved one
// could then not be restored, and all finished jobs would run again. Without --replace, a name that
// was there before this attempt may be the cluster's own, so it gets only a warning.
status restore_source::refuse_early_readers(copying::writer& to) const {
  if (to.there().has_begun && !options_.replaces) return {};
  consumer_names saved = plan_.consumers.names();
  if (options_.replaces) {
    consumer_names existing = summary_.consumers.existing;
    saved.subscriptions.merge(existing.subscriptions);
    saved.cursors.merge(existing.cursors);
  }
  if (saved.empty()) return {};
  const name_set unfilled = unfilled_streams(plan_, to.there());
  const auto found = consumers_of(cluster_, prefix_, unfilled, unfilled);
  if (!found) return found.error();
  std::string commands;
  for (const std::string& name : found->subscriptions) {
    if (saved.subscriptions.contains(name)) commands += "\n    cairn subscriptions delete " + name;
  }
  for (const std::string& name : found->cursors) {
    if (saved.cursors.contains(name))
      commands += "\n    cairn streams cursors --all --delete " + name;
  }
  if (commands.empty()) return {};
  // Another attempt may have restored them since the last list. It fills their streams first.
  if (auto listed = to.list(); !listed) return listed;
  if (unfilled_streams(plan_, to.there()) != unfilled)
    return error{errc::already_exists, "another command has written to the streams meanwhile"};
  return error{errc::already_exists,
               "subscriptions or cursors of the backup already exist in this cluster, so their "
               "readers would repeat finished work. Stop those readers, run these commands, and "
               "repeat the restore:" +
                   commands};
}

status restore_source::write(copying::writer& to) {
  for (const auto& [name, row] : plan_.consumers.subscriptions)
    to.positions().want(row.position());
  for (const auto& [name, row] : plan_.consumers.cursors)
    to.positions().want(row.position());
  status done = open(to);
  if (done) done = refuse_early_readers(to);  // from here on, nodes make new ones wait
  // This may read much, so clients must already wait. They continue by themselves at the end, so
  // the operator needs the warnings before the copy.
  if (done) done = warn_readers(to.there());
  if (done) done = to.fill();
  if (done) done = to.compare();
  if (done) done = add_consumers(to);  // while the marks make a repeated restore resume
  if (done) done = to.finish();
  if (!done) return with_advice(to, done.error());
  if (!to.list()) return {};
  // Retention by age takes effect later, so read() checks for that case.
  for (const auto& [id, s] : plan_.streams) {
    const unix_ms end_ms = s.durable.expiry.at_ms;
    if (to.has_lost_start(id) || (end_ms != 0 && end_ms <= to.there().log_ms))
      summary_.expiring.insert(s.name);
  }
  return {};
}

// This attempt may have hung while the operator repeated the command, and clients may be using the
// streams by now. So advice to delete is only for streams that a new list shows with the mark.
error restore_source::with_advice(copying::writer& to, error why) const {
  name_set unfinished;
  name_set in_use;
  const bool is_cut_off = why.code == errc::unavailable || why.code == errc::timeout;
  if (options_.guards.report != nullptr && !is_cut_off && to.list()) {
    for (const auto& [id, s] : plan_.streams) {
      const destination::stream copy = to.there().of(id);
      if (copy.is_ours) unfinished.insert(s.name);
      if (!copy.is_ours && copy.bounds.next.value() != 0) in_use.insert(s.name);
    }
  }
  if (!in_use.empty())
    why.detail += fmt::format(
        "\n  These streams are open for clients, so leave them as they are: {}. If you have "
        "repeated this command, that run may have finished them.",
        copying::some_names(in_use));
  if (!unfinished.empty())
    why.detail += fmt::format("\n  These streams are not finished, and refuse appends: {}. {}",
                              copying::some_names(unfinished), advice_after(why.code));
  if (in_use.empty() && unfinished.empty())
    why.detail +=
        "\n  Streams that are not finished refuse appends; 'cairn doctor' lists them. The same "
        "command resumes the copy.";
  return why;
}

// Readers resume with a stream's id, so a stream keeps it if the cluster has not used it. Those are
// created first: if the cluster's last id is 4, stream 3 would otherwise take the id of stream 5.
status restore_source::open(copying::writer& to) const {
  const std::uint64_t last_id = to.there().last_id;
  proto::backup_page settings = plan_.cluster;
  settings.step = proto::restore_step::cluster;
  if (!options_.prefix.empty() || !plan_.source.prefix.empty()) settings.streams_max = 0;
  if (plan_.breaks.added() != 0 && last_id <= 1) {  // else the ids of other streams would change
    v1::SavedCluster around;
    around.mutable_breaks()->set_added(plan_.breaks.added());
    proto::attach(settings, around);
  }
  if (options_.has_reserved_ids && options_.has_reserved_ids()) {
    settings.last_stream_id = 0;
    status sent = cluster_.write(proto::encode_page(settings));
    if (sent) sent = to.open(order_by_topic(plan_));
    // Any id but 0 ends the reservation, and with it the wait of clients.
    settings.last_stream_id = std::max<std::uint64_t>(plan_.cluster.last_stream_id, 1);
    return sent ? cluster_.write(proto::encode_page(settings)) : sent;
  }
  for (const bool keeps_id : {true, false}) {
    settings.last_stream_id = keeps_id ? 0 : plan_.cluster.last_stream_id;
    if (auto sent = cluster_.write(proto::encode_page(settings)); !sent) return sent;
    if (auto sent = to.open(opening_order(plan_, last_id, keeps_id)); !sent) return sent;
  }
  return {};
}

void restore_source::note_list(const proto::backup_page& page, bool is_first) {
  if (is_first) others_.clear();
  consumer_count_ = consumer_count(page);
  for (const auto& [name, settings] : page.defaults)
    has_defaults_.insert(name);
  const bool has_consumers =
      !plan_.consumers.subscriptions.empty() || !plan_.consumers.cursors.empty();
  for (const proto::saved_stream& s : page.streams) {
    const std::string_view mark = mark_of(s);
    if (mark == mark_.text) continue;
    if (has_consumers && s.bounds.lowest != s.bounds.next) others_.insert(s.name);
    if (!mark.empty()) summary_.unfinished.insert(s.name);  // run() takes out its own
  }
}

status restore_source::leave_out_existing(const destination& there) {
  std::erase_if(summary_.defaults,
                [this](const auto& name) { return has_defaults_.contains(name); });
  std::erase_if(plan_.cluster.defaults, [this](const auto& row) {
    return options_.skip_existing || !summary_.defaults.contains(row.first);
  });
  const bool clears = options_.clears_cluster && options_.clears_cluster();
  for (const auto& [id, copy] : there.streams) {
    const proto::saved_stream& s = plan_.streams.at(id);
    const bool is_default = s.name == k_default_stream;
    // Every cluster has this stream, so it is a conflict only if it has records.
    const bool is_free = is_default && copy.bounds.next.value() == 0 &&
                         (s.bounds.next.value() > 0 || !options_.skip_existing);
    if (copy.is_ours || is_free || (clears && !is_default)) continue;
    const bool same = copy.created_ms == s.created_ms;
    const bool finished =
        there.has_begun &&
        (same || (s.created_ms > there.log_ms && copy.bounds.next >= s.bounds.next));
    const bool unused = is_default && s.bounds.next.value() == 0;
    if (!finished && !options_.skip_existing && !unused) {
      // A client that only asks about a topic may create it. Skipping it would leave out records.
      const bool may_clear =
          options_.clears_cluster && !options_.as && copy.bounds.next.value() == 0;
      return error{errc::already_exists,
                   fmt::format("stream '{}' already exists; nothing was restored. {}Use {}--as for "
                               "other names, or --skip-existing to restore only the other streams",
                               s.name,
                               may_clear ? "It never had a record. If this cluster is new, and "
                                           "replaces the old one, add --replace to remove it. "
                                         : "",
                               options_.as ? "" : advice_for_taken_name())};
    }
    if (!unused) summary_.skipped.insert(s.name);
    if (s.bounds.lowest != s.bounds.next &&
        (!same || copy.bounds.lowest > s.bounds.lowest || copy.bounds.next < s.bounds.next))
      summary_.lacking.insert(s.name);
    plan_.streams.erase(id);
  }
  return {};
}

// A topic that exists gets no further partitions. Those that a first attempt has opened belong to
// their topic already.
void restore_source::leave_out_partial_topics(const destination& there) {
  const auto is_planned = [this](std::uint64_t id) { return plan_.streams.contains(id); };
  std::erase_if(plan_.topics, [&](const auto& topic) {
    if (std::ranges::all_of(topic.second, is_planned)) return false;
    for (const std::uint64_t id : topic.second) {
      if (there.streams.contains(id)) continue;
      const proto::saved_stream s = std::move(plan_.streams.extract(id).mapped());
      summary_.skipped.insert(s.name);
      if (s.bounds.lowest != s.bounds.next) summary_.lacking.insert(s.name);
    }
    plan_.kafka.topics.erase(topic.first);
    return true;
  });
  plan_.kafka.keep(is_planned);
}

status restore_source::require_kafka(std::string_view why) {
  const status able = copying::probe_kafka(cluster_);
  takes_kafka_ = able.ok();
  if (able) return {};
  return error{able.code(),
               fmt::format("{}\n  {}, which need cluster version 5; see 'cairn cluster version'.",
                           able.error().detail, why)};
}

status restore_source::scan(const destination& /*there*/, pacer& pace,
                            const copying::run_handler& take) {
  return read_planned(runs_, plan_, pace, take);
}

status restore_source::read(copying::writer& to) {
  const destination& there = to.there();
  // The list of streams does not show reserved names, but open() could not create those streams.
  std::erase_if(plan_.streams, [&](const auto& row) {
    return !there.streams.contains(row.first) && summary_.reserved.insert(row.second.name).second;
  });
  return scan(there, pace_, [&](proto::saved_run& r) -> status {
    const proto::saved_stream& s = plan_.streams.at(r.stream);
    if (proto::is_lost(r.bytes.text())) summary_.lost.insert(s.name);
    const auto age_ms = static_cast<unix_ms>(s.settings.retention_ms);
    if (age_ms != 0 && r.time_ms + age_ms < there.log_ms) summary_.expiring.insert(s.name);
    if (r.sparse) gap_offsets_ += r.count - proto::spread_of(r).count;
    const bool is_new = r.offset + r.count > there.of(r.stream).bounds.next.value();
    if (is_new && !takes_kafka_ && has_kafka_fields(r)) {
      status able = to.flush();
      if (able) able = require_kafka("The backup has records of Kafka clients");
      if (!able) return able;
    }
    return to.add(std::move(r));
  });
}

status restore_source::add_consumers(copying::writer& to) {
  const filled_cluster filled{to.positions(), to.there().end_position, others_,
                              [&to](std::uint64_t id) { return to.there().of(id).id; }};
  return restore_consumers(cluster_, plan_, filled, options_.dry_run, summary_.consumers);
}

// The old cluster may have committed the records that this restore aborts. If offsets 7 and 8 were
// open, a reader that returns with offset 9 may have seen them, so the node must refuse it.
status restore_source::find_borders() {
  if (plan_.open.size() == 0) return {};
  const auto now = read_cluster(cluster_);
  if (!now || now->breaks().count() == 0) return now ? status() : now.error();
  for (const auto& [id, s] : plan_.streams) {
    if (const auto open = plan_.open.first_in({id, 0, s.bounds.next.value(), 0, 0, {}}))
      borders_[id].set_after_first_open(open->first + 1);
  }
  return {};
}

const v1::SavedPlaces::Stream* restore_source::places_of(std::uint64_t id) const {
  return borders_.contains(id) ? &borders_.at(id) : nullptr;
}

status restore_source::before_finish() {
  status done = options_.before_finishing ? options_.before_finishing() : status();
  if (done) done = find_borders();
  if (!done || !plan_.has_transactions) return done;
  // The flag is for the cluster's journal. A version that refuses it has none.
  done = copying::probe_gaps(cluster_);
  plan_.has_transactions = done.ok();
  return done.code() == errc::unsupported ? status() : done;
}

result<restore_summary> restore(const cluster_access& cluster, target& from, restore_plan plan,
                                const restore_options& options, pacer& pace) {
  const auto objects = from.list("");
  if (!objects) return objects.error();
  if (auto whole = check_present(plan.source, *objects); !whole) return whole.error();
  return restore_source(cluster, plan, runs_in(from), options, pace).run(&from);
}

}  // namespace cairn::backup
