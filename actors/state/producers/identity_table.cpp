#include "actors/state/producers/identity_table.hpp"

#include "proto/cairn/v1/state.pb.h"
#include "proto/cluster_version.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::actors {
namespace {

constexpr std::size_t k_producer_writes = 5;
constexpr std::uint64_t k_first_seq_max = 1;
constexpr std::uint64_t k_keys_per_row = 64;
/// A producer keeps this many extra receipts however many the others have.
constexpr std::uint64_t k_extra_receipts_kept = 64;
/// More than one entry can add, so that forgetting keeps up.
constexpr int k_forgotten_at_once = 16'384;

hash128 name_in_stream(const proto::command& first, std::size_t part) {
  thread_local std::string bytes;
  bytes.clear();
  put_fixed(bytes, first.identity->hash);
  put_numbers(bytes, part);
  bytes += first.stream;
  return checksum128(as_byte_span(bytes));
}

/// An identity ends when all streams of its append are deleted. Ids rise, so a stream that was
/// created again is newer than all of them.
bool has_ended(std::uint64_t newest_id_then, std::uint64_t oldest_id_now) {
  return newest_id_then != 0 && (oldest_id_now == 0 || oldest_id_now > newest_id_then);
}

bool has_records(std::span<const proto::command> write) {
  return std::ranges::any_of(write, [](const proto::command& c) { return c.body().count > 0; });
}

}  // namespace

void identity_table::use_rules(std::uint64_t cluster_version) {
  safeguards_ = cluster_version >= proto::k_cluster_version_safeguards;
  keeps_ids_ = cluster_version >= proto::k_cluster_version_undo;
}

std::uint64_t identity_table::producer::extra_receipts() const {
  std::uint64_t extra = 0;
  for (const auto& parts : writes)
    extra += parts.size() - 1;
  return extra;
}

bool identity_table::takes_no_key(std::span<const proto::command> write) const {
  // A command of the Durable Streams protocol without records closes its stream.
  return safeguards_ && !write[0].durable && write[0].acks.empty() && !has_records(write);
}

void identity_table::index_key(const receipt& r) {
  if (key_index_.insert(&r)) return;
  key_index_.erase(r.name);  // the same key in a deleted stream
  key_index_.insert(&r);
}

append_outcome identity_table::replay(const receipt& r, const proto::command& first) {
  if (r.body_hash != first.body_hash)
    return {.code = errc::key_reused,
            .detail = "this key or sequence number was used with a different body"};
  if (r.term == 0) {
    return {.code = errc::expected_offset_missed,
            .detail = fmt::format(
                "this key was used with a wrong expected {} (next offset was {}); use a new key",
                first.only_if.any() ? "offset or stream id" : "offset", r.offset),
            .offset = record_offset(r.offset),
            .replayed = true,
            .part = static_cast<std::uint32_t>(r.position),
            .stream_id = r.stream_id};
  }
  return {.offset = record_offset(r.offset),
          .count = first.body().count,
          .timestamp_ms = r.timestamp_ms,
          .term = term_id(r.term),
          .index = log_index(r.index),
          .replayed = true,
          .position = record_offset(r.position),
          .stream_id = r.stream_id};
}

void identity_table::replay_other(const receipt& other, append_outcome& to) {
  const bool has_ids = other.term == 0;
  to.other_offsets.emplace_back(other.offset);
  to.other_stream_ids.push_back(has_ids ? other.stream_id : 0);
  to.stream_id = has_ids ? other.position : 0;
}

append_outcome identity_table::gap(std::uint64_t next_seq) {
  return {
      .code = errc::sequence_gap,
      .detail = fmt::format("expected sequence number {} for this producer and epoch", next_seq),
      .expected_seq = next_seq};
}

append_outcome identity_table::too_old(std::uint64_t next_seq) {
  return {.code = errc::sequence_too_old,
          .detail = "this append was probably stored, but its receipt has expired",
          .expected_seq = next_seq};
}

append_outcome identity_table::fenced() {
  return {.code = errc::producer_fenced, .detail = "a newer epoch of this producer has begun"};
}

std::optional<append_outcome> identity_table::judge(std::span<const proto::command> write,
                                                    std::uint64_t stream_id) const {
  return write[0].identity->producer ? judge_producer(write, stream_id)
                                     : judge_key(write, stream_id);
}

