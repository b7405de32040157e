// `cairn console`: options and the link to a node.
#include "apps/cairn/commands.hpp"
#include "apps/console/console.hpp"
#include "apps/console/observer.hpp"
#include "apps/console/terminal_io.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/options.hpp"

#include <algorithm>
#include <cstdlib>
#include <fmt/format.h>
#include <memory>

namespace cairn::cli {

namespace {

struct console_flags {
  std::string node;
  std::vector<std::string> commands;
  std::string output = "text";
  double timeout_s = 5;
};

/// The peer addresses of the cluster at --server. If no node answers HTTP there, the default peer
/// addresses of this machine, because the console must also work for nodes in trouble.
std::vector<std::string> find_peers(const global_options& global) {
  auto quick = global;
  quick.timeout_s = std::min(quick.timeout_s, 2.0);
  std::vector<std::string> found;
  quick.retry_s = 0;
  const auto client = net::log_client::open(client_options_of(quick));
  const auto answer = client ? (*client)->get("/v1/cluster") : result<std::string>(client.error());
  if (const auto cluster = answer ? parse_object(*answer) : std::nullopt) {
    for (const auto& member : objects_in(*cluster, "members")) {
      const auto peer = text_in(member, "peer");
      const bool asked = text_in(member, "id") == text_in(*cluster, "node");
      if (peer != "-") found.insert(asked ? found.begin() : found.end(), peer);
    }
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

int run(const console_flags& flags, const global_options& global) {
  const auto tls = tls_of(global.credentials);
  if (!tls) {
    print_error(tls.error().detail);
    return exit_usage;
  }
  console::observer_config config;
  config.tls = *tls;
  config.interrupted = &console::signals().interrupted;
  const bool only_help = !flags.commands.empty() && std::ranges::all_of(flags.commands, is_help);
  if (flags.node.empty()) {
    config.addresses = only_help ? console::default_addresses() : find_peers(global);
  } else {
    auto addresses = console::parse_addresses(flags.node);
    if (!addresses) {
      print_error("--node: " + addresses.error().detail);
      return exit_usage;
    }
    config.addresses = *std::move(addresses);
  }
  console::console_options options;
  options.commands = flags.commands;
  if (*tls) options.subject = (*tls)->current()->own.subject;
  options.json = flags.output == "json";
  options.timeout = std::chrono::milliseconds(static_cast<std::int64_t>(flags.timeout_s * 1000));
  auto link = console::observer::start(std::move(config));
  if (!link) {
    print_error(link.error().detail);
    return exit_failed;
  }
  if (only_help) return console::run_console(**link, options);
  const auto linked = (*link)->connect(options.timeout);
  if (interrupted().load()) return exit_interrupted;
  if (!linked) {
    print_error(linked.error().detail);
    // The link reports its reasons only as text.
    if (linked.error().detail.find("refused the link (policy)") != std::string::npos)
      return exit_failed;
    fmt::print(stderr,
               "  Is a node running? --node takes peer addresses (cairnd --peer, not --http).\n");
    if (!*tls) fmt::print(stderr, "  If the nodes use TLS, add --ca, --cert and --key.\n");
    return linked.error().code == errc::unavailable ? exit_unreachable : exit_failed;
  }
  return console::run_console(**link, options);
}

}  // namespace

void add_console_command(CLI::App& app, const global_options& global, int& code) {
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
  add_output_option(*command, flags->output, "text or json (one document per command)");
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
  command->callback([flags, &global, &code] { code = run(*flags, global); });
}

}  // namespace cairn::cli
