// A round lists the streams, copies the log up to the end of that list, and checks that no live
// record is missing. If the cleaner was faster, the next round ends at a later position, where
// those records are dead, or have their successors.
#include "apps/backup/take/backup.hpp"

#include "apps/backup/saved_cluster.hpp"
#include "apps/backup/take/journal_copy.hpp"
#include "apps/backup/take/stream_book.hpp"
#include "apps/backup/take/waste.hpp"
#include "proto/breaks.hpp"
#include "proto/lost_records.hpp"

#include <fmt/format.h>
#include <future>

namespace cairn::backup {
namespace {

constexpr int k_rounds_max = 10;
constexpr std::uint64_t k_parcel_bytes = 2 * proto::k_page_bytes;
/// With one more page, the rows of a parcel still fit a vector of 6 MiB. A backup holds two.
constexpr std::size_t k_parcel_rows = 3 * proto::k_page_rows;

error other_history() {
  return {errc::invalid_argument,
          "the target has records that the cluster has lost or replaced; was a data directory "
          "reset to an older copy? Keep this target, and use a new one"};
}

/// Compares the ends, because the cleaner may have removed the start of either run.
bool is_same_run(const proto::saved_run& a, const proto::saved_run& b) {
  return a.stream == b.stream && a.time_ms == b.time_ms &&
         a.offset + a.count == b.offset + b.count && a.position + a.count == b.position + b.count &&
         (a.sparse || b.sparse || proto::is_lost(a.bytes.text()) ||
          proto::is_lost(b.bytes.text()) || a.bytes.text().ends_with(b.bytes.text()) ||
          b.bytes.text().ends_with(a.bytes.text()));
}

/// A gap of an earlier parcel may cover a sparse run, so only other records in its place count.
bool agrees_with(const proto::backup_page& page, const proto::saved_run& newest) {
  const auto is_newest = [&](const auto& r) { return is_same_run(r, newest); };
  const auto is_in_place = [&](const proto::saved_run& r) {
    return !r.is_gap() && r.position < newest.position + newest.count &&
           newest.position < r.position + r.count;
  };
  return std::ranges::any_of(page.runs, is_newest) ||
         (newest.sparse && std::ranges::none_of(page.runs, is_in_place));
}

bool is_deletion(const proto::saved_run& r) {
  const auto event = event_of(r);
  return event && !event->is<proto::op::trim>();
}

/// What a backup reads from the bucket of the cluster's history.
enum class history_use : std::uint8_t {
  all,
  new_records,  ///< not the streams' lowest offsets, and no record that the target has
  nothing,
};

class backing_up {
public:
  backing_up(const cluster_access& cluster, target& to, const std::string& prefix, pacer& pace,
             history_use use, const take_options& options)
      : cluster_(cluster),
        checks_(cluster),
        to_(to),
        pace_(pace),
        use_(use),
        names_topics_(options.names_topics),
        streams_(options.spool_directory) {
    made_.cluster_id = cluster.id;
    made_.prefix = prefix;
  }

  result<taken_backup> run(const manifest& last, bool full) {
    if (last.number != 0 && !full)
      checks_.bucket = use_ == history_use::all ? bucket_use::wanted : bucket_use::none;
    last_position_ = last.position;
    status done = list();
    if (done) done = start(last, full);
    if (done) done = copy();
    bool may_repeat = use_ == history_use::all;
    for (int round = 1; lacks_deletions_ || (done && !is_complete()); ++round) {
      if (round == k_rounds_max) return too_slow();
      if (lacks_deletions_) start_over();
      done = list();
      if (done && lacks_a_start() && std::exchange(may_repeat, false)) start_over();
      if (done) done = copy();
    }
    if (done && skipped_) done = write_skipped();
    if (done) done = write_streams();
    if (done) done = write_manifest(to_, made_);
    if (!done) return done.error();
    return made_;
  }

private:
  [[nodiscard]] std::uint64_t copied_to() const {
    return made_.records.empty() ? 0 : made_.records.back().end;
  }

