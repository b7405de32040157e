// Explains lagging replicas, refused appends and other problems.
#include "net/explain/advice.hpp"
#include "net/explain/explain.hpp"
#include "net/explain/human.hpp"
#include "net/explain/retirement_text.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>

namespace cairn::console {

namespace {

/// Under load a few entries are always in flight, but none for this long.
constexpr std::uint64_t k_voter_lag_ms_max = 1'000;
/// For a leader that does not tell the time.
constexpr std::uint64_t k_near_entries = 512;
constexpr std::size_t k_troubles_told = 6;
/// A connection without an acknowledgement for this long is losing packets. One or two
/// retransmissions take less time.
constexpr std::uint64_t k_stuck_ms = 1'500;
/// A node is reachable if it was heard from within this time.
constexpr std::uint64_t k_heard_ms = 2'000;
/// A node that is refused ends sooner. Only that tells it apart, as repeated refusals get no event.
constexpr std::int64_t k_refused_start_ms = 5'000;

/// Bytes that the follower is missing; empty if the logs cannot be compared.
std::string left_text(const node_view& leader, const node_view* follower) {
  if (follower == nullptr || follower->silent || !follower->log || !leader.log) return {};
  if (follower->log->lowest_offset() != leader.log->lowest_offset()) return {};
  if (leader.log->size_bytes() <= follower->log->size_bytes()) return {};
  return fmt::format(", {} left",
                     bytes_text(leader.log->size_bytes() - follower->log->size_bytes()));
}

std::string contact_text(const v1::RaftPeer& peer) {
  return peer.last_contact_ms() == k_no_contact_ms ? "never in this term"
                                                   : duration_text(peer.last_contact_ms()) + " ago";
}

std::uint64_t behind_of(const node_view& leader, const v1::RaftPeer& peer) {
  const auto last = leader.raft.last_index();
  return last > peer.match_index() ? last - peer.match_index() : 0;
}

/// True if the node's latest start was refused, because it did not come with the member's data.
bool has_lost_its_data(const situation& seen, const std::string& node) {
  return std::ranges::any_of(seen.nodes, [&](const node_view& witness) {
    bool is_refused = false;
    std::int64_t linked_ms = 0;  // since when it has been linked without a refusal; 0: it is not
    const auto has_stayed = [&](std::int64_t until_ms) {
      return linked_ms != 0 && until_ms - linked_ms > k_refused_start_ms;
    };
    for (const auto& event : witness.events) {
      const auto field = [&](const char* name) {
        return event.fields().contains(name) ? event.fields().at(name) : std::string();
      };
      if (field("node") != node) continue;
      // At another address than the member's, it may be a stranger with the same id.
      if (event.text().contains("another data directory, at " + field("address") + '.')) {
        is_refused = true;
        linked_ms = 0;
      } else if (event.kind() == "link") {
        is_refused = is_refused && !has_stayed(event.time_ms());
        linked_ms = field("state") == "up" ? event.time_ms() : 0;
      }
    }
    return is_refused && !has_stayed(seen.now_ms);
  });
}

constexpr std::string_view k_lost_data = "It was started without its data, and was refused.";

std::string advice_for_lost_data(const std::string& node) {
  return fmt::format(
      "Mount the right disk. If the data is lost, run 'cairn cluster remove {}' once there is a "
      "leader, and start it again.",
      node);
}

/// Why the peer lags; empty: it does not. `advice` goes with it.
std::string why_behind(const situation& seen, const node_view& leader, const v1::RaftPeer& peer,
                       std::string& advice) {
  const auto* view = node_in(seen, peer.node());
  const auto behind = behind_of(leader, peer);
  const auto lag = !match_is_known(peer) ? std::string("has not reported its progress yet")
                   : behind == 0         ? std::string("has all entries so far")
                                         : fmt::format("is {} {} behind", count_text(behind),
                                               behind == 1 ? "entry" : "entries");
  const auto who = peer.node();
  const bool here = view != nullptr && !view->silent;
  if (here && !view->no_raft && view->raft.fenced()) {
    advice = advice_for_fence(who, view->raft.fence_reason());
    return fmt::format("{} {}: its log is fenced ({}).", who, behind == 0 ? "stores nothing" : lag,
                       view->raft.fence_reason());
  }
  if (here && !view->no_raft && view->raft.disk_full()) {
    advice = k_advice_full;
    return fmt::format("{} {}: its disk is full ({}).", who, lag, view->raft.disk_full_reason());
  }
  const bool late = peer.last_contact_ms() == k_no_contact_ms ||
                    peer.last_contact_ms() > leader.raft.election_timeout_ms();
  // A node that SWIM has marked as failed may still have a recent contact, or none at all.
  const auto* member = member_in(seen, who);
  const bool given_up = member != nullptr && member->state() == "failed";
  if (!here && (late || given_up || !peer.linked())) {
    const bool is_empty = has_lost_its_data(seen, who);
    advice =
        is_empty ? advice_for_lost_data(who) : fmt::format("Restart {} or check the network.", who);
    return fmt::format(
        "{} is unreachable: {}; last contact {}. {}", who, absence_text(seen, who),
        contact_text(peer),
        is_empty ? std::string(k_lost_data)
                 : fmt::format("It {}, and can catch up only if it still has its data.", lag));
  }
  if (late) {
    advice = "Check the network between them.";
    return fmt::format("{} is running, but {} has no contact with it (last contact {}{}). It {}.",
                       who, leader.node, contact_text(peer), peer.linked() ? "" : ", no link", lag);
  }
  advice = k_advice_catching_up;
  if (peer.state() == "snapshot") {
    return fmt::format(
        "{} {}: {} is sending a snapshot, because the missing entries are no longer in its log.",
        who, lag, leader.node);
  }
  if (peer.state() == "probe" && (behind > 0 || !match_is_known(peer))) {
    return fmt::format("{} {}: {} is searching for the last entry that both logs share.", who, lag,
                       leader.node);
  }
  // Over a distance, many entries are in flight.
  const bool is_near = peer.lag_ms() == 0 ? peer.standby() || behind <= k_near_entries
                                          : peer.lag_ms() <= (peer.standby() ? k_standby_lag_ms_max
                                                                             : k_voter_lag_ms_max);
  if (is_near) return {};
  if (peer.lag_grows()) advice = "Check its disk and its link, or slow the writers down.";
  return fmt::format("{} {}{} and {}: {} in flight{}.", who, lag,
                     peer.lag_ms() == 0 ? "" : fmt::format(" ({})", duration_text(peer.lag_ms())),
                     peer.lag_grows() ? "falling further behind" : "catching up",
                     bytes_text(peer.in_flight_bytes()), left_text(leader, view));
}

finding explain_standby(const v1::RaftPeer& peer, const node_view* own) {
  if (peer.lag_ms() <= k_standby_lag_ms_max && own != nullptr && !own->facts.unready().empty()) {
    return {k_topic_replicas, weight::note,
            fmt::format("{} is a standby, but it is not ready, and may be unfit for a recovery.",
                        peer.node()),
            "If its disk is full, add space. Deletions free it only after undo_ms."};
  }
  if (peer.lag_ms() <= k_standby_lag_ms_max && !match_is_known(peer)) {
    return {k_topic_replicas, weight::note,
            fmt::format("{} is a standby. This leader does not know its lag yet.", peer.node()),
            "Check that it runs, and the link between the sites."};
  }
  if (peer.lag_ms() <= k_standby_lag_ms_max) {
    return {k_topic_replicas, weight::good,
            fmt::format("{} is a standby, {}. It does not vote.", peer.node(),
                        peer.lag_ms() == 0 ? "with all committed entries"
                                           : duration_text(peer.lag_ms()) + " behind")};
  }
  return {k_topic_replicas, weight::bad,
          fmt::format(
              "The standby {} lags by {}: a recovery from it would lose the writes of that time.",
              peer.node(), duration_text(peer.lag_ms())),
          "Check that it runs, its disk, and the link between the sites."};
}

/// Finds connections that lose large messages but not small ones.
void explain_lossy_links(const situation& seen, std::vector<finding>& into) {
  for (const auto& one : seen.nodes) {
    if (one.silent || one.no_raft) continue;
    for (const auto& peer : one.raft.peers()) {
      const bool heard = peer.last_contact_ms() <= k_heard_ms;
      if (!peer.linked() || !heard || peer.stuck_ms() < k_stuck_ms) continue;
      into.push_back(
          {k_topic_replicas, weight::bad,
           fmt::format("Large messages from {} to {} have not arrived for {}, but small ones do.",
                       one.node, peer.node(), duration_text(peer.stuck_ms())),
           "Check for a smaller MTU or a packet filter between them."});
    }
  }
}

void add_writes(std::vector<finding>& into, weight how, std::string text) {
  into.push_back({k_topic_writes, how, std::move(text)});
}

bool queue_is_full(const v1::RaftState& raft) {
  return raft.queued_bytes_max() > 0 && raft.queued_bytes() >= raft.queued_bytes_max() / 10 * 9;
}

/// Why the node refuses appends; empty: it accepts them. `advice` goes with it.
std::string why_refused(const node_view& one, std::string& advice) {
  const auto& raft = one.raft;
  const auto& facts = one.facts;
  advice = k_advice_join;
  if (facts.cluster_id().empty()) {
    return fmt::format("it is not a member of a cluster yet{}{}",
                       facts.unready().empty() ? "" : ": ",
                       facts.unready().empty() ? std::string() : facts.unready(0));
  }
  if (one.no_raft) return "it has no replica of the log: " + one.no_raft->detail;
  if (raft.fenced()) {
    advice = advice_for_fence(one.node, raft.fence_reason());
    return fmt::format("its log is fenced: {}", raft.fence_reason());
  }
  if (raft.disk_full()) {
    advice = k_advice_full;
    return fmt::format("its disk is full: {}", raft.disk_full_reason());
  }
  if (queue_is_full(raft)) {
    advice = "Slow the writers down. 'cairn console -c trace' finds the slow step.";
    return fmt::format(
        "its queue is full ({} of {} waiting to be written), and clients are asked to retry later",
        bytes_text(raft.queued_bytes()), bytes_text(raft.queued_bytes_max()));
  }
  advice = k_advice_journal;
  if (!raft.refuses().empty()) return raft.refuses();
  if (!facts.unready().empty()) return facts.unready(0);
  return {};
}

}  // namespace

std::vector<std::string> lagging_in(const situation& seen) {
  std::vector<std::string> names;
  const auto* leader = leader_in(seen);
  if (leader == nullptr) return names;
  for (const auto& peer : leader->raft.peers()) {
    if (std::string advice; !why_behind(seen, *leader, peer, advice).empty())
      names.push_back(peer.node());
  }
  return names;
}

void explain_replicas(const situation& seen, std::vector<finding>& into) {
  explain_lossy_links(seen, into);
  const auto* leader = leader_in(seen);
  if (leader == nullptr) {
    std::string text = "Without a leader it is unknown which replicas are behind. Their logs:";
    for (const auto& one : seen.nodes) {
      if (one.silent || one.no_raft) continue;
      text += fmt::format(" {} up to entry {} (committed {}),", one.node,
                          count_text(one.raft.last_index()), count_text(one.raft.commit_index()));
    }
    if (text.ends_with(":")) text = "No node reports the state of its replica.";
    if (text.ends_with(",")) text.back() = '.';
    into.push_back({k_topic_replicas, weight::note, std::move(text)});
    return;
  }
  std::vector<std::string> fine;
  std::uint64_t furthest = 0;
  for (const auto& peer : leader->raft.peers()) {
    std::string advice;
    auto why = why_behind(seen, *leader, peer, advice);
    if (why.empty()) {
      fine.push_back(peer.node());
      furthest = std::max(furthest, behind_of(*leader, peer));
    } else {
      into.push_back({k_topic_replicas, weight::bad, std::move(why), advice});
    }
    if (peer.standby()) {
      into.push_back(explain_standby(peer, node_in(seen, peer.node())));
    } else if (peer.role() == "learner") {
      into.push_back(
          {k_topic_replicas, weight::note,
           fmt::format("{} is a learner: it becomes a voter once it has caught up.", peer.node()),
           k_advice_catching_up});
    }
  }
  const auto voters = 1 + std::ranges::count(leader->raft.peers(), "voter", &v1::RaftPeer::role);
  const auto answering =
      1 + std::ranges::count_if(leader->raft.peers(), [&](const auto& peer) {
        const auto* view = node_in(seen, peer.node());
        return peer.role() == "voter" &&
               ((view != nullptr && !view->silent) || std::ranges::count(fine, peer.node()) > 0);
      });
  if (answering < voters && answering == voters / 2 + 1) {
    into.push_back({k_topic_replicas, weight::bad, "Appends stop if another node fails.",
                    "Stop no other node."});
  }
  if (leader->raft.peers().empty()) {
    into.push_back({k_topic_replicas, weight::note,
                    fmt::format("{} is the only replica: there is no other copy.", leader->node),
                    "To survive the loss of its disk, start two more nodes with --join."});
  } else if (!fine.empty()) {
    std::sort(fine.begin(), fine.end());
    into.push_back(
        {k_topic_replicas, weight::good,
         fmt::format("{} {} up with {} ({}).", names_text(fine),
                     fine.size() == 1 ? "keeps" : "keep", leader->node,
                     furthest == 0 ? std::string("nothing is missing")
                                   : fmt::format("at most {} {} in flight", count_text(furthest),
                                                 furthest == 1 ? "entry" : "entries"))});
  }
}

void explain_writes(const situation& seen, std::vector<finding>& into) {
  const auto* leader = leader_in(seen);
  std::vector<std::string> taking;
  std::size_t refusing = 0;
  for (const auto& one : seen.nodes) {
    if (one.silent) continue;
    std::string advice;
    const auto why = why_refused(one, advice);
    if (why.empty()) {
      taking.push_back(one.node);
      continue;
    }
    ++refusing;
    into.push_back({k_topic_writes, weight::bad,
                    fmt::format("{} refuses appends: {}.", one.node, why), advice});
  }
  if (leader == nullptr) {
    into.push_back({k_topic_writes, weight::bad,
                    "No leader answers: an append waits briefly for one, then fails.",
                    k_advice_election});
    return;
  }
  if (!taking.empty()) {
    auto passing = taking;
    std::erase(passing, leader->node);
    add_writes(
        into, refusing == 0 ? weight::good : weight::note,
        fmt::format("{} {} appends{}.", names_text(taking),
                    taking.size() == 1 ? "accepts" : "accept",
                    passing.empty()
                        ? std::string()
                        : fmt::format(" ({} {} them to {})", names_text(passing),
                                      passing.size() == 1 ? "forwards" : "forward", leader->node)));
  }
  const auto& raft = leader->raft;
  if (raft.waiting_appends() > 0 && raft.queued_bytes() > 0) {
    add_writes(into, weight::note,
               fmt::format("The leader's queue holds {} ({} of {}).",
                           count_of(raft.waiting_appends(), "append"),
                           bytes_text(raft.queued_bytes()), bytes_text(raft.queued_bytes_max())));
  }
}

/// A revocation in a file that does not load has no effect, so this is a problem until it loads.
static void explain_reloads(const node_view& one, std::vector<finding>& into) {
  std::map<std::string, const v1::Event*> last;
  for (const auto& event : one.events) {
    if (event.fields().contains("reload")) last[event.fields().at("reload")] = &event;
  }
  for (const auto& [files, event] : last) {
    if (event->severity() != "error") continue;
    into.push_back(
        {k_topic_nodes, weight::bad, fmt::format("{} {}", one.node, event->text()),
         "Correct the file before the node restarts. The node's user must be able to read it."});
  }
}

void explain_nodes(const situation& seen, std::vector<finding>& into) {
  for (const auto& one : seen.nodes) {
    if (one.silent) {
      auto text = fmt::format("{} is unreachable: {}.", one.node, absence_text(seen, one.node));
      const bool is_empty = has_lost_its_data(seen, one.node);
      if (is_empty) text.append(" ").append(k_lost_data);
      into.push_back({k_topic_nodes, weight::bad, std::move(text),
                      is_empty ? advice_for_lost_data(one.node) : k_advice_down});
      continue;
    }
    for (const auto& why : one.facts.unready()) {
      into.push_back(
          {k_topic_nodes, weight::bad, fmt::format("{} is not ready: {}.", one.node, why),
           why == one.raft.fence_reason()
               ? advice_for_fence(one.node, why)
               : "If this lasts, read its journal; 'journalctl -k' shows a disk that hangs."});
    }
    explain_reloads(one, into);
    for (const auto& clock : one.raft.wrong_clocks()) {
      into.push_back(
          {k_topic_nodes, weight::bad,
           fmt::format("The clock of {} is {} {} the majority. Timestamps and expiry are not "
                       "affected.",
                       clock.node(),
                       duration_text(static_cast<std::uint64_t>(std::abs(clock.ahead_ms()))),
                       clock.ahead_ms() > 0 ? "ahead of" : "behind"),
           "Correct it, for example with NTP."});
    }
    const auto free_bytes = one.facts.disk_free_bytes();
    if (one.facts.disk_bytes() > 0 && free_bytes < one.facts.disk_bytes() / 20) {
      into.push_back(
          {k_topic_nodes, weight::note,
           fmt::format("{} has only {} of free disk space.", one.node, bytes_text(free_bytes)),
           k_advice_full});
    }
  }
  explain_memory(seen, into);
  std::vector<std::pair<std::string, const v1::Event*>> troubles;
  for (const auto& one : seen.nodes) {
    for (const auto& event : one.events) {
      const bool recent = event.time_ms() > seen.now_ms - k_recent_ms;
      const bool trouble = event.kind() == "fault" || event.kind() == "disk" ||
                           event.kind() == "backpressure" || event.severity() == "error";
      if (recent && trouble && !event.fields().contains("reload"))
        troubles.emplace_back(one.node, &event);
    }
  }
  const auto skipped = troubles.size() > k_troubles_told ? troubles.size() - k_troubles_told : 0;
  for (std::size_t i = skipped; i < troubles.size(); ++i) {
    const auto& [node, event] = troubles[i];
    into.push_back(
        {k_topic_nodes, weight::note,
         fmt::format("{}, {}: {}", node, age_text(event->time_ms(), seen.now_ms), event->text())});
  }
}

}  // namespace cairn::console
