#include "actors/history/upload_survey.hpp"

#include "actors/history/pack_builder.hpp"

namespace cairn::actors {

status upload_survey::extend(const stream_reader& reader, std::uint64_t end,
                             std::uint64_t newest_ms) {
  while (!is_full_ && end_ < end) {
    const auto live = reader.read_live(end_, end, 0);
    if (!live) return live.error();
    for (const storage::run& r : live->runs) {
      if (r.time_ms > newest_ms) return {};
      is_full_ = limits_.span_ms != 0 && bytes_ > 0 && r.time_ms > oldest_ms_ + limits_.span_ms;
      if (is_full_) return {};
      end_ = r.position + r.count;
      bytes_ += r.size + k_pack_row_bytes;
      oldest_ms_ = std::min(oldest_ms_, r.time_ms);
      is_full_ = bytes_ >= limits_.bytes;
      if (is_full_) return {};
    }
    end_ = live->next;
  }
  return {};
}

}  // namespace cairn::actors
