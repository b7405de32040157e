#include "net/explain/explain.hpp"

#include "net/explain/advice.hpp"
#include "net/explain/human.hpp"
#include "net/explain/retirement_text.hpp"
#include "proto/unready_words.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <set>

namespace cairn::console {

namespace {

void add(std::vector<finding>& into, weight how, std::string text, std::string advice = {}) {
  into.push_back({k_topic_leader, how, std::move(text), std::move(advice)});
}

/// Node ids of the voters, according to the node with the highest term.
std::set<std::string> voters_in(const situation& seen) {
  const node_view* best = nullptr;
  for (const auto& one : seen.nodes) {
    if (one.silent || one.no_raft) continue;
    if (best == nullptr || one.raft.term() > best->raft.term()) best = &one;
  }
  std::set<std::string> voters;
  if (best == nullptr) return voters;
  if (best->raft.voter()) voters.insert(best->node);
  for (const auto& peer : best->raft.peers()) {
    if (peer.role() == "voter") voters.insert(peer.node());
  }
  return voters;
}

void explain_that_one_leads(const situation& seen, const node_view& leader,
                            std::vector<finding>& into) {
  const auto& raft = leader.raft;
  const auto since = raft.since_ms() == 0 ? raft.leader_since_ms() : raft.since_ms();
  std::size_t voters = raft.voter() ? 1 : 0;
  std::size_t in_contact = voters;
  for (const auto& peer : raft.peers()) {
    if (peer.role() != "voter") continue;
    ++voters;
    // At the start of a term the core treats all peers as active.
    if (peer.active() && peer.last_contact_ms() <= raft.election_timeout_ms()) ++in_contact;
  }
  const bool enough = in_contact > voters / 2;
  add(into, enough ? weight::good : weight::bad,
      fmt::format("{} has been the leader since {}, in term {}. It is in contact with {} of {} "
                  "voters, including itself.",
                  leader.node, time_and_age(since, seen.now_ms), raft.term(), in_contact, voters),
      enough ? "" : k_advice_majority);
  if (!enough) {
    add(into, weight::bad,
        fmt::format("That is not a majority: {} cannot commit anything and will step down after "
                    "{}.",
                    leader.node, duration_text(raft.election_timeout_ms())),
        "Stop no other node.");
  }
  for (const auto& other : seen.nodes) {
    if (other.silent || other.no_raft || &other == &leader) continue;
    if (other.raft.role() == "leader") {
      add(into, weight::note,
          fmt::format("{} still considers itself the leader, in term {}. It is isolated, cannot "
                      "commit anything, and will step down when it learns of term {}.",
                      other.node, other.raft.term(), raft.term()),
          "Check the peer port between the nodes.");
    } else if (other.raft.leader() != leader.node) {
      add(into, weight::note,
          fmt::format("{} does not know the new leader yet: it is a {} in term {} and {}.",
                      other.node, other.raft.role(), other.raft.term(),
                      other.raft.leader().empty()
                          ? "knows no leader"
                          : "considers " + other.raft.leader() + " the leader"),
          k_advice_election);
    }
  }
}

/// Explains a leader that has followers but does not answer the console. False: there is no such
/// leader.
bool explain_a_silent_leader(const situation& seen, std::vector<finding>& into) {
  std::map<std::string, std::vector<std::string>> followers;
  const auto voters = voters_in(seen);
  for (const auto& one : seen.nodes) {
    // A learner starts no election, so it names its last leader for good.
    if (!voters.contains(one.node) && one.raft.last_contact_ms() > one.raft.election_timeout_ms())
      continue;
    if (!one.silent && !one.no_raft && !one.raft.leader().empty()) {
      followers[one.raft.leader()].push_back(one.node);
    }
  }
  for (const auto& [leader, who] : followers) {
    const auto* view = node_in(seen, leader);
    if (view != nullptr && !view->silent) continue;
    const auto& raft = node_in(seen, who.front())->raft;
    const bool fresh = raft.last_contact_ms() <= raft.election_timeout_ms();
    add(into, weight::note,
        fmt::format("{} {} {} in term {}, but {} does not answer the console ({}). {} last heard "
                    "from it {} ago.{}",
                    names_text(who), who.size() == 1 ? "follows" : "follow", leader, raft.term(),
                    leader, absence_text(seen, leader), who.front(),
                    duration_text(raft.last_contact_ms()),
                    fresh ? "" : " An election will start soon."),
        "Check that it runs, and its peer port.");
    return true;
  }
  return false;
}

/// Enough voters answer, but none is elected: lists possible reasons.
void explain_why_none_is_elected(const situation& seen, const std::set<std::string>& voters,
                                 std::vector<finding>& into) {
  const std::size_t before = into.size();
  for (const auto& one : seen.nodes) {
    if (one.silent || one.no_raft || !voters.contains(one.node)) continue;
    const auto& raft = one.raft;
    if (raft.fenced()) {
      add(into, weight::bad,
          fmt::format("{} cannot take part, because its log is fenced: {}.", one.node,
                      raft.fence_reason()),
          advice_for_fence(one.node, raft.fence_reason()));
    }
    if (raft.disk_full()) {
      add(into, weight::bad,
          fmt::format("{} cannot vote, because its disk is full: {}.", one.node,
                      raft.disk_full_reason()),
          k_advice_full);
    }
    if (raft.role().ends_with("candidate")) {
      add(into, weight::note,
          fmt::format("{} has been a candidate in term {} since {}.", one.node, raft.term(),
                      time_and_age(raft.since_ms(), seen.now_ms)),
          k_advice_election);
    }
    for (const auto& peer : raft.peers()) {
      const auto* other = node_in(seen, peer.node());
      const bool once = one.node < peer.node();
      if (!peer.linked() && once && other != nullptr && !other->silent) {
        add(into, weight::bad,
            fmt::format("{} and {} are running but have no link to each other.", one.node,
                        peer.node()),
            "Check the network between them.");
      }
    }
  }
  if (into.size() == before) {
    add(into, weight::note,
        "Enough voters answer: an election should start within the election timeout. Try again.");
  }
}

void explain_that_nobody_leads(const situation& seen, std::vector<finding>& into) {
  const auto voters = voters_in(seen);
  if (voters.empty()) {
    add(into, weight::bad, "None of the nodes that answer belongs to a cluster yet.",
        "Check their --join, and start the members that it names.");
    return;
  }
  std::vector<std::string> here;
  std::vector<std::string> away;
  for (const auto& one : voters) {
    const auto* view = node_in(seen, one);
    const bool there = view != nullptr && !view->silent && !view->no_raft;
    (there ? here : away).push_back(one);
  }
  const std::size_t majority = voters.size() / 2 + 1;
  if (here.size() >= majority) {
    add(into, weight::bad,
        fmt::format("There is no leader, although {} of {} voters answer ({}).", here.size(),
                    voters.size(), names_text(here)),
        k_advice_election);
    explain_why_none_is_elected(seen, voters, into);
    return;
  }
  add(into, weight::bad,
      fmt::format("There is no leader: an election needs {} of {} voters, but {}.", majority,
                  voters.size(),
                  here.empty() ? std::string("none of them answers")
                               : fmt::format("only {} {}", names_text(here),
                                             here.size() == 1 ? "answers" : "answer")),
      k_advice_majority);
  for (const auto& one : away) {
    add(into, weight::bad, fmt::format("{} is unreachable: {}.", one, absence_text(seen, one)),
        k_advice_journal);
  }
  const auto needed = majority - here.size();
  add(into, weight::note,
      "Appends, linearizable reads and new Durable Streams reads fail. Plain reads at /v1/streams/ "
      "still work; the libraries need the option 'stale'.",
      fmt::format("Start {}. The cluster can then elect a leader.",
                  needed == 1 ? fmt::format("{}", fmt::join(away, " or "))
                              : fmt::format("{} of {}", needed, names_text(away))));
}

std::string names_and_verb(const std::vector<std::string>& names, const char* one,
                           const char* many) {
  return fmt::format("{} {}", names_text(names), names.size() == 1 ? one : many);
}

}  // namespace

std::string_view weight_name(weight how) {
  return how == weight::good ? "good" : how == weight::bad ? "bad" : "note";
}

std::string headline(const situation& seen, const std::vector<finding>& findings) {
  if (via_was_removed(seen)) return seen.via + " was removed from its cluster.";
  if (const auto retired = retirement_of(node_in(seen, seen.via)))
    return fmt::format("{} is retired ({}).", seen.via, to_string(retired->cause));
  const auto* leader = leader_in(seen);
  const auto voters = voters_in(seen);
  if (voters.empty()) return seen.via + " is not a member of a cluster yet.";
  std::vector<std::string> away;
  std::vector<std::string> others;
  for (const auto& one : seen.nodes) {
    if (&one != leader) (one.silent || one.no_raft ? away : others).push_back(one.node);
  }
  const auto absent = names_and_verb(away, "is unreachable.", "are unreachable.");
  if (leader == nullptr) {
    std::erase_if(others, [&](const auto& one) { return !voters.contains(one); });
    if (others.size() <= voters.size() / 2) return "Appends fail: there is no leader.";
    // This node may be the only one that cannot reach the leader.
    const bool led = std::ranges::any_of(others, [&](const auto& one) {
      const auto& raft = node_in(seen, one)->raft;
      return std::ranges::any_of(raft.peers(), [&](const auto& peer) {
        return peer.node() == raft.leader() && peer.linked();
      });
    });
    if (led && !away.empty()) return absent;
    return (away.empty() ? "" : absent + " ") +
           names_and_verb(others, "is electing", "are electing") + " a leader.";
  }
  const auto leads = leader->node + " leads";
  if (!away.empty()) return leads + ". " + absent;
  const auto wrong = [&](std::string_view topic) {
    return std::ranges::any_of(
        findings, [&](const finding& one) { return one.how == weight::bad && one.topic == topic; });
  };
  if (wrong(k_topic_leader)) return leads + ". It has no contact with a majority.";
  if (wrong(k_topic_writes)) return leads + ". Some appends are refused.";
  if (const auto lagging = lagging_in(seen); !lagging.empty())
    return leads + ". " + names_and_verb(lagging, "is lagging.", "are lagging.");
  if (wrong(k_topic_replicas)) return leads + ". A connection loses messages.";
  if (wrong(k_topic_election)) return leads + ". Check the latest elections.";
  if (wrong(k_topic_nodes)) return leads + ". A node needs attention.";
  if (wrong(k_topic_subscriptions)) return leads + ". A subscription needs attention.";
  if (others.empty()) return leads + ", as the only node.";
  return leads + ", " + names_and_verb(others, "follows.", "follow.");
}

bool via_was_removed(const situation& seen) {
  const auto* own = node_in(seen, seen.via);
  if (const auto retired = retirement_of(own)) return retired->cause == retirement_cause::removed;
  return own != nullptr && std::ranges::count(own->facts.unready(), proto::k_unready_removed) > 0;
}

std::vector<finding> explain(const situation& seen) {
  if (const auto retired = retirement_of(node_in(seen, seen.via)))
    return {retirement_finding(seen.via, *retired)};
  if (via_was_removed(seen)) {  // a node of an older release
    return {{k_topic_leader, weight::bad,
             seen.via + " is no longer a member. It gets no new records and refuses appends.",
             "Use another node. To add this one again, give it an empty data directory."}};
  }
  std::vector<finding> into;
  explain_leader(seen, into);
  explain_election(seen, into);
  explain_replicas(seen, into);
  explain_writes(seen, into);
  explain_subscriptions(seen, into);
  explain_transactions(seen, into);
  explain_nodes(seen, into);
  explain_pace(seen, into);
  std::ranges::stable_sort(
      into, {}, [](const finding& one) { return std::ranges::find(k_topics, one.topic); });
  return into;
}

const node_view* leader_in(const situation& seen) {
  const node_view* leader = nullptr;
  for (const auto& one : seen.nodes) {
    if (one.silent || one.no_raft || one.raft.role() != "leader") continue;
    if (leader == nullptr || one.raft.term() > leader->raft.term()) leader = &one;
  }
  // If a node follows a leader of a higher term, the one found here is isolated.
  for (const auto& one : seen.nodes) {
    if (leader == nullptr || one.silent || one.no_raft) continue;
    if (one.raft.term() > leader->raft.term() && !one.raft.leader().empty()) leader = nullptr;
  }
  return leader;
}

const node_view* node_in(const situation& seen, std::string_view node) {
  for (const auto& one : seen.nodes) {
    if (one.node == node) return &one;
  }
  return nullptr;
}

const v1::MemberState* member_in(const situation& seen, std::string_view node) {
  for (const auto& one : seen.members.members()) {
    if (one.id() == node) return &one;
  }
  return nullptr;
}

std::string names_text(const std::vector<std::string>& names) {
  std::string text;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (i > 0) text += i + 1 == names.size() ? " and " : ", ";
    text += names[i];
  }
  return text;
}

std::string absence_text(const situation& seen, std::string_view node) {
  const auto* member = member_in(seen, node);
  if (member != nullptr &&
      (member->state() == "failed" || member->state() == "suspect" || member->state() == "left")) {
    const bool left = member->state() == "left";
    std::string text = left ? "it left the cluster" : "it was marked as " + member->state();
    if (!left && !member->by().empty()) text += fmt::format(" by {}", member->by());
    if (member->since_ms() > 0) {
      text += fmt::format(" at {}", time_and_age(member->since_ms(), seen.now_ms));
    }
    return text;
  }
  const auto* view = node_in(seen, node);
  if (view == nullptr) return "it is unknown to the other nodes";
  return view->silent ? view->silent->detail : "it answers";
}

void explain_leader(const situation& seen, std::vector<finding>& into) {
  if (const auto* leader = leader_in(seen)) {
    explain_that_one_leads(seen, *leader, into);
    return;
  }
  if (!explain_a_silent_leader(seen, into)) explain_that_nobody_leads(seen, into);
}

}  // namespace cairn::console
