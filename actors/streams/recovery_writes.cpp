#include "actors/streams/recovery_writes.hpp"

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "proto/topic_ids.hpp"

namespace cairn::actors {

namespace {

/// As v1::Break has them.
std::vector<std::uint64_t> lowered_borders(const stream_state& state, const stable_ends& sure) {
  std::vector<std::uint64_t> pairs;
  for (const auto* const s : state.streams()) {
    const auto found = sure.offsets.find(s->id);
    const std::uint64_t border = found == sure.offsets.end() ? 0 : found->second;
    if (border < s->next_offset) pairs.insert(pairs.end(), {s->id, border});
  }
  return pairs;
}

/// Another leader may have given the ids in a doubted tail to other topics, so those are not kept.
std::uint64_t last_sure_id(const stream_state& state, const std::optional<stable_ends>& sure) {
  if (!sure) return state.last_stream_id();
  std::uint64_t last_id = 0;
  for (const auto& [id, offset] : sure->offsets)
    last_id = std::max(last_id, id);
  return last_id;
}

/// How many positions are between the stable position and the start of this break's jump.
std::uint64_t tail_positions(const stream_state& state, std::string_view mark,
                             const std::optional<stable_ends>& sure) {
  const log_jumps& jumps = state.breaks().jumps();
  if (!jumps.all.empty() && state.breaks().head().mark() == mark)  // it began before a crash
    return jumps.all.back().begin.value() - jumps.all.back().gap_begin();
  const record_offset end = state.applied().next_position;
  std::uint64_t stable = state.transactions().first_open_under("").value_or(end.value());
  if (sure) stable = std::min(stable, sure->position);
  return end.since(jumps.before(record_offset(stable)));
}

/// Returns the position after the jump.
std::uint64_t add_break(const stream_state& state, std::string_view mark,
                        std::string_view old_cluster, const std::optional<stable_ends>& sure,
                        std::vector<append_item>& entries) {
  constexpr std::size_t k_step_borders_max = 500'000;  // an entry must fit a frame between nodes
  v1::Break c;
  if (state.rules() >= proto::k_cluster_version_proofs)
    *c.mutable_topic_ids() =
        proto::topic_ids_after(state.breaks().head(), old_cluster, last_sure_id(state, sure), mark);
  c.set_mark(std::string(mark));
  if (sure) c.set_stable(sure->position);
  c.set_from_stable(state.rules() >= proto::k_cluster_version_proofs);
  // The tail is shown before the jump's end, and must be far above the lost cluster's positions
  // too. If it contains an earlier jump, it is as long as a jump itself.
  const std::uint64_t tail = c.from_stable() ? tail_positions(state, mark, sure) : 0;
  const auto borders = sure ? lowered_borders(state, *sure) : std::vector<std::uint64_t>();
  std::span rest(borders);
  std::uint64_t position = state.applied().next_position.value();
  for (const auto target = jump_target(position + tail, checksum64(as_byte_span(mark), 1));
       position < target || !rest.empty(); position += entries.back().record_count) {
    const auto part = rest.first(std::min(rest.size(), 2 * k_step_borders_max));
    rest = rest.subspan(part.size());
    c.mutable_borders()->Assign(part.begin(), part.end());
    const std::string body = c.SerializeAsString();
    const std::uint64_t size = position < target ? jump_step(position, target) : k_jump_step_min;
    const proto::command step{.what = proto::op::jump{body, size}};
    entries.push_back(proto::encode_write({&step, 1}));
  }
  return position;
}

}  // namespace

stable_ends stable_ends_of(const stream_state& state) {
  const transaction_table& transactions = state.transactions();
  stable_ends ends{
      transactions.first_open_under("").value_or(state.applied().next_position.value())};
  for (const auto* const s : state.streams())
    ends.offsets.emplace(s->id, transactions.stable_offset(*s));
  return ends;
}

std::vector<append_item> recovery_writes(const stream_state& state, std::string_view break_mark,
                                         const std::optional<stable_ends>& sure,
                                         std::string_view old_cluster) {
  constexpr std::size_t k_entry_bytes = 64 * k_kib_bytes;
  std::vector<append_item> entries;
  std::string payload;
  std::uint64_t position = state.applied().next_position.value();
  if (!break_mark.empty() && state.rules() >= proto::k_cluster_version_breaks)
    position = add_break(state, break_mark, old_cluster, sure, entries);
  std::uint64_t entry_begin = position;
  const auto end_entry = [&] {
    entries.push_back({.payload = shared_bytes::from(std::string(payload)),
                       .record_count = static_cast<std::uint32_t>(position - entry_begin)});
    payload.clear();
    entry_begin = position;
  };
  const auto write = [&](const v1::TransactionCommand& c) {
    const std::string body = c.SerializeAsString();
    const proto::command command{.what = proto::op::transaction{body}};
    const append_item item = proto::encode_write({&command, 1});
    payload += item.payload.text();
    position += item.record_count;
  };
  for (const auto& [id, t] : state.transactions().all()) {
    v1::TransactionCommand c;
    c.set_id(t->row.id());
    const std::uint64_t ended_at = t->is_open() ? position : t->row.since_position();
    if (t->is_open()) {
      c.mutable_abort();
      write(c);
    }
    c.mutable_forget()->set_since_position(ended_at);
    write(c);
    if (payload.size() >= k_entry_bytes) end_entry();
  }
  if (!payload.empty()) end_entry();
  return entries;
}

}  // namespace cairn::actors
