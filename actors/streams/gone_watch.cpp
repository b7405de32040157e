#include "actors/streams/gone_watch.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "proto/cluster_version.hpp"

namespace cairn::actors {

void gone_watch::look(const stream_state& state, subscription_tasks& to) {
  constexpr std::uint64_t k_pause_ms = 2000;
  constexpr int k_step_rows = 256;
  constexpr std::size_t k_step_checks = 32;
  if (!is_sweeping_) {
    const std::uint64_t index = state.applied().entry.index.value();
    if (state.rules() < proto::k_cluster_version_undo || index == now_.index ||
        to.log_ms < now_.log_ms + k_pause_ms)
      return;
    last_ = std::exchange(now_, {index, to.log_ms, state.compaction().finished_round()});
    is_sweeping_ = true;
  }
  const auto& all = state.subscriptions().all();
  auto it = all.lower_bound(name_);
  for (int i = 0; it != all.end(); ++i) {
    const subscription& s = *it->second;
    if (name_ != s.name()) {
      name_ = s.name();
      in_delayed_ = false;
      after_ = {};
      floors_.clear();
    }
    if (i == k_step_rows || to.checks.size() >= k_step_checks) return;
    const auto& rows =
        s.ranges().in(in_delayed_ ? v1::PendingRow::DELAYED : v1::PendingRow::PARKED);
    if (const auto row = rows.upper_bound(after_); row != rows.end()) {
      after_ = *row;
      judge(state, s, *s.ranges().find(row->second), to.checks);
    } else if (std::exchange(in_delayed_, true)) {
      ++it;
    } else {
      after_ = {};
    }
  }
  name_.clear();
  is_sweeping_ = false;
}

void gone_watch::judge(const stream_state& state, const subscription& s, const range& r,
                       std::vector<gone_check>& to) {
  constexpr int k_leased_rows_max = 64;
  const auto check = [&](std::uint64_t offset, bool in_gap) {
    to.push_back({{s.name(), s.id}, state.find(r.stream)->name, r.stream, offset, in_gap});
  };
  if (may_be_expired(r.front(), state.tables().view) && floors_.insert(r.stream).second) {
    const range* first = s.ranges().first_of(r.stream);
    for (int i = 0; i < k_leased_rows_max && first != nullptr && first->lease != 0; ++i)
      first = s.ranges().first_of(r.stream, first->end);
    check(first == nullptr || first->lease != 0 ? r.next : first->next, false);
  }
  // Once for each round, which has read the whole stream anyway. A row may also have been leased
  // during the last one.
  const compaction_offsets rounds = state.compaction().of(r.stream);
  const bool had_round = std::min(rounds.round, now_.finished_round) > last_.finished_round;
  const bool is_new = r.state == v1::PendingRow::PARKED && r.rank >= last_.log_ms;
  if (r.next < rounds.compacted_offset && (had_round || is_new)) check(r.next, true);
}

}  // namespace cairn::actors
