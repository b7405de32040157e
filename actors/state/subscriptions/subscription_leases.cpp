// The life of a range:
//
//   ready -> leased -> (gone, or ready with the rest)      done
//                   -> delayed -> ready                    retry, delay, timeout
//                   -> dying -> (gone, or ready)           no attempt left, with a dead letter
//                   -> parked -> ready                     no attempt left, until a resume
#include "actors/state/subscriptions/subscription.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

using v1::PendingRow;

/// A gap that ends a lease costs a pull, which could have brought about this many records.
constexpr std::uint64_t k_gap_cost = 100;
constexpr std::uint64_t k_slowing_gap_cost = 5 * k_gap_cost;
constexpr std::uint64_t k_gap_cost_max = 100 * k_gap_cost;

// Applying depends on these, so changing one needs a new cluster version.

/// One command looks at no more ranges, so that it does not delay the appends behind it.
constexpr std::size_t k_step_ranges_max = 4096;
/// An answer may have to travel to another node. It takes no more grants beyond this size.
constexpr std::size_t k_answer_bytes_max = 128 * k_kib_bytes;
constexpr std::size_t k_grant_bytes = 48;  // without the name of its stream
constexpr std::size_t k_gap_bytes = 6;
constexpr std::size_t k_dying_at_once = 100;
/// A record is a suspect if this attempt, or a later one, runs out together with other leases.
constexpr std::uint32_t k_suspect_attempt = 2;
/// At the limit of rows, records wait behind one that is not due. So often they look for room.
constexpr std::uint64_t k_unsplit_delay_ms = 5000;
/// A record that expires before it is due is looked at again this much later, which frees its row.
constexpr std::uint64_t k_after_expiry_ms = 60'000;

/// A range that waits longer forgets its gaps, to leave the room to others.
constexpr std::uint64_t k_gaps_kept_ms = 60'000;

/// Differs between clusters too, so that a lease does not outlive a restore.
std::uint64_t noise_of(const range& r, const consumer_step& at) {
  const std::array<std::uint64_t, 3> facts{r.id, at.position, at.time_ms};
  return checksum64(std::as_bytes(std::span(facts)));
}

/// The end of what the worker got. @pre `ack` holds `r`.
std::uint64_t delivered_end(const range& r, const proto::lease_id& lease) {
  return std::clamp(lease.end, r.next + 1, r.lease_end);
}

/// Nothing has happened to its records, so they can share a range with others of this kind.
bool is_untried(const range& r) {
  return r.state == PendingRow::READY && r.attempt == 0 && r.careful_end <= r.next && !r.alone &&
         !r.redriven;
}

/// How many offsets from the front of `r` have `records` records, as far as its gaps are known.
std::uint64_t offsets_for(const range& r, std::uint64_t records, std::uint64_t end, bool spans) {
  if (!spans && !r.gaps.empty()) end = std::min(end, r.gaps.all().front().first);
  return r.gaps.end_of(records, r.next,
                       r.next + std::min<std::uint64_t>(end - r.next, UINT32_MAX)) -
         r.next;
}

}  // namespace

bool subscription::pass_removed(range& r, const consumer_step& at) {
  const std::uint64_t gone = pass(r, at.streams.floor_of(*at.streams.find(r.stream)).offset);
  row_.set_expired(row_.expired() + gone);
  return gone > 0;
}

// Otherwise `order: none` would need a lease for each few offsets of a long gap.
void subscription::pass_gap(const range& first, std::uint64_t end) {
  std::uint64_t from = first.end;
  for (std::size_t step = 0; step < k_step_ranges_max; ++step) {
    const range* const found = ranges_.first_of(first.stream, from);
    if (found == nullptr || found->next >= end) return;
    range r = *found;
    from = r.end;
    if (r.lease != 0) continue;
    row_.set_expired(row_.expired() + pass(r, end));
    make_ready(std::move(r));
  }
}

