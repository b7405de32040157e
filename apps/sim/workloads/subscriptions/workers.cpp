#include "apps/sim/workloads/subscriptions/workers.hpp"

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/subscriptions/dead_letters.hpp"
#include "apps/sim/model/records.hpp"
#include "apps/sim/workloads/streams/stream_clients.hpp"
#include "proto/record_walk.hpp"

namespace cairn::sim {
namespace {

constexpr std::string_view k_results_stream = "results";
constexpr std::uint64_t k_ack_repeats_max = 3;

/// Only a prefix passes open records, and only from k_cluster_version_whole_copies.
bool can_advance(const actors::subscription& s, const actors::stream_state& state) {
  if (!s.is_behind()) return false;
  std::optional<std::uint64_t> open;
  if (!s.settings().has_stream()) {
    if (state.rules() >= proto::k_cluster_version_whole_copies) return true;
    open = state.transactions().first_open_under(s.settings().prefix());
  } else if (const auto* const only = state.find(s.settings().stream())) {
    open = state.transactions().first_open_position(only->id);
  }
  return s.position() < open.value_or(UINT64_MAX);
}

}  // namespace

void workers::draw(swarm& s, dice& d) {
  s.set(opt::workers, d.sometimes(2, 1, 3));
  s.set(opt::subscriptions, d.between(1, 3));
  s.set(opt::work_ms, std::max<std::uint64_t>(s[opt::workers], 1) * d.between(100, 600));
  s.set(opt::poison_one_in, d.one_in(4) ? 0 : d.between(10, 100));
}

// Whether the appends of an ack are stored depends on its leases, which only the checker knows.
workers::workers(cluster& of, std::uint64_t seed)
    : part(of, seed),
      checker(of.records, of.counts, [&of](const std::string& why) { of.fail(why); }) {
  of.apply_to_model = [this](const raft::entry& e) { checker.apply(e); };
}

// After the faults, each subscription needs a worker of its own.
void workers::restart() {
  workers_.resize(std::max(options_[opt::workers], is_wild() ? 0 : options_[opt::subscriptions]));
  for (std::uint64_t number = 0; number < workers_.size(); ++number)
    pull_soon(number);
}

// Hangs up on the pull that is open.
void workers::pull_soon(std::uint64_t number) {
  worker& w = workers_[number];
  if (w.pull != 0) {
    w.at->later(0, [&n = *w.at, open = w.pull] { n.consumers->pulls.cancel(open); });
    w.pull = 0;
  }
  const std::uint64_t think_ms = is_wild() ? options_[opt::work_ms] : 10;
  cluster_.after(1 + random_.below(think_ms * k_ns_per_ms), [this, number, turn = ++w.turn] {
    if (cluster_.ok() && phase != work_phase::stopped && workers_[number].turn == turn)
      pull(number);
  });
}

node& workers::choose_node() {
  node* const leader = cluster_.leader();
  if (is_wild() || leader == nullptr)
    return chance(opt::leader_percent) ? leader_or_any() : any_node();
  // A node that was removed, or has not been added, would let a pull wait in vain.
  const std::vector<node*> members = cluster_.members_of(*leader);
  node& chosen = *members[random_.below(members.size())];
  return chosen.up() ? chosen : *leader;
}

void workers::pull(std::uint64_t number) {
  const bool wild = is_wild();
  pull_request request{.leases = 8, .records = 32, .wait = std::chrono::seconds(60)};
  request.from.name =
      fmt::format("sub/{}", (wild ? random_.next() : number) % options_[opt::subscriptions]);
  request.worker = fmt::format("w{}", number);
  const actors::subscription* const known = checker.subscriptions().find(request.from);
  // A creation may still be on its way, even after the faults.
  if (known == nullptr && !(wild && random_.one_in(10))) return pull_soon(number);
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
  worker& w = workers_[number];
  node& n = *(w.at = &choose_node());
  n.later(0, [this, &n, number, turn = w.turn, request, fate, wait_ns] {
    if (workers_[number].turn != turn) return;
    const auto done = [this, &n, number, turn, fate, from = request.from,
                       due_ns = cluster_.now_ns() + wait_ns](const result<leases>& got) {
      n.note("answers a pull: worker, code, leases", number, static_cast<std::uint64_t>(got.code()),
             got ? got->size() : 0);
      if (got && got->empty() && cluster_.now_ns() < due_ns)
        return n.fail("a pull stopped waiting too early");
      if (got && !got->empty()) fate ? send_slowly(from, *got, fate) : work_on(from, *got);
      if (workers_[number].turn != turn) return;
      workers_[number].pull = 0;
      pull_soon(number);
    };
    n.consumers->pulls.pull(workers_[number].pull = cluster_.next_id(), request, done);
  });
  const std::uint64_t patience_ns = wild && random_.one_in(8)
                                        ? random_.below(20 * k_ns_per_ms + wait_ns)
                                        : wait_ns + ns_of(opt::client_timeout_ms);
  cluster_.after(patience_ns, [this, number, turn = w.turn] {
    if (workers_[number].turn == turn) pull_soon(number);
  });
}

void workers::send_slowly(const subscription_key& from, const leases& got,
                          const std::shared_ptr<answer_fate>& fate) {
  cluster_.after(random_.below(400 * k_ns_per_ms), [this, from, got, fate] {
    *fate = random_.coin() ? answer_fate::sent : answer_fate::broken;
    if (*fate == answer_fate::sent) work_on(from, got);
  });
}

void workers::work_on(const subscription_key& from, const leases& got) {
  const bool wild = is_wild();
  sent_acks results{.acks = proto::command_for(from)};
  sent_acks extensions = results;
  for (const leased_records& lease : got) {
    checker.saw_lease(lease);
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
    results.value = cluster_.next_value();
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

v1::Ack workers::ack_for(const leased_records& lease) {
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
    return phase != work_phase::cured && has(opt::poison_one_in) &&
           value % options_[opt::poison_one_in] == 0;
  });
  const auto good = static_cast<std::uint64_t>(poison - values.begin());
  const bool wild = is_wild();
  v1::Ack ack;
  ack.set_lease(lease.lease);
  if (poison != values.end() || (wild && random_.one_in(20))) {
    ack.set_action(v1::Ack::RETRY);
    ack.set_error("it failed");
    // Without poison this is outside the lease, so the whole command is refused.
    if (random_.one_in(poison != values.end() ? 2 : 10)) ack.set_next_offset(offset_of(good));
    if (random_.one_in(3)) ack.set_action(v1::Ack::DEAD);
    if (ack.action() == v1::Ack::RETRY && random_.one_in(3)) ack.set_delay_ms(random_.below(200));
  } else if (wild && checker.has_redelivery() && random_.one_in(12)) {
    ack.set_action(v1::Ack::DELAY);
    ack.set_delay_ms(100 * random_.below(8));
    if (random_.coin()) ack.set_next_offset(offset_of(random_.below(good)));
  } else if (wild && random_.one_in(6)) {
    ack.set_next_offset(offset_of(random_.below(good + 1)));
  }
  return ack;
}

void workers::send_acks(const sent_acks& sent, std::uint64_t delay_ns) {
  cluster_.after(delay_ns, [this, sent] {
    if (phase == work_phase::stopped) return;
    node& n = choose_node();
    n.later(0, [this, &n, sent] {
      const auto done = [this, &n, sent](const append_outcome& outcome) {
        acks_ended(n, sent, outcome);
      };
      if (sent.value == 0) return n.consumers->send(sent.acks, done);
      const shared_bytes record = encode_records({sent.value}, {});
      const std::string acks = sent.acks.SerializeAsString();
      proto::command c{.stream = k_results_stream,
                       .what = proto::op::append{record.span(), 1},
                       .expected = sent.expected,
                       .acks = acks};
      if (sent.has_key) c.identity = proto::identity_of_key(fmt::format("acks {}", sent.value));
      n.consumers->write(c, done);
    });
  });
}

void workers::acks_ended(node& n, sent_acks sent, const append_outcome& outcome) {
  actors::store_dead_letters(*n.consumers, actors::answer_of(outcome), [] {});
  if (sent.value != 0) {
    const model_record* const stored = model_.find_value(sent.value);
    if (outcome.code == errc::none &&
        (stored == nullptr || stored->offset != outcome.offset.value()))
      return n.fail(fmt::format("the receipt for value {} differs from the model", sent.value));
    // A lease never returns, so the append cannot have been stored after this refusal.
    if (outcome.code == errc::lease_lost && sent.has_key && stored != nullptr)
      return n.fail(fmt::format("the retry of value {} did not get its receipt", sent.value));
  }
  const bool repeats = outcome.code == errc::outcome_unknown || outcome.code == errc::unavailable;
  if (repeats && ++sent.repeats <= k_ack_repeats_max)
    send_acks(sent, random_.below(500 * k_ns_per_ms));
}

void workers::answered(node& /*n*/, actors::client_token client, const append_outcome& outcome) {
  if (client == replica_port::k_consumers) checker.saw_outcome(outcome);
}

void workers::reads_woken(node& n) {
  for (const work_query& look : n.consumers->sleeping()) {
    n.store->streams()->with_state([&](const actors::stream_state& state, const auto&) {
      const actors::subscription* const s = state.subscriptions().find(look.of);
      if (s != nullptr && look.worker &&
          s->offer_for(*look.worker) != actors::subscription::offer::ready_ranges)
        return;  // a suspect holds this worker back
      if (s == nullptr ||
          (!s->settings().paused() &&
           (can_advance(*s, state) || (!look.worker && !s->ranges().suspects().empty()) ||
            !s->ranges().in(v1::PendingRow::READY).empty())))
        n.fail(fmt::format("a pull of {} sleeps, although it has changed", look.of.name));
    });
  }
}

std::string workers::describe() const {
  std::string text;
  for (const auto& [name, s] : checker.subscriptions().all()) {
    text += fmt::format("{} rows {} behind {}\n", s->describe(0).ShortDebugString(),
                        s->ranges().size(), s->is_behind());
  }
  return text;
}

}  // namespace cairn::sim
