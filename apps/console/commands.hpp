#pragma once
// The table of console commands: name, arguments, questions to the nodes, output. The shell runs
// those that continue until stopped (top, watch, events --follow).

#include "apps/console/asker.hpp"
#include "apps/session/screen.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::console {

/// The kind of an argument determines how it is checked and completed.
enum class word_kind : std::uint8_t {
  text,
  number,
  node,
  actor,
  metric,
  event_kind,
  topic,
  command,
};

struct positional {
  std::string_view name;
  word_kind kind = word_kind::text;
  bool required = false;
  bool rest = false;  ///< takes all following words
};

struct option {
  std::string_view name;   ///< including the hyphens
  std::string_view value;  ///< placeholder for its value; empty: a switch
  word_kind kind = word_kind::text;
  std::string_view help;
};

/// A parsed command line.
struct arguments {
  std::vector<std::string> words;
  std::map<std::string, std::string, std::less<>> options;
  bool wants_json = false;  ///< which has the whole answer

  [[nodiscard]] bool has(std::string_view option) const { return options.contains(option); }
  /// Empty if not given.
  [[nodiscard]] std::string value(std::string_view option) const;
  [[nodiscard]] std::string word(std::size_t at) const {
    return at < words.size() ? words[at] : "";
  }
  /// Converts an argument that parse() has checked to be a number.
  [[nodiscard]] static std::uint64_t number(const std::string& text, std::uint64_t otherwise);
};

struct command {
  std::string_view name;
  std::string_view summary;  ///< one line for the list of commands
  std::string_view help;     ///< describes the output
  std::vector<positional> positionals;
  std::vector<option> options;
  result<document> (*ask)(asker&, const arguments&) = nullptr;  ///< null: run by the shell
  std::string (*print)(const document&, const arguments&, const screen&) = nullptr;
};

/// In the order of the list.
[[nodiscard]] const std::vector<command>& commands();
/// Null: unknown command.
[[nodiscard]] const command* find_command(std::string_view name);
/// "streams [PREFIX] [--node NODE]".
[[nodiscard]] std::string usage_of(const command& of);

/// Splits a line at blanks. Supports '...', "..." and \ as a shell does. invalid_argument:
/// unterminated quote.
[[nodiscard]] result<std::vector<std::string>> split_words(std::string_view line);

/// `given` excludes the command's name. invalid_argument names the wrong word.
[[nodiscard]] result<arguments> parse(const command& of, const std::vector<std::string>& given);

/// The list of commands, or the description of one.
[[nodiscard]] std::string help_text(const screen& on);
[[nodiscard]] std::string help_text(const command& of, const screen& on);
/// "unknown command "x"; did you mean "y"?"
[[nodiscard]] std::string unknown_command_text(std::string_view name);

/// {"command", "via", "time_ms", "answers": [{"node", ...} or {"node", "error"}], ...}.
[[nodiscard]] boost::json::object to_json(const document& learned);

/// A line for each node without an answer: "n3 does not answer: ...".
[[nodiscard]] std::string silent_nodes_text(const document& learned, const screen& on);

// One file per group of commands.
void add_node_commands(std::vector<command>& to);
void add_actor_commands(std::vector<command>& to);
void add_raft_commands(std::vector<command>& to);
void add_log_commands(std::vector<command>& to);
void add_event_commands(std::vector<command>& to);
void add_trace_command(std::vector<command>& to);
void add_explain_command(std::vector<command>& to);
void add_shell_commands(std::vector<command>& to);

}  // namespace cairn::console
