// Checks that the addresses which a cluster advertises lead to that cluster.
#include "apps/move/kafka/link.hpp"
#include "storage/base/text.hpp"

#include <algorithm>

namespace cairn::moving {

// librdkafka compares cluster ids only in the metadata that it happens to request, and then merely
// logs a difference. So each address gets a new client, which knows no other broker.
status kafka_link::check_brokers(const std::function<void(const std::string&)>& warn) {
  owned_metadata all;
  status listed = patiently("list the brokers", [&] { return list_topics(committed_, all); });
  if (!listed) return listed;
  for (const auto& one : std::span(all->brokers, static_cast<std::size_t>(all->broker_cnt))) {
    if (stop_) return failure("list the brokers", {});
    const std::string host = clean_text(std::string(one.host));
    const bool is_ipv6 = host.find(':') != std::string::npos && !host.starts_with('[');
    const std::string address = fmt::format("{}:{}", is_ipv6 ? '[' + host + ']' : host, one.port);
    if (address == address_) continue;
    const auto opened = open(RD_KAFKA_CONSUMER, {{"bootstrap.servers", address}});
    if (!opened) return opened.error();
    const owned_client client(*opened);
    const rd_kafka_metadata_t* answer = nullptr;
    rd_kafka_metadata(client.get(), 0, nullptr, &answer, std::min(attempt_ms(), 5000));
    const owned_metadata held(answer);
    char* const found = rd_kafka_clusterid(client.get(), 100);
    if (found == nullptr) {  // A move must be possible while a broker is down.
      warn(fmt::format("broker {} does not answer at {}, so its cluster id is not checked", one.id,
                       address));
      continue;
    }
    const std::string id = found;
    rd_kafka_mem_free(client.get(), found);
    if (id != cluster_id_)
      return error{
          errc::unavailable,
          fmt::format("nothing was copied: Kafka at {} has the cluster id {}, but its broker {} "
                      "advertises {}, where another cluster answers ({}).\n  Correct the broker's "
                      "advertised.listeners, or run this command where that address leads to it.",
                      address_, clean_text(cluster_id_), one.id, address, clean_text(id))};
  }
  return {};
}

}  // namespace cairn::moving
