#include "apps/cairnd/node_parts.hpp"

#include "apps/config/version.hpp"
#include "net/auth/access_store.hpp"

#include <fmt/format.h>
#include <utility>

namespace cairn::apps {

proto::cluster_member member_of(const node_config& config, const data_directory& data,
                                const node_peer_hub& hub, const listen_address& http) {
  return {
      .number = data.identity().number,
      .node_id = config.node_id,
      .data_id = data.identity().data_id,
      .peer = hub.address(),
      .http = http.port == 0 ? "" : advertised(config, http),  // announced later: serves_clients
      .grpc = advertised(config, config.grpc),
      .zone = config.zone,
      .kafka = advertised_kafka(config),
      .standby = config.standby};
}

net::gateway_config gateway_of(const node_config& config,
                               std::shared_ptr<prometheus::Registry> registry) {
  net::gateway_config http;
  http.threads = config.http_threads;
  http.limits = config.http_limits;
  http.limits.waiting_readers = config.limits.waiting_readers_max;
  http.registry = std::move(registry);
  return http;
}

v1::MemberState member_state_of(const proto::cluster_member& self) {
  v1::MemberState out;
  out.set_id(self.node_id);
  out.set_state("alive");
  out.set_incarnation(1);
  out.set_linked(true);
  out.set_peer(self.peer);
  out.set_http(self.http);
  out.set_grpc(self.grpc);
  out.mutable_kafka()->Assign(self.kafka.begin(), self.kafka.end());
  out.set_version(std::string(k_version));
  out.set_zone(self.zone);
  out.set_standby(self.standby);
  return out;
}

v1::LogState log_limits_of(const node_config& config) {
  v1::LogState out;
  out.set_segment_bytes(config.log.segment_bytes);
  out.set_segment_ms(config.retention.segment_ms);
  out.set_max_record_bytes(config.max_record_bytes);
  return out;
}

std::map<std::string, std::string> flags_to_compare(const node_config& config,
                                                    const net::webhook::rules* webhooks,
                                                    const net::gatekeeper* keeper) {
  const auto bare = [](const std::string& path) {
    return path.substr(0, path.find_last_not_of('/') + 1);
  };
  const auto in_use = keeper != nullptr ? keeper->fingerprints() : net::gatekeeper::file_hashes{};
  std::string changes;  // rises with each change of the cluster's rules, and each revoked token
  if (keeper != nullptr && keeper->whole_policy()) {
    const net::access_counts counts = keeper->store().counts();
    changes = fmt::to_string(counts.revision + counts.epoch);
  }
  return {
      {"auth-changes", changes},
      {"auth-policy", in_use.policy.empty() ? "" : "fingerprint " + in_use.policy},
      {"auth-jwks", in_use.keys.empty() ? "" : "fingerprint " + in_use.keys},
      {"auth-issuer", keeper != nullptr ? config.auth.issuer : ""},
      {"auth-audience", keeper != nullptr ? config.auth.audience : ""},
      {"history-target", config.history.target ? bare(config.history.target->name()) : ""},
      {"backup-target", bare(config.backup.target)},
      {"backup-interval-ms", fmt::to_string(config.backup.interval_ms)},
      {"backup-offset-ms", fmt::to_string(config.backup.offset_ms)},
      {"webhook-allow", fmt::format("{}", fmt::join(config.webhooks.allow.words(), ","))},
      {"webhook-key-file", webhooks != nullptr ? "fingerprint " + webhooks->fingerprints() : ""},
      {"heartbeat-ms", fmt::to_string(config.heartbeat_ms)},
      {"election-ms", fmt::to_string(config.election_ms)},
      {"auto-create", config.auto_create ? "true" : "false"},
      {"max-record-bytes", fmt::to_string(config.max_record_bytes)},
      // Below k_cluster_version_settings, one node's value of these can delete data.
      {"retention-ms", fmt::to_string(config.retention.ms)},
      {"retention-bytes", fmt::to_string(config.retention.bytes)},
      {"backup-keep", fmt::to_string(config.backup.keep)}};
}

}  // namespace cairn::apps
