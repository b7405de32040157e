#include "actors/state/rules/upkeep_rules.hpp"

namespace cairn::actors {

void apply_control(state_tables& state, const log_control& control) {
  const std::uint64_t rules_before = state.rules();
  const auto reaches = [&](std::uint64_t version) {
    return rules_before < version && version <= control.rules;
  };
  if (control.begin > state.streams.applied().first_position) ++state.deaths;
  state.streams.follow(control);
  state.identities.use_rules(state.rules());
  if (reaches(proto::k_cluster_version_settings) && state.streams.topics().spares_any())
    ++state.deaths;                                    // the cap must count again
  if (reaches(proto::k_cluster_version_whole_copies))  // each member has had its own
    state.journal.start_anew(state.transactions.was_used());
}

append_outcome apply_history(state_tables& state, std::string_view body, const write_step& at) {
  const stream_row* const first = state.streams.find(k_default_stream);
  append_outcome outcome =
      state.history.apply(body, {at.entry.index, at.entry.base_offset, at.entry.timestamp_ms,
                                 first->total_bytes, state.rules()});
  if (outcome.code == errc::none) state.compaction.follow_packs(body);
  return outcome;
}

append_outcome apply_compaction(state_tables& state, std::string_view body) {
  const std::uint64_t round_before = state.compaction.round();
  append_outcome outcome = state.compaction.apply(body);
  if (state.compaction.round() != round_before) ++state.revisions;
  return outcome;
}

}  // namespace cairn::actors
