#include "actors/replica/replica.hpp"

#include "actors/replica/promotion.hpp"
#include "proto/cluster_context.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// Delay before retrying a write on a full disk.
constexpr std::uint64_t k_retry_write_ns = 200'000'000;

template <class T>
void move_to_end(std::vector<T>& to, std::vector<T>& from) {
  if (to.empty()) {
    to = std::move(from);
  } else {
    to.insert(to.end(), std::make_move_iterator(from.begin()), std::make_move_iterator(from.end()));
  }
}

// A full window should commit in one heartbeat, and must stay well below a stall.
write_window window_of(const replica_config& config) {
  const std::uint64_t heartbeat_ns = config.core.heartbeat_ticks * config.tick_ns;
  const std::uint64_t stall_ns = config.core.disk_stall_ticks * config.tick_ns;
  return {config.window, heartbeat_ns, std::max(heartbeat_ns, stall_ns / 2)};
}

}  // namespace

replica::replica(const replica_config& config, const raft::boot_state& boot,
                 raft::random_source& random, std::vector<raft::entry> unapplied)
    : config_(config),
      core_(config.core, boot, random, config.recorder.get()),
      incarnation_(random.next()),
      core_visible_(std::max(boot.start.index, boot.committed)),
      visible_(core_visible_),
      published_(boot.committed > boot.start.index ? boot.committed_offset : boot.start_offset),
      clock_(config.core.self, boot.last_timestamp_ms, config.clock_set_from_ms),
      streams_(config.streams ? config.streams : std::make_shared<applied_streams>()),
      unapplied_(unapplied.begin(), unapplied.end()),
      first_position_(streams_->summary().applied.first_position),
      window_(window_of(config)) {
  CAIRN_CHECK(config_.tick_ns > 0, "tick_ns must be positive");
  if (boot.next_offset == record_offset{}) {
    clock_.trust_first_reading();  // there is nothing to lose
  } else {
    clock_.keep_doubting(streams_->summary().doubted_ms);
  }
  follow_flags();
  access_at_ = last_unapplied_access();
  follow_access();
  if (config_.starts_retired) {
    static_cast<void>(take_ready());  // an only voter shows all that it has stored
  } else {
    elect_sole_voter();
  }
}

// The only voter does not need to wait for an election timeout.
void replica::elect_sole_voter() {
  if (members().voters != raft::node_set{config_.core.self} || members().joint()) return;
  for (std::uint32_t i = 0; i <= 2 * config_.core.election_ticks; ++i) {
    if (core_.as() != raft::role::follower) return;
    core_.step(raft::tick{});
  }
}

log_range replica::range() const {
  return {std::min(first_position_, published_), published_};
}

// Two of the longest election timeouts.
std::uint64_t replica::hold_ns() const {
  return 4 * config_.core.election_ticks * config_.tick_ns;
}

void replica::tick(bool behind) {
  core_.step(raft::tick{behind});
  watch_clocks();
  access_fence_.advance(streams_->access_epoch(), now_.monotonic_ns);
  sweep_waiting();  // reads forward_paused_ to see if the leader was reachable
  forward_paused_ = false;
  ask_again_ = true;
  if (room_pause_ticks_ > 0) --room_pause_ticks_;
  watch_expiry();
  watch_subscriptions();
  judge_links();
  lose_transferred();
  sweep_open();
  sweep_forwards();
  sweep_barriers();
}

replica_effects replica::take() {
  if (last_tick_ns_ == 0) last_tick_ns_ = now_.monotonic_ns;  // the first tick can be late too
  retry_persist();
  // A new leader, an available snapshot or a trim that has waited can create more work.
  for (bool more = true; more;) {
    propose_control();
    keep_order();
    propose_waiting();
    forward_waiting();
    ask_reads();
    more = take_ready();
  }
  settle_possible_retries();
  settle_reads();
  release_held();
  ask_for_room();
  gather_outcomes();
  wake_waiting();
  commit_notices_.filter(out_.messages, now_.monotonic_ns);
  standby_batches_.filter(out_.messages, core_.term(), core_.commit_index(), now_.monotonic_ns);
  out_.take_at_ns = standby_batches_.due_ns(commit_notices_.due_ns());
  lags_.committed(core_.commit_index(), now_.monotonic_ns);
  out_.range = range();
  return std::exchange(out_, {});
}

