#include "actors/streams/read/named_stream.hpp"

#include "actors/streams/read/awaited_restore.hpp"

namespace cairn::actors {
namespace {

void copy_stream(const stream_state& state, const stream_row& found, const wanted_stream& wanted,
                 opened_stream& s) {
  if (s.may_have_gaps) s.compact_to = state.compaction().of(s.id).compact_to;
  if (const auto* const times = state.times().find(s.id)) s.times = *times;
  if (const auto* const lag = state.steps().find(s.id)) s.named_bytes = lag->named_bytes;
  if (wanted.cursor != nullptr) s.cursors = state.cursors(found, *wanted.cursor);
  s.shown_fork = s.info.durable.fork;
  s.shown_fork.source_id = state.breaks().shown(s.shown_fork.source_id);
  s.shown_fork.generation = state.breaks().shown(s.shown_fork.generation);
}

/// Replaces an id from before the last break by the shown one, if the reader has seen no record
/// that was lost. `s` is null if the name is missing.
status pass_break(const break_table& breaks, const stream_row* s, const wanted_stream& wanted,
                  std::uint64_t& id, read_outcome& out) {
  const std::uint64_t stored = breaks.stored_of_previous(id);
  if (stored == 0 || (s != nullptr && stored > s->id)) return {};
  if (s != nullptr && stored != s->id) {  // an earlier stream, or the source of a fork
    id = breaks.shown(stored);
    return {};
  }
  if (breaks.awaits_streams() || (s != nullptr && s->importing)) {
    return error{
        errc::unavailable,
        fmt::format("stream '{}' is being restored, so its id cannot be checked yet", wanted.name)};
  }
  if (s == nullptr) return {};
  id = breaks.shown(s->id);
  const std::uint64_t border = breaks.border(*s);
  if (wanted.needs_record ? wanted.offset < border : wanted.offset <= border) return {};
  out.resume = {record_offset(border), id};
  return error{errc::rolled_back,
               fmt::format("stream '{0}' was rolled back to offset {1}, and its later records are "
                           "lost; revert their effects, and continue at offset {1} with stream id "
                           "{2}",
                           wanted.name, border, id)};
}

/// True for a Durable Streams offset of an earlier stream, unless `s` has inherited it.
bool is_of_earlier_stream(const stream_state& state, const stream_row& s, std::uint64_t generation,
                          std::uint64_t offset) {
  const std::uint64_t id = state.breaks().stored(generation);
  return generation != 0 && id < s.id && (id == 0 || !state.inherits(s, id, offset));
}

}  // namespace

status open_stream(const applied_streams& streams, wanted_stream wanted, opened_stream& s,
                   read_outcome& out) {
  bool held = false;
  bool is_earlier = false;
  s.generation = wanted.generation;
  status valid = streams.with_state([&](const stream_state& state, const auto& tables) {
    const break_table& breaks = state.breaks();
    out.applied_to = state.applied().next_position;
    const stream_row* const found = state.find(wanted.name);
    if (wanted.stored_id != 0) wanted.id = breaks.shown(wanted.stored_id);
    status passed =
        pass_break(breaks, found, wanted, s.generation != 0 ? s.generation : wanted.id, out);
    if (found != nullptr) {
      static_cast<stream_view&>(s) = view_of(state, *found, tables);
      s.is_stale = s.may_have_gaps && streams.is_stale(state);
      copy_stream(state, *found, wanted, s);
      // An undo sets the cursors last, and a reader without one would start again.
      if (wanted.cursor != nullptr && !wanted.cursor->empty() && s.cursors.empty() &&
          state.kept().holds().contains(s.id))
        passed =
            error{errc::unavailable, fmt::format("stream '{}' is being restored", wanted.name)};
      is_earlier = is_of_earlier_stream(state, *found, s.generation, wanted.offset);
    }
    if (passed && wanted.cursor != nullptr && !wanted.cursor->empty())
      passed = check_cursors_restored(state, wanted.name);
    held = wanted.durable && s.id == 0 && state.is_held(wanted.name);
    // This node may be behind the one that the reader has used before. If not, the id is that of
    // another cluster.
    out.id_unknown = wanted.id > breaks.shown(state.last_stream_id()) ||
                     breaks.is_reserved(breaks.stored(wanted.id));
    return passed;
  });
  if (!valid) return valid;
  if (out.id_unknown && s.id == 0)
    return error{errc::not_found,
                 fmt::format("stream '{}' with id {} does not exist", wanted.name, wanted.id)};
  if (is_earlier) {
    return error{errc::stream_deleted,
                 fmt::format("the offset does not belong to stream '{}': it is from a deleted "
                             "stream, or from this fork's source after the fork point",
                             wanted.name)};
  }
  if (held || (wanted.id != 0 && wanted.id != s.info.stream_id)) {
    return error{errc::stream_deleted, fmt::format("stream '{}' was deleted{}", wanted.name,
                                                   s.id == 0 ? "" : " and created again")};
  }
  if (s.id == 0 && wanted.may_be_missing) return {};
  if (s.id == 0)
    return error{errc::not_found, fmt::format("stream '{}' does not exist", wanted.name)};
  if (wanted.cursor != nullptr && !wanted.cursor->empty() && s.cursors.empty()) {
    return error{errc::not_found,
                 fmt::format("stream '{}' has no cursor '{}'", wanted.name, *wanted.cursor)};
  }
  return {};
}

}  // namespace cairn::actors
