// storage_bench: compares the storage engine with bare system calls. See
// docs/internals/performance.md.

#include "bench/storage_bench.hpp"

#include "storage/files/posix_env.hpp"

#include <CLI/CLI.hpp>

int main(int argc, char** argv) {
  using namespace cairn::bench;
  CLI::App app{
      "Measures appends, reads and opening a log. Compare only ratios within a run: absolute "
      "results vary with the machine's load."};
  std::string dir = default_scratch_parent();
  std::string json;
  std::vector<std::string> only;
  storage_options options;
  app.add_option("--dir", dir, "directory for the files, on the disk to measure")
      ->capture_default_str();
  app.add_option("--json", json, "also write the results to this file");
  app.add_option("--rounds", options.rounds, "alternating rounds; the medians are reported")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  app.add_option("--only", only, "parts to run; default all")
      ->check(CLI::IsMember({"append", "sustained", "read", "open"}))
      ->delimiter(',');
  app.add_flag("--smoke", options.smoke, "only check that it runs");
  CLI11_PARSE(app, argc, argv);

  const auto env = cairn::storage::make_posix_env();
  const scratch_dir scratch(dir);
  results metrics;
  const auto wanted = [&](std::string_view part) {
    return only.empty() || std::find(only.begin(), only.end(), part) != only.end();
  };
  if (wanted("append")) measure_appends(*env, scratch, options, metrics);
  if (wanted("sustained")) measure_sustained_appends(*env, scratch, options, metrics);
  if (wanted("read")) measure_reads(*env, scratch, options, metrics);
  if (wanted("open")) measure_opens(*env, scratch, options, metrics);
  if (options.smoke) fmt::print("smoke run with tiny sizes: the results mean nothing\n");
  metrics.print(stdout);
  if (!json.empty() && !metrics.write_json(json)) die("cannot write " + json);
  return 0;
}
