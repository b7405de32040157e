// Finds the records that a subscription has not reached yet.
#include "actors/streams/read/consumer_search.hpp"

#include "actors/state/selected_streams.hpp"
#include "proto/cluster_version.hpp"

#include <boost/unordered/unordered_flat_map.hpp>

namespace cairn::actors {
namespace {

/// An advance names no more streams, so that applying it is quick.
constexpr int k_advance_streams_max = 2048;
/// Runs that one read scans on a gateway thread, and on a thread that may block.
constexpr std::size_t k_quick_scan_runs = 8 * k_look_rows;
constexpr std::size_t k_slow_scan_runs = 256 * k_look_rows;
/// One scan passes no more packs, so that a slow bucket does not keep it from answering.
constexpr std::size_t k_scan_packs_max = 256;
/// Ready ranges in which a look searches for records on the disk.
constexpr std::size_t k_disk_look_ranges = 8 * k_look_rows;

/// Brings the first runs of the packs [first, end) into the cache, all at once. A failure is left
/// to the scan that needs them.
void fetch_first_runs(const table_view& tables, std::size_t first, std::size_t end) {
  tables.in_parallel(end - first, [&](std::size_t i) {
    std::vector<storage::run> runs;
    static_cast<void>(tables.scan(first + i, tables.begin_of(first + i), 0, 1, false, runs));
  });
}

}  // namespace

std::optional<status> consumer_search::answer(const read_request& request) {
  now_ms_ = static_cast<std::uint64_t>(std::max<unix_ms>(request.now_ms, 0));
  if (const auto* query = request.as<topics_query>()) return list_topics(*query);
  if (const auto* query = request.as<groups_query>()) return list_groups(*query);
  std::optional<status> done;
  if (const auto* query = request.as<work_query>()) done = find_work(*query);
  if (const auto* query = request.as<backlog_query>()) done = count_backlog(*query);
  if (const auto* query = request.as<subscriptions_query>()) done = list_subscriptions(*query);
  if (const auto* query = request.as<pending_query>()) done = list_pending(*query);
  if (const auto* query = request.as<log_cursors_query>()) done = list_log_cursors(*query);
  if (const auto* query = request.as<stream_cursors_query>()) done = list_stream_cursors(*query);
  if (done && *done) out_.reply.consumers = std::make_shared<v1::ConsumerReply>(std::move(reply_));
  return done;
}

consumer_search::later_streams consumer_search::streams_from(
    const v1::SubscriptionSettings& selection, std::uint64_t position) const {
  later_streams found;
  const std::string_view selector = proto::selector_of(selection);
  streams_.with_state([&](const stream_state& state, const auto& tables) {
    std::size_t seen = 0;
    visit_selected(state, selector, {}, [&](const stream_state::stream& one) {
      found.complete = seen++ < k_look_rows;
      if (!found.complete) return false;
      if (one.last_position >= position && proto::selects(selection, one.name)) {
        stream_view s = view_of(state, one, tables);
        s.floor.position = std::max(s.floor.position, position);
        if (s.floor.offset < one.next_offset) found.views.push_back(std::move(s));
      }
      return selection.has_prefix();
    });
  });
  return found;
}

result<std::uint64_t> consumer_search::skip_packs(const v1::SubscriptionSettings& selection,
                                                  const table_view& tables, const stretch& where) {
  std::uint64_t position = where.from;
  for (std::size_t pack = tables.number_of(position); where.from_ms != 0 &&
                                                      pack < tables.pack_count() &&
                                                      !tables.needs_bucket(pack, where.from_ms);)
    position = tables.begin_of(++pack);
  if (where.splits_run || tables.number_of(position) >= tables.pack_count()) return position;
  if (cached_only_) return error{errc::would_block, "the search may be slow"};
  const later_streams later = streams_from(selection, position);
  const std::uint64_t packs_end = tables.begin_of(tables.pack_count());
  const auto is_after = [&](const stream_view& s) {
    bool found = false;
    without_bucket([&] { found = find_first(s, s.floor).ok(); });
    return found && (runs_.empty() || runs_[0].position >= packs_end);
  };
  return later.complete && std::ranges::all_of(later.views, is_after) ? packs_end : position;
}

result<std::uint64_t> consumer_search::scan(const v1::SubscriptionSettings& selection,
                                            stretch& where, std::size_t runs_max,
                                            const visitor& visit) {
  if (where.from >= where.end) return where.end;
  if (!selection.has_prefix()) return look_up(selection.stream(), where, visit);
  const auto held = streams_.tables();
  const table_view tables(*held);
  const auto start = skip_packs(selection, tables, where);
  if (!start) return start.error();
  std::uint64_t next = *start;
  const std::size_t first_table = tables.number_of(next);
  std::size_t fetched_to = first_table + 1;
  // Starts small, because the first run is often all that the visitor wants.
  for (std::size_t seen = 0, step = 16; next < where.end && seen < runs_max;
       step = std::min(4 * step, k_look_rows)) {
    const std::size_t table = tables.number_of(next);
    if (disk_ == disk_use::bucket && table >= fetched_to && table < tables.pack_count()) {
      if (table >= first_table + k_scan_packs_max) break;
      // As many as the rest of this scan can take, if they are like those before.
      const std::size_t more =
          (table - first_table) * (runs_max - seen) / std::max<std::size_t>(seen, 1);
      fetched_to = std::min({table + more + 1, first_table + k_scan_packs_max,
                             tables.number_of(where.end) + 1, tables.pack_count()});
      fetch_first_runs(tables, table, fetched_to);
    }
    const status read = scan_table(tables, table, next, where.from_ms, step);
    // A pack that cannot be read must not hide those before it.
    if (read.code() == errc::unavailable && next > where.from) break;
    if (!read) return read.error();
    seen += runs_.size() + 1;
    const std::uint64_t from = next;
    next = tables.end_of(table, where.end);
    if (runs_.size() == step) next = runs_.back().position + runs_.back().count;
    const bool stopped = streams_.with_state([&](const stream_state& state, const auto&) {
      for (const storage::run& r : runs_) {
        if (r.position >= where.end) break;
        scanned_ms_ = r.time_ms;
        const stream_state::stream* const s = state.find(r.stream);
        if (s == nullptr || !proto::selects(selection, s->name)) continue;
        const storage::run_floor floor = state.floor_of(*s);
        if (!floor.keeps(r)) continue;
        const std::uint64_t first = std::max(
            {r.offset + r.cut, floor.offset, r.offset + from - std::min(from, r.position)});
        if (visit({state, *s, first, r.offset + r.count - first, r.position, r.time_ms,
                   r.bytes_before + r.size - 1}))
          continue;
        next = std::max(from, r.position);
        return true;
      }
      return false;
    });
    if (stopped) break;
  }
  return std::min(next, where.end);
}

result<std::uint64_t> consumer_search::look_up(const std::string& stream, stretch& where,
                                               const visitor& visit) {
  stream_view view;
  streams_.with_state([&](const stream_state& state, const auto& tables) {
    where.end = state.applied().next_position.value();
    if (const auto* const s = state.find(stream)) view = view_of(state, *s, tables);
  });
  if (view.id == 0) return where.end;
  storage::run_floor from = view.floor;
  std::uint64_t position = where.from;
  if (where.splits_run && position > from.position) {
    const table_view tables(*view.tables);
    if (auto read = scan_table(tables, tables.number_of(position), position, 0, 1); !read)
      return read.error();
    if (!runs_.empty() && runs_[0].stream == view.id && runs_[0].position < position) {
      from.offset = std::max(from.offset, runs_[0].offset + position - runs_[0].position);
      position = runs_[0].position;
    }
  }
  if (view.last_position < position) return where.end;
  from.position = std::max(from.position, position);
  from.time_ms = std::max(from.time_ms, where.from_ms);
  const auto first = find_first(view, from);
  if (!first) return first.error();
  if (runs_.empty()) return where.end;
  return streams_.with_state([&](const stream_state& state, const auto&) {
    const auto* const s = state.find(view.id);
    const storage::run& r = runs_[0];
    const bool taken =
        s == nullptr || visit({state, *s, first->value(), view.info.bounds.next.since(*first),
                               r.position, r.time_ms, r.bytes_before + r.size - 1});
    return taken ? where.end : r.position;
  });
}

status consumer_search::find_work(const work_query& query) {
  v1::ConsumerReply::Work& work = *reply_.mutable_work();
  subscription_key key = query.of;
  v1::SubscriptionSettings settings;
  stretch where;
  status found = with_subscription(key, [&](const stream_state&, const subscription& s) {
    if (auto good = check_puller(s, query.pushes); !good || s.settings().paused()) return good;
    if (query.worker && !query.on_disk) {
      const subscription::offer offered = s.offer_for(*query.worker);
      work.set_ready(offered == subscription::offer::one_suspect ? 1 : 0);
      if (offered != subscription::offer::ready_ranges) return status();
    }
    work.set_counts_records(!s.keeps_order());
    work.set_ready(s.keeps_order() ? s.ranges().in(v1::PendingRow::READY).size()
                                   : s.ranges().ready_records());
    if (!query.worker) work.set_ready(work.ready() + s.ranges().suspects().size());
    // Scans even if enough is ready, or a stream that is always ready would keep new ones out.
    const std::uint64_t enough = std::max<std::uint64_t>(query.leases, k_advance_streams_max);
    if (s.is_behind() && (query.on_disk || s.ranges().in(v1::PendingRow::READY).size() < enough)) {
      key.id = s.id;
      settings = s.settings();
      where = unscanned_of(s);
    }
    return status();
  });
  const record_offset seen = out_.applied_to;
  if (found && query.on_disk && work.ready() > 0) found = find_on_disk(query, work);
  if (found && where.from != where.end) {
    const auto advance = [&] { found = find_advance(key, settings, where, work); };
    if (!query.on_disk) {
      advance();
    } else if (without_bucket(advance)) {
      found = {};
    }
    // The ready ranges may be in packs that can be read.
    if (found.code() == errc::unavailable && work.ready() > 0) found = {};
  }
  if (query.on_disk) {
    work.set_counts_records(false);
    work.set_ready(static_cast<std::uint64_t>(work.on_disk_size()));
  }
  out_.applied_to = seen;  // a read that waits must not miss what was applied meanwhile
  return found;
}

// New ranges join the end of the queue. Those at the front of a long one have their turn soon.
status consumer_search::find_on_disk(const work_query& query, v1::ConsumerReply::Work& work) {
  if (cached_only_) return error{errc::would_block, "the search may be slow"};
  const auto held = streams_.tables();
  const table_view tables(*held);
  const std::uint64_t packs_end = tables.begin_of(tables.pack_count());
  std::deque<range> ready;
  bool splits = false;
  status found = with_subscription(query.of, [&](const stream_state& state, const subscription& s) {
    if (state.rules() < proto::k_cluster_version_settings) return status();
    splits = !s.keeps_order() && s.ranges().room() > 0;
    const range_table::queue& queue = s.ranges().in(v1::PendingRow::READY);
    auto it = queue.rbegin();
    for (std::size_t i = 0; i < k_disk_look_ranges && it != queue.rend(); ++i, ++it) {
      const range& r = *s.ranges().find(it->second);
      if (state.find(r.stream)->last_position >= packs_end) ready.push_front(r);
    }
    return status();
  });
  for (const range& r : ready) {
    if (static_cast<std::uint64_t>(work.on_disk_size()) >= query.leases) break;
    stream_view s;
    streams_.with_state([&](const stream_state& state, const auto& now) {
      if (const auto* const known = state.find(r.stream)) s = view_of(state, *known, now);
    });
    const std::uint64_t next = std::max(r.next, s.floor.offset);
    result<record_offset> first = record_offset{};
    if (s.id == 0 ||
        without_bucket([&] { first = find_first(s, {.offset = next, .position = packs_end}); }))
      continue;
    if (!first) return first.error();
    if (first->value() >= r.end || (first->value() > next && !splits)) continue;
    v1::RangeStart& start = *work.add_on_disk();
    start.set_row(r.id);
    if (first->value() > next) start.set_offset(first->value());
  }
  return found;
}

status consumer_search::find_advance(const subscription_key& key,
                                     const v1::SubscriptionSettings& settings, stretch where,
                                     v1::ConsumerReply::Work& work) {
  v1::Advance advance;
  boost::unordered_flat_map<std::uint64_t, v1::Advance::Records*> by_stream;
  std::size_t new_ranges = 0;
  std::uint64_t records = 0;
  const auto take = [&](const found_records& found) {
    v1::Advance::Records*& known = by_stream[found.stream.id];
    if (known == nullptr) {
      const subscription* const s = found.state.subscriptions().find(key);
      if (s == nullptr || advance.records_size() == k_advance_streams_max) return false;
      const range* const last = s->ranges().last_of(found.stream.id);
      if (!s->keeps_order() || last == nullptr || last->redriven) {
        if (new_ranges >= s->ranges().room()) return false;
        ++new_ranges;
      }
      known = advance.add_records();
      known->set_stream_id(found.stream.id);
      known->set_offset(found.offset);
      known->set_time_ms(found.time_ms);
      known->set_position(found.position);
      known->set_last_byte(found.last_byte);
    }
    known->set_count(found.offset + found.count - known->offset());
    records += found.count;
    return true;
  };
  const auto next =
      scan(settings, where, cached_only_ ? k_quick_scan_runs : k_slow_scan_runs, take);
  if (!next) return next.error();
  if (*next <= where.from) return {};  // no room for another range
  // Without this, passing a long stretch of other streams would take many small commands.
  if (cached_only_ && *next < where.end && new_ranges == 0)
    return error{errc::would_block, "the search may be slow"};
  work.set_id(key.id);
  advance.set_from(where.from);
  advance.set_to(*next);
  advance.set_seeks(where.seeks);
  work.set_ready(work.ready() + (work.counts_records() ? records : new_ranges));
  *work.mutable_advance() = std::move(advance);
  return {};
}

status consumer_search::count_backlog(const backlog_query& query) {
  if (cached_only_) return error{errc::would_block, "counting may be slow"};
  v1::ConsumerReply::Backlog& backlog = *reply_.mutable_backlog();
  v1::SubscriptionSettings settings;
  stretch where{query.from, query.end};
  std::uint64_t stream_end = UINT64_MAX;
  status found = with_subscription(query.of, [&](const stream_state& state, const auto& s) {
    settings = s.settings();
    where.from_ms = s.from_ms();
    if (query.end != 0) return status();
    where = unscanned_of(s);
    where.end = state.applied().next_position.value();
    backlog.set_seeks(s.seeks());
    backlog.set_believed(s.unscanned());
    if (const auto* const only = settings.has_prefix() ? nullptr : state.find(settings.stream()))
      stream_end = only->next_offset;
    return status();
  });
  if (!found) return found;
  backlog.set_end(where.end);
  const auto next = scan(settings, where, k_slow_scan_runs, [&](const found_records& records) {
    if (!backlog.has_first_position()) backlog.set_first_position(records.position);
    const std::uint64_t end = std::min(records.offset + records.count, stream_end);
    backlog.set_records(backlog.records() + end - std::min(end, records.offset));
    return true;
  });
  if (!next) return next.error();
  backlog.set_next(std::min(*next, backlog.end()));
  return {};
}

}  // namespace cairn::actors
