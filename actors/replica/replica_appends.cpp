// Appends on the leader: queued, proposed, and answered.

#include "actors/replica/replica.hpp"
#include "storage/segment/frame.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// Appends share an entry up to this size. A larger one has its own.
constexpr std::uint64_t k_merged_payload_bytes = 64 * k_kib_bytes;
/// Smallest reservation, so that a full disk keeps some space for the node's other files.
constexpr std::uint64_t k_room_least_bytes = k_mib_bytes;
/// Pause after a failed reservation ahead of need.
constexpr std::uint64_t k_room_pause_ticks = 20;
/// Caps the space needed for a refused group, as a multiple of the normal reserve.
constexpr std::uint64_t k_room_missed_factor = 8;
/// Pause between leadership transfers for a full disk, because all disks may be full.
constexpr std::uint64_t k_transfer_pause_ticks = 100;

}  // namespace

void replica::append(client_token client, std::vector<append_item> items) {
  for (append_item& item : items)
    wait({{client, {}, 0, 0}, std::move(item), now_.monotonic_ns + hold_ns()});
}

void replica::wait(waiting_item item) {
  if (const std::string why = why_not(); !why.empty()) {
    return refuse(item, errc::unavailable, why);
  }
  if (item.item.payload.size() > config_.core.entry_bytes_max) {
    return refuse(item, errc::too_large,
                  fmt::format("a batch of {} bytes is over the limit of {}",
                              item.item.payload.size(), config_.core.entry_bytes_max));
  }
  // Every replica must be able to apply it.
  byte_span rest = item.item.payload.span();
  std::uint64_t positions = 0;
  const bool whole = proto::next_write(rest, write_) && rest.empty();
  for (const proto::command& part : write_)
    positions += part.positions();
  if (!whole || positions != item.item.record_count)
    return refuse(item, errc::invalid_argument, "malformed append");
  namespace op = proto::op;
  const proto::command& c = write_[0];
  item.frees_space =
      c.is<op::remove>() || c.is<op::trim>() || c.is<op::expire>() || c.is<op::configure>();
  waiting_.push_back(std::move(item));
}

void replica::propose_waiting() {
  // Accepted entries already do not fit on the disk, so accept no more.
  if (writing_ && retry_persist_ns_ != 0 && (leads() || core_.leader() == raft::k_nobody)) {
    return refuse_waiting(errc::disk_full, no_room_);
  }
  if (!leads() || writing_ || transfer_ || waiting_.empty()) return;
  // The reservation does not cover the core's own entries, so write them first, alone.
  if (core_.log().last_index() > core_.handed_index()) return;
  const std::vector<waiting_item> group = next_group();
  const unix_ms timestamp_ms = log_time();
  for (std::span rest(group); !rest.empty();) {
    std::size_t count = 1;
    for (auto bytes = rest[0].item.payload.size(); count < rest.size(); ++count) {
      bytes += rest[count].item.payload.size();
      if (bytes > std::min(k_merged_payload_bytes, config_.core.entry_bytes_max)) break;
    }
    propose(rest.first(count), timestamp_ms);
    rest = rest.subspan(count);
  }
}

// Takes as many waiting appends as fit the reserved space and the core's limit.
std::vector<replica::waiting_item> replica::next_group() {
  std::vector<waiting_item> group;
  std::uint64_t room_bytes = 0;
  std::uint64_t open_bytes = open_bytes_;
  while (!waiting_.empty()) {
    const append_item& next = waiting_.front().item;
    if (next.deadline_ns < now_.monotonic_ns) {
      refuse(waiting_.front(), errc::unavailable, "the request timed out before its write began");
      waiting_.pop_front();
      continue;
    }
    const std::uint64_t payload_bytes = next.payload.size();
    room_bytes += storage::frame_stride_bytes(payload_bytes);
    open_bytes += raft::k_entry_overhead_bytes + payload_bytes;
    const bool first = group.empty() && open_.empty();
    if (room_bytes > room_.bytes || group.size() >= room_.frames) break;
    if (!first && open_bytes > config_.core.uncommitted_bytes_max) break;
    group.push_back(std::move(waiting_.front()));
    waiting_.pop_front();
  }
  return group;
}

