#pragma once
// The plain threads that a node runs beside its actors, and when each of them stops.

#include <thread>

namespace cairn::apps {

/// Any of them may not have started. All use the node's actors, so call join_all() before those
/// stop. Every function is idempotent. Owner: the main thread.
struct background_threads {
  std::jthread backups;
  std::jthread webhooks;
  std::jthread migrated_start;
  std::jthread cursor_watch;
  std::jthread dev_addresses;

  /// For a retired node, which only serves reads. Does not block.
  void stop_writers() {
    for (std::jthread* const thread : {&backups, &webhooks, &migrated_start})
      thread->request_stop();
  }

  /// Asks all to stop. Does not wait for backups and webhooks, which depend on other servers.
  void begin_shutdown() {
    stop_writers();
    migrated_start = {};
    cursor_watch = {};
    dev_addresses = {};
  }

  /// Assigning to a std::jthread stops and joins it.
  void join_all() { *this = {}; }
};

}  // namespace cairn::apps
