// Checks that the nodes which should be one cluster are not several.
#include "apps/doctor/doctor.hpp"
#include "net/client/server_address.hpp"
#include "net/text/scan.hpp"

#include <fmt/format.h>

namespace cairn::console {
namespace {

std::string other_cluster_advice() {
  return "They share no records, and both may take writes. See " +
         manual_page("docs/runbooks/other_cluster.md") + '.';
}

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
                    other_cluster_advice()});
  }
}

void compare_servers(cli::command_session& session, const std::string& list,
                     std::vector<finding>& into) {
  constexpr std::chrono::milliseconds k_patience{5'000};
  const net::log_client& known = session.client();
  const auto servers = net::parse_servers(list);
  if (!servers || servers->size() < 2 || known.cluster_id().empty()) return;
  for (const net::server_address& server : *servers) {
    const auto client =
        session.open_server((server.tls ? "https://" : "") + server.authority(), k_patience);
    // Every node answers this. One that is down is reported if it is a member.
    if (!client || !(*client)->get("/livez")) continue;
    const std::string id = (*client)->cluster_id();
    if (id.empty() || id == known.cluster_id()) continue;
    into.push_back({"cluster", weight::bad,
                    fmt::format("The server {} belongs to another cluster, {}. The other checks "
                                "are of cluster {}.",
                                server.authority(), id, known.cluster_id()),
                    other_cluster_advice()});
  }
}

}  // namespace cairn::console
