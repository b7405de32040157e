#include "actors/log/segment_actor.hpp"

#include <caf/result.hpp>
#include <fmt/format.h>

namespace cairn::actors {

segment_state::segment_state(caf::event_based_actor* self, segment_actor_config config)
    : self_(self),
      config_(std::move(config)),
      stats_(*config_.env, "segment",
             fmt::format("{}/{:020}", config_.log, config_.segment.base_index.value()),
             config_.parent, config_.restarts) {}

caf::behavior segment_state::make_behavior() {
  return {
      [this](read_request& request) { return read(request); },
      [this](const cold_read_done& done) { finish(done); },
      [this](const segment_sealed& sealed) {
        const auto busy = stats_.enter();
        config_.segment.next_offset = sealed.next_offset;
        config_.segment.size_bytes = sealed.size_bytes;
        config_.segment.sealed = true;
      },
      [this](describe) {
        const auto busy = stats_.enter();
        return stats_.report(self_->id(), self_->mailbox().size(), state_line());
      },
  };
}

caf::result<caf::message> segment_state::read(read_request& request) {
  const auto busy = stats_.enter();
  const bool room = in_flight_ < config_.admission->segment_reads_max;
  if (!room || !config_.admission->cold_reads.try_add(1)) {
    read_outcome refused;
    refused.code = errc::overloaded;
    refused.detail = fmt::format("{} reads are already waiting for the disk",
                                 room ? config_.admission->cold_reads.count() : in_flight_);
    return caf::make_message(std::move(refused));
  }
  ++in_flight_;
  const auto& reader = config_.readers[stats_.processed() % config_.readers.size()];
  return self_->delegate(reader, cold_read{std::move(request), caf::actor{self_}});
}

void segment_state::finish(const cold_read_done& done) {
  const auto busy = stats_.enter();
  --in_flight_;
  ++reads_;
  read_bytes_ += done.size_bytes;
}

std::string segment_state::state_line() const {
  const auto& segment = config_.segment;
  const auto next = segment.sealed ? segment.next_offset : config_.reader->end_offset();
  return fmt::format("{} positions [{}, {}), {} reads in flight, {} done, {} bytes",
                     segment.sealed ? "sealed" : "active", segment.base_offset.value(),
                     next.value(), in_flight_, reads_, read_bytes_);
}

}  // namespace cairn::actors
