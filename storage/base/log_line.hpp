#pragma once
// Log lines for operators: a level, a component, one sentence, and fields.
//
//   log_warning(log_component::raft).field("log", name).field("peer", id).say("... was refused");
//
// The program chooses the destination (log_sink): a node queues them for standard error
// (apps/logging/node_log.hpp), a test keeps them. Without a sink nothing is logged. Everything here
// is thread-safe, and nothing blocks: a log that nobody reads must not stop the node.
//
// What clients send (keys, values, header values, tokens) never becomes part of a line.

#include <cstdint>
#include <fmt/format.h>
#include <functional>
#include <memory>
#include <optional>
#include <source_location>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

namespace cairn {

/// The source of a line. Each component has its own level; see docs/reference/diagnostics.md.
enum class log_component : std::uint8_t {
  node,        ///< start, end, configuration, data directory
  raft,        ///< elections, leadership, followers, the group's configuration
  log,         ///< writes, segments, retention, disk space
  storage,     ///< recovery at startup
  membership,  ///< failure detection
  cluster,     ///< membership: joins, removals, promotions
  peer,        ///< links between nodes
  gateway,     ///< HTTP requests and connections
  inspect,     ///< operators' questions
};
inline constexpr std::size_t k_log_components = 9;
[[nodiscard]] std::string_view to_string(log_component component);
[[nodiscard]] std::optional<log_component> log_component_of(std::string_view name);

enum class log_level : std::uint8_t { trace, debug, info, warning, error, critical, off };
inline constexpr std::size_t k_log_levels = 7;
[[nodiscard]] std::string_view to_string(log_level level);
[[nodiscard]] std::optional<log_level> log_level_of(std::string_view name);

/// A field of a line. Keys are string literals in snake_case, with the unit last.
struct log_field {
  std::string_view key;
  std::string value;
  bool bare = false;  ///< a number or boolean: no quotes in JSON
};

struct log_record {
  log_component component = log_component::node;
  log_level level = log_level::info;
  std::string message;
  std::vector<log_field> fields;
};

/// Longer messages and values are truncated, and further fields are dropped.
inline constexpr std::size_t k_log_message_bytes_max = 4'096;
inline constexpr std::size_t k_log_value_bytes_max = 512;
inline constexpr std::size_t k_log_fields_max = 16;

/// Receives log lines. Called from any thread; must not block or log.
class log_sink {
public:
  virtual ~log_sink() = default;
  virtual void take(const log_record& line) = 0;
  /// Monotonic milliseconds, for rate limiting.
  [[nodiscard]] virtual std::int64_t monotonic_ms() = 0;
};

/// Sends lines to `sink`; null discards them. Resets the counts of suppressed lines.
/// @returns the previous sink.
std::shared_ptr<log_sink> set_log_sink(std::shared_ptr<log_sink> sink);

/// Disables lines below `level`. The default is info.
void set_log_level(log_component component, log_level level);
[[nodiscard]] log_level log_level_of(log_component component);
/// True if a line at this level would be logged. Costs two loads.
[[nodiscard]] bool log_enabled(log_component component, log_level level);

/// Reports suppressed lines whose interval has ended (see log_line::sparsely). Call about once a
/// second; otherwise the report waits for the next such line.
void tell_log_repeats();
/// Number of lines that sparsely() has suppressed since the program started.
[[nodiscard]] std::uint64_t log_lines_held_back();

/// Builds a line. Use log_warning() or a similar function, in one expression that ends with say().
class [[nodiscard]] log_line {
public:
  /// `observer` gets the finished line before the sink does, whatever the level is set to.
  log_line(log_component component, log_level level, std::function<void(log_record&)> observer = {})
      : on_(observer || log_enabled(component, level)), observer_(std::move(observer)) {
    line_.component = component;
    line_.level = level;
  }

  /// Rate-limits the line: logs the first few from a call site, then a count every ten seconds.
  /// `here` and `which` identify the call site.
  log_line&& sparsely(std::uint64_t which = 0,
                      const std::source_location& here = std::source_location::current()) &&;

  /// Adds a field. Numbers and booleans have no quotes in JSON. Empty strings are omitted.
  template <class T>
  log_line&& field(std::string_view key, const T& value) && {
    if (on_) {
      constexpr bool bare = std::is_arithmetic_v<T>;
      add(key, fmt::format("{}", value), bare);
    }
    return std::move(*this);
  }

  /// Logs the line. Say what happened. For a failure, say what was tried, the effect, and what to
  /// do.
  template <class... Args>
  void say(fmt::format_string<Args...> text, Args&&... args) && {
    if (on_) finish(fmt::vformat(text, fmt::make_format_args(args...)));
  }

private:
  void add(std::string_view key, std::string value, bool bare);
  void finish(std::string message);

  bool on_;
  std::function<void(log_record&)> observer_;
  std::uint64_t place_ = 0;        // 0: not limited
  std::uint64_t held_before_ = 0;  // suppressed here and not yet reported
  log_record line_;
};

inline log_line log_debug(log_component component) {
  return {component, log_level::debug};
}
inline log_line log_info(log_component component) {
  return {component, log_level::info};
}
inline log_line log_warning(log_component component) {
  return {component, log_level::warning};
}
inline log_line log_error(log_component component) {
  return {component, log_level::error};
}
inline log_line log_critical(log_component component) {
  return {component, log_level::critical};
}

}  // namespace cairn