// Reserves space for waiting appends that do not fit, or refills the normal reserve. Any node with
// a full disk retries until it has space.
void replica::ask_for_room() {
  const bool full = room_missed_bytes_ > 0;
  if ((!leads() && !full) || reserving_bytes_ > 0 || core_.fenced()) return;
  if (retry_persist_ns_ != 0) return;  // retrying the write also tests for space
  std::uint64_t wanted_bytes = 0;
  if (leads() && !writing_ && !transfer_) {
    for (const waiting_item& item : waiting_)
      wanted_bytes += storage::frame_stride_bytes(item.item.payload.size());
  }
  reserving_for_appends_ = wanted_bytes > room_.bytes || (wanted_bytes > 0 && room_.frames == 0);
  if (control_wanted_ && room_.frames == 0 && wanted_bytes == 0 && !writing_ &&
      std::exchange(control_may_reserve_, false)) {
    reserving_bytes_ = 1;
    out_.reserve = reserve_room{reserving_bytes_, true};
    return;
  }
  reserving_to_free_ =
      reserving_for_appends_ && std::ranges::all_of(waiting_, &waiting_item::frees_space);
  if (reserving_for_appends_) {
    if (!reserving_to_free_)
      wanted_bytes =
          std::max(wanted_bytes, std::min(k_room_least_bytes, config_.room_wanted_bytes));
  } else {
    const bool enough = room_.bytes >= config_.room_wanted_bytes / 4 && !full;
    if (enough || room_pause_ticks_ > 0) return;
    wanted_bytes = full ? room_missed_bytes_ : config_.room_wanted_bytes;
  }
  reserving_bytes_ = wanted_bytes;
  out_.reserve = reserve_room{wanted_bytes, reserving_to_free_};
}

// Require at least the normal reserve: less would soon run out.
void replica::disk_is_full(std::uint64_t refused_bytes) {
  if (room_missed_bytes_ == 0) out_.disk_full = true;
  room_missed_bytes_ = std::max({room_missed_bytes_, refused_bytes, config_.room_wanted_bytes});
}

void replica::room_is_found(std::uint64_t reserved_bytes) {
  if (room_missed_bytes_ == 0) return;
  if (reserved_bytes < room_missed_bytes_) {
    room_pause_ticks_ = 0;  // partial success: try for the rest
    return;
  }
  room_missed_bytes_ = 0;
  out_.disk_full = false;
}

void replica::room_reserved(errc code, const std::string& detail, const write_room& room) {
  const std::uint64_t asked_bytes = std::exchange(reserving_bytes_, 0);
  room_ = room;
  if (code == errc::none) return room_is_found(asked_bytes);
  no_room_ = detail;
  room_pause_ticks_ = k_room_pause_ticks;
  if (!reserving_for_appends_) return;
  // Other storage errors are not the client's fault.
  const errc reason = code == errc::disk_full ? code : errc::internal;
  std::uint64_t refused_bytes =
      std::min(asked_bytes, k_room_missed_factor * config_.room_wanted_bytes);
  std::uint64_t used_bytes = 0;
  for (waiting_item& item : std::exchange(waiting_, {})) {
    const std::uint64_t bytes = storage::frame_stride_bytes(item.item.payload.size());
    if (item.frees_space && !reserving_to_free_) {
      waiting_.push_front(std::move(item));  // it will ask for the last reserve next
    } else if (used_bytes + bytes > room_.bytes || waiting_.size() >= room_.frames) {
      refuse(item, reason, no_room_);
      refused_bytes = std::max(refused_bytes, bytes);
    } else {
      used_bytes += bytes;
      waiting_.push_back(std::move(item));
    }
  }
  if (reason != errc::disk_full) return;
  disk_is_full(refused_bytes);
  yield_leadership();
}

// Another node may still have space.
void replica::yield_leadership() {
  if (!leads() || transfer_ || now_.monotonic_ns < next_transfer_ns_) return;
  raft::node_id successor;
  log_index most;
  for (const auto& [node, peer] : core_.status().peers) {
    if (!peer.active || !members().is_voter(node) || peer.match <= most) continue;
    successor = node;
    most = peer.match;
  }
  if (successor == raft::k_nobody) return;
  next_transfer_ns_ = now_.monotonic_ns + k_transfer_pause_ticks * config_.tick_ns;
  transfer(k_own_request, successor);
}

// Strips the records from a duplicate or an append with a missed condition. Only its header goes
// into the log.
append_item replica::without_futile_records(const append_item& item) {
  byte_span rest = item.payload.span();
  CAIRN_CHECK(proto::next_write(rest, write_), "a malformed append was admitted");
  const auto* const first = write_[0].as<proto::op::append>();
  if (first == nullptr) return item;
  const bool plain = write_.size() == 1 &&
                     (first->records.empty() || (!write_[0].identity && !write_[0].expected));
  if (plain || !streams_->is_futile(write_)) return item;
  for (proto::command& part : write_)
    std::get<proto::op::append>(part.what).records = {};
  return proto::encode_write(write_);
}

