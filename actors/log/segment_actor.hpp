#pragma once
// SegmentActor: one per segment of a log. Event-based and idle unless its segment is read from the
// disk, so ten thousand of them cost only memory. It bounds the reads that wait for its segment and
// passes them to a ReaderActor.

#include "actors/events/actor_stats.hpp"
#include "actors/messages.hpp"
#include "actors/replica/admission_control.hpp"
#include "actors/type_ids.hpp"
#include "storage/log/log_reader.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>
#include <memory>
#include <vector>

namespace cairn::actors {

struct segment_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  std::string log;
  std::uint64_t parent = 0;
  std::uint64_t restarts = 0;
  std::shared_ptr<admission_control> admission;
  std::shared_ptr<const storage::log_reader> reader;  ///< for the end of an active segment
  std::vector<caf::actor> readers;                    ///< ReaderActors, at least one
  segment_info segment;
};

class segment_state {
public:
  static constexpr const char* name = "cairn.segment";

  segment_state(caf::event_based_actor* self, segment_actor_config config);
  caf::behavior make_behavior();

private:
  caf::result<caf::message> read(read_request& request);
  void finish(const cold_read_done& done);
  [[nodiscard]] std::string state_line() const;

  caf::event_based_actor* self_;
  segment_actor_config config_;
  actor_stats stats_;
  std::uint64_t in_flight_ = 0;
  std::uint64_t reads_ = 0;
  std::uint64_t read_bytes_ = 0;
};

using segment_actor = caf::stateful_actor<segment_state>;

}  // namespace cairn::actors
