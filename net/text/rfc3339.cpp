#include "net/text/rfc3339.hpp"

#include "net/text/scan.hpp"
#include "storage/base/rfc3339.hpp"

#include <limits>

namespace cairn::net {

std::optional<unix_ms> parse_time(std::string_view text) {
  if (const auto plain = parse_exact_u64(text)) {
    constexpr auto most = static_cast<std::uint64_t>(std::numeric_limits<unix_ms>::max());
    return *plain <= most ? std::optional(static_cast<unix_ms>(*plain)) : std::nullopt;
  }
  return parse_rfc3339(text);
}

}  // namespace cairn::net
