// Explains the latest election.
#include "net/explain/advice.hpp"
#include "net/explain/explain.hpp"
#include "net/explain/human.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

namespace cairn::console {

namespace {

/// Events this close to an election may be related to it.
constexpr std::int64_t k_near_ms = 15'000;
/// Clocks differ, and a link may close shortly before a heartbeat is missed.
constexpr std::int64_t k_early_ms = 2'000;
/// More elections within ten minutes are reported as a problem.
constexpr std::size_t k_many_elections = 3;
struct told_election {
  const node_view* by;
  const v1::Election* what;
};

constexpr int k_rank_stood = 4;

/// The report is about another node that asked for votes.
bool is_witness(const told_election& told) {
  return !told.what->candidate().empty() && told.what->candidate() != told.by->node;
}

/// The previous leader was unavailable.
bool is_absence(std::string_view cause) {
  return cause == "no-heartbeat" || cause == "link-closed";
}

/// Higher for reports that say more about why a node stood for election.
int rank_of(const told_election& told) {
  const auto& cause = told.what->cause();
  if (is_witness(told)) return is_absence(cause) ? 2 : 1;
  if (is_absence(cause) || cause == "transfer" || cause == "only-voter") return k_rank_stood;
  // The previous leader stood again, so it knows the reason best.
  if (told.what->previous() == told.by->node && told.what->candidate() == told.by->node) {
    return k_rank_stood;
  }
  if (cause == "start") return 3;  // does not know the previous leader
  // A stalled leader asked the next candidate to stand, so it knows the reason best.
  if (cause == "commit-stalled") return k_rank_stood + 1;
  return cause == "lost-quorum" || cause == "leader-removed" ? 2 : 1;
}

/// Latest term first; within a term by rank, then by time.
std::vector<told_election> elections_in(const situation& seen) {
  std::vector<told_election> all;
  for (const auto& one : seen.nodes) {
    if (one.silent || one.no_raft) continue;
    for (const auto& election : one.raft.elections())
      all.push_back({&one, &election});
  }
  std::stable_sort(all.begin(), all.end(), [](const told_election& a, const told_election& b) {
    if (a.what->term() != b.what->term()) return a.what->term() > b.what->term();
    if (rank_of(a) != rank_of(b)) return rank_of(a) > rank_of(b);
    return a.what->time_ms() < b.what->time_ms();
  });
  return all;
}

std::string winner_of(const situation& seen, std::uint64_t term) {
  for (const auto& one : seen.nodes) {
    if (one.silent || one.no_raft) continue;
    for (const auto& election : one.raft.elections()) {
      if (election.term() == term && !election.leader().empty()) return election.leader();
    }
    if (one.raft.term() == term && !one.raft.leader().empty()) return one.raft.leader();
  }
  return {};
}

/// The best report about the latest term: the winner's if it has the highest rank, else the first.
const told_election& told_best(const std::vector<told_election>& all, const std::string& winner) {
  const auto term = all.front().what->term();
  for (const auto& one : all) {
    const bool stood = rank_of(one) == rank_of(all.front());
    if (one.what->term() == term && stood && one.by->node == winner) return one;
  }
  return all.front();
}

/// Says what happened to the previous leader.
void explain_previous(const situation& seen, const v1::Election& what, std::vector<finding>& into) {
  const auto& name = what.previous();
  if (name.empty() || !is_absence(what.cause())) return;
  const auto* view = node_in(seen, name);
  if (view == nullptr || view->silent) {
    into.push_back({k_topic_election, weight::bad,
                    fmt::format("{} is still unreachable: {}.", name, absence_text(seen, name)),
                    k_advice_down});
  } else if (view->facts.started_ms() > what.time_ms() - k_near_ms) {
    into.push_back({k_topic_election, weight::note,
                    fmt::format("{} had stopped; it was started again at {}.", name,
                                time_and_age(view->facts.started_ms(), seen.now_ms))});
  } else {
    into.push_back(
        {k_topic_election, weight::note,
         fmt::format("{} has been running since {}, so it was isolated, paused or too slow.", name,
                     time_and_age(view->facts.started_ms(), seen.now_ms))});
  }
}

/// Adds link and reachability events that name the previous leader, from shortly before the latest
/// contact until shortly after the election.
void add_evidence(const situation& seen, const v1::Election& what, std::vector<finding>& into) {
  if (what.previous().empty()) return;
  std::size_t told = 0;
  for (const auto& one : seen.nodes) {
    for (const auto& event : one.events) {
      if (event.kind() != "link" && event.kind() != "reachability") continue;
      const auto begin_ms =
          what.time_ms() - static_cast<std::int64_t>(what.silence_ms()) - k_early_ms;
      const bool near =
          event.time_ms() >= begin_ms && event.time_ms() <= what.time_ms() + k_near_ms;
      if (!near || one.node == what.previous()) continue;
      if (event.text().find(what.previous()) == std::string::npos || ++told > 4) continue;
      into.push_back({k_topic_election, weight::note,
                      fmt::format("{} reported at {}: {}", one.node, clock_text(event.time_ms()),
                                  event.text())});
    }
  }
}

}  // namespace

void explain_election(const situation& seen, std::vector<finding>& into) {
  const auto all = elections_in(seen);
  if (all.empty()) {
    into.push_back(
        {k_topic_election, weight::note,
         "No node remembers an election: all of them were started after the latest one."});
    return;
  }
  const auto winner = winner_of(seen, all.front().what->term());
  const auto& last = told_best(all, winner);
  into.push_back(
      {k_topic_election, weight::note,
       fmt::format("The latest election was for term {}, at {}. {}.", last.what->term(),
                   time_and_age(last.what->time_ms(), seen.now_ms),
                   winner.empty() ? std::string("It has no winner yet") : winner + " won")});
  into.push_back(
      {k_topic_election, weight::note,
       fmt::format("The cause, according to {}: {}.", last.by->node,
                   last.what->detail().empty() ? last.what->cause() : last.what->detail())});
  for (const auto& one : all) {
    const bool stood = rank_of(one) >= k_rank_stood && one.by != last.by;
    if (one.what->term() != last.what->term() || !stood || one.by->node == winner) continue;
    into.push_back({k_topic_election, weight::note,
                    one.by->node + " was also a candidate in that term, but was not elected."});
  }
  explain_previous(seen, *last.what, into);
  add_evidence(seen, *last.what, into);
  // Several nodes report each election, so count terms. Ignore elections caused by an operator or a
  // start, which do not indicate a problem.
  std::size_t terms = 0;
  std::uint64_t counted = 0;
  for (const auto& one : all) {
    if (one.what->term() == std::exchange(counted, one.what->term())) continue;
    const auto& cause = one.what->cause();
    const bool wanted = cause == "transfer" || cause == "only-voter" || cause == "start";
    if (!wanted && one.what->time_ms() > seen.now_ms - k_recent_ms) ++terms;
  }
  if (terms > k_many_elections) {
    into.push_back(
        {k_topic_election, weight::bad,
         fmt::format("There were {} elections within ten minutes: nodes are too slow, or the "
                     "network loses messages.",
                     terms),
         "Run: cairn console -c 'events --kind election'"});
  }
}

}  // namespace cairn::console