std::optional<append_outcome> identity_table::judge_key(std::span<const proto::command> write,
                                                        std::uint64_t stream_id) const {
  const receipt* const known = key_index_.find(name_in_stream(write[0], 0));
  if (known == nullptr || has_ended(known->stream_id, stream_id)) {
    if (takes_no_key(write)) return std::nullopt;
    if (keys_.size() + write.size() <= limits_.keys_max)
      return over_share(key_shares_, write[0].subject, write.size(), keys_.size(),
                        limits_.keys_max);
    return append_outcome{
        .code = errc::overloaded,
        .detail = fmt::format(
            "the cluster already remembers {} idempotency keys; wait, or use a producer",
            keys_.size())};
  }
  append_outcome outcome = replay(*known, write[0]);
  if (write.size() > 1) outcome.stream_id = 0;  // it may be that of another part
  for (std::size_t part = 1; part < write.size() && outcome.code == errc::none; ++part) {
    const receipt* const other = key_index_.find(name_in_stream(write[0], part));
    replay_other(other == nullptr ? receipt{} : *other, outcome);
  }
  return outcome;
}

std::optional<identity_table::producer_facts> identity_table::find_producer(
    const proto::command& first) const {
  const hash128 name = name_in_stream(first, 0);
  if (const auto found = producers_by_name_.find(name); found != producers_by_name_.end())
    return producer_facts{found->second->fence(), &*found->second};
  const producer_fence* const fence = fences_.find(name);
  if (fence == nullptr) return std::nullopt;
  return producer_facts{*fence};
}

std::optional<append_outcome> identity_table::judge_producer(std::span<const proto::command> write,
                                                             std::uint64_t stream_id) const {
  const proto::append_identity who = write[0].identity.value();
  const auto known = find_producer(write[0]);
  if (!known || has_ended(known->fence.stream_id, stream_id))
    return who.seq > k_first_seq_max ? gap(0) : admit_producer(write, false);
  const auto& [fence, recent] = *known;
  if (who.epoch > fence.epoch)
    return who.seq > k_first_seq_max ? gap(0) : admit_producer(write, recent != nullptr);
  if (who.epoch < fence.epoch) return fenced();
  if (who.seq > fence.last_seq + 1) return gap(fence.last_seq + 1);
  if (who.seq == fence.last_seq + 1) return admit_producer(write, recent != nullptr);

  if (const std::uint64_t age = fence.last_seq - who.seq;
      recent != nullptr && age < recent->writes.size()) {
    const auto& parts = recent->writes[recent->writes.size() - 1 - age];
    append_outcome outcome = replay(parts[0], write[0]);
    for (const receipt& other : std::span(parts).subspan(1))
      replay_other(other, outcome);
    if (outcome.code != errc::none || parts.size() == write.size()) return outcome;
  }
  return too_old(fence.last_seq + 1);
}

std::optional<append_outcome> identity_table::admit_producer(std::span<const proto::command> write,
                                                             bool is_recent) const {
  const auto full = [](std::uint64_t count, std::string_view what) {
    return append_outcome{
        .code = errc::overloaded,
        .detail = fmt::format("the cluster already remembers {} {}; try again later", count, what)};
  };
  const subject_id who = write[0].subject;
  const std::uint64_t extra = write.size() - 1;
  if (!is_recent && producers_.size() >= limits_.producers_max)
    return full(producers_.size(), "producers");
  // The number of producers limits the first receipts, so that others cannot stop a plain append.
  if (safeguards_ ? extra > 0 && extra_receipts_ + extra > limits_.keys_max
                  : producer_receipts_ >= limits_.keys_max)
    return full(producer_receipts_, "receipts of producers");
  if (auto refused = over_share(producer_owners_.shares(), who, is_recent ? 0 : 1,
                                producers_.size(), limits_.producers_max))
    return refused;
  return over_share(extra_receipt_shares_, who, extra, extra_receipts_, limits_.keys_max);
}

std::optional<proto::append_identity> identity_table::last_of_producer(
    const proto::command& first, std::uint64_t stream_id) const {
  if (!first.identity || !first.identity->producer) return std::nullopt;
  const auto known = find_producer(first);
  if (!known || known->fence.stream_id < stream_id) return std::nullopt;
  return proto::append_identity{first.identity->hash, true, known->fence.epoch,
                                known->fence.last_seq};
}

