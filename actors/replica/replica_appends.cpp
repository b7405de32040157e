// Appends on the leader: queued, proposed, and answered.

#include "actors/replica/replica.hpp"
#include "actors/state/stream_state.hpp"
#include "proto/access.hpp"
#include "storage/segment/frame.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// Appends share an entry up to this size. A larger one has its own.
constexpr std::uint64_t k_merged_payload_bytes = 64 * k_kib_bytes;

bool may_revoke(const proto::command& c) {
  const auto* const change = c.as<proto::op::access>();
  if (change == nullptr) return false;
  v1::AccessCommand parsed;
  return !parsed.ParseFromString(std::string(change->body)) || !parsed.has_issue();
}

}  // namespace

void replica::append(client_token client, std::vector<append_item> items) {
  for (append_item& item : items) {
    turns_.arrived(item.queue, item.payload.size());
    wait({{client, {}, 0, 0}, std::move(item), now_.monotonic_ns + hold_ns()});
  }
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
  item.needs_reserve = false;
  item.needs_time = c.traits().needs_time;
  item.is_patch = c.is<op::patch_settings>();
  item.may_remove = !c.stream.empty() && c.may_remove();
  if (item.needs_time && clock_.is_missing())
    return refuse(item, errc::unavailable, std::string(log_clock::k_not_set));
  if (c.is<op::renew>()) streams_->note_read(c.stream, settled_time());  // it may not be written
  if (item.arrival == 0) item.arrival = ++last_arrival_;
  // Appends that came before a revocation must be stored before it is answered.
  const bool revokes = may_revoke(c);
  if (revokes) last_revocation_ = std::max(last_revocation_, item.arrival);
  item.its_turn =
      revokes ? turns_.barrier() : turns_.next_turn(item.item.queue, item.item.payload.size());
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
  spare_followers_room();
  // A new leader may not have applied an acknowledged deletion, or a higher quota.
  const bool checks_quotas = streams_->with_state([this](const stream_state& state, const auto&) {
    return streams_->memory.begin_group(state.tables()) || state.quotas().any_is_reached();
  });
  if (checks_quotas && core_.log().term_of(visible_) != core_.term()) return;
  const unix_ms timestamp_ms = log_time();
  take_turns();
  const std::vector<waiting_item> group = next_group(checks_quotas);
  for (std::span rest(group); !rest.empty();) {
    const auto jumps = [&](std::size_t i) { return rest[i].item.record_count >= k_jump_step_min; };
    std::size_t count = 1;
    for (auto bytes = rest[0].item.payload.size(); count < rest.size(); ++count) {
      if (jumps(0) || jumps(count)) break;
      bytes += rest[count].item.payload.size();
      if (bytes > std::min(k_merged_payload_bytes, config_.core.entry_bytes_max)) break;
    }
    propose(rest.first(count), timestamp_ms);
    rest = rest.subspan(count);
  }
  if (group.empty()) return;
  window_.proposed(core_.log().last_index(), open_bytes_, now_.monotonic_ns);
}

// Puts the waiting appends into the order of their places, unless they all go into one write.
void replica::take_turns() {
  window_.set_contended(turns_.is_contended(now_.monotonic_ns));
  // Room from the reserve is only for the writes that have asked for it.
  if (open_bytes_ >= window_.bytes() || waiting_.front().needs_reserve) return;
  std::uint64_t bytes = open_bytes_;
  const bool all_fit = std::ranges::all_of(waiting_, [&](const waiting_item& one) {
    return (bytes += one.item.payload.size()) < window_.bytes();
  });
  if (all_fit) return;
  const auto place_of = [](const waiting_item& one) { return one.its_turn.place; };
  const auto newer = std::ranges::is_sorted_until(waiting_, {}, place_of);
  std::ranges::stable_sort(newer, waiting_.end(), {}, place_of);
  std::ranges::inplace_merge(waiting_, newer, {}, place_of);
}

