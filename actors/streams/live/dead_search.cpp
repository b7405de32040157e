#include "actors/streams/live/dead_search.hpp"

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "actors/state/upkeep/removal_table.hpp"
#include "proto/cluster_version.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_search_window_bytes = 4 * k_mib_bytes;
/// What a step of a scan counts towards that, for its rows.
constexpr std::uint64_t k_search_rows_bytes = 64 * k_kib_bytes;
constexpr int k_measured_streams_max = 20'000;
constexpr std::size_t k_keys_ahead = 8;

}  // namespace

dead_search::dead_search(storage::env& env, const applied_streams& streams,
                         const storage::log_reader& log, pack_reader* packs,
                         std::uint64_t passed_round, std::uint64_t table_bytes, search_scope scope)
    : streams_(streams),
      log_(log),
      packs_(packs),
      scope_(std::move(scope)),
      secret_{env.random_u64(), env.random_u64()},
      marks_bytes_max_(table_bytes / 4),
      keys_(std::in_place, table_bytes) {
  streams.with_state([&](const stream_state& state, const auto&) {
    const compaction_table& rounds = state.compaction();
    round_ = rounds.round();
    end_ = state.applied().next_position.value();
    rewrites_to_ = packs == nullptr ? end_ : state.history().end();
    if (scope_.only_surveys) rewrites_to_ = 0;
    std::vector<std::uint64_t> ids = rounds.streams_after(passed_round);
    if (scope_.takes_held) ids.insert(ids.end(), rounds.held().begin(), rounds.held().end());
    const pack_row first_pack = state.history().object_after(0);
    for (const std::uint64_t id : ids) {
      const auto* const s = state.find(id);
      CAIRN_CHECK(s != nullptr, "round {} has the deleted stream {}", round_, id);
      const compaction_offsets to = rounds.of(id);
      // Kept records take part: the state will forget their aborts, and purge their tombstones.
      const storage::run_floor floor = state.kept().floor_of(id).value_or(storage::run_floor{});
      target t{s->last_position, floor.offset};
      t.emptied_at = state.kept().emptied_at(id);
      t.packed_from = std::max(floor.position, first_pack ? first_pack->begin() : end_);
      t.oldest = {end_, s->last_position, s->next_offset, s->next_offset};
      if (passed_round >= rounds.finished_round()) t.keys_from = to.compacted_offset;
      t.keys_to = t.keys_from < to.compact_to || to.purged_offset > 0 ? to.compact_to : 0;
      if (planted(93) && to.compact_to == state.stable_offset(*s)) t.keys_to = s->next_offset;
      if (scope_.purges) t.purges_to = to.purged_offset;
      if (t.keys_to == 0 && scope_.forgotten == nullptr) {
        const auto aborted = state.transactions().aborted().next(id);
        t.from = std::max(t.from, aborted ? aborted->first : UINT64_MAX);
      }
      if (scope_.keeps_keys) t.owes_keys = std::exchange(t.keys_to, 0) != 0;
      if (t.from < s->next_offset) targets_.emplace_hint(targets_.end(), id, t);
    }
  });
  start_share();
}

void dead_search::start_share() {
  surveyed_from_ = gaps_from_ = end_;
  for (const auto& [id, t] : targets_) {
    if (t.last_position < end_) leads_.insert(t.last_position);
  }
}

bool dead_search::was_aborted(std::uint64_t stream, std::uint64_t offset) const {
  return scope_.forgotten != nullptr && scope_.forgotten->has(stream, offset);
}

status dead_search::advance() {
  for (step_bytes_ = 0; keys_ && step_bytes_ < k_search_window_bytes;) {
    if (!windows_.empty()) {
      if (auto judged = judge(windows_.back(), *keys_); !judged) return judged;
      windows_.pop_back();
    } else if (!leads_.empty()) {
      if (auto surveyed = survey(); !surveyed) return surveyed;
    } else if (keys_->next_share()) {
      start_share();
    } else {
      keys_.reset();
    }
  }
  return {};
}

dead_search::window dead_search::table_at(std::uint64_t position) const {
  return streams_.with_state([&](const stream_state& state, const auto& tables) -> window {
    const std::uint64_t own_from = packs_ == nullptr ? tables->local_from : state.history().end();
    if (position < own_from) {
      if (packs_ == nullptr) return {0, own_from};  // a scan finds nothing there
      const pack_row pack = state.history().packs_in(position, position + 1).at(0);
      return {pack->begin(), pack->end()};
    }
    const std::size_t i = tables->find(position);
    return {std::max((*tables)[i].begin, own_from),
            i + 1 < tables->size() ? (*tables)[i + 1].begin : end_};
  });
}

