#pragma once
// Consecutive records of an input, which are stored with one append.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::cli {

/// Where a record is in the input. Lines count from 1.
struct line_record {
  std::uint64_t first_line = 1;
  std::uint64_t next_line = 1;               ///< after its last line
  std::uint64_t input_bytes = 0;             ///< with the blank lines before it
  bool is_bytes = false;                     ///< not JSON, but a line of text that is not UTF-8
  std::optional<std::uint16_t> partition{};  ///< nothing: its key chooses one
};

struct line_batch {
  /// Invariant: `body` has one line for each of `records`: its JSON value, or its bytes.
  std::vector<line_record> records;
  std::string body;
  /// Empty, or a line for each record: record_labels::members_for().
  std::string labels{};
  bool has_objects = false;  ///< the lines of `body` are whole records: printed_record::object
  bool has_text = false;     ///< the JSON strings in `body` are stored as plain text

  [[nodiscard]] std::uint64_t count() const { return records.size(); }
  [[nodiscard]] std::uint64_t input_bytes() const;
  /// @pre not empty
  [[nodiscard]] std::uint64_t first_line() const { return records.front().first_line; }
  [[nodiscard]] std::uint64_t next_line() const { return records.back().next_line; }

  /// Removes the first records, and returns them. @pre `front_count` <= count()
  [[nodiscard]] line_batch take_front(std::size_t front_count);

  [[nodiscard]] bool has_bytes() const;
  [[nodiscard]] bool is_ndjson() const {
    return !has_objects && !has_text && labels.empty() && !has_bytes();
  }
  /// Passes on each record of records_body(). A key is its first member.
  void for_each_object(const std::function<void(const line_record&, std::string_view)>& take) const;
  /// The records as application/vnd.cairn.records+json, which can carry bytes and labels.
  [[nodiscard]] std::string records_body() const;
};

/// "line 3", or "lines 3 to 7" for `next_line` 8.
[[nodiscard]] std::string lines_text(std::uint64_t first_line, std::uint64_t next_line);

}  // namespace cairn::cli
