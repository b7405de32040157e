#pragma once
// What the gateway needs from a node, and nothing else. net/ knows neither actors nor storage:
// apps/ binds this interface to them, tests bind it to a fake.
//
// Threads: the gateway has a few threads, each with many connections. Each thread opens one
// `backend_port` and is the only one to call it. Completions run inside `poll()`, hence on that
// same thread: sessions need no lock. The backend calls the port's `wake` function, from any
// thread, when completions have arrived and the port was empty before.

#include "proto/command.hpp"
#include "storage/base/bytes.hpp"
#include "storage/base/errc.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/read.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace cairn::v1 {
class InspectAnswer;
class InspectRequest;
}  // namespace cairn::v1

namespace cairn::net {

using steady_time = std::chrono::steady_clock::time_point;

/// Why a request failed: a code to react to, a sentence that names the input, and the facts that a
/// problem document carries. For appends `errc::outcome_unknown` means "may have happened", and
/// sequence_too_old and producer_fenced leave open whether an earlier attempt has been stored; with
/// every other code nothing was stored and nothing will be.
struct failure {
  errc code = errc::internal;
  std::string detail{};
  std::optional<log_range> bounds{};
  std::string leader{};                         ///< node id, empty when unknown or of no matter
  std::uint32_t retry_after_ms = 0;             ///< 0: no hint
  std::optional<std::uint64_t> expected_seq{};  ///< the producer's expected sequence number
  std::optional<record_offset> next_offset{};   ///< with expected_offset_missed: the real one
  std::optional<std::size_t> part{};            ///< which append of several is the cause
  durable_outcome durable{};
};

/// A value or why there is none.
template <class T>
using outcome = std::variant<T, failure>;

template <class T>
using completion = std::function<void(outcome<T>)>;

/// Records as one serialized cairn.v1.RecordBatch (proto/record_codec.hpp makes and reads it).
struct encoded_batch {
  shared_bytes payload;
  std::uint32_t record_count = 0;
};

struct append_receipt {
  record_offset offset;  ///< of the first record
  std::uint32_t count = 0;
  unix_ms timestamp_ms = 0;
  term_id term;
  log_index index;
  std::uint32_t durable_on = 0;                ///< replicas that are known to have synced it
  std::uint32_t replicas = 0;                  ///< voters of the log
  bool replayed = false;                       ///< see append_outcome
  record_offset position{};                    ///< of the first record
  std::vector<record_offset> other_offsets{};  ///< of the appends after the first
  durable_outcome durable{};
};

struct replica_info {
  std::string node;
  std::string role;                           ///< voter, learner
  std::string state;                          ///< leader, follower, candidate
  std::optional<record_offset> match_offset;  ///< nothing: not known here, ask the leader
  std::optional<std::uint64_t> lag;           ///< records; likewise
  bool healthy = true;
};

struct log_description {
  std::uint64_t streams = 0;
  std::uint64_t streams_max = 0;
  log_range bounds;
  std::uint64_t size_bytes = 0;
  term_id term;
  std::string leader;
  std::vector<segment_info> segments;
  std::vector<replica_info> replicas;
};

/// A membership change or a leadership transfer.
struct cluster_change {
  enum class action : std::uint8_t {
    add_member,     ///< let in the node that waits at `peer`
    remove_member,  ///< its lead goes to another first
    move_leader,    ///< to `node`
  };
  action what = action::add_member;
  std::string node;      ///< id of the member
  std::string peer{};    ///< add_member
  steady_time deadline;  ///< past it: outcome_unknown, or unavailable if not yet begun
};

/// How the cluster stands after a change.
struct cluster_changed {
  bool changed = true;   ///< false: it stood so before
  std::string leader{};  ///< of the log in question
  term_id term;
};

/// What a node says to an operator (proto/cairn/v1/inspect.proto).
struct inspect_answer {
  std::shared_ptr<const v1::InspectAnswer> what;  ///< never null; its code is none
  shared_bytes body{};                            ///< of a recorder's dump
};

/// A gateway thread's connection to the node. All calls come from that thread. Every accepted
/// request is completed exactly once, inside poll(), unless it was cancelled; none is completed
/// inside the call that makes it.
class backend_port {
public:
  virtual ~backend_port() = default;

  /// Submits one command, or several appends as one (proto::encode_write); copies what they point
  /// to. The node decides `may_create`. Completes once it is durable on a quorum and applied, or
  /// with a failure: overloaded, unavailable, disk_full, outcome_unknown, or a refusal by the
  /// state. Past the deadline: outcome_unknown, or unavailable if it has not begun. A duplicate
  /// gets its first outcome.
  virtual request_id write(std::span<proto::command> parts, steady_time deadline,
                           completion<append_receipt> done) = 0;

  /// Reads what is committed. Fails with not_found (stream or cursor) and offset_not_written, both
  /// only after asking the leader; offset_trimmed, stream_deleted, overloaded (too many are
  /// waiting), unavailable, corruption, io_error.
  virtual request_id read(read_request request, completion<read_reply> done) = 0;

  virtual request_id describe_log(completion<log_description> done) = 0;
  /// Asks this node, or the member that the question names; its `id`, `forwarded` and `deadline_ms`
  /// are filled in. Completes at the latest shortly after `deadline` (at most two minutes). Errors:
  /// not_found (no such node, actor, log), unavailable (the target node does not answer, or this
  /// one is not a member yet), unsupported, overloaded, invalid_argument.
  virtual request_id inspect(v1::InspectRequest question, std::chrono::milliseconds deadline,
                             completion<inspect_answer> done) = 0;

  /// Carries out a change, wherever the leader is, and completes once it is committed. Fails with
  /// not_found (no such node or log), invalid_argument (`detail` says why), already_exists (the id
  /// belongs to a member with other data), unavailable (no leader, another change is in progress,
  /// the target node does not answer), outcome_unknown.
  virtual request_id change_cluster(cluster_change change, completion<cluster_changed> done) = 0;

  /// Cancels a request, for example because the client has disconnected. Its completion is never
  /// called. An append that was already submitted still runs.
  virtual void cancel(request_id id) = 0;

  /// Submits the requests made since the last flush. The gateway calls it after each round of
  /// socket events, so that requests which arrived together travel together. Requests may be
  /// submitted earlier.
  virtual void flush() = 0;

  /// Runs the completions that have arrived.
  virtual void poll() = 0;
};

/// The node behind the gateway. Thread-safe. Outlives its ports.
class backend {
public:
  virtual ~backend() = default;

  /// Opens a port. `wake` is called from any thread, must not block and must cause `poll()` to be
  /// called soon.
  [[nodiscard]] virtual std::unique_ptr<backend_port> open_port(std::function<void()> wake) = 0;

  [[nodiscard]] virtual const std::string& node_id() const = 0;

  /// Why this node does not serve, one sentence each; empty when it does.
  [[nodiscard]] virtual std::vector<std::string> unready_reasons() const = 0;

  /// The largest record that the stream takes, or would take, in bytes. Cheap: asked
  /// per append, so that a too large record is refused before it has been read whole.
  [[nodiscard]] virtual std::uint64_t max_record_bytes(std::string_view stream) const = 0;

  /// For the Cairn-Next-Offset header; nothing if this node knows no such stream. Cheap.
  [[nodiscard]] virtual std::optional<record_offset> next_offset(std::string_view stream) const = 0;
};

}  // namespace cairn::net