bool identity_table::knows_key(const proto::command& first) const {
  return key_index_.find(name_in_stream(first, 0)) != nullptr;
}

hash128 identity_table::name_of_key(const proto::command& first) {
  return name_in_stream(first, 0);
}

std::optional<identity_table::key_use> identity_table::use_of_key(const hash128& name) const {
  const receipt* const r = key_index_.find(name);
  if (r == nullptr) return std::nullopt;
  return r->term == 0 ? key_use{} : key_use{true, r->offset, r->position, r->stream_id};
}

void identity_table::remember(std::span<const proto::command> write, std::uint64_t stream_id,
                              const append_outcome& outcome) {
  const proto::command& first = write[0];
  const proto::append_identity& who = *first.identity;
  const bool stored = outcome.code == errc::none;
  const auto receipt_of = [&](std::size_t part) {
    receipt r{name_in_stream(first, part),
              first.body_hash,
              stream_id,
              (part == 0 ? outcome.offset : outcome.other_offsets[part - 1]).value(),
              stored ? outcome.position.value() : outcome.part,
              outcome.timestamp_ms,
              stored ? outcome.term.value() : 0,
              outcome.index.value(),
              first.subject};
    if (part > 0 && keeps_ids_) {
      r.term = 0;
      r.stream_id = outcome.other_stream_ids.at(part - 1);
      r.position = outcome.stream_id;
    }
    return r;
  };
  if (!who.producer) {
    if (takes_no_key(write)) return;
    key_shares_.add(first.subject, outcome.other_offsets.size() + 1);
    for (std::size_t part = 0; part <= outcome.other_offsets.size(); ++part)
      index_key(keys_.emplace_back(receipt_of(part)));
    return;
  }
  if (!stored) return;  // the number is still free
  const auto [found, added] = producers_by_name_.try_emplace(name_in_stream(first, 0));
  if (added) found->second = producers_.insert(producers_.end(), {++last_producer_, found->first});
  producers_.splice(producers_.end(), producers_, found->second);
  producer& p = producers_.back();
  if (!added) count_out(p);
  const std::uint64_t next_seq = who.batch ? proto::sequence_after(p.last_seq, 1) : p.last_seq + 1;
  // The receipts of a batch in a deleted stream would match its successor's numbers.
  const bool is_stale = who.batch && !p.writes.empty() && p.last().stream_id != stream_id;
  if (who.epoch != p.epoch || who.seq != next_seq || is_stale) p.writes.clear();
  if (p.writes.size() >= k_producer_writes) p.writes.erase(p.writes.begin());
  p.epoch = who.epoch;
  p.last_seq = who.batch ? proto::sequence_after(who.seq, first.body().count - 1) : who.seq;
  auto& parts = p.writes.emplace_back();
  for (std::size_t part = 0; part <= outcome.other_offsets.size(); ++part)
    parts.push_back(receipt_of(part));
  producer_owners_.set(p.row, first.subject);
  count_in(p);
  changed_producers_[p.row] = &p;
}

std::size_t identity_table::receipts_added_by(std::span<const proto::command> write) const {
  if (!write[0].identity->producer) return takes_no_key(write) ? 0 : write.size();
  const auto known = find_producer(write[0]);
  if (!known || known->recent == nullptr || known->recent->writes.size() < k_producer_writes)
    return write.size();
  return write.size() - std::min(write.size(), known->recent->writes.front().size());
}

void identity_table::count_in(producer& p) {
  const std::uint64_t extra = p.extra_receipts();
  producer_receipts_ += p.writes.size() + extra;
  if (extra == 0) return;
  extra_receipts_ += extra;
  extra_receipt_shares_.add(producer_owners_.of(p.row), extra);
  if (extra > k_extra_receipts_kept) wide_producers_[{p.last().position, p.row}] = &p;
}

void identity_table::count_out(const producer& p) {
  const std::uint64_t extra = p.extra_receipts();
  producer_receipts_ -= p.writes.size() + extra;
  if (extra == 0) return;
  extra_receipts_ -= extra;
  extra_receipt_shares_.remove(producer_owners_.of(p.row), extra);
  wide_producers_.erase({p.last().position, p.row});
}

