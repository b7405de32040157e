// Forwards local appends to the leader, and receives appends from other nodes.

#include "actors/replica/replica.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// Extra time to wait for the leader's answer after an append's deadline.
constexpr std::uint64_t k_grace_ticks = 4;

}  // namespace

// --- forwarding to the leader --------------------------------------------------------------------

// Sets the appends of stopped queues aside. Once a queue has nothing in flight, they wait again, in
// the order of their arrival.
void replica::keep_order() {
  order_.set_term(core_.term());
  if (!order_.any_is_stopped()) return;
  std::erase_if(waiting_, [this](const waiting_item& item) {
    const bool must_stop = !item.from.remote() && order_.is_stopped(item.item.queue);
    if (must_stop) stopped_.emplace(item.arrival, item);
    return must_stop;
  });
  if (!order_.any_can_resume()) return;
  for (auto it = stopped_.begin(); it != stopped_.end();) {
    if (order_.has_in_flight(it->second.item.queue)) {
      ++it;
      continue;
    }
    waiting_item item = std::move(it->second);
    it = stopped_.erase(it);
    if (order_.is_overtaken(item.item.queue, item.arrival)) {
      refuse(item, errc::unavailable,
             "the leader did not take this write, and a later one may already be stored");
    } else if (leads() && item.item.access_epoch != 0 && item.arrival < last_revocation_) {
      refuse(item, errc::unavailable,
             "rules or tokens changed while this write waited for a new leader; try again");
    } else {
      wait(std::move(item));
    }
  }
  order_.resume();
}

void replica::forward_waiting() {
  const raft::node_id leader = core_.leader();
  if (leads() || leader == raft::k_nobody || forward_paused_ || waiting_.empty()) return;
  return_remote_appends();
  std::vector<waiting_item> items;
  std::size_t size_bytes = 0;
  for (waiting_item& item : std::exchange(waiting_, {})) {
    if (item.item.deadline_ns < now_.monotonic_ns) {
      refuse(item, errc::unavailable, "the request timed out before its write began");
      continue;
    }
    const std::size_t item_bytes = item.item.payload.size();
    if (!items.empty() && (size_bytes + item_bytes > wire::k_forward_bytes_wanted ||
                           items.size() == wire::k_items_max)) {
      send_forward(leader, std::exchange(items, {}));
      size_bytes = 0;
    }
    size_bytes += item_bytes;
    items.push_back(std::move(item));
  }
  if (!items.empty()) send_forward(leader, std::move(items));
}

void replica::send_forward(raft::node_id to, std::vector<waiting_item> items) {
  const std::uint64_t batch = ++last_batch_;
  outgoing_appends out{to, {incarnation_, batch, {}, core_.term()}};
  forward sent{to, core_.term(), {}, items.size(), now_.monotonic_ns, UINT64_MAX};
  for (waiting_item& item : items) {
    const std::uint64_t left_ms = (item.item.deadline_ns - now_.monotonic_ns) / 1'000'000;
    out.appends.items.push_back({.payload = item.item.payload,
                                 .record_count = item.item.record_count,
                                 .remaining_ms = static_cast<std::uint32_t>(
                                     std::min<std::uint64_t>(left_ms, wire::k_remaining_ms_max)),
                                 .access_epoch = item.item.access_epoch,
                                 .queue = item.item.queue});
    order_.sent(item.item.queue);
    sent.items.emplace_back(std::move(item));
  }
  forwards_.emplace(batch, std::move(sent));
  out_.appends.push_back(std::move(out));
}

void replica::take_back(waiting_item item) {
  order_.returned(item.item.queue);
  stopped_.emplace(item.arrival, std::move(item));
}

// Queue them again until they expire.
void replica::appends_dropped(raft::node_id to, std::uint64_t batch) {
  const auto found = forwards_.find(batch);
  if (found == forwards_.end() || found->second.to != to) return;
  forward_paused_ = true;
  for (auto& item : found->second.items) {
    if (item) take_back(std::move(*item));
  }
  forwards_.erase(found);
}