// With `order: none`, the leases that have met the gaps were cut too short. So this joins them.
void subscription::learn_gaps(const v1::ConsumerCommand::Acknowledge& acks) {
  std::size_t steps = 0;
  for (const v1::StreamGaps& found : acks.gaps()) {
    const proto::gap_list gaps(found.steps());
    if (gaps.empty()) continue;
    const range* next = ranges_.first_of(found.stream_id(), gaps.all().front().first);
    while (next != nullptr && next->next < gaps.all().back().end && ++steps <= k_step_ranges_max) {
      range r = *next;
      next = ranges_.first_of(r.stream, r.end);
      if (r.state != PendingRow::READY) continue;
      std::vector known(r.gaps.all().begin(), r.gaps.all().end());
      while (next != nullptr && next->next == r.end && is_untried(r) && is_untried(*next) &&
             ++steps <= k_step_ranges_max) {
        range joined = *next;
        std::ranges::copy(joined.gaps.all(), std::back_inserter(known));
        r.end = joined.next = joined.end;
        ranges_.put(std::move(joined));
        next = ranges_.first_of(r.stream, r.end);
      }
      const proto::gap_list more = gaps.within(r.next, r.end);
      if (known.size() + more.size() <= r.gaps.size() + ranges_.gap_room())
        std::ranges::copy(more.all(), std::back_inserter(known));
      r.gaps = proto::gap_list(std::move(known));
      pass_known_gap(r);
      ranges_.put(std::move(r));
    }
  }
}

std::uint64_t subscription::split(range& r, std::uint64_t offset) {
  if (keeps_order() || offset >= r.end || ranges_.room() == 0) return 0;
  range rest = r;
  rest.id = 0;
  pass(rest, offset);
  r.end = offset;
  const bool is_gone = rest.gaps.skip(offset) >= rest.end;
  make_ready(std::move(rest));
  return is_gone ? 0 : ranges_.last_id();
}

std::list<std::uint64_t> subscription::take_named(const v1::ConsumerCommand::Lease& wanted) {
  std::list<std::uint64_t> named;
  for (const v1::RangeStart& start : wanted.only()) {
    const range* const found = ranges_.find(start.row());
    if (found == nullptr || found->state != PendingRow::READY || found->alone) continue;
    range r = *found;
    named.push_back(start.offset() <= r.next ? r.id : split(r, start.offset()));
    ranges_.put(std::move(r));
  }
  return named;
}

void subscription::grant(range& r, std::uint64_t count, std::uint64_t due_ms,
                         const consumer_step& at, v1::Grant& given) {
  r.lease = noise_of(r, at) | 1U;
  r.lease_end = r.next + count;
  r.rank = due_ms;
  given.set_row(r.id);
  given.set_lease(r.lease);
  const stream_row& s = *at.streams.find(r.stream);
  given.set_stream(s.name);
  if (const std::uint64_t shown = at.streams.breaks().shown_at(s, r.next); shown != s.id)
    given.set_shown_id(shown);
  given.set_stream_id(r.stream);
  given.set_offset(r.next);
  given.set_count(static_cast<std::uint32_t>(count));
  given.set_attempt(r.attempt);
  if (!r.gaps.empty()) r.gaps.within(r.next, r.lease_end).encode(*given.mutable_gaps());
}

// While a suspect waits, workers get no further leases, or a busy one would never be free for it.
// Workers without a name cannot be told apart. They only get their suspects one after the other.
subscription::offer subscription::offer_for(std::string_view worker) const {
  const range* const held = settings().has_webhook() ? nullptr : ranges_.leased_to(worker);
  if (held != nullptr && held->alone) return worker.empty() ? offer::ready_ranges : offer::nothing;
  if (ranges_.suspects().empty()) return offer::ready_ranges;
  const bool is_overdue = std::cmp_less_equal(
      ranges_.find(ranges_.suspects().begin()->second)->due_ms, streams_.applied().timestamp_ms);
  return held == nullptr || worker.empty() || is_overdue ? offer::one_suspect : offer::nothing;
}

std::uint64_t subscription::lease_front(range r, std::uint64_t count,
                                        const v1::ConsumerCommand::Lease& wanted,
                                        const consumer_step& at) {
  const std::uint64_t rest = split(r, r.next + count);
  raise_bounds(r);
  r.state = PendingRow::LEASED;
  r.worker = wanted.worker();
  r.due_ms = 0;
  ++r.attempt;
  // If the node dies now, it must not use up a record that was not even due.
  r.unseen =
      settings().has_due_header() && (wanted.sifts() || r.attempt >= settings().max_attempts());
  v1::Grant& given = *at.answer.add_leases();
  grant(r, count, at.time_ms + settings().lease_ms(), at, given);
  given.set_unseen(r.unseen);
  ranges_.put(std::move(r));
  return rest;
}

