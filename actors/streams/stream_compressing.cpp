// Decides what to compress. Age is the cleaner's second reason to rewrite records: see
// docs/adr/0090-compression-and-erasure.md.
#include "actors/streams/stream_store.hpp"

namespace cairn::actors {
namespace {

/// More than a checkpoint is normally late.
constexpr std::uint64_t k_checkpoint_delay_ms = 60'000;

}  // namespace

// Each node follows its own clock. A wrong one only compresses too early or too late.
bool stream_store::is_older(std::uint64_t time_ms, std::uint64_t age_ms) const {
  const auto now_ms = static_cast<std::uint64_t>(std::max<unix_ms>(files_.env().now_ms(), 0));
  return age_ms != 0 && now_ms >= time_ms && now_ms - time_ms >= age_ms;
}

bool stream_store::is_old(std::uint64_t time_ms) const {
  return is_older(time_ms, config_.history.compress_after_ms);
}

// What is compressed stays so whatever the settings say, because it may not fit otherwise.
bool stream_store::compresses(std::size_t first, std::size_t end) const {
  const auto tables = std::span(manifest_.tables).subspan(first, end - first);
  if (std::ranges::any_of(tables, [](const auto& t) { return t->info.compressed(); })) return true;
  return streams_->summary().rules >= proto::k_cluster_version_history &&
         std::ranges::all_of(tables, [this](const auto& t) { return is_old(t->info.last_ms); });
}

// True if a checkpoint is due, which a quiet log may never write otherwise. Only records before one
// can leave the log, and each ends a table.
bool stream_store::holds_old_runs() const {
  if (config_.history.compress_after_ms == 0 && settings_.erase_within_ms == 0) return false;
  std::vector<storage::run> oldest;
  if (!streams_->tables()->recent.back()->scan(0, 0, 1, false, oldest) || oldest.empty())
    return false;
  if (is_older(oldest[0].time_ms, span_ms())) return true;
  const record_offset sealed_to = log_->active_offset();
  const streams_summary now = streams_->summary();
  return now.rules >= proto::k_cluster_version_history && saved_.next_position < sealed_to &&
         now.applied.next_position >= sealed_to && is_old(oldest[0].time_ms);
}

// The oldest records go first. A table that lies wholly in the active segment stays, because the
// log could not drop its records.
std::pair<std::size_t, std::size_t> stream_store::choose_old() const {
  if (streams_->summary().rules < proto::k_cluster_version_history) return {};
  const run_files& tables = manifest_.tables;
  const std::size_t in_log = cleaned_count();
  for (std::size_t i = 0; i < in_log; ++i) {
    const storage::run_file_info& info = tables[i]->info;
    if (!info.compressed() && info.run_bytes > 0 && is_old(info.last_ms) &&
        fill_segment(i, i + 1) > i && has_room_to_rewrite(i, i + 1))
      return {i, i + 1};
  }
  const std::uint64_t sealed_to = log_->active_offset().value();
  std::size_t end = in_log;
  for (std::size_t i = in_log; i < tables.size() && tables[i]->begin < sealed_to; ++i) {
    const storage::run_file_info& info = tables[i]->info;
    if (info.run_bytes == 0) continue;  // it has no time
    // A table from before the span was set would expire much later than its segments in the log.
    const bool too_wide = span_ms() != 0 && info.first_ms != 0 &&
                          info.last_ms - info.first_ms > span_ms() + k_checkpoint_delay_ms;
    if (too_wide || !is_old(info.last_ms)) break;
    end = i + 1;
  }
  end = fill_segment(in_log, end);
  return {in_log, has_room_to_rewrite(in_log, end) ? end : in_log};
}

}  // namespace cairn::actors
