// Finds the last record of many streams. A stream knows the position of its last run, so the work
// for it depends neither on its length nor on the number of streams. Runs are looked up and read in
// the order of the log, so that neighbours share a block.
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/streams/selected_streams.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/read/consumer_search.hpp"
#include "proto/lost_records.hpp"
#include "proto/record_walk.hpp"

#include <utility>

namespace cairn::actors {
namespace {

/// One step of a list. Invariant: the streams up to `resume_after`, or all of them if that is
/// empty, are in `wanted_` or have no record to show.
class last_search : run_search {
public:
  last_search(const read_source& source, const last_query& query, read_outcome& out)
      : run_search(source.disk, out), streams_(source.streams), log_(source.log), query_(query) {}

  status answer() {
    if (auto set = set_position(); !set) return set;
    wanted_.reserve(std::min<std::size_t>(query_.max_records, k_look_rows));
    const bool is_stale =
        streams_.with_state([this](const stream_state& state, const auto& tables) {
          tables_ = tables;
          choose_streams(state);
          return streams_.is_stale(state);
        });
    const auto has_gaps = [](const wanted_record& one) { return one.stream.may_have_gaps; };
    if (is_stale && std::ranges::any_of(wanted_, has_gaps)) return stale_files();
    if (auto found = by_table(&last_search::scan_runs); !found) return found;
    if (auto found = choose_runs(); !found) return found;
    if (auto read = by_table(&last_search::read_runs); !read) return read;
    status cut = cut_records();
    show_positions(jumps_, reply_.frames);
    return cut;
  }

private:
  /// A step takes no more streams from the bucket, where each may cost a request.
  static constexpr std::size_t k_remote_streams_max = 128;
  /// Runs whose positions are this close are found with one scan.
  static constexpr std::uint64_t k_near_positions = 16;
  /// A list does not count as current if more runs would have to be searched to show that.
  static constexpr std::size_t k_later_runs_max = 256 * k_look_rows;

  struct wanted_record {
    stream_view stream;
    storage::run run{};  ///< until it is found, only its position is set
    std::uint64_t offset = 0;
    shared_bytes bytes{};  ///< of the run
    bool is_read = false;
    bool is_compacted = false;  ///< a round may have removed records of the stream
  };
  /// The records that one table has, by position.
  struct table_part {
    std::size_t table = 0;
    std::vector<wanted_record*> records{};
    status outcome{};
    std::uint64_t reached = 0;  ///< a position near the cause of a failure
  };

  /// A list that waits comes here after every commit, so the first part needs no other thread.
  status set_position() {
    record_offset stable;
    const auto position =
        streams_.with_state([&](const stream_state& state, const auto&) -> result<record_offset> {
          out_.applied_to = state.applied().next_position;
          jumps_ = state.breaks().jumps();
          stable = stable_position(state, query_.prefix);
          if (!query_.position) return stable;
          return stored_position(state, shown_position(query_.position->value()), out_);
        });
    if (!position) return position.error();
    position_ = *position;
    reply_.position = query_.position.value_or(as_page_offset(jumps_.shown(stable)));
    // The node of the first page may also have seen the end of a transaction that is open here.
    if (position_ > stable)
      return error{errc::offset_not_written, "its position is beyond the end of the log"};
    if (stable < query_.must_reach) return hold_back();
    if (cached_only_) return error{errc::would_block, "the read may be slow"};
    return query_.must_be_current ? check_current() : status();
  }

  /// Fails unless all live records with the prefix from the position on are open.
  status check_current() {
    v1::SubscriptionSettings selection;
    selection.set_prefix(query_.prefix);
    log_stretch rest{position_.value(), out_.applied_to.value()};
    const auto is_open = [](const stream_state& state, const storage::run& r, live_range live) {
      return state.transactions().open_ranges().contains(r.stream, live.first);
    };
    consumer_search later(streams_, disk_, out_, 0);
    const auto reached = later.scan(selection, rest, k_later_runs_max, is_open);
    if (!reached) return reached.error();
    return *reached < rest.end ? hold_back() : status();
  }

