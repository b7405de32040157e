#pragma once
// The one error type below the protocols. Each protocol turns it into its own status and format.

#include "storage/base/errc.hpp"
#include "storage/base/read.hpp"
#include "storage/base/stream.hpp"
#include "storage/base/usage.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::net {

/// What a client is told about a request that has failed.
enum class write_outcome : std::uint8_t {
  not_a_write,
  rejected,  ///< not stored
  unknown,   ///< may have been stored
};

/// What is wrong with a bearer token.
enum class token_fault : std::uint8_t { none, invalid, too_long };

/// The permission that a subject lacks.
struct denial {
  std::string subject;
  std::string_view action;              ///< a literal
  std::optional<std::string> prefix{};  ///< it is needed for all streams that begin with this
};

/// Why a request failed: a code, a sentence that names the input, and the facts of the case.
struct failure {
  errc code = errc::internal;
  std::string detail{};
  std::optional<log_range> bounds{};            ///< with offset_removed: of what follows the gap
  std::string leader{};                         ///< node id; empty if unknown or irrelevant
  std::uint32_t retry_after_ms = 0;             ///< 0: no hint
  std::optional<std::uint64_t> expected_seq{};  ///< the producer's expected sequence number
  std::optional<record_offset> next_offset{};   ///< the actual one, if expected_offset_missed
  std::optional<std::size_t> part{};            ///< which of several appends failed
  log_index entry{};                            ///< of a write that was refused when it was applied
  durable_outcome durable{};
  std::string stream{};                     ///< empty: it is not about one stream
  std::optional<record_offset> offset{};    ///< where a read began, or where a cursor is
  std::optional<record_offset> position{};  ///< where a cursor on the log is
  std::optional<denial> denied{};           ///< with errc::forbidden
  token_fault token = token_fault::none;
  std::uint64_t stream_id = 0;        ///< the actual one, if expected_offset_missed; 0: none
  std::optional<quota_info> quota{};  ///< with quota_exceeded
  /// What became of the first request with its key: "stored", at `offset` and `position`, or
  /// "refused". Empty: the failure is not caused by a used key.
  std::string_view key_used{};
  resume_point resume{};  ///< with rolled_back

  /// True if a write that fails like this, or an earlier attempt, may be stored. Otherwise nothing
  /// was stored and nothing will be.
  [[nodiscard]] bool may_be_stored() const {
    // Old sequence numbers and epochs are forgotten. So is a producer whose next number is 0.
    return code == errc::outcome_unknown || code == errc::sequence_too_old ||
           code == errc::producer_fenced ||
           (code == errc::sequence_gap && expected_seq == std::uint64_t{0});
  }

  /// When the same request may succeed. 0: waiting does not help.
  [[nodiscard]] std::uint64_t retry_ms() const {
    const bool passes = code == errc::overloaded || code == errc::unavailable ||
                        code == errc::disk_full || code == errc::would_block ||
                        code == errc::locked;
    if (!passes) return 0;
    return retry_after_ms == 0 ? 1000 : retry_after_ms;
  }

  /// Calls `tell(name, value)` for each fact that clients see. A value is a text or a number.
  template <class Tell>
  void for_each_fact(Tell tell) const {
    if (denied) tell("subject", denied->subject);
    if (denied) tell("action", denied->action);
    if (denied && denied->prefix) tell("prefix", *denied->prefix);
    if (quota) tell("prefix", quota->prefix);
    if (quota) tell("bytes", quota->bytes.value_or(0));
    if (quota) tell("bytes_max", quota->bytes_max);
    if (!stream.empty()) tell("stream", stream);
    if (stream_id != 0) tell("stream_id", stream_id);
    if (resume.offset) tell("stream_id", resume.stream_id);
    if (resume.offset) tell("resume_offset", resume.offset->value());
    if (resume.position) tell("resume_position", resume.position->value());
    if (bounds)
      tell(code == errc::offset_removed ? "resume_offset" : "lowest_offset",
           bounds->lowest.value());
    if (bounds) tell("next_offset", bounds->next.value());
    if (next_offset) tell("next_offset", next_offset->value());
    if (!leader.empty()) tell("leader", leader);
    if (expected_seq) tell("expected_seq", *expected_seq);
    if (retry_ms() != 0) tell("retry_after_ms", retry_ms());
    if (!key_used.empty()) tell("key_used", key_used);
    if (offset) tell("offset", offset->value());
    if (position) tell("position", position->value());
  }
};

[[nodiscard]] inline failure bad_argument(std::string detail) {
  return {errc::invalid_argument, std::move(detail)};
}

}  // namespace cairn::net
