#include "actors/history/upload_survey.hpp"

namespace cairn::actors {

status upload_survey::extend(const applied_streams& streams, std::uint64_t end,
                             std::uint64_t newest_ms) {
  live_scan scan(streams, end_, end);
  for (; !is_full_ && scan.next(); end_ = scan.position()) {
    bool follows_gap = false;
    for (const live_run& r : scan.runs()) {
      if (r.position >= scan.position()) continue;  // a gap row that a later step has too
      // A gap row does not tell where its last run ends, so the next row has to.
      if (std::exchange(follows_gap, r.is_gap())) end_ = r.position;
      if (r.time_ms > newest_ms) return {};
      is_full_ = !r.is_gap() && limits_.span_ms != 0 && bytes_ > 0 &&
                 r.time_ms > oldest_ms_ + limits_.span_ms;
      if (is_full_) return {};
      bytes_ += r.size + k_pack_row_bytes;
      oldest_ms_ = std::min(oldest_ms_, r.time_ms);
      if (r.is_gap()) continue;
      end_ = r.position + r.count;
      is_full_ = bytes_ >= limits_.bytes && r.rest_count == 0;  // retention drops whole packs
      if (is_full_) return {};
    }
  }
  return scan.outcome();
}

}  // namespace cairn::actors
