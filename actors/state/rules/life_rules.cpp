#include "actors/state/rules/life_rules.hpp"

#include "actors/state/rules/run_rules.hpp"
#include "proto/backup_page.hpp"

namespace cairn::actors {
namespace {

/// What a restore must know about a deleted stream besides its runs.
std::optional<v1::JournalStep::Removal> last_facts_of(const state_tables& state,
                                                      const stream_row& s) {
  const topic_table::row_ptr topic = state.streams.topics().find(s.id);
  // Plain streams may come and go by the million, and their runs tell enough. Beside transactions
  // the step only spares a restore a doubt, so it is not worth keeping once their ids are gone.
  if (!topic && first_partition_of(s.name) == s.name && state.transactions.all().empty() &&
      !state.compaction.may_have_gaps(s.id))
    return std::nullopt;
  const compaction_offsets marks = state.compaction.of(s.id);
  v1::JournalStep::Removal last;
  last.set_stream_id(s.id);
  last.set_next_offset(s.next_offset);
  last.set_compact_to(marks.compact_to);
  last.set_purged_offset(state.compaction.purged_tombstones_end(s.id));
  last.set_has_forgotten(marks.round != 0 && state.streams.floor_of(s) != storage::run_floor{});
  for (const stream_setting& one : listed_settings(s.settings()))
    last.add_settings(s.settings().*one.value);
  if (topic) {
    v1::TopicRow row = *topic;
    row.clear_spared();
    last.set_topic(row.SerializeAsString());
  }
  return last;
}

}  // namespace

std::optional<append_outcome> refuse_settings(const stream_row* s,
                                              const stream_settings& settings) {
  std::string why(fault_of(settings));
  if (settings.compact != 0 && s != nullptr && s->durable)
    why =
        fmt::format("compact: stream '{}' has a content type, so it cannot be compacted", s->name);
  if (why.empty()) return std::nullopt;
  return append_outcome{.code = errc::invalid_argument, .detail = std::move(why)};
}

stream_row& create_stream(state_tables& state, std::string_view name,
                          const stream_settings& settings, subject_id owner,
                          std::uint64_t reserved_id) {
  stream_row& s = state.streams.add(name, owner, reserved_id);
  configure_stream(state, s, settings, death_kind::retention);
  return s;
}

void configure_stream(state_tables& state, const stream_row& s, const stream_settings& settings,
                      death_kind kind) {
  const stream_settings before = s.settings();
  if (!state.streams.configure(s, settings)) return;
  state.deaths.report(runs_of(s), kind);
  state.retention.configured(s, before);
  state.compaction.follow(s.id);
}

void trim_stream(state_tables& state, const stream_row& s, std::uint64_t before_offset,
                 const write_step& at) {
  CAIRN_CHECK(state.streams.floor_of(s).offset < before_offset && before_offset <= s.next_offset,
              "stream {} cannot be trimmed at {}", s.id, before_offset);
  state.deaths.report(runs_of(s, state.streams.floor_of(s).offset, before_offset),
                      death_kind::other);
  state.streams.edit(s).ensure_limits().floor.offset = before_offset;
  state.compaction.follow(s.id);
  state.subscriptions.removed(s.name, s.id, before_offset, false, at.out.changed);
  add_event(state, s, at);
}

void remove_stream(state_tables& state, const stream_row& s, const write_step& at) {
  const std::uint64_t id = s.id;
  state.deaths.report(runs_of(s), death_kind::counted);
  add_event(state, s, at);
  const bool held_readers = state.transactions.first_open_position(id).has_value();
  state.journal.removes(s, last_facts_of(state, s));
  state.transactions.stream_removed(id);
  if (held_readers) state.subscriptions.released(s.name, id, at.position, at.out.changed);
  state.subscriptions.removed(s.name, id, s.next_offset, true, at.out.changed);
  erase_stream(state, s);
}

void erase_stream(state_tables& state, const stream_row& s) {
  const std::uint64_t id = s.id;
  for (const cursor_info& cursor : state.cursors.list(s))
    state.groups.cursor_removed(state.cursors.erase(s, cursor.name));
  state.breaks.remove(id);
  state.times.remove(id);
  state.producers.remove(id);
  state.compaction.remove(id);
  state.retention.remove(s);
  state.kept.give_up(id);
  state.quotas.resize(s, state.usage.of(s).bytes, 0);
  state.quotas.resize_tombstones(s, state.usage.tombstone_bytes(s), 0);
  state.usage.remove(s);
  state.streams.erase(s);
}

void remove_import_mark(state_tables& state, const stream_row& s, death_kind kind) {
  s.importing = false;
  state.kept.release(s.id);
  state.deaths.report(runs_of(s), kind);
  if (s.is_counted()) state.retention.stored(s);
  state.compaction.follow(s.id);
  ++state.revisions;
  const std::vector<cursor_info> all = state.cursors.list(s);
  const auto mark =
      std::ranges::lower_bound(all, proto::k_restore_mark, std::less(), &cursor_info::name);
  if (mark != all.end()) state.cursors.erase(s, mark->name);
}

}  // namespace cairn::actors
