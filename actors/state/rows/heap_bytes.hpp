// What a text in a row costs, for the estimates of actors/state/rules/memory_rules.hpp.
#pragma once

#include <cstdint>
#include <string_view>

namespace cairn::actors {

/// The memory that a std::string with this text takes outside itself. A short one needs none. For
/// another, malloc adds a header of 8 bytes, and rounds up to 16.
[[nodiscard]] constexpr std::uint64_t heap_bytes(std::string_view text) {
  return text.size() < 16 ? 0 : (text.size() + 24) / 16 * 16;
}

}  // namespace cairn::actors
