#include "actors/subscriptions/dispatcher.hpp"

namespace cairn::actors {
namespace {

/// Then the bucket gets another turn, even if the disk always has work.
constexpr std::uint64_t k_disk_first_ns = 5'000'000'000;
/// A pull that only asks in the second line waits this long for advances that bring no work.
constexpr std::uint64_t k_disk_advances_ns = 500'000'000;
/// A pull whose leases were not due asks for this many times as many, so that it soon gets past a
/// long row of such records. From the second number on, it asks for single records.
constexpr std::uint64_t k_sift_growth = 4;
constexpr std::uint64_t k_sift_singly = 16;
/// After so many lease commands, a pull takes what it has got, even if gaps have cut that short.
constexpr std::uint32_t k_fresh_starts_max = 4;

}  // namespace

void dispatcher::pull(request_id id, pull_request request, completion done) {
  const auto wait_ns = static_cast<std::uint64_t>(std::chrono::nanoseconds(request.wait).count());
  const auto [added, is_new] =
      pulls_.emplace(id, open_pull{std::move(request), log_.now_ns() + wait_ns, std::move(done)});
  CAIRN_CHECK(is_new, "pull {} is already open", id);
  const auto troubled = troubled_until_ns_.find(added->second.request.from.name);
  added->second.on_disk = troubled != troubled_until_ns_.end() && log_.now_ns() < troubled->second;
  enter(id);
}

bool dispatcher::cancel(request_id id) {
  if (!pulls_.contains(id)) return false;
  withdraw(id);
  pulls_.erase(id);
  reader_.abandon(id);
  return true;
}

void dispatcher::enter(request_id id) {
  open_pull& p = pulls_.at(id);
  const line_key key = p.key();
  line& l = lines_[key];
  CAIRN_CHECK(l.waiting.insert(id).second, "pull {} is in its line already", id);
  p.leaves_ns = p.on_disk ? log_.now_ns() + (p.stalled ? k_disk_first_ns : 0) : p.due_ns;
  l.by_due.emplace(p.leaves_ns, id);
  l.leases += p.request.leases;
  if (l.look != 0 && p.leaves_ns < l.look_due_ns) log_.cancel(std::exchange(l.look, 0));
  drive(key);
}

bool dispatcher::withdraw(request_id id) {
  const line_key key = pulls_.at(id).key();
  const auto l = lines_.find(key);
  if (l == lines_.end() || !l->second.waiting.contains(id)) return false;
  leave(l->second, id);
  drive(key);
  return true;
}

void dispatcher::leave(line& l, request_id id) {
  if (l.waiting.erase(id) == 0) return;
  const open_pull& p = pulls_.at(id);
  l.by_due.erase({p.leaves_ns, id});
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
  const bool confirms = !key.on_disk && l.found_nothing && due_ns <= now_ns;
  l.look_due_ns = due_ns;
  l.look =
      log_.read({work_query{key.of, key.pushes, l.leases, wait, key.on_disk, key.worker}, confirms},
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
  const v1::ConsumerReply::Work& work = got.as<consumers_reply>().consumers->work();
  l.ready = work.ready();
  l.counts_records = work.counts_records();
  l.found_nothing = work.ready() == 0 && !work.has_advance();
  if (work.has_advance()) advance(key, work);
  if (key.on_disk) {
    l.on_disk.assign(work.on_disk().begin(), work.on_disk().end());
    l.ready = l.on_disk.size();
    const std::uint64_t waits_ns =
        l.found_nothing ? 0 : std::min(k_disk_advances_ns, log_.now_ns());
    return l.ready > 0 ? drive(key) : leave_disk(key, log_.now_ns() - waits_ns);
  }
  if (l.found_nothing && asked_ns) end_waits(l, *asked_ns, leases{});
  if (const std::uint64_t now_ns = log_.now_ns(); l.ready == 0 && now_ns > k_overtime_ns)
    end_waits(l, now_ns - k_overtime_ns, leases{});
  drive(key);
}

void dispatcher::advance(const line_key& key, const v1::ConsumerReply::Work& work) {
  v1::ConsumerCommand c = proto::command_for({key.of.name, work.id()});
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
  const std::uint64_t sifted = pulls_.at(id).sifted;
  const std::uint64_t count = std::max<std::uint64_t>(
      request.leases, std::min({k_sift_growth * sifted, l.ready, proto::k_pull_leases_max}));
  const std::uint32_t records = l.counts_records && sifted >= k_sift_singly ? 1 : request.records;
  l.ready -= std::min(l.ready, count * (l.counts_records ? records : 1));
  v1::ConsumerCommand c = proto::command_for(key.of);
  v1::ConsumerCommand::Lease& wanted = *c.mutable_lease();
  wanted.set_leases(static_cast<std::uint32_t>(count));
  wanted.set_records(records);
  wanted.set_sifts(count > request.leases);
  wanted.set_worker(request.worker);
  wanted.set_pushes(request.pushes);
  for (; l.on_disk.size() > l.ready; l.on_disk.pop_front())
    *wanted.add_only() = l.on_disk.front();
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
    answers_.push_back({id, key.of, error{outcome.code, outcome.detail}});
    return answer_all();
  }
  pull_request wanted{.from = key.of};
  bool may_start_again = false;
  if (const auto found = pulls_.find(id); found != pulls_.end()) {
    open_pull& p = found->second;
    wanted = p.request;
    may_start_again = ++p.commands <= k_fresh_starts_max && !key.on_disk &&
                      log_.now_ns() < p.due_ns + k_overtime_ns / 2;
    if (!key.on_disk) p.is_held_back = granted.held_back();
    p.sifted = granted.due_header().empty() ? 0 : static_cast<std::uint64_t>(granted.leases_size());
  }
  const auto stalls = [this, key, id](bool goes_on) {
    note_trouble(key.of);
    if (!goes_on || key.on_disk) return;
    pulls_.at(id).stalled = pulls_.at(id).on_disk = true;
    enter(id);
  };
  reader_.read(
      id, wanted, std::move(granted), may_start_again,
      [this, key, id](result<leases> got) {
        take_records(key, id, std::move(got));
        answer_all();
      },
      stalls);
  if (!pulls_.contains(id)) reader_.abandon(id);
}

void dispatcher::take_records(const line_key& key, request_id id, result<leases> got) {
  const bool bucket_fails =
      !got && !key.on_disk && got.error().detail.starts_with(k_bucket_read_failed);
  if (!pulls_.contains(id) || (got ? !got->empty() : !bucket_fails))
    return answers_.push_back({id, key.of, std::move(got)});
  open_pull& p = pulls_.at(id);
  if (bucket_fails) {
    note_trouble(key.of);
    p.failure = got.error();
    p.on_disk = true;
  }
  // If the second line is serving it, that decides the next step.
  if (!key.on_disk && std::exchange(p.stalled, false) && !withdraw(id)) return;
  if (bucket_fails || p.stalled || log_.now_ns() < p.due_ns + k_overtime_ns) return enter(id);
  answers_.push_back({id, key.of, p.failure ? result<leases>(*p.failure) : std::move(got)});
}

void dispatcher::note_trouble(const subscription_key& of) {
  const std::uint64_t now_ns = log_.now_ns();
  std::erase_if(troubled_until_ns_, [now_ns](const auto& one) { return one.second <= now_ns; });
  troubled_until_ns_[of.name] = now_ns + k_disk_first_ns;
}

void dispatcher::leave_disk(const line_key& key, std::uint64_t by_ns) {
  std::vector<request_id> left;
  for (line& l = lines_.at(key); !l.by_due.empty() && l.by_due.begin()->first <= by_ns;)
    leave(l, left.emplace_back(l.by_due.begin()->second));
  drive(key);
  for (const request_id id : left) {
    open_pull& p = pulls_.at(id);
    if (p.failure) {
      answers_.push_back({id, key.of, *p.failure});
    } else {
      p.on_disk = p.stalled;
      enter(id);
    }
  }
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
    if (const auto p = pulls_.find(answer.id); p != pulls_.end()) {
      const completion done = std::move(p->second.done);
      const auto fate = answer.what && !answer.what->empty() ? p->second.request.fate : nullptr;
      v1::ConsumerCommand returns =
          fate ? return_of(answer.from, *answer.what) : v1::ConsumerCommand();
      cancel(answer.id);  // one that has stalled is in two places
      done(std::move(answer.what));
      if (fate) sending_.add(std::move(returns), fate);
    } else if (answer.what) {
      reader_.give_back(answer.from, *answer.what);
    }
  }
}

}  // namespace cairn::actors
