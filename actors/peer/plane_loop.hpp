#pragma once
// The event loop of a plane's middleman, on a strand. CAF's own loop has a thread that every
// message must wake, and takes five system calls to send one.

#include "actors/threads/hosted_actor.hpp"

#include <caf/actor_system_config.hpp>
#include <caf/io/network/multiplexer.hpp>

namespace cairn::actors {

/// Runs BASP and the functions given to post(). It makes no connections: the plane adds its own
/// scribes. Thread-safe.
class plane_loop final : public caf::io::network::multiplexer {
public:
  plane_loop(caf::actor_system& system, strand& home);

  /// Gives the system of `config` a middleman with such a loop. `home` must outlive the system.
  static void load(caf::actor_system_config& config, strand& home);

  [[nodiscard]] strand& home() const { return runner_.home(); }

  // --- what CAF calls ----------------------------------------------------------------------------
  void exec_later(caf::resumable* job) override;
  /// Only the middleman's shutdown calls it. Waits for all jobs, and ends the loop.
  bool try_run_once() override;
  void run_once() override {}
  void run() override {}
  supervisor_ptr make_supervisor() override { return nullptr; }

  // Null, or an error.
  using native_socket = caf::io::network::native_socket;
  using servant_ptr = caf::io::datagram_servant_ptr;
  caf::io::scribe_ptr new_scribe(native_socket socket) override;
  caf::expected<caf::io::scribe_ptr> new_tcp_scribe(const std::string& host,
                                                    std::uint16_t port) override;
  caf::io::doorman_ptr new_doorman(native_socket socket) override;
  caf::expected<caf::io::doorman_ptr> new_tcp_doorman(std::uint16_t port, const char* address,
                                                      bool reuse) override;
  servant_ptr new_datagram_servant(native_socket socket) override;
  servant_ptr new_datagram_servant_for_endpoint(native_socket socket,
                                                const caf::io::network::ip_endpoint& to) override;
  caf::expected<servant_ptr> new_remote_udp_endpoint(const std::string& host,
                                                     std::uint16_t port) override;
  caf::expected<servant_ptr> new_local_udp_endpoint(std::uint16_t port, const char* address,
                                                    bool reuse) override;

private:
  strand_runner runner_;
};

}  // namespace cairn::actors
