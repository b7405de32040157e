#include "actors/state/rules/break_rules.hpp"

#include "actors/state/rules/replace_rules.hpp"
#include "actors/state/streams/stream_ids.hpp"

namespace cairn::actors {
namespace {

// They may have read records that are lost, and would go on from there. As new members, they start
// at the committed offsets.
void drop_group_members(group_table& groups) {
  for (const auto& [id, group] : groups.all()) {
    if (group->is_empty()) continue;
    const v1::Generation& last = group->row.generation();
    v1::Generation empty;
    empty.set_number(last.number() + (last.number() < INT32_MAX ? 1 : 0));
    empty.set_protocol_type(last.protocol_type());
    groups.set_generation(*group, empty);
  }
}

bool clears_cluster(const state_tables& state, const v1::Break& c) {
  return c.has_restore() && c.has_topic_ids() && state.rules() >= proto::k_cluster_version_proofs;
}

// Other streams get ids beyond a gap, because the lost cluster went on after its backup.
void clear_cluster(state_tables& state, const v1::Break& c, const write_step& at) {
  remove_unused_streams(state, at);
  const std::uint64_t last_id = std::max<std::uint64_t>(c.restore().last_id(), 1);
  const std::uint64_t seed = checksum64(as_byte_span(c.mark()));
  state.streams.skip_ids(state.breaks.stored(after_id_gap(state.breaks.shown(last_id), seed)));
  state.breaks.reserve_ids(last_id);
}

}  // namespace

status check_jump(const state_tables& state, const proto::op::jump& step) {
  constexpr std::size_t k_mark_bytes_max = 256;
  if (state.rules() < proto::k_cluster_version_breaks)
    return error{errc::unavailable, "the cluster version is still rising; try again"};
  const auto c = parse_command<v1::Break>(step.body);
  if (c.mark().empty() || c.mark().size() > k_mark_bytes_max ||
      std::max(c.restore().added(), c.restore().last_id()) > k_setting_max)
    return error{errc::invalid_argument, "malformed break"};
  if (c.has_restore() &&
      (clears_cluster(state, c) ? state.breaks.is_used() : state.streams.is_used()))
    return error{
        errc::already_exists,
        "a restore can only replace a cluster if this one is new, but it has had a record, "
        "a deletion or a restore"};
  return {};
}

append_outcome apply_jump(state_tables& state, const proto::op::jump& step, const write_step& at) {
  if (const status good = check_jump(state, step); !good)
    return {.code = good.code(), .detail = good.error().detail};
  const auto c = parse_command<v1::Break>(step.body);
  std::uint64_t stable = state.transactions.first_open_under("").value_or(at.position);
  if (c.has_stable() && c.stable() < stable)
    stable = state.breaks.jumps().before(record_offset(c.stable())).value();
  if (state.breaks.step(c, stable, at.position, at.position + step.positions) && !c.has_restore()) {
    drop_group_members(state.groups);
    for (const auto& [start, range] : state.transactions.open_ranges().all()) {
      const stream_row& s = *state.streams.find(start.first);
      state.breaks.end_border_at(s, state.transactions.stable_offset(s));
    }
  }
  for (int i = 0; !c.has_restore() && i + 1 < c.borders_size(); i += 2) {
    if (const stream_row* const s = state.streams.find(c.borders(i)))
      state.breaks.end_border_at(*s, c.borders(i + 1));
  }
  if (c.has_restore()) state.log_cursors.rewind_all();  // the jump starts at 0
  if (clears_cluster(state, c)) clear_cluster(state, c, at);
  ++state.revisions;
  return {};
}

}  // namespace cairn::actors
