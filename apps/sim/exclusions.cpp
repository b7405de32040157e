#include "apps/sim/exclusions.hpp"

#include "apps/sim/faults/bucket_mishaps.hpp"
#include "apps/sim/faults/clock_faults.hpp"
#include "apps/sim/faults/disk_faults.hpp"
#include "apps/sim/faults/flag_changes.hpp"
#include "apps/sim/faults/member_changes.hpp"
#include "apps/sim/faults/network_faults.hpp"
#include "apps/sim/faults/process_faults.hpp"
#include "apps/sim/faults/rot.hpp"
#include "apps/sim/faults/small_disks.hpp"
#include "apps/sim/workloads/keys/gaps.hpp"
#include "apps/sim/workloads/streams/durable_clients.hpp"
#include "apps/sim/workloads/streams/stream_clients.hpp"

namespace cairn::sim {

std::vector<exclusion> exclusions() {
  using namespace opt;
  const std::vector<const option*> mishaps(k_mishaps.begin(), k_mishaps.end());
  const std::vector lagging{&opt::small_disks, &failed_copy_percent};
  return {
      {{&coup_percent},
       {&partition_ms, &isolate_ms, &clog_ms, &power_cut_ms, &kill_ms, &pause_ms, &transfer_ms,
        &sync_error_ms, &disk_full_ms, &disk_hang_ms, &bit_flip_ms, &opt::small_disks,
        &failed_copy_percent, &member_ms, &founders, &retention_ms, &cap_segments},
       "Raft's figure 8 needs a series of leader changes without other faults"},
      {lagging,
       {&all_percent, &pause_ms, &isolate_ms, &clog_ms, &large_loss_ms, &sync_error_ms,
        &disk_hang_ms, &retention_ms, &durable_ms, &conditional_percent},
       "with these, too little is written to fill a disk"},
      {lagging,
       {&member_ms, &founders, &bit_flip_ms, &rot_ms, &record_rot_ms},
       "a majority could have full or damaged disks"},
      {{&opt::small_disks}, {&large_one_in}, "an entry must be much smaller than a segment"},
      {{&opt::small_disks}, {&flag_ms}, "an operator's commands need room"},
      {{&opt::small_disks}, mishaps, "an operator's commands need room"},
      {{&cap_segments}, {&upload_ms}, "a node refuses a bucket together with a cap"},
      {{&cap_segments}, mishaps, "a cap excludes the bucket that these faults need"},
      {{&upgrade_at_ms}, {&flag_ms}, "the model of settings knows only the newest version"},
      {{&upgrade_at_ms}, mishaps, "older versions lack the operator's commands"},
      {{&topic_ms, &keyed_ms},
       {&starts_at_version_2},
       "the old cluster version refuses their commands"},
      {mishaps, {&starts_at_version_2}, "the old cluster version lacks the operator's commands"},
      {mishaps,
       {&file_rot_ms, &record_rot_ms},
       "no scrubber mends the tables that the search for losses reads"},
      {{&own_bucket}, {&member_ms, &founders}, "a majority could get the wrong target"},
      {{&own_bucket}, {&erase_ms}, "no leader can erase from both buckets"},
      {{&member_ms, &founders},
       {&wrong_clocks, &bit_flip_ms},
       "a majority could have wrong clocks or damaged disks"},
      {{&member_ms, &founders}, {&record_rot_ms}, "the first node could become the only member"},
      {{&bit_flip_ms},
       {&rot_ms, &record_rot_ms},
       "a node that cannot start could have the last good copy"},
      {{&sync_error_ms}, {&rot_ms}, "after a failed sync, nobody knows which bits are still wrong"},
      {{&rot_ms}, {&record_rot_ms}, "a cleaned segment could be the last good copy of an entry"},
  };
}

}  // namespace cairn::sim
