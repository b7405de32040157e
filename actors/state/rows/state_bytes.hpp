// An estimate of the state's memory, by parts. It is not replicated, so applying never asks for it.
#pragma once

#include "proto/state_costs.hpp"

#include <array>
#include <numeric>

namespace cairn::actors {

using proto::heap_bytes;
using proto::k_node_bytes;
namespace cost = proto::cost;

enum class state_part : std::uint8_t {
  keys,
  producers,
  streams,
  cursors,
  groups,
  rows,
  transactions,
  other,
  journal,
  removals,  ///< those that no undo holds
};
inline constexpr std::array<std::string_view, 10> k_state_part_names{"idempotency keys",
                                                                     "producers",
                                                                     "streams",
                                                                     "cursors",
                                                                     "Kafka groups",
                                                                     "rows of subscriptions",
                                                                     "Kafka transactions",
                                                                     "packs, tokens and other rows",
                                                                     "the journal",
                                                                     "removals that can be undone"};

struct state_bytes {
  std::array<std::uint64_t, k_state_part_names.size()> parts{};

  auto& operator[](this auto&& self, state_part part) {
    return self.parts.at(static_cast<std::size_t>(part));
  }
  [[nodiscard]] std::uint64_t total() const { return std::reduce(parts.begin(), parts.end()); }
  /// What the budget is for. The journal has a small limit of its own, and the leader ends removals
  /// when their memory is needed. Deleting adds to both, and must still make room.
  [[nodiscard]] std::uint64_t lasting() const {
    return total() - (*this)[state_part::journal] - (*this)[state_part::removals];
  }
};

}  // namespace cairn::actors
