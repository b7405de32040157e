// Linearizable reads, which need confirmed leadership.

#include "actors/replica/replica.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::actors {

void replica::barrier(client_token client, std::uint64_t id, std::uint64_t deadline_ns) {
  const pending_barrier asked{client, id, std::min(deadline_ns, now_.monotonic_ns + hold_ns())};
  ++barrier_count_;
  if (const std::string why = why_not(); !why.empty()) {
    return end_barrier(asked, errc::unavailable, why);
  }
  if (barrier_count_ > config_.barriers_max) {
    return end_barrier(asked, errc::overloaded,
                       fmt::format("{} linearizable reads are already waiting for the leader",
                                   config_.barriers_max));
  }
  waiting_barriers_.push_back(asked);
  ask_again_ = true;
}

void replica::end_barrier(const pending_barrier& barrier, errc code, std::string detail) {
  --barrier_count_;
  out_.barriers.push_back({.client = barrier.client,
                           .id = barrier.id,
                           .code = code,
                           .detail = std::move(detail),
                           .end = published_});
}

// One heartbeat round serves all reads that arrived since the last one.
void replica::ask_reads() {
  const bool ask = ask_again_ && core_.leader() != raft::k_nobody && !waiting_barriers_.empty();
  if (!ask) return;
  ask_again_ = false;
  const raft::read_id id(++last_read_);
  rounds_.emplace(id, std::exchange(waiting_barriers_, {}));
  core_.step(raft::read_index{id});
}

void replica::take_reads(const std::vector<raft::read_answer>& answers) {
  for (const raft::read_answer& a : answers) {
    auto found = rounds_.extract(a.id);
    if (found.empty()) continue;
    for (const pending_barrier& b : found.mapped()) {
      if (a.ok) {
        confirmed_.emplace(a.index, b);
      } else {
        waiting_barriers_.push_back(b);  // retry with the next tick or leader
      }
    }
  }
}

void replica::settle_reads() {
  while (!confirmed_.empty() && confirmed_.begin()->first <= visible_) {
    end_barrier(confirmed_.begin()->second, errc::none, {});
    confirmed_.erase(confirmed_.begin());
  }
}

void replica::sweep_barriers() {
  const auto late = [this](const pending_barrier& barrier) {
    if (barrier.give_up_ns >= now_.monotonic_ns) return false;
    end_barrier(barrier, errc::unavailable,
                "cannot read: no leader responded in time; retry, or see /v1/explain");
    return true;
  };
  std::erase_if(waiting_barriers_, late);
  for (auto& [id, round] : rounds_)
    std::erase_if(round, late);
  std::erase_if(confirmed_, [&late](const auto& known) { return late(known.second); });
}

void replica::end_all_barriers(const std::string& reason) {
  const auto end = [this, &reason](const pending_barrier& barrier) {
    end_barrier(barrier, errc::unavailable, reason);
    return true;
  };
  std::erase_if(waiting_barriers_, end);
  for (auto& [id, round] : rounds_)
    std::erase_if(round, end);
  std::erase_if(confirmed_, [&end](const auto& known) { return end(known.second); });
}

}  // namespace cairn::actors
