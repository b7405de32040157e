// Workers: each has one pull in flight at a time, and acks through any node meanwhile. While there
// are faults they also hang up, die, are late, and repeat themselves.
#include "actors/subscriptions/dead_letters.hpp"
#include "apps/sim/model/records.hpp"
#include "apps/sim/world.hpp"
#include "proto/record_walk.hpp"

#include <fmt/format.h>

namespace cairn::sim {
namespace {

constexpr std::string_view k_results_stream = "results";
constexpr std::uint64_t k_ack_repeats_max = 3;

}  // namespace

// After the faults, each subscription needs a worker of its own.
void world::restart_workers() {
  workers_.resize(std::max(swarm_.workers, phase_ == work_phase::wild ? 0 : swarm_.subscriptions));
  for (std::uint64_t id = 0; id < workers_.size(); ++id)
    pull_soon(id);
}

// Hangs up on the pull that is open.
void world::pull_soon(std::uint64_t id) {
  worker& w = workers_[id];
  if (w.pull != 0) {
    on_machine(w.machine, 0, [pull = w.pull](machine& m) { m.consumers->pulls.cancel(pull); });
    w.pull = 0;
  }
  const std::uint64_t think_ms = phase_ == work_phase::wild ? swarm_.work_ms : 10;
  time_.after(1 + random_.below(think_ms * k_ns_per_ms), [this, id, turn = ++w.turn] {
    if (failure_.empty() && phase_ != work_phase::stopped && workers_[id].turn == turn) pull(id);
  });
}

std::uint64_t world::machine_for_worker() {
  if (phase_ == work_phase::wild || !leader())
    return random_.below(100) < swarm_.leader_percent ? leader_or_any() : any_machine();
  // A node that was removed, or has not been added, would let a pull wait in vain.
  const auto members = machines_[*leader()]->replica->members().members();
  const std::uint64_t index = members[random_.below(members.size())].value() - 1;
  return machines_[index]->up() ? index : *leader();
}

void world::pull(std::uint64_t id) {
  const bool wild = phase_ == work_phase::wild;
  pull_request request{.leases = 8, .records = 32, .wait = std::chrono::seconds(60)};
  request.from.name = fmt::format("sub/{}", (wild ? random_.next() : id) % swarm_.subscriptions);
  request.worker = fmt::format("w{}", id);
  const actors::subscription* const known = checker_->subscriptions().find(request.from);
  // A creation may still be on its way, even after the faults.
  if (known == nullptr && !(wild && random_.one_in(10))) return pull_soon(id);
  if (known != nullptr && random_.coin()) request.from.id = known->id;
  if (wild) {
    request.leases = static_cast<std::uint32_t>(1 + random_.below(6));
    request.records = static_cast<std::uint32_t>(1 + random_.below(random_.coin() ? 4 : 40));
    request.wait = std::chrono::milliseconds(random_.coin() ? 0 : random_.below(1000));
  }
  const auto fate =
      wild && random_.one_in(12) ? std::make_shared<answer_fate>(answer_fate::sending) : nullptr;
  request.fate = fate;
  const auto wait_ns = static_cast<std::uint64_t>(std::chrono::nanoseconds(request.wait).count());
  worker& w = workers_[id];
  w.machine = machine_for_worker();
  on_machine(w.machine, 0, [this, id, turn = w.turn, request, fate, wait_ns](machine& m) {
    if (workers_[id].turn != turn) return;
    const auto done = [this, id, turn, fate, from = request.from, index = workers_[id].machine,
                       due_ns = time_.now_ns() + wait_ns](const result<leases>& got) {
      note(index, "answers a pull: worker, code, leases", id,
           static_cast<std::uint64_t>(got.code()), got ? got->size() : 0);
      if (got && got->empty() && time_.now_ns() < due_ns)
        return fail(index, "a pull stopped waiting too early");
      if (got && !got->empty()) fate ? send_slowly(from, *got, fate) : work_on(from, *got);
      check_deliveries(index);
      if (workers_[id].turn != turn) return;
      workers_[id].pull = 0;
      pull_soon(id);
    };
    m.consumers->pulls.pull(workers_[id].pull = ++last_id_, request, done);
  });
  const std::uint64_t patience_ns = wild && random_.one_in(8)
                                        ? random_.below(20 * k_ns_per_ms + wait_ns)
                                        : wait_ns + swarm_.client_timeout_ms * k_ns_per_ms;
  time_.after(patience_ns, [this, id, turn = w.turn] {
    if (workers_[id].turn == turn) pull_soon(id);
  });
}

void world::send_slowly(const subscription_key& from, const leases& got,
                        const std::shared_ptr<answer_fate>& fate) {
  time_.after(random_.below(400 * k_ns_per_ms), [this, from, got, fate] {
    *fate = random_.coin() ? answer_fate::sent : answer_fate::broken;
    if (*fate == answer_fate::sent) work_on(from, got);
  });
}

void world::work_on(const subscription_key& from, const leases& got) {
  const bool wild = phase_ == work_phase::wild;
  sent_acks results{.acks = proto::command_for(from)};
  sent_acks extensions = results;
  for (const leased_records& lease : got) {
    checker_->saw_lease(lease);
    if (wild && random_.one_in(25)) continue;  // the worker dies
    const v1::Ack& ack = *results.acks.mutable_acknowledge()->add_acks() = ack_for(lease);
    if (!wild || !random_.one_in(10)) continue;
    v1::Ack& extension = *extensions.acks.mutable_acknowledge()->add_acks() = ack;
    extension.set_action(v1::Ack::EXTEND);
    extension.clear_delay_ms();
    if (random_.coin()) extension.set_lease_ms(1000 + random_.below(2000));
  }
  if (extensions.acks.has_acknowledge()) send_acks(extensions, 0);
  if (!results.acks.has_acknowledge()) return;
  if (wild && random_.one_in(4)) {
    results.value = ++last_value_;
    results.has_key = random_.coin();
    if (random_.one_in(4)) {
      const auto known = model_.ids().find(std::string(k_results_stream));
      results.expected = record_offset(
          known == model_.ids().end() ? 0 : model_.find(known->second)->records.size());
    }
  }
  const std::uint64_t work_ms = !wild ? 1 : random_.one_in(12) ? 4000 : 20;
  send_acks(results, random_.below(work_ms * k_ns_per_ms));
  if (wild && random_.one_in(10)) send_acks(results, random_.below(3 * k_ns_per_s));
}

v1::Ack world::ack_for(const leased_records& lease) {
  std::vector<std::uint64_t> values;
  std::vector<std::uint64_t> offsets;
  proto::record_walk walk(lease.frames);
  for (proto::record_view record; walk.next(record);) {
    values.push_back(value_of(record).value_or(k_pointer_value));
    offsets.push_back(walk.offset().value());
  }
  // Workers name a record by its offset, or by the one after the record before it.
  const auto offset_of = [&](std::uint64_t n) {
    return n == offsets.size() || (n > 0 && values[n] % 2 == 0) ? offsets.at(n - 1) + 1
                                                                : offsets[n];
  };
  const auto poison = std::ranges::find_if(values, [this](std::uint64_t value) {
    return phase_ != work_phase::cured && swarm_.poison_one_in != 0 &&
           value % swarm_.poison_one_in == 0;
  });
  const auto good = static_cast<std::uint64_t>(poison - values.begin());
  const bool wild = phase_ == work_phase::wild;
  v1::Ack ack;
  ack.set_lease(lease.lease);
  if (poison != values.end() || (wild && random_.one_in(20))) {
    ack.set_action(v1::Ack::RETRY);
    ack.set_error("it failed");
    // Without poison this is outside the lease, so the whole command is refused.
    if (random_.one_in(poison != values.end() ? 2 : 10)) ack.set_next_offset(offset_of(good));
    if (random_.one_in(3)) ack.set_action(v1::Ack::DEAD);
    if (ack.action() == v1::Ack::RETRY && random_.one_in(3)) ack.set_delay_ms(random_.below(200));
  } else if (wild && checker_->has_redelivery() && random_.one_in(12)) {
    ack.set_action(v1::Ack::DELAY);
    ack.set_delay_ms(100 * random_.below(8));
    if (random_.coin()) ack.set_next_offset(offset_of(random_.below(good)));
  } else if (wild && random_.one_in(6)) {
    ack.set_next_offset(offset_of(random_.below(good + 1)));
  }
  return ack;
}

void world::send_acks(const sent_acks& sent, std::uint64_t delay_ns) {
  time_.after(delay_ns, [this, sent] {
    if (phase_ == work_phase::stopped) return;
    const std::uint64_t index = machine_for_worker();
    on_machine(index, 0, [this, index, sent](machine& m) {
      const auto done = [this, index, sent](const append_outcome& outcome) {
        acks_ended(index, sent, outcome);
      };
      if (sent.value == 0) return m.consumers->send(sent.acks, done);
      const shared_bytes record = encode_records({sent.value}, {});
      const std::string acks = sent.acks.SerializeAsString();
      proto::command c{.stream = k_results_stream,
                       .what = proto::op::append{record.span(), 1},
                       .expected = sent.expected,
                       .acks = acks};
      if (sent.has_key) c.identity = proto::identity_of_key(fmt::format("acks {}", sent.value));
      m.consumers->write(c, done);
    });
  });
}

void world::acks_ended(std::uint64_t index, sent_acks sent, const append_outcome& outcome) {
  actors::store_dead_letters(*machines_[index]->consumers, actors::answer_of(outcome), [] {});
  if (sent.value != 0) {
    const model_record* const stored = model_.find_value(sent.value);
    if (outcome.code == errc::none &&
        (stored == nullptr || stored->offset != outcome.offset.value()))
      return fail(index,
                  fmt::format("the receipt for value {} differs from the model", sent.value));
    // A lease never returns, so the append cannot have been stored after this refusal.
    if (outcome.code == errc::lease_lost && sent.has_key && stored != nullptr)
      return fail(index, fmt::format("the retry of value {} did not get its receipt", sent.value));
  }
  const bool repeats = outcome.code == errc::outcome_unknown || outcome.code == errc::unavailable;
  if (repeats && ++sent.repeats <= k_ack_repeats_max)
    send_acks(sent, random_.below(500 * k_ns_per_ms));
}

void world::take_consumer_outcomes(std::uint64_t index, const append_outcomes& outcomes) {
  for (const append_outcome& outcome : outcomes.items) {
    note(index, "answers a consumer command: code, entry", static_cast<std::uint64_t>(outcome.code),
         outcome.index.value());
    if (checker_) checker_->saw_outcome(outcome);
    if (!machines_[index]->consumers->take(outcome))
      fail(index, "a consumer command was answered twice");
  }
  check_deliveries(index);
}

}  // namespace cairn::sim
