#include "actors/state/rules/quota_rules.hpp"

#include "actors/state/rules/append_rules.hpp"
#include "actors/state/rules/condition_rules.hpp"
#include "actors/state/rules/consumer_rules.hpp"
#include "actors/state/rules/durable_rules.hpp"
#include "proto/cairn/v1/quota.pb.h"
#include "proto/record_codec.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

bool has_only_tombstones(const proto::op::append& append) {
  proto::batch_reader reader(append.records);
  std::uint32_t count = 0;
  for (proto::record_view record; reader.next(record) && record.tombstone;)
    ++count;
  return count == append.count;
}

append_outcome over_quota(const quota_info& quota, std::uint32_t part) {
  v1::Quota facts;
  facts.set_prefix(quota.prefix);
  facts.set_bytes_max(quota.bytes_max);
  facts.set_bytes(quota.bytes.value_or(0));
  return {.code = errc::quota_exceeded,
          .detail = fmt::format("the quota of the prefix '{}' is used up: {} of {} bytes; delete "
                                "or trim its streams, or raise it with 'cairn quotas set'",
                                quota.prefix, facts.bytes(), quota.bytes_max),
          .part = part,
          .answer = facts.SerializeAsString()};
}

/// Without an identity, a retry finds its lease gone, or its expected offset passed.
std::optional<append_outcome> judge_guards(const state_tables& state,
                                           std::span<const proto::command> write) {
  if (auto lost = write[0].acks.empty() ? std::nullopt : refuse_acks(state, write[0].acks))
    return lost;
  for (std::uint32_t i = 0; i < write.size(); ++i) {
    const stream_row* const s = write[i].expected ? state.streams.find(write[i].stream) : nullptr;
    if (s == nullptr || write[i].expected->value() >= s->next_offset) continue;
    auto missed = missed_on_stream(s, write[i]);
    if (missed) missed->part = i;
    return missed;
  }
  return std::nullopt;
}

}  // namespace

std::optional<append_outcome> refuse_for_quota(const state_tables& state,
                                               std::span<const proto::command> write) {
  if (!write[0].is<proto::op::append>()) return std::nullopt;
  for (std::uint32_t i = 0; i < write.size(); ++i) {
    const proto::command& part = write[i];
    if (part.body().count == 0 || part.stream.starts_with('_')) continue;
    auto quota = state.quotas.reached_by(part.stream);
    const bool deletes = quota && has_only_tombstones(part.body());
    if (deletes) quota = state.quotas.reached_by(part.stream, true);
    if (!quota) continue;
    if (parse_command<v1::ConsumerCommand>(write[0].acks).acknowledge().with_dead_letter()) break;
    append_outcome refusal = over_quota(*quota, i);
    if (deletes) refusal.detail += ". Tombstones have used up their extra room too";
    return refusal;
  }
  return std::nullopt;
}

bool may_be_retry(std::span<const proto::command> write) {
  return write[0].identity || write[0].durable || !write[0].acks.empty() ||
         std::ranges::any_of(write, [](const proto::command& c) { return c.expected.has_value(); });
}

std::optional<append_outcome> outcome_despite_quota(const state_tables& state,
                                                    std::span<const proto::command> write) {
  if (planted(100)) return std::nullopt;
  auto known = write[0].durable
                   ? judge_durable(state, state.streams.find(write[0].stream), write[0])
                   : judge_sender(state, write);
  if (!known) known = judge_guards(state, write);
  // The quota has probably caused the gap, and clients would retry both errors.
  if (!known || known->code == errc::sequence_gap || known->code == errc::overloaded)
    return std::nullopt;
  if (known->index == log_index{}) known->index = state.streams.applied().entry.index;
  return known;
}

}  // namespace cairn::actors
