#pragma once
// The requests of a log's clients and the responses: the input of the history checker.
//
// Every record has a unique value. All times come from one clock. A call begins after `invoked` and
// ends before `responded`.

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

namespace cairn::sim {

/// The end time of a call without a response.
inline constexpr std::uint64_t k_never = std::numeric_limits<std::uint64_t>::max();

/// The outcome of an append, as the client knows it.
enum class append_fate : std::uint8_t {
  ok,       ///< acknowledged at `base`
  failed,   ///< not stored, now or later
  unknown,  ///< stored at any time after `invoked`, or never
};

/// An atomic append of one or more records.
struct append_call {
  std::uint64_t invoked = 0;
  std::uint64_t responded = k_never;  ///< used only if the fate is ok
  append_fate fate = append_fate::unknown;
  std::vector<std::uint64_t> values;
  std::uint64_t base = 0;  ///< offset of the first record, if the fate is ok
};

struct seen_record {
  std::uint64_t offset = 0;
  std::uint64_t value = 0;
  bool operator==(const seen_record&) const = default;
};

/// A successful read. Failed reads are not recorded.
struct read_call {
  std::uint64_t invoked = 0;
  std::uint64_t responded = 0;
  std::uint64_t from = 0;
  std::vector<seen_record> records;  ///< must have the offsets from, from + 1, ...
  /// The length of the log in the response. The log had this length at some moment before
  /// `responded`. For a linearizable read, that moment is also after `invoked`.
  std::optional<std::uint64_t> end;
  bool linearizable = false;
  /// A complete read of one node at the very end, with no other calls in flight.
  bool final = false;
  std::string where;  ///< the node, for messages
};

struct history {
  std::vector<append_call> appends;
  std::vector<read_call> reads;
};

}  // namespace cairn::sim
