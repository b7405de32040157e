#include "actors/subscriptions/task_runner.hpp"

#include "actors/subscriptions/dead_letters.hpp"

namespace cairn::actors {

void task_runner::run(const subscription_tasks& tasks) {
  retention_.run(tasks);
  uncounted_.clear();
  for (const subscription_task& task : tasks.due) {
    if (task.ticks && ticking_.insert(task.of.id).second) tick(task);
    for (const std::uint64_t at_ms : task.alarms_ms)
      set_alarm(task.of, at_ms, tasks.log_ms);
    if (task.counts && !counting_.contains(task.of.id)) uncounted_.push_back(task.of);
  }
  count_next();
}

void task_runner::tick(const subscription_task& task) {
  v1::ConsumerCommand c = proto::command_for(task.of);
  c.mutable_tick()->set_ends_leases(task.ends_leases);
  log_.send(c, [this, id = task.of.id](const append_outcome& outcome) {
    store_dead_letters(log_, answer_of(outcome), [this, id] { ticking_.erase(id); });
  });
}

void task_runner::set_alarm(const subscription_key& of, std::uint64_t at_ms, std::uint64_t now_ms) {
  if (!alarms_.emplace(of.id, at_ms).second) return;
  log_.after(std::chrono::milliseconds(at_ms - now_ms), [this, of, at_ms] {
    v1::ConsumerCommand c = proto::command_for(of);
    c.mutable_tick();
    log_.send(c, [this, id = of.id, at_ms](const append_outcome& outcome) {
      store_dead_letters(log_, answer_of(outcome), [this, id, at_ms] {
        alarms_.erase({id, at_ms});
      });
    });
  });
}

void task_runner::count_next() {
  if (scanning_ || uncounted_.empty()) return;
  // In turn, so that one whose count keeps failing does not hold up the others.
  auto next = std::ranges::upper_bound(uncounted_, last_counted_, {}, &subscription_key::id);
  if (next == uncounted_.end()) next = uncounted_.begin();
  const subscription_key of = *next;
  uncounted_.erase(next);
  scanning_ = true;
  counting_.insert(last_counted_ = of.id);
  count(std::make_shared<backlog_count>(of));
}

void task_runner::count(const std::shared_ptr<backlog_count>& backlog) {
  log_.read({backlog->next_page()}, [this, backlog](const read_outcome& got) {
    const std::uint64_t id = backlog->next_page().of.id;
    if (got.code == errc::none) {
      backlog->take(got.as<consumers_reply>().consumers->backlog());
      if (!backlog->is_complete()) return count(backlog);
      log_.send(backlog->command(), [this, id](const append_outcome&) { counting_.erase(id); });
    } else {
      counting_.erase(id);
    }
    scanning_ = false;
    count_next();
  });
}

}  // namespace cairn::actors
