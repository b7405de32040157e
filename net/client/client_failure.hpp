#pragma once
// The details of a failed call.

#include <cstdint>
#include <optional>
#include <string>

namespace cairn::net {

/// How far a failed request got.
enum class client_phase : std::uint8_t {
  none,         ///< no failure
  unreachable,  ///< no connection: the request was not sent
  lost,         ///< connection lost or timeout: the request may have had an effect
  garbled,      ///< invalid or too large response
  interrupted,  ///< by the caller: the request may have had an effect
};

/// A problem document (RFC 9457).
struct server_problem {
  unsigned status = 0;
  std::string code;  ///< such as "offset-trimmed"; empty if the response was not a problem document
  std::string title;
  std::string detail;
  bool outcome_unknown = false;  ///< for writes: may have happened
  std::optional<std::uint64_t> next_offset;
  std::optional<std::uint64_t> lowest_offset;
  std::optional<std::uint64_t> expected_seq;  ///< for producers: the next number
  std::uint32_t retry_after_ms = 0;
  std::string stream;  ///< the stream that the problem concerns, if any
  std::string state;   ///< of /readyz: "joining" if the node has never been a member
  /// With "key-reused": where the first call with this key has stored its first record, if it has.
  std::optional<std::uint64_t> stored_offset{};
  /// With "rolled-back": the first lost offset and the stream's new id, or the first lost position.
  std::optional<std::uint64_t> resume_offset{};
  std::optional<std::uint64_t> stream_id{};
  std::optional<std::uint64_t> resume_position{};

  /// A sentence for users with the reason and relevant facts.
  [[nodiscard]] std::string sentence() const;
};

struct client_failure {
  client_phase phase = client_phase::none;  ///< of the last attempt
  std::optional<server_problem> refused{};  ///< the node's response to it, if any
  bool outcome_unknown = false;             ///< for writes: one of the attempts may have happened
};

}  // namespace cairn::net
