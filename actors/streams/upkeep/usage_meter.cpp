#include "actors/streams/upkeep/usage_meter.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/live/search_budget.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_after_damage_ns = 5'000'000'000;
constexpr std::size_t k_fronts_max = 4096;
/// They take 7 MiB. Each batch may scan all tables.
constexpr std::size_t k_batch_streams_max = 120'000;

stream_usage usage_before(const storage::run& r, live_range range) {
  return {r.end_bytes() - bytes_in(r, range), range.first};
}

stream_usage usage_before(const storage::run& r) {
  return {r.bytes_before, r.offset + r.cut};
}

bool has_tombstones_near_quota(const stream_state& state, const stream_row& s) {
  if (s.settings().compact == 0 || !state.quotas().is_near(s.name)) return false;
  const auto found = state.compaction().all().find(s.id);
  if (found == state.compaction().all().end()) return false;
  const v1::CompactionRow& row = found->second.row;
  return (row.has_tombstones_end() ? row.tombstones_end() : s.next_offset) > row.purged_offset();
}

}  // namespace

usage_meter::facts usage_meter::look() const {
  return store_.streams->with_state([this](const stream_state& state, const auto& tables) {
    // A copy can tell a node that lags to let go of records that it has yet to apply. And after
    // a power cut, the files can have passed a round that the state does not know yet.
    return facts{{state.tables().deaths.uncounted(),
                  std::min(tables->local_from, state.applied().next_position.value()),
                  std::min(store_.streams->files_round(), state.compaction().round()),
                  state.quotas().near_mark()},
                 store_.files.changes().tables,
                 state.applied(),
                 state.last_stream_id(),
                 state.tables().streams.may_have_retention(),
                 !state.quotas().empty(),
                 state.quotas().any_is_reached(),
                 state.quotas().is_counting()};
  });
}

std::optional<usage_meter::pass> usage_meter::next_pass(const facts& now) const {
  pass next{.begun = now, .begun_ns = store_.now_ns()};
  if (!last_ || last_->begun.lost != now.lost) return next;
  const bool may_expire = now.has_retention && last_->begun.applied.entry != now.applied.entry;
  // A table that is mended in place shows no change.
  const bool may_be_mended = last_->begun.table_changes != now.table_changes ||
                             next.begun_ns >= last_->begun_ns + k_after_damage_ns;
  if (last_->met_damage && (may_expire || may_be_mended)) return next;
  if (!may_expire) return std::nullopt;
  next.is_full = false;
  return next;
}

bool usage_meter::is_idle() const {
  const facts now = look();
  return !running_ && !now.is_counting && !next_pass(now);
}

void usage_meter::start_over() {
  running_.reset();
  last_.reset();
  fronts_.clear();
  due_ns_ = 0;
}

// Only a quota is worth much time: writers wait for it.
std::uint64_t usage_meter::rests_until_ns(const facts& now) const {
  constexpr std::uint64_t k_cheap_ns = 20'000'000;
  if (!last_) return 0;
  if (now.refuses && now.lost != last_->begun.lost)
    return last_->begun_ns + rest_after(pace::reclaim, last_->work_ns);
  const std::uint64_t costly_ns =
      now.has_quotas ? 0 : last_->work_ns - std::min(last_->work_ns, k_cheap_ns);
  return last_->begun_ns + rest_after(pace::search, last_->work_ns + 4 * costly_ns);
}

