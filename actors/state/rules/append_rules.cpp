#include "actors/state/rules/append_rules.hpp"

#include "actors/state/kafka/transaction_rules.hpp"
#include "actors/state/rules/condition_rules.hpp"
#include "actors/state/rules/consumer_rules.hpp"
#include "actors/state/rules/content_rules.hpp"
#include "actors/state/rules/first_release_rules.hpp"
#include "actors/state/rules/life_rules.hpp"
#include "actors/state/rules/run_rules.hpp"
#include "proto/first_release_append.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

constexpr std::size_t k_cached_streams = 1024;  // so few stay in the processor's cache
constexpr std::size_t k_prefetched = 64;

std::optional<append_outcome> judge_identity(const state_tables& state,
                                             std::span<const proto::command> write) {
  if (!write[0].identity || planted(53)) return std::nullopt;
  if (write[0].identity->batch) {
    const stream_row* const s = state.streams.find(write[0].stream);
    if (s == nullptr || s->importing) return std::nullopt;  // check_append() refuses it
    return state.identities.judge_batch(write, s->id, s->next_offset == 0, state.breaks.last_end());
  }
  std::uint64_t oldest_id = 0;
  for (const proto::command& part : write) {
    const stream_row* const s = state.streams.find(part.stream);
    if (s != nullptr && (oldest_id == 0 || s->id < oldest_id)) oldest_id = s->id;
  }
  return state.identities.judge(write, oldest_id);
}

}  // namespace

// Among a million streams, a lookup waits for the memory three times. Parsing twice costs less.
std::size_t prefetch_targets(const state_tables& state, byte_span writes, const write_step& at) {
  if (state.streams.size() <= k_cached_streams) return 0;
  std::array<std::size_t, k_prefetched> hashes{};
  std::size_t count = 0;
  while (count < hashes.size() && !writes.empty() && proto::next_write(writes, at.write)) {
    for (std::size_t i = 0; i < at.write.size() && count < hashes.size(); ++i)
      hashes[count++] = stream_index::hash(at.write[i].stream);
  }
  state.streams.index().prefetch(std::span(hashes).first(count));
  return writes.size();
}

void find_targets(const state_tables& state, const write_step& at) {
  at.targets.clear();
  for (std::span<const proto::command> rest = at.write; !rest.empty();) {
    const auto parts = rest.first(std::min(rest.size(), k_prefetched));
    rest = rest.subspan(parts.size());
    if (parts.size() > 1) {
      std::array<std::size_t, k_prefetched> hashes{};
      std::ranges::transform(parts, hashes.begin(), stream_index::hash, &proto::command::stream);
      state.streams.index().prefetch(std::span(hashes).first(parts.size()));
    }
    for (const proto::command& part : parts)
      at.targets.push_back(state.streams.find(part.stream));
  }
}

append_outcome check_append(const state_tables& state, const write_step& at) {
  std::uint64_t created = 0;
  for (std::uint32_t i = 0; i < at.write.size(); ++i) {
    const proto::command& part = at.write[i];
    const stream_row* const s = at.targets[i];
    if (s == nullptr && part.body().count > 0) {
      if (!part.may_create)
        return {.code = errc::not_found,
                .detail = fmt::format("stream '{}' does not exist; {}", part.stream,
                                      first_partition_of(part.stream) == part.stream
                                          ? "create it first"
                                          : "only a Kafka client can add partitions"),
                .part = i};
      ++created;
    }
    if (s != nullptr && s->importing)
      return {.code = errc::unavailable,
              .detail = fmt::format("stream '{}' is being restored", s->name),
              .part = i};
    if (auto refused = s != nullptr && s->durable ? check_native(state, *s, part) : std::nullopt) {
      refused->part = i;
      return *std::move(refused);
    }
    if (part.expected || part.only_if.any()) {
      if (auto missed = missed_on_stream(state, s, part)) {
        missed->part = i;
        return *std::move(missed);
      }
    }
    if (s != nullptr && !s->limited) continue;
    if (auto refused =
            refuse_records(s == nullptr ? state.defaults.of(part.stream) : s->settings(), part)) {
      refused->part = i;
      return *std::move(refused);
    }
  }
  if (const stream_row* const s = at.targets[0]; s != nullptr && !at.write[0].transaction.empty()) {
    if (auto why = state.transactions.refuse_batch(at.write[0].transaction, s->id, s->next_offset))
      return {.code = errc::overloaded, .detail = *std::move(why)};
  }
  if (auto refused = state.streams.refuse(at.subject(), created, state.streams.size()))
    return *std::move(refused);
  if (std::ranges::any_of(at.write, &proto::command::stripped)) {
    return {.code = errc::unavailable, .detail = "the stream changed during the append; try again"};
  }
  return {.count = at.write[0].body().count};
}