// Takes waiting appends until the window is full, within the reserved space and the core's limit.
// The last one may exceed the window, or small ones could keep a large one out for ever.
std::vector<replica::waiting_item> replica::next_group(bool checks_quotas) {
  std::vector<waiting_item> group;
  std::uint64_t room_bytes = 0;
  std::uint64_t open_bytes = open_bytes_;
  const bool is_contended = turns_.is_contended(now_.monotonic_ns);
  const bool may_go_alone = !std::exchange(light_went_alone_, false) && is_contended;
  while (!waiting_.empty() && open_bytes < window_.bytes()) {
    const append_item& next = waiting_.front().item;
    if (next.deadline_ns < now_.monotonic_ns) {
      refuse(waiting_.front(), errc::unavailable, "the request timed out before its write began");
      waiting_.pop_front();
      continue;
    }
    if (waiting_.front().needs_time && !clock_.is_set()) {
      refuse(waiting_.front(), errc::unavailable, std::string(log_clock::k_not_set));
      waiting_.pop_front();
      continue;
    }
    const bool is_checked = checks_quotas || waiting_.front().may_remove;
    if (is_checked && stop_at_quota(waiting_.front())) {
      waiting_.pop_front();
      continue;
    }
    const std::uint64_t payload_bytes = next.payload.size();
    // Light appends get a write of their own, but not twice in a row.
    light_went_alone_ = may_go_alone && !group.empty() && payload_bytes > k_merged_payload_bytes &&
                        payload_bytes > turn_table::k_heavy_factor * room_bytes;
    if (light_went_alone_) break;
    // They would wait twice as long if a second large one could exceed the window.
    const bool exceeds = open_bytes + payload_bytes > window_.bytes();
    if (is_contended && exceeds && 2 * open_bytes >= payload_bytes) break;
    turns_.reached(waiting_.front().its_turn, payload_bytes);
    room_bytes += storage::frame_stride_bytes(payload_bytes);
    open_bytes += raft::k_entry_overhead_bytes + payload_bytes;
    const bool first = group.empty() && open_.empty();
    if (room_bytes > room_.bytes || group.size() >= room_.frames) break;
    if (!first && open_bytes > config_.core.uncommitted_bytes_max) break;
    if (is_checked) streams_->memory.count_admitted();
    group.push_back(std::move(waiting_.front()));
    waiting_.pop_front();
  }
  return group;
}

// Strips the records from a duplicate or an append with a missed condition. Only its header goes
// into the log.
append_item replica::without_futile_records(const append_item& item) {
  byte_span rest = item.payload.span();
  CAIRN_CHECK(proto::next_write(rest, write_), "a malformed append was admitted");
  const auto* const first = write_[0].as<proto::op::append>();
  if (first == nullptr) return item;
  const bool plain = write_.size() == 1 &&
                     (first->records.empty() ||
                      (!write_[0].identity && !write_[0].expected && !write_[0].only_if.any()));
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
                           waiting.item.queue,
                           waiting.item.deadline_ns,
                           frame.items.size()});
    count_proposed(out_.proposed.back(), waiting.item);
    if (waiting.is_patch) patch_proposed_ = frame.entry.index;
  }
  open_items_ += items.size();
  out_.proposed_appends += items.size();
  open_bytes_ += frame.size_bytes;
  room_.bytes -= std::min(room_.bytes, storage::frame_stride_bytes(payload_bytes));
  room_.frames -= std::min<std::uint64_t>(room_.frames, 1);
}

void replica::count_proposed(proposed_entry& entry, const append_item& item) {
  ++entry.appends;
  entry.records += static_cast<decltype(entry.records)>(positions_in_use(item.record_count));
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
    // The target of a transfer has all entries, and is about to commit them.
    if (transfer_) {
      frame->give_up_ns = now_.monotonic_ns + hold_ns();
      continue;
    }
    lose(*frame, "leadership was lost before the append was known to be committed");
    open_.erase(frame);
  }
}

// Ends the wait for entries that were left to the next leader. They may have been replaced, so a
// node that leads again must drop them before it uses their indexes.
void replica::lose_transferred() {
  for (auto it = open_.begin(); it != open_.end();) {
    if (it->give_up_ns && (leads() || *it->give_up_ns < now_.monotonic_ns)) {
      lose(*it, "leadership was lost before the append was known to be committed");
      it = open_.erase(it);
    } else {
      ++it;
    }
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
  turns_.begin_review(now_.monotonic_ns);
  for (waiting_item& item : std::exchange(waiting_, {})) {
    if (item.item.deadline_ns < now_.monotonic_ns) {
      refuse(item, errc::unavailable, "the request timed out before its write began");
    } else if (!reaches_leader && item.held_until_ns < now_.monotonic_ns) {
      refuse(item, errc::unavailable,
             "no leader is known: a majority of the nodes must be up and connected");
    } else {
      turns_.review(item.item.queue, item.item.payload.size(), item.its_turn);
      waiting_.push_back(std::move(item));
    }
  }
  std::erase_if(stopped_, [this](const auto& one) {
    if (one.second.item.deadline_ns >= now_.monotonic_ns) return false;
    refuse(one.second, errc::unavailable, "the request timed out before its write began");
    return true;
  });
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
  for (const auto& [arrival, item] : std::exchange(stopped_, {}))
    refuse(item, code, detail);
}

}  // namespace cairn::actors
