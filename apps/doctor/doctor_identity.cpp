// Checks that the nodes which should be one cluster are not several.
#include "apps/doctor/doctor.hpp"
#include "net/client/server_address.hpp"
#include "net/text/scan.hpp"

#include <fmt/format.h>

namespace cairn::console {
namespace {

constexpr const char* k_advice_other_cluster =
    "They share no records, and both may take writes. See "
    "/usr/share/doc/cairn/runbooks/other_cluster.md.";

}  // namespace

void check_other_clusters(const std::string& node, std::string_view metrics,
                          std::vector<finding>& into) {
  constexpr std::string_view k_start = "cairn_peer_other_cluster{address=\"";
  while (!metrics.empty()) {
    std::string_view line = net::take_until(metrics, "\n");
    if (!line.starts_with(k_start)) continue;
    line.remove_prefix(k_start.size());
    into.push_back({"cluster", weight::bad,
                    fmt::format("{} finds another cluster at {}, where it expects its own.", node,
                                net::take_until(line, "\"}")),
                    k_advice_other_cluster});
  }
}

void compare_servers(const net::log_client& known, net::client_options options,
                     std::vector<finding>& into) {
  constexpr std::chrono::milliseconds k_patience{5'000};
  const auto servers = net::parse_servers(options.servers);
  if (!servers || servers->size() < 2 || known.cluster_id().empty()) return;
  options.retry_for = options.failover_for = {};
  options.request_timeout = std::min(options.request_timeout, k_patience);
  for (const net::server_address& server : *servers) {
    options.servers = (server.tls ? "https://" : "") + server.authority();
    const auto client = net::log_client::open(options);
    // Every node answers this. One that is down is reported if it is a member.
    if (!client || !(*client)->get("/livez")) continue;
    const std::string id = (*client)->cluster_id();
    if (id.empty() || id == known.cluster_id()) continue;
    into.push_back({"cluster", weight::bad,
                    fmt::format("The server {} belongs to another cluster, {}. The other checks "
                                "are of cluster {}.",
                                server.authority(), id, known.cluster_id()),
                    k_advice_other_cluster});
  }
}

}  // namespace cairn::console
