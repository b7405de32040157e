#pragma once
// What commands use without a session, also in threads and for each record: global options, exit
// codes, messages, signals and buffered output.

#include "net/client/log_client.hpp"
#include "net/explain/human.hpp"
#include "storage/base/result.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <fmt/format.h>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::cli {

using console::bytes_text;
using console::count_of;
using console::count_text;
using console::duration_text;

/// Documented in `cairn --help`; scripts depend on them.
enum exit_code : int {
  exit_ok = 0,
  exit_failed = 1,       ///< refused by the node, invalid input, or damaged data
  exit_usage = 2,        ///< invalid command line
  exit_unreachable = 3,  ///< no node answered; nothing has changed
  exit_unknown = 4,      ///< a write may have happened
  exit_interrupted = 130,
};

inline constexpr std::string_view k_exit_codes_help =
    "Exit codes: 0 success; 1 failure (see stderr); 2 wrong usage; 3 no node reachable;\n"
    "4 a write may have happened; 130 interrupted.";

/// Options of all subcommands.
struct global_options {
  /// The default port, then those of scripts/up.
  std::string servers = "127.0.0.1:8080,127.0.0.1:8081,127.0.0.1:8082,127.0.0.1:8083";
  net::client_credentials credentials;
  double timeout_s = 30;
  double retry_s = 0;
  bool quiet = false;
  bool json = false;  ///< -o json, for the commands that have it
  bool yes = false;   ///< --yes, for the commands that have it
};

/// Set by SIGINT and SIGTERM after install_interrupt_handler().
[[nodiscard]] const std::atomic<bool>& interrupted();
/// The first signal sets the flag, the second one ends the process.
void install_interrupt_handler();

/// Options for a client that ends its calls on a signal, and reads from the node that the user
/// named.
[[nodiscard]] net::client_options client_options_of(const global_options& options);

/// For a command that is printed as advice: the flags that take it to the same cluster.
[[nodiscard]] std::vector<std::string> connection_words(const global_options& options);
[[nodiscard]] std::string quoted_for_shell(const std::string& word);

/// Prints "cairn: ..." to stderr; on a terminal, with control characters made visible.
void print_error(std::string_view sentence);
/// The same with "warning: ". --quiet does not suppress it.
template <class... Args>
void print_warning(fmt::format_string<Args...> format, Args&&... args) {
  print_error("warning: " + fmt::format(format, std::forward<Args>(args)...));
}

/// The exit code after a failed call.
[[nodiscard]] int exit_code_of(const net::client_failure& failure);

/// Prints why a call failed and what to do; returns the exit code.
int report_failure(const net::log_client& client, const error& why, const global_options& options);

/// True if `name` can be a node id. Such names need no escaping in a URL.
[[nodiscard]] bool is_plain_name(std::string_view name);

/// From now on the process ends as soon as the reader of standard output exits (`cairn tail -f |
/// head -1`), not only at the next write.
void end_without_reader();

/// Buffered output, usually to stdout. Ends the process quietly when the reader has exited.
class output {
public:
  explicit output(int descriptor = 1);
  ~output() { flush(); }
  output(const output&) = delete;
  output& operator=(const output&) = delete;
  void write(std::string_view text);
  void flush();
  [[nodiscard]] bool is_terminal() const { return is_terminal_; }

private:
  int descriptor_;
  bool is_terminal_;
  std::string buffer_;
};

}  // namespace cairn::cli
