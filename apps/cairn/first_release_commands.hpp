#pragma once
// Commands and options of the first release (UPGRADING.md). They belong to no group, which
// hides them from the help, from completion and from suggestions.

#include "apps/cairn/append/append_session.hpp"

#include <CLI/CLI.hpp>

namespace cairn::cli {

/// Adds `cairn logs`, and --log to the commands that had it. @pre `app` has today's commands.
void add_first_release_commands(CLI::App& app, const global_options& global, int& code);

/// Adds --at and --unconditional to `cairn append`. `settings` outlives the parser.
void add_first_release_append_options(CLI::App& append, append_settings& settings);

}  // namespace cairn::cli
