// Kafka's topics: their operator, and idempotent producers with five batches in flight.
#pragma once

#include "apps/sim/workloads/kafka/coordinators.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option batch_producers{"batch_producers", 1};
/// Between two turns of a producer, at most.
inline constexpr option kafka_think_ms{"kafka_think_ms", 500, 1};
inline constexpr option keys{"keys", 8, 1};  ///< in each stream, at most

}  // namespace opt

class producers final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return coordinators::is_on(s); }
  using part::part;

  void start() override;

  /// After the faults, they only repeat the batches that they have.
  [[nodiscard]] bool are_done() const;

private:
  struct batch {
    std::uint64_t seq = 0;
    std::vector<std::uint64_t> values;
    std::uint64_t again_ns = 0;   // when it is sent next
    std::uint64_t stream_id = 0;  // where it was acknowledged; 0: not yet
    bool skips = false;           // the numbers before it were refused for good
  };
  /// Of one partition.
  struct producer {
    std::string stream;
    proto::append_identity who;  // `seq` is that of the next batch
    node* at = nullptr;
    std::deque<batch> open{};       // from the oldest that is not acknowledged
    std::uint64_t previous_in = 0;  // the stream id of the batch before these; 0: none
  };

  void manage_topic();
  void restart(producer& p);
  void produce(producer& p);
  void batch_ended(producer& p, const proto::append_identity& sent, std::uint64_t value,
                   const append_outcome& outcome);
  void batch_refused(producer& p, const proto::append_identity& sent,
                     const append_outcome& outcome) const;

  coordinators& ports_ = earlier<coordinators>();
  std::vector<producer> producers_;
};

}  // namespace cairn::sim
