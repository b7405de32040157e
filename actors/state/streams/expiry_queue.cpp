#include "actors/state/streams/expiry_queue.hpp"

#include "actors/state/streams/outage_log.hpp"

namespace cairn::actors {

unix_ms expiry_queue::durable_expiry_of(const stream_row& s, const expiry_time& now,
                                        unix_ms leads_since_ms) const {
  constexpr unix_ms k_after_election_ms = 60'000;
  const stream_expiry& expiry = s.durable->expiry;
  if (!expiry.ttl_s) return expiry.at_ms;
  const auto ttl_ms = static_cast<unix_ms>(*expiry.ttl_s) * 1000;
  unix_ms used_ms = now.settled_at(std::max({s.created_ms, s.last_append_ms, s.durable->used_ms}));
  if (now.settled_ms != 0) used_ms = std::max(used_ms, s.durable->read_ms);  // never when applying
  // Readers could not renew the stream while there was no leader.
  const unix_ms elected_ms = std::max(now.settled_at(clock_.known().term_start_ms), leads_since_ms);
  return std::max(used_ms + ttl_ms, elected_ms + std::min(ttl_ms, k_after_election_ms)) +
         expiry.grace_ms();
}

unix_ms expiry_queue::expiry_of(const stream_row& s, const expiry_time& now,
                                unix_ms leads_since_ms) const {
  const auto idle_ms = static_cast<unix_ms>(s.settings().expire_ms);
  const unix_ms by_protocol = s.durable ? durable_expiry_of(s, now, leads_since_ms) : 0;
  if (idle_ms == 0) return by_protocol;
  unix_ms by_setting = now.settled_at(std::max(s.created_ms, s.last_append_ms)) + idle_ms;
  if (now.outages != nullptr && by_setting <= now.settled_ms) {
    by_setting =
        now.settled_ms + now.outages->grace_left_ms(s.id, idle_ms, now.settled_ms - by_setting);
  }
  return by_protocol == 0 ? by_setting : std::min(by_protocol, by_setting);
}

void expiry_queue::place(const stream_row& s, unix_ms at_ms) {
  if (!s.limited) return;
  const std::pair queued(std::exchange(s.limited->queued_ms, at_ms), s.id);
  expiring_.erase(queued);
  postponed_.erase(queued);
  if (at_ms != 0) expiring_.emplace(at_ms, s.id);
}

void expiry_queue::note_read(std::string_view name, unix_ms settled_ms) {
  if (const stream_row* const s = streams_.find(name); s != nullptr && s->durable)
    s->durable->read_ms = settled_ms;
}

// After the clock was set back, the places in postponed_ and the times of reads are too late. Each
// call corrects some streams. The others just do not expire yet.
void expiry_queue::correct_queues(unix_ms settled_ms) {
  constexpr int k_at_once = 4096;
  for (int i = 0; uncorrected_id_ && i < k_at_once; ++i, ++*uncorrected_id_) {
    uncorrected_id_ = streams_.first_from(*uncorrected_id_);
    if (!uncorrected_id_) return;
    const stream_row& s = *streams_.find(*uncorrected_id_);
    if (!s.limited || s.limited->queued_ms == 0) continue;
    expiring_.insert(postponed_.extract({s.limited->queued_ms, s.id}));
    if (s.durable) s.durable->read_ms = std::min(s.durable->read_ms, settled_ms);
  }
}

// Appends do not update a stream's place in the queue. It is moved here, when it turns out not to
// have expired yet. While timestamps are ahead, their place says nothing, so each is looked at
// once.
void expiry_queue::take_due(due_commands& to) {
  constexpr int k_at_once = 2000;
  constexpr unix_ms k_again_ms = 5000;
  const expiry_time& now = to.now;
  if (now.settled_ms < std::exchange(looked_ms_, now.settled_ms) - k_wrong_time_ms)
    uncorrected_id_ = 0;
  correct_queues(now.settled_ms);
  for (int i = 0; i < k_at_once; ++i) {
    const bool again = !postponed_.empty() && postponed_.begin()->first <= now.settled_ms;
    const auto& queue = again ? postponed_ : expiring_;
    if (queue.empty() || (queue.begin()->first > now.settled_ms && !now.is_ahead())) break;
    const stream_row& s = *streams_.find(queue.begin()->second);
    const unix_ms at_ms = expiry_of(s, now, to.leads_since_ms);
    const bool due = at_ms <= now.settled_ms;
    if (due) {
      const auto time_ms = static_cast<std::uint64_t>(std::max(now.settled_ms, expiry_of(s)));
      to.add({.stream = s.name, .what = proto::op::expire{time_ms}});
    }
    remove(s);
    s.limited->queued_ms = due ? now.settled_ms + k_again_ms : at_ms;
    postponed_.emplace(s.limited->queued_ms, s.id);
  }
}

}  // namespace cairn::actors
