// The model's Kafka topics and producers.
#include "apps/sim/model/model.hpp"
#include "apps/sim/model/records.hpp"
#include "proto/topics.hpp"

namespace cairn::sim {

model::topic model::topic_of(std::string_view name) const {
  const auto found = topics_.find(std::string(name));
  return found == topics_.end() ? topic{} : found->second;
}

const model_record* model::find_in_topics(std::uint64_t position) const {
  const auto found = topic_records_.find(position);
  return found == topic_records_.end() ? nullptr : &found->second;
}

void model::apply_kafka(const proto::command& c, std::uint64_t position, unix_ms time_ms) {
  if (c.is<proto::op::append>()) return append_batch(c, position, time_ms);
  if (const auto* const command = c.as<proto::op::kafka>()) {
    v1::KafkaCommand parsed;
    CAIRN_CHECK(parsed.ParseFromString(std::string(command->body)), "a command is malformed");
    if (!parsed.has_create_topic() && !parsed.has_change_topic()) return;
    const auto& to = parsed.has_create_topic() ? parsed.create_topic() : parsed.change_topic();
    const topic now = topic_of(to.stream());
    if (parsed.has_create_topic() != (now.partitions == 0) || to.row().revision() != now.revision ||
        to.row().partitions() < now.partitions)
      return;
    topics_[to.stream()] = {to.row().partitions(), now.revision + 1};
    // A topic that had the policy under the old rules does not opt in by sending it again.
    const std::string& policy = to.row().settings(0).value();
    const stream& first = open(to.stream(), time_ms);
    const bool compacts =
        has_gap_rules() && policy.starts_with("compact") &&
        (first.settings.compact != 0 || !first.cleanup_policy.starts_with("compact"));
    for (std::uint32_t i = 0; i < to.row().partitions(); ++i) {
      stream& s = open(partition_stream(to.stream(), i), time_ms);
      s.cleanup_policy = policy;
      s.settings.compact = compacts ? 1 : 0;
      s.configured = applied_;
      expire(s);
    }
    return;
  }
  // An op::remove or op::remove_topic, which must name all partitions.
  const std::uint32_t partitions = topic_of(c.stream).partitions;
  if (partitions != c.positions()) return;
  topics_.erase(std::string(c.stream));
  for (std::uint32_t i = 0; i < partitions; ++i)
    manage({.stream = partition_stream(c.stream, i), .what = proto::op::remove{}}, time_ms);
}

// Only the batch that follows the producer's last one is stored, so each is stored once, in order.
void model::append_batch(const proto::command& c, std::uint64_t position, unix_ms time_ms) {
  const auto id = ids_.find(std::string(c.stream));
  if (id == ids_.end() || c.stripped() || !c.identity) return;
  stream& s = streams_[id->second];
  const proto::append_identity& who = *c.identity;
  const auto known = s.batch_producers.find(who.hash);
  const bool has_history = !s.records.empty() || produced_to_.contains({id->first, who.hash});
  const bool is_first = who.seq == 0 || who.skips;
  bool follows = is_first || (has_history && !who.continues);
  if (known != s.batch_producers.end()) {
    const auto [epoch, seq] = known->second;
    const bool is_ahead = ((who.seq - seq) & 0x4000'0000U) == 0;
    follows = who.epoch == epoch ? who.seq == seq || (who.skips && is_ahead)
                                 : who.epoch > epoch && is_first;
  }
  if (!follows || !transactions_.take(c, id->second, s.fates, s.records.size())) return;
  s.fates.add(s.records.size(), c.body().records, !c.transaction.empty());
  produced_to_.emplace(id->first, who.hash);
  s.batch_producers[who.hash] = {who.epoch, (who.seq + c.body().count) & 0x7fff'ffffU};
  for (const std::uint64_t value : decode_records(c.body().records)) {
    s.records.push_back({id->first, s.records.size(), position, value, time_ms});
    if (!c.transaction.empty()) by_value_[value] = s.records.back();
    topic_records_[position++] = s.records.back();
  }
  expire(s);
}

}  // namespace cairn::sim