  status hold_back() {
    out_.held_back = true;
    return error{
        errc::unavailable,
        fmt::format("an open transaction holds this list at position {}, before newer records; "
                    "try again, choose a prefix without its streams, or read without "
                    "consistency=linearizable. `cairn transactions` lists the open ones",
                    reply_.position.value())};
  }

  void choose_streams(const stream_state& state) {
    const table_view tables(*tables_);
    const std::uint64_t packs_end = tables.begin_of(tables.pack_count());
    std::size_t seen = 0;
    std::size_t remote = 0;
    std::uint64_t bytes = 0;  // estimated
    std::string_view passed;
    const auto choose = [&](const stream_state::stream& s) {
      if (seen++ >= search_budget(k_look_rows)) return false;
      // All its records, as if they had come with the last one.
      const storage::run all{.count = s.next_offset,
                             .position = s.last_position,
                             .time_ms = static_cast<std::uint64_t>(s.last_append_ms),
                             .size = UINT64_MAX};
      if (liveness::of(all, state.floor_of(s))) {
        if (wanted_.size() == query_.max_records || bytes > query_.max_bytes ||
            remote >= search_budget(k_remote_streams_max))
          return false;
        wanted_.push_back({view_of(state, s, tables_), {.position = s.last_position}});
        wanted_.back().is_compacted = state.compaction().of(s.id).compact_to != 0;
        bytes += s.total_bytes / s.next_offset + s.name.size();
        if (s.last_position < packs_end) ++remote;
      }
      passed = s.name;
      return true;
    };
    if (!visit_selected(state, query_.prefix, query_.after, choose)) reply_.resume_after = passed;
  }

  /// Calls `work` for each table that has a wanted run; in parallel if one is in the bucket.
  status by_table(status (last_search::*work)(table_part&) const) {
    const table_view tables(*tables_);
    std::vector<wanted_record*> sorted;
    sorted.reserve(wanted_.size());
    for (wanted_record& one : wanted_) {
      if (!one.is_read) sorted.push_back(&one);
    }
    std::ranges::sort(sorted, {}, [](const wanted_record* one) { return one->run.position; });
    std::vector<table_part> parts;
    for (wanted_record* const one : sorted) {
      const std::size_t table = tables.number_of(one->run.position);
      if (auto may = enter(tables, table); !may) return may;
      if (parts.empty() || parts.back().table != table) parts.push_back({table});
      parts.back().records.push_back(one);
    }
    const auto run_part = [&](std::size_t i) { parts[i].outcome = (this->*work)(parts[i]); };
    const bool is_remote = !parts.empty() && tables.needs_bucket(parts[0].table);
    if (is_remote) tables.in_parallel(parts.size(), run_part);
    for (std::size_t i = 0; i < parts.size(); ++i) {
      if (!is_remote) run_part(i);
      out_.last_position = record_offset(parts[i].reached);
      if (!parts[i].outcome) return parts[i].outcome;
    }
    return {};
  }

  status scan_runs(table_part& part) const {
    const table_view tables(*tables_);
    std::vector<storage::run> found;
    for (auto next = part.records.begin(); next != part.records.end();) {
      const std::uint64_t first = part.reached = (*next)->run.position;
      std::uint64_t last = first;
      auto end = next;
      while (end != part.records.end() &&
             (*end)->run.position < std::min(last + k_near_positions, first + k_look_rows))
        last = (*end++)->run.position;
      found.clear();
      // A run may take many positions, so their number alone could ask for far too many rows.
      const std::uint64_t rows =
          std::min(last - first + 1, 2 * static_cast<std::uint64_t>(end - next));
      if (auto read = tables.scan(part.table, first, 0, rows, false, found); !read) return read;
      if (found.size() == rows) last = std::max(first, found.back().position);
      for (; next != end && (*next)->run.position <= last; ++next) {
        storage::run& wanted = (*next)->run;
        const auto r =
            std::ranges::lower_bound(found, wanted.position, {}, &storage::run::position);
        if (r != found.end() && r->position == wanted.position) wanted = *r;
      }
    }
    return {};
  }

