#pragma once
// Reads a file or pipe as batches of lines; each line is a record.

#include "net/records/json_text.hpp"
#include "storage/base/result.hpp"
#include "storage/base/units.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::cli {

/// Format of the input lines.
enum class line_format : std::uint8_t {
  json,  ///< a JSON value
  text,  ///< UTF-8 text, stored as a JSON string
};

/// Consecutive lines: the body of one NDJSON append.
struct line_batch {
  std::uint64_t first_line = 1;  ///< from 1
  std::uint64_t line_count = 0;
  std::uint64_t input_bytes = 0;  ///< size in the input
  std::string body;               ///< one JSON value per line
};

struct line_source_options {
  std::string name = "-";  ///< for error messages
  line_format format = line_format::json;
  std::uint64_t batch_bytes_max = k_mib_bytes;
  std::uint64_t batch_lines_max = 10'000;
  std::uint64_t line_bytes_max = 16 * k_mib_bytes;
  /// Batches depend only on the input, not on its timing: next() waits until a batch is full.
  bool full_batches = false;
};

/// Reads from `descriptor`, but does not close it. Not thread-safe. A batch exceeds batch_bytes_max
/// only if it is a single line.
class line_source {
public:
  line_source(int descriptor, line_source_options options);

  /// Returns the next batch, or nullopt at the end of the input. If more input is not available
  /// yet, returns the lines read so far; if there are none, waits.
  /// invalid_argument: an invalid line (names input and line), reported after all
  /// lines before it were returned; io_error: cannot read; unavailable: interrupted by the user.
  [[nodiscard]] result<std::optional<line_batch>> next();

  /// Skips lines without checking them. invalid_argument: there are fewer.
  [[nodiscard]] status skip_lines(std::uint64_t count);

  /// Number of the next line, from 1.
  [[nodiscard]] std::uint64_t next_line() const { return next_line_; }

private:
  enum class fill_state : std::uint8_t { more, nothing_yet, end };

  [[nodiscard]] result<fill_state> fill(bool wait);
  // The next complete line in the buffer; the last line of the input may lack its newline.
  [[nodiscard]] std::optional<std::string_view> take_line();
  [[nodiscard]] status add_line(std::string_view line, line_batch& batch);
  [[nodiscard]] error bad_line(std::string_view why) const;

  int descriptor_;
  line_source_options options_;
  net::json_checker checker_;
  std::string buffer_;
  std::size_t taken_ = 0;    // bytes of buffer_ already returned
  std::size_t scanned_ = 0;  // no newline between taken_ and here
  bool at_end_ = false;
  std::uint64_t next_line_ = 1;
  std::optional<error> deferred_;
};

}  // namespace cairn::cli
