#pragma once
// Options and words that many commands have.

#include "apps/session/session.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <map>
#include <string>
#include <type_traits>
#include <vector>

namespace cairn::cli {

/// Converts a word to its enum value. The error for an unknown word lists the valid ones. (CLI11's
/// CheckedTransformer cannot print enum classes.)
template <class Enum>
[[nodiscard]] CLI::Validator choice_of(std::map<std::string, Enum> values) {
  return CLI::Validator(
      [values = std::move(values)](std::string& word) -> std::string {
        const auto found = values.find(word);
        if (found != values.end()) {
          word = std::to_string(static_cast<std::underlying_type_t<Enum>>(found->second));
          return {};
        }
        std::string known;
        for (const auto& [name, value] : values)
          known += (known.empty() ? "" : ", ") + name;
        return fmt::format("'{}': expected one of {}", word, known);
      },
      "");
}

/// Adds --json, and --output, which is "json" or `usual`.
inline void add_output_option(CLI::App& command, command_session& session, const std::string& usual,
                              const std::string& help = {}) {
  std::vector<std::string> forms{usual};
  if (usual != "json") forms.emplace_back("json");
  const auto take = [&session](const std::string& form) { session.options.json = form == "json"; };
  command
      .add_option_function<std::string>(
          "--output,-o", take, help.empty() ? fmt::format("{}", fmt::join(forms, " or ")) : help)
      ->check(CLI::IsMember(forms))
      ->default_str(usual);
  command.add_flag_callback(
      "--json,-j", [take] { take("json"); }, "The same as -o json");
}

/// Runs `list` for `cairn COMMAND` and for `cairn COMMAND list`. Both take the options of
/// `command`.
inline void add_list_word(CLI::App& command, std::function<void()> list) {
  command.require_subcommand(0, 1);
  const CLI::App* const word =
      command.add_subcommand("list", "The same as 'cairn " + command.get_name() + "'")
          ->footer("Example:\n  cairn " + command.get_name() + " list -o json\n");
  command.callback([&command, word, list = std::move(list)] {
    if (command.get_subcommands().empty() || word->parsed()) list();
  });
}

}  // namespace cairn::cli
