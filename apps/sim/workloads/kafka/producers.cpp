#include "apps/sim/workloads/kafka/producers.hpp"

#include "apps/sim/model/names.hpp"
#include "apps/sim/model/records.hpp"

namespace cairn::sim {
namespace {

constexpr std::size_t k_batches_in_flight = 5;

/// The id of the stream that has this record.
std::uint64_t stream_id_of(const model& all, const model_record& record) {
  const auto found = all.ids().find(record.stream);
  const auto* const s = found == all.ids().end() ? nullptr : all.find(found->second);
  const bool has_it =
      s != nullptr && record.offset < s->records.size() && s->records[record.offset] == record;
  return has_it ? found->second : UINT64_MAX;  // or one that has been deleted
}

}  // namespace

void producers::draw(swarm& s, dice& d) {
  s.set(opt::batch_producers, d.between(1, 2));
  s.set(opt::kafka_think_ms, d.between(200, 1000));
  s.set(opt::keys, d.between(1, d.coin() ? 6 : 60));
}

void producers::start() {
  every(opt::topic_ms, [this] { manage_topic(); });
  producers_.resize(options_[opt::batch_producers]);
  for (producer& p : producers_)
    produce(p);
}

void producers::manage_topic() {
  const std::string_view name = k_topic_names[random_.below(k_topic_names.size())];
  const model::topic now = model_.topic_of(name);
  if (now.partitions != 0 && random_.one_in(4))
    return send({.stream = name, .what = proto::op::remove{}});
  if (now.partitions != 0 && random_.one_in(4)) {  // refused for partition 1
    return send(
        {.stream = partition_stream(name, random_.coin() ? 1 : 0), .what = proto::op::remove{}});
  }
  v1::KafkaCommand c;
  const bool creates = (now.partitions == 0) != random_.one_in(10);
  v1::KafkaCommand::Topic& to = creates ? *c.mutable_create_topic() : *c.mutable_change_topic();
  to.set_stream(std::string(name));
  to.mutable_row()->set_partitions(
      static_cast<std::uint32_t>(1 + random_.below(k_topic_partitions_max)));
  to.mutable_row()->set_revision(creates ? 0 : now.revision);
  v1::TopicRow::Setting& policy = *to.mutable_row()->add_settings();
  policy.set_name("cleanup.policy");
  policy.set_value(std::array{"compact", "compact", "delete", "compact,delete"}[random_.below(4)]);
  if (random_.coin()) {  // so that rounds of compaction begin
    v1::TopicRow::Setting& due = *to.mutable_row()->add_settings();
    due.set_name("segment.ms");
    due.set_value("500");
  }
  const std::string body = c.SerializeAsString();
  send({.what = proto::op::kafka{body}, .subject = random_.below(3)});
}

// One that the partition has forgotten goes on at any number, here just before they wrap.
void producers::restart(producer& p) {
  const std::string_view topic = k_topic_names[random_.below(k_topic_names.size())];
  p = {.stream = partition_stream(topic, random_.one_in(3) ? 1 : 0),
       .who = proto::identity_of_producer(fmt::format("kafka {}", cluster_.next_id()), 0, 0),
       .at = &any_node()};
  p.who.batch = true;
  if (random_.coin()) p.who.seq = proto::k_batch_sequence_limit - 1 - random_.below(12);
}

void producers::produce(producer& p) {
  if (!cluster_.ok()) return;
  if (p.stream.empty() || (cluster_.has_faults() && random_.one_in(20))) restart(p);
  for (auto more = cluster_.has_faults() ? random_.below(4) : 0; more-- > 0;) {
    if (p.open.size() == k_batches_in_flight) break;
    batch& fresh = p.open.emplace_back();
    fresh.skips =
        cluster_.last_value() % 8 == 0 && cluster_.version >= proto::k_cluster_version_one_history;
    fresh.seq = proto::sequence_after(p.who.seq, fresh.skips ? 2 : 0);
    fresh.values.resize(1 + random_.below(3));
    for (std::uint64_t& value : fresh.values)
      value = cluster_.next_value();
    p.who.seq = proto::sequence_after(fresh.seq, fresh.values.size());
  }
  // In the end it must find a member, although most machines may have been removed.
  if (!p.at->up() || random_.one_in(4))
    p.at = cluster_.has_faults() ? &any_node() : &leader_or_any();
  std::uint64_t order_ns = 0;
  for (batch& b : p.open) {
    if (b.stream_id != 0 || b.again_ns > cluster_.now_ns()) continue;
    b.again_ns = cluster_.now_ns() + random_.below(k_ns_per_s);
    proto::append_identity who = p.who;
    who.seq = b.seq;
    who.continues = &b != &p.open.front();
    who.skips = b.skips && !who.continues;
    const shared_bytes records = encode_keyed(b.values, {}, options_[opt::keys]);
    const proto::command c{
        .stream = p.stream,
        .what = proto::op::append{records.span(), static_cast<std::uint32_t>(b.values.size())},
        .identity = who,
        .may_create = false};
    // Now and then a batch is overtaken, or the answer is lost.
    ports_.write(*p.at, c, random_.one_in(10) ? random_.below(200 * k_ns_per_ms) : ++order_ns,
                 [this, &p, who, value = b.values[0]](const append_outcome& outcome) {
                   if (!cluster_.has_faults() || !random_.one_in(5))
                     batch_ended(p, who, value, outcome);
                 });
  }
  if (cluster_.has_faults() || !p.open.empty())
    cluster_.after(1 + random_.below(ns_of(opt::kafka_think_ms)), [this, &p] { produce(p); });
}

void producers::batch_ended(producer& p, const proto::append_identity& sent, std::uint64_t value,
                            const append_outcome& outcome) {
  cluster_.note("a batch ends: value, number, code", value, sent.seq,
                static_cast<std::uint64_t>(outcome.code));
  const model_record* const stored = model_.find_in_topics(outcome.position.value());
  if (outcome.code == errc::none &&
      (stored == nullptr || stored->value != value || stored->offset != outcome.offset.value())) {
    return cluster_.fail(fmt::format("batch {} is acknowledged at offset {}, but the model differs",
                                     sent.seq, outcome.offset.value()));
  }
  const auto b = std::ranges::find(p.open, value, [](const auto& one) { return one.values[0]; });
  if (b == p.open.end() || b->stream_id != 0) return;
  if (outcome.code != errc::none) return batch_refused(p, sent, outcome);
  b->stream_id = stream_id_of(model_, *stored);
  counts_.add("batches", "ok");
  if (outcome.replayed) counts_.add("batches", "replayed");
  if (proto::sequence_after(b->seq, b->values.size()) < b->seq) counts_.add("batches", "wrapped");
  for (; !p.open.empty() && p.open.front().stream_id != 0; p.open.pop_front())
    p.previous_in = p.open.front().stream_id;
}

// A real client dies if its oldest batch is out of order. Only a deleted topic excuses that.
void producers::batch_refused(producer& p, const proto::append_identity& sent,
                              const append_outcome& outcome) const {
  const bool is_lost = outcome.code == errc::sequence_gap && !sent.continues;
  const auto id = model_.ids().find(p.stream);
  const bool has_lasted = id != model_.ids().end() && id->second == p.previous_in;
  if (outcome.code == errc::producer_fenced || outcome.code == errc::sequence_too_old ||
      outcome.code == errc::key_reused || (is_lost && has_lasted))
    return cluster_.fail(fmt::format("batch {} is refused: {}", sent.seq, outcome.detail));
  if (!is_lost && outcome.code != errc::not_found) return;
  ++p.who.epoch;
  p.who.seq = p.previous_in = 0;
  p.open.clear();
}

bool producers::are_done() const {
  return std::ranges::all_of(producers_, [](const producer& p) { return p.open.empty(); });
}

}  // namespace cairn::sim
