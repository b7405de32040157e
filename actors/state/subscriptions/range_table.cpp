#include "actors/state/subscriptions/range_table.hpp"

#include "proto/subscriptions.hpp"
#include "storage/base/checksum.hpp"

namespace cairn::actors {
namespace {

std::array<std::uint64_t, 4> worker_key_of(const range& r) {
  return {checksum64(as_byte_span(r.worker)), r.alone ? 0U : 1U, r.rank, r.id};
}

std::size_t room_left(std::size_t limit, std::size_t used) {
  return limit - std::min(limit, used);
}

}  // namespace

bool range::is_valid() const {
  const bool held = state == v1::PendingRow::LEASED || state == v1::PendingRow::DYING;
  return next < end && v1::PendingRow::State_IsValid(state) && held == (lease != 0) &&
         (!held || (next < lease_end && lease_end <= end && attempt > 0));
}

v1::QuotedRecord range::front() const {
  v1::QuotedRecord record;
  record.set_stream_id(stream);
  record.set_offset(next);
  record.set_time_ms(time_ms);
  record.set_position(position);
  record.set_last_byte(last_byte);
  return record;
}

std::string range::live_error(const stream_facts& streams) const {
  return error.empty() || may_be_dead(front(), streams) ? "" : error;
}

// The state knows no keys, so it cannot tell which records a round has replaced.
bool may_be_dead(const v1::QuotedRecord& record, const stream_facts& streams) {
  return may_be_expired(record, streams) ||
         record.offset() < streams.compaction().of(record.stream_id()).compact_to;
}

bool may_be_expired(const v1::QuotedRecord& record, const stream_facts& streams) {
  if (streams.rules() < proto::k_cluster_version_settings) return false;
  const stream_row* const s = streams.find(record.stream_id());
  if (s == nullptr || record.offset() >= s->next_offset) return true;
  const storage::run_floor floor = streams.floor_of(*s);
  return record.offset() < floor.offset || record.last_byte() < floor.bytes ||
         record.time_ms() < floor.time_ms || record.position() < floor.position;
}

range_table::queue& range_table::queue_of(const range& r) {
  return r.state == v1::PendingRow::READY && r.alone ? suspects_ : by_state_.at(index(r.state));
}

void range_table::offer_first(std::uint64_t stream, bool offers) {
  if (!keeps_order_ || is_leased(stream)) return;
  const range* const r = first_of(stream);
  if (r == nullptr || r->state != v1::PendingRow::READY || held_back_.contains({stream, r->id}))
    return;
  if (offers) {
    queue_of(*r).insert({r->rank, r->id});
  } else {
    queue_of(*r).erase({r->rank, r->id});
  }
}

void range_table::link(const range& r) {
  CAIRN_CHECK(r.is_valid(), "range {} of stream {} is invalid: offsets {} to {}, state {}", r.id,
              r.stream, r.next, r.end, index(r.state));
  records_ += r.end - r.next;
  ++ledger_.count;
  ledger_.text_bytes += heap_bytes(r.worker) + heap_bytes(r.error);
  gaps_ += r.gaps.size();
  ledger_.gaps += r.gaps.size();
  if (r.state == v1::PendingRow::READY && r.next >= leasable_end(r.stream)) {
    held_back_.insert({r.stream, r.id});
    return;
  }
  if (!keeps_order_ || r.state != v1::PendingRow::READY) queue_of(r).insert({r.rank, r.id});
  if (keeps_order_ && r.lease != 0) leased_streams_.insert(r.stream);
  if (r.state == v1::PendingRow::LEASED) by_worker_.insert(worker_key_of(r));
  if (r.state == v1::PendingRow::READY && !r.alone) ready_records_ += r.end - r.next;
}

void range_table::unlink(const range& r) {
  records_ -= r.end - r.next;
  --ledger_.count;
  ledger_.text_bytes -= heap_bytes(r.worker) + heap_bytes(r.error);
  gaps_ -= r.gaps.size();
  ledger_.gaps -= r.gaps.size();
  if (held_back_.erase({r.stream, r.id}) != 0) return;
  if (!keeps_order_ || r.state != v1::PendingRow::READY) queue_of(r).erase({r.rank, r.id});
  if (keeps_order_ && r.lease != 0) leased_streams_.erase(r.stream);
  if (r.state == v1::PendingRow::LEASED) by_worker_.erase(worker_key_of(r));
  if (r.state == v1::PendingRow::READY && !r.alone) ready_records_ -= r.end - r.next;
}

void range_table::put(range r) {
  const auto known = ranges_.find(r.id);
  CAIRN_CHECK((known == ranges_.end()) == (r.id == 0), "range {} is not in this table", r.id);
  if (!r.gaps.empty()) r.gaps = r.gaps.within(r.next, r.end);
  if (r.id == 0) {
    if (r.next >= r.end) return;
    r.id = ++ledger_.last_id;
    ledger_.touched.push_back(r.id);
    changed_.insert(r.id);
    return restore(std::move(r));
  }
  const std::uint64_t stream = r.stream;
  ledger_.touched.push_back(r.id);
  offer_first(stream, false);
  const range& old = *known->second;
  unlink(old);
  // A lease usually changes neither of these two keys.
  const bool is_empty = r.next >= r.end;
  if (is_empty || r.time_ms != old.time_ms) {
    by_time_.erase({old.time_ms, old.id});
    if (!is_empty) by_time_.insert({r.time_ms, r.id});
  }
  if (is_empty || r.stream != old.stream || r.end != old.end) {
    by_stream_.erase({old.stream, old.end, old.id});
    if (!is_empty) by_stream_.insert({r.stream, r.end, r.id});
  }
  if (is_empty) {
    if (r.id <= ledger_.saved_id) ledger_.removed.push_back(r.id);
    changed_.erase(r.id);
    ranges_.erase(known);
  } else {
    changed_.insert(r.id);
    link(*known->second = std::move(r));
  }
  offer_first(stream, true);
}

void range_table::restore(range r) {
  const std::uint64_t id = r.id;
  const std::uint64_t stream = r.stream;
  offer_first(stream, false);
  by_time_.insert({r.time_ms, id});
  by_stream_.insert({stream, r.end, id});
  link(*(ranges_[id] = std::make_unique<range>(std::move(r))));
  offer_first(stream, true);
}

void range_table::clear() {
  while (!by_time_.empty()) {
    range r = *find(by_time_.begin()->second);
    r.next = r.end;
    put(std::move(r));
  }
}

const range* range_table::find(std::uint64_t id) const {
  const auto found = ranges_.find(id);
  return found == ranges_.end() ? nullptr : found->second.get();
}

const range* range_table::first(range_state state) const {
  return in(state).empty() ? nullptr : find(in(state).begin()->second);
}

bool range_table::piles_up(std::uint64_t lease_records) const {
  const range* const next = keeps_order_ ? nullptr : first(v1::PendingRow::READY);
  return next != nullptr && next->end - next->next > lease_records &&
         size() > 2 * (in(v1::PendingRow::READY).size() + suspects_.size());
}

const range* range_table::last_of(std::uint64_t stream) const {
  const auto after = by_stream_.upper_bound({stream, UINT64_MAX, UINT64_MAX});
  if (after == by_stream_.begin() || (*std::prev(after))[0] != stream) return nullptr;
  return find((*std::prev(after))[2]);
}

const range* range_table::first_of(std::uint64_t stream, std::uint64_t offset) const {
  const auto found = by_stream_.upper_bound({stream, offset, UINT64_MAX});
  return found == by_stream_.end() || (*found)[0] != stream ? nullptr : find((*found)[2]);
}

const range* range_table::leased_to(std::string_view worker, std::uint64_t except) const {
  const std::uint64_t hash = checksum64(as_byte_span(worker));
  auto found = by_worker_.lower_bound({hash, 0, 0, 0});
  if (found != by_worker_.end() && (*found)[3] == except) ++found;
  return found == by_worker_.end() || (*found)[0] != hash ? nullptr : find((*found)[3]);
}

std::vector<std::uint64_t> range_table::of_stream(std::uint64_t stream) const {
  std::vector<std::uint64_t> ids;
  for (auto it = by_stream_.lower_bound({stream, 0, 0});
       it != by_stream_.end() && (*it)[0] == stream; ++it)
    ids.push_back((*it)[2]);
  return ids;
}

std::vector<std::uint64_t> range_table::held_back(std::uint64_t stream) const {
  std::vector<std::uint64_t> ids;
  for (auto it = held_back_.lower_bound({stream, 0}); it != held_back_.end() && (*it)[0] == stream;
       ++it)
    ids.push_back((*it)[1]);
  return ids;
}

// Not the stable offset, which also moves with the floor, and so without notice.
std::uint64_t range_table::leasable_end(std::uint64_t stream) const {
  const auto first = open_.next(stream);
  return first ? first->first : UINT64_MAX;
}

std::size_t range_table::room() const {
  return std::min(room_left(proto::k_ranges_max, size()),
                  std::max(room_left(proto::k_ranges_guaranteed, size()),
                           room_left(proto::k_cluster_ranges_max, ledger_.count)));
}

std::size_t range_table::gap_room() const {
  return std::min(room_left(proto::k_known_gaps_max, gaps_),
                  room_left(proto::k_cluster_known_gaps_max, ledger_.gaps));
}

void range_table::mark_all_changed() {
  changed_ = {};
  sweep_.start();
}

void range_table::take_slice(std::uint64_t subscription, const stream_facts& streams,
                             state_rows& to) {
  const auto put_row = [&](std::uint64_t id) {
    to.add(row_subkind::range, id, row_of(*find(id), subscription, streams).SerializeAsString());
  };
  take_changed(changed_, to, put_row);
  if (changed_.empty()) changed_ = decltype(changed_)();  // frees its memory
  sweep_.take(by_stream_, to, [&](const auto& known) { put_row(known[2]); });
}

v1::RangeRow row_of(const range& r, std::uint64_t subscription, const stream_facts& streams) {
  v1::RangeRow row;
  row.set_subscription(subscription);
  row.set_stream_id(r.stream);
  row.set_next(r.next);
  row.set_end(r.end);
  row.set_time_ms(r.time_ms);
  row.set_state(r.state);
  row.set_rank(r.rank);
  row.set_attempt(r.attempt);
  row.set_careful_end(r.careful_end);
  row.set_lease(r.lease);
  row.set_lease_end(r.lease_end);
  row.set_worker(r.worker);
  row.set_error(r.live_error(streams));
  row.set_position(r.position);
  row.set_last_byte(r.last_byte);
  row.set_unseen(r.unseen);
  row.set_redriven(r.redriven);
  row.set_had_company(r.had_company);
  row.set_alone(r.alone);
  row.set_due_ms(r.due_ms);
  r.gaps.encode(*row.mutable_gaps());
  return row;
}

range range_of(const v1::RangeRow& row, std::uint64_t id) {
  return {.id = id,
          .stream = row.stream_id(),
          .next = row.next(),
          .end = row.end(),
          .time_ms = row.time_ms(),
          .state = row.state(),
          .rank = row.rank(),
          .attempt = row.attempt(),
          .careful_end = row.careful_end(),
          .lease = row.lease(),
          .lease_end = row.lease_end(),
          .worker = row.worker(),
          .error = row.error(),
          .position = row.position(),
          .last_byte = row.last_byte(),
          .unseen = row.unseen() && row.state() == v1::PendingRow::LEASED,
          .redriven = row.redriven(),
          .had_company = row.had_company(),
          .alone = row.alone(),
          .due_ms = row.due_ms(),
          .gaps = proto::gap_list(row.gaps()).within(row.next(), row.end())};
}

}  // namespace cairn::actors
