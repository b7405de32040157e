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

/// What the stream's retention by size will keep, if this append makes it drop about as much as it
/// adds. Only an append moves that limit, so a refusal would keep the old records for ever.
std::optional<std::uint64_t> kept_after(const stream_settings& keep, const stream_usage& now,
                                        const proto::op::append& append) {
  const std::uint64_t bytes = append.records.size();
  if (keep.retention_bytes >= std::max<std::uint64_t>(bytes, 1) &&
      now.bytes >= keep.retention_bytes)
    return keep.retention_bytes;
  const std::uint64_t mean_bytes = (bytes + append.count - 1) / append.count;
  if (keep.retention_records == 0 || now.records < keep.retention_records ||
      mean_bytes > now.bytes / now.records)
    return std::nullopt;
  return mean_bytes * keep.retention_records;
}

std::optional<quota_plea> plea_of(const state_tables& state, const proto::command& part) {
  const stream_row* const s = state.streams.find(part.stream);
  if (parse_command<v1::ConsumerCommand>(part.acks).acknowledge().with_dead_letter())
    return quota_plea{};
  if (has_only_tombstones(part.body()))
    return quota_plea{.frees = s != nullptr && s->settings().compact != 0};
  if (s == nullptr) return std::nullopt;
  const auto kept_bytes = kept_after(s->settings(), state.usage.of(*s), part.body());
  if (!kept_bytes) return std::nullopt;
  return quota_plea{.frees = true, .kept_bytes = *kept_bytes};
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
    auto missed = missed_on_stream(state, s, write[i]);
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
    const auto plea = quota ? plea_of(state, part) : std::nullopt;
    if (plea) quota = state.quotas.reached_by(part.stream, plea);
    if (!quota) continue;
    append_outcome refusal = over_quota(*quota, i);
    if (plea && plea->kept_bytes > quota->bytes_max) {
      refusal.detail += ". The stream's retention keeps more than the quota allows";
    } else if (plea) {
      refusal.detail += ". The extra room for tombstones and dead letters is used up too";
    }
    if (const stream_row* const s = state.streams.find(part.stream);
        s != nullptr && state.usage.tombstone_bytes(*s) > quota->bytes_max / 2)
      refusal.detail += ". Tombstones stay for tombstone_ms, and while a member is down";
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
  state.breaks.show(*known);
  return known;
}

}  // namespace cairn::actors
