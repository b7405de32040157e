#pragma once
// Appends lines, each batch with an identity, so that the cluster recognises retries and other
// writers do not interfere.
//
// By default the client's own producer numbers the batches. With a producer id from the user, a
// repeated command continues where the first one stopped; the batches must then depend only on the
// input and the options (line_source_options::full_batches). With an idempotency key the whole
// input is one append.
//
// The batches of a regular file are pipelined. Those of a pipe are not: while the session waits for
// input, it could not retry them.

#include "apps/cairn/append/line_source.hpp"
#include "apps/cairn/append/topic_batch.hpp"
#include "apps/session/context.hpp"
#include "net/client/append_pipeline.hpp"

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>

namespace cairn::cli {

/// Limits of a node for one append.
inline constexpr std::uint64_t k_append_lines_max = 100'000;
inline constexpr std::uint64_t k_append_bytes_max = 16'000'000;

struct append_outcome;

struct append_settings {
  std::string stream = "default";
  std::string idempotency_key;  ///< this, `producer`, or neither
  std::string producer;
  std::uint64_t epoch = 0;     ///< the producer's epoch
  bool creates_stream = true;  ///< false: fail if it does not exist, even if a node would create it
  /// Usually empty. Removes the lines that are stored already from each batch, and counts them. It
  /// gets an empty batch first. An error ends the session.
  std::function<status(net::log_client&, line_batch&, append_outcome&)> skip_stored{};

  /// With several partitions, `stream` is the first.
  topic_layout topic{};
  bool follows_topic = false;  ///< look for new partitions every few seconds, and use them

  [[nodiscard]] bool has_identity() const { return !idempotency_key.empty() || !producer.empty(); }
};

/// Why `name` is invalid as a key or producer id; empty: it is valid.
[[nodiscard]] std::string check_identity(const std::string& name);

/// The result of a session, complete or failed.
struct append_outcome {
  std::uint64_t stored_count = 0;  ///< records stored by this session
  std::uint64_t stored_bytes = 0;  ///< input bytes of these records
  std::uint64_t found_count = 0;   ///< records that an earlier run stored
  std::uint64_t found_bytes = 0;   ///< input bytes of these records
  std::uint64_t next_line = 1;     ///< first line not known to be stored
  bool has_partitions = false;     ///< records went to several streams, so offsets mean nothing
  std::optional<std::uint64_t> first_offset;
  std::optional<std::uint64_t> next_offset;  ///< after the last stored record
  std::uint64_t unknown_count = 0;           ///< records from next_line on that may be stored
  std::uint64_t line_after_unknown = 0;
  /// Set if the record at next_line can never be stored.
  std::optional<std::uint64_t> line_after_invalid;
  bool input_is_damaged = false;    ///< nothing from next_line on can be read
  bool lines_may_be_wrong = false;  ///< they came from compressed data that is not known to be good
  bool was_split = false;           ///< a batch was sent in parts, so another run's batches differ
  std::optional<error> failure;     ///< nullopt: everything is stored
  int code = exit_ok;
};

class append_session {
public:
  using observer = std::function<void(const append_outcome&, std::string waits_for)>;

  append_session(net::log_client& client, line_source& source, append_settings settings);

  /// Appends until the input ends or a failure. Calls `progressed` before each wait.
  [[nodiscard]] append_outcome run(const observer& progressed);

private:
  struct numbered_batch {
    line_batch lines;
    std::uint64_t seq = 0;
    std::string with_bytes{};  // the body, if it is not NDJSON
  };

  [[nodiscard]] bool send(line_batch lines, const observer& progressed);
  [[nodiscard]] bool settle(std::size_t kept_count, const observer& progressed);
  [[nodiscard]] net::append_call call_for(numbered_batch& batch) const;
  [[nodiscard]] bool follow_topic(const observer& progressed);
  [[nodiscard]] bool check_end();
  [[nodiscard]] bool skip_stored(line_batch& batch);
  [[nodiscard]] bool store(numbered_batch& batch);
  [[nodiscard]] bool take_result(numbered_batch& batch, const result<net::receipt>& stored);
  [[nodiscard]] bool check_stream();
  void fail_input(const error& why);
  [[nodiscard]] bool on_refused(const line_batch& batch, const error& why);
  void on_refused_record(const line_batch& batch, const error& why);
  void count(const line_batch& batch, const net::receipt& receipt);
  void count_found(const line_batch& batch);
  bool fail(const error& why, int code);
  bool fail_call(const error& why);

  net::log_client& client_;
  line_source& source_;
  append_settings settings_;
  append_outcome outcome_;
  net::append_pipeline pipeline_;
  std::deque<numbered_batch> in_flight_;  // the appends of pipeline_
  bool has_new_receipt_ = false;          // this session has stored the latest settled batch
  std::chrono::steady_clock::time_point looked_at_topic_ = std::chrono::steady_clock::now();
  std::uint64_t seq_ = 0;
  std::uint64_t known_below_ = 0;  // appends below this number were stored by an earlier run
};

}  // namespace cairn::cli