  /// Settles the run and the offset. False: the stream has no record to show.
  result<bool> find_record(wanted_record& one) {
    const stream_view& s = one.stream;
    std::uint64_t end = s.info.stable_offset.value();
    bool is_in_gap = false;  // a gap row has runs from both sides of the position
    if (const std::uint64_t position = position_.value(); s.last_position >= position) {
      const auto first_later = find_first(s, {.position = position});
      if (!first_later) return first_later.error();
      end = std::min(end, first_later->value());
      is_in_gap = !runs_.empty() && runs_[0].is_gap() && runs_[0].first_position() < position;
    } else if (one.run.stream == s.id && one.run.end_offset() == end && !s.has_dead) {
      one.offset = end - 1;  // compaction keeps a stream's last record
      return static_cast<bool>(liveness::of(one.run, s.floor));
    }
    if (end == 0 && !is_in_gap) return false;
    if (s.may_have_gaps || is_in_gap) {
      if (auto found = find_before(one, end); !found || *found) return found;
      return find_stand_in(one, end);
    }
    storage::run_floor from = s.floor;
    from.offset = std::max(from.offset, end - 1);
    if (const auto live = find_first(s, from); !live) return live.error();
    if (runs_.empty() || runs_[0].is_gap()) return false;
    one.run = runs_[0];
    one.offset = liveness::of(one.run, from).first;
    return one.offset < s.info.stable_offset.value();
  }

  /// Goes back from offset `end`, over aborted ranges, gap rows and runs with nothing to show.
  result<bool> find_before(wanted_record& one, std::uint64_t end) {
    stream_view& s = one.stream;
    while (end > 0) {
      storage::run_floor from = s.floor;
      from.offset = std::max(from.offset, end - 1);
      const auto live = find_first(s, from);
      if (!live) return live.error();
      const std::uint64_t last = live->value();
      if (last >= end) return false;
      if (auto known = learn_dead(streams_, s, last, 1); !known) return known.error();
      if (s.past_dead(last) != last) {
        end = std::min(end, s.dead[0].first);
        continue;
      }
      if (s.has_dead) {  // the tables may be newer now
        if (const auto again = find_first(s, from); !again) return again.error();
      }
      if (runs_.empty()) return false;
      one.run = runs_[0];
      if (auto read = read_record(one, last); !read) return read.error();
      if (one.is_read) return true;
      end = std::min(end - 1, runs_[0].offset);
    }
    return false;
  }

  /// Finds the oldest live record. @pre there is none below offset `next`.
  result<bool> find_stand_in(wanted_record& one, std::uint64_t next) {
    stream_view& s = one.stream;
    if (!one.is_compacted) {  // aborted records were never the last one
      if (auto found = find_lowest(s); !found) return found.error();
      if (s.info.bounds.lowest == record_offset{}) return false;
    }
    while (!one.is_read && next < s.info.stable_offset.value()) {
      if (auto known = learn_dead(streams_, s, next, 1); !known) return known.error();
      storage::run_floor from = s.floor;
      from.offset = std::max(from.offset, s.past_dead(next));
      const auto first = find_first(s, from);
      if (!first) return first.error();
      if (runs_.empty()) break;
      if (std::exchange(next, first->value()) != first->value()) continue;  // it may be dead
      one.run = runs_[0];
      next = one.run.end_offset();
      if (auto read = read_record(one, std::nullopt); !read) return read.error();
    }
    return one.is_read;
  }

