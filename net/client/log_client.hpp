#pragma once
// Blocking calls to a Cairn cluster. Given one address, the client learns the members, sends writes
// to the leader and reads to the followers, and continues elsewhere when a node fails.

#include "net/client/client_failure.hpp"
#include "net/client/client_options.hpp"
#include "net/client/client_record.hpp"

#include <map>
#include <memory>
#include <string_view>

namespace cairn::net {

class cluster_link;

struct receipt {
  std::uint64_t offset = 0;  ///< of the first record
  std::uint64_t count = 0;
  bool replayed = false;        ///< the caller's identity had been stored already
  std::uint64_t stream_id = 0;  ///< 0: the stream does not exist, or an older node does not say
};

/// What must hold for a trim or a deletion. Otherwise it fails with expected_offset_missed.
struct stream_condition {
  std::optional<std::uint64_t> expected_offset{};  ///< the stream's next offset
  std::optional<std::uint64_t> expected_stream_id{};
};

/// Identifies an append of a producer to one stream.
struct producer_place {
  std::string_view id;  ///< 1 to 255 printable ASCII characters
  std::uint64_t epoch = 0;
  std::uint64_t seq = 0;
};

struct append_call {
  std::string_view stream = "default";
  std::string_view content_type = "application/json";
  std::string_view body{};
  std::optional<std::uint64_t> expected_offset{};
  // At most one of these. They are needed only to repeat a whole call, as after a crash.
  std::string_view idempotency_key{};  ///< 1 to 255 printable ASCII characters
  std::optional<producer_place> producer{};
  std::optional<std::uint64_t> expected_stream_id{};  ///< 0: the stream must not exist
  /// `body` is that of POST /v1/append, with its conditions, and `stream` is its first part. The
  /// receipt is that part's, but counts the records of all.
  bool has_parts = false;
  /// A missed condition leaves the key unused, so decide again and keep the key. If an earlier call
  /// has stored another body, key_reused says where: see server_problem::stored_offset.
  bool retry_conflicts = false;
};

/// One stream's part of an atomic append. Without records it only checks its conditions.
struct append_part {
  std::string stream;
  std::vector<client_record> records{};
  std::optional<std::uint64_t> expected_offset{};
  std::optional<std::uint64_t> expected_stream_id{};
};

/// Where to start: at most one of `offset`, `time`, `latest` and `last`; default: the earliest
/// record.
struct read_from {
  std::optional<std::uint64_t> offset{};
  std::optional<std::string> time{};  ///< RFC 3339 or epoch milliseconds
  bool latest = false;
  /// From an earlier call. stream_deleted: the name means another stream now. 0: any stream.
  std::uint64_t stream_id = 0;
  /// Only for read_log(): this many selected records before the end. With `where`, matches count.
  std::optional<std::uint64_t> last{};
};

struct read_call {
  std::string_view stream = "default";
  read_from from{};
  std::uint64_t limit = 10'000;  ///< at most 10,000
  std::uint64_t max_bytes = std::uint64_t{4} << 20U;
  std::chrono::milliseconds wait{0};  ///< for a first record; at most a minute
  bool linearizable = false;          ///< include all records acknowledged before the call
  /// Only records that meet these conditions, such as "value.country=DE". The limits and the wait
  /// then count matches. invalid_argument: one is malformed, or the node is too old.
  std::vector<std::string> where{};
  /// read() may return no record before the end, so that the caller sees how far a search has come.
  bool reports_progress = false;
};

struct read_summary {
  std::uint64_t count = 0;                  ///< records passed to the handler
  std::optional<std::uint64_t> end_offset;  ///< of the stream, if the node reported it
  read_from next{};                         ///< where the next page starts, with the stream's id
  /// Not empty: no record that this call examined had a field of `where`. It says why.
  std::string warning{};
  bool fields_found = false;  ///< they had all fields, so the warning of another page is void
};

struct log_summary {
  std::uint64_t count = 0;          ///< records and events passed to the handler
  std::uint64_t next_position = 0;  ///< where to continue; may advance although `count` is 0
  std::optional<std::uint64_t> end_position;  ///< not known if the handler stopped the read
  /// Not 0: the start was behind the cluster's retention, which has removed records before this.
  std::uint64_t expired_before = 0;
  /// As in read_summary. One that starts with "last=" says that there may be more matches.
  std::string warning{};
  bool fields_found = false;
};

/// Return false to stop. The record is valid during the call. Must not use the same client.
using record_handler = std::function<bool(const stored_record&)>;

/// By their names in the HTTP API, such as "retention_ms". nullopt clears a setting.
/// "compact" is 0 or 1.
using setting_values = std::map<std::string, std::optional<std::uint64_t>>;

struct stream_summary {
  std::string name;
  std::uint64_t lowest_offset = 0;
  std::uint64_t next_offset = 0;
  std::uint64_t bytes = 0;
  std::string created;                 ///< RFC 3339; may be empty
  std::string last_append;             ///< RFC 3339; may be empty
  setting_values settings;             ///< lists omit them
  std::string json;                    ///< the complete response
  std::uint64_t stream_id = 0;         ///< for read_from
  std::uint64_t stable_offset = 0;     ///< reads end here while a Kafka transaction is open
  std::uint64_t compacted_offset = 0;  ///< below it, no key has two records
  std::uint64_t purged_offset = 0;     ///< below it, tombstones may be gone
};

struct list_call {
  std::string prefix{};
  std::string after{};
  std::string delimiter{};               ///< "/" groups names at their next slash
  std::optional<std::uint64_t> limit{};  ///< default 100, at most 10,000
};

struct listed_streams {
  std::vector<stream_summary> streams;
  std::vector<std::string> groups;
  std::string next;  ///< `after` for the next page; empty on the last
};

/// The place of a reader of the whole log. Pass `prefix` and `position` to read_log().
struct log_cursor_summary {
  std::string name;
  std::uint64_t position = 0;
  std::string prefix;
  std::uint64_t lag_ms = 0;          ///< the age of the next record with the prefix
  std::string json;                  ///< the complete response
  std::uint64_t expired_before = 0;  ///< as in log_summary
};

struct log_cursor_change {
  std::uint64_t position = 0;
  std::optional<std::string> prefix{};      ///< not set: it keeps its prefix; a new one gets ""
  std::optional<std::uint64_t> expected{};  ///< the position that it must hold now
};

/// Not thread-safe: use one for each thread. Views in arguments are used only during the call.
///
/// Errors of all calls: unavailable (no complete response in time, or interrupted), corruption
/// (invalid response), otherwise the code and text of the node's refusal. failure() then has the
/// details, above all whether a write may have happened.
class log_client {
public:
  /// Does not connect yet. invalid_argument: a malformed address, or unusable credentials.
  static result<std::unique_ptr<log_client>> open(client_options options);
  ~log_client();

