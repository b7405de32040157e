// Clients: each has one call in flight at a time, to any node, and gives up after a while.

#include "apps/sim/model/records.hpp"
#include "apps/sim/world.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::sim {

void world::client_soon(std::uint64_t id) {
  time_.after(1 + random_.below(swarm_.think_ms * k_ns_per_ms), [this, id] {
    if (failure_.empty() && clients_[id].call == 0) client_call(id);
  });
}

void world::client_call(std::uint64_t id) {
  const std::uint64_t index = random_.below(100) < swarm_.leader_percent
                                  ? leader_or_any()
                                  : random_.below(machines_.size());
  // The node is down, so try again later.
  if (!machines_[index]->up()) return client_soon(id);
  const std::uint64_t call = ++last_id_;
  clients_[id].call = call;
  open_call& open = calls_[call];
  open.client = id;
  open.machine = index;
  open.acknowledged = acknowledged_;
  open.begun_ns = time_.now_ns();
  open.invoked = ++history_time_;
  if (random_.below(100) < swarm_.read_percent) {
    call_read(call, open);
  } else {
    call_append(call, open);
  }
  time_.after(k_ns_per_ms * (1 + swarm_.client_timeout_ms),
              [this, call] { client_gives_up(call); });
}

void world::call_append(std::uint64_t call, open_call& open) {
  client& c = clients_[open.client];
  if (c.unanswered && (c.missed || random_.below(100) < swarm_.give_up_percent)) {
    // The sequence number may have been used, so start a new epoch.
    if (c.unanswered->numbered) ++c.epoch, c.next_seq = 0;
    c.unanswered.reset();
  }
  c.missed = false;
  if (!c.unanswered) {
    sent_append fresh = new_append(open.client);
    if (!attempts_[fresh.position].identity) return attempt(call, open, fresh);
    c.unanswered = std::move(fresh);
  }
  attempt(call, open, *c.unanswered);
}

world::sent_append world::new_append(std::uint64_t id) {
  client& c = clients_[id];
  sent_append fresh{.position = attempts_.size(), .item = {}};
  attempts& tried = attempts_.emplace_back();
  tried.identity = random_.below(100) < swarm_.identity_percent;
  fresh.numbered = tried.identity && random_.coin();
  const std::uint64_t first =
      fresh.numbered ? id % swarm_.lasting_streams
                     : random_.below(tried.identity ? swarm_.lasting_streams : swarm_.streams);

  std::vector<proto::command> write(
      std::min(swarm_.streams, random_.one_in(4) ? 2 + random_.below(2) : 1));
  std::deque<std::pair<std::string, shared_bytes>> owned;
  for (std::size_t i = 0; i < write.size(); ++i) {
    const std::uint64_t stream = (first + i) % swarm_.streams;
    append_call& part = tried.parts.emplace_back(stream, append_call{}).second;
    part.invoked = history_time_;
    if (random_.below(100) < swarm_.conditional_percent)
      write[i].expected = record_offset(c.ends[stream] + (random_.one_in(8) ? 1 : 0));
    if (write[i].expected && model_.has_condition_rules() && random_.coin()) {
      write[i].only_if.stream_id = c.ids[stream];
      if (random_.coin()) write[i].expected.reset();
      fresh.expects_id = true;
    }
    part.values.resize(i > 0 && write[i].expected && random_.coin()
                           ? 0
                           : 1 + random_.below(swarm_.batch_records_max));
    for (std::uint64_t& value : part.values)
      value = ++last_value_;
    owned.emplace_back(stream_name(stream),
                       encode_records(part.values,
                                      {k_record_bytes_min + random_.below(swarm_.record_bytes_max),
                                       swarm_.large_one_in},
                                      checker_ ? checker_->log_ms() : 0));
    write[i].stream = owned.back().first;
    write[i].what = proto::op::append{owned.back().second.span(),
                                      static_cast<std::uint32_t>(part.values.size())};
  }
  if (tried.identity) {
    write[0].identity =
        fresh.numbered
            ? proto::identity_of_producer(fmt::format("client {}", id), c.epoch, c.next_seq)
            : proto::identity_of_key(fmt::format("append {}", fresh.position));
  }
  write[0].subject = id % 3;  // 0: none
  fresh.item = proto::encode_write(write);
  return fresh;
}

