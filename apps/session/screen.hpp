#pragma once
// Output for screens of different widths, colours and character sets. Pure except for screen_of().

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::console {

enum class tint : std::uint8_t { plain, bold, dim, red, green, yellow, blue, cyan };

struct screen {
  bool terminal = false;  ///< a terminal, not a file or pipe
  bool colour = false;
  bool utf8 = false;
  std::size_t columns = 0;  ///< 0: unlimited (a file or pipe)
  std::size_t rows = 24;

  /// Adds escape codes for the colour, if the screen has colours.
  [[nodiscard]] std::string paint(tint colour, std::string_view text) const;
  /// Width for bars: `columns`, or 80 if unlimited.
  [[nodiscard]] std::size_t bar_columns() const { return columns == 0 ? 80 : columns; }
};

/// The screen of a descriptor, from its window size, COLUMNS, NO_COLOR, TERM and the locale.
[[nodiscard]] screen screen_of(int descriptor);

/// Makes external text safe for a terminal: replaces control characters and invalid UTF-8 by '?',
/// and without `utf8` everything but ASCII.
[[nodiscard]] std::string printable(std::string_view bytes, bool utf8);

/// Width in columns: one per character, none for escape codes.
[[nodiscard]] std::size_t width_of(std::string_view text);

/// Shortens `text` with an ellipsis if it is too long. @pre no escape codes
[[nodiscard]] std::string cut(std::string_view text, std::size_t columns, bool utf8);

/// Wraps at blanks. Lines after the first are indented by `indent`; the first one starts at column
/// `used`. `columns` 0: no wrapping.
[[nodiscard]] std::string wrapped(std::string_view text, std::size_t columns, std::size_t indent,
                                  std::size_t used = 0);

/// A bar for `part` of `whole`; visible unless `part` is 0.
[[nodiscard]] std::string bar(double part, double whole, std::size_t columns, bool utf8);

/// A table with columns as wide as needed; some may shrink to fit the screen.
class table {
public:
  enum class align : std::uint8_t { left, right };
  struct column {
    std::string title;
    align side = align::left;
    bool may_shrink = false;
  };
  struct cell {
    cell(std::string text_, tint colour_ = tint::plain)  // NOLINT(*-explicit-*)
        : text(std::move(text_)), colour(colour_) {}
    cell(const char* text_) : text(text_) {}  // NOLINT(*-explicit-*)
    std::string text;
    tint colour = tint::plain;
  };

  explicit table(std::vector<column> columns) : columns_(std::move(columns)) {}
  /// @pre one cell per column
  void add(std::vector<cell> row);
  /// The header and one line per row, each with a newline.
  [[nodiscard]] std::string text(const screen& on) const;

private:
  [[nodiscard]] std::vector<std::size_t> widths(const screen& on) const;

  std::vector<column> columns_;
  std::vector<std::vector<cell>> rows_;
};

}  // namespace cairn::console
