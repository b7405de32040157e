#pragma once
// Decodes the chunked transfer coding (RFC 9112, section 7.1) of requests and responses. Input may
// be split at any byte. Extensions and trailers are validated and ignored.

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>

namespace cairn::net {

struct chunk_limits {
  std::uint64_t body_bytes = std::numeric_limits<std::uint64_t>::max();
  std::size_t line_bytes = 4096;     ///< chunk size and extensions
  std::size_t trailer_bytes = 8192;  ///< all trailers together
};

class chunk_decoder {
public:
  explicit chunk_decoder(const chunk_limits& limits)
      : limits_(limits), left_bytes_(limits.body_bytes) {}

  /// Consumes `input` up to the end of the next piece of the body and returns this piece, a view of
  /// `input`. Empty: all input is consumed, the body is complete (remaining input follows it), or
  /// decoding has failed.
  [[nodiscard]] std::string_view take(std::string_view& input);

  [[nodiscard]] bool is_complete() const { return place_ == place::complete; }
  [[nodiscard]] bool has_failed() const { return place_ == place::failed; }
  /// True if decoding failed because of `body_bytes`.
  [[nodiscard]] bool is_too_large() const { return too_large_; }
  /// Describes the error. @pre has_failed().
  [[nodiscard]] std::string_view failure() const { return failure_; }

private:
  /// What the next byte must be.
  enum class place : std::uint8_t {
    size_first,  // first digit of a chunk size
    size,        // next digit, or the end of the size
    before_semicolon,
    extension,
    size_lf,
    data,
    data_cr,
    data_lf,
    trailer_first,  // start of a trailer, or of the final empty line
    trailer_name,
    trailer_value,
    trailer_lf,
    last_lf,
    complete,
    failed,
  };

  void step(char c);
  void step_size(char c);
  void step_trailer(char c);
  void begin_chunk();
  void expect(char wanted, char c, place next, std::string_view otherwise);
  void fail(std::string_view why);

  chunk_limits limits_;
  std::uint64_t left_bytes_;       // remaining of body_bytes
  std::uint64_t chunk_bytes_ = 0;  // remaining of the current chunk
  std::size_t line_bytes_ = 0;     // of the current size line
  std::size_t trailer_bytes_ = 0;
  std::string_view failure_;
  place place_ = place::size_first;
  bool too_large_ = false;
};

}  // namespace cairn::net
