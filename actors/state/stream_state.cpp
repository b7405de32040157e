#include "actors/state/stream_state.hpp"

#include "actors/state/rules/append_rules.hpp"
#include "actors/state/rules/break_rules.hpp"
#include "actors/state/rules/condition_rules.hpp"
#include "actors/state/rules/consumer_rules.hpp"
#include "actors/state/rules/durable_rules.hpp"
#include "actors/state/rules/group_rules.hpp"
#include "actors/state/rules/import_rules.hpp"
#include "actors/state/rules/manage_rules.hpp"
#include "actors/state/rules/merge_rules.hpp"
#include "actors/state/rules/removal_rules.hpp"
#include "actors/state/rules/replace_rules.hpp"
#include "actors/state/rules/room_rules.hpp"
#include "actors/state/rules/run_rules.hpp"
#include "actors/state/rules/topic_rules.hpp"
#include "actors/state/rules/upkeep_rules.hpp"
#include "proto/topic_ids.hpp"

namespace cairn::actors {
namespace {

append_outcome apply_write(state_tables& state, const write_step& at) {
  namespace op = proto::op;
  const proto::command& c = at.write[0];
  if (state.breaks.has_reserved_ids()) {
    if (auto refused = refuse_empty_stream(state, c)) return *std::move(refused);
  }
  if (c.is<op::append>()) {
    if (!c.acks.empty()) state.last_error_entry = at.entry.index;
    find_targets(state, at);
    return c.durable ? write_durable(state, at) : apply_append(state, at);
  }
  if (auto missed = missed_condition(state, c)) return *std::move(missed);
  if (const auto* kafka = c.as<op::kafka>()) {
    const auto call = parse_command<v1::KafkaCommand>(kafka->body);
    if (call.has_create_topic()) return put_topic(state, call.create_topic(), true, at);
    if (call.has_change_topic()) return put_topic(state, call.change_topic(), false, at);
    return apply_to_group(state, call, at);
  }
  if (const auto* limit = c.as<op::set_streams_max>()) {
    state.streams.set_streams_max(limit->streams_max);
    return {};
  }
  if (const auto* call = c.as<op::consumer>()) return apply_consumer(state, call->body, at);
  if (const auto* call = c.as<op::transaction>()) return apply_transaction(state, call->body, at);
  if (const auto* call = c.as<op::history>()) return apply_history(state, call->body, at);
  if (const auto* call = c.as<op::compaction>()) return apply_compaction(state, call->body);
  if (const auto* call = c.as<op::patch_settings>()) return patch_settings(state, call->body, at);
  if (c.is<op::restore>()) return import_page(state, at);
  if (const auto* call = c.as<op::access>()) {
    std::function<bool()> is_used;
    if (state.rules() >= proto::k_cluster_version_replace)
      is_used = [&state] { return state.breaks.is_used(); };
    return state.access.apply(call->body, at.entry.timestamp_ms, at.position, is_used);
  }
  if (c.is<op::remove_topic>()) return remove_topic(state, c, at);
  if (const auto* call = c.as<op::quota>()) return state.quotas.apply(call->body, at.position);
  if (const auto* step = c.as<op::jump>()) return apply_jump(state, *step, at);
  if (const auto* call = c.as<op::merge>()) return begin_merge(state, *call, at);
  if (c.is<op::set_defaults>()) return set_defaults(state, c);
  return manage_stream(state, c, at);
}

}  // namespace

status stream_state::apply(const raft::entry& e, applied_entry& out,
                           const std::function<void()>& after_write) {
  const auto unreadable = [&e] {
    return error{
        errc::unsupported,
        fmt::format("cannot apply entry {}: another version of Cairn wrote it", e.index.value())};
  };
  // An entry probably goes to many streams if the last one did.
  std::size_t unfetched_bytes = out.runs.size() > 1 ? e.payload.size() : 0;
  out.outcomes.clear();
  out.runs.clear();
  out.changed.clear();
  out.void_bytes = 0;
  out.may_expire = false;
  tables_.deaths.begin_entry();
  tables_.streams.begin_entry(e);
  tables_.journal.begin_write(e.base_offset.value());
  tables_.identities.forget_old(e.timestamp_ms, tables_.streams.clock().known().leapt_to_ms);
  if (e.kind == raft::entry_kind::control) {
    const auto control = decode_control(e);
    if (!control || !control_removals(tables_, *control)) return unreadable();
    apply_control(tables_, *control);
  }

  write_step at{e, out, write_, targets_, e.base_offset.value()};
  for (byte_span rest = e.payload.span(); e.kind == raft::entry_kind::data && !rest.empty();) {
    if (rest.size() <= unfetched_bytes) unfetched_bytes = prefetch_targets(tables_, rest, at);
    at.bytes = rest;
    if (!proto::next_write(rest, write_)) return unreadable();
    at.bytes = at.bytes.first(at.bytes.size() - rest.size());
    const bool appends = write_[0].is<proto::op::append>();
    const std::size_t runs_before = out.runs.size();
    tables_.journal.begin_write(at.position);
    append_outcome& outcome = out.outcomes.emplace_back(apply_write(tables_, at));
    if (outcome.index == log_index{}) outcome.index = e.index;
    tables_.breaks.show(outcome);
    const bool imported = write_[0].is<proto::op::restore>() && out.runs.size() > runs_before;
    if (!imported && (!appends || outcome.code != errc::none || outcome.replayed))
      out.void_bytes += at.bytes.size();
    for (const proto::command& part : write_)
      at.position += part.positions();
    if (write_.size() > 1 && outcome.code == errc::none && !outcome.replayed)
      tables_.journal.appended(at.position);
    if (!tables_.transactions.open().empty() && !out.runs.empty())
      tables_.journal.runs_end_at(out.runs.back().end_position());
    if (after_write) after_write();
  }
  tables_.journal.end_step();
  if (at.position != e.next_offset().value()) return unreadable();
  tables_.streams.end_entry(tables_.kept.expired_below(), tables_.kept.lowest_position());
  finish_runs(e.payload.span(), out.runs);
  if (out.runs.empty()) out.void_bytes = e.size_bytes();
  return {};
}

status stream_state::check_plain_cursor(std::string_view of, std::string_view name) const {
  const stream* const s = find(of);
  return s == nullptr ? status() : groups().check_plain_cursor(*s, name);
}

bool stream_state::is_futile(std::span<const proto::command> write) const {
  return is_futile_write(tables_, write);
}

std::optional<append_outcome> stream_state::receipt_of(
    std::span<const proto::command> write) const {
  auto receipt = receipt_of_retry(tables_, write);
  if (receipt) breaks().show(*receipt);
  return receipt;
}

topic_info stream_state::topic_of(const stream& s) const {
  topic_info topic = tables_.streams.topic_of(s);
  topic.kept_id = proto::kept_id_of(breaks().head().topic_ids(), s.id);
  topic.id = breaks().shown(topic.id);
  return topic;
}

room_use stream_state::use_of(const proto::command& c) const {
  return room_use_of(tables_, c);
}

status stream_state::restore(std::uint64_t key, std::string_view value) {
  status done = tables_.all.restore(key, value);
  if (rules() <= proto::k_cluster_version_max) return done;
  return too_new_to_load("a state of cluster version", rules());
}

status stream_state::finish_restore() {
  tables_.identities.use_rules(rules());
  if (auto done = tables_.all.finish_restore(); !done) return done;
  tables_.streams.end_entry(tables_.kept.expired_below(), tables_.kept.lowest_position());
  if (rules() < proto::k_cluster_version_whole_copies)
    tables_.journal.start_anew(transactions().was_used());
  return {};
}

std::uint64_t stream_state::broken_rows() const {
  std::uint64_t sum = 0;
  for (const auto& [what, count] : tables_.all.broken())
    sum += count;
  return sum;
}

}  // namespace cairn::actors
