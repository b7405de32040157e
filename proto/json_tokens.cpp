#include "proto/json_tokens.hpp"

#include "storage/base/utf8.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>

namespace cairn::proto {
namespace {

/// Outside strings, valid JSON has no other control characters.
bool is_token_space(char c) {
  return static_cast<unsigned char>(c) <= ' ';
}

std::string_view take_front(std::string_view& text, std::size_t bytes_max) {
  const std::string_view front = text.substr(0, bytes_max);
  text.remove_prefix(front.size());
  return front;
}

std::uint32_t take_utf16_unit(std::string_view& text) {
  const std::string_view digits = take_front(text, 4);
  std::uint32_t unit = 0;
  const auto parsed = std::from_chars(digits.data(), digits.data() + digits.size(), unit, 16);
  return parsed.ec == std::errc() ? unit : 0;
}

/// `text` starts with the digits of an escape. A surrogate pair has two escapes.
std::uint32_t take_code_point(std::string_view& text) {
  const std::uint32_t unit = take_utf16_unit(text);
  if ((unit & 0xfc00U) != 0xd800U) return unit;
  take_front(text, 2);
  return 0x10000U + ((unit & 0x3ffU) << 10U) + (take_utf16_unit(text) & 0x3ffU);
}

}  // namespace

inline char json_tokens::peek() {
  for (; next_ != end_; ++next_) {
    if (!is_token_space(*next_)) return *next_;
  }
  return 0;
}

inline bool json_tokens::take(char wanted) {
  if (peek() != wanted) return false;
  ++next_;
  return true;
}

inline std::string_view json_tokens::finish_string() {
  const std::string_view rest(next_, end_);
  for (auto quote = rest.find('"'); quote != std::string_view::npos;
       quote = rest.find('"', quote + 1)) {
    std::size_t backslashes = 0;
    while (backslashes < quote && rest[quote - backslashes - 1] == '\\')
      ++backslashes;
    if (backslashes % 2 != 0) continue;
    next_ += quote + 1;
    return {rest.data(), quote};
  }
  next_ = end_;
  return rest;
}

void json_tokens::pass_nested() {
  for (std::size_t depth = 0; next_ != end_;) {
    const char c = *next_++;
    if (c == '"') finish_string();
    if (c == '{' || c == '[') ++depth;
    if ((c == '}' || c == ']') && --depth == 0) return;
  }
}

bool json_tokens::enter_object() {
  return take('{');
}

bool json_tokens::next_member(std::string_view& name) {
  if (!take(',') && take('}')) return false;
  if (!take('"')) return false;
  name = finish_string();
  return take(':');
}

bool json_tokens::enter_array() {
  return take('[');
}

bool json_tokens::next_element() {
  return take(',') || (!take(']') && peek() != 0 && !take('}'));
}

std::string_view json_tokens::take_value() {
  const char first = peek();
  const char* const begin = next_;
  if (first == '"') {
    ++next_;
    finish_string();
  } else if (first == '{' || first == '[') {
    pass_nested();
  } else {
    next_ = std::find_if(
        next_, end_, [](char c) { return c == ',' || c == '}' || c == ']' || is_token_space(c); });
  }
  return {begin, next_};
}

std::string_view trimmed_json(std::string_view json) {
  while (!json.empty() && is_token_space(json.front()))
    json.remove_prefix(1);
  while (!json.empty() && is_token_space(json.back()))
    json.remove_suffix(1);
  return json;
}

std::string unescaped_json(std::string_view escaped, std::size_t bytes_min) {
  constexpr std::string_view k_letters = "bfnrt";
  constexpr std::string_view k_controls = "\b\f\n\r\t";
  std::string out;
  while (!escaped.empty() && out.size() < bytes_min) {
    const bool is_escape = escaped[0] == '\\';
    const char last = take_front(escaped, is_escape ? 2 : 1).back();
    if (is_escape && last == 'u') {
      append_code_point(out, take_code_point(escaped));
      continue;
    }
    const std::size_t control = is_escape ? k_letters.find(last) : std::string_view::npos;
    out += control == std::string_view::npos ? last : k_controls[control];
  }
  return out;
}

}  // namespace cairn::proto
