#include "apps/cairn/commands.hpp"
#include "apps/session/json_fields.hpp"

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <fmt/format.h>
#include <vector>

namespace cairn::cli {

namespace {

namespace json = boost::json;

struct log_level_options {
  std::string component;
  std::string level;
  std::string node;
  bool all_nodes = false;
};

/// The levels of one node, or its error.
struct node_levels {
  std::string node;
  const json::object* levels = nullptr;  ///< null: see `trouble`
  std::string trouble;
};

node_levels levels_of(const json::object& one) {
  node_levels out;
  out.node = text_in(one, "node");
  if (const auto* levels = one.if_contains("levels"); levels != nullptr && levels->is_object()) {
    out.levels = &levels->as_object();
  } else if (const auto* failed = one.if_contains("error");
             failed != nullptr && failed->is_object()) {
    out.trouble = text_in(failed->as_object(), "detail");
  }
  return out;
}

/// Removes all other components from the answer. False: `component` is missing.
bool keep_component(json::object& answer, const std::string& component) {
  bool found = false;
  const auto keep_in = [&](json::object& one) {
    auto* levels = one.if_contains("levels");
    if (levels == nullptr || !levels->is_object()) return;
    json::object kept;
    if (const auto* level = levels->as_object().if_contains(component)) {
      kept[component] = *level;
      found = true;
    }
    *levels = std::move(kept);
  };
  if (auto* list = answer.if_contains("nodes"); list != nullptr && list->is_array()) {
    for (auto& one : list->as_array()) {
      if (one.is_object()) keep_in(one.as_object());
    }
  } else {
    keep_in(answer);
  }
  return found;
}

/// Prints a row per component and a column per node. False: a node has not answered.
bool print_levels(const json::object& answer, const log_level_options& options, bool quiet) {
  std::vector<node_levels> nodes;
  const auto all = answer.contains("nodes") ? objects_in(answer, "nodes") : std::vector{answer};
  for (const json::object& one : all)
    nodes.push_back(levels_of(one));
  bool complete = true;
  for (const auto& one : nodes) {
    if (one.levels != nullptr) continue;
    print_error(fmt::format("node {}: {}", one.node, one.trouble));
    complete = false;
  }
  std::erase_if(nodes, [](const auto& one) { return one.levels == nullptr; });
  if (nodes.empty()) return false;
  constexpr std::size_t k_widest_level = 8;
  std::string row = fmt::format("{:<10}", "COMPONENT");
  for (const auto& one : nodes)
    row += fmt::format("  {:<{}}", one.node, std::max(k_widest_level, one.node.size()));
  fmt::print("{}\n", row.substr(0, row.find_last_not_of(' ') + 1));
  for (const auto& [component, level] : *nodes.front().levels) {
    row = fmt::format("{:<10}", std::string_view(component.data(), component.size()));
    for (const auto& one : nodes)
      row += fmt::format("  {:<{}}", text_in(*one.levels, component),
                         std::max(k_widest_level, one.node.size()));
    fmt::print("{}\n", row.substr(0, row.find_last_not_of(' ') + 1));
  }
  if (!quiet && !options.all_nodes && options.node.empty()) {
    std::fflush(stdout);
    fmt::print(stderr, "These are the levels of node {}. For others use --node or --all-nodes.\n",
               nodes.front().node);
  }
  return complete;
}

status run_log_level(const log_level_options& options, command_session& session) {
  if (auto connected = session.connect(); !connected) return connected;
  const std::string scope = options.all_nodes       ? "?cluster=true"
                            : !options.node.empty() ? "?node=" + options.node
                                                    : "";
  const auto answer =
      options.level.empty()
          ? session.client().get("/v1/log-levels" + scope)
          : session.client().change("PUT", "/v1/log-levels/" + options.component + scope,
                                    json::serialize(json::object{{"level", options.level}}));
  if (!answer) return answer.error();
  const bool one_component =
      options.level.empty() && !options.component.empty() && options.component != "all";
  if (session.options.json && !one_component) {
    fmt::print("{}", *answer);
    return {};
  }
  auto parsed = json_answer_in(answer);
  if (!parsed) return parsed.error();
  if (one_component && !keep_component(parsed->fields, options.component)) {
    return session.fail(
        fmt::format("unknown component '{}'; a level comes second, as in 'cairn log-level all "
                    "debug'. See 'cairn log-level --help'",
                    options.component));
  }
  if (session.options.json) {
    fmt::print("{}\n", json::serialize(parsed->fields));
    return {};
  }
  return session.end_with(
      print_levels(parsed->fields, options, session.options.quiet) ? exit_ok : exit_failed);
}

std::string check_word(const std::string& word) {
  return is_plain_name(word) ? "" : fmt::format("invalid name '{}'", word);
}

}  // namespace

void add_log_level_command(CLI::App& app, command_session& session) {
  auto options = std::make_shared<log_level_options>();
  auto* command = app.add_subcommand("log-level", "Show or change the log levels of running nodes");
  command
      ->add_option(
          "COMPONENT", options->component,
          "node, raft, log, storage, membership, cluster, peer, gateway, inspect or all (default: "
          "show all)")
      ->check(check_word);
  command->add_option("LEVEL", options->level,
                      "The new level: trace, debug, info, warning, error, critical or off");
  auto* node = command
                   ->add_option("--node", options->node,
                                "Use this node instead of the one that --server names")
                   ->check(check_word);
  command->add_flag("--all-nodes", options->all_nodes, "Use all members")->excludes(node);
  add_output_option(*command, session, "table");
  command->footer(
      "Changes last until the node restarts. For permanent ones use 'cairnd --log-level'.\n\n"
      "Examples:\n"
      "  cairn log-level --all-nodes\n"
      "  cairn log-level raft\n"
      "  cairn log-level raft debug --node n2\n"
      "  cairn log-level all info --all-nodes\n");
  command->callback(session.callback(run_log_level, options));
}

}  // namespace cairn::cli
