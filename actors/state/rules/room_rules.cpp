#include "actors/state/rules/room_rules.hpp"

#include "actors/state/kafka/transaction_rules.hpp"
#include "actors/state/rules/condition_rules.hpp"
#include "actors/state/rules/topic_rules.hpp"

namespace cairn::actors {
namespace {

/// Hundreds of times the size of a command, so that a run of such commands takes little space.
constexpr std::uint64_t k_much_bytes = std::uint64_t{64} << 10U;

// The state knows only the average size of a stream's records.
bool frees_much(const state_tables& state, const stream_row& s, const storage::run_floor& to) {
  if (s.next_offset == 0) return false;
  const storage::run_floor from = state.streams.floor_of(s);
  const auto newest_ms = static_cast<std::uint64_t>(s.last_append_ms);
  if (from.offset >= s.next_offset || from.time_ms > newest_ms) return false;
  if (to.offset == s.next_offset || to.bytes >= from.bytes + k_much_bytes) return true;
  if (to.offset > from.offset && to.offset < s.next_offset)
    return (to.offset - from.offset) * (s.total_bytes / s.next_offset) >= k_much_bytes;
  // By time: if at least the older half of what is left goes. Imported records are older than
  // their stream, by a time that the state does not know.
  const auto created_ms = static_cast<std::uint64_t>(s.created_ms);
  const std::uint64_t oldest_ms = std::max(from.time_ms, created_ms <= newest_ms ? created_ms : 0);
  return to.time_ms > oldest_ms && 2 * to.time_ms > oldest_ms + newest_ms;
}

bool tightens_much(const state_tables& state, const stream_row& s, const settings_change& change) {
  stream_settings keep;
  for (std::size_t i = 0; i < change.size(); ++i)
    keep.*k_stream_settings[i].value = change[i].value_or(0);
  // Settings with an `expire_ms` are refused for this stream.
  if (keep.expire_ms != 0 && s.name == k_default_stream) return false;
  if (keep.compact > s.settings().compact && !s.durable && s.total_bytes >= k_much_bytes &&
      fault_of(changed_by(change, s.settings())).empty())
    return true;
  // The time for retention stands still until a stream needs it. A setting that is in force already
  // frees nothing more.
  const std::uint64_t before_ms = s.settings().retention_ms;
  const bool shorter = before_ms == 0 || keep.retention_ms <= before_ms / 2;
  return frees_much(
      state, s,
      {.offset = all_but(s.next_offset, keep.retention_records),
       .bytes = all_but(s.total_bytes, keep.retention_bytes),
       .time_ms = all_but(static_cast<std::uint64_t>(state.streams.applied().timestamp_ms),
                          shorter ? keep.retention_ms : 0)});
}

// Acks keep a promise: without them, finished work would be repeated.
room_use use_of_consumer(const state_tables& state, std::string_view body) {
  const auto c = parse_command<v1::ConsumerCommand>(body);
  if (c.has_acknowledge())
    return state.subscriptions.ends_any(c) ? room_use::promise : room_use::minor;
  const bool removes = c.has_remove() || (c.has_cursor() && !c.cursor().has_change());
  return removes || c.has_change() ? room_use::minor : room_use::ordinary;
}

room_use use_of_kafka(const state_tables& state, std::string_view body) {
  const auto c = parse_command<v1::KafkaCommand>(body);
  // Consumers must be able to read a topic before it is trimmed, and a group cannot without these.
  if (c.has_remove_group() || c.has_store() || c.has_commit()) return room_use::minor;
  const stream_row* const first =
      c.has_change_topic() ? state.streams.find(c.change_topic().stream()) : nullptr;
  if (first == nullptr || c.change_topic().row().partitions() != 0) return room_use::ordinary;
  const settings_change change = proto::settings_of(c.change_topic());
  const bool frees =
      std::ranges::any_of(state.streams.partitions_of(*first),
                          [&](const stream_row* s) { return tightens_much(state, *s, change); });
  return frees ? room_use::frees : room_use::minor;
}

}  // namespace

room_use room_use_of(const state_tables& state, const proto::command& c) {
  namespace op = proto::op;
  if (const auto* const consumer = c.as<op::consumer>())
    return use_of_consumer(state, consumer->body);
  if (const auto* const kafka = c.as<op::kafka>()) return use_of_kafka(state, kafka->body);
  if (const auto* const call = c.as<op::transaction>())
    return use_of_transaction(state.transactions, call->body);
  if (const auto* const call = c.as<op::access>())
    return state.access.use_of(call->body, state.streams.applied().next_position.value());
  if (!c.is_upkeep()) return room_use::ordinary;
  if (const auto* const patch = c.as<op::patch_settings>())
    return state.settings.use_of(patch->body);
  if (c.is<op::history>() || c.is<op::compaction>()) return room_use::frees;
  if (const auto* const quota = c.as<op::quota>()) return state.quotas.use_of(quota->body);
  const stream_row* const s = state.streams.find(c.stream);
  if (c.is<op::renew>()) {
    const bool has_ttl = s != nullptr && s->durable && s->durable->expiry.ttl_s;
    return has_ttl ? room_use::promise : room_use::ordinary;
  }
  if (s == nullptr) return room_use::minor;
  if (state.kept.is_merge(s->id) || refuse_partition(state, *s, c) || missed_condition(state, c))
    return room_use::minor;
  bool frees = s->name != k_default_stream;
  if (const auto* const expire = c.as<op::expire>()) {
    const auto due_ms = static_cast<std::uint64_t>(state.streams.expiries().expiry_of(*s));
    frees = due_ms != 0 && due_ms <= expire->time_ms;
  } else if (const auto* const trim = c.as<op::trim>()) {
    frees = frees_much(state, *s, {.offset = trim->before_offset});
  } else if (c.is<op::configure>()) {
    frees = std::ranges::any_of(state.streams.partitions_of(*s), [&](const stream_row* one) {
      return tightens_much(state, *one, c.settings());
    });
  }
  return frees ? room_use::frees : room_use::minor;
}

}  // namespace cairn::actors
