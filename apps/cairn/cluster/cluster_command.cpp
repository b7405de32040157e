#include "apps/cairn/cluster/settings_command.hpp"
#include "apps/cairn/commands.hpp"
#include "apps/session/json_fields.hpp"
#include "apps/session/numbers.hpp"
#include "apps/session/screen.hpp"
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
  std::string node;
  std::string peer;
  std::uint64_t wait_s = 10;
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

std::string members_text(const members_answer& cluster, const json::object& log) {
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
  for (const auto& one : cluster.members) {
    const auto& replica = replicas[one.id];
    const bool leads = text_in(replica, "state") == "leader";
    rows.add({one.id, one.state, leads ? "leader" : role_in(replica), number(replica, "lag"),
              one.http, one.peer, one.zone});
  }
  return rows.text({});
}

/// GET /v1/log from the leader, because only it knows the progress of all replicas. Falls back to
/// the session's node. Empty if neither answers.
json::object leaders_log(const members_answer& cluster, command_session& session) {
  const auto own = session.api().log_totals();
  if (!own && session.refusal() == 403) print_error("ROLE and LAG need the permission 'observe'");
  if (!own) return {};
  const auto leader =
      std::ranges::find(cluster.members, text_in(own->fields, "leader"), &listed_member::id);
  if (leader == cluster.members.end() || leader->id == cluster.node) return own->fields;
  const auto other = session.open_member(leader->http, std::chrono::seconds(2));
  const auto told = other ? cluster_api(**other).log_totals() : other.error();
  return told ? told->fields : own->fields;
}

status run_members(command_session& session) {
  return session.show(session.api().members(), [&session](const members_answer& cluster) {
    return members_text(cluster, leaders_log(cluster, session));
  });
}

std::string versions_text(const members_answer& cluster) {
  const auto shown = [](std::optional<std::uint64_t> one) { return one ? count_text(*one) : "-"; };
  constexpr const char* k_row = "{:<12}  {:<7}  {:<8}  {}\n";
  std::string text = fmt::format("cluster version {}\n", shown(cluster.cluster_version));
  text += fmt::format(k_row, "NODE", "STATE", "RELEASE", "MAX VERSION");
  for (const listed_member& one : cluster.members)
    text += fmt::format(k_row, one.id, one.state, one.release, shown(one.max_cluster_version));
  return text;
}

std::string log_page_text(const json_answer& answer) {
  const json::object& log = answer.fields;
  std::string text =
      fmt::format("leader, term    {}, {}\n", text_in(log, "leader"), number(log, "term"));
  text += fmt::format("streams         {}\n", number(log, "streams"));
  text += fmt::format("positions       {} to {}\n", number(log, "first_position"),
                      number(log, "next_position"));
  text += fmt::format("bytes           {} ({} live)\n", number(log, "bytes"),
                      number(log, "live_bytes"));
  text += "replicas\n";
  for (const auto& one : objects_in(log, "replicas")) {
    text += fmt::format("  {:<12} {:<8} {:<10} position {} lag {}\n", text_in(one, "node"),
                        role_in(one), text_in(one, "state"), number(one, "match_position"),
                        number(one, "lag"));
  }
  text += "segments\n";
  for (const auto& one : objects_in(log, "segments")) {
    const auto* sealed = one.if_contains("sealed");
    text += fmt::format(
        "  from {:>14} to {:>14} {:>14} bytes  {}\n", number(one, "base_position"),
        number(one, "next_position"), number(one, "bytes"),
        sealed != nullptr && sealed->is_bool() && sealed->as_bool() ? "sealed" : "active");
  }
  return text;
}

/// Requests a change and prints `done` on success. Not retried after an unknown outcome.
status run_change(const cluster_options& options, command_session& session, std::string_view method,
                  const std::string& target, const std::string& body, const std::string& done) {
  global_options with_time = session.options;
  with_time.timeout_s = std::max(with_time.timeout_s, static_cast<double>(options.wait_s) + 5);
  if (auto connected = session.connect(client_options_of(with_time)); !connected) return connected;
  const auto timed = fmt::format("{}?timeout_ms={}", target, options.wait_s * 1000);
  const auto answer = session.client().change(method, timed, body);
  if (!answer) {
    status failed = session.report(answer.error());
    if (session.code() == exit_unknown) {
      fmt::print(stderr,
                 "  Check with 'cairn cluster members'. The command can be repeated safely.\n");
    }
    return failed;
  }
  session.tell(*answer, done + '\n');
  return {};
}

std::string members_target(const std::string& node) {
  return "/v1/cluster/members/" + node;
}

status run_remove(const cluster_options& options, command_session& session) {
  const auto plan = [&](settings_report& report) { report.members.erase(options.node); };
  if (auto agreed = confirm_settings(session, plan); !agreed) return agreed;
  return run_change(
      options, session, "DELETE", members_target(options.node), {},
      fmt::format("{} is no longer a member. Stop it if it is still running. Its data directory "
                  "was not deleted.",
                  options.node));
}