  status start(const manifest& last, bool full) {
    if (auto ours = check_owner(last, made_.cluster_id, made_.prefix); !ours) return ours;
    const auto numbers = backup_numbers(to_);
    if (!numbers) return numbers.error();
    made_.number = numbers->empty() ? 1 : numbers->back() + 1;
    auto objects = to_.list("");
    if (!objects) return objects.error();
    const status known = read_parcels(to_, last, last.streams, [this](proto::backup_page& page) {
      book_.inherit(page);
      streams_.inherit(page, use_ == history_use::all);
      return status();
    });
    const status same = check_history(last.records, last.log_ms);
    if (!same && same.code() != errc::corruption && same.code() != errc::not_found) return same;
    const auto wasteful =
        full || use_ != history_use::all ? false : is_wasteful(cluster_, to_, last);
    if (!wasteful) return wasteful.error();
    if (full || *wasteful || !known || !same || !check_present(last, *objects)) {
      start_over();
      book_.start_over();
    } else {
      is_incremental_ = last.number != 0;
      made_.has_gaps = last.has_gaps;
      made_.records = last.records;
      made_.cleaned_to = last.cleaned_to;
    }
    for (const std::uint64_t number : *numbers) {
      const auto other = read_manifest(to_, number);
      for (const parcel& used : other ? other->records : std::vector<parcel>())
        objects->erase(used.name());
    }
    const std::size_t checked = made_.records.size();
    resume(*objects, full);
    const status resumed = check_history(std::span(made_.records).subspan(checked), made_.log_ms);
    return resumed && use_ == history_use::nothing ? skip_bucket() : resumed;
  }

  /// From here on, it is a full backup.
  void start_over() {
    streams_.start_over();
    overtaken_.clear();
    made_.records.clear();
    made_.cleaned_to = 0;
    skipped_.reset();
    lacks_deletions_ = is_incremental_ = false;
  }

  // Without the bucket, the list may include expired values. Compaction has skipped those, so the
  // backup must have each tombstone that follows them.
  status check_estimate(const proto::compaction_mark& mark, record_offset needed_from) {
    if (use_ == history_use::all || mark.purged_offset <= needed_from.value()) return {};
    const auto names = streams_.topics_where([&](std::uint64_t id) { return id == mark.stream; });
    if (!names) return names.error();
    return error{errc::unavailable,
                 fmt::format("compaction of '{}' has purged tombstones since the last backup, so "
                             "deleted keys could come back; try again when the bucket works",
                             *names->begin())};
  }

  // A chain that has missed a purge starts again, which also frees its replaced records. A full
  // backup would only miss the next one, so it goes on, and reread() mends that stream.
  status check_marks(std::ranges::input_range auto&& marks) {
    for (const proto::compaction_mark& mark : marks) {
      const auto [has, listed, last_end] = streams_.of(mark.stream);
      if (!listed) continue;
      if (auto safe = check_estimate(mark, std::max(listed->lowest, last_end)); !safe) return safe;
      if (!book_.lacks_deletions(mark, has.to)) continue;
      lacks_deletions_ = is_incremental_;
      if (lacks_deletions_) return error{errc::unavailable, "tombstones were purged"};
      overtaken_[mark.stream] = std::max(overtaken_[mark.stream], mark.compacted_offset);
      was_overtaken_ = true;
    }
    return {};
  }

  /// Hides the copied values whose tombstones were purged. Not paced: it must outrun the rounds.
  status reread() {
    if (overtaken_.empty()) return {};
    const auto is_overtaken = [this](std::uint64_t id) { return overtaken_.contains(id); };
    const auto topics = streams_.topics_where(is_overtaken);
    if (!topics) return topics.error();
    for (const std::string& topic : *topics) {
      std::unordered_map<std::uint64_t, stream_trail> seen;
      const auto take = [&](proto::backup_page& page) -> status {
        for (const proto::saved_run& r : page.runs) {
          if (!is_overtaken(r.stream)) continue;
          seen[r.stream].follow(r);
          const std::uint64_t end =
              std::min(overtaken_.at(r.stream), streams_.of(r.stream).trail.to);
          if (auto hidden = book_.hide_removed(r, end); !hidden)
            return error{hidden.code(), fmt::format("'{}' purges its tombstones too soon: {}",
                                                    topic, hidden.error().detail)};
        }
        std::erase_if(page.marks, [&](const auto& mark) { return !is_overtaken(mark.stream); });
        book_.copied(page);
        return pace_.pass({});
      };
      if (auto read = cluster_.read_runs(topic, 0, copied_to(), take); !read) return read;
      for (const auto& [id, has] : seen) {
        const auto listed = streams_.of(id).listed;
        if (listed && has.from <= listed->lowest.value() && has.to >= listed->next.value())
          book_.is_clean(id, overtaken_.extract(id).mapped());
      }
    }
    return {};
  }

