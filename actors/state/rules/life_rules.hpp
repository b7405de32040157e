// The steps in a stream's life that all protocols share. Each tells every table that it concerns.
// Pure.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// Why a stream cannot have these settings; nothing if it can. `s` is null for a new one.
[[nodiscard]] std::optional<append_outcome> refuse_settings(const stream_row* s,
                                                            const stream_settings& settings);
/// @pre the name is new, and neither the limits nor refuse_settings() object.
stream_row& create_stream(state_tables& state, std::string_view name,
                          const stream_settings& settings, subject_id owner,
                          std::uint64_t reserved_id = 0);
/// @pre refuse_settings() does not object.
void configure_stream(state_tables& state, const stream_row& s, const stream_settings& settings,
                      death_kind kind);
/// @pre the offset is above the stream's floor, and not beyond its end.
void trim_stream(state_tables& state, const stream_row& s, std::uint64_t before_offset,
                 const write_step& at);
/// Destroys `s`.
void remove_stream(state_tables& state, const stream_row& s, const write_step& at);
/// The last step of remove_stream(). On its own, it leaves no trace for readers of the log or for
/// backups, and is only for a stream that never had a record.
void erase_stream(state_tables& state, const stream_row& s);
/// Ends its restore, so that it takes appends.
void remove_import_mark(state_tables& state, const stream_row& s, death_kind kind);

}  // namespace cairn::actors
