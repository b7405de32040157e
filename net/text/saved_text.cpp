#include "net/text/saved_text.hpp"

#include "net/text/file_kind.hpp"
#include "net/text/scan.hpp"
#include "storage/base/utf8.hpp"

#include <array>
#include <cstdint>
#include <fmt/format.h>
#include <optional>
#include <utility>

namespace cairn::net {

namespace {

using namespace std::string_view_literals;

enum class encoding_fit : std::uint8_t { no, maybe, yes };

struct wide_encoding {
  text_encoding encoding;
  std::string_view mark;
};

// UTF-32 comes first, because its little-endian mark starts with that of UTF-16.
constexpr std::array<wide_encoding, 4> k_wide_encodings{{{{4, false}, "\xff\xfe\0\0"sv},
                                                         {{4, true}, "\0\0\xfe\xff"sv},
                                                         {{2, false}, "\xff\xfe"sv},
                                                         {{2, true}, "\xfe\xff"sv}}};

encoding_fit fit_by_mark(std::string_view start, std::string_view mark) {
  if (start.starts_with(mark)) return encoding_fit::yes;
  return mark.starts_with(start) ? encoding_fit::maybe : encoding_fit::no;
}

bool is_latin1_text(unsigned char c) {
  return (c >= ' ' && c < 0x7f) || c >= 0xa0 || c == '\t' || c == '\r' || c == '\n';
}

encoding_fit fit_by_zeros(std::string_view start, text_encoding encoding) {
  const std::size_t low = encoding.big_endian ? encoding.unit_bytes - 1 : 0;
  std::size_t wanted_count = 4;
  for (std::size_t i = 0; i < start.size(); ++i) {
    const auto c = static_cast<unsigned char>(start[i]);
    const std::size_t unit = i / encoding.unit_bytes;
    if (i % encoding.unit_bytes == low) {
      // An empty first line in UTF-8 must not wait for the next byte.
      if (!is_latin1_text(c) || (unit == 0 && c == '\n')) return encoding_fit::no;
      if (unit == 0 && (c == '{' || c == '[')) wanted_count = 2;
      if (c == '\n') wanted_count = unit + 1;
    } else if (c != 0) {
      return encoding_fit::no;
    }
    if (i + 1 == wanted_count * encoding.unit_bytes) return encoding_fit::yes;
  }
  return encoding_fit::maybe;
}

// nullopt: it depends on the bytes that follow.
std::optional<text_encoding> encoding_of(std::string_view start, bool is_whole) {
  for (const bool by_mark : {true, false}) {
    for (const auto& [encoding, mark] : k_wide_encodings) {
      const auto fit = by_mark ? fit_by_mark(start, mark) : fit_by_zeros(start, encoding);
      if (fit == encoding_fit::yes) return encoding;
      if (fit == encoding_fit::maybe && !is_whole) return std::nullopt;
    }
  }
  return text_encoding{};
}

std::uint32_t code_unit_at(std::string_view bytes, text_encoding encoding) {
  std::uint32_t unit = 0;
  for (std::size_t i = 0; i < encoding.unit_bytes; ++i) {
    const char byte = bytes[encoding.big_endian ? i : encoding.unit_bytes - 1 - i];
    unit = unit << 8U | static_cast<unsigned char>(byte);
  }
  return unit;
}

}  // namespace

std::string_view without_byte_order_mark(std::string_view text) {
  constexpr std::string_view k_mark = "\xef\xbb\xbf";
  while (text.starts_with(k_mark))
    text.remove_prefix(k_mark.size());
  return text;
}

result<std::string> decode_saved_text(std::string_view bytes) {
  if (const auto kind = file_kind_of(bytes))
    return error{errc::invalid_argument, fmt::format("expected text, found {}", kind->name)};
  saved_text_decoder decoder;
  std::string text;
  decoder.add(bytes, text);
  if (auto ended = decoder.finish(text); !ended) return ended.error();
  std::string_view rest = text;
  for (std::size_t number = 1; !rest.empty(); ++number) {
    const std::string_view line = take_until(rest, "\n");
    if (line.contains('\0')) {
      return error{errc::invalid_argument,
                   fmt::format("line {} has a NUL byte: the file is binary, or partly UTF-16; save "
                               "it as UTF-8",
                               number)};
    }
    if (!decoder.copies() && !is_utf8(line)) {
      return error{errc::invalid_argument,
                   fmt::format("line {} is invalid {}", number, decoder.encoding_name())};
    }
  }
  text.erase(0, text.size() - without_byte_order_mark(text).size());
  return text;
}

void saved_text_decoder::add(std::string_view bytes, std::string& out) {
  held_ += bytes;
  if (!decided_) {
    const auto found = encoding_of(held_, false);
    if (!found) return;
    encoding_ = *found;
    decided_ = true;
  }
  convert_held(out);
}

status saved_text_decoder::finish(std::string& out) {
  if (!decided_) encoding_ = encoding_of(held_, true).value_or(text_encoding{});
  decided_ = true;
  convert_held(out);
  // Tools that know only bytes, such as head and echo, end a text with half a newline.
  if (!held_.empty() && held_ != "\n") {
    return error{errc::invalid_argument,
                 fmt::format("the text ends in the middle of a {} character", encoding_name())};
  }
  held_.clear();
  return {};
}

std::string_view saved_text_decoder::encoding_name() const {
  if (encoding_.unit_bytes == 1) return "UTF-8";
  return encoding_.unit_bytes == 2 ? "UTF-16" : "UTF-32";
}

void saved_text_decoder::convert_held(std::string& out) {
  CAIRN_CHECK(decided_, "the encoding is not known yet");
  const std::size_t unit_bytes = encoding_.unit_bytes;
  std::string_view rest = held_;
  if (unit_bytes == 1) out += std::exchange(rest, {});
  while (rest.size() >= unit_bytes) {
    std::uint32_t point = code_unit_at(rest, encoding_);
    if (unit_bytes == 2 && point >= 0xd800 && point < 0xdc00) {
      if (rest.size() < 4) break;
      const std::uint32_t low = code_unit_at(rest.substr(2), encoding_);
      if (low >= 0xdc00 && low < 0xe000) {
        point = 0x10000 + ((point - 0xd800) << 10U) + (low - 0xdc00);
        rest.remove_prefix(2);
      }
    }
    append_code_point(out, point);
    rest.remove_prefix(unit_bytes);
  }
  held_.erase(0, held_.size() - rest.size());
  CAIRN_CHECK(held_.size() < 4, "{} bytes were not converted", held_.size());
}

}  // namespace cairn::net
