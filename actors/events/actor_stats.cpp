#include "actors/events/actor_stats.hpp"

#include <ctime>
#include <fmt/format.h>

namespace cairn::actors {

actor_stats::actor_stats(storage::env& clock, std::string kind, std::string name,
                         std::uint64_t parent, std::uint64_t restarts)
    : clock_(&clock),
      kind_(std::move(kind)),
      name_(std::move(name)),
      parent_(parent),
      restarts_(restarts) {}

std::uint64_t thread_cpu_ns() {
  timespec time{};
  if (clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time) != 0) return 0;
  return static_cast<std::uint64_t>(time.tv_sec) * 1'000'000'000 +
         static_cast<std::uint64_t>(time.tv_nsec);
}

actor_report actor_stats::report(std::uint64_t id, std::uint64_t mailbox, std::string state) const {
  return {.id = id,
          .kind = kind_,
          .name = name_,
          .parent = parent_,
          .state = std::move(state),
          .mailbox = mailbox,
          .processed = processed_,
          .restarts = restarts_,
          .busy_ns = busy_ns_,
          .events = {}};
}

}  // namespace cairn::actors
