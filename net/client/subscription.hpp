#pragma once
// Subscriptions: workers share the records of many streams, in order for each stream.
// docs/reference/subscriptions.md has the guarantees, defaults and limits.

#include "net/client/log_client.hpp"

#include <map>

namespace cairn::net {

struct webhook_settings {
  std::optional<std::string> url{};  ///< empty: remove the webhook
  std::optional<std::uint64_t> concurrency{};
  std::optional<std::uint64_t> timeout_ms{};
  /// Only in calls. They replace all earlier ones, and a change of `url` needs them again.
  std::optional<std::map<std::string, std::string>> headers{};
  std::vector<std::string> header_names{};  ///< only in answers
};

/// In a call, a field that is not set gets its default, or keeps its value.
struct subscription_settings {
  // These four never change. Set either `stream` or `prefix`.
  std::optional<std::string> stream{};
  std::optional<std::string> prefix{};
  std::optional<bool> from_latest{};  ///< true: only records that are appended from now on
  std::optional<bool> ordered{};      ///< false: many leases on one stream at a time

  std::optional<std::uint64_t> lease_ms{};
  std::optional<std::uint64_t> max_attempts{};
  std::optional<std::uint64_t> retry_ms{};
  std::optional<std::uint64_t> retry_max_ms{};
  std::optional<std::string> dead_letter{};  ///< a stream; empty: park the record instead
  std::optional<bool> paused{};
  webhook_settings webhook{};

  // These never change either. The first two take the place of `from_latest`.
  std::optional<std::uint64_t> from_position{};
  std::optional<std::string> from_time{};   ///< RFC 3339
  std::optional<std::string> due_header{};  ///< a record waits until the RFC 3339 time in it
  std::optional<bool> span_gaps{};  ///< the offsets in a lease may jump over removed records
};

/// Set exactly one.
struct seek_call {
  std::optional<bool> from_latest{};  ///< false: from the earliest record
  std::optional<std::uint64_t> from_position{};
  std::optional<std::string> from_time{};  ///< RFC 3339
};

struct redrive_summary {
  std::uint64_t redriven = 0;                    ///< records
  std::uint64_t missing = 0;                     ///< records that no longer exist
  std::uint64_t next_offset = 0;                 ///< of the next dead letter to read
  std::uint64_t end_offset = 0;                  ///< of the dead-letter stream
  std::vector<std::uint64_t> missing_offsets{};  ///< of the letters whose records are missing
};

struct subscription_summary {
  std::string name;
  std::uint64_t id = 0;  ///< differs from that of an earlier subscription with this name
  subscription_settings settings;
  std::uint64_t position = 0;                ///< no record from here on has been delivered
  std::uint64_t lag_ms = 0;                  ///< the age of the oldest unfinished record
  std::optional<std::uint64_t> lag_records;  ///< not set until they are counted
  std::string oldest_stream;                 ///< of that record; may be empty
  std::uint64_t oldest_offset = 0;
  // Pending rows in each state:
  std::uint64_t leased = 0;
  std::uint64_t delayed = 0;
  std::uint64_t parked = 0;
  // Records since its creation:
  std::uint64_t done = 0;
  std::uint64_t dead = 0;
  std::uint64_t skipped = 0;
  std::uint64_t expired = 0;
  bool blocked = false;  ///< it has reached the limit of rows, and takes no further streams
  std::string last_error;
  bool created = false;   ///< only from create(): it did not exist before the last attempt
  std::string secret;     ///< only from create() and configure(): that of its webhook
  std::string json;       ///< the complete response
  std::string warning{};  ///< it selects no stream yet, or only partition 0 of a topic
};

struct pull_call {
  std::uint64_t leases = 1;           ///< at most 1,000
  std::uint64_t records = 1;          ///< in each lease
  std::chrono::milliseconds wait{0};  ///< for a first lease; at most a minute
  std::string worker{};               ///< shown with its leases
};

/// Records of one stream, in order. They belong to one worker until it acks or the lease ends.
struct lease {
  std::string id;
  std::string stream;
  std::uint64_t stream_id = 0;
  std::uint64_t attempt = 0;           ///< 1 for the first delivery
  std::string expires;                 ///< RFC 3339, by the cluster's clock
  std::vector<stored_record> records;  ///< at least one
};

enum class ack_action : std::uint8_t {
  done,
  retry,   ///< deliver it again after a delay
  dead,    ///< give up now
  extend,  ///< keep the lease for longer
  delay,   ///< like `retry`, but it uses no attempt
};

struct lease_ack {
  std::string lease;  ///< its id
  ack_action action = ack_action::done;
  /// The records before it are done. `done` gives the others back without using an attempt.
  std::optional<std::uint64_t> next_offset{};
  std::optional<std::uint64_t> delay_ms{};  ///< with `retry`; required with `delay`
  std::optional<std::uint64_t> lease_ms{};  ///< only with `extend`
  std::string error{};  ///< cut to 512 bytes; bytes that are not UTF-8 become '?'
};

struct ack_summary {
  std::vector<std::string> lost;  ///< the ids of leases that had ended
  /// The request was sent again after an unknown outcome, so it may have ended them itself.
  bool repeated = false;
};

/// Unfinished records of one stream, which no worker can pull now.
struct pending_row {
  std::string stream;
  std::uint64_t offset = 0;
  std::uint64_t end_offset = 0;  ///< after the last one
  std::string state;             ///< "leased", "delayed" or "parked"
  std::uint64_t attempt = 0;     ///< deliveries of the record at `offset`
  std::string worker;
  std::string due;  ///< RFC 3339: when the lease or the delay ends; may be empty
  std::string last_error;
  std::string json;  ///< the row as the node sent it
};

struct resume_call {
  std::optional<std::string> stream{};  ///< not set: the 1,000 rows that were parked first
  bool skip = false;                    ///< drop the parked records instead of trying them again
};

/// A name and the client to call with. Making one sends nothing. The client must outlive it, and is
/// not thread-safe.
///
/// Errors are those of log_client, whose failure() has the details, and subscription_not_found.
/// Changes and acks are committed when their call succeeds. Reads see all earlier changes.
class subscription {
public:
  subscription(log_client& client, std::string_view name);

