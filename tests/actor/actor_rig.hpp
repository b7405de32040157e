#pragma once
// The base of all tests that run actors on one thread: CAF's test coordinator, virtual time, a
// simulated disk, and hubs that are connected in memory.

#include "apps/node/node_actors.hpp"
#include "storage/sim/sim_env.hpp"
#include "tests/support/fake_hub.hpp"

#include <caf/all.hpp>
#include <caf/scheduler/test_coordinator.hpp>
#include <chrono>
#include <doctest/doctest.h>
#include <memory>
#include <optional>
#include <vector>

namespace cairn::testing {

using std::chrono::milliseconds;

class actor_rig {
  struct one_thread : apps::actor_settings {
    one_thread() { set("caf.scheduler.policy", "testing"); }
  };
  one_thread settings_;

public:
  explicit actor_rig(std::uint64_t seed = 7) : env(seed) {}
  ~actor_rig() { kill_all(); }
  actor_rig(const actor_rig&) = delete;
  actor_rig& operator=(const actor_rig&) = delete;

  caf::scheduler::test_coordinator& scheduler() {
    return static_cast<caf::scheduler::test_coordinator&>(system.scheduler());
  }
  /// Runs the actors until all are idle.
  void run() { scheduler().run(); }
  /// Advances the clocks of `env` and of CAF, and runs the actors after each step.
  void advance(milliseconds time, milliseconds step = milliseconds(50)) {
    for (; time.count() > 0; time -= step) {
      step = std::min(step, time);
      env.advance_ms(static_cast<std::uint64_t>(step.count()));
      scheduler().advance_time(step);
      run();
    }
  }

  /// Sends a request. The answer is filled in when the actors run.
  template <class Answer, class Question>
  std::shared_ptr<std::optional<Answer>> request(const caf::actor& to, Question question) {
    auto answer = std::make_shared<std::optional<Answer>>();
    keep(system.spawn([answer, to, question = std::move(question)](caf::event_based_actor* self) {
      self->request(to, caf::infinite, question)
          .then([answer](const Answer& got) { *answer = got; }, [](const caf::error&) {});
    }));
    return answer;
  }

  /// Registers an actor for kill_all().
  caf::actor keep(caf::actor actor) { return kept_.emplace_back(std::move(actor)); }
  /// A derived class whose members are used by actors calls this in its destructor.
  void kill_all() {
    for (const auto& actor : std::exchange(kept_, {}))
      caf::anon_send_exit(actor, caf::exit_reason::kill);
    run();
  }

  sim_env env;
  caf::actor_system system{settings_};
  fake_network network;

private:
  std::vector<caf::actor> kept_;
};

}  // namespace cairn::testing
