#pragma once
// Messages between a replica and its log. Each is answered exactly once, to its sender: a plain
// message for a plain message, a response for a request. They never leave the process.

#include "actors/raft/ready.hpp"
#include "actors/replica/entry_times.hpp"
#include "actors/state/rows/room_use.hpp"
#include "storage/base/append.hpp"
#include "storage/base/bytes.hpp"
#include "storage/base/errc.hpp"
#include "storage/base/ids.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace cairn::actors {

/// Execute one write: everything in `batch`, in the order that raft::persist_batch gives, then
/// one sync. One at a time.
struct persist {
  std::shared_ptr<const raft::persist_batch> batch;
};

/// The outcome of a persist, by `code`. none: the whole batch is durable. disk_full: it may be
/// partly written; retry the same batch later. Anything else: the log is permanently fenced and the
/// node stops.
struct persisted {
  raft::persist_ticket ticket;
  errc code = errc::none;
  std::string detail;
  std::uint64_t room_bytes = 0;   ///< as in room_reserved
  std::uint64_t room_frames = 0;  ///< likewise
  write_times times{};            ///< with none
  log_index segment{};            ///< base index of the segment that takes writes now
  bool short_of_room = false;     ///< see log_store::short_of_room()
};

/// Reserves space for entries with a total of `bytes`, each counted as
/// storage::frame_stride_bytes(payload).
struct reserve_room {
  std::uint64_t bytes = 0;
  room_use use = room_use::ordinary;
};

/// `code` is none if the space was reserved, otherwise disk_full. In both cases, up to
/// `room_frames` entries with a total of `room_bytes` will fit, until other writes use the space.
/// This excludes batches that contain a configuration, and the room that is held back for
/// room_use::frees.
struct room_reserved {
  errc code = errc::none;
  std::string detail;
  std::uint64_t room_bytes = 0;
  std::uint64_t room_frames = 0;
  bool short_of_room = false;  ///< see log_store::short_of_room()
};

/// Read entries for a lagging peer. Reads below the published end run on a ReaderActor.
struct load_entries {
  raft::load_request request;
};

/// May have fewer entries than requested. None means that the read failed, and `code` says why.
struct loaded {
  raft::node_id peer;
  std::uint64_t request = 0;
  std::vector<raft::entry> entries;
  errc code = errc::none;
  std::string detail;
};

/// To the RaftActor: retention asks for a trim to `begin`. Followers ignore it.
struct trim_wanted {
  record_offset begin;
  std::uint64_t settings_changes = 0;  ///< of applied_streams, before `begin` was computed
};

/// Every entry up to and including `start` has been removed; all of them were published.
struct log_trimmed {
  raft::log_position start;
  record_offset start_offset;  ///< of the first record after `start`
  record_offset lowest;  ///< the lowest position that readers may request; at least start_offset
};

/// Identifies a local client, such as a port. Chosen by the driver; never 0.
using client_token = std::uint64_t;

/// A linearizable read may begin. `end` was the committed end at some time after the request, and
/// everything below it is visible here.
struct barrier_answer {
  client_token client = 0;
  std::uint64_t id = 0;
  errc code = errc::none;  ///< none, unavailable, overloaded
  std::string detail;
  record_offset end;
};

/// The result of a membership change or leadership transfer.
struct request_answer {
  std::uint64_t id = 0;
  errc code = errc::none;  ///< none, unavailable, invalid_argument, too_large, outcome_unknown
  std::string detail;
};

/// A read has found damage. Answered with repair_result once all possible repairs are done.
struct await_repair {
  std::optional<record_offset> from;  ///< where the read starts; nullopt: anywhere
  bool again = false;  ///< the read has failed again, so the known damage does not explain it

  bool operator==(const await_repair&) const = default;
};

/// The first damage at or after `from` that remains. none: read again. corruption: no member has a
/// good copy. unavailable: a member that may have one does not answer. io_error: the copy cannot be
/// written. overloaded: too many reads are waiting.
struct repair_result {
  errc code = errc::none;
  std::string detail{};
  record_offset first_damaged{};
};

}  // namespace cairn::actors
