// Says whether the replicated state fits the members' memory. See docs/internals/memory.md.
#include "net/explain/explain.hpp"
#include "net/explain/human.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::console {

void explain_memory(const situation& seen, std::vector<finding>& into) {
  std::vector<const node_view*> all;
  for (const auto& one : seen.nodes) {
    if (!one.silent && one.facts.state_bytes_max() != 0) all.push_back(&one);
  }
  if (all.empty()) return;

  // All nodes have the same state, so one finding is enough.
  const auto share_of = [](const node_view* node) {
    return static_cast<double>(node->facts.state_bytes()) /
           static_cast<double>(node->facts.state_bytes_max());
  };
  if (const node_view* const fullest = std::ranges::max(all, {}, share_of);
      share_of(fullest) > 0.9) {
    const bool is_full = share_of(fullest) > 0.99;
    into.push_back(
        {k_topic_nodes, is_full ? weight::bad : weight::note,
         fmt::format("The cluster's state takes {} of its memory budget of {}. New streams, "
                     "cursors and idempotency keys {}.",
                     bytes_text(fullest->facts.state_bytes()),
                     bytes_text(fullest->facts.state_bytes_max()),
                     is_full ? "are refused, and workers that store results may get no jobs"
                             : "will soon be refused"),
         "Give all nodes more memory, or delete unused streams and cursors. See "
         "docs/internals/memory.md."});
  }

  // Machines of one type differ by a few per cent.
  const auto [least, most] = std::ranges::minmax(
      all, {}, [](const node_view* node) { return node->facts.memory_bytes_max(); });
  if (least->facts.memory_bytes_max() >= most->facts.memory_bytes_max() / 5 * 4) return;
  into.push_back(
      {k_topic_nodes, weight::note,
       fmt::format("{} has only {} of memory, but {} has {}. The cluster's state must fit "
                   "the smallest member.",
                   least->node, bytes_text(least->facts.memory_bytes_max()), most->node,
                   bytes_text(most->facts.memory_bytes_max())),
       "Give all nodes the same memory."});
}

}  // namespace cairn::console