  /// Chooses the run's last live record up to offset `last`, or without that its first. Sets
  /// `is_read` if there is one, or the run is malformed.
  status read_record(wanted_record& one, std::optional<std::uint64_t> last) {
    const live_range range = one.stream.live_part(one.run);
    if (!range) return {};
    const table_view tables(*one.stream.tables);
    out_.last_position = record_offset(one.run.position);
    std::vector<shared_bytes> bytes;
    if (auto read = tables.read(log_, tables.number_of(one.run.position), std::span(&one.run, 1),
                                false, bytes);
        !read)
      return read;
    cut_to(range, one.run, bytes[0]);
    if (one.run.is_gap()) return {};
    record_frame whole = frame_of(one.run);
    whole.payload = one.bytes = std::move(bytes[0]);
    proto::record_walk walk(whole, whole.base_offset);
    for (byte_span record; walk.next(record); one.is_read = true) {
      if (last ? walk.offset().value() > *last : one.is_read) return {};
      one.offset = walk.offset().value();
    }
    if (walk.ok()) return {};
    one.offset = last.value_or(range.end - 1);  // cut_records() reports it
    one.is_read = true;
    return {};
  }

  /// Keeps the streams that have a record, as far as their runs fit into the step.
  status choose_runs() {
    const read_page limits{.max_records = query_.max_records, .max_bytes = query_.max_bytes};
    std::size_t count = 0;
    for (wanted_record& one : wanted_) {
      const auto found = find_record(one);
      if (!found) return found.error();
      if (!*found) continue;
      if (!take(limits, one.run, 1)) {
        CAIRN_CHECK(count > 0, "the first record of a step always fits");
        reply_.resume_after = wanted_[count - 1].stream.info.name;
        break;
      }
      if (wanted_record& place = wanted_[count++]; &place != &one) place = std::move(one);
    }
    wanted_.resize(count);
    return {};
  }

  status read_runs(table_part& part) const {
    std::vector<storage::run> runs;
    runs.reserve(part.records.size());
    for (const wanted_record* const one : part.records)
      runs.push_back(one->run);
    std::vector<shared_bytes> bytes;
    status read = table_view(*tables_).read(log_, part.table, runs, false, bytes);
    if (bytes.size() < runs.size()) part.reached = runs[bytes.size()].position;
    for (std::size_t i = 0; i < bytes.size(); ++i)
      part.records[i]->bytes = std::move(bytes[i]);
    return read;
  }

  status cut_records() {
    reply_.frames.reserve(wanted_.size());
    for (wanted_record& one : wanted_) {
      record_frame whole = frame_of(one.run);
      whole.payload = std::move(one.bytes);
      proto::record_walk walk(whole, std::max(whole.base_offset, record_offset(one.offset)));
      if (proto::is_lost(whole.payload.text()) || !walk.ok()) return stop_before(one);
      const auto first = walk.here();
      if (byte_span record; !walk.next(record)) return stop_before(one);
      record_frame& frame = reply_.frames.emplace_back(walk.slice(first, walk.here()));
      frame.stream = std::move(one.stream.info.name);
    }
    return {};
  }

  /// Ends the reply before a lost record, or fails it if that is its first.
  status stop_before(const wanted_record& lost) {
    if (!reply_.frames.empty()) {
      reply_.resume_after = reply_.frames.back().stream;
      return {};
    }
    out_.lost = true;
    return error{errc::corruption, fmt::format("the last record of stream '{}' was damaged, and is "
                                               "lost; append a new one or delete the "
                                               "stream, and start again",
                                               lost.stream.info.name)};
  }

  const applied_streams& streams_;
  const storage::log_reader& log_;
  const last_query& query_;
  last_reply& reply_ = out_.reply.emplace<last_reply>();
  log_jumps jumps_;
  record_offset position_;  // the stored one of the reply
  std::shared_ptr<const run_tables> tables_;
  std::vector<wanted_record> wanted_;  // by name
};

}  // namespace

status answer_query(const read_source& source, const last_query& query, read_outcome& out) {
  CAIRN_CHECK(query.max_records > 0, "a list of no records would never advance");
  return last_search(source, query, out).answer();
}

}  // namespace cairn::actors
