#include "actors/peer/plane_loop.hpp"

#include <caf/io/datagram_servant.hpp>
#include <caf/io/doorman.hpp>
#include <caf/io/middleman.hpp>
#include <caf/io/scribe.hpp>
#include <caf/scheduler/abstract_coordinator.hpp>

namespace cairn::actors {
namespace {

/// The messages of a turn are written to each connection together.
constexpr std::size_t k_basp_messages_max = 16;

class plane_middleman final : public caf::io::middleman {
public:
  plane_middleman(caf::actor_system& system, strand& home)
      : caf::io::middleman(system), loop_(system, home) {}
  caf::io::network::multiplexer& backend() override { return loop_; }

private:
  plane_loop loop_;
};

}  // namespace

plane_loop::plane_loop(caf::actor_system& system, strand& home)
    : multiplexer(&system), runner_(home, *this, k_basp_messages_max) {}

void plane_loop::load(caf::actor_system_config& config, strand& home) {
  caf::io::middleman::add_module_options(config);
  config.module_factories.emplace_back([&home](caf::actor_system& system) {
    return std::make_unique<plane_middleman>(system, home).release();
  });
  config.set("caf.middleman.manual-multiplexing", true);  // no thread
}

void plane_loop::exec_later(caf::resumable* job) {
  const auto kind = job->subtype();
  if (kind == caf::resumable::io_actor || kind == caf::resumable::function_object)
    return runner_.run(job);
  system().scheduler().enqueue(job);
}

bool plane_loop::try_run_once() {
  runner_.finish();
  return false;
}

caf::io::scribe_ptr plane_loop::new_scribe(native_socket /*socket*/) {
  return nullptr;
}

caf::expected<caf::io::scribe_ptr> plane_loop::new_tcp_scribe(const std::string& /*host*/,
                                                              std::uint16_t /*port*/) {
  return caf::sec::unsupported_operation;
}

caf::io::doorman_ptr plane_loop::new_doorman(native_socket /*socket*/) {
  return nullptr;
}

caf::expected<caf::io::doorman_ptr> plane_loop::new_tcp_doorman(std::uint16_t /*port*/,
                                                                const char* /*address*/,
                                                                bool /*reuse*/) {
  return caf::sec::unsupported_operation;
}

plane_loop::servant_ptr plane_loop::new_datagram_servant(native_socket /*socket*/) {
  return nullptr;
}

plane_loop::servant_ptr plane_loop::new_datagram_servant_for_endpoint(
    native_socket /*socket*/, const caf::io::network::ip_endpoint& /*to*/) {
  return nullptr;
}

caf::expected<plane_loop::servant_ptr> plane_loop::new_remote_udp_endpoint(
    const std::string& /*host*/, std::uint16_t /*port*/) {
  return caf::sec::unsupported_operation;
}

caf::expected<plane_loop::servant_ptr> plane_loop::new_local_udp_endpoint(std::uint16_t /*port*/,
                                                                          const char* /*address*/,
                                                                          bool /*reuse*/) {
  return caf::sec::unsupported_operation;
}

}  // namespace cairn::actors
