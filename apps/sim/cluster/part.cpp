#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {

node& part::any_node() {
  std::deque<node>& nodes = cluster_.nodes;
  const std::uint64_t first = random_.below(nodes.size());
  for (std::uint64_t i = 0; i < nodes.size(); ++i) {
    if (node& n = nodes[(first + i) % nodes.size()]; n.up()) return n;
  }
  return nodes[first];
}

node& part::leader_or_any() {
  node& any = any_node();
  node* const leader = cluster_.leader();
  return leader != nullptr ? *leader : any;
}

void part::visit(std::function<void(node&)> what) {
  node& n = random_.coin() ? leader_or_any() : any_node();
  n.later(0, [&n, what = std::move(what)] { what(n); });
}

void part::every(const option& interval_ms, std::function<void()> what) {
  if (!has(interval_ms)) return;
  cluster_.after(1 + random_.below(2 * ns_of(interval_ms)),
                 [this, &interval_ms, what = std::move(what)] {
                   if (!cluster_.has_faults() || !cluster_.ok()) return;
                   what();
                   every(interval_ms, what);
                 });
}

void part::send(const proto::command& c) {
  any_node().send(proto::encode_write({&c, 1}));
}

}  // namespace cairn::sim
