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
  count({of}, {}, false);
}

void task_runner::count(const backlog_query& page, v1::ConsumerCommand::Counted so_far,
                        bool has_first) {
  log_.read({page}, [this, of = page.of, so_far, has_first](const read_outcome& got) mutable {
    if (got.code == errc::none) {
      const v1::ConsumerReply::Backlog& found = got.as<consumers_reply>().consumers->backlog();
      so_far.set_correction(so_far.correction() + static_cast<std::int64_t>(found.records()) -
                            found.believed());
      so_far.set_seeks(std::max(so_far.seeks(), found.seeks()));
      if (!has_first)
        so_far.set_first_position(found.has_first_position() ? found.first_position()
                                                             : found.next());
      if (found.next() < found.end())
        return count({of, found.next(), found.end()}, so_far,
                     has_first || found.has_first_position());
      v1::ConsumerCommand c = proto::command_for(of);
      *c.mutable_counted() = so_far;
      log_.send(c, [this, id = of.id](const append_outcome&) { counting_.erase(id); });
    } else {
      counting_.erase(of.id);
    }
    scanning_ = false;
    count_next();
  });
}

}  // namespace cairn::actors