void world::attempt(std::uint64_t call, open_call& open, const sent_append& append) {
  append_item item = append.item;
  item.id = call;
  open.append = true;
  open.called = {machines_[open.machine]->status.last, machines_[open.machine]->status.next_offset};
  open.position = append.position;
  ++attempts_[append.position].made;
  on_machine(open.machine, random_.below(k_ns_per_ms),
             [this, index = open.machine, client = open.client, item,
              expects_id = append.expects_id](machine& m) {
               append_item arrived = item;
               arrived.deadline_ns = time_.now_ns() + k_ns_per_ms * swarm_.client_timeout_ms;
               const status taken = m.gate->submit(client + 1, arrived);
               // This node may not know the cluster's version yet.
               if (!taken && expects_id && taken.code() == errc::unsupported)
                 return end_call(item.id);
               if (!taken) return fail(index, "refuses a plain append: " + taken.error().detail);
               drive_soon(index);
             });
}

// A response may arrive after a timeout. It must be correct too.
void world::client_gives_up(std::uint64_t call) {
  const auto found = calls_.find(call);
  if (found == calls_.end() || !found->second.waited_for) return;
  found->second.waited_for = false;
  clients_[found->second.client].call = 0;
  client_soon(found->second.client);
}

void world::end_call(std::uint64_t call) {
  const auto found = calls_.find(call);
  if (found == calls_.end()) return;
  const open_call open = found->second;
  calls_.erase(found);
  if (!open.waited_for) return;
  clients_[open.client].call = 0;
  client_soon(open.client);
}

// The machine has stopped, so the connections of its clients break.
void world::end_calls_of(std::uint64_t index) {
  std::vector<std::uint64_t> gone;
  for (const auto& [call, open] : calls_) {
    if (open.machine == index) gone.push_back(call);
  }
  for (const std::uint64_t call : gone)
    end_call(call);
  std::erase_if(requests_, [index](const auto& request) { return request.second == index; });
}

void world::take_outcomes(std::uint64_t index, const actors::client_outcomes& answer) {
  for (const append_outcome& outcome : answer.outcomes.items) {
    if (quotas_) quotas_->saw_outcome(outcome);
  }
  if (answer.client == k_operator) return;
  if (answer.client == k_keepers) return take_keeper_outcomes(index, answer.outcomes);
  if (answer.client == kafka_port::k_coordinator || answer.client == kafka_port::k_clients)
    return take_kafka_outcomes(index, answer);
  if (answer.client == consumer_port::k_client)
    return take_consumer_outcomes(index, answer.outcomes);
  for (const append_outcome& outcome : answer.outcomes.items) {
    note(index, "answers an append: id, code, offset", outcome.id,
         static_cast<std::uint64_t>(outcome.code), outcome.offset.value());
    const auto found = calls_.find(outcome.id);
    if (found == calls_.end() || !found->second.append || found->second.machine != index) {
      return fail(index, fmt::format("append {} was answered twice", outcome.id));
    }
    const open_call& open = found->second;
    append_ended(index, open, outcome);
    if (!failure_.empty()) return;
    if (outcome.code == errc::none || outcome.code == errc::expected_offset_missed) {
      const std::uint64_t stream = attempts_[open.position].parts.at(outcome.part).first;
      clients_[open.client].ids[stream] = outcome.stream_id;
      clients_[open.client].ends[stream] = outcome.offset.value() + outcome.count;
    }
    end_call(outcome.id);
  }
}

