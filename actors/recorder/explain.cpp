#include "actors/recorder/explain.hpp"

#include "actors/raft/quorum.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::actors {
namespace {

using raft::role;

class explainer {
public:
  explainer(const replay_step& step, const raft::core_config& config, const node_namer& name)
      : before_(step.before), after_(step.after), config_(config), name_(name) {
    if (const auto& election = step.election) {
      cause_ =
          ": " + explain_cause(election->cause,
                               election->previous == raft::k_nobody ? "" : name(election->previous),
                               fmt::format("{} ticks", election->silent_ticks));
    }
    if (step.recorded->in) {
      message_ = std::get_if<raft::message>(&*step.recorded->in);
      ticked_ = std::holds_alternative<raft::tick>(*step.recorded->in);
    }
  }

  std::vector<explained_change> all() {
    roles();
    if (after_.as == before_.as) terms();
    votes();
    leaders();
    transfers();
    topic_ = change_topic::log;
    commits();
    logs();
    topic_ = change_topic::peers;
    peers();
    return std::move(lines_);
  }

private:
  template <class... Args>
  void say(fmt::format_string<Args...> text, Args&&... args) {
    lines_.push_back({topic_, fmt::format(text, std::forward<Args>(args)...)});
  }

  template <class T>
  [[nodiscard]] const T* body() const {
    return message_ == nullptr ? nullptr : std::get_if<T>(&message_->body);
  }

  // Lists nodes by name.
  [[nodiscard]] std::string names(const std::vector<raft::node_id>& nodes) const {
    std::string text;
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      if (i > 0) text += i + 1 == nodes.size() ? " and " : ", ";
      text += name_(nodes[i]);
    }
    return text.empty() ? "nobody" : text;
  }

  [[nodiscard]] std::string no_winner() const {
    return fmt::format(": its election for term {} had no winner in {} ticks", before_.term.value(),
                       before_.election_elapsed_ticks + 1);
  }

  [[nodiscard]] std::string timeout() const {
    return fmt::format("election timeout {}, chosen from [{}, {})", before_.election_timeout_ticks,
                       config_.election_ticks, 2 * config_.election_ticks);
  }

  // The votes for this node, including the one in this input.
  [[nodiscard]] std::vector<raft::node_id> voters_for_us() const {
    std::vector<raft::node_id> nodes;
    const auto add = [&nodes](raft::node_id node) {
      if (std::find(nodes.begin(), nodes.end(), node) == nodes.end()) nodes.push_back(node);
    };
    for (const auto& [node, granted] : before_.votes) {
      if (granted) add(node);
    }
    const auto* vote = body<raft::vote_response>();
    if (vote != nullptr && vote->granted) add(message_->from);
    if (vote == nullptr) add(before_.self);
    std::sort(nodes.begin(), nodes.end());
    return nodes;
  }

  [[nodiscard]] std::string of_voters(std::size_t count) const {
    if (after_.config.joint()) return "a quorum of both configurations";
    const std::size_t all = after_.config.voters.size();
    return fmt::format("{} of {} voters, {} needed", count, all, raft::majority_of(all));
  }

  void roles() {
    if (after_.as == before_.as) {
      const bool again = ticked_ && after_.as == role::pre_candidate &&
                         after_.election_elapsed_ticks <= before_.election_elapsed_ticks;
      if (again) {
        say("repeats its pre-vote for term {}: no quorum has answered in {} ticks",
            after_.term.value() + 1, before_.election_elapsed_ticks + 1);
      }
      return;
    }
    switch (after_.as) {
      case role::pre_candidate:
        say("becomes a pre-candidate{} ({}). Starts a pre-vote for term {}",
            before_.as == role::candidate ? no_winner() : cause_, timeout(),
            after_.term.value() + 1);
        return;
      case role::candidate:
        return becomes_candidate();
      case role::leader:
        return becomes_leader();
      case role::follower:
        return becomes_follower();
    }
  }

  void becomes_candidate() {
    if (body<raft::vote_response>() != nullptr) {
      const auto yes = voters_for_us();
      say("becomes a candidate for term {}: {} would vote for it ({})", after_.term.value(),
          names(yes), of_voters(yes.size()));
      return;
    }
    say("becomes a candidate for term {}{}", after_.term.value(), cause_);
  }

  void becomes_leader() {
    const auto yes = voters_for_us();
    say("becomes the leader of term {}: {} voted for it ({}). Appends entry {} of its own term, "
        "which is needed to commit earlier entries",
        after_.term.value(), names(yes), of_voters(yes.size()), after_.last.index.value());
  }

