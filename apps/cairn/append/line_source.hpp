#pragma once
// Reads a file or pipe as batches of records. A record is a line, an indented JSON value or a row
// of CSV. So every record starts on a line of its own, and a line number is enough to continue
// anywhere.

#include "apps/cairn/append/csv_header.hpp"
#include "apps/cairn/append/json_joiner.hpp"
#include "apps/cairn/append/line_batch.hpp"
#include "apps/cairn/append/printed_record.hpp"
#include "apps/cairn/append/record_labels.hpp"
#include "apps/cairn/append/text_input.hpp"
#include "net/records/json_text.hpp"
#include "storage/base/result.hpp"
#include "storage/base/units.hpp"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::cli {

/// Format of the input lines.
enum class line_format : std::uint8_t {
  json,     ///< JSON values; blank lines are skipped
  text,     ///< text, stored as JSON strings; lines that are not UTF-8 are stored as bytes
  csv,      ///< rows below a header, stored as objects of strings
  records,  ///< as `cairn read` prints them, with keys and headers
};

/// Ends the message about an array that is too large.
inline constexpr std::string_view k_split_array_advice =
    R"(; to store its elements, append the output of "jq -c '.[]' FILE")";

struct line_source_options {
  std::string name = "-";  ///< for error messages
  line_format format = line_format::json;
  std::uint64_t batch_bytes_max = k_mib_bytes;
  std::uint64_t batch_lines_max = 10'000;           ///< an indented value counts as one
  std::uint64_t line_bytes_max = 16 * k_mib_bytes;  ///< also for a joined value
  /// Batches depend only on the input, not on its timing: next() waits until a batch is full.
  bool full_batches = false;
  csv_options csv{};
  record_labels labels{};                      ///< none with line_format::records
  string_kind strings = string_kind::unknown;  ///< for line_format::records and text
  std::uint32_t partitions = 0;   ///< of the topic that gets the records; 0: it is a stream
  bool keeps_partitions = false;  ///< printed records stay in the partition that they name
  /// Called once for each kind of thing that is skipped, guessed or stored as bytes.
  std::function<void(const std::string&)> warn{};
};

/// Reads from `descriptor`, but does not close it. Not thread-safe. A batch exceeds batch_bytes_max
/// only if it is a single record.
class line_source {
public:
  line_source(int descriptor, line_source_options options);

  /// Returns the next batch, or nullopt at the end of the input. If more input is not available
  /// yet, returns the records read so far; if there are none, waits.
  /// invalid_argument: an invalid record or damaged input (names input and line), reported after
  /// all records before it were returned; io_error: cannot read; unavailable: interrupted.
  [[nodiscard]] result<std::optional<line_batch>> next();

  /// Skips the first lines without checking them, but reads a CSV header. invalid_argument: there
  /// are fewer, or the input is damaged.
  [[nodiscard]] status skip_lines(std::uint64_t count);

  /// Number of the first line that was neither returned nor skipped, from 1.
  [[nodiscard]] std::uint64_t next_line() const { return next_line_; }

  /// After invalid_argument: the line after the invalid record. nullopt: skipping does not help.
  [[nodiscard]] std::optional<std::uint64_t> line_after_invalid() const { return after_invalid_; }

  /// After invalid_argument: true if the input is truncated, or cannot be unpacked.
  [[nodiscard]] bool is_damaged() const { return is_damaged_; }

  /// True if next() never waits for a writer.
  [[nodiscard]] bool is_regular_file() const { return input_.is_regular_file(); }

  /// See text_input::may_be_wrong().
  [[nodiscard]] bool may_be_wrong() const { return input_.may_be_wrong(); }

  /// True if the input has turned out to be compressed or not UTF-8, so that its size says little.
  [[nodiscard]] bool is_converted() const { return input_.is_converted(); }

  /// True if the only record so far is a JSON array, as in an export.
  [[nodiscard]] bool is_one_array() const { return is_one_array_; }
  /// True if the input is taken as plain JSON, but starts like the output of `cairn read`.
  [[nodiscard]] bool is_printed() const { return is_printed_; }

private:
  struct pending_record {
    std::string_view text;  // in buffer_, joiner_ or object_, which do not change while it waits
    bool is_bytes = false;
    std::optional<std::uint16_t> partition{};
  };

  [[nodiscard]] result<input_state> fill(bool wait);
  [[nodiscard]] bool line_is_too_long() const;
  void check_start();
  void detect_cr_line_ends();
  // The next complete line in the buffer; the last line of the input may lack its newline.
  [[nodiscard]] std::optional<std::string_view> take_line();
  // Sets pending_ or deferred_, unless the input has ended or has nothing yet.
  [[nodiscard]] status read_record(bool wait);
  [[nodiscard]] status skip_to(std::uint64_t line);
  [[nodiscard]] bool needs_header() const {
    return options_.format == line_format::csv && !has_header_;
  }
  [[nodiscard]] status read_header();
  void take_csv(std::string_view line);
  [[nodiscard]] bool skips_repeated_header();
  void take_text(std::string_view line);
  void take_json(std::string_view line);
  void take_printed(std::string_view line);
  void place_printed(std::string_view stream);
  void join_json(std::string_view line);
  void label_pending(std::string_view text);
  void add_pending(line_batch& batch);
  [[nodiscard]] bool refuse_other_file(std::string_view line);
  void refuse_json_line(std::string_view line, const std::string& why);
  void refuse_joined(const std::string& why);
  void refuse(std::string_view why, std::optional<std::uint64_t> after);

  text_input input_;
  line_source_options options_;
  json_joiner joiner_;
  csv_header header_;
  csv_row row_;
  std::string object_;                       // row_ as JSON, or a printed record
  std::optional<std::string> source_topic_;  // of the first printed record; empty after a warning
  std::string labels_;  // of pending_, with a newline; empty without options_.labels
  std::string buffer_;
  std::size_t taken_ = 0;    // bytes of buffer_ already returned
  std::size_t scanned_ = 0;  // no newline between taken_ and here
  bool at_end_ = false;
  bool start_checked_ = false;
  bool skips_start_ = false;
  bool lines_end_with_cr_ = false;
  bool is_damaged_ = false;
  bool any_record_ = false;
  bool is_one_array_ = false;
  bool is_printed_ = false;
  bool has_skipped_event_ = false;
  bool has_doubted_string_ = false;
  bool has_moved_partition_ = false;
  bool has_header_ = false;
  // Invariant: next_line_ <= line_. The lines between them are those of the current record.
  std::uint64_t next_line_ = 1;
  std::uint64_t line_ = 1;          // the line that take_line() returns next
  std::uint64_t input_bytes_ = 0;   // taken since the last record
  std::size_t previous_count_ = 0;  // of the last batch
  std::size_t previous_bytes_ = 0;
  std::optional<pending_record> pending_;
  std::optional<error> deferred_;
  std::optional<error> damage_ahead_;  // at the end of buffer_, met while looking for the header
  std::optional<std::uint64_t> after_invalid_;
};

}  // namespace cairn::cli
