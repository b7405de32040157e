#include "net/loop/gateway.hpp"

#include "net/loop/listener.hpp"

#include <condition_variable>
#include <fmt/format.h>
#include <mutex>
#include <pthread.h>
#include <thread>
#include <vector>

namespace cairn::net {

struct gateway::impl {
  explicit impl(gateway_config given) : config(std::move(given)), usage(config.limits) {}

  gateway_config config;
  std::vector<gateway_port> ports;  // their makers own what the threads share
  client_usage usage;
  std::vector<std::unique_ptr<event_loop>> loops;
  std::vector<std::unique_ptr<listener>> listeners;
  std::vector<std::thread> threads;
};

gateway::gateway(std::unique_ptr<impl> parts) : impl_(std::move(parts)) {}

gateway::~gateway() {
  stop(std::chrono::milliseconds(0));
}

result<std::unique_ptr<gateway>> gateway::start(gateway_config config, backend& node,
                                                std::vector<gateway_port> ports) {
  constexpr std::uint32_t k_threads_max = 64;
  if (config.threads == 0 || config.threads > k_threads_max) {
    return error{errc::invalid_argument, fmt::format("{} gateway threads: expected 1 to {}",
                                                     config.threads, k_threads_max)};
  }
  if (config.registry == nullptr) return error{errc::invalid_argument, "the registry is missing"};
  auto parts = std::make_unique<impl>(std::move(config));
  parts->ports = std::move(ports);
  for (std::uint32_t i = 0; i < parts->config.threads; ++i)
    parts->loops.push_back(std::make_unique<event_loop>(parts->config, parts->usage, node));
  for (const gateway_port& one : parts->ports)
    parts->listeners.push_back(std::make_unique<listener>(one, parts->loops));
  for (const auto& w : parts->loops) {
    parts->threads.emplace_back([home = w.get()] { home->run(); });
    const std::string name = fmt::format("cairn-loop-{}", parts->threads.size());
    pthread_setname_np(parts->threads.back().native_handle(), name.c_str());
  }
  return std::unique_ptr<gateway>(new gateway(std::move(parts)));
}

std::uint16_t gateway::port() const {
  return impl_->ports.at(0).socket->port();
}

std::size_t gateway::connections() const {
  return impl_->usage.connections.load(std::memory_order_relaxed);
}

std::vector<client_activity> gateway::clients() const {
  constexpr std::size_t k_named_max = 100;
  std::vector<client_activity> all;
  for (const auto& loop : impl_->loops) {
    const auto its = loop->clients();
    all.insert(all.end(), its->begin(), its->end());
  }
  return busiest_clients(all, k_named_max);
}

void gateway::retire() {
  // Each port has added one protocol to every loop.
  for (std::size_t i = 0; i < impl_->ports.size(); ++i) {
    if (!std::exchange(impl_->ports[i].closes_on_retirement, false)) continue;
    impl_->listeners[i]->close();
    for (const auto& loop : impl_->loops)
      loop->close_protocol(i);
  }
}

void gateway::stop(std::chrono::milliseconds deadline) {
  if (impl_->threads.empty()) return;
  for (const auto& one : impl_->listeners)
    one->close();
  std::mutex mutex;
  std::condition_variable changed;
  std::size_t busy = impl_->loops.size();
  for (const auto& w : impl_->loops) {
    w->drain([&] {
      const std::lock_guard lock(mutex);
      --busy;
      changed.notify_one();
    });
  }
  {
    std::unique_lock lock(mutex);
    changed.wait_for(lock, deadline, [&] { return busy == 0; });
  }
  for (const auto& w : impl_->loops)
    w->stop();
  for (std::thread& thread : impl_->threads)
    thread.join();
  impl_->threads.clear();
}

}  // namespace cairn::net
