#include "apps/sim/workloads/standby/standby_site.hpp"

#include "actors/replica/promotion.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "apps/sim/workloads/standby/site_loss.hpp"

namespace cairn::sim {

standby_site::standby_site(std::uint64_t seed, surroundings around)
    : random_(seed), world_(std::move(around)) {
  act_later();
}

void standby_site::act_later() {
  const std::uint64_t fault_ns = world_.config.fault_ms * k_ns_per_ms;
  world_.time.after(1 + random_.below(fault_ns / 4), [this, fault_ns] {
    if (!world_.faults) return;
    act_later();
    const std::uint64_t index = world_.machines.size() - 1 - random_.below(world_.config.standbys);
    machine& m = *world_.machines[index];
    if (!m.has_joined || m.is_away || !world_.flags.is_standby(index)) return;
    const std::uint64_t choice = random_.below(8);
    if (choice > 2) return recover(index);
    world_.stop(index);
    if (choice == 0) {
      world_.flags.end_standby(index);
      unflagged_.insert(m.node);
      return;
    }
    m.is_away = true;
    ++counts_.absences;
    bring_back(index, world_.time.now_ns() + random_.below(fault_ns * 2 / 3), world_.appends_ok);
  });
}

// If the faults stop first, the others must accept an append without it. But it may have the last
// good copy of a rotten entry.
void standby_site::bring_back(std::uint64_t index, std::uint64_t due_ns, std::uint64_t appends_ok) {
  if (world_.faults) appends_ok = world_.appends_ok;
  const bool stays = world_.faults ? world_.time.now_ns() < due_ns
                                   : world_.appends_ok == appends_ok && world_.config.rot_ms == 0;
  if (stays) {
    return world_.time.after(20 * k_ns_per_ms,
                             [=, this] { bring_back(index, due_ns, appends_ok); });
  }
  world_.machines[index]->is_away = false;
  world_.start(index);
  // It is least fit for a recovery while it catches up.
  world_.time.after(random_.below(2 * k_ns_per_s), [this, index] {
    if (world_.faults) recover(index);
  });
}

void standby_site::apply(const raft::entry& e) {
  committed_.push_back(e);
  if (world_.config.upload_ms != 0) note_trash(e);
  if (e.kind != raft::entry_kind::config) return;
  const raft::configuration members = *raft::decode_configuration(e.payload);
  for (const raft::node_id node : members.voters) {
    counts_.promotions += unflagged_.erase(node);
    if (world_.flags.is_standby(node.value() - 1))
      world_.fail(node.value() - 1, "is promoted, although it is a standby");
  }
}

void standby_site::note_trash(const raft::entry& e) {
  actors::applied_entry applied;
  const status done = state_.apply(e, applied);
  CAIRN_CHECK(done.ok(), "{}", done.error().detail);
  for (const auto& [job, row] : state_.history().trash())
    trashed_by_.try_emplace(job, e.index);
}

void standby_site::watch(const machine& m) {
  log_index& most = applied_by_[m.node];
  most = std::max(most, m.store->streams()->summary().applied.entry.index);
}

std::vector<std::string> standby_site::packs_to_spare(const machine& leader,
                                                      const testing::sim_bucket& bucket) {
  log_index known(UINT64_MAX);
  for (const raft::node_id node : actors::standbys_of(leader.replica->members()))
    known = std::min(known, applied_by_.contains(node) ? applied_by_.at(node) : log_index{});
  std::vector<std::string> names;
  for (const auto& [job, row] : state_.history().trash()) {
    // For good, because a request from before a standby has joined may arrive late.
    log_index& trashed_by = trashed_by_.at(job);
    if (trashed_by <= known) trashed_by = {};
    std::string name = actors::name_of(job, row);
    if (trashed_by > known && !actors::is_catalog(name) && bucket.find(name) != nullptr)
      names.push_back(std::move(name));
  }
  return names;
}

bool standby_site::is_settled() const {
  return std::ranges::all_of(std::span(world_.machines).last(world_.config.standbys),
                             [this](const auto& m) {
                               return m->has_joined && (m->ruined || !unflagged_.contains(m->node));
                             });
}

void standby_site::check_member(std::uint64_t index) {
  if (world_.flags.is_standby(index)) recover(index);
}

// The command verifies the disk first, and refuses a damaged one.
void standby_site::recover(std::uint64_t index) {
  const machine& m = *world_.machines[index];
  if (m.flipped || m.rotten_tables || !m.rot.empty()) return;
  const auto disk = m.disk.clone_crashed(random_.next(), testing::crash_keep::at_random);
  disk->set_capacity_bytes(std::nullopt);
  const auto is_judged = try_recovery(*disk, m.node, committed_, world_.records);
  if (is_judged) {
    counts_.recoveries += *is_judged && world_.faults ? 1 : 0;
  } else if (is_judged.code() == errc::unavailable && world_.faults) {
    ++counts_.refused_recoveries;
  } else {
    world_.fail(index, "a recovery from it: " + is_judged.error().detail);
  }
}

}  // namespace cairn::sim
