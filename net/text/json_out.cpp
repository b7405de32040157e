#include "net/text/json_out.hpp"

#include "net/text/scan.hpp"
#include "storage/base/utf8.hpp"

#include <array>
#include <charconv>

namespace cairn::net {

namespace {

constexpr std::string_view k_replacement = "\xef\xbf\xbd";

/// True if `text` can be copied into a JSON string. Without branches, so that it is vectorised.
bool is_plain(std::string_view text) {
  unsigned special = 0;
  unsigned bits = 0;
  for (const char character : text) {
    const auto c = static_cast<unsigned char>(character);
    special |= static_cast<unsigned>(c < 0x20) | static_cast<unsigned>(c == '"') |
               static_cast<unsigned>(c == '\\');
    bits |= c;
  }
  return special == 0 && (bits < 0x80 || is_utf8(text));
}

void append_control(std::string& out, unsigned char c) {
  constexpr std::string_view hex = "0123456789abcdef";
  switch (c) {
    case '\b':
      out += "\\b";
      return;
    case '\f':
      out += "\\f";
      return;
    case '\n':
      out += "\\n";
      return;
    case '\r':
      out += "\\r";
      return;
    case '\t':
      out += "\\t";
      return;
    default:
      out += "\\u00";
      out += hex[c >> 4U];
      out += hex[c & 0xfU];
  }
}

}  // namespace

void append_json_string(std::string& out, std::string_view text) {
  out += '"';
  if (is_plain(text)) {
    out.append(text) += '"';
    return;
  }
  const bool valid = is_utf8(text);
  std::size_t plain = 0;  // start of the text to copy unchanged
  std::size_t i = 0;
  while (i < text.size()) {
    const auto c = static_cast<unsigned char>(text[i]);
    if (c >= 0x20 && (c < 0x80 || valid) && c != '"' && c != '\\') {
      ++i;
      continue;
    }
    const std::size_t length = utf8_sequence_bytes(text.substr(i));
    if (length > 1) {
      i += length;
      continue;
    }
    out.append(text.substr(plain, i - plain));
    if (length == 0) {
      out += k_replacement;
    } else if (c == '"' || c == '\\') {
      out += '\\';
      out += static_cast<char>(c);
    } else {
      append_control(out, c);
    }
    plain = ++i;
  }
  out.append(text.substr(plain));
  out += '"';
}

void append_number(std::string& out, std::uint64_t value) {
  std::array<char, 20> digits;
  const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr;
  out.append(digits.data(), end);
}

void append_json_key(std::string& out, std::string_view name) {
  if (out.empty() || out.back() != '{') out += ',';
  append_json_string(out, name);
  out += ':';
}

}  // namespace cairn::net