// @returns true if there is new work.
bool replica::take_ready() {
  raft::ready ready = core_.take_ready();
  if (ready.visible) core_visible_ = *ready.visible;
  publish_visible();
  for (raft::message& m : ready.messages) {
    m.clock_ms = std::max<unix_ms>(now_.wall_ms, 1);
    m.short_of_room = room_.is_short;
    m.round_trip_us = static_cast<std::uint32_t>(link_pace_.own_us());
    if (const auto* const sent = std::get_if<raft::append_request>(&m.body)) {
      for (const raft::entry& e : sent->entries)
        link_pace_.sent(e.payload.size());
    }
  }
  move_to_end(out_.messages, ready.messages);
  move_to_end(out_.loads, ready.loads);
  if (ready.persist) {
    CAIRN_CHECK(!writing_, "a second write while one is in flight");
    follow_write(*ready.persist);
    writing_ = std::make_shared<const raft::persist_batch>(std::move(*ready.persist));
    out_.persist = writing_;
    if (leads() && !writing_->entries.empty()) pace_.write_begins(now_.monotonic_ns);
  } else if (writing_ && !writing_->entries.empty() &&
             core_.commit_index() >= writing_->entries.back().index) {
    pace_.overtaken(now_.monotonic_ns);
  }
  const auto& told = core_.configs().latest();
  const raft::log_position at{told.index, core_.log().term_of(told.index).value_or(term_id{})};
  const bool changed = std::exchange(members_at_, at) != at;
  out_.members_changed |= changed;
  const bool was_committed = std::exchange(members_committed_, at.index <= core_.commit_index());
  if (changed || members_version_ == 0 || members_committed_ != was_committed) {
    const auto context = proto::decode_cluster_context(members().context.span());
    members_version_ = context ? context->version : config_.version_assumed;
    standby_batches_.set_standbys(standbys_since(core_.configs(), core_.commit_index()));
  }
  apply_visible();
  take_proposals(ready.proposals);
  take_reads(ready.reads);
  take_notices(ready.notices);
  move_to_end(out_.notices, ready.notices);
  if (!ready.elections.empty())
    was_chosen_ = ready.elections.back().cause == raft::election_cause::transfer;
  move_to_end(out_.elections, ready.elections);
  if (ready.lead) take_leadership(*ready.lead);
  give_snapshots(ready.snapshots);
  // Applying frees the window, and shows a new leader its quotas.
  const bool may_propose = leads() && !writing_ && !waiting_.empty();
  return ready.lead.has_value() || !ready.snapshots.empty() ||
         (ready.visible && (may_propose || trim_is_due()));
}

void replica::take_leadership(const raft::leadership& lead) {
  out_.lead = lead;
  pace_ = {};
  link_pace_.begin_term(was_chosen_);
  window_ = window_of(config_);
  if (leads()) {
    lose_transferred();
    lags_.leads_from(core_.log().last_index());
    window_.proposed(core_.log().last_index(), 0, now_.monotonic_ns);  // shows the quickest commit
  }
  ask_again_ = true;
  forward_paused_ = false;
  if (!leads()) return_remote_appends();
  // The old leader still answers forwarded appends, unless it is down. After a transfer it is
  // probably up, so it gets more time.
  const std::uint64_t give_up_ns =
      now_.monotonic_ns + (was_chosen_ ? hold_ns() : config_.core.election_ticks * config_.tick_ns);
  for (auto& [batch, sent] : forwards_) {
    if (sent.to != lead.leader || sent.term != lead.term)
      sent.give_up_ns = std::min(sent.give_up_ns, give_up_ns);
  }
}

void replica::take_notices(const std::vector<raft::notice>& notices) {
  for (const raft::notice& n : notices) {
    const bool fenced =
        n.kind == raft::notice_kind::entries_lost || n.kind == raft::notice_kind::history_differs;
    if (fenced && fence_reason_.empty()) {
      fence_reason_ = std::string(n.detail);
      refuse_waiting(errc::unavailable, fence_reason_);
    }
    const bool done = n.kind == raft::notice_kind::transfer_done;
    if (!done && n.kind != raft::notice_kind::transfer_aborted) continue;
    if (!transfer_ || transfer_->second != n.node) continue;
    if (transfer_->first == k_own_request) {
      transfer_.reset();
      continue;
    }
    out_.requests.push_back({.id = transfer_->first,
                             .code = done ? errc::none : errc::unavailable,
                             .detail = std::string(n.detail)});
    transfer_.reset();
  }
}

