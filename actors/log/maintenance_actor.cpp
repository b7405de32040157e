#include "actors/log/maintenance_actor.hpp"

#include "storage/base/plural.hpp"

#include <fmt/format.h>

namespace cairn::actors {

maintenance_state::maintenance_state(caf::event_based_actor* self, maintenance_actor_config config)
    : self_(self),
      config_(std::move(config)),
      stats_(*config_.env, "maintenance", "maintenance", config_.parent) {}

caf::behavior maintenance_state::make_behavior() {
  return {
      [this](const watch_log& watched) {
        const auto busy = stats_.enter();
        log_ = watched.log;
        self_->delayed_send(self_, config_.retention_interval, apply_retention{});
      },
      [this](run_chores) {
        const auto busy = stats_.enter();
        run();
      },
      [this](apply_retention) {
        const auto busy = stats_.enter();
        self_->send(log_, apply_retention{});
        self_->delayed_send(self_, config_.retention_interval, apply_retention{});
      },
      [this](describe) {
        const auto busy = stats_.enter();
        return stats_.report(self_->id(), self_->mailbox().size(),
                             plural(chores_, "task") + " done");
      },
  };
}

void maintenance_state::run() {
  std::uint64_t done = 0;
  // Limit the batch, so that a long queue does not delay `describe` or shutdown.
  constexpr std::uint64_t k_chores_at_once = 16;
  while (done < k_chores_at_once && config_.work->run_one())
    ++done;
  chores_ += done;
  if (log_) self_->send(log_, chores_done{done});
}

}  // namespace cairn::actors
