#pragma once
// The whole of the program `cairn`. It is a library, so that it shares a unit with the commands,
// which include the same large headers.

namespace cairn::cli {

/// Runs the command that the arguments of main() name, and returns the exit code. Prints errors.
int run_command_line(int argc, char** argv);

}  // namespace cairn::cli
