#pragma once
// Shows the characters that would control a terminal, instead of sending them.

#include <cstdio>
#include <string>
#include <string_view>

namespace cairn::cli {

/// `text` with each that controls_terminal() as \u001b, and invalid bytes as \xe9. Tabs and
/// newlines stay. Valid JSON on one line keeps its meaning, unless it has a CR between its tokens.
[[nodiscard]] std::string visible_text(std::string_view text);

/// Prints visible_text() if `file` is a terminal, and otherwise the exact bytes.
void print_visibly(std::FILE* file, std::string_view text);

}  // namespace cairn::cli
