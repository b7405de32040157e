#pragma once
// The gateway's interface to the node. net/ knows neither actors nor storage: apps/ implements this
// interface with them, and tests with a fake.
//
// Threads: the gateway has a few threads, each with many connections. Each thread opens its own
// `backend_port`. Completions run inside `poll()`, on the same thread, so sessions need no lock.
// The backend calls the port's `wake` function, from any thread, when a completion arrives at an
// empty port.

#include "net/brokers.hpp"
#include "net/service/failure.hpp"
#include "proto/cluster_context.hpp"
#include "proto/command.hpp"
#include "storage/base/bytes.hpp"
#include "storage/base/cluster_settings.hpp"
#include "storage/base/errc.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/lease.hpp"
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
class GroupAnswer;
class GroupCall;
class InspectAnswer;
class InspectRequest;
}  // namespace cairn::v1

namespace cairn::net {

using steady_time = std::chrono::steady_clock::time_point;

/// How long each write of a pull may take.
inline constexpr std::chrono::seconds k_pull_write_time{10};

/// A value or a failure.
template <class T>
using outcome = std::variant<T, failure>;

template <class T>
using completion = std::function<void(outcome<T>)>;

/// Records as one serialized cairn.v1.RecordBatch (see proto/record_codec.hpp).
struct encoded_batch {
  shared_bytes payload;
  std::uint32_t record_count = 0;
};

/// The outcome of a write that has succeeded.
struct append_receipt : append_outcome {
  std::uint32_t durable_on = 0;  ///< replicas that are known to have synced it
  std::uint32_t replicas = 0;    ///< voters of the log
};

struct replica_info {
  std::string node;
  std::string role;                           ///< voter, learner
  std::string state;                          ///< leader, follower, candidate
  std::optional<record_offset> match_offset;  ///< nullopt: only the leader knows
  std::optional<std::uint64_t> lag;           ///< in records; nullopt as above
  bool healthy = true;
  bool standby = false;
  std::optional<std::uint64_t> lag_ms{};  ///< age of the first committed entry that it lacks
};

struct erasure_description {
  std::uint64_t within_ms = 0;  ///< 0: this node has no deadline
  record_offset erased_to;
  std::vector<std::pair<std::string, std::string>> waits;  ///< nodes, each with the reason
};

/// See docs/reference/retention.md.
struct compaction_description {
  std::uint64_t round = 0;
  std::uint64_t finished_round = 0;
  std::uint64_t delay_ms = 0;
  bool overdue = false;
  std::vector<std::pair<std::string, std::string>> waits{};  ///< nodes, each with the reason
};

/// See docs/reference/bucket.md.
struct history_description {
  std::string target;
  record_offset next_position;
  record_offset local_from;
  std::uint64_t packs = 0;
  std::uint64_t bytes = 0;
  std::uint64_t record_bytes = 0;
  std::uint64_t trash = 0;
  std::uint64_t cache_bytes = 0;
  std::uint64_t delay_ms = 0;
  std::string trouble;  ///< empty: none
  bool writes = false;
  bool taking_over = false;
  std::uint64_t unknown = 0;
  std::uint64_t missing = 0;
  std::string foreign{};  ///< empty: none
  std::string refusal{};  ///< of the last takeover; empty: none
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
  erasure_description erasure{};
  std::optional<history_description> history{};
  compaction_description compaction{};
  unlisted_segments unlisted{};
};

/// A membership change or a leadership transfer.
struct cluster_change {
  using action = proto::cluster_action;
  action what = action::add_member;
  std::string node;        ///< id of the member
  std::string peer{};      ///< add_member
  steady_time deadline{};  ///< then outcome_unknown, or unavailable if not yet begun
};

/// The state of the cluster after a change.
struct cluster_changed {
  bool changed = true;   ///< false: it was already in this state
  std::string leader{};  ///< node id
  term_id term;
};

/// A node's answer to an operator's question (proto/cairn/v1/inspect.proto).
struct inspect_answer {
  std::shared_ptr<const v1::InspectAnswer> what;  ///< never null; its code is none
  shared_bytes body{};                            ///< the flight recording, if requested
};

/// Never null.
using group_answer = std::shared_ptr<const v1::GroupAnswer>;

/// A gateway thread's connection to the node. All calls come from that thread. Every accepted
/// request is completed exactly once, inside poll(), unless it was cancelled; none is completed
/// inside the call that makes it.
class backend_port {
public:
  virtual ~backend_port() = default;