// For entries found on disk at startup, only the end offset is known. They are published once all
// of them are visible, or the rest has been replaced.
void replica::publish_visible() {
  if (core_visible_ <= visible_) return;
  const auto end = core_.log().offset_after(core_visible_);
  if (!end) return;
  visible_ = core_visible_;
  CAIRN_CHECK(*end >= published_, "published to {}, but {} is visible", published_.value(),
              end->value());
  out_.publish = published_ = *end;
  out_.publish_last = visible_;
}

// --- storage -------------------------------------------------------------------------------------

void replica::retry_persist() {
  if (retry_persist_ns_ == 0 || now_.monotonic_ns < retry_persist_ns_ || core_.fenced()) return;
  retry_persist_ns_ = 0;
  out_.persist = writing_;
}

void replica::persisted(raft::persist_ticket ticket, errc code, const std::string& detail,
                        const write_room& room) {
  if (!writing_ || writing_->ticket != ticket || core_.fenced()) return;
  if (code == errc::disk_full) {
    room_ = room;
    no_room_ = detail;
    retry_persist_ns_ = now_.monotonic_ns + k_retry_write_ns;
    disk_is_full(0);
    release_early();
    return;
  }
  if (code != errc::none) return fence(detail);
  room_ = room;
  writing_.reset();
  core_.step(raft::persist_done{ticket});
  judge_disk();
}

void replica::judge_disk() {
  const std::optional<slow_disk> slow = pace_.write_ends(now_.monotonic_ns);
  if (slow && yield_for_slowness(raft::k_nobody)) out_.yielded = slow;
}

void replica::fence(const std::string& reason) {
  fence_reason_ = reason;
  core_.step(raft::persist_failed{});
  for (open_frame& frame : std::exchange(open_, {}))
    lose(frame, "the leader's disk failed before the append was applied");
  refuse_waiting(errc::unavailable, fence_reason_);
}

void replica::sends_old(raft::node_id node, log_index index, unix_ms timestamp_ms) {
  if (timestamp_ms <= 0) return;
  const auto age_ms = static_cast<std::uint64_t>(std::max<unix_ms>(log_time() - timestamp_ms, 0));
  lags_.sends_old(node, index, age_ms, now_.monotonic_ns);
}

void replica::loaded(raft::node_id peer, std::uint64_t request, std::vector<raft::entry> entries) {
  const auto first = std::ranges::find(entries, raft::entry_kind::data, &raft::entry::kind);
  if (first != entries.end()) sends_old(peer, first->index, first->timestamp_ms);
  core_.step(raft::entries_loaded{peer, request, std::move(entries)});
}

void replica::log_trimmed(log_index last_removed, record_offset start_offset) {
  if (core_.fenced() || last_removed <= core_.log().start().index) return;
  core_.step(raft::log_trimmed{last_removed, start_offset});
}

// --- other nodes ---------------------------------------------------------------------------------

void replica::receive(raft::node_id from, raft::message m) {
  if (m.from != from) {
    out_.notices.push_back(
        {raft::notice_kind::message_refused, from, "sent in the name of another node"});
    return;
  }
  if (m.clock_ms > 0) clock_.heard(from, m.clock_ms);
  had_room_ns_[from] = m.short_of_room ? std::nullopt : std::optional(now_.monotonic_ns);
  link_pace_.heard(from, members().is_voter(from) ? m.round_trip_us : 0);
  if (std::holds_alternative<raft::read_index_request>(m.body)) awaited_by(from);
  if (!defers_snapshot(m)) core_.step(std::move(m));
}

void replica::awaited_by(raft::node_id node) {
  commit_notices_.awaited_by(node, now_.monotonic_ns);
  standby_batches_.awaited_by(node, now_.monotonic_ns);
}

void replica::link_changed(raft::node_id node, bool up) {
  lags_.link_changed(node, up);
  if (!up) had_room_ns_.erase(node);
  if (!up) link_pace_.heard(node, 0);
  core_.step(raft::link_changed{node, up});
  if (up) {
    access_fence_.close(streams_->access_epoch());
    forward_paused_ = false;
  } else {
    lose_forwards(node, "the link to the leader was lost before it reported the append's outcome");
  }
}

