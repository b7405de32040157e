#include "actors/state/rules/manage_rules.hpp"

#include "actors/state/rules/cursor_rules.hpp"
#include "actors/state/rules/durable_rules.hpp"
#include "actors/state/rules/life_rules.hpp"
#include "actors/state/rules/merge_rules.hpp"
#include "actors/state/rules/removal_rules.hpp"
#include "actors/state/rules/topic_rules.hpp"

namespace cairn::actors {
namespace {

namespace op = proto::op;

/// True if `create` asks for these settings. A stream without a record limit is described with the
/// node's limit, so both count as the same.
bool asks_for(const op::create& create, const stream_settings& defaults,
              const stream_settings& existing) {
  stream_settings wanted = changed_by(create.settings, defaults);
  if (existing.max_record_bytes == 0 && wanted.max_record_bytes == create.node_record_bytes)
    wanted.max_record_bytes = 0;
  return wanted == existing;
}

append_outcome change_settings(state_tables& state, const stream_row& s,
                               const settings_change& change, const write_step& at) {
  const stream_settings before = s.settings();
  const topic_table::row_ptr topic = state.streams.topics().find(s.id);
  // A topic from before compaction has its times only in its row.
  const bool opts_in = changed_by(change, before).compact > before.compact;
  const auto changed = [&](const stream_settings& now) {
    return changed_by(change, opts_in ? proto::with_times_of(topic.get(), now) : now);
  };
  if (auto refused = refuse_settings(&s, changed(before))) return *std::move(refused);
  retention_change removal(state, &s, at);
  if (v1::TopicRow row = topic ? *topic : v1::TopicRow();
      topic && (proto::drop_overruled(row, change, before) || opts_in)) {
    row.set_revision(row.revision() + 1);
    state.streams.put_topic(s.id, std::move(row));
    for (const stream_row* const partition : state.streams.partitions_of(s))
      state.deaths.report(runs_of(*partition), death_kind::retention);
  }
  if (changed(before) == before) {
    removal.finish();  // its topic may no longer be spared
    return {};
  }
  for (const stream_row* const partition : state.streams.partitions_of(s))
    configure_stream(state, *partition, changed(partition->settings()), death_kind::other);
  removal.finish();
  return {};
}

append_outcome manage_existing(state_tables& state, const stream_row& s, const proto::command& c,
                               const write_step& at) {
  if (const auto plain =
          c.spares_groups ? state.groups.check_plain_cursor(s, c.cursor()) : status();
      !plain)
    return {.code = plain.code(), .detail = plain.error().detail};
  // The end of the undo sets the cursors, and a reader's offset may be of another stream.
  if (!c.cursor().empty() && state.rules() >= proto::k_cluster_version_breaks &&
      state.kept.holds().contains(s.id))
    return {.code = errc::unavailable,
            .detail = fmt::format("stream '{}' is being restored", s.name)};
  if (const auto* to = c.as<op::set_cursor>()) return set_cursor(state, s, *to, c.expected, at);
  if (const auto* to = c.as<op::remove_cursor>()) return remove_cursor(state, s, to->name);
  const bool removes =
      c.is<op::remove>() || (c.is<op::configure>() && changed_by(c.settings(), {}).expire_ms != 0);
  if (removes && s.name == k_default_stream)
    return {.code = errc::invalid_argument,
            .detail = "the stream 'default' cannot be deleted or expire; trim it instead"};
  if (auto refused = refuse_partition(state, s, c)) return *std::move(refused);
  if (const auto* wanted = c.as<op::create>()) {
    if (asks_for(*wanted, state.defaults.of(s.name), s.settings()) ||
        asks_for(*wanted, {}, s.settings()))
      return {.replayed = true};
    if (auto refused = refuse_settings(&s, changed_by(wanted->settings, {})))
      return *std::move(refused);
    return {.code = errc::already_exists,
            .detail = fmt::format("stream '{}' already exists with other settings", s.name)};
  }
  if (c.is<op::renew>()) {
    if (s.durable) state.streams.edit(s).durable->used_ms = at.entry.timestamp_ms;
    return {};
  }
  if (auto refused = refuse_during_merge(state, s)) return *std::move(refused);
  if (const auto* change = c.as<op::configure>())
    return change_settings(state, s, change->settings, at);
  if (const auto* trim = c.as<op::trim>()) {
    if (trim->before_offset > s.next_offset) return beyond_end(s, trim->before_offset);
    if (trim->before_offset > state.streams.floor_of(s).offset)
      keep_trimmed(state, s, trim->before_offset, at);
    // This abandons its restore, as deleting does for other streams.
    if (s.importing && s.name == k_default_stream) {
      state.kept.give_up(s.id);
      remove_import_mark(state, s, death_kind::retention);
    }
    if (trim->before_offset <= state.streams.floor_of(s).offset) return {.replayed = true};
    trim_stream(state, s, trim->before_offset, at);
  } else {
    const auto* const expire = c.as<op::expire>();
    CAIRN_CHECK(expire != nullptr || removes, "no rule for commands of kind {}", c.what.index());
    const auto due_ms = static_cast<std::uint64_t>(state.streams.expiries().expiry_of(s));
    if (expire != nullptr && (due_ms == 0 || due_ms > expire->time_ms)) return {.replayed = true};
    keep_deleted(state, std::array{&s}, at);
    remove_stream(state, s, at);
  }
  return {};
}

}  // namespace

append_outcome manage_stream(state_tables& state, const proto::command& c, const write_step& at) {
  if (!c.is<op::set_cursor>() && !c.is<op::remove_cursor>() && !c.is<op::renew>())
    at.wake(c.stream);
  if (const stream_row* const s = state.streams.find(c.stream))
    return manage_existing(state, *s, c, at);
  if (c.durable) return missing_durable(state, c.stream);
  if (!c.is<op::create>()) return missing_stream(c.stream);
  if (auto refused = state.streams.refuse(at.subject(), 1, state.streams.size()))
    return *std::move(refused);
  const stream_settings settings = changed_by(c.settings(), state.defaults.of(c.stream));
  if (auto refused = refuse_settings(nullptr, settings)) return *std::move(refused);
  create_stream(state, c.stream, settings, c.subject);
  return {};
}

append_outcome set_defaults(state_tables& state, const proto::command& c) {
  if (auto refused = refuse_settings(nullptr, changed_by(c.settings(), {})))
    return *std::move(refused);
  ++state.revisions;
  return state.defaults.set(c.stream, c.settings(), c.subject);
}

}  // namespace cairn::actors
