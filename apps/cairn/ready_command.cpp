#include "apps/cairn/choice.hpp"
#include "apps/cairn/commands.hpp"

#include <fmt/format.h>

namespace cairn::cli {

namespace {

int run_ready(const global_options& global, bool in_sync) {
  const char* const target = in_sync ? "/readyz?check=in-sync" : "/readyz";
  return with_response(global, target, [&](net::log_client&, const std::string& body) {
    if (!global.quiet) fmt::print("{}\n", body);
    return exit_ok;
  });
}

int run_joining(const global_options& global) {
  auto client = open_client(global);
  if (!client) return exit_usage;
  const auto answer = client->get("/readyz");
  if (answer) return exit_failed;
  const auto& refused = client->failure().refused;
  if (refused && refused->state == "joining") return exit_ok;
  return report_failure(*client, answer.error(), global);
}

}  // namespace

void add_ready_command(CLI::App& app, const global_options& global, int& code) {
  auto* ready = app.add_subcommand("ready", "Exit with 0 if the node is ready, for health checks");
  ready->footer("Example:\n  cairn --timeout 2 --quiet ready && echo serving\n");
  auto* joining =
      ready->add_flag("--joining")
          ->description("Exit with 0 only if the node is empty and waits to join a cluster");
  const auto* in_sync =
      ready->add_flag("--in-sync")
          ->description("Exit with 0 only if it votes and has caught up; its disk may be full")
          ->excludes(joining);
  const auto output = std::make_shared<std::string>("json");
  add_output_option(*ready, *output);
  ready->callback([output, &global, &code, joining, in_sync] {
    code = *joining ? run_joining(global) : run_ready(global, in_sync->count() > 0);
  });
}

}  // namespace cairn::cli
