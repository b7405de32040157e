#include "net/http/chunk_decoder.hpp"

#include "net/http/field_line.hpp"

#include <algorithm>

namespace cairn::net {

namespace {

constexpr bool is_text(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return c == '\t' || (byte >= 0x20 && byte != 0x7f);
}

}  // namespace

std::string_view chunk_decoder::take(std::string_view& input) {
  while (!input.empty() && place_ != place::complete && place_ != place::failed) {
    if (place_ == place::data) {
      const auto size = std::min<std::uint64_t>(chunk_bytes_, input.size());
      const auto piece = input.substr(0, static_cast<std::size_t>(size));
      input.remove_prefix(piece.size());
      chunk_bytes_ -= size;
      if (chunk_bytes_ == 0) place_ = place::data_cr;
      return piece;
    }
    step(input.front());
    input.remove_prefix(1);
  }
  return {};
}

void chunk_decoder::step(char c) {
  switch (place_) {
    case place::size_first:
    case place::size:
    case place::before_semicolon:
    case place::extension:
      return step_size(c);
    case place::size_lf:
      if (c != '\n') return fail("chunk size line without CRLF");
      return begin_chunk();
    case place::data_cr:
      return expect('\r', c, place::data_lf, "chunk longer than its size");
    case place::data_lf:
      return expect('\n', c, place::size_first, "chunk without CRLF");
    case place::trailer_first:
    case place::trailer_name:
    case place::trailer_value:
      return step_trailer(c);
    case place::trailer_lf:
      return expect('\n', c, place::trailer_first, "trailer without CRLF");
    case place::last_lf:
      return expect('\n', c, place::complete, "chunked body without final CRLF");
    case place::data:
    case place::complete:
    case place::failed:
      return;
  }
}

void chunk_decoder::step_size(char c) {
  if (++line_bytes_ > limits_.line_bytes) return fail("chunk size line too long");
  const int digit = hex_digit(c);
  const bool in_size = place_ == place::size_first || place_ == place::size;
  if (in_size && digit >= 0) {
    if (chunk_bytes_ >> 60U != 0) return fail("chunk size does not fit 64 bits");
    chunk_bytes_ = chunk_bytes_ << 4U | static_cast<std::uint64_t>(digit);
    place_ = place::size;
    return;
  }
  if (place_ == place::size_first) return fail("chunk size is not a hexadecimal number");
  if (c == '\r' && place_ != place::before_semicolon) {
    place_ = place::size_lf;
  } else if (place_ == place::extension) {
    if (!is_text(c)) fail("control character in a chunk extension");
  } else if (c == ';') {
    place_ = place::extension;
  } else if (c == ' ' || c == '\t') {
    place_ = place::before_semicolon;
  } else {
    fail("chunk size is not a hexadecimal number");
  }
}

void chunk_decoder::begin_chunk() {
  line_bytes_ = 0;
  if (chunk_bytes_ > left_bytes_) {
    too_large_ = true;
    return fail("chunked body too large");
  }
  left_bytes_ -= chunk_bytes_;
  place_ = chunk_bytes_ == 0 ? place::trailer_first : place::data;
}

void chunk_decoder::step_trailer(char c) {
  if (place_ == place::trailer_first && c == '\r') {
    place_ = place::last_lf;
    return;
  }
  if (++trailer_bytes_ > limits_.trailer_bytes) return fail("trailers too long");
  if (place_ == place::trailer_value) {
    if (c == '\r') {
      place_ = place::trailer_lf;
    } else if (!is_text(c)) {
      fail("control character in a trailer");
    }
  } else if (place_ == place::trailer_name && c == ':') {
    place_ = place::trailer_value;
  } else if (is_token_char(c)) {
    place_ = place::trailer_name;
  } else {
    fail("malformed trailer name");
  }
}

void chunk_decoder::expect(char wanted, char c, place next, std::string_view otherwise) {
  if (c != wanted) return fail(otherwise);
  place_ = next;
}

void chunk_decoder::fail(std::string_view why) {
  failure_ = why;
  place_ = place::failed;
}

}  // namespace cairn::net
