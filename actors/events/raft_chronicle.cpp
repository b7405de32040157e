#include "actors/events/raft_chronicle.hpp"

#include "actors/recorder/describe.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <bit>
#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// Refusals within this time of each other belong to one episode.
constexpr std::uint64_t k_episode_gap_ns = 2'000'000'000;
/// Beyond this, links of nodes that have left are forgotten.
constexpr std::size_t k_links_max = 128;

// In the largest unit that gives at least 2.
std::string span_text(std::int64_t ms) {
  const auto seconds = static_cast<std::uint64_t>(std::abs(ms)) / 1'000;
  if (seconds >= 2 * 86'400) return fmt::format("{} days", seconds / 86'400);
  if (seconds >= 2 * 3'600) return fmt::format("{} hours", seconds / 3'600);
  if (seconds >= 2 * 60) return fmt::format("{} minutes", seconds / 60);
  return fmt::format("{} s", seconds);
}

}  // namespace

raft_chronicle::raft_chronicle(storage::env& clock, event_source events, const raft_peers& names,
                               raft::node_id number, std::string self)
    : clock_(&clock),
      events_(std::move(events)),
      names_(names),
      number_(number),
      self_(std::move(self)),
      since_ms_(clock.now_ms()) {}

std::string raft_chronicle::name(raft::node_id node) const {
  if (node == raft::k_nobody) return {};
  if (node == number_ && !self_.empty()) return self_;
  auto known = names_.name_of(node);
  return known.empty() ? fmt::format("number {}", node.value()) : clean_text(known);
}

std::string raft_chronicle::names_of(const raft::node_set& nodes) const {
  std::string text;
  for (const raft::node_id node : nodes)
    text += (text.empty() ? "" : ", ") + name(node);
  return text.empty() ? "none" : text;
}

std::uint64_t raft_chronicle::silence_ms(raft::node_id node) const {
  const auto found = heard_ns_.find(node);
  if (found == heard_ns_.end()) return k_unknown;
  return (clock_->monotonic_ns() - found->second) / 1'000'000;
}

// The hub reports links in order. The number of members limits this map.
void raft_chronicle::link(const std::string& node, bool up, const std::string& reason) {
  if (links_.size() >= k_links_max && links_.count(node) == 0) {
    std::erase_if(links_, [](const auto& known) { return !known.second.up; });
    if (links_.size() >= k_links_max) return;
  }
  links_[node] = {up, clock_->monotonic_ns(), reason};
}

// --- elections -----------------------------------------------------------------------------------

void raft_chronicle::elections(const std::vector<raft::election_step>& steps) {
  for (const raft::election_step& one : steps)
    take(one);
}

// One election lasts from the end of one leadership to the next, over any number of terms.
v1::Election& raft_chronicle::record_of(const raft::election_step& step) {
  if (!elections_.empty()) {
    auto& last = elections_.back();
    if (last.leader().empty() || last.term() == step.term.value()) {
      last.set_term(std::max(last.term(), step.term.value()));
      return last;
    }
  }
  if (elections_.size() == k_elections_max) elections_.pop_front();
  auto& fresh = elections_.emplace_back();
  ++election_counts_[step.cause];
  fresh.set_term(step.term.value());
  fresh.set_time_ms(clock_->now_ms());
  fresh.set_cause(std::string(to_string(step.cause)));
  fresh.set_previous(name(step.previous));
  fresh.set_silence_ms(step.previous == number_ ? k_unknown : silence_ms(step.previous));
  fresh.set_detail(why(step, fresh.silence_ms()));
  return fresh;
}

void raft_chronicle::take(const raft::election_step& step) {
  const bool known = !elections_.empty() && elections_.back().leader().empty();
  // A node that has just started may learn of an election, but not of its cause.
  if (step.stage == raft::election_stage::vacant && step.cause == raft::election_cause::start &&
      !known)
    return;
  auto& about = record_of(step);
  const auto candidate = name(step.candidate);
  switch (step.stage) {
    case raft::election_stage::asks:
      // It counts only without an earlier pre-vote, as when leadership was transferred.
      if (about.attempts() > 0 && step.cause != raft::election_cause::transfer) return;
      [[fallthrough]];
    case raft::election_stage::stands:
      about.set_attempts(about.attempts() + 1);
      about.set_candidate(candidate);
      return stood(step, about);
    case raft::election_stage::vacant:
      if (!candidate.empty()) about.set_candidate(candidate);
      if (!known) ended(step, about);
      return;
    case raft::election_stage::lost:
      if (!std::has_single_bit(about.attempts())) return;
      events_.info(event_kind::election)
          .field("term", step.term.value())
          .field("node", candidate)
          .field("outcome", "lost")
          .say("{} was not elected in term {}", candidate, step.term.value());
      return;
  }
}

