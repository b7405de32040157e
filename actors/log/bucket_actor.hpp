// BucketActor: hands the reads that need the bucket to ReaderActors that do nothing else. One pack
// gets only some of them, so a slow object does not hold up the reads of others. It has no thread.
#pragma once

#include "actors/events/actor_stats.hpp"
#include "actors/type_ids.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>
#include <deque>

namespace cairn::actors {

struct bucket_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  std::uint64_t parent = 0;
  std::string log_name;
  std::vector<caf::actor> readers;
};

/// Each read_scheduler limits its own reads, and so the queue.
class bucket_state {
public:
  static constexpr const char* name = "cairn.bucket";
  static constexpr std::size_t k_readers = 16;
  static constexpr std::size_t k_pack_readers_max = 4;

  bucket_state(caf::event_based_actor* self, bucket_actor_config config);
  caf::behavior make_behavior();

private:
  void start_reads();

  caf::event_based_actor* self_;
  actor_stats stats_;
  std::vector<caf::actor> idle_;
  std::deque<std::pair<pack_read, caf::response_promise>> waiting_;
  std::multiset<std::uint64_t> running_;  // the numbers of their packs
};

using bucket_actor = caf::stateful_actor<bucket_state>;

}  // namespace cairn::actors
