#include "apps/session/visible_text.hpp"

#include "storage/base/utf8.hpp"

#include <algorithm>
#include <cstdint>
#include <fmt/format.h>
#include <iterator>
#include <unistd.h>

namespace cairn::cli {

std::string visible_text(std::string_view text) {
  std::string shown;
  shown.reserve(text.size());
  while (!text.empty()) {
    const std::string_view character = text.substr(0, utf8_sequence_bytes(text));
    if (character.empty()) {
      fmt::format_to(std::back_inserter(shown), "\\x{:02x}", static_cast<unsigned char>(text[0]));
    } else if (character != "\n" && character != "\t" && controls_terminal(character)) {
      fmt::format_to(std::back_inserter(shown), "\\u{:04x}", code_point_of(character));
    } else {
      shown += character;
    }
    text.remove_prefix(std::max<std::size_t>(character.size(), 1));
  }
  return shown;
}

void print_visibly(std::FILE* file, std::string_view text) {
  if (::isatty(::fileno(file)) == 1) return fmt::print(file, "{}", visible_text(text));
  fmt::print(file, "{}", text);
}

}  // namespace cairn::cli
