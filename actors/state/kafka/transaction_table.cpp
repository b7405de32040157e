#include "actors/state/kafka/transaction_table.hpp"

#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

/// Adds a key to a set, or with its value to a map; or takes it out.
template <class Index, class... Value>
void keep_indexed(bool in, Index& index, const typename Index::key_type& key, Value... value) {
  if (in) {
    index.emplace(key, value...);
    return;
  }
  const auto found = index.find(key);
  CAIRN_CHECK(found != index.end(), "an index of transactions lacks a key");
  index.erase(found);
}

}  // namespace

// --- lookups -------------------------------------------------------------------------------------

const transaction_table::part* transaction_table::transaction::find(std::uint64_t stream_id,
                                                                    std::string_view group) const {
  const auto found = parts.find({stream_id, group});
  return found == parts.end() ? nullptr : found->second;
}

const transaction_table::transaction* transaction_table::find(std::string_view id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second;
}

std::uint64_t transaction_table::stable_offset(const stream_row& s) const {
  const auto open = open_ranges_.next(s.id);
  return open ? std::max(open->first, streams_.floor_of(s).offset) : s.next_offset;
}

std::optional<std::uint64_t> transaction_table::first_open_position(std::uint64_t stream_id) const {
  const auto first = open_ranges_.all().lower_bound({stream_id, 0});
  if (first == open_ranges_.all().end() || first->first.first != stream_id) return std::nullopt;
  return parts_.at(first->second.holder).row.first_position();
}

std::optional<std::uint64_t> transaction_table::first_open_under(std::string_view prefix) const {
  if (first_positions_.empty() || planted(91)) return std::nullopt;
  if (prefix.empty()) return *first_positions_.begin();
  const std::string_view start = topic_of_prefix(prefix).empty() ? prefix : topic_of_prefix(prefix);
  std::optional<std::uint64_t> lowest;
  for (auto it = written_.lower_bound({start, 0});
       it != written_.end() && it->first.starts_with(start); ++it) {
    if (prefix_selects(prefix, it->first))
      lowest = std::min(lowest.value_or(UINT64_MAX), parts_.at(it->second).row.first_position());
  }
  return lowest;
}

std::vector<const transaction_table::transaction*> transaction_table::writers_of(
    std::string_view stream) const {
  std::vector<const transaction*> writers;
  for (auto it = written_.lower_bound({stream, 0}); it != written_.end() && it->first == stream;
       ++it)
    writers.push_back(&transactions_.at(parts_.at(it->second).row.transaction()));
  return writers;
}

std::uint64_t transaction_table::reserved_cursors(std::uint64_t stream_id, subject_id who) const {
  const auto found = reserved_.find({stream_id, who});
  return found == reserved_.end() ? 0 : found->second;
}

std::optional<std::string> transaction_table::refuse(const transaction& t,
                                                     std::uint64_t bytes) const {
  const subject_id who = t.row.owner();
  if (!t.is_open()) {
    bytes += k_open_bytes;
    if (aborted_.size() >= limits_.aborted_ranges_max) {
      return fmt::format(
          "{} aborted ranges wait for their removal; `cairn doctor` says what holds it up",
          aborted_.size());
    }
    if (auto why = aborted_shares_.refusal(who, 1, aborted_.size(), limits_.aborted_ranges_max))
      return why;
  }
  if (open_bytes_ + bytes > limits_.open_bytes_max) {
    return fmt::format(
        "open transactions have reached their limit of {} bytes; `cairn transactions` lists them",
        limits_.open_bytes_max);
  }
  return open_shares_.refusal(who, bytes, open_bytes_, limits_.open_bytes_max);
}

std::optional<std::string> transaction_table::refuse_batch(std::string_view id,
                                                           std::uint64_t stream_id,
                                                           std::uint64_t offset) const {
  const transaction& t = *by_id_.at(id);
  return continues(*t.parts.at({stream_id, {}}), offset) ? std::nullopt : refuse(t, k_range_bytes);
}

