#include "apps/sim/workloads/standby/standby_site.hpp"

#include "actors/replica/promotion.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "apps/sim/faults/rot.hpp"
#include "apps/sim/workloads/standby/site_loss.hpp"
#include "apps/sim/workloads/streams/stream_clients.hpp"

namespace cairn::sim {

void standby_site::draw(swarm& s, dice& d) {
  s.set(opt::distance_ms, is_on(s) ? d.sometimes(2, 10, 100) : 0);
}

standby_site::standby_site(cluster& of, std::uint64_t seed) : part(of, seed) {
  const std::uint64_t first = options_[opt::nodes] - options_[opt::standbys];
  CAIRN_CHECK(options_[opt::voters] <= first, "a standby would start as a voter");
  for (std::uint64_t far = first; far < options_[opt::nodes]; ++far) {
    for (std::uint64_t near = 0; near < first; ++near)
      cluster_.net.set_distance(near, far, ns_of(opt::distance_ms));
  }
}

void standby_site::act_later() {
  const std::uint64_t fault_ns = ns_of(opt::fault_ms);
  cluster_.after(1 + random_.below(fault_ns / 4), [this, fault_ns] {
    if (!cluster_.has_faults()) return;
    act_later();
    node& n = cluster_.nodes[cluster_.nodes.size() - 1 - random_.below(options_[opt::standbys])];
    if (!n.has_joined || n.is_away || !cluster_.flags.is_standby(n.index)) return;
    const std::uint64_t choice = random_.below(8);
    if (choice > 2) return recover(n);
    n.crash(testing::crash_keep::at_random);
    if (choice == 0) {
      cluster_.flags.end_standby(n.index);
      unflagged_.insert(n.id);
      return;
    }
    n.is_away = true;
    counts_.add("standbys", "absences");
    bring_back(n, cluster_.now_ns() + random_.below(fault_ns * 2 / 3),
               earlier<stream_clients>().receipts());
  });
}

// If the faults stop first, the others must accept an append without it. But it may have the last
// good copy of a rotten entry.
void standby_site::bring_back(node& n, std::uint64_t due_ns, std::uint64_t receipts) {
  if (cluster_.has_faults()) receipts = earlier<stream_clients>().receipts();
  const bool stays = cluster_.has_faults()
                         ? cluster_.now_ns() < due_ns
                         : earlier<stream_clients>().receipts() == receipts && !has(opt::rot_ms);
  if (stays) {
    return cluster_.after(20 * k_ns_per_ms, [=, this, &n] { bring_back(n, due_ns, receipts); });
  }
  n.is_away = false;
  n.start();
  // It is least fit for a recovery while it catches up.
  cluster_.after(random_.below(2 * k_ns_per_s), [this, &n] {
    if (cluster_.has_faults()) recover(n);
  });
}

void standby_site::after_commit(const raft::entry& e) {
  committed_.push_back(e);
  if (has(opt::upload_ms)) note_trash(e);
  if (e.kind != raft::entry_kind::config) return;
  const raft::configuration members = *raft::decode_configuration(e.payload);
  for (const raft::node_id id : members.voters) {
    counts_.add("standbys", "promotions", unflagged_.erase(id));
    if (cluster_.flags.is_standby(id.value() - 1))
      cluster_.at(id).fail("is promoted, although it is a standby");
  }
}

void standby_site::note_trash(const raft::entry& e) {
  actors::applied_entry applied;
  const status done = state_.apply(e, applied);
  CAIRN_CHECK(done.ok(), "{}", done.error().detail);
  for (const auto& [job, row] : state_.history().trash())
    trashed_by_.try_emplace(job, e.index);
}

void standby_site::before_upkeep(node& n) {
  log_index& most = applied_by_[n.id];
  most = std::max(most, n.store->streams()->summary().applied.entry.index);
}

void standby_site::before_keeper(node& n) {
  log_index known(UINT64_MAX);
  for (const raft::node_id id : actors::standbys_of(n.replica->members()))
    known = std::min(known, applied_by_[id]);
  spared_.clear();
  for (const auto& [job, row] : state_.history().trash()) {
    // For good, because a request from before a standby has joined may arrive late.
    log_index& trashed_by = trashed_by_.at(job);
    if (trashed_by <= known) trashed_by = {};
    std::string name = actors::name_of(job, row);
    if (trashed_by > known && !actors::is_catalog(name) &&
        cluster_.bucket->objects().find(name) != nullptr)
      spared_.push_back(std::move(name));
  }
}

void standby_site::after_keeper(node& n) {
  for (const std::string& name : spared_) {
    if (cluster_.bucket->objects().find(name) == nullptr)
      return n.fail(fmt::format("deletes {}, which a standby does not know as trash", name));
  }
}

bool standby_site::is_busy() const {
  const std::uint64_t first = options_[opt::nodes] - options_[opt::standbys];
  return std::ranges::any_of(cluster_.nodes, [&](const node& n) {
    return n.index >= first && (!n.has_joined || (!n.ruined && unflagged_.contains(n.id)));
  });
}

void standby_site::check_member(node& n) {
  if (cluster_.flags.is_standby(n.index)) recover(n);
}

// The command verifies the disk first, and refuses a damaged one.
void standby_site::recover(const node& n) {
  if (n.has_damaged_files() || !n.rot.empty()) return;
  const auto disk = n.disk.clone_crashed(random_.next(), testing::crash_keep::at_random);
  disk->set_capacity_bytes(std::nullopt);
  const auto is_judged = try_recovery(*disk, n.id, committed_, model_);
  if (is_judged) {
    counts_.add("standbys", "recoveries", *is_judged && cluster_.has_faults() ? 1 : 0);
  } else if (is_judged.code() == errc::unavailable && cluster_.has_faults()) {
    counts_.add("standbys", "refused");
  } else {
    n.fail("a recovery from it: " + is_judged.error().detail);
  }
}

}  // namespace cairn::sim