void usage_meter::step() {
  constexpr int k_looks_at_once = 64;
  const std::uint64_t begun_ns = store_.now_ns();
  if (due_ns_ != k_never_ns && begun_ns < due_ns_) return;
  const facts now = look();
  if (!running_ && begun_ns >= rests_until_ns(now)) running_ = next_pass(now);
  if (running_) {
    bool goes_on = true;
    for (int i = 0; i < k_looks_at_once && goes_on; ++i)
      goes_on = advance(*running_);
    running_->work_ns += store_.now_ns() - begun_ns;
    if (!goes_on && running_->met_damage) fronts_.clear();
    if (!goes_on) last_ = std::exchange(running_, std::nullopt);
  }
  bool is_counting = now.is_counting;
  for (int i = 0; i < k_looks_at_once && is_counting; ++i) {
    store_.streams->edit_usage([&](const stream_state&, usage_table&, quota_table& quotas) {
      if (quotas.is_counting()) quotas.count_some();
      is_counting = quotas.is_counting();
    });
  }
  const std::uint64_t ended_ns = store_.now_ns();
  const pace load = load_.pace_at(now.applied.entry.index.value(), ended_ns);
  due_ns_ = running_ || is_counting ? ended_ns + rest_after(load, ended_ns - begun_ns) : k_never_ns;
}

bool usage_meter::advance(pass& now) {
  if (!now.has_chosen) {
    choose_some(now);
    now.has_chosen =
        now.next_id > now.begun.last_id || now.streams.size() >= search_budget(k_batch_streams_max);
  } else if (!now.known.empty()) {
    const auto [i, last_position] = now.known.back();
    now.known.pop_back();
    if (!follow_front(now.streams[i])) add_lead(now, last_position);
  } else if (now.position < now.end) {
    scan_some(now);
  } else if (!now.leads.empty()) {
    const auto table = now.leads.extract(std::prev(now.leads.end()));
    now.end = std::min(table.key(), now.from);  // tables may have been merged meanwhile
    now.position = now.from = std::min(table.mapped(), now.from);
    if (now.met_damage && now.from > 0) add_lead(now, now.from - 1);  // trails may be lost
  } else {
    store_some(now);
    if (!now.streams.empty()) return true;
    now.streams.shrink_to_fit();
    now.has_chosen = false;
    now.from = now.position = now.end = 0;
    return now.next_id <= now.begun.last_id;
  }
  return true;
}

void usage_meter::choose_some(pass& now) const {
  if (now.streams.capacity() < now.streams.size() + k_look_rows && !now.streams.empty())
    now.streams.reserve(2 * now.streams.size() + k_look_rows);  // not under the lock
  store_.streams->with_state([&](const stream_state& state, const auto& tables) {
    for (std::size_t i = 0; i < search_budget(k_look_rows) && now.next_id <= now.begun.last_id;
         ++i) {
      now.next_id = state.first_id_from(now.next_id);
      const stream_row* const s = state.find(now.next_id++);
      if (s == nullptr) continue;
      const bool expires = has_retention(s->settings()) && s->next_offset != 0;
      // After damage, the last figure may be too low although nothing is absent.
      const std::uint64_t bytes = state.usage().of(*s).bytes;
      const bool samples = has_tombstones_near_quota(state, *s);
      const bool has_changed = bytes != s->total_bytes || state.usage().tombstone_bytes(*s) != 0;
      const bool is_wanted = now.is_full ? expires || samples || has_changed ||
                                               liveness(state).may_lack(*s, tables->local_from)
                                         : expires && bytes != 0;
      if (!is_wanted) continue;
      const stream_usage all{s->total_bytes, s->next_offset};
      now.streams.push_back(
          {s->id, s->next_offset, all, all, samples || state.compaction().may_have_gaps(s->id)});
      // Before the first measurement, `bytes` has all that was ever compacted away.
      if (samples)
        now.tombstones[s->id] = {
            std::min(bytes, state.compaction().stored_bytes(s->id).value_or(bytes))};
      now.from = std::max(now.from, s->last_position + 1);
      if (fronts_.contains(s->id)) {
        now.known.emplace_back(now.streams.size() - 1, s->last_position);
      } else {
        add_lead(now, s->last_position);
      }
    }
  });
}