  /// All that the caller may read, in name order.
  static result<std::vector<subscription_summary>> list(log_client& client);

  /// Succeeds too if it exists with the same settings. already_exists: with different settings.
  result<subscription_summary> create(const subscription_settings& settings);
  /// Changes the settings that are set, and keeps the others.
  result<subscription_summary> configure(const subscription_settings& settings);
  result<subscription_summary> describe();
  /// Not retried after an unknown outcome, because that could remove a new one of the same name.
  status remove();

  /// No leases: the wait has ended. If the response is lost or the call is interrupted, its leases
  /// time out, which uses an attempt. subscription_pushes: it has a webhook.
  result<std::vector<lease>> pull(const pull_call& call = {});

  /// Each ack stands alone. A lease that has ended is not an error.
  result<ack_summary> ack(const std::vector<lease_ack>& acks);
  /// Commits all acks and all parts, or nothing, exactly once even if it must be sent again.
  /// Returns a receipt for each part. A key is needed only to repeat the whole call, as after a
  /// crash. lease_lost: drop the results. expected_offset_missed: the leases are as they were.
  result<std::vector<receipt>> ack_and_append(const std::vector<lease_ack>& acks,
                                              const std::vector<append_part>& parts,
                                              std::string_view idempotency_key = {},
                                              bool retry_conflicts = false);

  /// Passes on the rows until `handler` returns false. `state` is "leased", "delayed", "parked", or
  /// empty for all. The rows come in pages, so they are not a snapshot.
  status pending(std::string_view state, const std::function<bool(const pending_row&)>& handler);
  /// Returns the number of rows that are no longer parked. Not retried after an unknown outcome,
  /// because that could skip further records.
  result<std::uint64_t> resume(const resume_call& call = {});
  /// Ends all leases, and delivers every record from there on. Earlier unfinished ones stay, or
  /// count as `skipped`. Not retried after an unknown outcome, because that could repeat or skip
  /// further records.
  result<subscription_summary> seek(const seek_call& to);
  /// Delivers the original records of the next dead letters again, up to 1,000. Not retried either.
  result<redrive_summary> redrive(std::uint64_t limit = 1000);

private:
  cluster_link* link_;
  std::string path_;
};

}  // namespace cairn::net
