// Decides which requests are removals, and stores their rows. Pure. See
// docs/internals/adr/0099-undo.md.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// Call these two right before the change, when it can no longer fail. `all` is one stream, or the
/// partitions of a topic.
void keep_deleted(state_tables& state, std::span<const stream_row* const> all,
                  const write_step& at);
void keep_trimmed(state_tables& state, const stream_row& s, std::uint64_t before_offset,
                  const write_step& at);

/// The row for the deletion of a merge's holder, whatever undo_ms is. Changes nothing.
[[nodiscard]] v1::RemovalRow row_of_holder(state_tables& state,
                                           std::span<const stream_row* const> all,
                                           const write_step& at);

/// Encloses a change of the settings of a stream or topic, within one write.
class retention_change {
public:
  /// `first` is null for a new topic.
  retention_change(state_tables& state, const stream_row* first, const write_step& at);
  /// Stores the row, if the streams now keep less.
  void finish();

private:
  state_tables& state_;
  v1::RemovalRow row_;  // without streams: no change could be a removal
  bool was_spared_ = false;
};

/// Applies an op::patch_settings.
[[nodiscard]] append_outcome patch_settings(state_tables& state, std::string_view body,
                                            const write_step& at);

/// Applies log_control::removals, before the rest of the entry. False: it is malformed.
[[nodiscard]] bool control_removals(state_tables& state, const log_control& control);

/// Looks at an entry that is not applied yet. No entry after `newest` will have a row then, and 0
/// means that none will. False: that is not known from here on.
[[nodiscard]] bool foresee_removals(const state_tables& state, const raft::entry& e,
                                    log_index& newest);

}  // namespace cairn::actors
