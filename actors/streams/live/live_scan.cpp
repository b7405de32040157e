#include "actors/streams/live/live_scan.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/topic_table.hpp"

namespace cairn::actors {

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
  if (!outcome_ || next_ >= end_) return false;
  std::uint64_t end = end_;
  outcome_ = find_rows(end);
  if (outcome_) choose_live(bytes_max, end);
  if (outcome_ && bytes_max != 0 && !runs_.empty()) outcome_ = read_bytes(end);
  if (packs_ != nullptr) packs_->used(file_, outcome_);
  if (!outcome_) return false;
  CAIRN_CHECK(end > next_, "a scan does not get past position {}", next_);
  next_ = end;
  std::erase_if(rows_, [end](const storage::run& r) { return r.position >= end; });
  for (const storage::run& r : rows_)
    totals_.stored_bytes += r.size;
  for (live_run& r : runs_) {
    live_totals::part& sum = r.spared ? totals_.spared : totals_.unspared;
    sum.bytes += bytes_in(r, r.range);
    ++sum.runs;
    if (bytes_max != 0) cut_to(r.range, r, r.bytes);
  }
  return true;
}

status live_scan::finish(std::uint64_t bytes_max) {
  while (next(bytes_max)) {
  }
  return outcome_;
}

status live_scan::find_rows(std::uint64_t& end) {
  const auto tables = streams_.tables();
  const storage::run_table* table = file_.get();
  if (packs_ == nullptr && next_ < tables->local_from) {
    end = std::min(end, tables->local_from);
    file_ = nullptr;
    return {};
  }
  if (packs_ == nullptr) {
    const std::size_t i = tables->find(next_);
    if (i + 1 < tables->size()) end = std::min(end, (*tables)[i + 1].begin);
    table = &(*tables)[i];
    file_ = tables->cleaned(i);
  }
  status found = table->scan(next_, 0, k_look_rows, false, rows_);
  if (rows_.size() == k_look_rows) end = std::min(end, rows_.back().position + rows_.back().count);
  return found;
}

void live_scan::choose_live(std::uint64_t bytes_max, std::uint64_t& end) {
  streams_.with_state([&](const stream_state& state, const auto&) {
    const liveness live(state);
    std::uint64_t bytes = 0;
    for (const storage::run& r : rows_) {
      if (bytes_max != 0 && bytes >= bytes_max) end = std::min(end, r.position);
      if (r.position >= end) break;
      const live_range range = live.of(r);
      if (!range || (wanted_ && !wanted_(r))) continue;
      runs_.push_back({r, range, state.topics().spared_from(r.stream).has_value()});
      totals_.can_expire = totals_.can_expire || live.can_expire(r);
      bytes += r.size;
    }
  });
}

status live_scan::read_bytes(std::uint64_t& end) {
  CAIRN_CHECK(file_ || log_ != nullptr, "this scan cannot read the log");
  const std::vector<storage::run> wanted(runs_.begin(), runs_.end());
  std::vector<shared_bytes> bytes;
  status read = file_ ? file_->read(wanted, false, bytes) : log_->read_runs(wanted, false, bytes);
  // The next step meets the damage again. A bucket would cost a second timeout.
  if (!read && (bytes.empty() || packs_ != nullptr)) return read;
  CAIRN_CHECK(read.ok() == (bytes.size() == wanted.size()), "a read has left out a run");
  if (!read) end = wanted[bytes.size()].position;
  runs_.resize(bytes.size());
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    if (file_ && file_->info.compressed()) runs_[i].checksum = checksum32(bytes[i].span());
    runs_[i].bytes = std::move(bytes[i]);
  }
  return {};
}

}  // namespace cairn::actors
