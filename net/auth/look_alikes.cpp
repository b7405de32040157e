#include "net/auth/look_alikes.hpp"

#include "net/text/scan.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <fmt/format.h>

namespace cairn::net {

namespace {

/// Stands for a byte that is not part of valid UTF-8.
constexpr char32_t k_not_utf8 = 0x110000;

struct character_range {
  char32_t first = 0;
  char32_t last = 0;
  std::string_view kind;
};

constexpr std::string_view k_line_break = "a line break of another kind than the file's";
constexpr std::string_view k_control = "a control character";
constexpr std::string_view k_space = "a space other than the plain one";
constexpr std::string_view k_invisible = "an invisible character";
constexpr std::string_view k_quote = "a quote; only plain double quotes may enclose a field";
constexpr std::string_view k_other_form = "a special form of a plain character";
constexpr std::string_view k_symbol = "a symbol or punctuation outside ASCII";

/// The first match counts. Whole blocks are listed, so that characters which Unicode adds to them
/// are refused too.
constexpr auto k_refused_characters = std::to_array<character_range>({
    {0x00, 0x00, "a zero byte; save the file as UTF-8"},
    {0x0b, 0x0d, k_line_break},
    {0x85, 0x85, k_line_break},
    {0x2028, 0x2029, k_line_break},
    {0x01, 0x08, k_control},
    {0x0e, 0x1f, k_control},
    {0x7f, 0x9f, k_control},
    {'"', '"', k_quote},
    {0xa0, 0xa0, "a no-break space"},
    {0xad, 0xad, k_invisible},
    {0xa1, 0xbf, k_symbol},
    {0xd7, 0xd7, k_symbol},
    {0xf7, 0xf7, k_symbol},
    {0x1c0, 0x1cc, k_other_form},
    {0x2b0, 0x2ff, k_other_form},
    {0x34f, 0x34f, k_invisible},
    {0x300, 0x36f, "a separate accent; use the letter that includes it"},
    {0x374, 0x375, k_symbol},
    {0x37e, 0x37e, k_symbol},
    {0x384, 0x385, k_symbol},
    {0x387, 0x387, k_symbol},
    {0x55a, 0x55f, k_symbol},
    {0x589, 0x58a, k_symbol},
    {0x5be, 0x5be, k_symbol},
    {0x5c3, 0x5c3, k_symbol},
    {0x600, 0x60f, k_symbol},
    {0x61c, 0x61c, k_invisible},
    {0x115f, 0x1160, k_invisible},
    {0x1680, 0x1680, k_space},
    {0x17b4, 0x17b5, k_invisible},
    {0x180b, 0x180f, k_invisible},
    {0x1ab0, 0x1aff, k_other_form},
    {0x1d00, 0x1dff, k_other_form},
    {0x2000, 0x200a, k_space},
    {0x200b, 0x200f, k_invisible},
    {0x2010, 0x2015, "a dash; use '-'"},
    {0x2018, 0x201f, k_quote},
    {0x202a, 0x202e, k_invisible},
    {0x202f, 0x202f, k_space},
    {0x205f, 0x205f, k_space},
    {0x2060, 0x206f, k_invisible},
    {0x2000, 0x2bff, k_symbol},
    {0x2e00, 0x2e7f, k_symbol},
    {0x3000, 0x3000, k_space},
    {0x3001, 0x3003, k_symbol},
    {0x3164, 0x3164, k_invisible},
    {0xa789, 0xa78c, k_other_form},
    {0xe000, 0xf8ff, k_symbol},
    {0xfb00, 0xfb06, k_other_form},
    {0xfe00, 0xfe0f, k_invisible},
    {0xfe10, 0xfe6f, k_other_form},
    {0xfeff, 0xfeff, "a byte order mark"},
    {0xff00, 0xff65, k_other_form},
    {0xffa0, 0xffa0, k_invisible},
    {0xffe0, 0xffff, k_symbol},
    {0x1bca0, 0x1bca3, k_invisible},
    {0x1d000, 0x1d3ff, k_symbol},
    {0x1d400, 0x1d7ff, k_other_form},
    {0x1f100, 0x1f1ff, k_other_form},
    {0xe0000, 0x10ffff, k_invisible},
});

/// Pairs: a Cyrillic, Greek, Armenian or phonetic letter, and the Latin letter that it looks like.
constexpr std::u32string_view k_posing_letters =
    U"\u0430a\u0435e\u043eo\u0440p\u0441c\u0443y\u0445x\u0455s\u0456i\u0458j\u04bbh\u04cfl\u0501d"
    U"\u051bq\u051dw\u0475v\u0405S\u0406I\u0408J\u0410A\u0412B\u0415E\u041aK\u041cM\u041dH\u041eO"
    U"\u0420P\u0421C\u0422T\u0423Y\u0425X\u04aeY\u04c0I\u051aQ\u051cW\u0391A\u0392B\u0395E\u0396Z"
    U"\u0397H\u0399I\u039aK\u039cM\u039dN\u039fO\u03a1P\u03a4T\u03a5Y\u03a7X\u03b1a\u03b9i\u03bak"
    U"\u03bdv\u03bfo\u03c1p\u03c5u\u03f2c\u03f3j\u03f9C\u0570h\u0578n\u057du\u0585o\u0251a\u0261g";

char32_t latin_for(char32_t c) {
  const std::size_t at = c < 0x80 ? std::u32string_view::npos : k_posing_letters.find(c);
  return at == std::u32string_view::npos ? c : k_posing_letters[at + 1];
}

bool is_ascii_letter(char32_t c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

std::u32string characters_of(std::string_view text) {
  std::u32string all;
  while (!text.empty()) {
    const auto lead = static_cast<unsigned char>(text[0]);
    const auto ones = static_cast<unsigned>(std::countl_one(lead));
    const std::string_view bytes = text.substr(0, std::max(ones, 1U));
    const bool valid = ones == 0 || is_utf8(bytes);
    char32_t c = lead & (0xffU >> ones);
    for (const char next : bytes.substr(1))
      c = c << 6U | (static_cast<unsigned char>(next) & 0x3fU);
    all += valid ? c : k_not_utf8;
    text.remove_prefix(valid ? bytes.size() : 1);
  }
  return all;
}

/// Empty: it is not refused.
std::string_view refused_kind_of(char32_t c) {
  if (c >= ' ' && c <= '~' && c != '"') return {};
  for (const character_range& range : k_refused_characters) {
    if (c >= range.first && c <= range.last) return range.kind;
  }
  return {};
}

error bad_character(std::size_t index, char32_t c, std::string_view kind) {
  return {errc::invalid_argument,
          fmt::format("column {}: U+{:04X} is {}", index + 1, std::uint32_t{c}, kind)};
}

}  // namespace

status check_rule_characters(std::string_view line) {
  const std::u32string all = characters_of(line);
  for (std::size_t i = 0; i < all.size(); ++i) {
    const char32_t c = all[i];
    if (c == k_not_utf8) {
      return error{errc::invalid_argument,
                   fmt::format("column {}: not valid UTF-8; save the file as UTF-8", i + 1)};
    }
    if (const auto kind = refused_kind_of(c); !kind.empty()) return bad_character(i, c, kind);
    const bool in_latin_word = (i > 0 && is_ascii_letter(all[i - 1])) ||
                               (i + 1 < all.size() && is_ascii_letter(all[i + 1]));
    if (in_latin_word && latin_for(c) != c) {
      return bad_character(
          i, c, fmt::format("a letter that only looks like '{}'", static_cast<char>(latin_for(c))));
    }
  }
  return {};
}

status check_comment_characters(std::string_view line) {
  const std::u32string all = characters_of(line);
  for (std::size_t i = 0; i < all.size(); ++i) {
    const std::string_view kind = refused_kind_of(all[i]);
    if (all[i] == 0 || kind == k_line_break) return bad_character(i, all[i], kind);
    if (all[i] == 0xfeff)
      return bad_character(i, all[i], "the start of another file; end the line before it");
  }
  return {};
}

std::u32string outline_of(std::string_view name) {
  std::u32string outline = characters_of(name);
  std::erase(outline, U' ');
  std::ranges::transform(outline, outline.begin(), latin_for);
  return outline;
}

}  // namespace cairn::net
