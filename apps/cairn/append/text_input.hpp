#pragma once
// Reads a file or pipe as UTF-8 text: unpacks gzip and zstd, and converts UTF-16 and UTF-32. The
// first bytes decide, not the file's name.

#include "net/compression/decompressor.hpp"
#include "net/text/saved_text.hpp"
#include "storage/base/result.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::cli {

enum class input_state : std::uint8_t { more, nothing_yet, end };

/// Does not close its descriptor. Not thread-safe.
class text_input {
public:
  explicit text_input(int descriptor);

  /// Appends the next piece of text to `out`: less than 1 MiB, perhaps nothing. With `wait` it
  /// never returns nothing_yet. io_error: cannot read; unavailable: interrupted by the user;
  /// invalid_argument: the input is damaged or truncated here. Errors do not name the input.
  [[nodiscard]] result<input_state> read(std::string& out, bool wait);

  [[nodiscard]] bool is_regular_file() const { return is_regular_file_; }
  /// True once the text is known to differ from the bytes of the input.
  [[nodiscard]] bool is_converted() const {
    return decompressor_ || decoder_.encoding_name() != "UTF-8";
  }
  [[nodiscard]] std::optional<net::compression> compression() const { return compression_; }
  /// True if the text so far is unpacked from data whose checksum is wrong or still to come. A
  /// regular file is checked before its first text.
  [[nodiscard]] bool may_be_wrong() const { return decompressor_ && !is_checked_; }

private:
  [[nodiscard]] status check_ahead(net::compression format);
  [[nodiscard]] result<input_state> read_bytes(std::string& out, bool wait);
  [[nodiscard]] result<bool> unpack(std::string& out);

  int descriptor_;
  bool is_regular_file_ = false;
  std::string raw_;            // read, but not converted from raw_taken_ on
  std::size_t raw_taken_ = 0;  // only for the decompressor
  std::string unpacked_;
  bool start_seen_ = false;  // compression_ is final
  bool is_checked_ = false;  // no checksum will find fault with text that was returned
  bool at_end_ = false;      // of the descriptor
  std::optional<net::compression> compression_;
  std::optional<net::decompressor> decompressor_;
  net::saved_text_decoder decoder_;
};

}  // namespace cairn::cli