bool usage_meter::follow_front(candidate& s) {
  constexpr std::size_t k_searched_tables_max = 256;
  auto known = fronts_.extract(s.id);
  auto floor = store_.streams->with_state([&](const stream_state& state, const auto&) {
    const stream_row* const row = state.find(s.id);
    return row == nullptr ? std::nullopt : std::optional(state.floor_of(*row));
  });
  if (!floor || s.may_be_thinned) return false;
  const auto tables = store_.streams->tables();
  storage::run& row = known.mapped().row;
  floor->position = std::max({floor->position, tables->local_from, row.position});
  if (!floor->keeps(row) || records_below(row, floor->offset) > 0) {
    std::vector<storage::run> found;
    const std::size_t first = tables->find(floor->position);
    for (std::size_t i = first; found.empty(); ++i) {
      if (i == std::min(tables->size(), first + k_searched_tables_max) ||
          !(*tables)[i].find(s.id, *floor, 1, false, found))
        return false;
    }
    row = found[0];
    if (row.offset >= s.end_offset) return false;
  }
  s.absent = known.mapped().absent = usage_before(row, liveness::of(row, *floor));
  s.moved = usage_before(row);
  s.end_offset = 0;  // so that the scans of other streams pass it by
  fronts_.insert(std::move(known));
  return true;
}

void usage_meter::add_lead(pass& now, std::uint64_t position) const {
  const table_files& files = store_.files.tables();
  const std::size_t i = store_.files.index_of(position);
  const std::uint64_t from = i == 0 ? 0 : files[i - 1]->info.end;
  const auto lead = now.leads.try_emplace(i < files.size() ? files[i]->info.end : UINT64_MAX, from);
  lead.first->second = std::min(lead.first->second, from);
}

// Each step has a scan of its own, because that would keep a replaced file on the disk.
void usage_meter::scan_some(pass& now) {
  live_scan scan = store_.scan(now.position, now.end);
  scan.skip_kept();
  while (scan.next()) {
    for (const live_run& r : scan.runs())
      take_run(now, scan, r);
    // At the end of a file, one more step may have gap rows.
    const bool ends_file = scan.file() != nullptr && scan.position() >= scan.file()->info.end;
    if (scan.position() < now.end && !ends_file) break;
  }
  now.position = scan.position();
  if (scan.outcome()) return;
  // The scrubber has the table mended. It must not hold up the others.
  now.position = now.end;
  now.met_damage = true;
  if (now.from > 0) add_lead(now, now.from - 1);
}

void usage_meter::take_run(pass& now, const live_scan& scan, const live_run& r) {
  const auto s = std::ranges::lower_bound(now.streams, r.stream, {}, &candidate::id);
  if (s == now.streams.end() || s->id != r.stream || r.offset >= s->end_offset) return;
  if (r.offset > 0 && r.range.first == r.offset && r.previous < now.from) {
    add_lead(now, r.previous);
    ++s->tables;
  }
  if (r.offset < s->moved.records) s->moved = usage_before(r);
  if (!r.range || r.position < now.position) return;
  if (s->may_be_thinned) sample_tombstones(now, scan, r);
  if (s->tables > 2 && !s->may_be_thinned) {
    const auto known = fronts_.find(s->id);
    if (known == fronts_.end() ? fronts_.size() < k_fronts_max
                               : r.offset < known->second.row.offset)
      fronts_[s->id] = {static_cast<const storage::run&>(r), usage_before(r, r.range)};
  }
  const std::uint64_t records =
      s->may_be_thinned ? count_thinned(now, scan, r) : r.range.end - r.range.first;
  s->absent.bytes -= std::min(s->absent.bytes, bytes_in(r, r.range));
  s->absent.records -= std::min(s->absent.records, records);
}