  [[nodiscard]] error too_slow() const {
    const auto lacks_some = [this](std::uint64_t id) {
      const stream_facts facts = streams_.of(id);
      return facts.listed && !has_all_of(id, facts.trail, *facts.listed);
    };
    const auto names = streams_.topics_where(lacks_some, 1);
    return {errc::unavailable,
            fmt::format("records were removed faster than the backup could copy them{}; increase "
                        "--rate, or --backup-rate-bytes for a schedule",
                        !names || names->empty() ? "" : ", such as in '" + *names->begin() + "'")};
  }

  // Also for a full backup: a point before it uses the parcels of the previous one.
  status settle_transactions() {
    const auto from = book_.take_ended();
    if (!from || journal_.has_all_aborts(last_position_)) return {};
    return cluster_.read_runs(made_.prefix, *from, std::max(copied_to(), last_position_),
                              [this](proto::backup_page& page) {
                                book_.decided(page);
                                return pace_.pass(page);
                              });
  }

  // The bucket may have positions after the last backup, but no live record in them: commands take
  // positions too. Only is_complete() can tell. The parcel waits for that, because a later backup
  // would resume with it.
  status skip_bucket() {
    if (copied_to() >= made_.position) return {};
    const auto bytes = cluster_.read(
        {.what = saved_runs_query{made_.prefix, copied_to(), made_.position, bucket_use::none},
         .linearizable = true});
    const auto page = bytes ? proto::decode_page(*bytes) : bytes.error();
    if (!page) return page.error();
    if (!page->runs.empty()) return {};
    follow(skipped_.emplace(*page));
    made_.records.push_back({false, page->begin, page->end});
    return {};
  }

  status write_skipped() {
    const auto written = write_parcel(to_, made_, *skipped_, false);
    if (!written) return written.error();
    const auto place = std::ranges::find(made_.records, written->begin, &parcel::begin);
    CAIRN_CHECK(place != made_.records.end(), "no parcel begins at {}", written->begin);
    *place = *written;
    return {};
  }

  /// True if live records before this run have not been copied.
  [[nodiscard]] static bool follows_gap(const proto::saved_run& r, const stream_facts& facts) {
    return facts.listed && r.offset > std::max(facts.trail.to, facts.listed->lowest.value());
  }

  // A node that starts from an old copy of its disk reuses positions, terms and offsets. If the
  // newest live run in the parcels' range matches the cluster's, all earlier runs match too.
  status check_history(std::span<const parcel> parcels, unix_ms end_ms) {
    if (!parcels.empty() && parcels.back().end > made_.position) return other_history();
    const auto is_ahead = [](std::uint64_t, const stream_trail& has, log_range listed) {
      return listed.next.value() < has.to;
    };
    if (streams_.any_listed(is_ahead)) return other_history();
    pacer pace{pace_.stop, pace_.bytes_per_s};
    std::optional<proto::saved_run> newest;
    const auto find = [&](proto::backup_page& page) -> status {
      for (const proto::saved_run& r : page.runs) {
        if (r.is_gap()) continue;
        if (r.time_ms > end_ms) return other_history();
        if (is_live(r)) newest = r;
      }
      return pace.pass(page);
    };
    const auto compare = [&](proto::backup_page& page) {
      return agrees_with(page, *newest) ? status() : other_history();
    };
    for (auto p = parcels.rbegin(); p != parcels.rend(); ++p) {
      if (auto read = checks_.read_runs(made_.prefix, p->begin, p->end, find); !read) return read;
      if (newest) return read_parcels(to_, made_, {&*p, 1}, compare);
    }
    return {};
  }

