#pragma once
// `list` for the commands that also list without it, such as `cairn quotas`.

#include <CLI/CLI.hpp>
#include <functional>

namespace cairn::cli {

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