  /// Stores the body exactly once, even if it must be sent again. A call without an identity gets a
  /// sequence number of producer_id(). Creates the stream if the node allows that.
  result<receipt> append(const append_call& call);

  /// Stores all parts or none, and returns a receipt for each. Without a key it uses a random one,
  /// so that retries are safe. expected_offset_missed: failure().refused->stream names the stream.
  result<std::vector<receipt>> append_many(const std::vector<append_part>& parts,
                                           std::string_view idempotency_key = {},
                                           bool retry_conflicts = false);
  /// The same for a complete body of POST /v1/append.
  result<std::vector<receipt>> append_many_json(std::string_view body,
                                                std::string_view idempotency_key = {},
                                                bool retry_conflicts = false);

  /// Reads one page; continue at its `next`. A follower may be a moment behind, unless the call is
  /// linearizable.
  result<read_summary> read(const read_call& call, const record_handler& handler);

  /// Reads one page of all streams that start with `prefix`, in commit order, with their deletions
  /// and trims. `call.from.offset` is a position; `call.stream` is not used. The prefix `T~` is the
  /// topic T with all its partitions.
  result<log_summary> read_log(std::string_view prefix, const read_call& call,
                               const record_handler& handler);

  /// Passes on the last record of each stream with `prefix`, in name order, page after page.
  /// Returns the position from which read_log() continues without a gap.
  result<std::uint64_t> read_last(std::string_view prefix, const record_handler& handler,
                                  bool linearizable = true);

