#include "apps/cairn/cluster/settings_command.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/options.hpp"
#include "apps/session/screen.hpp"
#include "apps/session/visible_text.hpp"
#include "net/client/server_address.hpp"

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <fmt/format.h>
#include <map>
#include <optional>

namespace cairn::cli {

namespace {

namespace json = boost::json;

struct cluster_options {
  std::string output = "table";
  std::string node;
  std::string peer;
  std::uint64_t wait_s = 10;
  bool confirmed = false;
};

/// "12,345", or "-" if missing.
std::string number(const json::object& object, json::string_view name) {
  const auto found = net::number_of(object, name);
  return found ? count_text(*found) : "-";
}

std::string role_in(const json::object& replica) {
  const auto* const standby = replica.if_contains("standby");
  return standby != nullptr && *standby == true ? "standby" : text_in(replica, "role");
}

void print_members(const json::object& cluster, const json::object& log) {
  std::map<std::string, json::object> replicas;
  for (const auto& one : objects_in(log, "replicas"))
    replicas[text_in(one, "node")] = one;
  console::table rows({{"NODE"},
                       {"STATE"},
                       {"ROLE"},
                       {"LAG", console::table::align::right},
                       {"HTTP"},
                       {"PEER"},
                       {"ZONE"}});
  for (const auto& one : objects_in(cluster, "members")) {
    const auto& replica = replicas[text_in(one, "id")];
    const bool leads = text_in(replica, "state") == "leader";
    rows.add({text_in(one, "id"), text_in(one, "state"), leads ? "leader" : role_in(replica),
              number(replica, "lag"), text_in(one, "http"), text_in(one, "peer"),
              text_in(one, "zone")});
  }
  print_visibly(stdout, rows.text({}));
}

/// GET /v1/log from the leader, because only it knows the progress of all replicas. Falls back to
/// the node of `client`. Empty if neither answers.
json::object leaders_log(net::log_client& client, const json::object& cluster,
                         const global_options& global) {
  const auto log = client.log_totals();
  if (const auto& refused = client.failure().refused; !log && refused && refused->status == 403) {
    print_error("ROLE and LAG need the permission 'observe'");
  }
  if (!log) return {};
  const auto own = parse_object(*log).value_or(json::object());
  const auto leader = text_in(own, "leader");
  if (leader == text_in(cluster, "node")) return own;
  for (const auto& member : objects_in(cluster, "members")) {
    if (text_in(member, "id") != leader) continue;
    const auto other = open_member(client_options_of(global), client, text_in(member, "http"),
                                   std::chrono::seconds(2));
    if (!other) break;
    if (const auto told = (*other)->log_totals())
      return parse_object(*told).value_or(json::object());
  }
  return own;
}

int run_members(const cluster_options& options, const global_options& global) {
  return with_response(global, "/v1/cluster",
                       [&](net::log_client& client, const std::string& body) {
                         if (options.output == "json") {
                           print_visibly(stdout, body);
                           return exit_ok;
                         }
                         const auto cluster = parse_response(body);
                         if (!cluster) return exit_failed;
                         print_members(*cluster, leaders_log(client, *cluster, global));
                         return exit_ok;
                       });
}

int print_version(net::log_client&, const std::string& body) {
  const auto cluster = parse_response(body);
  if (!cluster) return exit_failed;
  // Programs of version 1 do not report it.
  fmt::print("cluster version {}\n",
             cluster->contains("cluster_version") ? number(*cluster, "cluster_version") : "1");
  constexpr const char* k_row = "{:<12}  {:<7}  {:<8}  {}\n";
  fmt::print(k_row, "NODE", "STATE", "RELEASE", "MAX VERSION");
  for (const auto& one : objects_in(*cluster, "members")) {
    fmt::print(k_row, text_in(one, "id"), text_in(one, "state"), text_in(one, "version"),
               number(one, "max_cluster_version"));
  }
  return exit_ok;
}

void print_log(const json::object& log) {
  fmt::print("leader, term    {}, {}\n", text_in(log, "leader"), number(log, "term"));
  fmt::print("streams         {}\n", number(log, "streams"));
  fmt::print("positions       {} to {}\n", number(log, "first_position"),
             number(log, "next_position"));
  fmt::print("bytes           {} ({} live)\n", number(log, "bytes"), number(log, "live_bytes"));
  fmt::print("replicas\n");
  for (const auto& one : objects_in(log, "replicas")) {
    fmt::print("  {:<12} {:<8} {:<10} position {} lag {}\n", text_in(one, "node"), role_in(one),
               text_in(one, "state"), number(one, "match_position"), number(one, "lag"));
  }
  fmt::print("segments\n");
  for (const auto& one : objects_in(log, "segments")) {
    const auto* sealed = one.if_contains("sealed");
    fmt::print("  from {:>14} to {:>14} {:>14} bytes  {}\n", number(one, "base_position"),
               number(one, "next_position"), number(one, "bytes"),
               sealed != nullptr && sealed->is_bool() && sealed->as_bool() ? "sealed" : "active");
  }
}

int run_log(const cluster_options& options, const global_options& global) {
  return with_response(global, "/v1/log", [&](net::log_client&, const std::string& body) {
    if (options.output == "json") {
      print_visibly(stdout, body);
      return exit_ok;
    }
    const auto log = parse_response(body);
    if (log) print_log(*log);
    return log ? exit_ok : exit_failed;
  });
}

/// Requests a change and prints `done` on success. Not retried after an unknown outcome.
int run_change(const cluster_options& options, const global_options& global,
               std::string_view method, const std::string& target, const std::string& body,
               const std::string& done) {
  auto with_time = global;
  with_time.timeout_s = std::max(with_time.timeout_s, static_cast<double>(options.wait_s) + 5);
  auto client = open_client(with_time);
  if (!client) return exit_usage;
  const auto timed = fmt::format("{}?timeout_ms={}", target, options.wait_s * 1000);
  const auto answer = client->change(method, timed, body);
  if (!answer) {
    const int code = report_failure(*client, answer.error(), global);
    if (code == exit_unknown) {
      fmt::print(stderr,
                 "  Check with 'cairn cluster members'. The command can be repeated safely.\n");
    }
    return code;
  }
  if (options.output == "json") {
    fmt::print("{}", *answer);
  } else if (!global.quiet) {
    fmt::print("{}\n", done);
  }
  return exit_ok;
}

std::string members_target(const std::string& node) {
  return "/v1/cluster/members/" + node;
}

int run_remove(const cluster_options& options, const global_options& global) {
  const int agreed = confirm_settings(global, options.confirmed, [&](settings_report& report) {
    report.members.erase(options.node);
  });
  if (agreed != exit_ok) return agreed;
  return run_change(
      options, global, "DELETE", members_target(options.node), {},
      fmt::format("{} is no longer a member. Stop it if it is still running. Its data directory "
                  "was not deleted.",
                  options.node));
}

// With several servers, any of them might answer and be removed.
int run_leave(cluster_options options, const global_options& global) {
  const auto servers = net::parse_servers(global.servers);
  if (servers && servers->size() != 1) {
    print_error(fmt::format("--server names {} nodes: name only the one that should leave",
                            servers->size()));
    return exit_usage;
  }
  const int code =
      with_response(global, "/v1/cluster", [&](net::log_client&, const std::string& body) {
        const auto cluster = parse_response(body);
        if (cluster) options.node = text_in(*cluster, "node");
        return cluster ? exit_ok : exit_failed;
      });
  return code == exit_ok ? run_remove(options, global) : code;
}

int run_add(const cluster_options& options, const global_options& global) {
  const json::object body{{"id", options.node}, {"peer", options.peer}};
  return run_change(options, global, "POST", "/v1/cluster/members", json::serialize(body),
                    fmt::format("{} is now a member: a learner until it has caught up, then a "
                                "voter, unless it has --standby.",
                                options.node));
}

int run_transfer(const cluster_options& options, const global_options& global) {
  const json::object body{{"node", options.node}};
  return run_change(options, global, "POST", "/v1/log/leader", json::serialize(body),
                    fmt::format("{} is now the leader.", options.node));
}

std::string check_node_id(const std::string& text) {
  return is_plain_name(text) ? "" : fmt::format("invalid node id '{}'", text);
}

void add_change_options(CLI::App& command, cluster_options& options) {
  add_output_option(command, options.output);
  command.add_option("--wait", options.wait_s, "Seconds to wait for the change")
      ->transform(whole_number(1, 60))
      ->transform(in_seconds("--wait"))
      ->capture_default_str();
}

void add_node(CLI::App& command, cluster_options& options, const char* help) {
  command.add_option("NODE", options.node, help)->required()->check(check_node_id);
}

}  // namespace

void add_cluster_command(CLI::App& app, const global_options& global, int& code) {
  auto* cluster = app.add_subcommand("cluster", "Show and change the members of the cluster");
  cluster->require_subcommand(1);
  cluster->footer(
      "Examples:\n"
      "  cairn cluster members\n"
      "  cairn cluster add n4 10.0.0.4:7080\n"
      "  cairn cluster transfer-leader n2\n");
  auto options = std::make_shared<cluster_options>();

  auto* members = cluster->add_subcommand("members", "List members with their role, state and lag");
  add_output_option(*members, options->output);
  members->footer("Example:\n  cairn cluster members -o json | jq -r '.members[].id'\n");
  members->callback([options, &global, &code] { code = run_members(*options, global); });

  auto* log = cluster->add_subcommand("log", "Show the log's replicas, segments and size");
  add_output_option(*log, options->output);
  log->footer("Example:\n  cairn cluster log -o json | jq .leader\n");
  log->callback([options, &global, &code] { code = run_log(*options, global); });

  auto* version = cluster->add_subcommand(
      "version", "Show the cluster version, and the highest that each member allows");
  version->footer(
      "The version rises automatically once all members are running and allow it.\n\n"
      "Example:\n  cairn cluster version\n");
  add_output_option(*version, options->output);
  version->callback([options, &global, &code] {
    code = options->output == "json" ? run_members(*options, global)
                                     : with_response(global, "/v1/cluster", print_version);
  });

  auto* add = cluster->add_subcommand("add", "Add a node that was started with --join none");
  add_node(*add, *options, "Its --node-id");
  add->add_option("PEER", options->peer, "Its peer address, HOST:PORT")->required();
  add_change_options(*add, *options);
  add->footer("Example:\n  cairn cluster add n4 10.0.0.4:7080\n");
  add->callback([options, &global, &code] { code = run_add(*options, global); });

  auto* remove = cluster->add_subcommand(
      "remove", "Remove a node, running or not; a leader transfers leadership first");
  add_node(*remove, *options, "Its node id");
  add_change_options(*remove, *options);
  remove->footer(
      "Example:\n  cairn cluster remove n2     # its disk is lost; start it again with "
      "--join\n");
  remove->callback([options, &global, &code] { code = run_remove(*options, global); });

  auto* leave = cluster->add_subcommand("leave", "Remove the node named by --server");
  add_change_options(*leave, *options);
  leave->footer("Example:\n  cairn --server http://127.0.0.1:8083 cluster leave\n");
  leave->callback([options, &global, &code] { code = run_leave(*options, global); });
  for (CLI::App* one : {remove, leave})
    one->add_flag("--yes,-y", options->confirmed, "Do not ask if the other nodes' flags keep less");

  auto* transfer = cluster->add_subcommand("transfer-leader", "Move leadership to another voter");
  add_node(*transfer, *options, "The new leader");
  add_change_options(*transfer, *options);
  transfer->footer("Example:\n  cairn cluster transfer-leader n2\n");
  transfer->callback([options, &global, &code] { code = run_transfer(*options, global); });
}

}  // namespace cairn::cli
