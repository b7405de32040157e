// Stores the places of cursors and subscriptions with a removal, and gives them back with its undo.
// Pure. See docs/internals/adr/0099-undo.md.
#pragma once

#include "actors/state/rules/write_step.hpp"
#include "proto/cairn/v1/undo.pb.h"

namespace cairn::actors {

/// Call it right before the removal, with the rest of `row` filled. Stores no place if they take
/// more than 1 MiB.
void keep_places(state_tables& state, v1::RemovalRow& row);

/// Lets subscriptions pass over the stream that this undo has just opened: all in a merge, and
/// otherwise those whose place in the deleted stream of this name is known.
void begin_passing(state_tables& state, const stream_row& copy, const proto::undo_mark& mark);
/// Call it after subscription_table::stored() for records that an undo has copied.
void pass_copied(state_tables& state, const stream_row& copy, std::uint64_t records);
/// Gives those subscriptions their unfinished records. Null: they get all. invalid_argument:
/// nothing has changed.
[[nodiscard]] status finish_passing(state_tables& state, const stream_row& copy,
                                    const v1::SavedPlaces::Stream* places, const write_step& at);

}  // namespace cairn::actors
