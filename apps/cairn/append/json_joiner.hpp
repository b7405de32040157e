#pragma once
// Joins the lines of an indented JSON value into one line, as `jq -c` would. It only drops the
// white space between tokens: numbers, escapes and the order of members stay as they are.

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::cli {

/// Follows the grammar, so that a broken value is noticed on the line where it breaks and does not
/// swallow the values after it. It does not look inside strings and numbers: check the result with
/// net::json_checker. Not thread-safe.
class json_joiner {
public:
  enum class state : std::uint8_t {
    open,      ///< the value needs more lines
    complete,  ///< the value ends with this line
    broken,    ///< the text is not JSON
    followed,  ///< another object or array starts on the line where the value ends
  };

  /// Adds a line, without its newline. After any result but `open`, the next line starts a value.
  [[nodiscard]] state add(std::string_view line);

  /// True if the last add() returned `open`.
  [[nodiscard]] bool is_open() const { return is_open_; }

  /// The tokens so far. Valid until the next add().
  [[nodiscard]] std::string_view text() const { return text_; }

  /// After `broken`: the rest of the line, from where it broke. Valid as long as that line.
  [[nodiscard]] std::string_view unexpected() const { return unexpected_; }

private:
  enum class expected : std::uint8_t { value, key, colon, comma, nothing };

  [[nodiscard]] bool accept(char first);
  void end_value();

  std::string text_;
  std::string_view unexpected_;
  std::string closers_;  // of the open objects and arrays, outermost first
  expected expected_ = expected::value;
  bool is_open_ = false;
};

}  // namespace cairn::cli