void replica::set_round_trips(const std::map<raft::node_id, std::uint64_t>& by_node) {
  std::vector<std::uint64_t> times_us;
  for (const auto& [node, time_us] : by_node) {
    if (raft::holds(members().voters, node)) times_us.push_back(time_us);
  }
  std::ranges::sort(times_us);
  const std::size_t needed = members().voters.size() / 2;  // besides this node
  const bool is_known = needed > 0 && needed <= times_us.size();
  link_pace_.measured(is_known ? std::clamp<std::uint64_t>(times_us[needed - 1], 1, UINT32_MAX)
                               : 0);
}

void replica::judge_links() {
  if (!leads()) return;
  const std::optional<slow_link> slow =
      link_pace_.judge(open_bytes_ >= window_.bytes(), now_.monotonic_ns);
  if (slow && yield_for_slowness(slow->nearer)) out_.yielded_to = slow;
}

// --- the group -----------------------------------------------------------------------------------

void replica::change_membership(std::uint64_t request, std::vector<raft::member_change> changes,
                                shared_bytes context) {
  const raft::proposal_id id(++last_proposal_);
  changes_.emplace(id, request);
  core_.step(raft::change_membership{id, std::move(changes), std::move(context)});
}

void replica::take_requests(const raft::proposal_answer& answer) {
  const auto found = changes_.find(answer.id);
  if (found == changes_.end()) return;
  request_answer out{.id = found->second, .code = errc::none, .detail = {}};
  if (answer.outcome == raft::proposal_outcome::not_done) {
    out.code = answer.reason;
    out.detail = std::string(answer.detail);
  } else if (answer.outcome == raft::proposal_outcome::unknown) {
    out.code = errc::outcome_unknown;
    out.detail = "leadership was lost before the change was known to be committed";
  }
  changes_.erase(found);
  out_.requests.push_back(std::move(out));
}

void replica::transfer(std::uint64_t request, raft::node_id target) {
  if (transfer_) {
    out_.requests.push_back({.id = request,
                             .code = errc::unavailable,
                             .detail = "a leadership transfer is already in progress"});
    return;
  }
  transfer_ = {request, target};
  // A backlog has waited for the disk so far, so its time to wait for a leader begins only now.
  if (leads()) {
    for (waiting_item& item : waiting_)
      item.held_until_ns = now_.monotonic_ns + hold_ns();
  }
  core_.step(raft::transfer_leadership{target});
}

// --- shutdown ------------------------------------------------------------------------------------

std::string replica::why_not() const {
  return fence_reason_.empty() ? close_reason_ : fence_reason_;
}

std::string replica::why_refused() const {
  if (auto why = why_not(); !why.empty()) return why;
  if (clock_.is_missing()) return std::string(log_clock::k_not_set);
  if (disk_full() && (leads() || core_.leader() == raft::k_nobody)) {
    return "the disk is full: " + no_room_;
  }
  if (core_.leader() != raft::k_nobody) return why_majority_lacks_room();
  return fmt::format("no leader is known: appends are refused after waiting {} ms",
                     hold_ns() / 1'000'000);
}

void replica::close(const std::string& reason) {
  if (close_reason_.empty()) close_reason_ = reason;
}

bool replica::drained() const {
  return waiting_count() == 0 && open_items_ == 0 && forwards_.empty() && held_.empty() &&
         possible_retries_.empty() && barrier_count_ == 0;
}

void replica::abandon(const std::string& reason) {
  close(reason);
  refuse_waiting(errc::unavailable, reason);
  for (const possible_retry& one : std::exchange(possible_retries_, {}))
    refuse(one.waiting, errc::outcome_unknown, reason);
  for (open_frame& frame : std::exchange(open_, {}))
    lose(frame, reason);
  while (!forwards_.empty())
    lose_forwards(forwards_.begin()->second.to, reason);
  for (held_answer& held : std::exchange(held_, {}))
    answer(held.item, held.facts);
  end_all_barriers(reason);
}

// To the core, this is like a disk that stores nothing more.
void replica::retire(const std::string& reason) {
  core_.step(raft::persist_failed{});
  abandon(reason);
}

}  // namespace cairn::actors
