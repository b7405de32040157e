// Disk space on the leader: reserves it ahead, and decides what is still written on a full disk.
// See docs/internals/adr/0061-a-way-out-of-a-full-disk.md. A quota is a full disk for one prefix.
// The memory_guard is a quota for the size of the state, and refuses in the same way.

#include "actors/raft/quorum.hpp"
#include "actors/replica/replica.hpp"
#include "actors/state/rules/quota_rules.hpp"
#include "actors/state/stream_state.hpp"
#include "storage/segment/frame.hpp"

#include <algorithm>

namespace cairn::actors {
namespace {

/// Smallest reservation, so that a full disk keeps some space for the node's other files.
constexpr std::uint64_t k_room_least_bytes = k_mib_bytes;
/// Pause after a failed reservation ahead of need.
constexpr std::uint64_t k_room_pause_ticks = 20;
/// Caps the space needed for a refused group, as a multiple of the normal reserve.
constexpr std::uint64_t k_room_missed_factor = 8;
/// Pause between leadership transfers for a full disk, because all disks may be full.
constexpr std::uint64_t k_transfer_pause_ticks = 100;

}  // namespace

// Reserves space for waiting appends that do not fit, or refills the normal reserve. Any node with
// a full disk retries until it has space.
void replica::ask_for_room() {
  const bool full = room_missed_bytes_ > 0;
  if (reserving_ || core_.fenced()) return;
  if (!leads() && !full) {
    // The leader may send nothing until this node has room, so no write would show that.
    if (!room_.is_short || writing_ || room_pause_ticks_ > 0) return;
    room_pause_ticks_ = k_room_pause_ticks;
    return reserve({0, room_use::frees}, 0);
  }
  if (retry_persist_ns_ != 0) return;  // retrying the write also tests for space
  std::uint64_t wanted_bytes = 0;
  if (leads() && !writing_ && !transfer_) {
    if (control_wanted_ && !has_room_for(k_control_bytes_max) &&
        std::exchange(control_may_reserve_, false))
      return reserve({k_control_bytes_max, room_use::frees}, 0);
    if (!waiting_.empty() && waiting_.front().needs_reserve) return ask_for_reserve();
    for (const waiting_item& item : waiting_)
      wanted_bytes += item.room_bytes();
  }
  if (wanted_bytes > 0 && !has_room_for(wanted_bytes)) {
    return reserve(
        {std::max(wanted_bytes, std::min(k_room_least_bytes, config_.room_wanted_bytes))},
        waiting_.size());
  }
  const bool enough = room_.bytes >= config_.room_wanted_bytes / 4 && !full;
  if (enough || room_pause_ticks_ > 0) return;
  reserve({full ? room_missed_bytes_ : config_.room_wanted_bytes}, 0);
}

void replica::reserve(const reserve_room& wanted, std::size_t items) {
  out_.reserve = reserving_ = wanted;
  reserving_items_ = items;
}

// Asks for exactly the room of the first waiting writes that have the same use.
void replica::ask_for_reserve() {
  if (has_room_for(waiting_.front().room_bytes())) return;
  // Copies of a deletion all seem to free space until the first is applied.
  const room_use use = use_of(waiting_.front());
  if (use == room_use::frees && !open_.empty()) return;
  reserve_room wanted{0, use};
  std::size_t count = 0;
  for (const waiting_item& item : waiting_) {
    if (count > 0 && (use == room_use::frees || !item.needs_reserve || use_of(item) != use)) break;
    wanted.bytes += item.room_bytes();
    ++count;
  }
  reserve(wanted, count);
}

room_use replica::use_of(const waiting_item& item) {
  byte_span rest = item.item.payload.span();
  CAIRN_CHECK(proto::next_write(rest, write_), "a malformed append was admitted");
  return streams_->with_state(
      [this](const stream_state& state, const auto&) { return state.use_of(write_[0]); });
}

// Empty if this node does not lead, or if its own disk is the only limit.
std::string replica::why_majority_lacks_room() const {
  const auto is_short = [this](const auto& peer) {
    return !peer.second && members().is_voter(peer.first);
  };
  const auto has_room = [this](raft::node_id node) {
    const auto peer = had_room_ns_.find(node);
    if (peer == had_room_ns_.end()) return node == config_.core.self;
    return peer->second &&
           now_.monotonic_ns - *peer->second < config_.core.election_ticks * config_.tick_ns;
  };
  if (!leads() || std::ranges::none_of(had_room_ns_, is_short) ||
      raft::is_quorum(members(), has_room))
    return {};
  return "a follower's disk is full, and too few other members are up and have room. Add disk "
         "space, or delete or trim streams";
}

// Entries that no majority can store would keep a later deletion from being committed.
void replica::spare_followers_room() {
  const std::string why = why_majority_lacks_room();
  if (why.empty()) return;
  for (waiting_item& item : std::exchange(waiting_, {})) {
    if (use_of(item) == room_use::frees) {
      waiting_.push_back(std::move(item));
    } else {
      refuse_for_room(item, errc::disk_full, why);
    }
  }
}

// The retry of a stored append needs no space: its receipt is committed.
void replica::refuse_for_room(const waiting_item& item, errc code, const std::string& detail) {
  byte_span rest = item.item.payload.span();
  CAIRN_CHECK(proto::next_write(rest, write_), "a malformed append was admitted");
  auto receipt = streams_->with_state(
      [this](const stream_state& state, const auto&) { return state.receipt_of(write_); });
  if (!receipt) return refuse(item, code, detail);
  answer_unwritten(item, *std::move(receipt));
}

void replica::answer_unwritten(const waiting_item& item, append_outcome outcome) {
  if (outcome.code == errc::quota_exceeded || outcome.code == errc::overloaded)
    note_refusal(item.item);
  outcome.id = item.item.id;
  answer({item.from, std::move(outcome), item.item.payload.size(), item.item.queue},
         facts_at(visible_));
}

bool replica::any_quota_is_reached() const {
  return streams_->with_state(
      [](const stream_state& state, const auto&) { return state.quotas().any_is_reached(); });
}

bool replica::stop_at_quota(waiting_item& item) {
  byte_span rest = item.item.payload.span();
  CAIRN_CHECK(proto::next_write(rest, write_), "a malformed append was admitted");
  auto refusal = streams_->with_state([this](const stream_state& state, const auto&) {
    auto over =
        state.quotas().any_is_reached() ? refuse_for_quota(state.tables(), write_) : std::nullopt;
    return over ? over : streams_->memory.admit(state.tables(), write_);
  });
  if (!refusal) return false;
  if (write_[0].is<proto::op::append>() && may_be_retry(write_)) {
    possible_retries_.push_back({std::move(item), *std::move(refusal)});
  } else {
    answer_unwritten(item, *std::move(refusal));
  }
  return true;
}

// They wait outside the queue, so that other prefixes go on. Call it after proposing.
void replica::settle_possible_retries() {
  streams_->memory.follow_log(core_.log().last_index(), visible_);
  std::erase_if(possible_retries_, [this](possible_retry& one) {
    if (!one.last) one.last = core_.log().last();
    const bool still_leads = leads() && fence_reason_.empty() && one.last->term == core_.term();
    if (!still_leads || one.last->index > visible_) {
      if (still_leads && one.waiting.item.deadline_ns >= now_.monotonic_ns) return false;
      refuse(one.waiting, errc::outcome_unknown,
             "a quota or the memory is used up, and the leader could not tell if an earlier "
             "attempt is stored");
      return true;
    }
    byte_span rest = one.waiting.item.payload.span();
    CAIRN_CHECK(proto::next_write(rest, write_), "a malformed append was admitted");
    const auto known = streams_->with_state([this](const stream_state& state, const auto&) {
      return outcome_despite_quota(state.tables(), write_);
    });
    answer_unwritten(one.waiting, known.value_or(one.refusal));
    return true;
  });
}

// Require at least the normal reserve: less would soon run out.
void replica::disk_is_full(std::uint64_t refused_bytes) {
  if (room_missed_bytes_ == 0) out_.disk_full = true;
  room_missed_bytes_ = std::max({room_missed_bytes_, refused_bytes, config_.room_wanted_bytes});
}

void replica::room_is_found(std::uint64_t reserved_bytes) {
  if (room_missed_bytes_ == 0 || retry_persist_ns_ != 0) return;  // a write may still not fit
  if (reserved_bytes < room_missed_bytes_) {
    room_pause_ticks_ = 0;  // partial success: try for the rest
    return;
  }
  room_missed_bytes_ = 0;
  out_.disk_full = false;
}

void replica::room_reserved(errc code, const std::string& detail, const write_room& room) {
  const reserve_room asked = std::exchange(reserving_, {}).value_or(reserve_room{});
  const bool ordinary = asked.use == room_use::ordinary;
  room_ = room;
  if (code == errc::none) {
    if (ordinary) return room_is_found(asked.bytes);
    // `room` leaves out what is held back. This is just enough for those that have asked.
    room_ = {std::max(room.bytes, asked.bytes),
             std::max<std::uint64_t>({room.frames, reserving_items_, 1}), room.is_short};
    return;
  }
  no_room_ = detail;
  if (asked.use == room_use::minor)
    no_room_ += "; to free space, delete a stream, or trim at least 64 KiB at once";
  room_pause_ticks_ = k_room_pause_ticks;
  if (reserving_items_ == 0) return;
  // Other storage errors are not the client's fault.
  const errc reason = code == errc::disk_full ? code : errc::internal;
  std::uint64_t refused_bytes =
      std::min(asked.bytes, k_room_missed_factor * config_.room_wanted_bytes);
  std::uint64_t used_bytes = 0;
  for (waiting_item& item : std::exchange(waiting_, {})) {
    const bool fits =
        used_bytes + item.room_bytes() <= room_.bytes && waiting_.size() < room_.frames;
    if (!fits && use_of(item) <= asked.use) {
      refuse_for_room(item, reason, no_room_);
      refused_bytes = std::max(refused_bytes, item.room_bytes());
      continue;
    }
    if (fits) used_bytes += item.room_bytes();
    item.needs_reserve = !fits;
    waiting_.push_back(std::move(item));
  }
  if (reason != errc::disk_full) return;
  disk_is_full(refused_bytes);
  yield_leadership();
}

raft::node_id replica::successor(bool needs_room, raft::node_id only) const {
  raft::node_id best;
  if (!leads() || transfer_ || now_.monotonic_ns < next_transfer_ns_) return best;
  log_index most;
  for (const auto& [node, peer] : core_.status().peers) {
    if (!peer.active || !members().is_voter(node) || peer.match <= most) continue;
    if (only != raft::k_nobody && node != only) continue;
    const auto room = had_room_ns_.find(node);
    if (needs_room && (room == had_room_ns_.end() || !room->second)) continue;
    best = node;
    most = peer.match;
  }
  return best;
}

// Another node may still have space.
void replica::yield_leadership() {
  const raft::node_id next = successor(false, raft::k_nobody);
  if (next == raft::k_nobody) return;
  next_transfer_ns_ = now_.monotonic_ns + k_transfer_pause_ticks * config_.tick_ns;
  transfer(k_own_request, next);
}

// The pause doubles each time, because all nodes may be slow.
bool replica::yield_for_slowness(raft::node_id to) {
  constexpr std::uint64_t k_pause_ns_max = 600'000'000'000;
  if (now_.monotonic_ns < slow_paused_to_ns_) return false;
  const raft::node_id next = successor(true, to);  // a slow leader is better than a full one
  if (next == raft::k_nobody) return false;
  slow_pause_ns_ = std::max(std::min(2 * slow_pause_ns_, k_pause_ns_max),
                            k_transfer_pause_ticks * config_.tick_ns);
  slow_paused_to_ns_ = now_.monotonic_ns + slow_pause_ns_;
  transfer(k_own_request, next);
  return true;
}

}  // namespace cairn::actors
