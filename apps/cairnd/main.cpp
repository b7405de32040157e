// cairnd: runs a node.

#include "apps/cairnd/accept_loss_command.hpp"
#include "apps/cairnd/dev_node.hpp"
#include "apps/cairnd/memory_shares.hpp"
#include "apps/cairnd/node.hpp"
#include "apps/cairnd/recover_command.hpp"
#include "apps/config/node_config.hpp"

#include <csignal>
#include <cstdio>
#include <fmt/format.h>
#include <malloc.h>

namespace {

/// Makes glibc return freed memory to the system. By default it raises its mmap threshold whenever
/// a large block is freed. Later blocks then fragment the heaps of many threads: clients that
/// aborted reads left 1.9 GB behind. operator_new.cpp caches a few large blocks to save page
/// faults.
void bound_retained_memory() {
  constexpr int k_mapped_from_bytes = 128 * 1024;
  constexpr int k_trim_from_bytes = 1024 * 1024;
  constexpr int k_arenas_max = 4;
  mallopt(M_MMAP_THRESHOLD, k_mapped_from_bytes);
  mallopt(M_TRIM_THRESHOLD, k_trim_from_bytes);
  mallopt(M_ARENA_MAX, k_arenas_max);
}

}  // namespace

int main(int argc, char** argv) {
  using namespace cairn;
  // Log rotation sends it, and so does a lost terminal. There is nothing to do: the log goes to
  // stderr, and files are reloaded when they change.
  static_cast<void>(std::signal(SIGHUP, SIG_IGN));
  bound_retained_memory();
  apps::fit_to_data_limit();
  if (argc > 1 && std::string_view(argv[1]) == "recover")
    return apps::run_recover(argc - 1, argv + 1);
  if (argc > 1 && std::string_view(argv[1]) == "accept-loss")
    return apps::run_accept_loss(argc - 1, argv + 1);
  auto line = apps::read_command_line({argv + 1, argv + argc}, apps::config_sources::of_process());
  if (!line) {
    fmt::print(stderr, "cairnd: {}\nTry 'cairnd --help'.\n", line.error().detail);
    return apps::k_exit_bad_configuration;
  }
  if (line->text) {
    fmt::print("{}", *line->text);
    return apps::k_exit_ok;
  }
  if (line->config.dev.on && !line->config.given.contains("data-dir")) {
    if (const status made = apps::use_temporary_directory(line->config); !made) {
      fmt::print(stderr, "cairnd: {}\n", made.error().detail);
      return apps::k_exit_failed;
    }
  } else {
    apps::keep_named_directory(line->config.data_dir);
  }
  return apps::run_node(line->config,
                        {.grpc = net::rpc::grpc_protocol, .kafka = net::kafka::kafka_protocol});
}
