#include "actors/subscriptions/dispatcher.hpp"

namespace cairn::actors {

void dispatcher::pull(request_id id, pull_request request, completion done) {
  const auto wait_ns = static_cast<std::uint64_t>(std::chrono::nanoseconds(request.wait).count());
  const auto [added, is_new] =
      pulls_.emplace(id, open_pull{std::move(request), log_.now_ns() + wait_ns, std::move(done)});
  CAIRN_CHECK(is_new, "pull {} is already open", id);
  enter(id);
}

bool dispatcher::cancel(request_id id) {
  const auto found = pulls_.find(id);
  if (found == pulls_.end()) return false;
  const line_key key = found->second.key();
  const auto l = lines_.find(key);
  if (l != lines_.end()) leave(l->second, id);
  pulls_.erase(found);
  if (l != lines_.end()) drive(key);
  return true;
}

void dispatcher::enter(request_id id) {
  const open_pull& p = pulls_.at(id);
  const line_key key = p.key();
  line& l = lines_[key];
  l.waiting.insert(id);
  l.by_due.emplace(p.due_ns, id);
  l.leases += p.request.leases;
  if (l.look != 0 && p.due_ns < l.look_due_ns) log_.cancel(std::exchange(l.look, 0));
  drive(key);
}

void dispatcher::leave(line& l, request_id id) {
  if (l.waiting.erase(id) == 0) return;
  const open_pull& p = pulls_.at(id);
  l.by_due.erase({p.due_ns, id});
  l.leases -= p.request.leases;
}

void dispatcher::drive(const line_key& key) {
  line& l = lines_.at(key);
  while (l.ready > 0 && !l.waiting.empty())
    lease(key, l, *l.waiting.begin());
  if (l.writes > 0) return;
  if (!l.waiting.empty()) return l.look == 0 ? look(key, l) : void();
  if (l.look != 0) log_.cancel(l.look);
  lines_.erase(key);
}

void dispatcher::look(const line_key& key, line& l) {
  const std::uint64_t now_ns = log_.now_ns();
  const std::uint64_t due_ns = l.by_due.begin()->first;
  const auto wait = std::chrono::ceil<std::chrono::milliseconds>(
      std::chrono::nanoseconds(due_ns - std::min(due_ns, now_ns)));
  // This node may be behind, so only the leader can say that there is nothing.
  const bool confirms = l.found_nothing && due_ns <= now_ns;
  l.look_due_ns = due_ns;
  l.look = log_.read({work_query{key.first, key.second, l.leases, wait}, confirms},
                     [this, key, confirms, now_ns](const read_outcome& got) {
                       take_look(key, got, confirms ? std::optional(now_ns) : std::nullopt);
                       answer_all();
                     });
}

void dispatcher::take_look(const line_key& key, const read_outcome& got,
                           std::optional<std::uint64_t> asked_ns) {
  line& l = lines_.at(key);
  l.look = 0;
  if (got.code != errc::none) {
    end_waits(l, UINT64_MAX, error{got.code, got.detail});
    return drive(key);
  }
  const v1::ConsumerReply::Work& work = got.reply.consumers->work();
  l.ready = work.ready();
  l.counts_records = work.counts_records();
  l.found_nothing = work.ready() == 0 && !work.has_advance();
  if (work.has_advance()) advance(key, work);
  if (l.found_nothing && asked_ns) end_waits(l, *asked_ns, leases{});
  if (const std::uint64_t now_ns = log_.now_ns(); l.ready == 0 && now_ns > k_overtime_ns)
    end_waits(l, now_ns - k_overtime_ns, leases{});
  drive(key);
}

void dispatcher::advance(const line_key& key, const v1::ConsumerReply::Work& work) {
  v1::ConsumerCommand c = proto::command_for({key.first.name, work.id()});
  *c.mutable_advance() = work.advance();
  ++lines_.at(key).writes;
  log_.send(c, [this, key](const append_outcome& outcome) {
    line& l = lines_.at(key);
    --l.writes;
    if (outcome.code != errc::none && outcome.code != errc::subscription_not_found) {
      // Whatever has become of the advance, these pulls have leased nothing.
      const errc code = outcome.code == errc::outcome_unknown ? errc::unavailable : outcome.code;
      end_waits(l, UINT64_MAX, error{code, outcome.detail});
    }
    drive(key);
    answer_all();
  });
}

void dispatcher::lease(const line_key& key, line& l, request_id id) {
  const pull_request& request = pulls_.at(id).request;
  leave(l, id);
  l.ready -=
      std::min(l.ready, std::uint64_t{request.leases} * (l.counts_records ? request.records : 1));
  v1::ConsumerCommand c = proto::command_for(key.first);
  v1::ConsumerCommand::Lease& wanted = *c.mutable_lease();
  wanted.set_leases(request.leases);
  wanted.set_records(request.records);
  wanted.set_worker(request.worker);
  wanted.set_pushes(request.pushes);
  ++l.writes;
  log_.send(c, [this, key, id](const append_outcome& outcome) { take_leases(key, id, outcome); });
}

void dispatcher::take_leases(const line_key& key, request_id id, const append_outcome& outcome) {
  v1::ConsumerAnswer granted = answer_of(outcome);
  line& l = lines_.at(key);
  --l.writes;
  if (granted.leases().empty()) l.ready = 0;  // others were quicker
  drive(key);
  if (outcome.code != errc::none) {
    answers_.push_back({id, key.first, error{outcome.code, outcome.detail}});
    return answer_all();
  }
  reader_.read(key.first, std::move(granted), [this, id, from = key.first](result<leases> got) {
    const auto p = pulls_.find(id);
    if (got && got->empty() && p != pulls_.end() &&
        log_.now_ns() < p->second.due_ns + k_overtime_ns)
      return enter(id);
    answers_.push_back({id, from, std::move(got)});
    answer_all();
  });
}

void dispatcher::end_waits(line& l, std::uint64_t by_ns, const result<leases>& answer) {
  while (!l.by_due.empty() && l.by_due.begin()->first <= by_ns) {
    const request_id id = l.by_due.begin()->second;
    leave(l, id);
    answers_.push_back({id, {}, answer});
  }
}

void dispatcher::answer_all() {
  while (!answers_.empty()) {
    pending_answer answer = std::move(answers_.front());
    answers_.pop_front();
    if (const auto p = pulls_.extract(answer.id)) {
      p.mapped().done(std::move(answer.what));
    } else if (answer.what) {
      reader_.give_back(answer.from, *answer.what);
    }
  }
}

}  // namespace cairn::actors