bool identity_table::has_expired(unix_ms now_ms) const {
  const auto is_old = [&](const receipt& r) {
    return now_ms - r.timestamp_ms >= limits_.guaranteed_ms;
  };
  return (keys_.size() > limits_.kept_longer && is_old(keys_.front())) ||
         (producers_.size() > limits_.kept_longer && is_old(producers_.front().last())) ||
         (safeguards_ && extra_receipts_ > k_producer_writes * limits_.kept_longer &&
          !wide_producers_.empty() && is_old(wide_producers_.begin()->second->last()));
}

void identity_table::forget_old(unix_ms now_ms, unix_ms leapt_to_ms) {
  const bool doubted = leapt_to_ms != 0 && now_ms - leapt_to_ms < limits_.guaranteed_ms;
  const std::size_t kept = doubted ? limits_.kept_longer : 0;
  for (int i = 0; i < k_forgotten_at_once && keys_.size() > kept; ++i) {
    const receipt& oldest = keys_.front();
    if (now_ms - oldest.timestamp_ms <
        (keys_.size() > limits_.kept_longer ? limits_.guaranteed_ms : limits_.key_age_ms_max))
      break;
    forget_oldest_key();
  }
  forget_old_producers(now_ms);
  if (safeguards_) forget_extra_receipts(now_ms);
}

void identity_table::forget_old_producers(unix_ms now_ms) {
  for (int i = 0; i < k_forgotten_at_once; ++i) {
    if (producers_.size() <= limits_.kept_longer &&
        (safeguards_ || producer_receipts_ <= k_producer_writes * limits_.kept_longer))
      break;
    const producer& oldest = producers_.front();
    if (now_ms - oldest.last().timestamp_ms < limits_.guaranteed_ms) break;
    if (safeguards_) fences_.keep(oldest.fence(), producer_owners_.of(oldest.row));
    forget_oldest_producer();
  }
}

void identity_table::forget_oldest_key() {
  const receipt& oldest = keys_.front();
  if (key_index_.find(oldest.name) == &oldest) key_index_.erase(oldest.name);
  key_shares_.remove(oldest.subject);
  keys_.pop_front();
  ++first_key_;
}

void identity_table::forget_oldest_producer() {
  producer& oldest = producers_.front();
  count_out(oldest);
  producer_owners_.set(oldest.row, k_no_subject);
  changed_producers_[oldest.row] = nullptr;
  producers_by_name_.erase(oldest.name);
  producers_.pop_front();
}

// Appends to many streams cost memory. Their own producers pay for that, and only with receipts.
void identity_table::forget_extra_receipts(unix_ms now_ms) {
  for (int i = 0; i < k_forgotten_at_once && !wide_producers_.empty(); ++i) {
    producer& oldest = *wide_producers_.begin()->second;
    if (extra_receipts_ <= k_producer_writes * limits_.kept_longer ||
        now_ms - oldest.last().timestamp_ms < limits_.guaranteed_ms)
      break;
    count_out(oldest);
    for (auto& parts : oldest.writes)
      parts = std::vector{parts.front()};
    count_in(oldest);
    changed_producers_[oldest.row] = &oldest;
  }
}

// --- rows ----------------------------------------------------------------------------------------

void identity_table::put(std::string& to, const receipt& r) {
  put_fixed(to, r.name);
  put_fixed(to, r.body_hash);
  put_numbers(to, r.stream_id, r.offset, r.position, r.timestamp_ms, r.term, r.index);
}

identity_table::receipt identity_table::take(varint_reader& from) {
  receipt r{from.fixed<hash128>(), from.fixed<std::uint64_t>()};
  from.numbers(r.stream_id, r.offset, r.position, r.timestamp_ms, r.term, r.index);
  return r;
}

void identity_table::take_keys(state_rows& to) {
  for (auto row = saved_first_key_ / k_keys_per_row;
       row < first_key_ / k_keys_per_row && !to.is_full(); ++row) {
    to.add(row_kind::keys, row, {});
    if (row < saved_owner_rows_end_) to.add(row_subkind::key_owners, row, std::nullopt);
    saved_first_key_ = (row + 1) * k_keys_per_row;
  }
  const std::uint64_t end = first_key_ + keys_.size();
  if (saved_end_key_ == end) return;
  std::string value;
  v1::KeyOwnersRow owners;
  for (auto key = std::max(first_key_, saved_end_key_ - saved_end_key_ % k_keys_per_row);
       key < end && !to.is_full();) {
    const std::uint64_t row = key / k_keys_per_row;
    value.clear();
    put_numbers(value, key);
    owners.Clear();
    owners.set_first_key(key);
    bool owned = false;
    for (; key < end && key / k_keys_per_row == row; ++key) {
      const receipt& r = keys_[key - first_key_];
      put(value, r);
      owners.add_subjects(r.subject);
      owned = owned || r.subject != k_no_subject;
    }
    to.add(row_kind::keys, row, value);
    saved_end_key_ = key;
    if (!owned) continue;
    to.add(row_subkind::key_owners, row, owners.SerializeAsString());
    saved_owner_rows_end_ = row + 1;
  }
}

