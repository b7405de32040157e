#include "apps/sim/cluster/raft_checks.hpp"

#include "actors/raft/invariants.hpp"
#include "apps/sim/cluster/cluster.hpp"
#include "apps/sim/cluster/direct_reads.hpp"
#include "storage/files/paths.hpp"
#include "storage/log/hard_state.hpp"

namespace cairn::sim {
namespace {

raft::hard_state durable_state_of(const node& n) {
  const std::string path = storage::join_path(k_log_directory, "hard_state");
  const auto bytes = n.disk.durable_bytes(path);
  if (!bytes) return {};
  testing::sim_env copy;
  copy.put_file(path, *bytes);
  const auto file = storage::hard_state_file::open(copy, path);
  if (!file) return {};
  raft::hard_state state{file->current().term, raft::k_nobody};
  if (const auto vote = actors::parse_vote(file->current().voted_for)) state.vote = *vote;
  return state;
}

}  // namespace

std::string check_step(const node& n, const raft::core_status& now) {
  truth& log = n.owner.log;
  const raft::core& core = n.replica->core();
  std::string broken = raft::broken_invariant(now, n.started_with.replica.core);
  if (broken.empty()) broken = raft::broken_transition(n.status, now);
  if (broken.empty() && now.as == raft::role::leader) broken = log.saw_leader(core);
  if (broken.empty() && now.commit > n.status.commit) {
    std::map<raft::node_id, const durable_log*> disks;
    for (const node& other : n.owner.nodes)
      disks[other.id] = &other.durable;
    broken = log.saw_commit(core, n.status.commit, n.status.config, disks);
  }
  if (broken.empty() && n.replica->range().next > log.end())
    broken = "uncommitted records are visible to readers";
  return broken;
}

std::string check_shown(const node& n, const raft::message& message) {
  const auto* asks = std::get_if<raft::vote_request>(&message.body);
  const auto* votes = std::get_if<raft::vote_response>(&message.body);
  const bool pre = (asks != nullptr && asks->pre) || (votes != nullptr && votes->pre);
  if (!pre && message.term > n.durable_state.term) {
    return fmt::format("sends term {}, but its disk has term {}", message.term.value(),
                       n.durable_state.term.value());
  }
  if (votes != nullptr && votes->granted && !pre &&
      (n.durable_state.term != message.term || n.durable_state.vote != message.to)) {
    return fmt::format("votes for {} in term {} before the vote is on its disk", message.to.value(),
                       message.term.value());
  }
  const auto* accepts = std::get_if<raft::append_response>(&message.body);
  if (accepts != nullptr && accepts->accepted && accepts->index > n.durable.last() &&
      accepts->index > n.durable_start) {
    return fmt::format("acknowledges entry {}, but its disk ends at entry {}",
                       accepts->index.value(), n.durable.last().value());
  }
  return {};
}

std::string check_persisted(node& n, const raft::persist_batch& batch) {
  truth& log = n.owner.log;
  if (batch.state) {
    n.durable_state = durable_state_of(n);
    if (n.durable_state != *batch.state) return "term or vote is not on the disk after its sync";
    if (std::string broken = log.saw_state(n.id, n.durable_state); !broken.empty()) return broken;
  }
  if (batch.install) n.durable_start = batch.install->last.index;
  log_index known = n.durable.last();
  if (batch.install || batch.truncate_from) {
    n.flip_rot();
    n.durable.reload();
    n.flip_rot();
    known = log_index(0);
  } else {
    n.durable.follow();
  }
  for (const raft::entry& e : batch.entries) {
    const entry_facts* found = n.durable.find(e.index);
    if (found != nullptr && found->term == e.term && found->base_offset == e.base_offset) continue;
    return fmt::format("entry ({}, {}) is not on the disk after its sync: {}", e.index.value(),
                       e.term.value(), n.durable.position_text());
  }
  if (!batch.entries.empty() && n.durable.last() != batch.entries.back().index) {
    return fmt::format("entry {} is still on the disk, the log ends at {}",
                       n.durable.last().value(), batch.entries.back().index.value());
  }
  return log.saw_entries(n.id, n.durable, known.next());
}

std::string check_recovered(node& n, const raft::boot_state& boot) {
  const std::deque<entry_facts> before = n.durable.entries();
  n.durable.reload();
  n.durable_start = boot.start.index;
  for (const entry_facts& e : before) {
    if (e.index <= boot.start.index || e.index > n.sure_to) continue;
    const entry_facts* found = n.durable.find(e.index);
    if (found != nullptr && *found == e) continue;
    return fmt::format("entry ({}, {}) was durable, and is gone after a restart: {}",
                       e.index.value(), e.term.value(), n.durable.position_text());
  }
  if (boot.last > boot.start.index && boot.last != n.durable.last()) {
    return fmt::format("starts with entry {} as its last, but the disk has {}", boot.last.value(),
                       n.durable.last().value());
  }
  n.durable_state = durable_state_of(n);
  if (n.durable_state != boot.state) return "starts with a term or vote that is not on its disk";
  const std::string broken = n.owner.log.saw_state(n.id, n.durable_state);
  return broken.empty() ? n.owner.log.saw_entries(n.id, n.durable, log_index(0)) : broken;
}

std::string check_restart(const node& n) {
  const auto copy = n.disk.clone_durable(n.id.value());
  const auto opened = n.open_store(*copy);
  if (!opened) return "could not restart: " + opened.error().detail;
  const auto streams = (*opened)->load_streams();
  if (streams && broken_rows_of(**opened) != 0)
    return "would drop broken rows of its state at a restart";
  if (!streams && !n.flipped) return "could not restart: " + streams.error().detail;
  const auto boot = (*opened)->boot_state();
  if (!boot) return "could not restart: " + boot.error().detail;
  if (boot->last == n.status.durable && boot->next_offset == n.status.next_offset) return {};
  return fmt::format("would restart at entry {}, position {}, not at entry {}, position {}",
                     boot->last.value(), boot->next_offset.value(), n.status.durable.value(),
                     n.status.next_offset.value());
}

}  // namespace cairn::sim
