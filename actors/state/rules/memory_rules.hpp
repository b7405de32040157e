// Estimates the memory of the state, and what a write would add to it. Only the leader decides by
// these figures: applying never asks. Pure.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// The parts of the state that clients can grow beyond the memory of a small node.
enum class state_part : std::uint8_t {
  keys,
  producers,
  streams,
  cursors,
  groups,
  rows,
  transactions
};
inline constexpr std::array<std::string_view, 7> k_state_part_names{
    "idempotency keys",      "producers",         "streams", "cursors", "Kafka groups",
    "rows of subscriptions", "Kafka transactions"};

/// Bytes for each state_part.
struct state_bytes {
  std::array<std::uint64_t, k_state_part_names.size()> parts{};

  std::uint64_t& operator[](state_part part) { return parts.at(static_cast<std::size_t>(part)); }
  [[nodiscard]] std::uint64_t total() const;
};

/// Takes constant time.
[[nodiscard]] state_bytes memory_of(const state_tables& state);
/// How much of that belongs to the subject of this write, or all of it without authentication. The
/// rows are those of the subscription that the write names.
[[nodiscard]] state_bytes memory_of_sender(const state_tables& state, const proto::command& first);
/// What the write would add. That is nothing for a retry, and for any write that frees memory or
/// disk space.
[[nodiscard]] state_bytes growth_by(const state_tables& state,
                                    std::span<const proto::command> write);

}  // namespace cairn::actors
