// Routes outcomes back to clients.

#include "actors/replica/replica.hpp"

#include <algorithm>

namespace cairn::actors {

void replica::answer(const open_item& item, const answer_facts& facts) {
  if (item.from == origin{}) return;
  turns_.answered(item.queue, item.size_bytes, now_.monotonic_ns);
  if (item.from.remote()) {
    --remote_items_;
    remote_bytes_ -= item.size_bytes;
  } else {
    ++out_.released_appends;
    out_.released_bytes += item.size_bytes;
  }
  append_outcomes& to = outcomes_[item.from];
  if (item.outcome.code == errc::none) {
    const bool first = to.replicas == 0;
    to.durable_on = first ? facts.durable_on : std::min(to.durable_on, facts.durable_on);
    to.replicas = facts.replicas;
    if (!item.outcome.replayed) out_.answered = std::max(out_.answered, item.outcome.index);
  }
  to.items.push_back(item.outcome);
}

// The wait lets the client read its own write here. Answering earlier is safe: a quorum has it.
void replica::answer_when_visible(open_item item, const answer_facts& facts) {
  if (item.outcome.index <= visible_) return answer(item, facts);
  const std::uint64_t until_ns = std::min(item.deadline_ns, now_.monotonic_ns + hold_ns());
  held_.push_back({std::move(item), facts, until_ns});
}

void replica::fail(open_item item, errc code, const std::string& detail) {
  const request_id id = item.outcome.id;
  item.outcome = append_outcome{};
  item.outcome.id = id;
  item.outcome.code = code;
  item.outcome.detail = detail;
  answer(item, {});
}

void replica::refuse(const waiting_item& item, errc code, std::string detail) {
  if (code == errc::disk_full) note_refusal(item.item);
  open_item out{item.from, {}, item.item.payload.size(), item.item.queue};
  out.outcome.id = item.item.id;
  fail(std::move(out), code, detail);
}

void replica::release_held() {
  std::erase_if(held_, [this](const held_answer& held) {
    if (held.item.outcome.index > visible_ && held.until_ns > now_.monotonic_ns) return false;
    answer(held.item, held.facts);
    return true;
  });
}

// A committed entry is on a quorum, even if this node no longer counts acknowledgements.
replica::answer_facts replica::facts_at(log_index index) const {
  const auto replicas = static_cast<std::uint32_t>(members().voters.size());
  return {std::max(core_.voters_with(index), replicas / 2 + 1), replicas};
}

void replica::gather_outcomes() {
  for (auto& [to, outcomes] : std::exchange(outcomes_, {})) {
    if (to.remote()) {
      out_.remote_outcomes.push_back(
          {to.node, {to.incarnation, to.batch, std::move(outcomes), core_.leader()}});
      continue;
    }
    out_.outcomes.push_back({to.client, std::move(outcomes)});
  }
}

void replica::await(client_token client, record_offset beyond) {
  std::erase_if(awaiting_, [client](const auto& waiting) { return waiting.first == client; });
  awaiting_.emplace_back(client, beyond);
}

void replica::wake_waiting() {
  std::erase_if(awaiting_, [this](const auto& waiting) {
    if (waiting.second >= published_) return false;
    out_.advanced.push_back(waiting.first);
    return true;
  });
}

void replica::forget(client_token client) {
  std::erase_if(awaiting_, [client](const auto& waiting) { return waiting.first == client; });
}

}  // namespace cairn::actors
