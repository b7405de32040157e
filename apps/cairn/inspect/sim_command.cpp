#include "apps/cairn/commands.hpp"
#include "apps/cairn/inspect/sim_options.hpp"
#include "apps/session/numbers.hpp"

#include <cerrno>
#include <filesystem>
#include <fmt/format.h>
#include <unistd.h>

namespace cairn::cli {

namespace {

/// Replaces this process with the cairn-sim in its own folder. Returns only if that fails.
status execute_simulator(const sim_options& options, command_session& session) {
  std::error_code problem;
  const auto self = std::filesystem::read_symlink("/proc/self/exe", problem);
  if (problem)
    return session.fail("cannot find the simulator without /proc/self/exe: " + problem.message());
  const std::string program = (self.parent_path() / "cairn-sim").string();
  if (interrupted()) return session.end_with(exit_interrupted);
  ::execl(program.c_str(), program.c_str(), std::to_string(options.seed).c_str(),
          std::to_string(options.seeds).c_str(), fmt::format("{}", options.minutes).c_str(),
          std::to_string(options.nodes).c_str(), options.changes.c_str(),
          options.keep_going ? "1" : "0", options.verbose ? "1" : "0",
          session.options.quiet ? "1" : "0", session.options.json ? "json" : "text", nullptr);
  problem.assign(errno, std::generic_category());
  return session.fail(fmt::format("cannot run the simulator {}: {}. Install cairn-sim beside cairn",
                                  program, problem.message()));
}

}  // namespace

void add_sim_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<sim_options>();
  auto* command = app.add_subcommand("sim", "Test simulated clusters with injected faults");
  command
      ->add_option(
          "--seed", options->seed,
          "First seed, or the only one without -n and --minutes. A seed determines its whole run")
      ->transform(whole_number(1, ~std::uint64_t{0} / 2));
  command->add_option("--seeds,-n", options->seeds, "Number of seeds (default: 100)")
      ->transform(whole_number(1, std::uint64_t{1} << 40U));
  command->add_option("--minutes", options->minutes, "Run more seeds until the time is up")
      ->check(decimal_number(0.01, 100'000.0));
  command->add_option("--nodes", options->nodes, "Nodes per cluster (default: random)")
      ->transform(whole_number(3, 7));
  command
      ->add_option(
          "--set", options->changes,
          "Change the parameters that each seed has drawn, in this order. NAME=NUMBER sets "
          "one, 'calm' resets all to their defaults (plain clients, no faults), and NAME alone "
          "restores its drawn value. -v prints a run's parameters")
      ->option_text("CHANGE,...");
  command->add_flag("--keep-going,-k", options->keep_going,
                    "Print one line per failed seed and continue");
  command->add_flag("--verbose,-v", options->verbose, "Print parameters and results of each run");
  add_output_option(*command, session, "text");
  command->footer(
      "All nodes run in this process with simulated disks, networks and clocks, in virtual time.\n"
      "If a run violates a guarantee, the command prints its parameters, its latest events and\n"
      "the command to repeat it.\n\n"
      "Exit codes: 0 all guarantees held; 1 a run failed; 2 wrong usage; 130 interrupted.\n\n"
      "Examples:\n"
      "  cairn sim --seeds 300\n"
      "  cairn sim --minutes 10 --nodes 5\n"
      "  cairn sim --seed 4711 -v\n"
      "  cairn sim --seed 4711 --set calm,kill_ms=2000,rot_ms=500\n");
  command->callback(session.callback(execute_simulator, options));
}

}  // namespace cairn::cli