log_line raft_chronicle::election_event(const raft::election_step& step,
                                        const v1::Election& about) const {
  using enum raft::election_cause;
  const bool planned = step.cause == start || step.cause == only_voter || step.cause == transfer ||
                       step.cause == leader_removed;
  // A learner is not asked for its vote, so a transfer is only a higher term to it. If the cause is
  // a failure, the candidate or the old leader warns.
  const bool is_bystander = step.cause == higher_term && step.previous != number_ &&
                            step.stage == raft::election_stage::vacant;
  auto line =
      events_
          .at(planned || is_bystander ? log_level::info : log_level::warning, event_kind::election)
          .field("term", step.term.value())
          .field("cause", to_string(step.cause))
          .field("node", about.candidate())
          .field("previous", about.previous());
  if (about.silence_ms() == k_unknown) return line;
  return std::move(line).field("silence_ms", about.silence_ms());
}

// An isolated node may try for hours, so only the 1st, 2nd, 4th, 8th ... attempt is reported.
void raft_chronicle::stood(const raft::election_step& step, v1::Election& about) {
  if (!std::has_single_bit(about.attempts())) return;
  election_event(step, about)
      .field("attempt", about.attempts())
      .say("{} is standing for election in term {}: {}{}", about.candidate(), step.term.value(),
           about.detail(),
           about.attempts() > 1 ? fmt::format(" (attempt {})", about.attempts()) : "");
}

void raft_chronicle::ended(const raft::election_step& step, const v1::Election& about) {
  auto text = about.previous().empty()
                  ? fmt::format("term {} has started", step.term.value())
                  : fmt::format("{} is no longer the leader", about.previous());
  if (!about.candidate().empty()) {
    text += fmt::format(", {} is standing for election in term {}", about.candidate(),
                        step.term.value());
  }
  election_event(step, about).say("{}: {}", text, about.detail());
}

std::string raft_chronicle::why(const raft::election_step& step, std::uint64_t silence_ms) const {
  const auto previous = name(step.previous);
  auto text = explain_cause(step.cause, previous,
                            silence_ms == k_unknown ? "" : fmt::format("{} ms", silence_ms));
  const auto link = links_.find(previous);
  if (link == links_.end()) return text;
  if (step.cause == raft::election_cause::no_heartbeat) {
    if (link->second.up) return text + ", although the link to it is up";
    const auto ago_ms = (clock_->monotonic_ns() - link->second.since_ns) / 1'000'000;
    text += fmt::format("; the link to it closed {} ms ago", ago_ms);
  }
  return link->second.reason.empty() ? text : text + " (" + link->second.reason + ")";
}

void raft_chronicle::lead(const raft::leadership& now) {
  const auto before = std::exchange(leadership_, now);
  if (before.as != now.as) since_ms_ = clock_->now_ms();
  if (now.leader == raft::k_nobody) return;
  if (before.leader == now.leader && before.term == now.term) return;
  leader_since_ms_ = clock_->now_ms();
  const auto leader = name(now.leader);
  std::string previous;
  std::string_view cause;
  if (!elections_.empty() && elections_.back().leader().empty()) {
    auto& election = elections_.back();
    // If this node had only missed a leader that was in office, its reason is not why that one won.
    const bool was_starting = election.cause() == to_string(raft::election_cause::start);
    const bool has_stayed = leader == election.previous() && now.term.value() < election.term();
    if (has_stayed || (was_starting && now.leader != number_)) {
      elections_.pop_back();
    } else {
      election.set_leader(leader);
      election.set_term(now.term.value());
      previous = election.previous();
      cause = election.cause();
    }
  }
  events_.info(event_kind::leader)
      .field("term", now.term.value())
      .field("leader", leader)
      .field("previous", previous)
      .field("cause", cause)
      .say("{} is the leader in term {}{}", leader, now.term.value(),
           previous.empty() ? "" : " (previously " + previous + ")");
}

// --- members -------------------------------------------------------------------------------------

void raft_chronicle::members(const raft::configuration& before, const raft::configuration& after) {
  std::string text;
  const auto say = [&text](const std::string& what) { text += (text.empty() ? "" : "; ") + what; };
  for (const raft::node_id node : after.members()) {
    if (!before.contains(node)) {
      say(fmt::format("{} joined as a {}", name(node), after.is_voter(node) ? "voter" : "learner"));
    } else if (after.is_voter(node) && !before.is_voter(node)) {
      say(fmt::format("{} was promoted to voter", name(node)));
    } else if (!after.is_voter(node) && before.is_voter(node)) {
      say(fmt::format("{} is now a learner", name(node)));
    }
  }
  for (const raft::node_id node : before.members())
    if (!after.contains(node)) say(fmt::format("{} was removed", name(node)));
  if (after.joint() && !before.joint()) {
    say(fmt::format("changing the voters from {} to {} (joint configuration)",
                    names_of(after.outgoing), names_of(after.voters)));
  } else if (before.joint() && !after.joint()) {
    say(fmt::format("the voters are now {}", names_of(after.voters)));
  }
  if (text.empty()) return;  // only an address has changed
  events_.info(event_kind::membership)
      .field("voters", names_of(after.voters))
      .field("learners", names_of(after.learners))
      .field("joint", after.joint())
      .say("{}", text);
}