  // The names sort by position. A parcel that cannot be read is copied again. So is, for a backup
  // that `erases`, one with records that have died since it was written.
  void resume(const storage::object_list& unused, bool erases) {
    for (const auto& [name, facts] : unused) {
      const auto found = parcel::named(name, facts.size_bytes);
      if (!found || found->has_streams || found->begin != copied_to() || pace_.stop) continue;
      const auto take = [&](proto::backup_page& page) -> status {
        if (page.has_transactions) return error{errc::not_found, "it may have aborted records"};
        if (erases && std::ranges::any_of(book_.listed_marks(),
                                          [](const auto& mark) { return mark.compact_to != 0; }))
          return error{errc::not_found, "it may have replaced records"};
        if (erases && drop_dead(page)) return error{errc::not_found, "it has dead records"};
        follow(page);
        book_.copied(page);
        return {};
      };
      if (read_parcels(to_, made_, {&*found, 1}, take)) made_.records.push_back(*found);
    }
  }

  void follow(const proto::backup_page& page) {
    made_.has_gaps |= page.is_later();
    made_.cleaned_to = std::max(made_.cleaned_to, page.cleaned_to);
    for (const proto::saved_run& r : page.runs) {
      stream_facts facts = streams_.of(r.stream);
      facts.trail.follow(r);
      streams_.set(r.stream, facts);
    }
  }

  status list(int attempt = 1) {
    streams_.begin_list();
    book_.begin_list();
    std::vector<proto::saved_range> open;  // with consumers, several pages end the list
    std::optional<std::uint64_t> last_id;
    bool ids_jump = false;
    made_.taken_ms = wall_clock_ms();
    const auto take = [&](proto::backup_page& page) -> status {
      if (!last_id) listed_from_ = page.begin;
      made_.position = page.end;
      made_.log_ms = page.time_ms;
      const std::uint64_t before = std::exchange(last_id, page.last_stream_id).value_or(0);
      ids_jump |= before != 0 && page.last_stream_id >= before + k_break_distance_min;
      book_.listed(page);
      open = std::exchange(page.open, {});
      if (auto added = streams_.add_page(page); !added) return added;
      return pace_.pass({});  // its only run has no records
    };
    auto found = list_all(checks_, made_.prefix, proto::k_consumers_start, take);
    if (!found) return found.error();
    // A restore may have used reserved ids that the list had passed. Ids jump before it adds runs.
    if (ids_jump && attempt == k_rounds_max)
      return error{errc::unavailable,
                   "restores kept adding streams while the backup listed them; try again when "
                   "they have finished"};
    if (ids_jump) return list(attempt + 1);
    book_.end_list(std::move(open));
    consumers_ = *std::move(found);
    made_.partial = consumers_.limit_to(made_.prefix);
    made_.consumers = consumers_.names();
    return journal_.read(cluster_, {record_offset(listed_from_), record_offset(made_.position)},
                         last_position_, book_);
  }

  [[nodiscard]] bool is_live(const proto::saved_run& r) const {
    const auto listed = streams_.of(r.stream).listed;
    return listed && r.offset + r.count > listed->lowest.value();
  }

  // A node also sends the runs of deleted streams, whose names it has forgotten. A deletion is kept
  // even without the records, so that a restore can name what it lacks.
  [[nodiscard]] bool has_prefix(const proto::saved_run& r) const {
    if (const auto event = event_of(r); event && (r.stream == 0 || is_deletion(r)))
      return event->stream.starts_with(made_.prefix);
    return made_.prefix.empty() || streams_.knows(r.stream);
  }

  /// Drops the dead records and the events from before the previous backup: earlier points in time
  /// are in earlier backups. True if there were any.
  bool drop_dead(proto::backup_page& page) const {
    bool drops = false;
    for (proto::saved_run& r : page.runs) {
      const auto listed = r.position < last_position_ ? streams_.of(r.stream).listed : std::nullopt;
      const std::uint64_t lowest = listed ? listed->lowest.value() : 0;
      if (r.offset >= lowest || r.offset + r.count <= lowest) continue;
      split_off(r, lowest - r.offset);
      drops = true;
    }
    drops |= std::erase_if(page.runs, [this](const proto::saved_run& r) {
               return r.position < last_position_ && !is_live(r);
             }) > 0;
    if (drops) page.cleaned_to = std::max(page.cleaned_to, std::min(page.end, last_position_));
    return drops;
  }

  /// Drops the runs that the backup must not have, and notes in `whole` which events it will lack.
  void choose_runs(proto::backup_page& page, proto::backup_page& whole) const {
    lost_events::of(page, false).add_to(whole);
    for (const proto::saved_run& r : page.runs) {
      if (r.position < last_position_ && is_deletion(r) && has_prefix(r))
        lost_events{r.position + 1, r.time_ms}.add_to(whole);
    }
    drop_dead(page);
    std::erase_if(page.runs, [this](const auto& r) { return !has_prefix(r); });
  }

