#include "actors/threads/hosted_actor.hpp"

#include "storage/base/check.hpp"

#include <caf/logger.hpp>
#include <caf/scheduler/abstract_coordinator.hpp>
#include <caf/scoped_actor.hpp>

namespace cairn::actors {

void forget_actor_system() {
  caf::logger::set_current_actor_system(nullptr);
}

strand_runner::~strand_runner() {
  finish();
  // Releasing a job may bring another.
  while (!late_.empty()) {
    for (caf::resumable* const job : std::exchange(late_, {}))
      caf::scheduler::abstract_coordinator::cleanup_and_release(job);
  }
}

void strand_runner::run(caf::resumable* job) {
  {
    const std::lock_guard lock(mutex_);
    if (finished_) return late_.push_back(job);
    ++open_;
  }
  home_.post([this, job] { turn(job); });
}

void strand_runner::turn(caf::resumable* job) {
  const auto result = job->resume(&unit_, messages_max_);
  forget_actor_system();
  if (result == caf::resumable::resume_later) return home_.post([this, job] { turn(job); });
  intrusive_ptr_release(job);
  const std::lock_guard lock(mutex_);
  if (--open_ == 0) idle_.notify_all();
}

void strand_runner::finish() {
  std::unique_lock lock(mutex_);
  idle_.wait(lock, [this] { return open_ == 0; });
  finished_ = true;
}

// One ordinary message in a turn, so that a strand which it has kept is handed over before the
// next. CAF may run an urgent one before it.
actor_host::actor_host(caf::actor_system& system, strand& home)
    : caf::execution_unit(&system), runner_(home, *this, 1) {}

actor_host::~actor_host() {
  if (handle_) caf::scoped_actor(system(), true)->wait_for(handle_);
  runner_.finish();
}

void actor_host::exec_later(caf::resumable* job) {
  if (job == guest_) return runner_.run(job);
  system().scheduler().enqueue(job);
}

hosted_actor::hosted_actor(caf::actor_config& config)
    : caf::event_based_actor(config), host_(dynamic_cast<actor_host*>(config.host)) {
  if (host_ == nullptr) return;
  CAIRN_CHECK(host_->guest_ == nullptr, "a second actor on one host");
  host_->guest_ = this;
}

bool hosted_actor::enqueue(caf::mailbox_element_ptr message, caf::execution_unit* from) {
  return caf::event_based_actor::enqueue(std::move(message), host_ != nullptr ? host_ : from);
}

// Takes its descriptor now, because clients may use up all others later.
actor_alarm::actor_alarm(hosted_actor& self, caf::message what)
    : self_(self), what_(std::move(what)) {
  if (self_.host_ == nullptr) return;
  timer_ = std::make_unique<strand_timer>(self_.host_->runner_.home(),
                                          [this] { self_.enqueue(urgent_message(), nullptr); });
}

caf::mailbox_element_ptr actor_alarm::urgent_message() const {
  return caf::make_mailbox_element(nullptr, caf::make_message_id(caf::message_priority::high), {},
                                   what_);
}

void actor_alarm::set(caf::actor_clock::time_point when) {
  if (timer_) return timer_->set(when);
  self_.clock().schedule_message(when, caf::strong_actor_ptr{self_.ctrl()}, urgent_message());
}

}  // namespace cairn::actors
