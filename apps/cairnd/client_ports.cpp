#include "apps/cairnd/client_ports.hpp"

#include "net/text/json_out.hpp"
#include "storage/base/log_line.hpp"

#include <filesystem>
#include <unistd.h>
#include <utility>

namespace cairn::apps {
namespace {

/// For `cairn ready --local`, which does not see the node's flags.
std::string tls_files_json(const node_config& config) {
  if (!config.has_tls()) return {};
  std::string json;
  const auto add = [&json](const char* start, const std::string& path) {
    std::error_code ignored;
    net::append_json_string(json += start, std::filesystem::absolute(path, ignored).string());
  };
  add(R"({"ca":)", config.tls.ca_file);
  add(R"(,"cert":)", config.tls.cert_file);
  if (config.tls.clients == net::client_certs::required) add(R"(,"key":)", config.tls.key_file);
  return json + '}';
}

}  // namespace

status client_ports::bind_grpc(node_config& config, const client_protocols& protocols) {
  const auto socket = net::listening_socket::open(config.grpc.host, config.grpc.port);
  if (!socket) return socket.error();
  config.grpc.port = (*socket)->port();
  early_.push_back({*socket, protocols.grpc(config.grpc_compat == "proglog")});
  return {};
}

status client_ports::bind_kafka(node_config& config, const client_protocols& protocols) {
  for (std::size_t i = 0; i < config.kafka.listeners.size(); ++i) {
    listen_address& address = config.kafka.listeners[i];
    const auto socket = net::listening_socket::open(address.host, address.port);
    if (!socket) return socket.error();
    address.port = (*socket)->port();
    early_.push_back({*socket, protocols.kafka({.listener = i,
                                                .advertised = advertised_kafka(config)[i],
                                                .partitions = config.kafka.partitions,
                                                .auto_create = config.auto_create,
                                                .queue_bytes = config.limits.queued_bytes_max})});
    // Kafka's clients move to another node only when they lose their connection.
    early_.back().closes_on_retirement = true;
  }
  return {};
}

result<std::vector<net::gateway_port>> client_ports::with_http(const node_config& config,
                                                               net::protocol_maker http) const {
  const auto socket = net::listening_socket::open(config.http.host, config.http.port);
  if (!socket) return socket.error();
  std::vector<net::gateway_port> all{{*socket, std::move(http)}};
  all.insert(all.end(), early_.begin(), early_.end());
  return all;
}

void log_ports(const node_config& config) {
  log_info(log_component::node).say("gRPC at {}", to_text(config.grpc));
  const auto told = advertised_kafka(config);
  for (std::size_t i = 0; i < told.size(); ++i) {
    const auto own = to_text(config.kafka.listeners[i]);
    log_info(log_component::node)
        .say("Kafka at {}{}", own, own == told[i] ? "" : ", advertised as " + told[i]);
  }
}

bool write_ports(const data_directory& data, const node_config& config, std::uint16_t http_port,
                 std::uint16_t peer_port) {
  const auto& kafka = config.kafka.listeners;
  const auto told = data.write_ports({.http = to_text({config.http.host, http_port}),
                                      .grpc = to_text(config.grpc),
                                      .peer = to_text({config.peer.host, peer_port}),
                                      .process_id = static_cast<std::uint64_t>(getpid()),
                                      .kafka = kafka.empty() ? "" : to_text(kafka.front()),
                                      .tls = tls_files_json(config)});
  if (!told) {
    log_warning(log_component::node)
        .sparsely()
        .say(
            "cannot write ports.json: {}. The node keeps serving and retries every second; scripts "
            "that wait for this file will not find it. Check the permissions and free space of the "
            "data directory.",
            told.error().detail);
  }
  return told.ok();
}

}  // namespace cairn::apps
