#pragma once
// A raft_group of three with flight recorders.

#include "actors/recorder/dump.hpp"
#include "actors/recorder/explain.hpp"
#include "actors/recorder/replay.hpp"
#include "tests/unit/raft/group.hpp"

namespace cairn::testing {

class recorded_trio : public raft_group {
public:
  explicit recorded_trio(std::uint64_t ring_bytes = 64 * 1024) : raft_group(0) {
    for (std::uint64_t n = 1; n <= 3; ++n) {
      const actors::recorder_identity identity{.node = fmt::format("n{}", n),
                                               .cluster_id = "c1",
                                               .log = "default",
                                               .version = "test",
                                               .core = config_of(n),
                                               .tick_ns = raft_node::k_tick_ns};
      add(n, booted(raft::three(), {1, 1}, 1), {},
          std::make_shared<actors::flight_recorder>(ring_bytes, identity));
    }
  }

  actors::flight_recorder& recorder(std::uint64_t n) { return *(*this)[n].recorder; }
  void give(std::uint64_t n, raft::input in) {
    (*this)[n].step(std::move(in));
    deliver();
  }
  void propose(std::uint64_t n, std::size_t size_bytes) {
    (*this)[n].propose(++last_proposal_, size_bytes);
    deliver();
  }

private:
  std::uint64_t last_proposal_ = 0;
};

[[nodiscard]] inline actors::recorder_dump dump_of(const actors::flight_recorder& recorder) {
  auto dump = actors::decode_dump(recorder.dump("a test", 1'700'000'000'000));
  REQUIRE_MESSAGE(dump.ok(), (dump.ok() ? "" : dump.error().detail));
  return *std::move(dump);
}

}  // namespace cairn::testing