  /// Passes on each record once and in order, across failures of nodes, until `handler` returns
  /// false. Fails if the stream is deleted, even if it is created again. `where`: see read_call.
  /// client_options::on_warning is told once if no record had one of its fields.
  status follow(std::string_view stream, read_from from, const record_handler& handler,
                const std::vector<std::string>& where = {});

  result<stream_summary> describe(std::string_view stream);
  /// One page, in name order.
  result<listed_streams> list(const list_call& call);
  /// False: it already exists with the same settings. already_exists: with different settings.
  result<bool> create(std::string_view stream, const setting_values& settings = {});
  /// Changes the named settings and keeps the others.
  status configure(std::string_view stream, const setting_values& settings);
  /// For streams that are created later and whose names start with `prefix`.
  status set_defaults(std::string_view prefix, const setting_values& settings);
  /// These two are not retried after an unknown outcome, because that could affect a new stream of
  /// the same name.
  status trim(std::string_view stream, std::uint64_t before_offset,
              const stream_condition& only_if = {});
  status remove(std::string_view stream, const stream_condition& only_if = {});

  /// The offsets of all cursors of a stream, by name. not_found: no such stream.
  result<std::map<std::string, std::uint64_t>> cursors(std::string_view stream);
  /// The offset that a cursor holds. not_found: no such cursor or stream.
  result<std::uint64_t> cursor(std::string_view stream, std::string_view name);
  /// The same with the stream's id, to read from there.
  result<read_from> cursor_place(std::string_view stream, std::string_view name);
  /// expected_offset_missed: the cursor does not hold `expected`.
  status set_cursor(std::string_view stream, std::string_view name, std::uint64_t offset,
                    std::optional<std::uint64_t> expected = {});
  status remove_cursor(std::string_view stream, std::string_view name);

  /// All cursors on the whole log that the caller may read, in name order.
  result<std::vector<log_cursor_summary>> log_cursors();
  /// not_found: no such cursor.
  result<log_cursor_summary> log_cursor(std::string_view name);
  /// Creates or moves the cursor. expected_offset_missed: it does not hold `expected`.
  status set_log_cursor(std::string_view name, const log_cursor_change& change);
  status remove_log_cursor(std::string_view name);

  /// The body of GET /v1/log. It lacks the segments, unless the node is too old to leave them out.
  result<std::string> log_totals();
  /// Any other request of the HTTP API, to the first node that answers; `target` must be escaped.
  /// They return the body of the response. A change has an optional JSON body, and is not repeated
  /// after an unknown outcome.
  result<std::string> get(std::string target);
  result<std::string> change(std::string_view method, std::string target, std::string_view body);

  /// Learns the members now, not when a call needs them. Returns the number of known addresses.
  result<std::size_t> learn_servers();

  /// The details of the latest call that failed.
  [[nodiscard]] const client_failure& failure() const;
  /// host:port of the node that got the latest request.
  [[nodiscard]] const std::string& latest_server() const;
  /// The only cluster that this client talks to; empty until it is known.
  [[nodiscard]] const std::string& cluster_id() const;
  /// Random. The first append has epoch 0 and number 0.
  [[nodiscard]] const std::string& producer_id() const { return producer_id_; }

private:
  friend class append_pipeline;
  friend class subscription;

  explicit log_client(std::unique_ptr<cluster_link> link);
  // The flags are those of cluster_call.
  result<receipt> append(const append_call& call, bool is_sent, bool was_in_doubt);

  std::unique_ptr<cluster_link> link_;
  const std::string producer_id_;
  std::map<std::string, producer_place, std::less<>> next_places_;  // by stream
  std::uint64_t next_epoch_ = 0;
  std::pair<std::uint64_t, std::uint64_t> warned_;  // `expired_before`, and where that read went on
};

}  // namespace cairn::net
