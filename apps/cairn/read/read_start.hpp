#pragma once
// The options --from and --from-time: where a read starts.

#include "net/client/log_client.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/result.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::cli {

/// At most one of the three is set; none: the earliest record.
struct start_option {
  net::read_from from{};
  std::optional<std::uint64_t> before_end{};  ///< a number of records
  std::string cursor{};
};

/// A time as the HTTP API takes it, from that form or from a date with an optional time of day and
/// zone, such as "2026-11-22" or "2026/11/22 21:00 +0100". Without a zone it is UTC.
[[nodiscard]] std::optional<std::string> http_time_of(std::string_view text);

inline constexpr std::string_view k_moments_expected =
    "a time such as 2026-11-22 or '2026-11-22 21:00' (UTC), or an age such as 90s, 30m, 1h or 7d";

/// What http_time_of() takes, "now", or an age such as "1h" or "1h30m", by this machine's clock.
[[nodiscard]] std::optional<unix_ms> moment_of(std::string_view text);

enum class time_use : std::uint8_t { read_from, read_until, change };

/// A time without a zone is UTC, but people type what their clock shows. Prints a warning if `text`
/// is in the future. For a change, it returns an error message instead if `text` would be past in
/// this machine's zone. Empty: go on, also if `text` is no date.
std::string check_typed_time(const std::string& text, time_use use);

/// `time` is used unless it is empty. invalid_argument: the message names the option.
[[nodiscard]] result<start_option> parse_start_option(std::string_view from, std::string_view time);

// The functions below fail like log_client's calls.

/// Turns `before_end` and `cursor` into an offset. The cursor does not move.
[[nodiscard]] result<net::read_from> start_in_stream(net::log_client& client,
                                                     const std::string& stream,
                                                     const start_option& start);

/// Like start_in_stream(), but the result always has an offset.
[[nodiscard]] result<net::read_from> offset_in_stream(net::log_client& client,
                                                      const std::string& stream,
                                                      const start_option& start);

/// Turns `before_end` and `cursor` into a position in the whole log.
[[nodiscard]] result<net::read_from> start_in_log(net::log_client& client,
                                                  const start_option& start);

/// Like start_in_log(), but always a position. No record with `prefix` is between it and `start`.
[[nodiscard]] result<std::uint64_t> position_in_log(net::log_client& client,
                                                    std::string_view prefix,
                                                    const start_option& start);

}  // namespace cairn::cli
