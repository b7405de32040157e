#pragma once
// HTTP status codes with reason phrases and status lines.

#include <cstddef>
#include <string_view>

namespace cairn::net {

/// "Not Found" for 404; "Unknown" for codes that the gateway never sends.
[[nodiscard]] std::string_view reason_of(int status);

/// "HTTP/1.1 404 Not Found\r\n".
[[nodiscard]] std::string_view status_line_of(int status);

/// A dense index for counters, below `k_status_count`.
[[nodiscard]] std::size_t status_slot_of(int status);
/// The reverse of status_slot_of().
[[nodiscard]] int status_in_slot(std::size_t slot);

inline constexpr std::size_t k_status_count = 28;

}  // namespace cairn::net