// --- problems ------------------------------------------------------------------------------------

void raft_chronicle::disk_full(bool full, const std::string& reason) {
  if (full) {
    events_.error(event_kind::disk)
        .sparsely()
        .field("state", "full")
        .field("reason", reason)
        .say("the disk is full: appends are refused, reads still work. Free or add disk space.");
  } else {
    events_.info(event_kind::disk)
        .sparsely()
        .field("state", "room")
        .say("the disk has free space again: appends are accepted");
  }
}

void raft_chronicle::backpressure(std::uint64_t refused, std::uint64_t queued_bytes,
                                  std::uint64_t queued_bytes_max) {
  const auto before = std::exchange(refused_, refused);
  const bool more = before != refused;
  const auto now_ns = clock_->monotonic_ns();
  if (more && refusing_.begun_ns == 0) {
    refusing_ = {now_ns, now_ns, before};
    events_.warning(event_kind::backpressure)
        .field("state", "begun")
        .field("queued_bytes", queued_bytes)
        .field("queued_bytes_max", queued_bytes_max)
        .say("appends are refused because the queue is full ({} of {} bytes)", queued_bytes,
             queued_bytes_max);
  } else if (more) {
    refusing_.last_ns = now_ns;
  } else if (refusing_.begun_ns != 0 && now_ns - refusing_.last_ns >= k_episode_gap_ns) {
    const auto took_ms = (refusing_.last_ns - refusing_.begun_ns) / 1'000'000;
    const auto count = refused - refusing_.before;
    events_.info(event_kind::backpressure)
        .field("state", "ended")
        .field("refused", count)
        .field("took_ms", took_ms)
        .say("appends are accepted again; {} were refused within {} ms", count, took_ms);
    refusing_ = {};
  }
}

void raft_chronicle::clocks(const std::vector<clock_difference>& before,
                            const std::vector<clock_difference>& now) {
  for (const clock_difference& one : now) {
    if (std::ranges::count(before, one.node, &clock_difference::node) > 0) continue;
    events_.warning(event_kind::fault)
        .field("node", name(one.node))
        .field("clock_ahead_ms", one.ms)
        .say(
            "the clock of {} is {} {} the majority. Timestamps of records are not affected. "
            "Correct the clock, for example with NTP.",
            name(one.node), span_text(one.ms), one.ms > 0 ? "ahead of" : "behind");
  }
  for (const clock_difference& one : before) {
    if (std::ranges::count(now, one.node, &clock_difference::node) > 0) continue;
    events_.info(event_kind::fault)
        .field("node", name(one.node))
        .field("clock_ahead_ms", 0)
        .say("the clock of {} is correct again", name(one.node));
  }
}

// --- reports -------------------------------------------------------------------------------------

void raft_chronicle::fill(raft_report& report, raft::node_id vote, v1::RaftState& shown) const {
  const raft::node_id leader = report.lead.leader;
  shown.set_voted_for(name(vote));
  shown.set_node(name(number_));
  shown.set_leader(name(leader));
  shown.set_since_ms(since_ms_);
  shown.set_leader_since_ms(leader == raft::k_nobody ? 0 : leader_since_ms_);
  shown.set_last_contact_ms(leader == number_ ? k_unknown : silence_ms(leader));
  const raft::configuration& config = *report.members;
  for (const raft::node_id node : config.members()) {
    if (node == number_) continue;
    const auto link = links_.find(names_.name_of(node));
    auto& one = *shown.add_peers();
    one.set_number(node.value());
    one.set_node(clean_text(names_.name_of(node)));
    one.set_role(raft::holds(config.voters, node)     ? "voter"
                 : raft::holds(config.outgoing, node) ? "outgoing"
                                                      : "learner");
    one.set_linked(link != links_.end() && link->second.up);
    one.set_last_contact_ms(silence_ms(node));
  }
  for (const v1::Election& election : elections_) {
    auto& one = *shown.add_elections() = election;
    if (one.silence_ms() == k_unknown) one.clear_silence_ms();
  }
  report.election_counts = election_counts_;
}

}  // namespace cairn::actors