// --- indexes and totals --------------------------------------------------------------------------

subject_id transaction_table::owner_of(const part& p) const {
  return transactions_.at(p.row.transaction()).row.owner();
}

void transaction_table::count_bytes(subject_id who, std::uint64_t bytes, bool in) {
  CAIRN_CHECK(in || open_bytes_ >= bytes, "{} open bytes were never counted", bytes);
  open_bytes_ = in ? open_bytes_ + bytes : open_bytes_ - bytes;
  in ? open_shares_.add(who, bytes) : open_shares_.remove(who, bytes);
}

void transaction_table::count(const transaction& t, bool in) {
  keep_indexed(in, by_id_, t.row.id(), &t);
  by_position& peers = t.is_open() ? open_ : finished_[t.row.owner()];
  keep_indexed(in, peers, t.row.since_position(), &t);
  if (t.is_open()) {
    keep_indexed(in, deadlines_, {t.row.since_ms() + t.row.timeout_ms(), t.number});
    count_bytes(t.row.owner(), k_open_bytes, in);
  } else if (peers.empty()) {
    finished_.erase(t.row.owner());
  }
}

void transaction_table::count(const part& p, bool in) {
  const std::uint64_t stream_id = p.row.stream_id();
  const subject_id who = owner_of(p);
  keep_indexed(in, transactions_.at(p.row.transaction()).parts, {stream_id, p.row.group()}, &p);
  count_bytes(who, k_part_bytes + p.row.group().size() + p.row.text().size(), in);
  if (!p.is_offset()) return;
  groups_.count_pending(p.row.group(), stream_id, p.row.text().size(), in);
  if (!p.row.reserves_cursor()) return;
  const std::set<std::pair<std::uint64_t, subject_id>> sums{
      {stream_id, who}, {stream_id, k_no_subject}, {0, who}, {0, k_no_subject}};
  for (const auto& sum : sums) {
    if ((in ? ++reserved_[sum] : --reserved_.at(sum)) == 0) reserved_.erase(sum);
  }
}

void transaction_table::count_first(const part& p, bool in) {
  const auto* const s = streams_.find(p.row.stream_id());
  CAIRN_CHECK(s != nullptr, "deleted stream {} has open ranges", p.row.stream_id());
  keep_indexed(in, written_, {s->name, p.number});
  keep_indexed(in, first_positions_, p.row.first_position());
}

// --- changes -------------------------------------------------------------------------------------

void transaction_table::put(const v1::TransactionRow& row) {
  const transaction* const known = find(row.id());
  // The subject with the most ids loses its oldest, so that nobody can push out those of others.
  // Two at a time, because transactions that end may take the table over its limit.
  for (int i = 0; known == nullptr && i < 2; ++i) {
    if (finished_.empty() || by_id_.size() - open_.size() < limits_.finished_ids_max) break;
    const auto most =
        std::ranges::max_element(finished_, {}, [](const auto& of) { return of.second.size(); });
    forget(*most->second.begin()->second);
  }
  const std::uint64_t number = known != nullptr ? known->number : ++last_row_;
  transaction& t = transactions_.edit_or_add(number);
  CAIRN_CHECK(t.parts.empty(), "transaction {} changes before it is settled", number);
  if (known != nullptr) count(t, false);
  t.number = number;
  t.row = row;
  count(t, true);
}

void transaction_table::forget(const transaction& t) {
  const std::uint64_t number = t.number;
  CAIRN_CHECK(!t.is_open(), "open transaction {} is forgotten", number);
  count(t, false);
  transactions_.erase(number);
}

void transaction_table::put_part(const transaction& t, v1::TransactionPartRow row) {
  CAIRN_CHECK(t.is_open(), "transaction {} gets a part before it begins", t.number);
  const part* const known = t.find(row.stream_id(), row.group());
  if (known != nullptr && !known->is_offset()) return;
  const std::uint64_t number = known != nullptr ? known->number : ++last_row_;
  part& p = parts_.edit_or_add(number);
  if (known != nullptr) count(p, false);
  row.set_transaction(t.number);
  p = {number, std::move(row)};
  count(p, true);
}

