#pragma once
// Flight recorder dumps that a node writes after a failure, to DIR/recorder-<UTC>.dump
// (docs/internals/recorder.md).

#include "actors/events/node_events.hpp"
#include "actors/inspect/inspect_actor.hpp"
#include "actors/recorder/flight_recorder.hpp"
#include "storage/base/result.hpp"
#include "storage/files/env.hpp"

#include <memory>
#include <string>

namespace cairn::apps {

/// Older dumps are deleted.
inline constexpr std::size_t k_recorder_dumps_kept = 4;

/// Writes a dump into `directory`, deletes the oldest ones there, and returns the file's path. Uses
/// plain system calls and no lock, so that a thread may call it just before it ends the process.
/// io_error, disk_full.
[[nodiscard]] result<std::string> write_recorder_dump(const std::string& directory,
                                                      const actors::flight_recorder& recorder,
                                                      const std::string& reason);

/// Writes a dump after a fatal failure and logs its path. Gives up after a second, because the disk
/// may hang. Does nothing without a recorder.
void report_recorder_dump(const std::string& directory,
                          std::shared_ptr<const actors::flight_recorder> recorder,
                          const std::string& reason);

/// The InspectActor's hook that returns the recording; null if recording is off. Adds an event
/// for each request; `events` may be null. `env` must outlive it.
[[nodiscard]] actors::inspect_handler recorder_hook(
    std::shared_ptr<const actors::flight_recorder> recorder, storage::env& env,
    actors::node_events_ptr events);

/// While it exists, a failed CAIRN_CHECK in any thread writes a dump and prints its path to stderr
/// before it ends the process. One at a time.
class dump_on_failed_check {
public:
  dump_on_failed_check(std::string directory,
                       std::shared_ptr<const actors::flight_recorder> recorder);
  ~dump_on_failed_check();
  dump_on_failed_check(const dump_on_failed_check&) = delete;
  dump_on_failed_check& operator=(const dump_on_failed_check&) = delete;

private:
  const std::string directory_;
  const std::shared_ptr<const actors::flight_recorder> recorder_;

  static void hook(std::string_view message);
};

}  // namespace cairn::apps
