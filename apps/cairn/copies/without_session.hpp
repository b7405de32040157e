#pragma once
// Adapters for the commands that copy records, which take global_options instead of the session.

#include "apps/session/name_advice.hpp"
#include "apps/session/options.hpp"

namespace cairn::cli {

/// Null: the error has been printed, and the caller returns exit_usage.
inline std::unique_ptr<net::log_client> open_client(const global_options& global) {
  auto client = net::log_client::open(client_options_of(global));
  if (client) return *std::move(client);
  print_error(client.error().detail);
  return nullptr;
}

inline int confirm(const std::string& question) {
  command_session session;
  return session.confirm(question) ? exit_ok : session.code();
}

inline void warn_of_wide_prefix(const global_options& global, const std::string& prefix) {
  command_session session;
  session.options = global;
  warn_of_wide_prefix(session, prefix);
}

inline status visit_removals(net::log_client& client, const std::string& prefix,
                             const cluster_api::row_handler& take) {
  return cluster_api(client).removals(prefix, take);
}

inline std::optional<std::uint64_t> cluster_setting_of(net::log_client& client,
                                                       std::string_view name) {
  const auto read = [&client](std::string_view, const std::string& target, std::string_view) {
    return client.get(target + "?consistency=linearizable");
  };
  return cluster_api(read).setting(name);
}

/// Adds --output, which is "json" or the initial value of `into`, and --json.
inline void add_output_option(CLI::App& command, std::string& into, const std::string& help = {}) {
  std::vector<std::string> forms{into};
  if (into != "json") forms.emplace_back("json");
  command
      .add_option("--output,-o", into,
                  help.empty() ? fmt::format("{}", fmt::join(forms, " or ")) : help)
      ->check(CLI::IsMember(forms))
      ->capture_default_str();
  command.add_flag_callback(
      "--json,-j", [&into] { into = "json"; }, "The same as -o json");
}

}  // namespace cairn::cli