bool transaction_table::continues(const part& p, std::uint64_t offset) const {
  return !p.firsts.empty() &&
         open_ranges_.all().at({p.row.stream_id(), p.firsts.back()}).end == offset;
}

void transaction_table::wrote(std::string_view id, std::uint64_t stream_id, offset_span offsets,
                              std::uint64_t position, std::int32_t last_sequence) {
  part& p = parts_.edit(by_id_.at(id)->parts.at({stream_id, {}})->number);
  p.row.set_last_sequence(last_sequence);
  p.row.set_last_ms(streams_.applied().timestamp_ms);
  if (continues(p, offsets.first))
    return open_ranges_.extend({stream_id, p.firsts.back()}, offsets.end);
  if (p.firsts.empty()) {
    p.row.set_first_position(position);
    count_first(p, true);
  }
  const bool added =
      open_ranges_.add({stream_id, offsets.first}, {offsets.end, ++last_row_, p.number});
  CAIRN_CHECK(added, "offset {} of stream {} is written twice", offsets.first, stream_id);
  p.firsts.push_back(offsets.first);
  count_bytes(owner_of(p), k_range_bytes, true);
}

void transaction_table::close_ranges(const part& p, bool aborts) {
  if (p.firsts.empty()) return;
  const subject_id who = owner_of(p);
  count_first(p, false);
  count_bytes(who, k_range_bytes * p.firsts.size(), false);
  for (const std::uint64_t first : std::exchange(p.firsts, {})) {
    const std::uint64_t end = open_ranges_.remove({p.row.stream_id(), first}).end;
    if (aborts && aborted_.add({p.row.stream_id(), first}, {end, ++last_row_, who}))
      aborted_shares_.add(who);
  }
}

std::vector<v1::TransactionPartRow> transaction_table::settle(const transaction& t, bool commits) {
  std::vector<v1::TransactionPartRow> rows;
  if (commits) journal_.commits();
  while (!t.parts.empty()) {
    const part& p = *t.parts.begin()->second;
    const std::uint64_t id = p.row.stream_id();
    for (const std::uint64_t first : p.firsts) {
      if (commits) journal_.committed(id, *open_ranges_.next(id, first), p.row.first_position());
    }
    close_ranges(p, !commits);
    count(p, false);
    rows.push_back(std::move(parts_.erase(p.number)->row));
  }
  return rows;
}

void transaction_table::stream_removed(std::uint64_t stream_id) {
  for (auto one = open_ranges_.next(stream_id); one; one = open_ranges_.next(stream_id, one->end))
    journal_.forgot(stream_id, *one);
  while (const auto first = open_ranges_.next(stream_id))
    close_ranges(parts_.at(open_ranges_.all().at({stream_id, first->first}).holder), false);
  forget_aborted(stream_id, UINT64_MAX);
}

void transaction_table::forget_aborted(std::uint64_t stream_id, std::uint64_t offset) {
  for (auto one = aborted_.next(stream_id); one && one->end <= offset;
       one = aborted_.next(stream_id))
    forget_range({stream_id, one->first});
}

void transaction_table::forget_range(const transaction_ranges::key& at) {
  const transaction_ranges::range gone = aborted_.remove(at);
  journal_.forgot(at.first, {at.second, gone.end});
  aborted_shares_.remove(gone.holder);
}

