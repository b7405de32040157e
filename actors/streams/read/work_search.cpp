// Finds the work that a subscription has for a lease, and counts its backlog.
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/streams/read/consumer_search.hpp"
#include "proto/cluster_version.hpp"

#include <boost/unordered/unordered_flat_map.hpp>

namespace cairn::actors {
namespace {

using found_work = v1::ConsumerReply::Work;

/// An advance names no more streams, so that applying it is quick.
constexpr std::uint64_t k_advance_streams_max = 2048;
/// A page of a backlog names no more streams, so that a gateway thread can add it up quickly.
constexpr int k_backlog_streams_max = 16'384;
/// Runs that one read scans on a gateway thread, and on a thread that may block.
constexpr std::size_t k_quick_scan_runs = 8 * k_look_rows;
constexpr std::size_t k_slow_scan_runs = 256 * k_look_rows;
/// Ready ranges in which a look searches for records on the disk.
constexpr std::size_t k_disk_look_ranges = 8 * k_look_rows;

// New ranges join the end of the queue. Those at the front of a long one have their turn soon.
status find_on_disk(consumer_search& search, const work_query& query, found_work& work) {
  if (search.must_be_quick()) return error{errc::would_block, "the search may be slow"};
  const auto held = search.streams().tables();
  const table_view tables(*held);
  const std::uint64_t packs_end = tables.begin_of(tables.pack_count());
  std::deque<range> ready;
  bool splits = false;
  status found = search.with_subscription(query.of, [&](const stream_state& state, const auto& s) {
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
    const stream_view s = view_of(search.streams(), r.stream);
    const std::uint64_t next = std::max(r.next, s.floor.offset);
    result<record_offset> first = record_offset{};
    const auto look = [&] {
      first = search.find_first(s, {.offset = next, .position = packs_end});
    };
    if (s.id == 0 || search.without_bucket(look)) continue;
    if (!first) return first.error();
    if (first->value() >= r.end || (first->value() > next && !splits)) continue;
    v1::RangeStart& start = *work.add_on_disk();
    start.set_row(r.id);
    if (first->value() > next) start.set_offset(first->value());
  }
  return found;
}

status find_advance(consumer_search& search, const subscription_key& key,
                    const v1::SubscriptionSettings& settings, log_stretch where,
                    std::uint64_t wanted, found_work& work) {
  v1::Advance advance;
  boost::unordered_flat_map<std::uint64_t, v1::Advance::Records*> by_stream;
  const auto streams_max = static_cast<int>(search_budget(std::min(wanted, k_advance_streams_max)));
  std::size_t new_ranges = 0;
  std::uint64_t ready = 0;  // records or new ranges that can be leased at once
  const auto take = [&](const stream_state& state, const storage::run& r, live_range live) {
    const auto open = state.transactions().open_ranges().next(r.stream);
    const bool is_ready = !open || live.first < open->first;
    v1::Advance::Records*& known = by_stream[r.stream];
    if (known == nullptr) {
      const subscription* const s = state.subscriptions().find(key);
      if (s == nullptr || advance.records_size() == streams_max) return false;
      const range* const last = s->ranges().last_of(r.stream);
      if (!s->keeps_order() || last == nullptr || last->redriven) {
        if (new_ranges >= s->ranges().room()) return false;
        ++new_ranges;
        if (is_ready && !work.counts_records()) ++ready;
      }
      known = advance.add_records();
      known->set_stream_id(r.stream);
      known->set_offset(live.first);
      known->set_time_ms(r.time_ms);
      known->set_position(r.position);
      known->set_last_byte(r.append_end_bytes() - 1);
    }
    known->set_count(live.end - known->offset());
    if (is_ready && work.counts_records()) ready += live.end - live.first;
    return true;
  };
  const auto next = search.scan(
      settings, where, search_budget(search.must_be_quick() ? k_quick_scan_runs : k_slow_scan_runs),
      take);
  if (!next) return next.error();
  if (*next <= where.from) return {};  // no room for another range, or a transaction is open
  // Without this, passing a long stretch of other streams would take many small commands.
  if (search.must_be_quick() && *next < where.end && new_ranges == 0)
    return error{errc::would_block, "the search may be slow"};
  work.set_id(key.id);
  advance.set_from(where.from);
  advance.set_to(*next);
  advance.set_seeks(where.seeks);
  work.set_ready(work.ready() + ready);
  *work.mutable_advance() = std::move(advance);
  return {};
}

}  // namespace

status answer_query(consumer_search& search, const work_query& query) {
  found_work& work = *search.reply().mutable_work();
  subscription_key key = query.of;
  v1::SubscriptionSettings settings;
  log_stretch where;
  std::uint64_t enough = 0;
  status found =
      search.with_subscription(key, [&](const stream_state& state, const subscription& s) {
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
        if (!s.is_behind()) return status();
        // Scans even if enough is ready, or a stream that is always ready would keep new ones out.
        enough = std::max<std::uint64_t>(query.leases, search.streams().memory.read_ahead(
                                                           state.tables(), k_advance_streams_max));
        if (query.on_disk || s.ranges().in(v1::PendingRow::READY).size() < enough) {
          key.id = s.id;
          settings = s.settings();
          where = unscanned_of(s);
          // Earlier versions would lease the open records in a range. A single stream gains
          // nothing.
          where.committed =
              state.rules() < proto::k_cluster_version_whole_copies || !settings.has_prefix();
        }
        return status();
      });
  const record_offset seen = search.outcome().applied_to;
  if (found && query.on_disk && work.ready() > 0) found = find_on_disk(search, query, work);
  if (found && where.from != where.end) {
    const auto advance = [&] { found = find_advance(search, key, settings, where, enough, work); };
    if (!query.on_disk) advance();
    if (query.on_disk && search.without_bucket(advance)) found = {};
    // The ready ranges may be in packs that can be read.
    if (found.code() == errc::unavailable && work.ready() > 0) found = {};
  }
  if (query.on_disk) {
    work.set_counts_records(false);
    work.set_ready(static_cast<std::uint64_t>(work.on_disk_size()));
  }
  search.outcome().applied_to = seen;  // a read that waits must not miss what was applied meanwhile
  return found;
}

status answer_query(consumer_search& search, const backlog_query& query) {
  if (search.must_be_quick()) return error{errc::would_block, "counting may be slow"};
  v1::ConsumerReply::Backlog& backlog = *search.reply().mutable_backlog();
  v1::SubscriptionSettings settings;
  log_stretch where{query.from, query.end};
  std::uint64_t stream_end = UINT64_MAX;
  status found = search.with_subscription(query.of, [&](const stream_state& state, const auto& s) {
    settings = s.settings();
    where.from_ms = s.from_ms();
    where.passer = s.id;
    where.begun_at = s.position();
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
  where.with_gaps = where.from_ms == 0;
  boost::unordered_flat_map<std::uint64_t, v1::ConsumerReply::Backlog::Offsets*> by_stream;
  const auto streams_max = static_cast<int>(search_budget(k_backlog_streams_max));
  const auto count = [&](const stream_state&, const storage::run& r, live_range live) {
    v1::ConsumerReply::Backlog::Offsets*& known = by_stream[r.stream];
    if (known == nullptr) {
      if (backlog.streams_size() == streams_max) return false;
      known = backlog.add_streams();
      known->set_stream_id(r.stream);
      known->set_first(live.first);
    }
    known->set_end(std::max(known->end(), std::min(live.end, stream_end)));
    if (!backlog.has_first_position()) backlog.set_first_position(r.first_position());
    return true;
  };
  const auto next = search.scan(settings, where, search_budget(k_slow_scan_runs), count);
  if (!next) return next.error();
  backlog.set_next(std::min(*next, backlog.end()));
  return {};
}

}  // namespace cairn::actors
