// Keeps stream ids unique after a restore or a recovery. The cluster that was lost may have given
// out ids that this log has never seen, and readers still hold them. So the log skips far ahead.
// See docs/internals/formats/streams.md.
#pragma once

#include "proto/backup_page.hpp"
#include "proto/command.hpp"
#include "storage/base/check.hpp"

#include <algorithm>

namespace cairn::actors {

/// The last id after a gap. Its size depends on `seed`, so that two clusters that continue the same
/// log do not meet either. Gaps shrink as ids near k_setting_max, and never reach it.
[[nodiscard]] inline std::uint64_t after_id_gap(std::uint64_t last_id, std::uint64_t seed) {
  const std::uint64_t room = k_setting_max - std::min(last_id, k_setting_max);
  const std::uint64_t least = std::min(k_break_distance_min, room >> 12U);
  const std::uint64_t gap = least + seed % (least + 1);
  CAIRN_CHECK(gap <= room, "a gap of {} stream ids does not fit after {}", gap, last_id);
  return last_id + gap;
}

/// The write that a recovered cluster starts with: a restore of nothing, which leaves a gap. The
/// rules of cluster version 2 add none, so its last id is high already.
[[nodiscard]] inline append_item id_gap_write(std::string_view cluster_id) {
  const std::uint64_t last_id = after_id_gap(0, checksum64(as_byte_span(cluster_id)));
  const proto::backup_page page{.step = proto::restore_step::cluster, .last_stream_id = last_id};
  const std::string bytes = proto::encode_page(page);
  const proto::command restore{
      .what =
          proto::op::restore{as_byte_span(bytes), static_cast<std::uint32_t>(page.positions())}};
  return proto::encode_write({&restore, 1});
}

}  // namespace cairn::actors
