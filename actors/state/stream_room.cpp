// Tells the leader what a write would do for a full disk. Changes nothing.
#include "actors/state/kafka/transaction_rules.hpp"
#include "actors/state/stream_state.hpp"

namespace cairn::actors {
namespace {

/// Hundreds of times the size of a command, so that a run of such commands takes little space.
constexpr std::uint64_t k_much_bytes = std::uint64_t{64} << 10U;

}  // namespace

// The state knows only the average size of a stream's records.
bool stream_state::frees_much(const stream& s, const storage::run_floor& to) const {
  if (s.next_offset == 0) return false;
  const storage::run_floor from = floor_of(s);
  const auto newest_ms = static_cast<std::uint64_t>(s.last_append_ms);
  if (from.offset >= s.next_offset || from.time_ms > newest_ms) return false;
  if (to.offset == s.next_offset || to.bytes >= from.bytes + k_much_bytes) return true;
  if (to.offset > from.offset && to.offset < s.next_offset)
    return (to.offset - from.offset) * (s.total_bytes / s.next_offset) >= k_much_bytes;
  // By time: if at least the older half of what is left goes.
  const std::uint64_t oldest_ms = std::max(from.time_ms, static_cast<std::uint64_t>(s.created_ms));
  return to.time_ms > oldest_ms && 2 * to.time_ms > oldest_ms + newest_ms;
}

bool stream_state::tightens_much(const stream& s, const settings_change& change) const {
  stream_settings keep;
  for (std::size_t i = 0; i < change.size(); ++i)
    keep.*k_stream_settings[i].value = change[i].value_or(0);
  // Settings with an `expire_ms` are refused for this stream.
  if (keep.expire_ms != 0 && s.name == k_default_stream) return false;
  if (keep.compact > s.settings().compact && !s.durable && s.total_bytes >= k_much_bytes &&
      fault_of(changed_by(change, s.settings())).empty())
    return true;
  const auto all_but_newest = [](std::uint64_t total, std::uint64_t kept) {
    return kept == 0 ? 0 : total - std::min(total, kept);
  };
  // The time for retention stands still until a stream needs it. A setting that is in force already
  // frees nothing more.
  const std::uint64_t before_ms = s.settings().retention_ms;
  const bool shorter = before_ms == 0 || keep.retention_ms <= before_ms / 2;
  return frees_much(s, {.offset = all_but_newest(s.next_offset, keep.retention_records),
                        .bytes = all_but_newest(s.total_bytes, keep.retention_bytes),
                        .time_ms = all_but_newest(static_cast<std::uint64_t>(applied_.timestamp_ms),
                                                  shorter ? keep.retention_ms : 0)});
}

room_use stream_state::use_of(const proto::command& c) const {
  namespace op = proto::op;
  if (const auto* const consumer = c.as<op::consumer>()) return use_of_consumer(consumer->body);
  if (const auto* const kafka = c.as<op::kafka>()) return use_of_kafka(kafka->body);
  if (const auto* const call = c.as<op::transaction>())
    return use_of_transaction(*transactions_, call->body);
  if (!c.is_upkeep()) return room_use::ordinary;
  if (const auto* const patch = c.as<op::patch_settings>()) return settings_.use_of(patch->body);
  if (c.is<op::history>() || c.is<op::compaction>()) return room_use::frees;
  const stream* const s = find(c.stream);
  if (c.is<op::renew>()) {
    const bool has_ttl = s != nullptr && s->durable && s->durable->expiry.ttl_s;
    return has_ttl ? room_use::promise : room_use::ordinary;
  }
  if (s == nullptr) return room_use::minor;
  if (refuse_partition(*s, c)) return room_use::minor;
  bool frees = s->name != k_default_stream;
  if (const auto* const expire = c.as<op::expire>()) {
    const auto due_ms = static_cast<std::uint64_t>(expiry_of(*s));
    frees = due_ms != 0 && due_ms <= expire->time_ms;
  } else if (const auto* const trim = c.as<op::trim>()) {
    frees = frees_much(*s, {.offset = trim->before_offset});
  } else if (c.is<op::configure>()) {
    frees = std::ranges::any_of(
        partitions_of(*s), [&](const stream* one) { return tightens_much(*one, c.settings()); });
  }
  return frees ? room_use::frees : room_use::minor;
}

std::optional<append_outcome> stream_state::receipt_of(
    std::span<const proto::command> write) const {
  if (!write[0].is<proto::op::append>() || write[0].durable) return std::nullopt;
  if (!write[0].transaction.empty() && refuse_in_transaction(*this, write[0])) return std::nullopt;
  auto known = judge_identity(write);
  return known && known->code == errc::none && known->replayed ? known : std::nullopt;
}

}  // namespace cairn::actors
