#include "apps/sim/workloads/keys/keyed_clients.hpp"

#include "apps/sim/faults/rot.hpp"
#include "apps/sim/model/names.hpp"
#include "apps/sim/workloads/kafka/producers.hpp"
#include "apps/sim/workloads/streams/stream_clients.hpp"

namespace cairn::sim {
namespace {

constexpr std::uint64_t k_transaction_ms_max = 3000;

void ignore_outcome(const append_outcome& /*outcome*/) {}

settings_change draw_compaction(testing::sim_random& random, bool may_compact) {
  settings_change change;
  const auto set = [&change](std::uint64_t stream_settings::*which, std::uint64_t value) {
    change.at(number_of_setting(which)) = value;
  };
  set(&stream_settings::retention_records,
      random.one_in(4) ? 1 + random.below(1 + random.below(60)) : 0);
  if (!may_compact) return change;
  set(&stream_settings::compact, random.one_in(6) ? 0 : 1);
  set(&stream_settings::compact_lag_ms, random.one_in(4) ? 1000 : 0);
  set(&stream_settings::compact_within_ms, random.one_in(8) ? 0 : 1000 + random.below(3000));
  set(&stream_settings::tombstone_ms, 1000 * random.below(4));
  return change;
}

}  // namespace

void keyed_clients::draw(swarm& s, dice& d) {
  s.set(opt::transactors, is_on(s) ? d.between(0, 3) : 0);
}

void keyed_clients::start() {
  repeat(2 * options_[opt::keyed_ms], &keyed_clients::write);
  repeat(options_[opt::keyed_ms], &keyed_clients::read);
  repeat(1000, &keyed_clients::manage);
  // The third has the id of the first, so they fence each other.
  for (std::uint64_t i = 0; i < options_[opt::transactors]; ++i) {
    transactors_.push_back({fmt::format("txn{}", i % 2)});
    plan_init(transactors_.back());
    act_after(transactors_.back(), random_.below(2000));
  }
}

void keyed_clients::repeat(std::uint64_t within_ms, void (keyed_clients::*what)()) {
  cluster_.after(1 + random_.below(within_ms * k_ns_per_ms), [this, within_ms, what] {
    if (!cluster_.has_faults()) return;
    (this->*what)();
    repeat(within_ms, what);
  });
}

std::string keyed_clients::any_stream(bool or_topic) {
  if (or_topic && has(opt::topic_ms) && random_.one_in(5)) return std::string(k_topic_names[0]);
  return std::string(k_keyed_names.at(random_.below(4) % k_keyed_names.size()));
}

keyed_clients::batch keyed_clients::draw_batch(std::string stream, bool has_keys) {
  std::vector<std::uint64_t> values(1 + random_.below(5));
  for (std::uint64_t& value : values)
    value = cluster_.next_value();
  const record_sizes bytes{k_record_bytes_min + random_.below(200), options_[opt::large_one_in]};
  return {
      std::move(stream),
      has_keys ? encode_keyed(values, bytes, options_[opt::keys]) : encode_records(values, bytes),
      values};
}

void keyed_clients::write() {
  const bool has_keys = !random_.one_in(15);
  visit([sent = draw_batch(any_stream(false), has_keys)](node& n) {
    const auto count = static_cast<std::uint32_t>(sent.values.size());
    n.consumers->write(
        {.stream = sent.stream, .what = proto::op::append{sent.records.span(), count}},
        ignore_outcome);
  });
}

void keyed_clients::manage() {
  if (!model_.has_gap_rules()) return;
  visit([this](node& n) {
    const std::string name = any_stream(false);
    const model::stream* const s = model_.find(name);
    const settings_change change = draw_compaction(random_, name != k_keyed_names.back());
    const std::uint64_t choice = random_.below(24);
    v1::TransactionCommand ends;
    ends.set_id("txn0");
    ends.mutable_abort();
    const std::string body = ends.SerializeAsString();
    proto::command c{.stream = name, .what = proto::op::configure{change}};
    if (s == nullptr) {
      c.what = proto::op::create{change};
    } else if (choice == 0) {
      c.what = proto::op::remove{};
    } else if (choice < 3) {
      c.what = proto::op::trim{random_.below(s->records.size() + 1)};
    } else if (choice == 3) {
      c = {.what = proto::op::transaction{body}};
    }
    n.consumers->write(c, ignore_outcome);
  });
}

void keyed_clients::read() {
  records_query query{.stream = any_stream(true), .uncommitted = random_.one_in(4)};
  const model::stream* const s = model_.find(query.stream);
  if (s == nullptr || s->records.empty()) return;
  const std::uint64_t end = s->records.size();
  std::uint64_t from =
      end - random_.below(std::min<std::uint64_t>(random_.coin() ? 12 : end, end - s->lowest) + 1);
  if (random_.one_in(5)) {
    from = std::min(s->fates.first_open(), end);
    query.page.wait = std::chrono::milliseconds(1 + random_.below(1000));
  }
  query.page.start = record_offset(from);
  query.page.max_records = static_cast<std::uint32_t>(1 + random_.below(60));
  read_request asked{query, random_.one_in(4)};
  if (random_.one_in(8)) {
    asked.page()->start = start_earliest{};
  } else if (random_.one_in(4)) {
    query.page.start = record_offset(s->records[std::min(from, end - 1)].position);
    asked.what = log_query{random_.coin() ? "s/k" : "", query.page};
  }
  visit([this, asked](node& n) {
    const request_id id = n.consumers->read(
        asked, [this, &n, asked](const actors::read_outcome& got) { check_read(n, asked, got); });
    const auto* const one = asked.as<records_query>();
    if (one == nullptr || one->page.wait.count() == 0) return;
    const std::tuple key(n.id, n.life, id);
    waiting_[key] = *one;
    cluster_.after(k_ns_per_s, [this, key] { waiting_.erase(key); });
  });
}

void keyed_clients::check_read(const node& n, const read_request& asked,
                               const actors::read_outcome& got) {
  const bool may_have_damage = n.has_damaged_files() || has(opt::rot_ms);
  if (got.code == errc::internal || (got.code == errc::corruption && !may_have_damage))
    return n.fail("a read failed: " + got.detail);
  if (got.code != errc::none) return;
  n.fail(checker_.saw_page(asked, got));
}

void keyed_clients::reads_woken(node& n) {
  for (const auto& [key, query] : waiting_) {
    const auto& [at_node, life, id] = key;
    const model::stream* const s = model_.find(query.stream);
    const auto* const from = std::get_if<record_offset>(&query.page.start);
    if (at_node != n.id || life != n.life || s == nullptr || from == nullptr ||
        !n.reads->is_waiting(id))
      continue;
    const std::uint64_t applied = n.store->streams()->summary().applied.next_position.value();
    const std::uint64_t end = std::min<std::uint64_t>(
        s->records.size(), query.uncommitted ? k_never : s->fates.first_open(applied));
    for (auto at = std::max(from->value(), s->lowest); at < end; ++at) {
      if (s->records[at].position < applied && !s->fates.is_dead(at))
        return n.fail(fmt::format("a read still waits for offset {} of {}", at, query.stream));
    }
  }
}

void keyed_clients::act_after(transactor& t, std::uint64_t delay_ms) {
  cluster_.after(1 + delay_ms * k_ns_per_ms, [this, &t, turn = ++t.turn] {
    if (t.turn != turn || !cluster_.has_faults()) return;
    act_after(t, 1000);  // unless an answer comes
    if (!model_.has_gap_rules()) return;
    visit([this, &t, sent_in = t.turn](node& n) {
      if (t.turn == sent_in) take_step(t, n);
    });
  });
}

void keyed_clients::plan_init(transactor& t) {
  if (random_.coin()) t.epoch = -1;  // a new process
  t.plan.assign(1, step{});
  v1::TransactionCommand::Init& init = *t.plan[0].command.mutable_init();
  init.set_timeout_ms(static_cast<std::int32_t>(k_transaction_ms_max - random_.below(2000)));
  init.set_fresh_producer_id(static_cast<std::int64_t>(random_.next() >> 1U));
}

void keyed_clients::plan_transaction(transactor& t) {
  const auto next = [&t]() -> v1::TransactionCommand& { return t.plan.emplace_back().command; };
  for (auto streams = 1 + random_.below(2); streams > 0; --streams) {
    const std::string name = any_stream(true);
    if (!random_.one_in(20)) next().mutable_add()->add_streams(name);
    for (auto batches = 1 + random_.below(2); batches > 0; --batches)
      t.plan.push_back({.sent = draw_batch(name, true)});
  }
  if (random_.one_in(3)) {
    next().mutable_add()->set_group(std::string(k_transaction_group));
    v1::KafkaCommand::Commit& commit = *next().mutable_offsets();
    commit.set_group(std::string(k_transaction_group));
    commit.set_generation(-1);
    commit.add_offsets()->set_stream(any_stream(true));
    commit.mutable_offsets(0)->set_offset(static_cast<std::int64_t>(t.turn));
  }
  next().mutable_end()->set_commits(!random_.one_in(3));
}

void keyed_clients::take_step(transactor& t, node& n) {
  if (t.plan.empty()) plan_transaction(t);
  const auto done = [this, &t, turn = t.turn](const append_outcome& outcome) {
    if (t.turn == turn) hear(t, outcome);
  };
  auto& [c, sent] = t.plan.front();
  if (sent.values.empty()) {
    c.set_id(t.name);
    c.set_producer_id(t.id);
    c.set_epoch(t.epoch);
    c.set_term(n.status.term.value());
    const std::string body = c.SerializeAsString();
    return n.consumers->write({.what = proto::op::transaction{body}}, done);
  }
  proto::append_identity who = proto::identity_of_producer(
      std::to_string(t.id), static_cast<std::uint64_t>(t.epoch), t.sequences[sent.stream]);
  who.batch = true;
  n.consumers->write({.stream = sent.stream,
                      .what = proto::op::append{sent.records.span(),
                                                static_cast<std::uint32_t>(sent.values.size())},
                      .identity = who,
                      .may_create = false,
                      .transaction = t.name,
                      .producer_id = t.id},
                     done);
}

// It loses answers, stalls beyond its timeout, and often goes on after a refusal.
void keyed_clients::hear(transactor& t, const append_outcome& outcome) {
  v1::TransactionAnswer answer;
  CAIRN_CHECK(answer.ParseFromString(outcome.answer), "a transaction's answer is malformed");
  const bool is_fenced = outcome.code == errc::producer_fenced || answer.error() == v1::TXN_FENCED;
  const bool stalls = random_.one_in(is_fenced ? 3 : 50);
  act_after(t, random_.below(stalls ? 2 * k_transaction_ms_max : options_[opt::keyed_ms] / 2));
  if (outcome.code == errc::outcome_unknown || outcome.code == errc::unavailable ||
      answer.error() == v1::TXN_NOT_COORDINATOR || random_.one_in(15))
    return;
  const step done = std::move(t.plan.front());
  t.plan.pop_front();
  if (outcome.code != errc::none || answer.error() != v1::TXN_OK) {
    if (done.command.has_init() || random_.coin()) plan_init(t);
  } else if (done.command.has_init()) {
    t.id = answer.producer_id();
    t.epoch = answer.epoch();
    t.sequences.clear();
  } else {
    t.sequences[done.sent.stream] += done.sent.values.size();
  }
}

// A ruined or small disk may hold up a round.
void keyed_clients::settle() {
  const bool has_bad_disk = std::ranges::any_of(
      cluster_.nodes, [](const node& n) { return n.flipped || n.capacity_bytes; });
  const std::uint64_t quiet_ns = ns_of(opt::fault_ms) + consumer_port::k_write_ns;
  cluster_.run_until("waits for timeouts and rounds", [&] {
    return cluster_.now_ns() > quiet_ns && !checker_.has_open() &&
           (has_bad_disk || checker_.is_compacted()) && cluster_.is_at_rest();
  });
}

}  // namespace cairn::sim
