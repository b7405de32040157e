#include "apps/cairnd/node_hub.hpp"

#include "actors/cluster/roster.hpp"
#include "storage/base/log_line.hpp"

namespace cairn::apps {

result<std::unique_ptr<node_peer_hub>> start_hub(
    const node_config& config, const data_directory& data,
    std::shared_ptr<const latest<std::string>> cluster_id, std::shared_ptr<node_registry> registry,
    const node_security& security, const std::atomic<std::uint32_t>& cluster_version,
    std::shared_ptr<actors::strand_pool> threads, const latest<std::string>& http_url,
    net::identity_guard guard) {
  peer_hub_config hub;
  hub.http_url = [&http_url] { return *http_url.get(); };
  hub.on_dial_failed = [](const std::string&, std::string_view why, const std::string& reason) {
    if (why == "not-a-peer") log_warning(log_component::peer).sparsely().say("{}", reason);
  };
  hub.threads = std::move(threads);
  hub.node_id = config.node_id;
  hub.data_id = data.identity().data_id;
  hub.cluster_id = [cluster_id] { return *cluster_id->get(); };
  hub.cluster_version_max = config.max_cluster_version;
  hub.refuse = [&cluster_version](const peer_identity& peer) {
    // The leader refuses a node that wants to join, which then exits with the reason.
    if (peer.cluster_id.empty()) return std::string();
    const auto fits =
        actors::check_version(peer.node_id, peer.cluster_version_max, cluster_version);
    return fits ? std::string() : fits.error().detail;
  };
  hub.listen_host = config.peer.host;
  hub.listen_port = config.peer.port;
  if (!config.advertise_host.empty()) hub.advertise = advertised(config, config.peer);
  hub.zone = config.zone;
  hub.guard = std::move(guard);
  hub.tls = security.tls;
  hub.keeper = security.keeper;
  hub.registry = std::move(registry);
  return make_peer_hub(std::move(hub));
}

}  // namespace cairn::apps
