#include "apps/cairn/append/text_encoding.hpp"

#include <bit>
#include <cstdint>

namespace cairn::cli {

std::optional<text_encoding> text_encoding::named(std::string name) {
  // To iconv, no name means the locale's encoding, and "//IGNORE" means to drop bytes.
  if (name.empty() || name.contains('/')) return std::nullopt;
  iconv_t converter = ::iconv_open("UTF-8", name.c_str());
  if (std::bit_cast<std::intptr_t>(converter) == -1) return std::nullopt;
  text_encoding found(std::move(name), converter);
  constexpr std::string_view k_syntax = "\r\n\t ,;|\"";
  if (found.to_utf8(k_syntax) != k_syntax) return std::nullopt;
  return found;
}

std::optional<std::string> text_encoding::to_utf8(std::string_view bytes) const {
  constexpr auto k_failed = static_cast<std::size_t>(-1);
  constexpr std::size_t k_growth_max = 4;
  std::string input(bytes);  // iconv takes no pointer to const
  std::string output(k_growth_max * input.size(), '\0');
  char* from = input.data();
  char* to = output.data();
  std::size_t left = input.size();
  std::size_t room = output.size();
  ::iconv(converter_.get(), nullptr, nullptr, nullptr, nullptr);
  while (::iconv(converter_.get(), &from, &left, &to, &room) == k_failed) {
    // Windows takes the five bytes that this encoding lacks for their own code points.
    if (!name_.ends_with("1252")) return std::nullopt;
    *to++ = '\xc2';
    *to++ = *from++;
    room -= 2;
    --left;
  }
  // Some converters hold back the last letter, in case an accent follows.
  if (::iconv(converter_.get(), nullptr, nullptr, &to, &room) == k_failed) return std::nullopt;
  output.resize(output.size() - room);
  return output;
}

}  // namespace cairn::cli