void transaction_table::take_due(due_commands& to) {
  constexpr std::size_t k_at_once = 500;
  constexpr unix_ms k_again_ms = 250;
  const expiry_time& now = to.now;
  const std::size_t most = to.writes.size() + k_at_once;
  if (std::abs(now.settled_ms - looked_ms_) < k_again_ms) return;
  looked_ms_ = now.settled_ms;
  const auto ask = [&](const transaction& t, unix_ms after_ms) {
    if (to.writes.size() == most || now.settled_at(t.row.since_ms()) + after_ms > now.settled_ms)
      return false;
    v1::TransactionCommand c;
    c.set_id(t.row.id());
    t.is_open() ? c.mutable_abort()->set_since_position(t.row.since_position())
                : c.mutable_forget()->set_since_position(t.row.since_position());
    to.add({.what = proto::op::transaction{c.SerializeAsString()}});
    return true;
  };
  for (const auto& deadline : deadlines_) {
    const transaction& t = transactions_.at(deadline.second);
    // While timestamps are ahead, their order is not that of the real deadlines.
    if (!ask(t, t.row.timeout_ms()) && !now.is_ahead()) break;
  }
  for (const auto& of_subject : finished_) {
    for (const auto& oldest : of_subject.second) {
      if (!ask(*oldest.second, proto::k_transaction_idle_ms)) break;
    }
  }
}

// --- rows ----------------------------------------------------------------------------------------

void transaction_table::put_head(state_rows& to) const {
  if (last_row_ == 0) return;
  v1::TransactionCounterRow row;
  row.set_last_row(last_row_);
  to.add(row_subkind::transaction, 0, row.SerializeAsString());
}

bool transaction_table::restore(row_type /*type*/, std::uint64_t /*number*/,
                                std::string_view body) {
  v1::TransactionCounterRow row;
  if (!parse_row(body, row)) return false;
  last_row_ = row.last_row();
  return true;
}

bool transaction_table::is_valid(const transaction& t) {
  const v1::TransactionRow& row = t.row;
  return proto::is_transaction_id(row.id()) && v1::TransactionState_IsValid(row.state()) &&
         row.since_ms() >= 0 && row.since_ms() <= unix_ms{k_setting_max} && row.epoch() >= 0 &&
         row.epoch() <= proto::k_transaction_epoch_max + (row.state() == v1::TXN_OPEN ? 0 : 1);
}

status transaction_table::finish_restore() {
  std::set<std::uint64_t> positions;
  transactions_.adopt_or_drop("transactions", [&](std::uint64_t number, const transaction& t) {
    last_row_ = std::max(last_row_, number);
    if (by_id_.contains(t.row.id()) || !positions.insert(t.row.since_position()).second ||
        t.row.since_position() >= streams_.applied().next_position.value())
      return false;
    count(t, true);
    return true;
  });
  parts_.adopt_or_drop("parts of transactions", [&](std::uint64_t number, const part& p) {
    last_row_ = std::max(last_row_, number);
    const transaction* const of = transactions_.find(p.row.transaction());
    if (of == nullptr || !of->is_open() || of->find(p.row.stream_id(), p.row.group()) != nullptr ||
        (p.is_offset() && groups_.find(p.row.group()) == nullptr))
      return false;
    count(p, true);
    return true;
  });
  open_ranges_.adopt_or_drop("open ranges", [&](const auto& at, const auto& range) {
    last_row_ = std::max(last_row_, range.row);
    const stream_row* const s = streams_.find(at.first);
    const part* const of = parts_.find(range.holder);
    if (s == nullptr || range.end > s->next_offset || of == nullptr ||
        of->row.stream_id() != s->id || of->is_offset())
      return false;
    if (of->firsts.empty()) count_first(*of, true);
    of->firsts.push_back(at.second);
    count_bytes(owner_of(*of), k_range_bytes, true);
    return true;
  });
  aborted_.adopt_or_drop("aborted ranges", [&](const auto& at, const auto& range) {
    last_row_ = std::max(last_row_, range.row);
    if (streams_.find(at.first) == nullptr) return false;
    aborted_shares_.add(range.holder);
    return true;
  });
  // Leaves half of the numbers that fit a key for later rows.
  if (last_row_ >> (63 - k_row_kind_bits - k_row_subkind_bits) == 0) return {};
  return error{errc::corruption, "a row of a transaction has an impossible number"};
}

}  // namespace cairn::actors
