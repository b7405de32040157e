#pragma once
// Checks of messages that do not depend on their wording.

#include <cctype>
#include <doctest/doctest.h>
#include <initializer_list>
#include <string>
#include <string_view>

namespace cairn::testing {

/// True if `text` contains all `parts` as whole words, in any order: "n1" is not found in "n12".
/// Prints the text if a part is missing.
[[nodiscard]] inline bool mentions(std::string_view text,
                                   std::initializer_list<std::string_view> parts) {
  const auto inside_word = [text](std::size_t at) {
    return at > 0 && at < text.size() &&
           std::isalnum(static_cast<unsigned char>(text[at - 1])) != 0 &&
           std::isalnum(static_cast<unsigned char>(text[at])) != 0;
  };
  for (const std::string_view part : parts) {
    auto at = text.find(part);
    while (at != std::string_view::npos && (inside_word(at) || inside_word(at + part.size())))
      at = text.find(part, at + 1);
    if (at != std::string_view::npos) continue;
    MESSAGE(std::string(part), " is missing in: ", std::string(text));
    return false;
  }
  return true;
}

/// The value of a field of a node_event; "(none)" if there is no such field.
template <class Event>
[[nodiscard]] std::string event_field(const Event& event, std::string_view name) {
  for (const auto& [key, value] : event.fields)
    if (key == name) return value;
  return "(none)";
}

}  // namespace cairn::testing