  status copy() {
    if (auto settled = settle_transactions(); !settled) return settled;
    if (auto whole = check_marks(book_.listed_marks()); !whole) return whole;
    std::future<result<parcel>> writing;
    const auto await = [&]() -> status {
      if (!writing.valid()) return {};
      const auto written = writing.get();
      if (!written) return written.error();
      made_.records.push_back(*written);
      return {};
    };
    proto::backup_page next{.begin = copied_to()};
    std::uint64_t begun_bytes = pace_.bytes;
    const auto take = [&](proto::backup_page& page) -> status {
      if (auto passed = pace_.pass(page); !passed) return passed;
      choose_runs(page, next);
      if (auto whole = check_marks(page.marks); !whole) return whole;
      book_.copied(page);
      for (proto::saved_run& r : page.runs) {
        stream_facts facts = streams_.of(r.stream);
        if (const std::uint64_t has = facts.trail.to; r.count > 0 && r.offset < has) {
          // Gaps overlap each other, and records that another node has not removed yet.
          if (!r.sparse && !facts.trail.has_gaps) return other_history();
          if (r.offset + r.count <= has) continue;
          split_off(r, has - r.offset);
        }
        if (skipped_ && follows_gap(r, facts))
          return error{errc::unavailable, "new records are in the bucket"};
        facts.trail.follow(r);
        streams_.set(r.stream, facts);
        next.runs.push_back(std::move(r));
      }
      made_.cleaned_to = std::max(made_.cleaned_to, page.cleaned_to);
      next.end = page.end;
      next.cleaned_to = made_.cleaned_to;
      if (next.end < made_.position && pace_.bytes - begun_bytes < k_parcel_bytes &&
          next.runs.size() < k_parcel_rows)
        return {};
      if (auto written = await(); !written) return written;
      begun_bytes = pace_.bytes;
      // What the book hides in it is lost with an interruption.
      next.has_transactions = was_overtaken_ || book_.has_open_below(next.end);
      made_.has_gaps |= next.is_later();
      writing =
          std::async(std::launch::async, [this, whole = std::exchange(next, {.begin = page.end})] {
            return write_parcel(to_, made_, whole, false);
          });
      return {};
    };
    status done = cluster_.read_runs(made_.prefix, copied_to(), made_.position, take);
    if (done) done = await();
    return done ? reread() : done;
  }

  [[nodiscard]] bool is_complete() const {
    // Only the runs show what happened to a stream after its row was read.
    if (made_.cleaned_to > listed_from_) return false;
    return !streams_.any_listed(std::not_fn(std::bind_front(&backing_up::has_all_of, this)));
  }

  [[nodiscard]] bool lacks_a_start() const {
    return streams_.any_listed([](std::uint64_t, const stream_trail& has, log_range listed) {
      return has.lacks_start(listed);
    });
  }

  [[nodiscard]] bool has_all_of(std::uint64_t id, const stream_trail& has, log_range listed) const {
    const std::uint64_t lowest = std::max(listed.lowest.value(), has.trimmed_to);
    const std::uint64_t next = std::max(listed.next.value(), has.to);
    return has.deleted || lowest == next ||
           (has.from <= lowest && has.to == next && !overtaken_.contains(id) &&
            !book_.lacks_keys(id, listed) && !book_.is_purged_since_list(id));
  }

  status note_kafka(const proto::backup_page& page) {
    saved_kafka kafka;
    if (auto taken = kafka.take(page); !taken || kafka.empty()) return taken;
    std::unordered_map<std::uint64_t, std::string> names;
    for (const proto::saved_stream& s : page.streams)
      names[s.id] = s.name;
    kafka_names found = kafka.names([&names](std::uint64_t id) { return names[id]; });
    made_.has_kafka |= !found.empty();
    if (names_topics_) made_.kafka.topics.merge(found.topics);
    made_.kafka.groups.merge(found.groups);
    return {};
  }

