#include "actors/state/kafka/transaction_table.hpp"

#include "actors/state/kafka/group_table.hpp"
#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/stream_state.hpp"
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

template <class Rows>
void take_numbered_rows(row_subkind subkind, const Rows& rows, std::set<std::uint64_t>& changed,
                        row_sweep<std::uint64_t>& sweep, state_rows& to) {
  const auto put = [&](std::uint64_t number) {
    const auto found = rows.find(number);
    if (found == rows.end()) return to.add(subkind, number, std::nullopt);
    to.add(subkind, number, found->second.row.SerializeAsString());
  };
  take_changed(changed, to, put);
  sweep.take(rows, to, [&](const auto& known) { put(known.first); });
}

bool is_valid_transaction(const v1::TransactionRow& row) {
  return proto::is_transaction_id(row.id()) && v1::TransactionState_IsValid(row.state()) &&
         row.since_ms() >= 0 && row.since_ms() <= unix_ms{k_setting_max} && row.epoch() >= 0 &&
         row.epoch() <= proto::k_transaction_epoch_max + (row.state() == v1::TXN_OPEN ? 0 : 1);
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

void transaction_table::count(transaction& t, bool in) {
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

void transaction_table::count(part& p, bool in) {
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
  const auto* const s = state_.find(p.row.stream_id());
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
  transaction& t = transactions_[number];
  CAIRN_CHECK(t.parts.empty(), "transaction {} changes before it is settled", number);
  if (known != nullptr) count(t, false);
  t.number = number;
  t.row = row;
  count(t, true);
  changed_transactions_.insert(number);
}

void transaction_table::forget(const transaction& t) {
  const std::uint64_t number = t.number;
  CAIRN_CHECK(!t.is_open(), "open transaction {} is forgotten", number);
  count(transactions_.at(number), false);
  transactions_.erase(number);
  changed_transactions_.insert(number);
}

void transaction_table::put_part(const transaction& t, v1::TransactionPartRow row) {
  CAIRN_CHECK(t.is_open(), "transaction {} gets a part before it begins", t.number);
  const part* const known = t.find(row.stream_id(), row.group());
  if (known != nullptr && !known->is_offset()) return;
  const std::uint64_t number = known != nullptr ? known->number : ++last_row_;
  part& p = parts_[number];
  if (known != nullptr) count(p, false);
  row.set_transaction(t.number);
  p = {number, std::move(row)};
  count(p, true);
  changed_parts_.insert(number);
}

bool transaction_table::continues(const part& p, std::uint64_t offset) const {
  return !p.firsts.empty() &&
         open_ranges_.all().at({p.row.stream_id(), p.firsts.back()}).end == offset;
}

void transaction_table::wrote(std::string_view id, std::uint64_t stream_id, offset_span offsets,
                              std::uint64_t position, std::int32_t last_sequence) {
  part& p = *by_id_.at(id)->parts.at({stream_id, {}});
  p.row.set_last_sequence(last_sequence);
  p.row.set_last_ms(state_.applied().timestamp_ms);
  changed_parts_.insert(p.number);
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

void transaction_table::close_ranges(part& p, bool aborts) {
  changed_parts_.insert(p.number);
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
    part& p = *t.parts.begin()->second;
    const std::uint64_t id = p.row.stream_id();
    for (const std::uint64_t first : p.firsts) {
      if (commits) journal_.committed(id, *open_ranges_.next(id, first), p.row.first_position());
    }
    close_ranges(p, !commits);
    count(p, false);
    rows.push_back(std::move(p.row));
    parts_.erase(parts_.find(p.number));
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

std::vector<std::string> transaction_table::take_expired(const expiry_time& now) {
  constexpr std::size_t k_at_once = 500;
  constexpr unix_ms k_again_ms = 250;
  std::vector<std::string> commands;
  if (std::abs(now.settled_ms - looked_ms_) < k_again_ms) return commands;
  looked_ms_ = now.settled_ms;
  const auto ask = [&](const transaction& t, unix_ms after_ms) {
    if (commands.size() == k_at_once ||
        now.settled_at(t.row.since_ms()) + after_ms > now.settled_ms)
      return false;
    v1::TransactionCommand c;
    c.set_id(t.row.id());
    t.is_open() ? c.mutable_abort()->set_since_position(t.row.since_position())
                : c.mutable_forget()->set_since_position(t.row.since_position());
    commands.push_back(c.SerializeAsString());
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
  return commands;
}

// --- rows ----------------------------------------------------------------------------------------

void transaction_table::put_head(state_rows& to) const {
  if (last_row_ == 0) return;
  v1::TransactionCounterRow row;
  row.set_last_row(last_row_);
  to.add(row_subkind::transaction, 0, row.SerializeAsString());
}

void transaction_table::mark_all_changed() {
  changed_transactions_.clear();
  changed_parts_.clear();
  transaction_sweep_.start();
  part_sweep_.start();
  open_ranges_.mark_all_changed();
  aborted_.mark_all_changed();
}

void transaction_table::take_slice(state_rows& to) {
  take_numbered_rows(row_subkind::transaction, transactions_, changed_transactions_,
                     transaction_sweep_, to);
  take_numbered_rows(row_subkind::transaction_part, parts_, changed_parts_, part_sweep_, to);
  open_ranges_.take_slice(to);
  aborted_.take_slice(to);
}

bool transaction_table::restore(row_subkind subkind, std::uint64_t number, const std::string& body,
                                varint_reader& from) {
  bool is_valid = false;
  if (subkind == row_subkind::transaction && number == 0) {
    v1::TransactionCounterRow row;
    is_valid = row.ParseFromString(body);
    number = row.last_row();
  } else if (subkind == row_subkind::transaction) {
    transaction t{number};
    is_valid = t.row.ParseFromString(body) && is_valid_transaction(t.row) &&
               transactions_.emplace(number, std::move(t)).second;
  } else if (subkind == row_subkind::transaction_part) {
    part p{number};
    is_valid = p.row.ParseFromString(body) && parts_.emplace(number, std::move(p)).second;
  } else if (subkind == row_subkind::open_range || subkind == row_subkind::aborted_range) {
    is_valid = (subkind == row_subkind::open_range ? open_ranges_ : aborted_).restore(number, body);
  } else {
    return false;
  }
  // Leaves half of the numbers that fit a key for later rows.
  if (!is_valid || number >> (63 - k_row_kind_bits - k_row_subkind_bits) != 0) from.fail();
  last_row_ = std::max(last_row_, number);
  return true;
}

void transaction_table::finish_restore() {
  std::set<std::uint64_t> positions;
  std::erase_if(transactions_, [&](const auto& known) {
    const v1::TransactionRow& row = known.second.row;
    if (by_id_.contains(row.id()) || !positions.insert(row.since_position()).second ||
        row.since_position() >= state_.applied().next_position.value())
      return true;
    count(transactions_.at(known.first), true);
    return false;
  });
  std::erase_if(parts_, [&](const auto& known) {
    const v1::TransactionPartRow& row = known.second.row;
    const auto of = transactions_.find(row.transaction());
    if (of == transactions_.end() || !of->second.is_open() ||
        of->second.find(row.stream_id(), row.group()) != nullptr ||
        (known.second.is_offset() && groups_.find(row.group()) == nullptr))
      return true;
    count(parts_.at(known.first), true);
    return false;
  });
  for (auto it = open_ranges_.all().begin(); it != open_ranges_.all().end();) {
    const auto [at, range] = *it++;
    const auto* const s = state_.find(at.first);
    const auto of = parts_.find(range.holder);
    if (s == nullptr || range.end > s->next_offset || of == parts_.end() ||
        of->second.row.stream_id() != s->id || of->second.is_offset()) {
      open_ranges_.remove(at);
      continue;
    }
    if (of->second.firsts.empty()) count_first(of->second, true);
    of->second.firsts.push_back(at.second);
    count_bytes(owner_of(of->second), k_range_bytes, true);
  }
  for (auto it = aborted_.all().begin(); it != aborted_.all().end();) {
    const auto [at, range] = *it++;
    aborted_shares_.add(range.holder);
    if (state_.find(at.first) == nullptr) forget_aborted(at.first, range.end);
  }
}

}  // namespace cairn::actors
