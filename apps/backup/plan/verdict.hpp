// Says what each stream was at the point of a restore. Doubt is the default: a stream is exact only
// if the evidence rules out all that could be wrong with it. Pure. Private to apps/backup.
#pragma once

#include "apps/backup/plan/evidence.hpp"

namespace cairn::backup {

struct verdict {
  enum class finding : std::uint8_t { doubtful, exact, absent };

  finding is = finding::doubtful;
  std::vector<std::string_view> reasons{};  ///< of a doubt; for restore_plan::doubtful
  bool is_restored = false;                 ///< true if exact, false if absent, either if doubtful
  bool may_be_empty = false;                ///< it is absent, but may have existed without records
  // If it is restored.
  log_range bounds{};
  unix_ms created_ms = 0;
};

/// Ids rise, so the verdict on one stream depends on those before it.
class stream_judge {
public:
  /// `known` outlives it, and does not change.
  explicit stream_judge(const evidence& known);

  /// `s` is the earlier row of a stream, or else the later one. @pre each call has a higher id.
  [[nodiscard]] verdict judge(const proto::saved_stream& s);

private:
  [[nodiscard]] verdict by_records(const proto::saved_stream& s);
  [[nodiscard]] bool was_created(const proto::saved_stream& s) const;
  [[nodiscard]] bool may_be_older(const proto::saved_stream& s) const;

  const evidence& known_;
  std::uint64_t newest_seen_ = 0;  // the highest id with a trail
  bool is_past_point_ = false;     // a stream so far was surely created after it
  name_set restored_;
  proto::saved_stream last_;  // only its id, name and time of creation
  bool last_is_restored_ = false;
};

/// The proof about compaction, also for histories and undo. True if no round up to `compact_to` has
/// replaced one of the offsets [first, next) by a record that is `open`, or that comes later.
[[nodiscard]] bool has_latest_values(const range_set& open, std::uint64_t id, std::uint64_t first,
                                     std::uint64_t next, std::uint64_t compact_to);
/// True if a stream may have been deleted after the point, of which not even the name is known.
[[nodiscard]] bool may_lack_streams(const evidence& known);

}  // namespace cairn::backup
