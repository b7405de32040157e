// An operator who creates, configures, trims and deletes the streams of the plain clients.
#pragma once

#include "apps/sim/workloads/streams/stream_clients.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option manage_ms{"manage_ms"};
inline constexpr option whole_streams{"whole_streams", 0, 0, &lasting_streams};  ///< are left alone
inline constexpr option id_gaps{"id_gaps"};  ///< 1: later streams get large ids

}  // namespace opt

class stream_operator final : public part {
public:
  static void draw(swarm& s, dice& d);
  using part::part;

  void start() override {
    every(opt::manage_ms, [this] { manage(); });
  }

private:
  void manage();
};

}  // namespace cairn::sim