void replica::receive(raft::node_id from, const wire::forwarded_outcomes& answers) {
  const auto found = forwards_.find(answers.batch);
  if (answers.incarnation != incarnation_ || found == forwards_.end()) return;
  forward& sent = found->second;
  if (sent.to != from) return;
  const answer_facts facts{answers.outcomes.durable_on, answers.outcomes.replicas};
  for (const append_outcome& outcome : answers.outcomes.items) {
    if (outcome.id >= sent.items.size() || !sent.items[outcome.id]) continue;
    waiting_item item = std::move(*std::exchange(sent.items[outcome.id], {}));
    --sent.left;
    // Time in the backlog of the old leader does not count as waiting for a leader.
    if (answers.leader != from) item.held_until_ns = now_.monotonic_ns + hold_ns();
    // Nothing was stored, so it is safe to retry with the next leader.
    if (outcome.code == errc::unavailable && item.held_until_ns > now_.monotonic_ns &&
        item.item.deadline_ns > now_.monotonic_ns) {
      if (sent.term == core_.term()) forward_paused_ = true;
      take_back(std::move(item));
      continue;
    }
    order_.answered(item.item.queue, item.arrival, outcome.code);
    open_item out{item.from, outcome, item.item.payload.size(), item.item.queue,
                  item.item.deadline_ns};
    out.outcome.id = item.item.id;
    // From the access_fence. Only a retry by the client is checked by the new rules.
    if (outcome.code == errc::unauthenticated) out.outcome.code = errc::unavailable;
    if (outcome.code == errc::none) out_.forward.add(now_.monotonic_ns - sent.sent_ns);
    answer_when_visible(std::move(out), facts);
  }
  if (sent.left == 0) forwards_.erase(found);
}

void replica::lose_forward(const waiting_item& item, const std::string& why) {
  order_.answered(item.item.queue, item.arrival, errc::outcome_unknown);
  refuse(item, errc::outcome_unknown, why);
}

void replica::lose_forwards(raft::node_id to, const std::string& why) {
  for (auto it = forwards_.begin(); it != forwards_.end();) {
    if (it->second.to != to) {
      ++it;
      continue;
    }
    for (const auto& item : it->second.items) {
      if (item) lose_forward(*item, why);
    }
    it = forwards_.erase(it);
  }
}

void replica::sweep_forwards() {
  const std::uint64_t grace_ns = k_grace_ticks * config_.tick_ns;
  for (auto it = forwards_.begin(); it != forwards_.end();) {
    forward& sent = it->second;
    const bool give_up = sent.give_up_ns < now_.monotonic_ns;
    for (auto& item : sent.items) {
      if (!item) continue;
      if (!give_up && item->item.deadline_ns + grace_ns >= now_.monotonic_ns) continue;
      lose_forward(*item, give_up ? "the leader was lost before it reported the append's outcome"
                                  : "the request timed out before the leader answered");
      item.reset();
      --sent.left;
    }
    it = sent.left == 0 ? forwards_.erase(it) : std::next(it);
  }
}

// --- receiving from other nodes ------------------------------------------------------------------

void replica::receive(raft::node_id from, wire::forwarded_appends appends) {
  awaited_by(from);
  std::uint64_t position = 0;
  for (wire::forwarded_append& forwarded : appends.items) {
    waiting_item item{{0, from, appends.incarnation, appends.batch}, {}, 0};
    item.item.id = position++;
    item.item.record_count = forwarded.record_count;
    item.item.received_ns = now_.monotonic_ns;
    item.item.deadline_ns = now_.monotonic_ns + std::uint64_t{forwarded.remaining_ms} * 1'000'000;
    item.item.payload = std::move(forwarded.payload);
    const std::uint64_t size_bytes = item.item.payload.size();
    item.item.queue = forwarded.queue;
    turns_.arrived(forwarded.queue, size_bytes);
    ++remote_items_;
    remote_bytes_ += size_bytes;
    if (!leads()) {
      refuse(item, errc::unavailable, "this node is not the leader");
    } else if (appends.term != term_id{} && appends.term != core_.term()) {
      // Another leader may have stored later appends of the same client meanwhile.
      refuse(item, errc::unavailable, "the leader changed while the write was on its way");
    } else if (!access_fence_.admits(forwarded.access_epoch)) {
      refuse(item, errc::unauthenticated,
             "this node had missed a change of rules or tokens; try again, or use another node");
    } else if (remote_items_ > config_.forwarded_items_max ||
               (remote_bytes_ > config_.forwarded_bytes_max && remote_bytes_ > size_bytes)) {
      refuse(item, errc::overloaded,
             fmt::format("{} forwarded appends with {} bytes are already waiting for the disk",
                         remote_items_, remote_bytes_));
    } else {
      wait(std::move(item));
    }
  }
}

// They must not wait here for a later term, because their senders go on with the next leader.
void replica::return_remote_appends() {
  std::erase_if(waiting_, [this](const waiting_item& item) {
    if (item.from.remote()) refuse(item, errc::unavailable, "this node is no longer the leader");
    return item.from.remote();
  });
}

}  // namespace cairn::actors
