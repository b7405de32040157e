#pragma once
// Runs CAF actors on a strand, instead of CAF's scheduler or a thread of their own.

#include "actors/threads/strand.hpp"

#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/execution_unit.hpp>
#include <caf/resumable.hpp>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <vector>

namespace cairn::actors {

/// Call this after running an actor outside a strand_runner. A thread that has spawned an actor
/// holds on to its system's logger, and that system cannot end before the thread does.
void forget_actor_system();

/// Resumes CAF's jobs on a strand. Thread-safe.
class strand_runner {
public:
  /// A job takes up to `messages_max` messages in one turn.
  strand_runner(strand& home, caf::execution_unit& unit, std::size_t messages_max)
      : home_(home), unit_(unit), messages_max_(messages_max) {}
  ~strand_runner();
  strand_runner(const strand_runner&) = delete;
  strand_runner& operator=(const strand_runner&) = delete;

  /// Takes over one reference to `job`.
  void run(caf::resumable* job);
  /// Waits until no job is left. Later ones are never run. Do not call it on the strand.
  void finish();
  [[nodiscard]] strand& home() const { return home_; }

private:
  void turn(caf::resumable* job);

  strand& home_;
  caf::execution_unit& unit_;
  const std::size_t messages_max_;

  std::mutex mutex_;  // guards the rest
  std::condition_variable idle_;
  std::size_t open_ = 0;
  bool finished_ = false;
  std::vector<caf::resumable*> late_;
};

/// The home of one actor. Other actors that it wakes run where they normally do.
class actor_host final : public caf::execution_unit {
public:
  actor_host(caf::actor_system& system, strand& home);
  /// Waits until the actor has ended, so tell it to exit first. The system must still exist.
  ~actor_host() override;
  actor_host(const actor_host&) = delete;
  actor_host& operator=(const actor_host&) = delete;

  /// @pre `Actor` is a hosted_actor, and this is the only call.
  template <class Actor, class... Args>
  [[nodiscard]] caf::actor spawn(Args&&... args) {
    caf::actor_config config{this};
    return handle_ = system().spawn_class<Actor, caf::no_spawn_options>(
               config, std::forward<Args>(args)...);
  }

  void exec_later(caf::resumable* job) override;

private:
  friend class hosted_actor;
  friend class actor_alarm;

  strand_runner runner_;
  const caf::resumable* guest_ = nullptr;
  caf::actor handle_;
};

/// An actor that runs on the strand of the actor_host that spawned it. Spawned in any other way, it
/// is an ordinary actor.
class hosted_actor : public caf::event_based_actor {
public:
  explicit hosted_actor(caf::actor_config& config);

  using caf::event_based_actor::enqueue;
  bool enqueue(caf::mailbox_element_ptr message, caf::execution_unit* from) override;

private:
  friend class actor_alarm;

  actor_host* const host_;  // may be null; not used once the mailbox is closed
};

/// Sends an actor a message with priority at a time. On a strand that takes one wake-up, where
/// CAF's clock takes three. Owner: the actor.
class actor_alarm {
public:
  actor_alarm(hosted_actor& self, caf::message what);

  /// The message for an earlier call may arrive too.
  void set(caf::actor_clock::time_point when);

private:
  [[nodiscard]] caf::mailbox_element_ptr urgent_message() const;

  hosted_actor& self_;
  const caf::message what_;
  std::unique_ptr<strand_timer> timer_;  // null: the actor has no host
};

}  // namespace cairn::actors
