#pragma once
// Steps through JSON that was validated when it was appended. It leaves numbers as written.
//
// simdjson would need a padded copy and an index, several times the size of a value of up to
// 16 MiB, outside every budget. No stored record may fail a filter, so a pass allocates nothing.

#include <string>
#include <string_view>

namespace cairn::proto {

/// One pass over a text, which must outlive it. Invalid JSON gives meaningless tokens, but the pass
/// stays inside the text and takes linear time. Not thread-safe.
///
///   if (json.enter_object())
///     for (std::string_view name; json.next_member(name);) use(name, json.take_value());
class json_tokens {
public:
  explicit json_tokens(std::string_view text) : next_(text.data()), end_(next_ + text.size()) {}

  /// False: the next value is no object, and is still there.
  [[nodiscard]] bool enter_object();
  /// Gives the name without its quotes, but with its escapes. False: it has left the object.
  /// @pre the previous member's value was taken, or entered and left.
  [[nodiscard]] bool next_member(std::string_view& name);
  /// False: the next value is no array, and is still there.
  [[nodiscard]] bool enter_array();
  /// False: it has left the array. @pre the previous element was taken, or entered and left.
  [[nodiscard]] bool next_element();
  /// The next value as it is written, with its quotes or brackets.
  std::string_view take_value();

private:
  /// Passes white space. 0 at the end.
  char peek();
  bool take(char wanted);
  /// Returns what is before the closing quote. @pre the opening one was passed.
  std::string_view finish_string();
  void pass_nested();

  const char* next_;
  const char* end_;
};

/// Without the white space around it.
[[nodiscard]] std::string_view trimmed_json(std::string_view json);

/// What the inside of a JSON string stands for. Stops once it has `bytes_min`.
[[nodiscard]] std::string unescaped_json(std::string_view escaped, std::size_t bytes_min);

}  // namespace cairn::proto