  void becomes_follower() {
    const std::string was(name_of(before_.as));
    if (after_.fenced && !before_.fenced) {
      say("stops permanently and is no longer {}: {}", was, fence_reason());
    } else if (after_.term > before_.term) {
      say("is no longer {}: {} has term {}, higher than {}", was, sender(), after_.term.value(),
          before_.term.value());
    } else if (before_.as == role::leader) {
      std::vector<raft::node_id> silent;
      for (const auto& [node, peer] : before_.peers) {
        if (!peer.heard) silent.push_back(node);
      }
      say("steps down{}{}", cause_,
          ticked_ && !silent.empty() ? fmt::format(" (silent: {})", names(silent)) : "");
    } else if (after_.leader != raft::k_nobody) {
      say("is no longer {}: {} is the leader of term {} and sent {}", was, name_(after_.leader),
          after_.term.value(), a_message());
    } else {
      const auto* vote = body<raft::vote_response>();
      const bool refused = vote != nullptr && !vote->granted;
      say("gives up its candidacy{}", refused ? fmt::format(": after the refusal of {} it can no "
                                                            "longer get a quorum",
                                                            name_(message_->from))
                                              : std::string());
    }
  }

  [[nodiscard]] std::string sender() const {
    return message_ == nullptr ? std::string("another node")
                               : fmt::format("{} of {}", a_message(), name_(message_->from));
  }

  // "an append-request".
  [[nodiscard]] std::string a_message() const {
    if (message_ == nullptr) return "a message";
    const std::string_view name = raft::name_of(message_->body);
    const bool vowel = std::string_view("aeiou").find(name.front()) != std::string_view::npos;
    return fmt::format("{} {}", vowel ? "an" : "a", name);
  }

  [[nodiscard]] std::string fence_reason() const {
    return message_ == nullptr ? "a write has failed, so the contents of the disk are unknown"
                               : fmt::format(
                                     "{} knows of committed entries that are missing here, so this "
                                     "log has lost acknowledged entries",
                                     name_(message_->from));
  }

  void terms() {
    if (after_.term == before_.term) return;
    if (message_ != nullptr) {
      say("changes to term {} from {} because of {}", after_.term.value(), before_.term.value(),
          sender());
    }
  }

  void votes() {
    const auto* answer = body<raft::vote_response>();
    const bool asking = after_.as == role::pre_candidate || after_.as == role::candidate;
    if (answer != nullptr && !answer->granted && asking && after_.as == before_.as) {
      say("{} {} for it; see the recording of {} for the reason", name_(message_->from),
          answer->pre ? "would not vote" : "does not vote", name_(message_->from));
      return;
    }
    const auto* request = body<raft::vote_request>();
    if (request == nullptr) return;
    const std::string who = name_(message_->from);
    if (!request->pre && after_.vote == message_->from &&
        (before_.vote != after_.vote || before_.term != after_.term)) {
      say("votes for {} in term {}: it has not voted in this term, and the log of {} (up to {}, "
          "term {}) is at least as new as its own (up to {}, term {})",
          who, after_.term.value(), who, request->last.index.value(), request->last.term.value(),
          after_.last.index.value(), after_.last.term.value());
      return;
    }
    const bool lease =
        before_.leader != raft::k_nobody && before_.election_elapsed_ticks < config_.election_ticks;
    if (message_->term > before_.term && lease && !request->transfer) {
      say("ignores {}: it heard from its leader {} {} ticks ago, less than {}", who,
          name_(before_.leader), before_.election_elapsed_ticks, config_.election_ticks);
      return;
    }
    if (message_->term < before_.term) {
      say("refuses {}: term {} is over; the current term is {}", who, message_->term.value(),
          before_.term.value());
    } else if (!not_behind(request->last)) {
      say("refuses {}: its log (up to {}, term {}) is behind this one (up to {}, term {})", who,
          request->last.index.value(), request->last.term.value(), after_.last.index.value(),
          after_.last.term.value());
    } else if (request->pre) {
      say("would vote for {} in term {}: it has no leader, and the log of {} is at least as new as "
          "its own",
          who, message_->term.value(), who);
    } else if (after_.vote != message_->from) {
      say("refuses {}: {}", who,
          after_.vote == raft::k_nobody ? std::string("this term already has a leader")
                                        : fmt::format("it has voted in term {} for {}",
                                                      after_.term.value(), name_(after_.vote)));
    }
  }

  // Paper 5.4.1.
  [[nodiscard]] bool not_behind(const raft::log_position& other) const {
    return other.term > before_.last.term ||
           (other.term == before_.last.term && other.index >= before_.last.index);
  }