void subscription::lease(const v1::ConsumerCommand::Lease& wanted, const consumer_step& at) {
  if (settings().paused() || wanted.records() == 0) return;
  at.answer.set_expires_ms(static_cast<unix_ms>(at.time_ms + settings().lease_ms()));
  at.answer.set_due_header(settings().due_header());
  if (settings().has_due_header()) at.answer.set_time_ms(static_cast<unix_ms>(at.time_ms));
  if (planted(89)) at.answer.set_time_ms(at.answer.expires_ms());
  if (spans_gaps()) at.answer.set_gap_room(ranges_.gap_room());
  std::uint64_t record_bytes = 0;
  std::size_t answer_bytes = 0;
  const bool chooses =
      !wanted.only().empty() && at.streams.rules() >= proto::k_cluster_version_settings;
  auto named = chooses ? take_named(wanted) : std::list<std::uint64_t>();
  // The suspect may be in the bucket that a command with names wants to avoid.
  const offer offered = chooses ? offer::ready_ranges : offer_for(wanted.worker());
  const range_table::queue& suspects = ranges_.suspects();
  at.answer.set_held_back(offered == offer::nothing || !suspects.empty());
  const auto next_ready = [&]() -> const range* {
    if (offered == offer::one_suspect && !suspects.empty() && at.answer.leases().empty())
      return ranges_.find(suspects.begin()->second);
    if (offered != offer::ready_ranges) return nullptr;
    for (; !named.empty(); named.pop_front()) {
      const range* const one = ranges_.find(named.front());
      if (one != nullptr && ranges_.in(PendingRow::READY).contains({one->rank, one->id}))
        return one;
    }
    return chooses ? nullptr : ranges_.first(PendingRow::READY);
  };
  for (std::size_t step = 0; step < k_step_ranges_max; ++step) {
    const range* const ready = next_ready();
    if (ready == nullptr || record_bytes >= proto::k_pull_bytes_max ||
        answer_bytes >= k_answer_bytes_max ||
        static_cast<std::uint32_t>(at.answer.leases_size()) >= wanted.leases())
      return;
    range r = *ready;
    if (pass_removed(r, at) || pass_known_gap(r)) {
      ranges_.put(std::move(r));
      continue;
    }
    const stream_row& s = *at.streams.find(r.stream);
    // The state knows only the average size. The node that answers gives back what does not fit.
    const std::uint64_t average = std::max<std::uint64_t>(s.total_bytes / s.next_offset, 1);
    const std::uint64_t fitting = (proto::k_pull_bytes_max - record_bytes + average - 1) / average;
    std::uint64_t end = std::min(r.end, ranges_.leasable_end(r.stream));
    // A lease has one stream id.
    if (const std::uint64_t border = at.streams.breaks().border(s); r.next < border)
      end = std::min(end, border);
    CAIRN_CHECK(r.next < end, "range {} is offered behind an open transaction", r.id);
    const std::uint64_t count =
        r.next < r.careful_end
            ? 1
            : offsets_for(r, std::min<std::uint64_t>(wanted.records(), fitting), end, spans_gaps());
    const proto::gap_list gaps = r.gaps.within(r.next, r.next + count);
    const std::uint64_t rest = lease_front(std::move(r), count, wanted, at);
    if (chooses) named.push_back(rest);
    answer_bytes += k_grant_bytes + s.name.size() + gaps.size() * k_gap_bytes;
    record_bytes += (count - gaps.offsets()) * average;
  }
}

const range* subscription::held_by(const v1::Ack& ack) const {
  const auto lease = proto::lease_id::parse(ack.lease());
  return lease ? held_by(*lease) : nullptr;
}

const range* subscription::held_by(const proto::lease_id& lease) const {
  const range* const r = ranges_.find(lease.row);
  return r != nullptr && (r->lease == lease.lease || (planted(68) && r->lease != 0)) ? r : nullptr;
}

