// Checks that the addresses which a cluster advertises lead to that cluster.
#include "apps/move/kafka/link.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <cerrno>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <thread>
#include <unistd.h>

namespace cairn::moving {
namespace {

/// Puts an IPv6 host in brackets, which librdkafka leaves out of advertised addresses.
std::string with_brackets(const std::string& address) {
  const std::size_t colon = address.rfind(':');
  if (address.starts_with('[') || address.find(':') == colon) return address;
  return fmt::format("[{}]{}", address.substr(0, colon), address.substr(colon));
}

}  // namespace

// librdkafka compares cluster ids only in the metadata that it happens to request, and then merely
// logs a difference. So each address gets a new client, which knows no other broker.
bool kafka_link::check_address(const std::string& address) {
  std::string id;
  if (const auto opened = open(RD_KAFKA_CONSUMER, {{"bootstrap.servers", address}})) {
    const owned_client client(*opened);
    const rd_kafka_metadata_t* answer = nullptr;
    rd_kafka_metadata(client.get(), 0, nullptr, &answer, std::min(attempt_ms(), 5000));
    const owned_metadata held(answer);
    if (char* const found = rd_kafka_clusterid(client.get(), 100)) {
      id = found;
      rd_kafka_mem_free(client.get(), found);
    }
  }
  const std::scoped_lock lock(mutex_);
  in_check_.erase(address);
  if (id == cluster_id_) {
    checked_.insert(address);
  } else if (!id.empty() && !has_foreign_) {
    foreign_ = fmt::format(
        "Kafka at {} has the cluster id {}, but a broker advertises {}, where another cluster "
        "answers ({}). No record went to or came from that cluster.\n  Correct the broker's "
        "advertised.listeners, or run this command where that address leads to it.",
        address_, clean_text(cluster_id_), clean_text(address), clean_text(id));
    has_foreign_ = true;
  }
  return !id.empty();
}

// librdkafka holds the broker's lock here, so the check gets a thread of its own. The client tries
// again by itself, as it does while a broker is down.
int kafka_link::connect_if_checked(int socket, const sockaddr* to, int size, const char* name,
                                   void* opaque) {
  auto* const link = static_cast<kafka_link*>(opaque);
  const std::string address = with_brackets(name);
  const std::scoped_lock lock(link->mutex_);
  if (link->needs_checks_ && !link->checked_.contains(address)) {
    if (link->in_check_.insert(address).second)
      std::thread([link, address] { link->check_address(address); }).detach();
    return EAGAIN;
  }
  link->socket_addresses_[socket] = address;
  // The socket does not block.
  return ::connect(socket, to, static_cast<socklen_t>(size)) == 0 || errno == EINPROGRESS ? 0
                                                                                          : errno;
}

// When a broker or a tunnel has gone, another cluster may take its port. librdkafka does not report
// every lost connection, so the kernel is asked. A refused connection, which has no round-trip
// time, must not count: localhost may refuse on ::1 each time, and then answer on 127.0.0.1.
int kafka_link::close_socket(int socket, void* opaque) {
  auto* const link = static_cast<kafka_link*>(opaque);
  tcp_info about{};
  socklen_t size = sizeof about;
  const bool was_lost = ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &about, &size) == 0 &&
                        about.tcpi_state != TCP_ESTABLISHED && about.tcpi_rtt != 0;
  const std::scoped_lock lock(link->mutex_);
  if (const auto known = link->socket_addresses_.extract(socket); known && was_lost)
    link->checked_.erase(known.mapped());
  return ::close(socket);
}

status kafka_link::check_brokers(const std::function<void(const std::string&)>& warn) {
  owned_metadata all;
  status listed = patiently("list the brokers", [&] { return list_topics(committed_, all); });
  if (!listed) return listed;
  {
    const std::scoped_lock lock(mutex_);
    checked_.insert(address_);  // the cluster id came from there
    needs_checks_ = true;
  }
  for (const auto& one : std::span(all->brokers, static_cast<std::size_t>(all->broker_cnt))) {
    const std::string address = with_brackets(fmt::format("{}:{}", one.host, one.port));
    // A move must be possible while a broker is down.
    if (address != address_ && !check_address(address))
      warn(fmt::format(
          "broker {} does not answer at {}; it will not be used until its cluster id is checked",
          one.id, clean_text(address)));
    if (is_stopped()) return failure("list the brokers", {});
  }
  return {};
}

}  // namespace cairn::moving
