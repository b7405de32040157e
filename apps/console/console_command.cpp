// `cairn console`: options and the link to a node.
#include "apps/cairn/commands.hpp"
#include "apps/console/console.hpp"
#include "apps/console/observer.hpp"
#include "apps/console/terminal_io.hpp"
#include "apps/session/error_causes.hpp"
#include "apps/session/numbers.hpp"

#include <algorithm>
#include <cstdlib>
#include <fmt/format.h>
#include <memory>

namespace cairn::cli {

namespace {

struct console_flags {
  std::string node;
  std::vector<std::string> commands;
  double timeout_s = 5;
};

/// The peer addresses of the cluster at --server. If no node answers HTTP there, the default peer
/// addresses of this machine, because the console must also work for nodes in trouble.
std::vector<std::string> find_peers(command_session& session) {
  global_options quick = session.options;
  quick.timeout_s = std::min(quick.timeout_s, 2.0);
  quick.retry_s = 0;
  if (!session.connect(client_options_of(quick))) return console::default_addresses();
  const auto cluster = session.api().members();
  session.disconnect();
  if (!cluster) return console::default_addresses();
  std::vector<std::string> found;
  for (const listed_member& one : cluster->members) {
    if (one.peer != "-")
      found.insert(one.id == cluster->node ? found.begin() : found.end(), one.peer);
  }
  return found.empty() ? console::default_addresses() : found;
}

/// Null: plain text.
result<std::shared_ptr<net::tls_credentials>> tls_of(const net::client_credentials& given) {
  if (given.ca_file.empty() && given.cert_file.empty())
    return std::shared_ptr<net::tls_credentials>();
  if (given.ca_file.empty() || given.cert_file.empty()) {
    return error{errc::invalid_argument,
                 "the console needs both --ca and --cert, because the peer port takes no tokens. "
                 "'cairn certs client NAME' creates a certificate"};
  }
  const auto& key_file = given.key_file.empty() ? given.cert_file : given.key_file;
  return net::tls_credentials::open({given.ca_file, given.cert_file, key_file}, {});
}

bool is_help(const std::string& command) {
  return command == "help" || command.starts_with("help ");
}

status run(const console_flags& flags, command_session& session) {
  const auto tls = tls_of(session.options.credentials);
  if (!tls) return session.usage(tls.error().detail);
  console::observer_config config;
  config.tls = *tls;
  config.interrupted = &console::signals().interrupted;
  const bool only_help = !flags.commands.empty() && std::ranges::all_of(flags.commands, is_help);
  if (flags.node.empty()) {
    config.addresses = only_help ? console::default_addresses() : find_peers(session);
  } else {
    auto addresses = console::parse_addresses(flags.node);
    if (!addresses) return session.usage("--node: " + addresses.error().detail);
    config.addresses = *std::move(addresses);
  }
  console::console_options options;
  options.commands = flags.commands;
  if (*tls) options.subject = (*tls)->current()->own.subject;
  options.json = session.options.json;
  options.timeout = std::chrono::milliseconds(static_cast<std::int64_t>(flags.timeout_s * 1000));
  auto link = console::observer::start(std::move(config));
  if (!link) return session.fail(link.error().detail);
  if (only_help) return session.end_with(console::run_console(**link, options));
  const auto linked = (*link)->connect(options.timeout);
  if (interrupted().load()) return session.end_with(exit_interrupted);
  if (!linked) {
    print_error(linked.error().detail);
    if (is_link_refused_by_policy(linked.error())) return session.end_with(exit_failed);
    fmt::print(stderr,
               "  Is a node running? --node takes peer addresses (cairnd --peer, not --http).\n");
    if (!*tls) fmt::print(stderr, "  If the nodes use TLS, add --ca, --cert and --key.\n");
    return session.end_with(linked.error().code == errc::unavailable ? exit_unreachable
                                                                     : exit_failed);
  }
  return session.end_with(console::run_console(**link, options));
}

}  // namespace

void add_console_command(CLI::App& app, command_session& session) {
  auto* command = app.add_subcommand(
      "console", "Inspect running nodes: leader, replicas, queues, actors, events");
  auto flags = std::make_shared<console_flags>();
  command
      ->add_option(
          "--node", flags->node,
          "Peer addresses, HOST:PORT[,...]: connect to the first node that answers (default: the "
          "members of the cluster at --server)")
      ->type_name("ADDRESS")
      ->envname("CAIRN_NODE");
  command
      ->add_option(
          "-c", flags->commands,
          "Run this console command and exit; may be repeated. Default: read commands from "
          "standard input")
      ->type_name("COMMAND")
      ->allow_extra_args(false)
      ->take_all();
  add_output_option(*command, session, "text", "text or json (one document per command)");
  command->add_option("--timeout", flags->timeout_s, "Seconds to wait for an answer")
      ->check(decimal_number(0.05, 600.0))
      ->transform(in_seconds("--timeout"))
      ->capture_default_str();
  command->footer(
      std::string("The console connects to one node, shown in the prompt, and asks the others\n"
                  "through it. If that node fails, it switches to another one.\n\n") +
      console::help_for_usage() +
      "\n"
      "Exit codes (of the first command that failed): 0 success; 1 refused by the node; 2 wrong\n"
      "usage or unknown command; 3 no node reachable; 4 the append of 'trace' may have happened;\n"
      "130 interrupted. NO_COLOR=1 disables colours. The history is in $XDG_STATE_HOME/cairn\n"
      "(~/.local/state/cairn).\n\n"
      "Examples:\n"
      "  cairn console\n"
      "  cairn console --node 10.0.0.1:7080 -c explain\n"
      "  cairn console -c raft -c 'where 4711' -o json | jq .\n"
      "  echo 'events --limit 5' | cairn console\n");
  command->callback(session.callback(run, flags));
}

}  // namespace cairn::cli