status subscription::check(const v1::ConsumerCommand::Acknowledge& acks) const {
  for (int i = 0; i < acks.acks_size() && !acks.expired(); ++i) {
    const v1::Ack& ack = acks.acks(i);
    const range* const r = ack.has_next_offset() ? held_by(ack) : nullptr;
    if (r == nullptr) continue;
    const bool needs_record = ack.action() == v1::Ack::RETRY || ack.action() == v1::Ack::DEAD ||
                              ack.action() == v1::Ack::DELAY;
    const std::uint64_t last =
        delivered_end(*r, *proto::lease_id::parse(ack.lease())) - (needs_record ? 1 : 0);
    if (ack.next_offset() < r->next || ack.next_offset() > last) {
      return invalid(
          "acks[{}].next_offset: {} is outside the lease; expected {} to {}. Nothing was "
          "acknowledged",
          i, ack.next_offset(), r->next, last);
    }
  }
  return {};
}

void subscription::acknowledge(const v1::ConsumerCommand::Acknowledge& acks,
                               const consumer_step& at) {
  for (int i = 0; i < acks.acks_size(); ++i) {
    const auto lease = proto::lease_id::parse(acks.acks(i).lease()).value_or(proto::lease_id{});
    const range* const r = held_by(lease);
    if (r == nullptr) {
      at.answer.add_lost(static_cast<std::uint32_t>(i));
    } else if (r->state == PendingRow::DYING && !acks.expired()) {
      end_dying(*r, acks.acks(i), at);
    } else if (r->unseen || !acks.only_unseen() ||
               at.streams.rules() < proto::k_cluster_version_redelivery) {
      range held = *r;
      held.had_company = false;  // its worker is alive
      held.unseen = acks.unseen() && acks.acks(i).action() == v1::Ack::EXTEND &&
                    at.streams.rules() >= proto::k_cluster_version_settings;
      end_lease(std::move(held), lease, acks, i, at);
    }
  }
  if (spans_gaps()) {
    learn_gaps(acks);
  } else if (acks.in_gap()) {
    gap_cost_ = std::min(gap_cost_ + k_gap_cost, k_gap_cost_max);
  }
}

bool subscription::is_slowed_by_gaps() const {
  return gap_cost_ >= k_slowing_gap_cost && !settings().span_gaps() &&
         streams_.rules() >= proto::k_cluster_version_scale;
}

void subscription::end_lease(range r, const proto::lease_id& lease,
                             const v1::ConsumerCommand::Acknowledge& acks, int number,
                             const consumer_step& at) {
  const v1::Ack& ack = acks.acks(number);
  const bool is_about_due = number < acks.due_ms_size();
  if (acks.expired()) {
    if (streams_.rules() >= proto::k_cluster_version_gaps) pass_gap(r, ack.next_offset());
    row_.set_expired(row_.expired() + pass(r, ack.next_offset()));
    return make_ready(std::move(r));
  }
  const std::uint64_t end = delivered_end(r, lease);
  const std::uint64_t usual = ack.action() == v1::Ack::DONE ? end : r.next;
  std::uint64_t next = ack.has_next_offset() ? std::min(ack.next_offset(), end) : usual;
  // An offset in a gap means the next record. But after an extension, it must stay in the lease.
  if (ack.action() != v1::Ack::EXTEND) next = r.gaps.skip(next);
  const std::uint32_t attempt = r.attempt;
  const std::uint64_t finished = pass_done(r, next + (planted(69) && next % 8 == 5 ? 1 : 0));
  if (r.next >= end) {
    // Later records of the stream are no older. This keeps the search for the oldest one short.
    const std::uint64_t time_ms = std::min(lease.time_ms, at.time_ms);
    if (const range* const last = ranges_.last_of(r.stream);
        last->id != r.id && last->time_ms < time_ms) {
      range newer = *last;
      newer.error = newer.live_error(streams_);
      newer.time_ms = time_ms;
      ranges_.put(std::move(newer));
    }
    r.time_ms = std::max(r.time_ms, time_ms);
    return make_ready(std::move(r));
  }
  if (ack.action() == v1::Ack::DONE) {  // the worker gives the rest back, so it uses no attempt
    if (finished == 0) r.attempt = attempt - 1;
    note_error(ack.error(), &r, at);
    return make_ready(std::move(r), spans_gaps() && !acks.gaps().empty());
  }
  if (ack.action() == v1::Ack::DELAY) {
    if (finished == 0 && !planted(88)) r.attempt = attempt - 1;
    r.due_ms = is_about_due ? acks.due_ms(number) : 0;
    return delay(std::move(r), ack, at);
  }
  r.attempt = attempt;
  if (ack.action() == v1::Ack::EXTEND) {
    if (is_about_due) {
      r.lease_end = end;
      split(r, end);
    }
    r.rank = at.time_ms + (ack.has_lease_ms() ? ack.lease_ms() : settings().lease_ms());
    return ranges_.put(std::move(r));
  }
  r.alone = false;
  const bool dead = ack.action() == v1::Ack::DEAD;
  const failed_lease how{.end = end,
                         .named = ack.has_next_offset() || dead,
                         .gives_up = dead,
                         .delay_ms = ack.has_delay_ms() ? ack.delay_ms() : backoff_ms(r, at),
                         .error = ack.error()};
  fail(std::move(r), how, at);
}