// The transaction first, then the identity, then the leases, then existence, then the condition.
append_outcome apply_append(state_tables& state, const write_step& at) {
  if (!at.write[0].transaction.empty()) {
    if (auto refused = refuse_in_transaction(state.streams, state.transactions, at.write[0]))
      return *std::move(refused);
  }
  const bool migrated = at.write[0].identity && proto::is_first_release_append(at.bytes);
  if (auto known = migrated ? std::nullopt : judge_identity(state, at.write))
    return first_release_receipt(state, at.write, *known).value_or(*known);
  const std::string_view acks = at.write[0].acks;
  if (auto refused = acks.empty() || planted(70) ? std::nullopt : refuse_acks(state, acks))
    return *std::move(refused);
  append_outcome outcome = check_append(state, at);
  if (!acks.empty() && outcome.code == errc::none)
    outcome.answer = apply_consumer(state, acks, at).answer;
  outcome.timestamp_ms = at.entry.timestamp_ms;
  outcome.term = at.entry.term;
  outcome.index = at.entry.index;
  outcome.position = record_offset(at.position);
  std::uint64_t position = at.position;
  for (std::size_t i = 0; i < at.write.size() && outcome.code == errc::none; ++i) {
    const proto::command& part = at.write[i];
    const stream_row*& s = at.targets[i];
    if (s == nullptr && i > 0) s = state.streams.find(part.stream);  // never create a name twice
    if (s == nullptr && part.body().count > 0)
      s = &create_stream(state, part.stream, state.defaults.of(part.stream), at.subject());
    (i == 0 ? outcome.offset : outcome.other_offsets.emplace_back()) =
        record_offset(s == nullptr ? 0 : s->next_offset);
    (i == 0 ? outcome.stream_id : outcome.other_stream_ids.emplace_back()) =
        s == nullptr ? 0 : s->id;
    if (part.body().count > 0) store_records(state, state.streams.edit(*s), part, position, at);
    position += part.positions();
  }
  const bool missed = outcome.code == errc::expected_offset_missed;
  if (at.write[0].identity &&
      (outcome.code == errc::none || (missed && !at.write[0].forgets_refusal))) {
    std::uint64_t newest_id = 0;
    for (const stream_row* s : at.targets)
      newest_id = std::max(newest_id, s == nullptr ? 0 : s->id);
    state.identities.remember(at.write, at.targets[0] == nullptr ? 0 : newest_id, outcome);
  }
  if (migrated) forget_like_first_release(state.identities);
  return outcome;
}

bool is_futile_write(const state_tables& state, std::span<const proto::command> write) {
  const auto known = judge_identity(state, write);
  if (known && first_release_receipt(state, write, *known)) return false;  // only its records tell
  // Entries that are not applied yet may fill a gap, or make room.
  if (known && known->code != errc::sequence_gap && known->code != errc::overloaded) return true;
  return std::ranges::any_of(write, [&](const proto::command& part) {
    const stream_row* const s =
        part.expected || part.only_if.stream_id ? state.streams.find(part.stream) : nullptr;
    if (s == nullptr) return false;
    if (part.expected && part.expected->value() < s->next_offset) return true;
    const std::uint64_t id = part.only_if.stream_id.value_or(UINT64_MAX);
    return id < state.breaks.shown(s->id) && (id == 0 || id != state.breaks.previous(s->id));
  });
}

std::optional<append_outcome> judge_sender(const state_tables& state,
                                           std::span<const proto::command> write) {
  if (!write[0].transaction.empty()) {
    if (auto refused = refuse_in_transaction(state.streams, state.transactions, write[0]))
      return refused;
  }
  const auto known = judge_identity(state, write);
  if (!known) return std::nullopt;
  return first_release_receipt(state, write, *known).value_or(*known);
}

std::optional<append_outcome> receipt_of_retry(const state_tables& state,
                                               std::span<const proto::command> write) {
  if (!write[0].is<proto::op::append>() || write[0].durable) return std::nullopt;
  auto known = judge_sender(state, write);
  return known && known->code == errc::none && known->replayed ? known : std::nullopt;
}

}  // namespace cairn::actors
