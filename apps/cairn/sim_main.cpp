// cairn-sim: runs the seeds for `cairn sim`. It is a program of its own, so that nobody has to
// compile the simulator to get the command line.
#include "apps/cairn/inspect/sim_options.hpp"
#include "apps/session/context.hpp"
#include "apps/sim/run.hpp"

#include <charconv>
#include <chrono>
#include <cstdio>
#include <fmt/format.h>
#include <unistd.h>

namespace cairn::cli {

namespace {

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

int run_sim(const sim_options& options) {
  const auto begin = steady::now();
  const bool timed = options.minutes > 0;
  const std::uint64_t count = options.seeds != 0
                                  ? options.seeds
                                  : (timed ? ~std::uint64_t{0} : (options.seed != 0 ? 1 : 100));
  std::uint64_t seed = options.seed != 0 ? options.seed : 1;
  totals sum;
  std::FILE* const details = options.json ? stderr : stdout;
  sim_progress progress(!options.quiet);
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
  if (options.json) {
    fmt::print(
        "{{\"runs\":{},\"failed\":{},\"appends\":{},\"reads\":{},\"leaders\":{},\"restarts\":{},"
        "\"events\":{}}}\n",
        sum.runs, sum.failed, sum.appends, sum.reads, sum.leaders, sum.restarts, sum.events);
  } else if (!options.quiet) {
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

std::optional<sim_options> sim_options_of(const std::vector<std::string>& words) {
  const auto read = [](const std::string& word, auto& number) {
    const char* const end = word.data() + word.size();
    const auto parsed = std::from_chars(word.data(), end, number);
    return parsed.ec == std::errc{} && parsed.ptr == end;
  };
  sim_options options;
  if (words.size() != 9 || !read(words[0], options.seed) || !read(words[1], options.seeds) ||
      !read(words[2], options.minutes) || !read(words[3], options.nodes))
    return std::nullopt;
  options.changes = words[4];
  options.keep_going = words[5] == "1";
  options.verbose = words[6] == "1";
  options.quiet = words[7] == "1";
  options.json = std::string_view(words[8]) == "json";
  return options;
}

}  // namespace

}  // namespace cairn::cli

int main(int argc, char** argv) {
  using namespace cairn::cli;
  install_interrupt_handler();
  if (const auto options = sim_options_of({argv + 1, argv + argc})) return run_sim(*options);
  print_error("do not run cairn-sim directly: use 'cairn sim' from the same release");
  return exit_usage;
}
