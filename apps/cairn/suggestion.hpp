#pragma once
// Suggestions for unknown commands.

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace cairn::cli {

/// The command that `word` most likely means, with its parents: a subcommand of this name ("cluster
/// members" for "members"), or one with a similar name. Empty: none.
[[nodiscard]] std::string similar_command(const CLI::App& root, const std::string& word);

/// The options that `word` most likely means, among those of the parsed command and its parents.
[[nodiscard]] std::vector<std::string> similar_options(const CLI::App& root,
                                                       const std::string& word);

/// The names of the commands below `group`, separated by commas.
[[nodiscard]] std::string command_names(const CLI::App& group);

}  // namespace cairn::cli
