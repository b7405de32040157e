#include "actors/streams/live/live_scan.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/state/upkeep/removal_table.hpp"
#include "actors/streams/live/search_budget.hpp"

namespace cairn::actors {
namespace {

/// True if the run is open, or may have records that are replaced. It must push out no others.
bool may_yet_die(const stream_state& state, const storage::run& r, std::uint64_t files_round) {
  if (state.transactions().open_ranges().contains(r.stream, r.offset)) return true;
  const auto* const s = state.compaction().any_may_have_gaps() ? state.find(r.stream) : nullptr;
  if (s == nullptr || s->settings().compact == 0) return false;
  const compaction_offsets rounds = state.compaction().of(r.stream);
  return r.end_offset() >
         (files_round >= rounds.round ? rounds.compact_to : rounds.compacted_offset);
}

/// `shown` is the run's live part.
void note_kept(const stream_state& state, live_range shown, live_run& r) {
  const auto* const s = state.find(r.stream);
  r.is_imported = s != nullptr && s->importing;
  r.undo_bytes = bytes_in(r, r.range) - bytes_in(r, shown);
  if (r.undo_bytes == 0) return;
  const auto* const gone = state.kept().deleted(r.stream);
  r.was_spared = gone != nullptr ? settings_before(*gone).compact != 0 : r.spared;
  r.spared |= !shown.needs_row();
}

}  // namespace

live_scan::live_scan(const applied_streams& streams, pack_reader& packs, const v1::PackRow& pack,
                     std::uint64_t from)
    : streams_(streams),
      packs_(&packs),
      file_(packs.open(pack)),
      next_(std::max(from, file_->begin)),
      end_(file_->info.end) {}

bool live_scan::next(std::uint64_t bytes_max) {
  rows_.clear();
  runs_.clear();
  const bool leaves_file = owes_gaps_ && next_ >= std::min(end_, file_->info.end);
  if (!outcome_ || (next_ >= end_ && !leaves_file)) return false;
  std::uint64_t end = leaves_file ? UINT64_MAX : end_;
  outcome_ = leaves_file ? find_open_gaps() : find_rows(end);
  if (outcome_) choose_live(bytes_max, end);
  if (outcome_ && bytes_max != 0 && !runs_.empty()) outcome_ = read_bytes(end);
  if (packs_ != nullptr) packs_->used(file_, outcome_);
  if (!outcome_) return false;
  CAIRN_CHECK(end > next_, "a scan does not get past position {}", next_);
  if (!leaves_file) next_ = end;
  std::erase_if(rows_, [end](const storage::run& r) { return r.position >= end; });
  for (const storage::run& r : rows_)
    totals_.stored_bytes += r.stored_bytes();
  for (live_run& r : runs_) {
    live_totals::part& sum = r.spared ? totals_.spared : totals_.unspared;
    sum.bytes += bytes_in(r, r.range) - r.undo_bytes;
    totals_.spared.bytes += r.undo_bytes;
    totals_.undo_bytes += r.undo_bytes;
    if (!r.was_spared) totals_.capped_undo_bytes += r.undo_bytes;
    if (r.is_imported) totals_.imported_bytes += r.size;
    ++sum.runs;
    if (bytes_max == 0) continue;
    const std::uint64_t removed_before = r.removed_bytes;
    if (r.range && may_have_dead_ && may_have_dead_(r)) {
      cut_to(r.range, r, r.bytes, is_dead_);
    } else {
      cut_to(r.range, r, r.bytes);
    }
    if (r.range && r.removed_bytes != removed_before) ++totals_.thinned_runs;
    r.range.is_gap = r.is_gap();
  }
  return true;
}

status live_scan::finish(std::uint64_t bytes_max) {
  while (next(bytes_max)) {
  }
  return outcome_;
}

status live_scan::find_open_gaps() {
  std::vector<storage::run> some;
  const std::size_t count = search_budget(k_look_rows);
  for (std::uint64_t at = next_; packs_ != nullptr || at - next_ < file_->info.gap_span;
       some.clear()) {
    if (auto found = file_->scan_rows(at, count, some); !found) return found;
    for (const storage::run& r : some) {
      if (r.is_gap() && r.first_position() < next_) rows_.push_back(r);
    }
    if (some.size() < count) break;
    at = some.back().end_position();
  }
  owes_gaps_ = false;
  return {};
}

status live_scan::find_rows(std::uint64_t& end) {
  const auto tables = streams_.tables();
  const storage::run_table* table = file_.get();
  if (packs_ == nullptr && next_ < tables->local_from) {
    end = std::min(end, tables->local_from);
    file_ = nullptr;
    owes_gaps_ = false;
    return {};
  }
  if (owes_gaps_) {  // a file that has replaced this one may have merged its gaps differently
    end = std::min(end, file_->info.end);
  } else if (packs_ == nullptr) {
    const std::size_t i = tables->find(next_);
    if (i + 1 < tables->size()) end = std::min(end, (*tables)[i + 1].begin);
    table = &(*tables)[i];
    file_ = tables->cleaned(i);
  }
  const std::size_t count = search_budget(k_look_rows, 2);  // the last row may be left over
  if (auto found = table->scan_rows(next_, count, rows_); !found || rows_.empty()) return found;
  const storage::run& last = rows_.back();
  const bool has_more = rows_.size() == count;
  if (has_more) end = std::min(end, last.is_gap() ? last.position : last.end_position());
  owes_gaps_ = packs_ != nullptr ? has_more || std::ranges::any_of(rows_, &storage::run::is_gap)
                                 : file_ && file_->info.gap_span > 1;
  return {};
}

void live_scan::choose_live(std::uint64_t bytes_max, std::uint64_t& end) {
  streams_.with_state([&](const stream_state& state, const auto&) {
    const liveness live(state);
    const bool is_stale = streams_.is_stale(state);
    const bool has_kept = !skips_kept_ && !state.kept().all().empty();
    std::uint64_t bytes = 0;
    std::uint64_t append_end = 0;  // a full step goes on to it, so that a copied file can end there
    for (const storage::run& r : rows_) {
      if (bytes_max != 0 && bytes >= bytes_max && r.position >= append_end)
        end = std::min(end, r.position);
      if (r.position >= end) break;
      const live_range shown = live.of(r);
      const bool is_whole = shown.needs_row() && records_below(r, shown.first) == 0;
      live_range range = has_kept && !is_whole ? live.kept(r) : shown;
      if (is_stale) range.purged_below = 0;  // the files may still have the deleted values
      if (!range.needs_row() || (wanted_ && !wanted_(r))) continue;
      runs_.push_back({r, range, state.topics().spared_from(r.stream).has_value()});
      if (has_kept) note_kept(state, shown, runs_.back());
      const bool is_event = r.stream == storage::k_event_stream;
      const bool can_expire = live.can_expire(r);
      totals_.can_expire |= can_expire;
      if (is_event || can_expire) live.note_expiry(r, range, totals_.due);
      // Only the deaths of all streams concern events, and any bit meets those.
      totals_.streams.add(is_event ? stream_filter{.bits = 1} : stream_filter::of(r.stream));
      if (!range) continue;
      if (!runs_.back().spared && may_yet_die(state, r, streams_.files_round())) {
        runs_.back().spared = totals_.can_expire = true;
        totals_.due.lower(expiry_point::entry, 0);
      }
      bytes += r.size;
      append_end = r.end_position() + r.rest_count;
    }
  });
}

status live_scan::read_bytes(std::uint64_t& end) {
  CAIRN_CHECK(file_ || log_ != nullptr, "this scan cannot read the log");
  std::vector<storage::run> wanted;
  wanted.reserve(runs_.size());
  for (const live_run& r : runs_) {
    if (r.range) wanted.push_back(r);
  }
  if (wanted.empty()) return {};
  std::vector<shared_bytes> bytes;
  status read = file_ ? file_->read(wanted, false, bytes) : log_->read_runs(wanted, false, bytes);
  // The next step meets the damage again. A bucket would cost a second timeout.
  if (!read && (bytes.empty() || packs_ != nullptr)) return read;
  CAIRN_CHECK(read.ok() == (bytes.size() == wanted.size()), "a read has left out a run");
  if (!read) end = wanted[bytes.size()].position;
  std::erase_if(runs_, [end](const live_run& r) { return r.position >= end; });
  auto found = bytes.begin();
  for (live_run& r : runs_) {
    if (!r.range) continue;
    r.bytes = std::move(*found++);
    if (file_ && file_->info.compressed()) r.checksum = checksum32(r.bytes.span());
  }
  return {};
}

}  // namespace cairn::actors
