#include "actors/streams/recovery_writes.hpp"

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"

namespace cairn::actors {

namespace {

/// Returns the position after the jump.
std::uint64_t add_break(std::string_view mark, std::uint64_t position,
                        std::vector<append_item>& entries) {
  v1::Break c;
  c.set_mark(std::string(mark));
  const std::string body = c.SerializeAsString();
  for (const auto target = jump_target(position, checksum64(as_byte_span(mark), 1));
       position < target; position += entries.back().record_count) {
    const proto::command step{.what = proto::op::jump{body, jump_step(position, target)}};
    entries.push_back(proto::encode_write({&step, 1}));
  }
  return position;
}

}  // namespace

std::vector<append_item> recovery_writes(const stream_state& state, std::string_view break_mark) {
  constexpr std::size_t k_entry_bytes = 64 * k_kib_bytes;
  std::vector<append_item> entries;
  std::string payload;
  std::uint64_t position = state.applied().next_position.value();
  if (!break_mark.empty() && state.rules() >= proto::k_cluster_version_breaks)
    position = add_break(break_mark, position, entries);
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
