// Walks over the streams that a prefix selects.
#pragma once

#include "actors/state/streams/stream_row.hpp"
#include "storage/base/topic.hpp"

namespace cairn::actors {

/// Calls `visit(stream)` in name order for the selected streams whose names are above `after`,
/// until it returns false. Returns false then. `state` is a stream_state or a stream_facts.
template <class Visit>
bool visit_selected(const auto& state, std::string_view prefix, std::string_view after,
                    Visit visit) {
  // Other names sort between a topic's partition 0 and its other partitions.
  const std::string_view topic = topic_of_prefix(prefix);
  const auto* const first = topic > after ? state.find(topic) : nullptr;
  if (first != nullptr && !visit(*first)) return false;
  for (auto it = state.streams().lower_bound(std::max(prefix, after));
       it != state.streams().end() && prefix_selects(prefix, (*it)->name); ++it) {
    if ((*it)->name != after && !visit(**it)) return false;
  }
  return true;
}

[[nodiscard]] inline bool selects_any(const auto& state, std::string_view prefix) {
  return !visit_selected(state, prefix, {}, [](const stream_row&) { return false; });
}

}  // namespace cairn::actors
