#include "apps/sim/cluster/repair_driver.hpp"

#include "actors/wire/repair_codec.hpp"
#include "apps/sim/cluster/cluster.hpp"

namespace cairn::sim {
namespace {

/// For the damage that reads have found.
constexpr std::uint64_t k_repair_turn_ns = 200 * k_ns_per_ms;
constexpr actors::repair_config k_repair{.scrub_interval_ns = 5 * k_ns_per_s,
                                         .answer_timeout_ns = k_ns_per_s,
                                         .retry_ns = 2 * k_ns_per_s};

/// Bits rot while any node has a good copy, even one that is removed later. After a restart, nobody
/// tells such a node what is committed, so the simulator hands out its copy for it.
wire::repair_answer answer_of(const node& n, const wire::repair_request& request) {
  wire::repair_answer answer = actors::answer_repair(*n.store->reader(), request);
  if (!answer.later || !n.is_removed || request.first > n.owner.log.committed()) return answer;
  const entry_facts* const own = n.durable.find(request.first);
  if (own == nullptr || own->term != n.owner.log.term_of(request.first)) return answer;
  answer.later = false;
  answer.entries = {n.owner.entry(request.first)};
  return answer;
}

}  // namespace

repair_driver::repair_driver(node& of)
    : log(of.store->log().scrubber(), k_repair, of.index), node_(of) {
  std::vector<raft::node_id> others;
  for (const node& other : of.owner.nodes) {
    if (other.id != of.id) others.push_back(other.id);
  }
  of.streams->set_peers(others);
  log.set_peers(std::move(others));
  drive_later();
}

void repair_driver::drive_later() {
  node_.later(std::clamp(node_.owner.time_to(log.due_ns()), k_ns_per_ms, k_repair_turn_ns), [this] {
    drive();
    drive_later();
  });
}

void repair_driver::drive() {
  log.set_time(node_.disk.monotonic_ns());
  std::erase_if(node_.rot, [this](const rotten_bit& bit) { return !node_.disk.exists(bit.path); });
  log.look();
  while (log.work()) {
  }
  const actors::repair_effects out = log.take();
  for (const actors::repair_event& event : out.events) {
    node_.note("repair: step, entry, entries", static_cast<std::uint64_t>(event.what),
               event.first_index.value(), event.entries);
    if (event.what != actors::repair_event::kind::repaired) continue;
    std::erase_if(node_.rot, [&](const rotten_bit& bit) {
      return bit.entry >= event.first_index && bit.entry < event.first_index.plus(event.entries);
    });
  }
  for (const record_offset position : out.lost)
    node_.streams->clean_past(position);
  // The damaged segment may have been released while it was active. The LogActor tries that again.
  if (!out.lost.empty()) node_.disk_job([this] { node_.driver->trim({}); });
  for (const auto& [to, request] : out.requests)
    node_.owner.send(node_, to, wire::encode_repair(request));
}

void repair_driver::deliver(const packet& p) {
  const raft::node_id from(p.from + 1);
  if (p.kind == actors::peer_kind::request) {
    const auto request = wire::decode_repair(p.head, p.body);
    if (!request) return node_.fail("a repair request does not decode: " + request.error().detail);
    return node_.owner.send(node_, from, wire::encode_repair_answer(answer_of(node_, *request)));
  }
  const auto answer = wire::decode_repair_answer(p.head, p.body);
  if (!answer) return node_.fail("a repair answer does not decode: " + answer.error().detail);
  log.set_time(node_.disk.monotonic_ns());
  log.receive(from, *answer);
  drive();
}

}  // namespace cairn::sim
