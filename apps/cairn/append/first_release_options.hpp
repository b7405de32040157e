#pragma once
// Options of the first release (UPGRADING.md). They belong to no group, which
// hides them from the help, from completion and from suggestions.

#include "apps/cairn/append/append_session.hpp"

#include <CLI/CLI.hpp>

namespace cairn::cli {

/// Adds --log, the old name of --stream. @pre `command` has --stream
void add_log_option(CLI::App& command, std::function<void()> on_given);

/// Adds --at and --unconditional to `cairn append`. `settings` outlives the parser.
void add_first_release_append_options(CLI::App& append, append_settings& settings);

}  // namespace cairn::cli