// With bytes, it takes the runs whose keys count. Without, all rows of the targets.
status dead_search::read(const window& part, bool with_bytes,
                         const std::function<void(const live_run&)>& take) {
  for (std::uint64_t at = part.from; at < part.end;) {
    const auto pack = streams_.with_state([&](const stream_state& state, const auto&) {
      return packs_ == nullptr ? std::vector<pack_row>{} : state.history().packs_in(at, at + 1);
    });
    live_scan rows = pack.empty() ? live_scan(streams_, at, part.end, &log_)
                                  : live_scan(streams_, *packs_, *pack[0], at);
    rows.keep_only([&](const storage::run& r) {
      const auto t = targets_.find(r.stream);
      return t != targets_.end() && r.first_position() < part.end &&
             (!with_bytes || (r.position >= at && r.offset < t->second.keys_to));
    });
    while (rows.next(with_bytes ? k_search_window_bytes : 0)) {
      step_bytes_ += k_search_rows_bytes;
      std::ranges::for_each(rows.runs(), std::cref(take));
      if (rows.position() < part.end) continue;
      if (with_bytes) break;
      rows.stop();
    }
    failed_at_ = rows.position();
    if (!rows.outcome()) return rows.outcome();
    if (packs_ != nullptr && pack.empty() && streams_.tables()->local_from > at)
      return error{errc::unavailable, "another leader has changed the packs"};
    note_dead(at, rows.totals().thinned_runs);  // purged tombstones
    at = rows.position();
  }
  return {};
}

void dead_search::pass_over(const window& skipped) {
  for (auto& [id, t] : targets_) {
    if (t.held_below == 0 && t.packed_from < skipped.end && keys_ && keys_->is_first_share()) {
      const trail& last = t.oldest;
      // A gap row that begins earlier may stand for records that the pack still has.
      const bool crosses = last.position < skipped.end;
      const bool leads_there =
          last.previous >= std::max(skipped.from, t.packed_from) && last.previous < skipped.end;
      const std::uint64_t below = crosses ? last.end_offset : last.offset;
      if ((crosses || leads_there) && below > t.from) t.held_below = below;
    }
    if (t.held_below != 0) gaps_from_ = 0;  // its trail is lost, so any earlier pack may have it
  }
  surveyed_down_to(skipped.from);
}

void dead_search::surveyed_down_to(std::uint64_t position) {
  surveyed_from_ = position;
  leads_.erase(leads_.lower_bound(position), leads_.end());
  if (gaps_from_ < position) leads_.insert(position - 1);
}

// Reads the rows of the last table that is left, and cuts it into windows.
status dead_search::survey() {
  const auto skipped = scope_.skipped.upper_bound(*leads_.rbegin());
  if (skipped != scope_.skipped.end() && skipped->second <= *leads_.rbegin()) {
    pass_over({skipped->second, skipped->first});
    return {};
  }
  window table = table_at(*leads_.rbegin());
  if (skipped != scope_.skipped.begin())
    table.from = std::max(table.from, std::prev(skipped)->first);
  table.end = std::min(table.end, surveyed_from_);
  CAIRN_CHECK(table.from < table.end, "position {} was surveyed before", table.from);
  std::vector<window> found;
  status scanned = read(table, false, [&](const live_run& r) {
    target& t = targets_.at(r.stream);
    if (r.first_position() < t.oldest.position)
      t.oldest = {r.first_position(), r.previous, r.offset, r.end_offset()};
    if (r.offset > t.from && r.previous < table.from) leads_.insert(r.previous);
    if (r.is_gap()) gaps_from_ = std::min(gaps_from_, r.first_position());
    if (!r.range || was_aborted(r.stream, r.range.first))
      return note_dead(table.from, r.size);  // aborted, or 0 for a gap row
    if (r.offset >= t.keys_to || scope_.only_surveys) return;
    if (found.empty() || found.back().bytes >= k_search_window_bytes) found.push_back({r.position});
    found.back().end = std::min(r.end_position(), table.end);
    found.back().bytes += r.size + sizeof(keyed_record) * std::min(r.count, r.size / 4);
  });
  if (!scanned) return scanned;
  windows_ = std::move(found);
  surveyed_down_to(table.from);
  return {};
}

