#include "actors/state/rules/memory_rules.hpp"

#include "actors/state/rules/append_rules.hpp"
#include "proto/cairn/v1/undo.pb.h"
#include "proto/copy_memory.hpp"
#include "proto/saved_consumers.hpp"

namespace cairn::actors {
namespace {

void grow_by_stream(const state_tables& state, std::string_view name, state_bytes& more) {
  if (state.streams.find(name) == nullptr)
    more[state_part::streams] += cost::k_stream + heap_bytes(name);
}

// Expiry and retention also take memory, but they are a way to free it.
void grow_by_settings(const state_tables& state, const proto::command& c, state_bytes& more) {
  const stream_row* const s = state.streams.find(c.stream);
  if (s != nullptr && s->settings().compact == 0 && changed_by(c.settings(), {}).compact != 0)
    more[state_part::streams] += cost::k_compaction;
}

/// Returns false if the cursor exists, or the stream does not.
bool grow_by_cursor(const state_tables& state, const stream_row* s, std::string_view name,
                    state_bytes& more) {
  if (s == nullptr || state.cursors.find(s->id, name) != nullptr) return false;
  more[state_part::cursors] += cost::k_cursor + heap_bytes(name);
  return true;
}

void grow_by_append(const state_tables& state, std::span<const proto::command> write,
                    state_bytes& more) {
  const proto::command& first = write[0];
  // A dead letter ends a row of its subscription.
  if (!first.acks.empty() &&
      parse_command<v1::ConsumerCommand>(first.acks).acknowledge().with_dead_letter())
    return;
  if (first.identity) {
    // An entry that is not applied yet may fill a gap.
    if (const auto known = judge_sender(state, write); known && known->code != errc::sequence_gap)
      return;
    more[first.identity->producer ? state_part::producers : state_part::keys] =
        state.identities.receipts_added_by(write) * cost::k_receipt;
  }
  for (const proto::command& part : write) {
    if (part.durable ? part.durable->creates : part.may_create && part.body().count > 0)
      grow_by_stream(state, part.stream, more);
  }
}

void grow_by_commit(const state_tables& state, const v1::KafkaCommand::Commit& c,
                    state_bytes& more) {
  if (c.only_removes()) return;
  const std::string name = proto::cursor_of_group(c.group());
  for (const auto& to : c.offsets()) {
    const stream_row* const s = state.streams.find(to.stream());
    if (s == nullptr || (to.offset() == -1 && to.text().empty())) continue;
    if (grow_by_cursor(state, s, name, more)) more[state_part::groups] += cost::k_commit;
    const v1::CommitRow* const before = state.groups.commit_of(s->id, name);
    const std::uint64_t bytes = heap_bytes(to.text());
    more[state_part::groups] += bytes - std::min(bytes, before ? heap_bytes(before->text()) : 0);
  }
}

void grow_by_kafka(const state_tables& state, const v1::KafkaCommand& c, state_bytes& more) {
  if (c.has_commit()) {
    grow_by_commit(state, c.commit(), more);
  } else if (c.has_store()) {
    const group_table::group* const known = state.groups.find(c.store().group());
    const std::uint64_t bytes = c.store().generation().ByteSizeLong();
    more[state_part::groups] = known == nullptr ? bytes + proto::k_group_overhead_bytes
                                                : bytes - std::min(bytes, known->generation_bytes);
  } else if (c.has_create_topic() || c.has_change_topic()) {
    const auto& topic = c.has_create_topic() ? c.create_topic() : c.change_topic();
    for (std::uint32_t i = 0; i < topic.row().partitions() && i < k_partitions_max; ++i)
      grow_by_stream(state, partition_stream(topic.stream(), i), more);
  }
}

// An open transaction may add partitions, because only its end frees what it holds.
void grow_by_transaction(const state_tables& state, const v1::TransactionCommand& c,
                         state_bytes& more) {
  const auto* const known = state.transactions.find(c.id());
  if (c.has_init() && known == nullptr) more[state_part::transactions] = cost::k_transactional_id;
  if (c.has_add() && known != nullptr && !known->is_open())
    more[state_part::transactions] = transaction_table::k_open_bytes;
  if (c.has_offsets()) grow_by_commit(state, c.offsets(), more);
}

void grow_by_consumer(const state_tables& state, const v1::ConsumerCommand& c, state_bytes& more) {
  std::uint64_t rows = static_cast<std::uint64_t>(c.advance().records_size()) +
                       static_cast<std::uint64_t>(c.restore().ranges_size()) +
                       static_cast<std::uint64_t>(c.redrive().letters_size());
  const subscription* const s = state.subscriptions.find({c.name(), c.id()});
  if (c.has_lease() && s != nullptr && s->ranges().piles_up(c.lease().records()))
    rows = c.lease().leases();
  more[state_part::rows] = rows * cost::k_range;
}

/// Nothing: it has records, and so no streams.
std::optional<proto::backup_page> page_of_streams(const proto::op::restore& call) {
  auto page = call.positions > 1 ? error{} : proto::decode_page({nullptr, call.page});
  return page ? std::optional(*std::move(page)) : std::nullopt;
}

void grow_by_restore(const state_tables& state, const proto::op::restore& call, state_bytes& more) {
  const auto page = page_of_streams(call);
  if (!page) return;
  for (const proto::saved_stream& saved : page->streams) {
    const stream_row* const s = state.streams.find(saved.name);
    if (page->step == proto::restore_step::open && s == nullptr)
      more[state_part::streams] += proto::memory_to_open(saved);
    if (page->step == proto::restore_step::finish && s != nullptr && s->importing)
      more[state_part::cursors] += proto::memory_to_finish(saved);
  }
  if (page->step != proto::restore_step::finish || !proto::has_attachment(*page)) return;
  // An undo gives each subscription the rows that it had not finished.
  const auto given = proto::attached<v1::SavedPlaces>(*page);
  for (int i = 0; given && i < given->places_size(); ++i) {
    const v1::SavedPlaces::Stream& one = given->places(i);
    if (state.kept.holds().contains(one.id()))
      more[state_part::rows] += static_cast<std::uint64_t>(one.ranges_size()) * cost::k_range;
  }
}

// An upper bound, because a search for the stream's readers would cost as much as the removal.
void grow_by_removal(const state_tables& state, const proto::command& c, state_bytes& more) {
  const stream_row* const s = state.streams.find(c.stream);
  if (s == nullptr) return;
  if (c.is<proto::op::configure>()) {
    const stream_settings set = changed_by(c.settings(), {});
    if ((set.retention_ms | set.retention_bytes | set.retention_records | set.expire_ms) == 0)
      return;
  }
  const std::uint64_t places = s->cursor_count + state.subscriptions.all().size();
  more[state_part::removals] =
      state.streams.topics().partitions_of(s->id) * (cost::k_removal + places * cost::k_place);
}

}  // namespace

state_bytes memory_of_sender(const state_tables& state, const state_bytes& used,
                             const proto::command& first) {
  state_bytes held = used;
  const auto scale = [&held](state_part part, std::uint64_t own, std::uint64_t all) {
    held[part] = held[part] / std::max<std::uint64_t>(all, 1) * own;
  };
  if (const auto* const call = first.as<proto::op::consumer>()) {
    const auto c = parse_command<v1::ConsumerCommand>(call->body);
    if (const subscription* const s = state.subscriptions.find({c.name(), c.id()}))
      scale(state_part::rows, s->ranges().size(), state.subscriptions.ledger().count);
  }
  if (const subject_id who = first.subject; who != k_no_subject) {
    const identity_table& identities = state.identities;
    scale(state_part::keys, identities.keys_of(who), identities.key_count());
    scale(state_part::producers, identities.producers_of(who), identities.producer_count());
    scale(state_part::streams, state.streams.held_by(who), state.streams.size());
    scale(state_part::cursors, state.cursors.held_by(who), state.cursors.all().size());
    scale(state_part::groups, state.groups.held_by(who), state.groups.bytes());
  }
  return held;
}

state_bytes growth_by(const state_tables& state, std::span<const proto::command> write) {
  namespace op = proto::op;
  const proto::command& c = write[0];
  state_bytes more;
  if (c.is<op::append>()) grow_by_append(state, write, more);
  if (c.is<op::create>()) grow_by_stream(state, c.stream, more);
  if (c.is<op::configure>()) grow_by_settings(state, c, more);
  if (c.is<op::set_cursor>()) grow_by_cursor(state, state.streams.find(c.stream), c.cursor(), more);
  if (const auto* const call = c.as<op::kafka>())
    grow_by_kafka(state, parse_command<v1::KafkaCommand>(call->body), more);
  if (const auto* const call = c.as<op::transaction>())
    grow_by_transaction(state, parse_command<v1::TransactionCommand>(call->body), more);
  if (const auto* const call = c.as<op::consumer>())
    grow_by_consumer(state, parse_command<v1::ConsumerCommand>(call->body), more);
  if (const auto* const call = c.as<op::restore>()) grow_by_restore(state, *call, more);
  if (!c.stream.empty() && c.may_remove()) grow_by_removal(state, c, more);
  return more;
}

write_purpose purpose_of(const state_tables& state, const proto::command& first) {
  using kind = write_purpose::kind;
  if (const auto* const call = first.as<proto::op::restore>()) {
    const auto page = page_of_streams(*call);
    return {page && page->step == proto::restore_step::open ? kind::begins_copy : kind::ends_copy};
  }
  const auto* const call = first.as<proto::op::consumer>();
  if (call == nullptr && first.acks.empty()) return {};
  const auto c = parse_command<v1::ConsumerCommand>(call != nullptr ? call->body : first.acks);
  if (c.has_restore()) return {kind::ends_copy};
  const subscription* const s = state.subscriptions.find({c.name(), c.id()});
  if (s == nullptr) return {};
  if (c.has_advance()) return {kind::reads_ahead, s->id};
  if (c.has_lease()) {
    // A lease of only a part of a row makes another, so its end frees nothing.
    const range* const next = s->ranges().first(v1::PendingRow::READY);
    const bool is_whole = next != nullptr && next->end - next->next <= c.lease().records();
    return {kind::begins_jobs, s->id, is_whole ? cost::k_range : 0};
  }
  if (!state.subscriptions.check_all_held(c) || !state.subscriptions.ends_any(c)) return {};
  const auto ends_row = [s](const v1::Ack& ack) {
    const range& r = *s->held_by(ack);
    return ack.action() == v1::Ack::DONE && r.lease_end >= r.end &&
           (!ack.has_next_offset() || ack.next_offset() >= r.end);
  };
  const auto rows = std::ranges::count_if(c.acknowledge().acks(), ends_row);
  return {kind::ends_jobs, s->id, static_cast<std::uint64_t>(rows) * cost::k_range};
}

}  // namespace cairn::actors
