// Checks that the members' flags fit together.
#include "apps/config/variables.hpp"
#include "apps/doctor/doctor.hpp"
#include "apps/session/json_fields.hpp"
#include "net/explain/advice.hpp"
#include "net/text/scan.hpp"
#include "storage/base/cluster_settings.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <thread>

namespace cairn::console {
namespace {

const char* advice_for_flag(std::string_view flag) {
  if (flag == "--auth-policy") {
    return "Each node obeys its own policy file, so a revoked token may still work on some. Copy "
           "the right file to all nodes; they reload it.";
  }
  if (flag == "--auth-jwks") {
    return "Each node accepts the tokens of its own keys. Copy the right file to all nodes; they "
           "reload it. Keys from a provider can differ for a minute after it has changed them.";
  }
  return "Each node acts on its own value. Correct the wrong ones, and restart those nodes.";
}

void check_literal_path(const std::string& node, std::string_view setting, const std::string& path,
                        std::vector<finding>& into) {
  const std::string_view syntax = apps::shell_syntax_in(path);
  if (syntax.empty()) return;
  into.push_back({"flags", weight::note,
                  fmt::format("On {}, {} {}, and is taken literally: {}.", node, setting, syntax,
                              clean_text(path)),
                  "Stop the node, move what is there to the right place, and correct the value."});
}

}  // namespace

void check_settings(const cli::cluster_api& api, std::vector<finding>& into) {
  const auto answer = api.settings();
  if (!answer) {
    into.push_back({"unchecked", weight::bad,
                    fmt::format("Cannot check the cluster's settings: {}.", answer.error().detail),
                    k_advice_unchecked});
    return;
  }
  for (const auto& [text, advice] : answer->conflicts)
    into.push_back({"settings", weight::bad, text, advice});
  if (answer->conflicts.empty())
    into.push_back(
        {"settings", weight::good, "The nodes agree on retention and the other cluster settings."});
}

void check_quotas(const cli::cluster_api& api, std::vector<finding>& into) {
  const auto answer = api.quotas();
  if (!answer) return;  // an older cluster; check_settings() reports other failures
  for (const auto& [prefix, bytes_max, bytes] : answer->quotas) {
    if (!bytes || *bytes < bytes_max - bytes_max / 10) continue;
    into.push_back({"quotas", weight::note,
                    fmt::format("The prefix '{}' has used {}.", prefix,
                                *bytes < bytes_max ? "90 % of its quota"
                                                   : "up its quota: appends to it are refused"),
                    "See 'cairn quotas' and 'cairn usage PREFIX'."});
  }
}

void check_access(const cli::cluster_api& api,
                  const std::map<std::string, boost::json::object>& facts,
                  std::vector<finding>& into) {
  const auto changes_in = [](const boost::json::object& told) {
    return net::parse_exact_u64(net::text_of(net::object_of(told, "flags"), "auth-changes"));
  };
  std::uint64_t latest = 0;
  for (const auto& [node, told] : facts)
    latest = std::max(latest, changes_in(told).value_or(0));
  std::vector<std::string> behind;
  for (const auto& [node, told] : facts) {
    if (changes_in(told).value_or(latest) < latest) behind.push_back(node);
  }
  if (behind.empty()) return;
  std::this_thread::sleep_for(std::chrono::seconds(1));  // a change may be on its way
  std::erase_if(behind, [&](const std::string& node) {
    const auto again = api.node(node);
    return again && changes_in(again->fields) >= latest;
  });
  if (behind.empty()) return;
  into.push_back({"access", weight::bad,
                  fmt::format("Older rules or tokens are in use on {}.", names_text(behind)),
                  "Revoked tokens and permissions still allow reads there. Let those nodes catch "
                  "up, or stop them."});
}

void compare_flags(const std::map<std::string, boost::json::object>& facts, bool has_settings,
                   std::vector<finding>& into) {
  std::map<std::string, std::map<std::string, std::vector<std::string>>> nodes;  // by flag, value
  for (const auto& [node, told] : facts) {
    const auto& flags = net::object_of(told, "flags");
    check_literal_path(node, "--data-dir (CAIRN_DATA_DIR)", net::text_of(told, "data_dir"), into);
    check_literal_path(node, "--backup-target (CAIRN_BACKUP_TARGET)",
                       net::text_of(flags, "backup-target"), into);
    check_literal_path(node, "--history-target (CAIRN_HISTORY_TARGET)",
                       net::text_of(flags, "history-target"), into);
    for (const auto& flag : flags)
      nodes["--" + std::string(flag.key())][net::text_of(flags, flag.key())].push_back(node);
  }
  nodes.erase("--auth-changes");  // see check_access()
  // These may differ for a reason, and no request fails because of it.
  constexpr std::array<std::string_view, 5> k_harmless{"--backup-target", "--backup-interval-ms",
                                                       "--backup-offset-ms", "--heartbeat-ms",
                                                       "--election-ms"};
  for (const auto& [flag, by_value] : nodes) {
    const bool is_setting =
        std::ranges::count(k_cluster_settings, flag, &cluster_setting::flag) > 0;
    if (by_value.size() < 2 || (is_setting && has_settings)) continue;
    std::string values;
    for (const auto& [value, names] : by_value) {
      values += fmt::format("{}{} on {}", values.empty() ? "" : "; ",
                            value.empty() ? "none" : value, names_text(names));
    }
    into.push_back({"flags", std::ranges::count(k_harmless, flag) > 0 ? weight::note : weight::bad,
                    fmt::format("{} differs between the nodes ({}).", flag, values),
                    advice_for_flag(flag)});
  }
}

}  // namespace cairn::console
