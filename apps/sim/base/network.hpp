#pragma once
// The simulated network: every directed link has its own delay, loss, replay, cut and clog. It
// carries the same bytes that real nodes would send.

#include "actors/wire/peer_envelope.hpp"
#include "apps/sim/base/scheduler.hpp"
#include "storage/base/bytes.hpp"
#include "storage/sim/sim_random.hpp"

#include <cstdint>
#include <functional>
#include <vector>

namespace cairn::sim {

struct network_config {
  std::uint64_t delay_min_ns = 100'000;
  std::uint64_t delay_jitter_ns = 500'000;
  std::uint64_t loss_percent = 0;
  std::uint64_t duplicate_percent = 0;  ///< of messages are delivered again later
  std::uint64_t duplicate_delay_ns = 500 * k_ns_per_ms;
  std::uint64_t bytes_per_s = 0;  ///< of each bulk lane, which then keeps its order; 0: no limit
};

struct packet {
  std::uint64_t from = 0;  ///< index of a machine, from 0
  std::uint64_t to = 0;
  actors::peer_kind kind = actors::peer_kind::raft;
  shared_bytes head;
  shared_bytes body;
  actors::peer_lane lane = actors::peer_lane::control;
};

class network {
public:
  using receiver = std::function<void(const packet&)>;

  network(scheduler& time, std::uint64_t seed, std::uint64_t machine_count,
          const network_config& config, receiver deliver);

  /// May lose, delay, reorder or duplicate the packet, as configured.
  void send(packet p);

  void cut(std::uint64_t from, std::uint64_t to) { link(from, to).cut = true; }
  /// Delays the link's messages until `until_ns`, and delivers them together.
  void clog(std::uint64_t from, std::uint64_t to, std::uint64_t until_ns) {
    link(from, to).clogged_until_ns = until_ns;
  }
  /// Adds this delay in both directions.
  void set_distance(std::uint64_t a, std::uint64_t b, std::uint64_t delay_ns) {
    link(a, b).distance_ns = link(b, a).distance_ns = delay_ns;
  }
  /// Drops packets of at least `bytes`. 0: drops none.
  void lose_large(std::uint64_t from, std::uint64_t to, std::uint64_t bytes) {
    link(from, to).lost_from_bytes = bytes;
  }
  /// Cuts the links between machines on different sides. With `one_way`, side 0 can still send.
  void partition(const std::vector<std::uint64_t>& sides, bool one_way);
  /// Ends all cuts and clogs. With `calm`, also ends loss, replay and long delays.
  void heal(bool calm);

  [[nodiscard]] bool connected(std::uint64_t from, std::uint64_t to) const {
    return !links_[from * machine_count_ + to].cut;
  }

private:
  struct directed_link {
    bool cut = false;
    std::uint64_t clogged_until_ns = 0;
    std::uint64_t lost_from_bytes = 0;
    std::uint64_t distance_ns = 0;
    std::uint64_t busy_until_ns = 0;
    std::uint64_t last_arrival_ns = 0;
    std::uint64_t last_forward_ns = 0;  // when the latest forwarded appends arrive
    std::uint64_t slowness = 1;         // factor of the delay
  };

  directed_link& link(std::uint64_t from, std::uint64_t to) {
    return links_[from * machine_count_ + to];
  }
  void deliver_after(std::uint64_t delay_ns, const packet& p);

  scheduler& time_;
  testing::sim_random random_;
  std::uint64_t machine_count_;
  network_config config_;
  receiver deliver_;
  std::vector<directed_link> links_;
};

}  // namespace cairn::sim