void subscription::delay(range r, const v1::Ack& ack, const consumer_step& at) {
  const proto::lease_id lease = *proto::lease_id::parse(ack.lease());
  const bool is_last = delivered_end(r, lease) == r.next + 1;
  if (pass_removed(r, at)) return make_ready(std::move(r));
  r.alone = false;
  r.error = r.live_error(streams_);
  if (is_last) r.time_ms = std::max(r.time_ms, std::min(lease.time_ms, at.time_ms));
  split(r, ack.has_next_offset() ? r.next + 1 : delivered_end(r, lease));
  std::uint64_t delay_ms = ack.delay_ms();
  if (r.due_ms > at.time_ms) {
    const bool holds_others = !keeps_order() && r.end > r.next + 1;
    delay_ms =
        std::min(r.due_ms - at.time_ms, holds_others ? k_unsplit_delay_ms : proto::k_delay_ms_max);
    if (const std::uint64_t kept_ms = streams_.find(r.stream)->settings().retention_ms;
        kept_ms != 0) {
      const std::uint64_t left_ms = std::max(r.time_ms + kept_ms, at.time_ms) - at.time_ms;
      delay_ms = std::min(delay_ms, left_ms + k_after_expiry_ms);
    }
  }
  wait(std::move(r), delay_ms, at);
}

void subscription::wait(range r, std::uint64_t delay_ms, const consumer_step& at) {
  if (delay_ms == 0) return make_ready(std::move(r));
  if (delay_ms > k_gaps_kept_ms) r.gaps = {};
  r.state = PendingRow::DELAYED;
  r.rank = at.time_ms + delay_ms;
  r.lease = r.lease_end = 0;
  ranges_.put(std::move(r));
}

// When a worker dies, its leases run out one after the other. Each tells the next that it was not
// the only one. Most deaths are no record's fault, so the first makes no suspects if it need not.
void subscription::time_out(range r, const consumer_step& at) {
  if (const std::uint32_t attempt = r.attempt; pass_known_gap(r)) r.attempt = attempt;
  bool had_company = std::exchange(r.had_company, false);
  if (const range* const next = ranges_.leased_to(r.worker, r.id);
      next != nullptr && !settings().has_webhook() &&
      streams_.rules() >= proto::k_cluster_version_redelivery) {
    range other = *next;
    other.had_company = had_company = true;
    ranges_.put(std::move(other));
  }
  if (r.unseen) {
    --r.attempt;
    return make_ready(std::move(r));
  }
  const failed_lease how{.end = r.lease_end,
                         .spared = had_company && !r.alone && !r.worker.empty(),
                         .error = "the lease ended without an ack"};
  r.alone = r.alone || (had_company && r.attempt + 1 >= settings().max_attempts()) ||
            (how.spared && r.attempt >= k_suspect_attempt);
  fail(std::move(r), how, at);
}

// DONE comes with the dead letter. Anything else says why that was refused.
void subscription::end_dying(range r, const v1::Ack& ack, const consumer_step& at) {
  if (ack.action() == v1::Ack::DONE) {
    row_.set_dead(row_.dead() + pass(r, r.next + 1));
    return make_ready(std::move(r));
  }
  r.error = proto::short_error(ack.error());
  note_error(r.error, &r, at);
  park(std::move(r), at);
}

// Up to an eighth longer, so that ranges that failed together do not return together.
std::uint64_t subscription::backoff_ms(const range& r, const consumer_step& at) const {
  const std::uint64_t longest = std::max(settings().retry_max_ms(), settings().retry_ms());
  const std::uint64_t doubled = settings().retry_ms() << std::min(r.attempt - 1, 31U);
  const std::uint64_t delay_ms = std::min(doubled, longest);
  return std::min(delay_ms + noise_of(r, at) % (delay_ms / 8 + 1), longest);
}

