#include "apps/cairn/choice.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/cairn/numbers.hpp"
#include "apps/sim/run.hpp"

#include <chrono>
#include <cstdio>
#include <fmt/format.h>
#include <unistd.h>

namespace cairn::cli {

namespace {

struct sim_options {
  std::uint64_t seed = 0;
  std::uint64_t seeds = 0;
  double minutes = 0;
  std::uint64_t nodes = 0;
  std::string changes;
  bool keep_going = false;
  bool verbose = false;
  std::string output = "text";
};

using steady = std::chrono::steady_clock;

double seconds_since(steady::time_point begin) {
  return std::chrono::duration<double>(steady::now() - begin).count();
}

/// Totals of all runs.
struct totals {
  std::uint64_t runs = 0;
  std::uint64_t failed = 0;
  std::uint64_t events = 0;
  std::uint64_t appends = 0;
  std::uint64_t reads = 0;
  std::uint64_t leaders = 0;
  std::uint64_t restarts = 0;
  double virtual_s = 0;

  void add(const sim::run_report& report) {
    ++runs;
    failed += report.broken.empty() ? 0 : 1;
    events += report.event_count;
    appends += report.counts.of("appends", "ok");
    reads += report.counts.of("reads", "ok");
    leaders += report.counts.of("cluster", "leaders");
    restarts += report.counts.of("cluster", "restarts");
    virtual_s += static_cast<double>(report.virtual_ns) / 1e9;
  }
};

class sim_progress {
public:
  explicit sim_progress(bool wanted) : enabled_(wanted && ::isatty(STDERR_FILENO) == 1) {}
  ~sim_progress() { clear(); }
  sim_progress(const sim_progress&) = delete;
  sim_progress& operator=(const sim_progress&) = delete;

  void show(std::uint64_t seed, const totals& sum, double elapsed_s) {
    if (!enabled_ || elapsed_s - last_s_ < 0.1) return;
    last_s_ = elapsed_s;
    fmt::print(stderr, "\r\033[Kseed {}: {} runs, {} failed, {} appends, {:.0f} times real time",
               seed, count_text(sum.runs), sum.failed, count_text(sum.appends),
               sum.virtual_s / elapsed_s);
    std::fflush(stderr);
  }
  void clear() {
    if (enabled_) fmt::print(stderr, "\r\033[K");
  }

private:
  bool enabled_;
  double last_s_ = 0;
};

void print_run(std::FILE* to, const sim::seed_result& result) {
  const sim::run_report& r = result.report;
  const sim::counters& n = r.counts;
  fmt::print(to,
             "seed {}: {}, trace {:016x}, {} events, {:.1f} virtual s, appends {} ok {} failed {} "
             "unknown, {} reads, {} leaders, {} restarts\n{}\n{}",
             result.choice.seed, result.ok() ? "ok" : "FAILED", r.trace_hash, r.event_count,
             static_cast<double>(r.virtual_ns) / 1e9, n.of("appends", "ok"),
             n.of("appends", "failed"), n.of("appends", "unknown"), n.of("reads", "ok"),
             n.of("cluster", "leaders"), n.of("cluster", "restarts"), result.config.text(),
             n.text());
}

int run_sim(const sim_options& options, const global_options& global) {
  const auto begin = steady::now();
  const bool timed = options.minutes > 0;
  const std::uint64_t count = options.seeds != 0
                                  ? options.seeds
                                  : (timed ? ~std::uint64_t{0} : (options.seed != 0 ? 1 : 100));
  std::uint64_t seed = options.seed != 0 ? options.seed : 1;
  totals sum;
  std::FILE* const details = options.output == "json" ? stderr : stdout;
  sim_progress progress(!global.quiet);
  for (; sum.runs < count && !interrupted(); ++seed) {
    if (timed && seconds_since(begin) >= options.minutes * 60) break;
    const auto ran = sim::run_seed({seed, options.changes, options.nodes});
    if (!ran) {
      progress.clear();
      print_error(fmt::format("--set, with seed {}: {}", seed, ran.error().detail));
      return exit_usage;
    }
    const sim::seed_result& result = *ran;
    sum.add(result.report);
    if (options.verbose) {
      progress.clear();
      print_run(details, result);
    }
    if (!result.ok()) {
      progress.clear();
      if (options.keep_going) {
        fmt::print(details, "seed {}: {}\n", seed, result.report.broken);
        std::fflush(stdout);  // a run can take hours
      } else {
        fmt::print(details, "{}", result.failure_text());
        break;
      }
      std::fflush(stdout);
    }
    progress.show(seed, sum, seconds_since(begin));
  }
  progress.clear();
  const double elapsed_s = seconds_since(begin);
  if (options.output == "json") {
    fmt::print(
        "{{\"runs\":{},\"failed\":{},\"appends\":{},\"reads\":{},\"leaders\":{},\"restarts\":{},"
        "\"events\":{}}}\n",
        sum.runs, sum.failed, sum.appends, sum.reads, sum.leaders, sum.restarts, sum.events);
  } else if (!global.quiet) {
    fmt::print(
        "{} runs, {} failed: {} appends and {} reads answered, {} leaders, {} restarts, {} events, "
        "{:.0f} virtual s in {:.1f} s ({:.0f} times real time)\n",
        count_text(sum.runs), sum.failed, count_text(sum.appends), count_text(sum.reads),
        count_text(sum.leaders), count_text(sum.restarts), count_text(sum.events), sum.virtual_s,
        elapsed_s, sum.virtual_s / elapsed_s);
  }
  if (sum.failed != 0) return exit_failed;
  return interrupted() ? exit_interrupted : exit_ok;
}

}  // namespace

void add_sim_command(CLI::App& app, const global_options& global, int& code) {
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
  add_output_option(*command, options->output);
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
  command->callback([options, &global, &code] { code = run_sim(*options, global); });
}

}  // namespace cairn::cli