// Only its bytes tell how many records compaction has left in a run. A pass reads few of them.
std::uint64_t usage_meter::count_thinned(pass& now, const live_scan& scan,
                                         const live_run& r) const {
  constexpr std::uint64_t k_read_bytes_max = 2 * k_mib_bytes;
  const std::uint64_t offsets = r.range.end - r.range.first;
  if (r.count > 1 && now.read_bytes < k_read_bytes_max) {
    now.read_bytes += r.size + 4 * k_kib_bytes;
    if (const auto bytes = read_run(scan, r)) {
      std::uint64_t records = 0;
      proto::batch_reader reader(bytes->span());
      for (proto::record_view record; reader.next(record);)
        ++records;
      return records;
    }
  }
  const std::uint64_t appended_bytes = std::max<std::uint64_t>(r.size + r.removed_bytes, 1);
  return std::max<std::uint64_t>((offsets * r.size + appended_bytes / 2) / appended_bytes, 1);
}

void usage_meter::sample_tombstones(pass& now, const live_scan& scan, const live_run& r) const {
  constexpr std::uint64_t k_reads = 1024;  // for all streams together, but at least four for each
  const auto found = now.tombstones.find(r.stream);
  if (found == now.tombstones.end()) return;
  sampling& s = found->second;
  const std::uint64_t bytes = bytes_in(r, r.range);
  if (s.unread_bytes > bytes) {
    s.unread_bytes -= bytes;
  } else if (const auto records = read_run(scan, r)) {
    s.unread_bytes = s.stream_bytes / std::max<std::uint64_t>(k_reads / now.tombstones.size(), 4);
    std::uint64_t other_bytes = 0;
    proto::batch_reader reader(records->span());
    proto::record_view record;
    for (std::size_t left = records->size(); reader.next(record); left = reader.rest().size())
      other_bytes += record.tombstone ? 0 : left - reader.rest().size();
    s.share = 1 - static_cast<double>(std::min(other_bytes, bytes)) /
                      static_cast<double>(std::max<std::uint64_t>(bytes, 1));
  }
  s.found_bytes += s.share * static_cast<double>(bytes);
}

std::optional<shared_bytes> usage_meter::read_run(const live_scan& scan, live_run r) const {
  const storage::run& row = r;
  const std::span wanted(&row, 1);
  std::vector<shared_bytes> bytes;
  if (!(scan.file() != nullptr ? scan.file()->read(wanted, false, bytes)
                               : store_.log->read_runs(wanted, false, bytes)))
    return std::nullopt;
  cut_to(r.range, r, bytes[0]);
  return std::move(bytes[0]);
}

void usage_meter::store_some(pass& now) {
  const bool has_bucket = store_.streams->tables()->local_from != 0;
  store_.streams->edit_usage([&](const stream_state& state, usage_table& usage,
                                 quota_table& quotas) {
    for (std::size_t i = 0; i < search_budget(k_look_rows / 2) && !now.streams.empty(); ++i) {
      if (const stream_row* const s = state.find(now.streams.back().id)) {
        stream_measure found{now.streams.back().absent};
        if (has_bucket) found.moved = now.streams.back().moved;
        if (const auto sampled = now.tombstones.extract(s->id))
          found.tombstone_bytes = static_cast<std::uint64_t>(sampled.mapped().found_bytes);
        const std::uint64_t before_bytes = usage.of(*s).bytes;
        quotas.resize_tombstones(*s, usage.tombstone_bytes(*s), found.tombstone_bytes);
        usage.set(*s, found);
        quotas.resize(*s, before_bytes, usage.of(*s).bytes);
      }
      // They differ if records were lost behind the front.
      if (const auto known = fronts_.find(now.streams.back().id);
          known != fronts_.end() && known->second.absent.bytes != now.streams.back().absent.bytes)
        fronts_.erase(known);
      now.streams.pop_back();
    }
    if (!now.streams.empty() || now.next_id <= now.begun.last_id) return;
    usage.set_measured();
    std::erase_if(fronts_, [&](const auto& one) { return state.find(one.first) == nullptr; });
  });
}

}  // namespace cairn::actors