// A failed batch does not say which record is the cause, so it is never the last attempt of any.
void subscription::fail(range r, const failed_lease& how, const consumer_step& at) {
  r.careful_end = std::max(r.careful_end, how.end);
  r.lease = r.lease_end = 0;
  r.error = proto::short_error(how.error);
  note_error(r.error, &r, at);
  // A record that was trimmed during its lease must not delay or park the rest.
  if (pass_removed(r, at) || r.next == r.end) return make_ready(std::move(r));
  const bool blamed = how.named || how.end == r.next + 1;
  if (blamed) split(r, r.next + 1);
  if (how.gives_up || (blamed && !how.spared && r.attempt >= settings().max_attempts()))
    return give_up(std::move(r), at);
  wait(std::move(r), how.delay_ms, at);
}

// Applying cannot read records. So the record is leased once more, to the sender of this command.
void subscription::give_up(range r, const consumer_step& at) {
  r.alone = false;
  if (!settings().has_dead_letter()) return park(std::move(r), at);
  const bool fits = static_cast<std::size_t>(at.answer.dying_size()) < k_dying_at_once;
  r.state = PendingRow::DYING;
  v1::Grant given;
  grant(r, 1, at.time_ms + (fits ? k_dying_ms : 1), at, given);
  if (fits) {
    given.set_error(r.error);
    *at.answer.add_dying() = std::move(given);
    at.answer.set_dead_letter(settings().dead_letter());
    at.answer.set_owner(row_.owner());
    at.answer.mutable_subscription()->set_name(name());
    at.answer.mutable_subscription()->set_id(id);
  }
  ranges_.put(std::move(r));
}

void subscription::park(range r, const consumer_step& at) {
  r.gaps = {};
  r.state = PendingRow::PARKED;
  r.rank = at.time_ms;
  r.lease = r.lease_end = 0;
  ranges_.put(std::move(r));
}

void subscription::tick(const v1::ConsumerCommand::Tick& tick, const consumer_step& at) {
  if (tick.has_gone()) {
    // After a seek, a range may begin with records that the read has not seen.
    const v1::ConsumerCommand::Tick::Gone& gone = tick.gone();
    const range* const r = ranges_.first_of(gone.stream_id(), gone.offset());
    if (r != nullptr && r->next >= gone.offset())
      pass_gap({.stream = gone.stream_id(), .end = gone.offset()}, gone.end_offset());
    return;
  }
  const auto for_each_due = [&](range_state state, std::size_t count_max, const auto& handle) {
    for (std::size_t i = 0; i < count_max; ++i) {
      const range* const r = ranges_.first(state);
      if (r == nullptr || r->rank > at.time_ms) return;
      handle(*r);
    }
  };
  for_each_due(PendingRow::DYING, k_dying_at_once, [&](range r) {
    r.error = r.live_error(streams_);
    give_up(std::move(r), at);
  });
  for_each_due(PendingRow::DELAYED, k_step_ranges_max, [&](range r) { make_ready(std::move(r)); });
  if (!tick.ends_leases()) return;
  for_each_due(PendingRow::LEASED, k_step_ranges_max, [&](range r) { time_out(std::move(r), at); });
}

void subscription::resume(const v1::ResumeOptions& which, const consumer_step& at) {
  std::vector<std::uint64_t> parked;
  if (!which.has_stream()) {
    const range_table::queue& all = ranges_.in(PendingRow::PARKED);
    for (auto it = all.begin(); it != all.end() && parked.size() < proto::k_resumed_max; ++it)
      parked.push_back(it->second);
  } else if (const stream_row* const s = at.streams.find(which.stream())) {
    parked = ranges_.of_stream(s->id);
    std::erase_if(parked, [this](auto n) { return ranges_.find(n)->state != PendingRow::PARKED; });
    parked.resize(std::min(parked.size(), proto::k_resumed_max));
  }
  for (const std::uint64_t number : parked) {
    range r = *ranges_.find(number);
    r.attempt = 0;
    if (which.skip()) row_.set_skipped(row_.skipped() + pass(r, r.next + 1));
    make_ready(std::move(r));
  }
  at.answer.set_resumed(parked.size());
}

}  // namespace cairn::actors
