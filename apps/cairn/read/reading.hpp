#pragma once
// What `cairn read` and `cairn tail` do once their options are understood.

#include "apps/cairn/read/read_start.hpp"
#include "apps/cairn/read/record_printer.hpp"
#include "apps/session/session.hpp"

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace cairn::cli {

inline constexpr std::uint64_t k_page_records = 10'000;
inline constexpr std::uint64_t k_no_limit = ~std::uint64_t{0};
inline constexpr std::chrono::seconds k_long_poll{10};
/// With a filter, a cursor moves past other records only when a wait ends.
inline constexpr std::chrono::seconds k_filtered_poll{1};

struct reading_plan {
  std::optional<std::string> stream;  ///< nothing: the stream `default`, or the log
  std::optional<std::string> prefix;  ///< nothing: that of the cursor, or all streams
  start_option start;
  bool from_last = false;  ///< start with the last record of each stream
  std::optional<unix_ms> since;
  std::optional<unix_ms> until;  ///< not included; never with `cursor` or `follow`
  std::vector<std::string> where;
  std::string cursor;  ///< moves past the printed records
  bool follow = false;
  std::uint64_t limit = k_no_limit;
  print_format format = print_format::ndjson;
};

// With a cursor, these two print a page and then move it, so a crash repeats at most one page.
// @pre the session is connected

status print_stream_records(const reading_plan& plan, command_session& session);
status print_log_records(const reading_plan& plan, command_session& session);

/// For a cursor that exists: warns if the plan names another place to start.
void mention_unused_start(const reading_plan& plan, command_session& session);

/// Tells once that no record had a field of the filter, unless some page of the read had it.
class filter_warning {
public:
  void add_page(const std::string& warning, bool fields_found);
  /// For when the read has reached the end.
  void show();

private:
  std::string text_;
  bool is_settled_ = false;
};

}  // namespace cairn::cli
