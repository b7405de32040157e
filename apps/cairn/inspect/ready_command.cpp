#include "apps/cairn/commands.hpp"
#include "apps/session/options.hpp"
#include "net/client/answers.hpp"
#include "net/tls/certificate.hpp"
#include "net/tls/watched_files.hpp"

#include <cstdlib>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

/// Options for the node of a data directory, from its ports.json. Without that file, the usual
/// options apply: the node may have another directory, as with --dev.
net::client_options local_node_options(const global_options& global) {
  net::client_options options = client_options_of(global);
  const char* const directory = std::getenv("CAIRN_DATA_DIR");
  const auto file =
      net::read_small_file(fmt::format("{}/ports.json", directory != nullptr ? directory : "data"));
  if (!file) return options;
  const auto ports = net::answer_object(*file);
  std::string address = net::text_of(ports, "http");
  // [::] takes IPv4 too, and many containers have no [::1].
  if (address.starts_with("0.0.0.0:") || address.starts_with("[::]:"))
    address.replace(0, address.rfind(':'), "127.0.0.1");
  const auto& tls = net::object_of(ports, "tls");
  options.servers = (tls.empty() ? "http://" : "https://") + address;
  options.credentials = {};
  if (tls.empty()) return options;
  options.credentials.ca_file = net::text_of(tls, "ca");
  options.credentials.key_file = net::text_of(tls, "key");
  if (tls.contains("key")) options.credentials.cert_file = net::text_of(tls, "cert");
  // The certificate need not name the loopback address, so we expect a name that it does have.
  const auto certificate = net::read_small_file(net::text_of(tls, "cert"));
  const auto hosts = net::hosts_of(certificate ? *certificate : "");
  if (!hosts.empty()) options.cluster_host = hosts.front();
  return options;
}

int run_ready(net::log_client& client, const global_options& global, bool in_sync) {
  const auto body = client.get(in_sync ? "/readyz?check=in-sync" : "/readyz");
  if (!body) return report_failure(client, body.error(), global);
  if (!global.quiet) fmt::print("{}\n", *body);
  return exit_ok;
}

int run_joining(net::log_client& client, const global_options& global) {
  const auto answer = client.get("/readyz");
  if (answer) return exit_failed;
  const auto& refused = client.failure().refused;
  if (refused && refused->state == "joining") return exit_ok;
  return report_failure(client, answer.error(), global);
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
  const auto* local = ready->add_flag("--local")->description(
      "If a node runs in CAIRN_DATA_DIR, ask it, with its own address and TLS files");
  const auto output = std::make_shared<std::string>("json");
  add_output_option(*ready, *output);
  ready->callback([output, &global, &code, joining, in_sync, local] {
    const auto client =
        open_client(*local ? local_node_options(global) : client_options_of(global));
    code = !client    ? exit_usage
           : *joining ? run_joining(*client, global)
                      : run_ready(*client, global, in_sync->count() > 0);
  });
}

}  // namespace cairn::cli
