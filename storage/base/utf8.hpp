#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace cairn {

/// Length in bytes of the UTF-8 sequence at the start of `text`; 0: invalid. @pre not empty
[[nodiscard]] inline std::size_t utf8_sequence_bytes(std::string_view text) {
  const auto byte = [&](std::size_t at) { return static_cast<unsigned char>(text[at]); };
  const unsigned char first = byte(0);
  std::size_t size = 0;
  if (first < 0x80) return 1;
  if (first >= 0xc2 && first < 0xe0) size = 2;
  if (first >= 0xe0 && first < 0xf0) size = 3;
  if (first >= 0xf0 && first < 0xf5) size = 4;
  if (size == 0 || text.size() < size) return 0;
  for (std::size_t i = 1; i < size; ++i) {
    if ((byte(i) & 0xc0) != 0x80) return 0;
  }
  // Rejects overlong forms, surrogates, and values above U+10FFFF.
  if (first == 0xe0 && byte(1) < 0xa0) return 0;
  if (first == 0xed && byte(1) >= 0xa0) return 0;
  if (first == 0xf0 && byte(1) < 0x90) return 0;
  if (first == 0xf4 && byte(1) >= 0x90) return 0;
  return size;
}

/// @pre one valid character
[[nodiscard]] inline std::uint32_t code_point_of(std::string_view character) {
  std::uint32_t point = static_cast<unsigned char>(character.front());
  if (character.size() > 1) point &= 0x7fU >> character.size();
  for (const char c : character.substr(1))
    point = point << 6U | (static_cast<unsigned char>(c) & 0x3fU);
  return point;
}

/// Surrogates and numbers beyond Unicode become invalid UTF-8.
inline void append_code_point(std::string& out, std::uint32_t point) {
  if (point < 0x80 || point > 0x10ffff) {
    out += point < 0x80 ? static_cast<char>(point) : '\xff';
    return;
  }
  constexpr std::array<std::uint32_t, 4> k_leads{0, 0xc0, 0xe0, 0xf0};
  std::uint32_t following = point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
  out += static_cast<char>(k_leads.at(following) | point >> (6 * following));
  while (following-- > 0)
    out += static_cast<char>(0x80U | (point >> (6 * following) & 0x3fU));
}

/// True for a UTF-8 character that a terminal obeys instead of showing it: C0, DEL, C1, line and
/// paragraph separators, and those that override the direction of text. @pre one valid character
[[nodiscard]] inline bool controls_terminal(std::string_view character) {
  const std::uint32_t point = code_point_of(character);
  return point < 0x20 || (point >= 0x7f && point < 0xa0) || (point >= 0x2028 && point <= 0x202e) ||
         (point >= 0x2066 && point <= 0x2069);
}

}  // namespace cairn