  /// Submits one command, or several appends atomically (proto::encode_write). Copies the data that
  /// `parts` point to. The node may clear `may_create`, and removes a topic with all partitions.
  /// Completes when the write is durable on a
  /// majority and applied. Fails with overloaded, unavailable, disk_full, outcome_unknown, or the
  /// error from applying it. After the deadline it fails with outcome_unknown, or with unavailable
  /// if it has not begun. A duplicate gets the outcome of the original. A write with acks
  /// completes after the dead letters that they cause have been tried.
  virtual request_id write(std::span<proto::command> parts, steady_time deadline,
                           completion<append_receipt> done) = 0;

  /// Reads committed data. Fails with not_found (stream or cursor) or offset_not_written only after
  /// asking the leader. Other errors: offset_trimmed, stream_deleted, overloaded (too many reads
  /// are waiting), unavailable, corruption, io_error.
  virtual request_id read(read_request request, completion<read_reply> done) = 0;

  /// Leases records of a subscription, and waits for some if there are none. Errors:
  /// subscription_not_found, subscription_pushes, and those of read() and write().
  virtual request_id pull(pull_request request, completion<leases> done) = 0;
  /// Offers this port for the leader's work on subscriptions, such as ending leases. The node needs
  /// one. From now on the owner must call poll() and flush() even without requests of its own.
  virtual void accept_tasks() = 0;

  /// Asks this node's coordinator of consumer groups. A join or sync may wait for other members,
  /// up to their rebalance timeout. Refusals are part of the answer. Error: unavailable.
  virtual request_id coordinate(std::shared_ptr<const v1::GroupCall> call,
                                completion<group_answer> done) = 0;

  /// The cluster settings. To change them, write() an op::patch_settings, which fails with the
  /// error of check_patch(). Errors: unsupported (the cluster's version), unavailable, overloaded.
  virtual request_id describe_settings(bool linearizable, completion<settings_report> done) = 0;

  virtual request_id describe_log(bool lists_segments, completion<log_description> done) = 0;
  /// Asks this node, or the member that the question names. Fills in its `id`, `forwarded` and
  /// `deadline_ms`. Completes no later than shortly after `deadline` (at most two minutes). Errors:
  /// not_found (no such node or actor), unavailable (the target node does not answer, or this one
  /// is not a member yet), unsupported, overloaded, invalid_argument.
  virtual request_id inspect(v1::InspectRequest question, std::chrono::milliseconds deadline,
                             completion<inspect_answer> done) = 0;

  /// Sends a change to the leader, and completes once it is committed. Fails with not_found (no
  /// such node), invalid_argument (`detail` says why), already_exists (the id belongs to a member
  /// with other data), unavailable (no leader, another change is in progress, the target node does
  /// not answer), outcome_unknown.
  virtual request_id change_cluster(cluster_change change, completion<cluster_changed> done) = 0;

  /// Cancels a request, for example because the client has disconnected. Its completion is never
  /// called. An append that was already submitted still runs.
  virtual void cancel(request_id id) = 0;
  /// Notes that the client of a write seems to have left. The completion is still called.
  virtual void client_left(request_id /*id*/) {}

  /// Submits the requests made since the last flush. Call it after each round of socket events, so
  /// that requests that arrived together are sent in one batch. The port may submit them earlier.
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

  /// The reasons why this node is not ready, one sentence each; empty if it is ready.
  [[nodiscard]] virtual std::vector<std::string> unready_reasons() const = 0;

  /// For how long this node has known no leader; 0 if it has one. Cheap.
  [[nodiscard]] virtual std::chrono::milliseconds leaderless_for() const { return {}; }

  /// The record size limit of a stream, even if it does not exist yet. Cheap enough to call for
  /// each append, so that an oversized record can be refused before it is read.
  [[nodiscard]] virtual std::uint64_t max_record_bytes(std::string_view stream) const = 0;

  /// For the Cairn-Next-Offset header; nullopt if this node does not know the stream. Cheap.
  [[nodiscard]] virtual std::optional<record_offset> next_offset(std::string_view stream) const = 0;

  /// The topic whose partition 0 has this name or id; nullopt if this node does not know it. Cheap.
  /// The id may also be the number of its kept_topic_id.
  [[nodiscard]] virtual std::optional<topic_info> topic_of(std::string_view stream) const = 0;
  [[nodiscard]] virtual std::optional<topic_info> topic_of(std::uint64_t stream_id) const = 0;
  [[nodiscard]] virtual broker_list brokers() const = 0;
};

}  // namespace cairn::net