  status write_streams() {
    const auto is_ours = [this](std::uint64_t id) { return streams_.knows(id); };
    if (auto kept = made_.prefix.empty() ? status() : journal_.keep(is_ours); !kept) return kept;
    // Read last, so that it has the latest revocations.
    auto around = read_cluster(cluster_);
    if (!around) return around.error();
    if (proto::precedes_replace(around->breaks(), listed_from_))
      return error{errc::unavailable,
                   "a restore with --replace began during the backup; try again"};
    if (!made_.prefix.empty()) around->clear_rows();
    made_.has_cluster = around->has_rows();
    return streams_.read_pages([&](proto::backup_page& page, bool is_last) -> status {
      std::erase_if(page.streams,
                    [this](const auto& s) { return streams_.of(s.id).trail.deleted; });
      for (proto::saved_stream& s : page.streams) {
        const stream_trail has = streams_.of(s.id).trail;
        s.bounds = {std::max(s.bounds.lowest, record_offset(has.trimmed_to)),
                    std::max(s.bounds.next, record_offset(has.to))};
        s.last_append_ms = std::max(s.last_append_ms, has.last_ms);
        ++made_.stream_count;
        made_.record_count += s.bounds.next.since(s.bounds.lowest);
        made_.live_bytes += s.bytes;
      }
      if (is_last) book_.complete(page);
      made_.has_gaps |= page.is_later();
      if (auto current = journal_.update(page); !current) return current;
      if (auto noted = note_kafka(page); !noted) return noted;
      if (is_last) {
        journal_.move_to(page);
        save_cluster(*around, page);
      }
      const auto written = write_parcel(to_, made_, page, true);
      if (!written) return written.error();
      made_.streams.push_back(*written);
      if (!is_last) return {};
      made_.has_old_offsets =
          !journal_.covers_list() && page.has_transactions && !made_.kafka.groups.empty();
      return consumer_count(page) == 0 ? status() : consumers_.write(to_, made_, page);
    });
  }

  const cluster_access& cluster_;
  cluster_access checks_;  // for all reads but those of new records
  target& to_;
  pacer& pace_;
  const history_use use_;
  const bool names_topics_;
  std::optional<proto::backup_page> skipped_;  // see skip_bucket()
  taken_backup made_;
  gap_book book_;
  bool lacks_deletions_ = false;  // see gap_book; the copy has stopped
  bool is_incremental_ = false;
  std::map<std::uint64_t, std::uint64_t> overtaken_;  // by a purge; with their compacted offsets
  bool was_overtaken_ = false;
  journal_copy journal_;
  saved_consumers consumers_;
  std::uint64_t last_position_ = 0;  // of the previous backup
  stream_book streams_;
  std::uint64_t listed_from_ = 0;  // the position when the list began
};

}  // namespace

status check_owner(const manifest& newest, const std::string& cluster_id,
                   const std::string& prefix) {
  if (newest.number == 0 || (newest.cluster_id == cluster_id && newest.prefix == prefix)) return {};
  const auto streams = [](const std::string& of) {
    return of.empty() ? "all streams" : fmt::format("the prefix '{}'", of);
  };
  const bool ours = newest.cluster_id == cluster_id;
  return error{errc::invalid_argument,
               fmt::format("the target has backups of {}; use another target for {}",
                           ours ? streams(newest.prefix) : "cluster " + newest.cluster_id,
                           ours ? streams(prefix) : "cluster " + cluster_id)};
}

result<taken_backup> take_backup(const cluster_access& cluster, target& to,
                                 const std::string& prefix, bool full, pacer& pace,
                                 const take_options& options) {
  const auto last = newest_manifest(to);
  if (!last) return last.error();
  const auto attempt = [&](history_use use) {
    return backing_up(cluster, to, prefix, pace, use, options).run(*last, full);
  };
  auto first = attempt(history_use::all);
  if (first || full || last->number == 0 || !is_of_bucket(first.error())) return first;
  auto made = attempt(history_use::nothing);
  if (made.code() == errc::unavailable)  // the bucket may have lost only older packs
    made = attempt(history_use::new_records);
  if (!made)
    return is_of_bucket(made.error())
               ? made.error()
               : error{made.code(), fmt::format("{}\n  Without the bucket: {}",
                                                first.error().detail, made.error().detail)};
  made->warning =
      "the backup is complete, but may keep records that have expired since the last "
      "one: " +
      first.error().detail;
  return made;
}

unix_ms wall_clock_ms() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

}  // namespace cairn::backup
