#include "apps/sim/parts.hpp"

#include "apps/sim/faults/bucket_faults.hpp"
#include "apps/sim/faults/bucket_mishaps.hpp"
#include "apps/sim/faults/clock_faults.hpp"
#include "apps/sim/faults/disk_faults.hpp"
#include "apps/sim/faults/flag_changes.hpp"
#include "apps/sim/faults/member_replacer.hpp"
#include "apps/sim/faults/network_faults.hpp"
#include "apps/sim/faults/process_faults.hpp"
#include "apps/sim/faults/rot.hpp"
#include "apps/sim/faults/small_budgets.hpp"
#include "apps/sim/faults/small_disks.hpp"
#include "apps/sim/workloads/application/application.hpp"
#include "apps/sim/workloads/backups/backup_operator.hpp"
#include "apps/sim/workloads/copies/growing_copy.hpp"
#include "apps/sim/workloads/kafka/group_members.hpp"
#include "apps/sim/workloads/keys/keyed_clients.hpp"
#include "apps/sim/workloads/standby/standby_site.hpp"
#include "apps/sim/workloads/streams/cleaning.hpp"
#include "apps/sim/workloads/streams/durable_clients.hpp"
#include "apps/sim/workloads/streams/erasure.hpp"
#include "apps/sim/workloads/streams/pipelines.hpp"
#include "apps/sim/workloads/streams/retention.hpp"
#include "apps/sim/workloads/streams/stream_operator.hpp"
#include "apps/sim/workloads/streams/uploads.hpp"
#include "apps/sim/workloads/subscriptions/subscription_operator.hpp"
#include "apps/sim/workloads/tenants/access_operator.hpp"
#include "apps/sim/workloads/tenants/quota_operator.hpp"
#include "apps/sim/workloads/undo/undo_operator.hpp"

namespace cairn::sim {
namespace {

template <class Part>
constexpr part_kind kind(std::string_view name) {
  return {name, &Part::draw, &Part::is_on,
          [](cluster& of, std::uint64_t seed) -> std::unique_ptr<part> {
            return std::make_unique<Part>(of, seed);
          }};
}

constexpr std::array k_part_kinds{
    kind<process_faults>("processes"),
    kind<network_faults>("network"),
    kind<disk_faults>("disks"),
    kind<small_disks>("small disks"),
    kind<small_budgets>("small budgets"),
    kind<rot>("rot"),
    kind<clock_faults>("clocks"),
    kind<member_changes>("members"),
    kind<member_replacer>("replacements"),
    kind<flag_changes>("flags"),
    kind<bucket_faults>("bucket"),
    kind<bucket_mishaps>("mishaps"),

    kind<stream_clients>("clients"),  // once they have settled, the cluster works again
    kind<stream_operator>("streams"),
    kind<durable_clients>("durable streams"),
    kind<pipelines>("pipelines"),
    kind<cleaning>("cleaning"),
    kind<gaps>("gaps"),
    kind<keyed_clients>("keys"),
    kind<backup_operator>("backups"),
    kind<erasure>("erasure"),
    kind<uploads>("uploads"),  // after all that needs the keepers
    kind<coordinators>("coordinators"),
    kind<producers>("producers"),
    kind<group_members>("groups"),
    kind<workers>("workers"),
    kind<subscription_operator>("subscriptions"),
    kind<undo_operator>("undo"),
    kind<retention>("retention"),  // after all that writes
    kind<access_operator>("access"),
    kind<quota_operator>("quotas"),
    kind<standby_site>("standbys"),
    kind<application>("application"),
    kind<growing_copy>("growing copy"),
};

}  // namespace

std::span<const part_kind> part_kinds() {
  return k_part_kinds;
}

}  // namespace cairn::sim
