// The follower's side of the log: paper 5.3.

#include "actors/raft/core.hpp"

#include <algorithm>

namespace cairn::raft {
namespace {

constexpr std::string_view k_entries_lost =
    "entries that this node has acknowledged are missing from its log: its disk lost them, or was "
    "restored from an older copy";
constexpr std::string_view k_vote_forgotten =
    "another node leads in the same term, so a voter forgot its vote: it may have been restored "
    "from "
    "an older copy of its disk";

}  // namespace

// Handles a message from this term's leader. @returns false if the term has two leaders.
bool core::accept_leader(const message& m) {
  // A node voted twice, so entries with the same index and term may differ.
  if (role_ == role::leader && !committed_in_term()) {
    fence(notice_kind::history_differs, m.from, k_vote_forgotten);
    return false;
  }
  if (role_ == role::leader || (leader_ != k_nobody && leader_ != m.from)) {
    refuse(m, "a second leader in one term");
    return false;
  }
  if (role_ != role::follower) {
    become_follower(term_, m.from);
  } else {
    follow(m.from);
  }
  election_elapsed_ticks_ = 0;
  // Messages sent before the connection closed may still arrive. Only later ones show that the
  // leader is alive.
  if (lost_leader() && lost_ticks_ >= config_.heartbeat_ticks) lost_leader_ = k_nobody;
  return true;
}

void core::handle(const message& m, append_request& body) {
  if (!accept_leader(m)) return;
  if (!body.entries.empty() && unpersisted_bytes_ > config_.unpersisted_bytes_max) return;
  const log_index verified(body.prev.index.value() + body.entries.size());
  // Before the start of the log everything is committed, hence equal to the leader's.
  if (body.prev.index >= log_.start().index && !log_.contains(body.prev)) {
    if (body.prev.index <= commit_) return contradicted_by(m.from);
    send(m.from, append_response{false, body.prev.index, log_.last_agreement(body.prev)});
    return;
  }
  if (!take_entries(m, body)) return;
  received_ = std::max(received_, verified);
  // Commit only what this message has verified: later entries in our log may conflict with the
  // leader's.
  if (const log_index commit = std::min(body.commit, verified); commit > commit_) {
    set_commit(commit);
  }
  const log_index acknowledged = std::max(verified, commit_);
  send(m.from, append_response{true, acknowledged, {}}, persist_.covering(acknowledged));
}

// Appends the new entries. A delayed request may end within our log: nothing is removed unless an
// entry conflicts. @returns false if the message contradicts a committed entry.
bool core::take_entries(const message& m, append_request& body) {
  for (entry& e : body.entries) {
    const std::optional<term_id> mine = log_.term_of(e.index);
    if (mine == e.term || e.index < log_.start().index) continue;
    if (e.index <= commit_) {
      contradicted_by(m.from);
      return false;
    }
    if (contradicts_offsets(e)) {
      refuse(m, "an entry's offset contradicts the log");
      return false;
    }
    if (mine) truncate_log(e.index, e.base_offset);
    if (e.kind == entry_kind::config) {
      auto config = decode_configuration(e.payload);
      CAIRN_CHECK(config.ok(), "malformed() let a bad configuration pass");
      configs_.append(e.index, std::move(*config));
    }
    append_to_log(std::move(e));
  }
  return true;
}

// Our entries before `e` match the leader's, so the offsets must match too. Storage checks entries
// that are no longer in memory.
bool core::contradicts_offsets(const entry& e) const {
  const std::optional<record_offset> mine = log_.offset_after(prior(e.index));
  if (mine) return *mine != e.base_offset;
  return e.base_offset < log_.start_offset() || e.base_offset > log_.next_offset();
}

void core::handle(const message& m, const heartbeat_request& body) {
  if (!accept_leader(m) || !still_has(m, body.last) || !follow_commit(body.commit)) return;
  send(m.from, heartbeat_response{body.round, received_});
}

void core::handle(const message& m, const commit_notice& body) {
  if (accept_leader(m)) follow_commit(body.commit);
}

// `commit` never exceeds what we acknowledged in this term. @returns false if the log is shorter.
// It has then lost durable entries, and counting this replica could lose committed ones.
bool core::follow_commit(log_index commit) {
  if (commit > log_.last_index()) {
    fence(notice_kind::entries_lost, config_.self, k_entries_lost);
    return false;
  }
  if (commit > commit_) set_commit(commit);
  return true;
}

// `acknowledged` is the last entry that the leader believes this replica has, committed or not.
// @returns false if it is gone: the disk lost it, or was restored from an older copy.
bool core::still_has(const message& m, log_position acknowledged) {
  if (acknowledged.index > log_.last_index()) {
    fence(notice_kind::entries_lost, config_.self, k_entries_lost);
    return false;
  }
  const std::optional<term_id> mine = log_.term_of(acknowledged.index);
  if (acknowledged.index.value() == 0 || !mine || mine == acknowledged.term) return true;
  contradicted_by(m.from);
  return false;
}

// Happens only if a voter lost entries or votes, for example after a restore from an old disk
// image. This replica cannot know which records are right, so it keeps its data and stops serving.
void core::contradicted_by(node_id node) {
  fence(notice_kind::history_differs, node,
        "another node replaces entries that were committed, so acknowledged records were lost: a "
        "node may have been restored from an older copy of its disk");
}

}  // namespace cairn::raft
