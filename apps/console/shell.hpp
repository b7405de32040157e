#pragma once
// Runs command lines and prints the results, for the interactive console, -c and pipes.

#include "apps/console/commands.hpp"

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::console {

/// Output and keys. The real implementation is terminal_io; tests use a fake.
class console_io {
public:
  virtual ~console_io() = default;
  virtual void out(std::string_view text) = 0;
  virtual void err(std::string_view text) = 0;
  /// The current screen; windows can be resized.
  [[nodiscard]] virtual screen on() = 0;
  /// True if keys can be read while a command runs.
  [[nodiscard]] virtual bool has_keys() const = 0;
  /// Waits at most `time` for a key. nullopt: none, or interrupted.
  virtual std::optional<char> wait_key(std::chrono::milliseconds time) = 0;
  /// Enters and leaves full-screen mode for top and watch, with unbuffered keys. Calls nest.
  virtual void begin_full_screen() = 0;
  virtual void end_full_screen() = 0;
};

class shell {
public:
  struct options {
    bool json = false;
    bool interactive = false;  ///< print errors without the program's name
  };

  shell(asker& ask, console_io& io, options with) : ask_(ask), io_(io), options_(with) {}

  /// Runs a line and returns its exit code (apps/session/context.hpp). Ignores blank lines and
  /// comments (#).
  int run_line(std::string_view line);
  /// True after `quit`.
  [[nodiscard]] bool done() const { return done_; }
  /// "n1> ", or "(not connected)> ".
  [[nodiscard]] std::string prompt() const;
  /// Prints notices of the inspector.
  void print_notices();

private:
  int run(const command& what, const arguments& given);
  int run_once(const command& what, const arguments& given);
  int run_help(const arguments& given);
  int run_watch(const arguments& given);
  int run_top(const arguments& given);
  int run_follow(const arguments& given);
  int fail(const error& why, const command* what);
  int fail_of(const error& why, const command& what);
  int complain(const std::string& sentence, int code);
  void print_json(const boost::json::object& value);

  asker& ask_;
  console_io& io_;
  const options options_;
  bool done_ = false;
};

/// The exit code for a failed question.
[[nodiscard]] int exit_code_of(const error& why);

}  // namespace cairn::console