// Adds no key before the whole window is read: after a failure, a record would replace itself.
status dead_search::judge(const window& part, seen_keys& keys) {
  std::vector<keyed_record> found;
  std::map<std::uint64_t, std::uint64_t> read_bytes;  // by stream
  status scanned = read(part, true, [&](const live_run& r) {
    const target& t = targets_.at(r.stream);
    std::uint64_t& all_bytes = read_bytes[r.stream];
    // No record replaces one from before a trim of the whole stream, which an undo would miss.
    const auto era = std::ranges::upper_bound(t.emptied_at, r.offset) - t.emptied_at.begin();
    const key_hash secret{secret_.low + r.stream, secret_.high + static_cast<std::uint64_t>(era)};
    proto::batch_reader reader(r.bytes.span());
    proto::record_view record;
    for (std::size_t left = r.bytes.size(); reader.next(record); left = reader.rest().size()) {
      const std::uint64_t offset = r.offset + r.cut + reader.position() - 1;
      if (offset >= t.keys_to || was_aborted(r.stream, offset)) break;
      const auto bytes = static_cast<std::uint32_t>(left - reader.rest().size());
      const bool is_live = r.bytes.size() - left >= r.undo_bytes;  // an estimate
      if (is_live) all_bytes += bytes;
      if (!record.key) continue;
      if (record.tombstone && offset < t.purges_to && marks_.add(r.stream, offset))
        note_dead(part.from, bytes);
      const key_hash key = hash_of_key(*record.key, secret);
      if (keys.covers(key))
        found.push_back({key, r.stream, offset, bytes, offset >= t.keys_from, is_live});
    }
  });
  if (!scanned) return scanned;
  step_bytes_ += part.bytes;
  for (const auto& [id, bytes] : read_bytes)
    targets_.at(id).kept_bytes += keys.is_first_share() ? bytes : 0;
  std::uint64_t marked_bytes = 0;
  for (std::size_t i = found.size(); i-- > 0;) {
    if (i >= k_keys_ahead) keys.prefetch(found[i - k_keys_ahead].key);
    const keyed_record& one = found[i];
    if (!keys.has(one.key)) {
      if (one.replaces) keys.add(one.key);
    } else if (marks_.add(one.stream, one.offset)) {
      marked_bytes += one.bytes;
      std::uint64_t& kept_bytes = targets_.at(one.stream).kept_bytes;
      if (one.is_live) kept_bytes -= std::min<std::uint64_t>(kept_bytes, one.bytes);
    }
  }
  note_dead(part.from, marked_bytes);
  return {};
}

void dead_search::note_dead(std::uint64_t position, std::uint64_t bytes) {
  if (bytes > 0 && position < rewrites_to_) dirty_[position] += bytes;
}

std::optional<std::uint64_t> dead_search::next_rewrite() const {
  if (dirty_.empty() || (keys_ && marks_.memory_bytes() <= marks_bytes_max_)) return std::nullopt;
  return dirty_.begin()->first;
}

std::uint64_t dead_search::dead_bytes(std::uint64_t begin, std::uint64_t end) const {
  std::uint64_t bytes = 0;
  for (auto it = dirty_.lower_bound(begin); it != dirty_.end() && it->first < end; ++it)
    bytes += it->second;
  return bytes;
}

void dead_search::filter(live_scan& scan) const {
  scan.remove_if([this](const storage::run& r) { return targets_.contains(r.stream); },
                 [this](const storage::run& r, std::uint64_t offset, const auto&) {
                   return marks_.has(r.stream, offset) || was_aborted(r.stream, offset);
                 });
}

void dead_search::rewritten(std::uint64_t end) {
  CAIRN_CHECK(next_rewrite().value_or(end) < end, "no file below position {} was due", end);
  dirty_.erase(dirty_.begin(), dirty_.lower_bound(end));
  if (dirty_.empty()) marks_ = {};
}

std::string dead_search::measure_command() const {
  v1::CompactionCommand c;
  for (const auto& [id, t] : targets_) {
    if (t.keys_to == 0 || c.measure().streams_size() == k_measured_streams_max) continue;
    c.mutable_measure()->set_round(round_);
    v1::CompactionCommand::Measure::Stream& stream = *c.mutable_measure()->add_streams();
    stream.set_id(id);
    stream.set_bytes(t.kept_bytes);
  }
  return c.SerializeAsString();
}

void dead_search::tell_held(v1::HistoryCommand::Compacted& to) const {
  CAIRN_CHECK(is_done(), "the search may not have reached the skipped packs");
  to.set_round(round_);
  to.set_releases(scope_.takes_held);
  to.set_holds_keys(scope_.keeps_keys &&
                    streams_.summary().rules >= proto::k_cluster_version_scale);
  for (const auto& [id, t] : targets_) {
    if (t.held_below == 0 && (!t.owes_keys || to.holds_keys())) continue;
    if (to.held_size() == k_measured_streams_max) {
      to.clear_held();
      to.set_holds_all(true);
      return;
    }
    v1::HistoryCommand::Compacted::Held& one = *to.add_held();
    one.set_id(id);
    // The lowest hold stops compacted_offset, but lets the state forget the aborted ranges.
    one.set_below(std::max<std::uint64_t>(t.held_below, 1));
  }
}

}  // namespace cairn::actors
