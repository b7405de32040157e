#include "apps/cairn/commands.hpp"
#include "net/client/answers.hpp"
#include "net/tls/certificate.hpp"
#include "net/tls/watched_files.hpp"

#include <cstdlib>
#include <fmt/format.h>

namespace cairn::cli {

namespace {

/// Options for the node of a data directory, from its ports.json. Without that file, the usual
/// options apply: the node may have another directory, as with --dev.
net::client_options local_node_options(command_session& session) {
  net::client_options options = client_options_of(session.options);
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

status run_ready(command_session& session, bool in_sync) {
  const auto body = session.api().readiness(in_sync);
  if (!body) return body.error();
  session.tell(*body + '\n');
  return {};
}

status run_joining(command_session& session) {
  const auto answer = session.api().readiness();
  if (answer) return session.end_with(exit_failed);
  const auto& refused = session.client().failure().refused;
  if (refused && refused->state == "joining") return {};
  return answer.error();
}

}  // namespace

void add_ready_command(CLI::App& app, command_session& session) {
  auto* ready = app.add_subcommand("ready", "Exit with 0 if the node is ready, for health checks");
  ready->footer("Example:\n  cairn --timeout 2 --quiet ready && echo serving\n");
  auto* joining =
      ready->add_flag("--joining")
          ->description("Exit with 0 only if the node is empty and waits to join a cluster");
  const auto* in_sync =
      ready->add_flag("--in-sync")
          ->description("Exit with 0 only if it has joined and caught up; its disk may be full")
          ->excludes(joining);
  const auto* local = ready->add_flag("--local")->description(
      "If a node runs in CAIRN_DATA_DIR, ask it, with its own address and TLS files");
  add_output_option(*ready, session, "json");
  ready->callback(session.callback([&session, joining, in_sync, local] {
    status connected = *local ? session.connect(local_node_options(session)) : session.connect();
    if (!connected) return connected;
    return *joining ? run_joining(session) : run_ready(session, in_sync->count() > 0);
  }));
}

}  // namespace cairn::cli