void identity_table::forget_beyond(std::size_t keys, std::size_t producers) {
  while (keys_.size() > keys)
    forget_oldest_key();
  while (producers_.size() > producers)
    forget_oldest_producer();
}

void identity_table::put_head(state_rows& to) const {
  std::string value;
  put_numbers(value, first_key_, keys_.size(), last_producer_);
  to.add(row_kind::identities, 0, value);
}

void identity_table::mark_all_changed() {
  saved_first_key_ = saved_end_key_ = first_key_;
  changed_producers_.clear();
  producer_sweep_.start();
}

void identity_table::take_slice(state_rows& to) {
  take_keys(to);
  std::string value;
  const auto put_producer = [&](std::uint64_t row, const producer* p) {
    value.clear();
    if (p != nullptr) {
      put_numbers(value, p->epoch, p->last_seq);
      for (const auto& parts : p->writes) {
        put_numbers(value, parts.size());
        for (const receipt& r : parts)
          put(value, r);
      }
    }
    to.add(row_kind::producer, row, value);
  };
  take_changed(changed_producers_, to,
               [&](const auto& change) { put_producer(change.first, change.second); });
  producer_sweep_.take(producers_by_name_, to,
                       [&](const auto& known) { put_producer(known.second->row, &*known.second); });
}

void identity_table::restore_numbers(row_kind kind, std::uint64_t number, varint_reader& value) {
  if (kind == row_kind::identities) {
    std::uint64_t count = 0;
    value.numbers(first_key_, count, last_producer_);
    if (count > limits_.keys_max) return value.fail();
    keys_.resize(count);
  } else if (kind == row_kind::keys) {
    for (std::uint64_t key = value.number(); !value.empty(); ++key) {
      receipt r = take(value);
      if (key >= first_key_ + keys_.size()) return value.fail();
      if (key < first_key_) continue;
      r.subject = keys_[key - first_key_].subject;  // that row may come first
      keys_[key - first_key_] = r;
    }
  } else {
    producer p{number};
    value.numbers(p.epoch, p.last_seq);
    do {
      const std::uint64_t parts = value.number();
      if (parts == 0 || parts > proto::k_parts_max) return value.fail();
      for (receipt& r : p.writes.emplace_back(parts))
        r = take(value);
    } while (!value.empty());
    p.name = p.last().name;
    producers_.push_back(std::move(p));
    if (!producers_by_name_.emplace(producers_.back().name, std::prev(producers_.end())).second)
      value.fail();
  }
}

bool identity_table::restore(row_type type, std::uint64_t number, std::string_view body) {
  if (type != row_subkind::key_owners) {
    varint_reader from(body);
    restore_numbers(type.kind, number, from);
    return from.ok() && from.empty();
  }
  v1::KeyOwnersRow owners;
  if (!parse_row(body, owners)) return false;
  std::uint64_t key = owners.first_key();
  for (const subject_id subject : owners.subjects()) {
    if (key >= first_key_ + keys_.size()) return false;
    if (key >= first_key_) keys_[key - first_key_].subject = subject;
    ++key;
  }
  saved_owner_rows_end_ = std::max(saved_owner_rows_end_, number + 1);
  return true;
}

status identity_table::finish_restore() {
  for (const receipt& r : keys_) {
    index_key(r);
    key_shares_.add(r.subject);
  }
  for (producer& p : producers_)
    count_in(p);
  producers_.sort(
      [](const producer& a, const producer& b) { return a.last().position < b.last().position; });
  saved_first_key_ = first_key_;
  saved_end_key_ = first_key_ + keys_.size();
  return {};
}

}  // namespace cairn::actors
