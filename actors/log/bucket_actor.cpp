#include "actors/log/bucket_actor.hpp"

#include "storage/base/plural.hpp"

#include <fmt/format.h>

namespace cairn::actors {

bucket_state::bucket_state(caf::event_based_actor* self, bucket_actor_config config)
    : self_(self),
      stats_(*config.env, "bucket", config.log_name, config.parent),
      idle_(std::move(config.readers)) {}

caf::behavior bucket_state::make_behavior() {
  return {
      [this](pack_read& wanted) -> caf::result<read_outcome> {
        const auto busy = stats_.enter();
        auto promise = self_->make_response_promise();
        waiting_.emplace_back(std::move(wanted), promise);
        start_reads();
        return promise;
      },
      [this](describe) {
        const auto busy = stats_.enter();
        return stats_.report(self_->id(), self_->mailbox().size(),
                             fmt::format("{} running, {} waiting", plural(running_.size(), "read"),
                                         waiting_.size()));
      },
  };
}

void bucket_state::start_reads() {
  for (auto next = waiting_.begin(); next != waiting_.end() && !idle_.empty();) {
    const std::uint64_t pack = next->first.pack->info.number;
    if (running_.count(pack) == k_pack_readers_max) {
      ++next;
      continue;
    }
    running_.insert(pack);
    const caf::actor reader = std::move(idle_.back());
    idle_.pop_back();
    auto done = [this, pack, reader, promise = next->second](read_outcome& outcome) mutable {
      promise.deliver(std::move(outcome));
      running_.erase(running_.find(pack));
      idle_.push_back(reader);
      start_reads();
    };
    self_->request(reader, caf::infinite, std::move(next->first))
        .then(done, [done](const caf::error& why) mutable {
          read_outcome failed{errc::unavailable,
                              "an actor stopped before it answered: " + caf::to_string(why)};
          done(failed);
        });
    next = waiting_.erase(next);
  }
}

}  // namespace cairn::actors