  void leaders() {
    const bool same = after_.leader == before_.leader;
    if (same || after_.as != role::follower || after_.leader == raft::k_nobody) return;
    if (before_.as != role::follower && after_.term == before_.term) return;  // already reported
    say("follows {} in term {}: {}", name_(after_.leader), after_.term.value(),
        message_ == nullptr ? "it is the leader"
                            : fmt::format("only the leader of a term sends {}", a_message()));
  }

  void commits() {
    if (after_.commit == before_.commit) return;
    if (after_.as != role::leader) {
      say("commits up to {}, as reported by {}", after_.commit.value(),
          message_ == nullptr ? "the leader" : name_(message_->from));
      return;
    }
    std::vector<raft::node_id> have;
    for (const raft::node_id node : after_.config.voters) {
      const auto peer = after_.peers.find(node);
      const bool known = peer != after_.peers.end();
      const log_index match =
          node == after_.self ? after_.durable : (known ? peer->second.match : log_index{});
      if (match >= after_.commit) have.push_back(node);
    }
    say("commits up to {}: durable on {} ({})", after_.commit.value(), names(have),
        of_voters(have.size()));
  }

  void logs() {
    const auto* append = body<raft::append_request>();
    if (append != nullptr && after_.leader == message_->from && !append->entries.empty() &&
        after_.last == before_.last && after_.commit == before_.commit &&
        append->entries.back().index > before_.last.index) {
      say("refuses the entries: its log has {} at {}",
          append->prev.index > before_.last.index ? "nothing" : "another entry",
          append->prev.index.value());
    }
    if (after_.last.index < before_.last.index ||
        (append != nullptr && append->prev.index < before_.last.index &&
         after_.last.term > before_.last.term)) {
      say("replaces uncommitted entries at the end of its log by those of the leader of term {}",
          after_.term.value());
    }
    if (after_.start.index > before_.start.index && body<raft::snapshot_request>() != nullptr) {
      say("restarts its log after {}: {} no longer has the missing entries",
          after_.start.index.value(), name_(message_->from));
    }
    if (after_.config_index != before_.config_index) {
      say("uses the configuration of entry {}: voters {}{}{}", after_.config_index.value(),
          names(after_.config.voters),
          after_.config.learners.empty() ? "" : ", learners " + names(after_.config.learners),
          after_.config.joint() ? ", jointly with " + names(after_.config.outgoing) : "");
    }
  }

  void transfers() {
    if (after_.fenced && !before_.fenced && before_.as == role::follower) {
      say("stops permanently: {}", fence_reason());
    }
    if (after_.transferee != raft::k_nobody && before_.transferee == raft::k_nobody) {
      say("transfers leadership to {} and accepts no proposals meanwhile",
          name_(after_.transferee));
    }
    if (after_.transferee == raft::k_nobody && before_.transferee != raft::k_nobody &&
        after_.as == role::leader) {
      say("remains the leader: {} did not take over within {} ticks", name_(before_.transferee),
          config_.election_ticks);
    }
    if (ticked_ && after_.stall_ticks == config_.disk_stall_ticks &&
        before_.stall_ticks < after_.stall_ticks && after_.as == before_.as &&
        after_.as != raft::role::leader) {
      say("does not stand for election until its disk completes the write of {} ticks ago",
          after_.stall_ticks);
    }
  }

  void peers() {
    for (const auto& [node, peer] : after_.peers) {
      const auto was = before_.peers.find(node);
      if (was == before_.peers.end() || was->second.state == peer.state) continue;
      if (peer.state == raft::send_state::replicate) {
        say("streams to {}: their logs match up to {}", name_(node), peer.match.value());
      } else if (peer.state == raft::send_state::probe) {
        say("probes {} from {}: the last common entry is unknown", name_(node), peer.next.value());
      } else {
        say("{} needs a snapshot: this log no longer has its missing entries", name_(node));
      }
    }
  }

  const raft::core_status& before_;
  const raft::core_status& after_;
  const raft::core_config& config_;
  const node_namer& name_;
  std::string cause_;  // of an election that this step starts, with ": " before it
  const raft::message* message_ = nullptr;
  bool ticked_ = false;
  change_topic topic_ = change_topic::election;
  std::vector<explained_change> lines_;
};

}  // namespace

std::vector<explained_change> explain(const replay_step& step, const raft::core_config& config,
                                      const node_namer& name) {
  return explainer(step, config, name).all();
}

}  // namespace cairn::actors
