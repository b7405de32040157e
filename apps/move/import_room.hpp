// Keeps an import from pushing the records of other streams out of the cluster's `retention_bytes`.
#pragma once

#include "apps/move/import_plan.hpp"

namespace cairn::moving {

/// Checks nothing with --force, or while no other stream has records. Every call blocks. One thread
/// at a time. limit_reached: the copy does not fit; otherwise the errors of both clusters.
class import_room {
public:
  /// Both must outlive this.
  import_room(const move_job& job, const import_plan& plan);

  /// Checks that these ranges fit. It reads them once, because Kafka does not know their size
  /// without compression.
  status check_pass(std::vector<offset_range> ranges);
  /// Call it before writing each page of records, because writers may take the room meanwhile.
  status check_page(std::string_view page);

private:
  result<bool> is_needed();

  const move_job& job_;
  const import_plan& plan_;
  backup::name_set streams_;
  std::map<std::string, bool> counted_;  // the topics that count; true if they have LogAppendTime
  std::uint64_t rest_bytes_ = 0;         // measured by check_pass(), and not written yet
};

}  // namespace cairn::moving