void world::append_ended(std::uint64_t index, const open_call& open,
                         const append_outcome& outcome) {
  auto& parts = attempts_[open.position].parts;
  append_call& append = parts[0].second;
  std::optional<sent_append>& unanswered = clients_[open.client].unanswered;
  const bool current = unanswered && unanswered->position == open.position;
  if (outcome.code == errc::outcome_unknown) return;
  if (outcome.code != errc::none) {
    append_refused(index, open, outcome);
    // No attempt was stored, so the sequence number can be used again.
    if (append.fate == append_fate::failed && current) unanswered.reset();
    // A retry would miss the expected offset again, and the client would be stuck.
    if (current) clients_[open.client].missed = outcome.code == errc::expected_offset_missed;
    return;
  }
  const std::string broken = truth_.saw_ok(outcome);
  if (!broken.empty()) return fail(index, broken);
  if (outcome.count != append.values.size())
    return fail(index, "acknowledges the wrong number of records");
  if (!outcome.replayed && outcome.position < open.acknowledged)
    return fail(index, "an append is in the log before one that was acknowledged earlier");
  acknowledged_ = std::max(acknowledged_, outcome.position.plus(outcome.count));
  for (std::size_t i = 0; i < parts.size(); ++i) {
    append_call& part = parts[i].second;
    if (part.values.empty()) continue;
    part.base = (i == 0 ? outcome.offset : outcome.other_offsets.at(i - 1)).value();
    const model_record* const stored = model_.find_value(part.values[0]);
    if (stored == nullptr || stored->offset != part.base ||
        (i == 0 && stored->position != outcome.position.value())) {
      return fail(index, fmt::format("acknowledges value {} at offset {}, but the model differs",
                                     part.values[0], part.base));
    }
    const std::uint64_t id = i == 0 ? outcome.stream_id : outcome.other_stream_ids.at(i - 1);
    if (id == 0 && outcome.replayed && parts.size() > 1) continue;  // stored by older rules
    const model::stream* const named = model_.find(id);
    if (named == nullptr || part.base >= named->records.size() ||
        named->records[part.base].position != stored->position)
      return fail(index, fmt::format("acknowledges value {} with the wrong stream id {}",
                                     part.values[0], id));
  }
  ++appends_ok_;
  replays_ += outcome.replayed;
  if (current) {
    if (unanswered->numbered) ++clients_[open.client].next_seq;
    unanswered.reset();
  }
  if (append.fate == append_fate::ok) return;
  append.fate = append_fate::ok;
  append.responded = ++history_time_;
}

// Our clients never reuse a key for another body, and never skip a number. Only an abandoned
// attempt can arrive too late.
void world::append_refused(std::uint64_t index, const open_call& open,
                           const append_outcome& outcome) {
  attempts& tried = attempts_[open.position];
  append_call& append = tried.parts[0].second;
  const std::optional<sent_append>& unanswered = clients_[open.client].unanswered;
  const bool current = unanswered && unanswered->position == open.position;
  switch (outcome.code) {
    case errc::key_reused:
    case errc::sequence_gap:
      return fail(index, fmt::format("append {} is refused: {}", outcome.id, outcome.detail));
    case errc::producer_fenced:
    case errc::sequence_too_old:
      if (current) {
        return fail(index, fmt::format("append {} is refused: {}", outcome.id, outcome.detail));
      }
      break;
    case errc::quota_exceeded:
      if (!quotas_) return fail(index, "there is no quota, but: " + outcome.detail);
      if (open.called.last.term == machines_[index]->status.term)
        quotas_->saw_refusal(append.values[0], open.called);
      break;
    default:
      break;
  }
  if (outcome.code != errc::sequence_too_old) ++tried.failed;
  if (tried.failed == tried.made) append.fate = append_fate::failed;
}

void world::take_request(std::uint64_t index, const actors::request_answer& answer) {
  note(index, "answers an operator: request, code", answer.id,
       static_cast<std::uint64_t>(answer.code));
  if (requests_.erase(answer.id) == 0) {
    fail(index, fmt::format("request {} was answered twice", answer.id));
  }
}

}  // namespace cairn::sim