// With several servers, any of them might answer and be removed.
status run_leave(cluster_options options, command_session& session) {
  const auto servers = net::parse_servers(session.options.servers);
  if (servers && servers->size() != 1) {
    return session.usage(fmt::format("--server names {} nodes: name only the one that should leave",
                                     servers->size()));
  }
  const auto cluster = session.api().members();
  if (!cluster) return cluster.error();
  options.node = cluster->node;
  return run_remove(options, session);
}

status run_add(const cluster_options& options, command_session& session) {
  const json::object body{{"id", options.node}, {"peer", options.peer}};
  return run_change(options, session, "POST", "/v1/cluster/members", json::serialize(body),
                    fmt::format("{} is now a member: a learner until it has caught up, then a "
                                "voter, unless it has --standby.",
                                options.node));
}

status run_transfer(const cluster_options& options, command_session& session) {
  const json::object body{{"node", options.node}};
  return run_change(options, session, "POST", "/v1/log/leader", json::serialize(body),
                    fmt::format("{} is now the leader.", options.node));
}

std::string check_node_id(const std::string& text) {
  return is_plain_name(text) ? "" : fmt::format("invalid node id '{}'", text);
}

void add_change_options(CLI::App& command, cluster_options& options, command_session& session) {
  add_output_option(command, session, "table");
  command.add_option("--wait", options.wait_s, "Seconds to wait for the change")
      ->transform(whole_number(1, 60))
      ->transform(in_seconds("--wait"))
      ->capture_default_str();
}

void add_node(CLI::App& command, cluster_options& options, const char* help) {
  command.add_option("NODE", options.node, help)->required()->check(check_node_id);
}

}  // namespace

void add_cluster_command(CLI::App& app, command_session& session) {
  auto* cluster = app.add_subcommand("cluster", "Show and change the members of the cluster");
  cluster->require_subcommand(1);
  cluster->footer(
      "Examples:\n"
      "  cairn cluster members\n"
      "  cairn cluster add n4 10.0.0.4:7080\n"
      "  cairn cluster transfer-leader n2\n");
  auto options = std::make_shared<cluster_options>();

  auto* members = cluster->add_subcommand("members", "List members with their role, state and lag");
  add_output_option(*members, session, "table");
  members->footer("Example:\n  cairn cluster members -o json | jq -r '.members[].id'\n");
  members->callback(session.callback([&session] { return run_members(session); }));

  auto* log = cluster->add_subcommand("log", "Show the log's replicas, segments and size");
  add_output_option(*log, session, "table");
  log->footer("Example:\n  cairn cluster log -o json | jq .leader\n");
  log->callback(
      session.callback([&session] { return session.show(session.api().log(), log_page_text); }));

  auto* version = cluster->add_subcommand(
      "version", "Show the cluster version, and the highest that each member allows");
  version->footer(
      "The version rises automatically once all members are running and allow it.\n\n"
      "Example:\n  cairn cluster version\n");
  add_output_option(*version, session, "table");
  version->callback(session.callback(
      [&session] { return session.show(session.api().members(), versions_text); }));

  auto* add = cluster->add_subcommand("add", "Add a node that was started with --join none");
  add_node(*add, *options, "Its --node-id");
  add->add_option("PEER", options->peer, "Its peer address, HOST:PORT")->required();
  add_change_options(*add, *options, session);
  add->footer("Example:\n  cairn cluster add n4 10.0.0.4:7080\n");
  add->callback(session.callback(run_add, options));

  auto* remove = cluster->add_subcommand(
      "remove", "Remove a node, running or not; a leader transfers leadership first");
  add_node(*remove, *options, "Its node id");
  add_change_options(*remove, *options, session);
  remove->footer(
      "Example:\n  cairn cluster remove n2     # its disk is lost; start it again with "
      "--join\n");
  remove->callback(session.callback(run_remove, options));

  auto* leave = cluster->add_subcommand("leave", "Remove the node named by --server");
  add_change_options(*leave, *options, session);
  leave->footer("Example:\n  cairn --server http://127.0.0.1:8083 cluster leave\n");
  leave->callback(session.callback(run_leave, options));
  for (CLI::App* one : {remove, leave})
    one->add_flag("--yes,-y", session.options.yes,
                  "Do not ask if the remaining nodes' flags shorten retention");

  auto* transfer = cluster->add_subcommand("transfer-leader", "Move leadership to another voter");
  add_node(*transfer, *options, "The new leader");
  add_change_options(*transfer, *options, session);
  transfer->footer("Example:\n  cairn cluster transfer-leader n2\n");
  transfer->callback(session.callback(run_transfer, options));
}

}  // namespace cairn::cli