void replica::propose(std::span<const waiting_item> items, unix_ms timestamp_ms) {
  const raft::proposal_id id(++last_proposal_);
  raft::propose in;
  in.id = id;
  in.timestamp_ms = timestamp_ms;
  wire::body_writer payload;
  for (const waiting_item& waiting : items) {
    const append_item item = without_futile_records(waiting.item);
    payload.add(item.payload);
    in.record_count += item.record_count;
  }
  const std::uint64_t payload_bytes = payload.size_bytes();
  in.payload = payload.finish();
  const log_index before = core_.log().last_index();
  core_.step(std::move(in));
  if (core_.log().last_index() == before) {
    for (const waiting_item& item : items)
      refuse(item, errc::unavailable, "the leader could not accept the append");
    return;
  }

  open_frame& frame = open_.emplace_back(
      open_frame{id, core_.log().last(), raft::k_entry_overhead_bytes + payload_bytes, {}});
  out_.proposed.push_back({.index = frame.entry.index, .payload_bytes = payload_bytes});
  frame.items.reserve(items.size());
  for (const waiting_item& waiting : items) {
    frame.items.push_back({waiting.from,
                           {.id = waiting.item.id},
                           waiting.item.payload.size(),
                           waiting.item.deadline_ns,
                           frame.items.size()});
    count_proposed(out_.proposed.back(), waiting.item);
  }
  open_items_ += items.size();
  out_.proposed_appends += items.size();
  open_bytes_ += frame.size_bytes;
  room_.bytes -= std::min(room_.bytes, storage::frame_stride_bytes(payload_bytes));
  room_.frames -= std::min<std::uint64_t>(room_.frames, 1);
}

void replica::count_proposed(proposed_entry& entry, const append_item& item) {
  ++entry.appends;
  entry.records += item.record_count;
  const std::uint64_t since_ns = item.received_ns;
  if (since_ns == 0 || since_ns > now_.monotonic_ns) return;
  out_.queue.add(now_.monotonic_ns - since_ns);
  entry.received_ns = entry.received_ns == 0 ? since_ns : std::min(entry.received_ns, since_ns);
}

// Committed entries stay open until they are applied.
void replica::take_proposals(const std::vector<raft::proposal_answer>& answers) {
  for (const raft::proposal_answer& a : answers) {
    take_requests(a);
    if (a.outcome != raft::proposal_outcome::unknown) continue;
    const auto frame = std::ranges::find(open_, a.id, &open_frame::id);
    if (frame == open_.end()) continue;
    lose(*frame, "leadership was lost before the append was known to be committed");
    open_.erase(frame);
  }
}

void replica::lose(open_frame& frame, const std::string& why) {
  open_bytes_ -= frame.size_bytes;
  open_items_ -= frame.items.size();
  for (open_item& item : frame.items)
    fail(std::move(item), errc::outcome_unknown, why);
}

// --- time ----------------------------------------------------------------------------------------

void replica::sweep_waiting() {
  const bool reaches_leader = leads() || (core_.leader() != raft::k_nobody && !forward_paused_);
  for (waiting_item& item : std::exchange(waiting_, {})) {
    if (item.item.deadline_ns < now_.monotonic_ns) {
      refuse(item, errc::unavailable, "the request timed out before its write began");
    } else if (!reaches_leader && item.held_until_ns < now_.monotonic_ns) {
      refuse(item, errc::unavailable,
             "no leader is known: a majority of the nodes must be up and connected");
    } else {
      waiting_.push_back(std::move(item));
    }
  }
}

void replica::sweep_open() {
  if (open_items_ == 0) return;
  for (open_frame& frame : open_) {
    std::erase_if(frame.items, [this](open_item& item) {
      if (item.deadline_ns >= now_.monotonic_ns) return false;
      --open_items_;
      fail(std::move(item), errc::outcome_unknown,
           "the request timed out while the append was being replicated");
      return true;
    });
  }
}

void replica::refuse_waiting(errc code, const std::string& detail) {
  for (waiting_item& item : std::exchange(waiting_, {}))
    refuse(item, code, detail);
}

}  // namespace cairn::actors
