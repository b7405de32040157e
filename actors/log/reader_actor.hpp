#pragma once
// ReaderActor: reads that may wait for the disk, or for the bucket. apps/ spawns a few for each,
// detached; a scheduler thread must not run one.

#include "actors/events/actor_stats.hpp"
#include "actors/messages.hpp"
#include "actors/replica/log_observer.hpp"
#include "actors/type_ids.hpp"
#include "storage/log/log_reader.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>
#include <memory>

namespace cairn::actors {

struct reader_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  std::string name;
  std::uint64_t parent = 0;
  std::shared_ptr<log_observer> observer;
  std::shared_ptr<const storage::log_reader> reader;
  std::shared_ptr<const applied_streams> streams{};
};

class reader_state {
public:
  static constexpr const char* name = "cairn.reader";

  reader_state(caf::event_based_actor* self, reader_actor_config config);
  caf::behavior make_behavior();

private:
  read_outcome find(const read_request& request);
  segment_records read(const segment_read& work);
  void count(errc code, std::uint64_t bytes);
  loaded load(const load_entries& work);

  caf::event_based_actor* self_;
  reader_actor_config config_;
  actor_stats stats_;
  std::uint64_t read_bytes_ = 0;
  std::uint64_t faults_ = 0;
};

using reader_actor = caf::stateful_actor<reader_state>;

/// The answer to a load_entries.
[[nodiscard]] loaded load_answer(const raft::load_request& request,
                                 result<std::vector<raft::entry>> entries);

}  // namespace cairn::actors
