// Workers. Each has one pull in flight at a time, and acks through any node meanwhile. While there
// are faults they also hang up, die, are late, and repeat themselves.
#pragma once

#include "apps/sim/cluster/part.hpp"
#include "apps/sim/workloads/subscriptions/delivery_checker.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option workers{"workers"};                    ///< 0: there are no subscriptions
inline constexpr option subscriptions{"subscriptions", 1, 1};  ///< at most
inline constexpr option work_ms{"work_ms", 200};         ///< between two pulls of a worker, at most
inline constexpr option poison_one_in{"poison_one_in"};  ///< of so many records, one always fails

}  // namespace opt

/// How the workers behave.
enum class work_phase : std::uint8_t {
  wild,     ///< while there are faults
  careful,  ///< they fail only on poison
  cured,    ///< they never fail
  stopped
};

class workers final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::workers] != 0; }

  workers(cluster& of, std::uint64_t seed);

  void start() override { restart(); }
  void stop_faults() override { phase = work_phase::stopped; }
  [[nodiscard]] std::string describe() const override;
  void answered(node& n, actors::client_token client, const append_outcome& outcome) override;
  void reads_woken(node& n) override;

  /// All hang up, and pull again unless they are stopped.
  void restart();
  /// After the faults, it is a member.
  [[nodiscard]] node& choose_node();

  work_phase phase = work_phase::wild;
  delivery_checker checker;

private:
  struct worker {
    std::uint64_t turn = 0;  // counts its pulls; events of an earlier one are dropped
    node* at = nullptr;
    request_id pull = 0;  // 0: none is open
  };
  /// Acks as they are sent, perhaps several times.
  struct sent_acks {
    v1::ConsumerCommand acks;
    std::uint64_t value = 0;  // of the record that is appended with them; 0: none
    bool has_key = false;
    std::optional<record_offset> expected{};
    std::uint64_t repeats = 0;
  };

  [[nodiscard]] bool is_wild() const { return phase == work_phase::wild; }
  void pull_soon(std::uint64_t number);
  void pull(std::uint64_t number);
  void send_slowly(const subscription_key& from, const leases& got,
                   const std::shared_ptr<answer_fate>& fate);
  void work_on(const subscription_key& from, const leases& got);
  [[nodiscard]] v1::Ack ack_for(const leased_records& lease);
  void send_acks(const sent_acks& sent, std::uint64_t delay_ns);
  void acks_ended(node& n, sent_acks sent, const append_outcome& outcome);

  std::vector<worker> workers_;
};

}  // namespace cairn::sim
