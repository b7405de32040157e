#include "apps/node/inspect_hooks.hpp"

#include "apps/config/version.hpp"
#include "apps/metrics/process_facts.hpp"

#include <filesystem>
#include <unistd.h>

namespace cairn::apps {

std::function<void(v1::NodeFacts&)> process_facts_hook(process_sources sources) {
  return [from = std::move(sources)](v1::NodeFacts& facts) {
    facts.set_version(std::string(k_version));
    facts.set_pid(static_cast<std::uint32_t>(getpid()));
    facts.set_started_ms(from.started_ms);
    facts.set_peer(from.peer);
    facts.set_http(*from.http->get());
    facts.set_grpc(from.grpc);
    facts.set_data_dir(from.data_dir);
    std::error_code failed;
    const auto disk = std::filesystem::space(from.data_dir, failed);
    if (!failed) {
      facts.set_disk_bytes(disk.capacity);
      facts.set_disk_free_bytes(disk.available);
    }
    facts.set_resident_bytes(process_resident_bytes());
    from.memory(facts);
    facts.set_cpu_ns(static_cast<std::uint64_t>(process_cpu_seconds() * 1e9));
    facts.set_threads(static_cast<std::uint32_t>(process_threads()));
    facts.set_observers(from.observers());
    facts.set_open_files(static_cast<std::uint32_t>(process_open_files()));
    for (const auto& [name, value] : from.flags())
      (*facts.mutable_flags())[name] = value;
    const auto clients = from.clients->get();
    for (const net::client_activity& one : *clients) {
      v1::ClientActivity& row = *facts.add_clients();
      row.set_subject(one.name.subject);
      row.set_address(one.name.address);
      row.set_protocol(std::string(one.name.protocol));
      row.set_connections(one.connections);
      row.set_requests_per_second(one.requests_per_second);
      row.set_bytes_per_second(one.bytes_per_second);
    }
    if (const auto now = from.transactions ? from.transactions->get() : nullptr;
        now && now->open() > 0)
      *facts.mutable_transactions() = *now;
    if (!from.subscriptions) return;
    if (const auto health = from.subscriptions->get();
        health->count() > 0 || !health->expired_cursors().worst().empty())
      *facts.mutable_subscriptions() = *health;
  };
}

}  // namespace cairn::apps
