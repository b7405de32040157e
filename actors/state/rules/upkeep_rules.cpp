#include "actors/state/rules/upkeep_rules.hpp"

namespace cairn::actors {
namespace {

// Like all retention, and unlike a trim, it leaves no event.
append_outcome apply_count(state_tables& state, const v1::RetentionCount& count) {
  if (!state.retention.accept(count)) return {.replayed = true};
  const stream_row& s = *state.streams.find(count.stream_id());
  if (count.before_offset() > s.limited->floor.offset) {
    state.deaths.report(runs_of(s, s.limited->floor.offset, count.before_offset()),
                        death_kind::retention);
    state.streams.edit(s).limited->floor.offset = count.before_offset();
  }
  if (s.settings().compact != 0) state.compaction.counted(count);
  return {};
}

// No undo may rely on a pack that is rebuilt with holes. Older leaders also gave up lost packs that
// had kept records.
void end_lost_removals(state_tables& state, const v1::HistoryCommand::Commit& c) {
  const bool is_given_up_early =
      c.pack().file_bytes() == 0 && state.rules() < proto::k_cluster_version_one_history;
  if (!c.repairs() || !(is_given_up_early || c.may_have_holes())) return;
  const auto is_there = [&c](const v1::KeptStream& s) {
    return s.floor_position() < c.pack().end() && s.last_position() >= c.pack().begin();
  };
  const auto has_lost = [&](const v1::RemovalRow& row) {
    const bool reaches_back = row.streams().empty() ? row.first_position() < c.pack().end()
                                                    : std::ranges::any_of(row.streams(), is_there);
    return reaches_back && row.position() > c.pack().begin();
  };
  state.kept.end_lost(has_lost);
}

}  // namespace

void apply_control(state_tables& state, const log_control& control) {
  const std::uint64_t rules_before = state.rules();
  const auto reaches = [&](std::uint64_t version) {
    return rules_before < version && version <= control.rules;
  };
  if (const record_offset first = state.streams.applied().first_position; control.begin > first)
    state.deaths.report({.from = first.value(), .end = control.begin.value()}, death_kind::other);
  state.streams.follow(control);
  state.identities.use_rules(state.rules());
  const bool cap_counts_again =
      reaches(proto::k_cluster_version_settings) && state.streams.topics().spares_any();
  if (state.rules() != rules_before)
    state.deaths.report({}, cap_counts_again ? death_kind::other : death_kind::retention);
  if (reaches(proto::k_cluster_version_whole_copies))  // each member has had its own
    state.journal.start_anew(state.transactions.was_used());
  if (reaches(proto::k_cluster_version_undo)) {
    for (const stream_row* const s : state.streams.index().ordered())
      state.retention.admit(*s);
  }
}

append_outcome apply_history(state_tables& state, std::string_view body, const write_step& at) {
  const stream_row* const first = state.streams.find(k_default_stream);
  append_outcome outcome =
      state.history.apply(body, {at.entry.index, at.entry.base_offset, at.entry.timestamp_ms,
                                 first->total_bytes, state.rules()});
  if (outcome.code == errc::none && !state.kept.all().empty())
    end_lost_removals(state, parse_command<v1::HistoryCommand>(body).commit());
  if (outcome.code == errc::none) state.compaction.follow_packs(body);
  return outcome;
}

append_outcome apply_compaction(state_tables& state, std::string_view body) {
  if (const auto c = parse_command<v1::CompactionCommand>(body); c.has_count())
    return apply_count(state, c.count());
  const std::uint64_t round_before = state.compaction.round();
  append_outcome outcome = state.compaction.apply(body);
  if (state.compaction.round() != round_before) ++state.revisions;
  return outcome;
}

}  // namespace cairn::actors
