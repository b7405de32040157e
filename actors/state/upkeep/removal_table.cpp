#include "actors/state/upkeep/removal_table.hpp"

#include "storage/base/topic.hpp"

#include <ranges>

namespace cairn::actors {
namespace {

bool has_deleted_streams(const v1::RemovalRow& row) {
  return row.kind() == v1::RemovalRow::DELETE || row.kind() == v1::RemovalRow::GONE;
}

std::uint64_t weight_of_removal(const v1::RemovalRow& row) {
  return 1 + row.ByteSizeLong() / 2048 + static_cast<std::uint64_t>(row.streams_size()) / 4;
}

std::uint64_t memory_of_removal(const v1::RemovalRow& row) {
  constexpr std::uint64_t k_index_bytes = 176;
  constexpr std::uint64_t k_stream_index_bytes = 96;
  return proto::message_bytes(row) + k_index_bytes +
         static_cast<std::uint64_t>(row.streams_size()) * k_stream_index_bytes;
}

bool is_trim(const v1::RemovalRow& row) {
  return row.kind() == v1::RemovalRow::TRIM && row.streams_size() == 1;
}

std::string_view name_of_removal(const v1::RemovalRow& row) {
  return first_partition_of(row.streams(0).name());
}

bool is_sound_stream(const v1::KeptStream& s) {
  return s.uncommitted_size() % 2 == 0 && std::ranges::is_sorted(s.uncommitted()) &&
         s.trimmed_to() <= s.next_offset();
}

std::uint64_t recount(std::uint64_t& sum, std::uint64_t amount, bool adds) {
  return adds ? sum += amount : sum -= amount;
}

void relist(auto& members, const auto& one, bool adds) {
  if (adds) members.insert(members.end(), one);
  if (!adds) members.erase(one);
}

}  // namespace

storage::run_floor floor_before(const v1::KeptStream& s) {
  return {s.floor_offset(), s.floor_bytes(), s.floor_ms(), s.floor_position()};
}

std::uint64_t purged_end_before(const v1::KeptStream& s) {
  return s.has_purged_end() ? s.purged_end() : s.purged_offset();
}

stream_settings settings_before(const v1::KeptStream& s) {
  stream_settings settings;
  auto value = s.settings().begin();
  for (const stream_setting& one : k_stream_settings) {
    if (value != s.settings().end()) settings.*one.value = std::min(*value++, k_setting_max);
  }
  return settings;
}

std::optional<offset_span> next_uncommitted(const v1::KeptStream& s, std::uint64_t offset) {
  const auto& edges = s.uncommitted();
  const int i = static_cast<int>(std::ranges::upper_bound(edges, offset) - edges.begin()) / 2 * 2;
  return i == edges.size() ? std::nullopt : std::optional(offset_span{edges[i], edges[i + 1]});
}

std::uint64_t bytes_removed_from(const v1::KeptStream& s) {
  const std::uint64_t end = s.trimmed_to() != 0 ? s.trimmed_to() : s.next_offset();
  if (end <= s.floor_offset()) return 0;
  // A restored stream has no bytes for the offsets below its start.
  const std::uint64_t average = std::max<std::uint64_t>(s.total_bytes() / s.next_offset(), 1);
  return std::min(average * (end - s.floor_offset()), s.total_bytes() - s.floor_bytes());
}

unix_ms begun_ms(const v1::RemovalRow& row) {
  return std::max(row.time_ms(), row.renewed_ms());
}

std::uint64_t erasure_window_ms(cluster_settings settings) {
  settings.undo_ms = UINT64_MAX;
  return settings.erase_within_ms == 0 ? 0 : undo_window_ms(settings);
}

auto removal_table::rows_of(std::uint64_t stream_id) const {
  return std::ranges::subrange(by_stream_.lower_bound({stream_id, 0}),
                               by_stream_.upper_bound({stream_id, UINT64_MAX}));
}

// Searches the numbers, which saves an index.
removal_table::by_number::const_iterator removal_table::first_from(std::uint64_t position) const {
  std::uint64_t low = 0;
  for (std::uint64_t high = head_.last_number() + 1; low < high;) {
    const std::uint64_t middle = (low + high) / 2;
    const auto found = all().lower_bound(middle);
    if (found != all().end() && found->second->position() < position) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return all().lower_bound(low);
}

std::vector<removal_table::listed> removal_table::newest_below(std::uint64_t position,
                                                               std::size_t count) const {
  std::vector<listed> found;
  for (auto it = std::make_reverse_iterator(first_from(position)); it != all().rend(); ++it) {
    if (found.size() >= count && it->second->position() != position) break;
    found.push_back({it->second, is_held(it->first)});
    position = it->second->position();
  }
  return found;
}

log_index removal_table::newest_entry() const {
  if (all().size() > ordinary_.size()) return streams_.applied().entry.index;
  return log_index(ordinary_.empty() ? 0 : ordinary_.rbegin()->first);
}

bool removal_table::has_ordinary_through(log_index entry) const {
  return !ordinary_.empty() && ordinary_.begin()->first <= entry.value();
}

bool removal_table::has_any_through(log_index entry) const {
  return !all().empty() && all().begin()->second->index() <= entry.value();
}

bool removal_table::is_merge(std::uint64_t copy_id) const {
  const v1::UndoHold* const own = holds_.find(copy_id);
  return own != nullptr && own->is_merge();
}

bool removal_table::has_lost_rows(std::uint64_t copy_id) const {
  const v1::UndoHold* const own = holds_.find(copy_id);
  return own != nullptr &&
         !std::ranges::all_of(own->rows(), [this](auto number) { return rows_.contains(number); });
}

std::optional<std::vector<std::uint64_t>> removal_table::numbers_under(std::string_view prefix,
                                                                       std::size_t most) const {
  if (of_cluster_.size() > most) return std::nullopt;
  std::vector numbers(std::from_range, of_cluster_);
  // The index has the names of topics, not of their partitions.
  prefix = prefix.substr(0, prefix.find(k_partition_mark));
  for (auto it = by_name_.lower_bound({prefix, 0});
       it != by_name_.end() && it->first.starts_with(prefix); ++it) {
    if (numbers.size() == most) return std::nullopt;
    numbers.push_back(it->second);
  }
  std::ranges::sort(numbers);
  return numbers;
}

unix_ms removal_table::complete_from_ms() const {
  return after_ended_.empty() ? 0 : rows_.at(*after_ended_.rbegin())->time_ms();
}

bool removal_table::has_row_at(std::uint64_t position) const {
  const auto row = first_from(position);
  return row != all().end() && row->second->position() == position;
}

bool removal_table::has_rows_of(std::uint64_t stream_id) const {
  return !rows_of(stream_id).empty();
}

std::optional<std::uint64_t> removal_table::row_before(std::uint64_t stream_id,
                                                       std::uint64_t number) const {
  const auto own = by_stream_.lower_bound({stream_id, number});
  if (own == by_stream_.begin() || std::prev(own)->first.first != stream_id) return std::nullopt;
  return std::prev(own)->first.second;
}

std::uint64_t removal_table::last_position_of(std::uint64_t stream_id) const {
  if (const stream_row* const s = streams_.find(stream_id)) return s->last_position;
  const v1::KeptStream* const gone = deleted(stream_id);
  return gone != nullptr ? gone->last_position() : 0;
}

const v1::KeptStream* removal_table::deleted(std::uint64_t stream_id) const {
  if (by_stream_.empty() || streams_.find(stream_id) != nullptr) return nullptr;
  const auto rows = rows_of(stream_id);
  return rows.empty() ? nullptr : rows.back().second;
}

const v1::RemovalRow* removal_table::deletion_of(std::uint64_t stream_id) const {
  if (deleted(stream_id) == nullptr) return nullptr;
  return rows_.at(rows_of(stream_id).back().first.second).get();
}

std::vector<removal_table::row_ptr> removal_table::rows_from(std::uint64_t stream_id,
                                                             std::uint64_t number) const {
  std::vector<row_ptr> found;
  for (auto it = by_stream_.lower_bound({stream_id, number});
       it != by_stream_.end() && it->first.first == stream_id; ++it)
    found.push_back(rows_.at(it->first.second));
  return found;
}

std::optional<storage::run_floor> removal_table::floor_of(std::uint64_t stream_id) const {
  const auto rows = rows_of(stream_id);
  const stream_row* const s = streams_.find(stream_id);
  storage::run_floor floor;
  if (!rows.empty()) {
    floor = floor_before(*rows.front().second);
  } else if (s != nullptr) {
    floor = streams_.floor_of(*s);
  } else {
    return std::nullopt;
  }
  floor.position = std::min(floor.position, expired_below().value());
  return floor;
}

std::vector<std::uint64_t> removal_table::emptied_at(std::uint64_t stream_id) const {
  std::vector<std::uint64_t> offsets;
  for (const auto& [key, s] : rows_of(stream_id)) {
    if (s->trimmed_to() == s->next_offset()) offsets.push_back(s->next_offset());
  }
  return offsets;
}

record_offset removal_table::expired_below() const {
  if (of_cluster_.empty()) return streams_.applied().first_position;
  return record_offset(rows_.at(*of_cluster_.begin())->first_position());
}

record_offset removal_table::lowest_position() const {
  if (floor_counts_.empty()) return expired_below();
  return std::min(expired_below(), record_offset(floor_counts_.begin()->first));
}

std::uint64_t removal_table::unchanged_cap_bytes() const {
  std::uint64_t most = head_.retention().bytes();
  for (auto it = of_cluster_.begin(); it != of_cluster_.end() && most != 0; ++it) {
    const std::uint64_t before = rows_.at(*it)->retention().bytes();
    most = before == 0 ? 0 : std::max(most, before);
  }
  return most;
}

log_index removal_table::entry_that_frees(std::uint64_t bytes) const {
  for (const auto& [entry, number] : ordinary_) {
    const auto& streams = rows_.at(number)->streams();
    for (const v1::KeptStream& s : streams)
      bytes -= std::min(bytes, bytes_removed_from(s));
    if (bytes == 0 || streams.empty()) return log_index(entry);
  }
  return newest_entry();
}

void removal_table::index_row(std::uint64_t number, const v1::RemovalRow& row, bool adds) {
  for (const v1::KeptStream& s : row.streams()) {
    if (adds) by_stream_[{s.id(), number}] = &s;
    if (!adds) by_stream_.erase({s.id(), number});
    if (recount(floor_counts_[s.floor_position()], 1, adds) == 0)
      floor_counts_.erase(s.floor_position());
  }
  if (row.streams().empty()) relist(of_cluster_, number, adds);
  if (!row.streams().empty()) relist(by_name_, std::pair(name_of_removal(row), number), adds);
  if (number > 1 && !rows_.contains(number - 1)) relist(after_ended_, number, adds);
  recount(memory_bytes_.at(is_held(number) ? 1 : 0), memory_of_removal(row), adds);
  if (row.kind() == v1::RemovalRow::GONE) recount(gone_count_, 1, adds);
  if (row.is_undone()) recount(undone_count_, 1, adds);
  if (is_trim(row)) index_trim(row.streams(0).id(), number, adds);
  if (!is_held(number)) queue_row(number, row, adds);
}

// Only a stream's newest trim decides whether the one before it is routine.
void removal_table::index_trim(std::uint64_t stream_id, std::uint64_t number, bool adds) {
  relist(trims_, std::pair(stream_id, number), adds);
  const auto later = trims_.upper_bound({stream_id, number});
  if (later != trims_.end() && later->first == stream_id) return;
  const auto own = trims_.lower_bound({stream_id, number});
  if (own == trims_.begin()) return;
  const auto [id, earlier] = *std::prev(own);
  if (id == stream_id) relist(routine_, earlier, adds && !is_held(earlier));
}

void removal_table::queue_row(std::uint64_t number, const v1::RemovalRow& row, bool adds) {
  const std::pair place(std::max(row.index(), row.renewed_index()), number);
  relist(ordinary_, place, adds);
  if (is_trim(row)) {
    const auto later = trims_.upper_bound({row.streams(0).id(), number});
    relist(routine_, number, adds && later != trims_.end() && later->first == row.streams(0).id());
  }
  const std::uint64_t weight = weight_of_removal(row);
  recount(weight_, weight, adds);
  share& own = shares_[row.subject()];
  relist(own.rows, place, adds);
  by_weight_.erase({own.weight, row.subject()});
  if (recount(own.weight, weight, adds) == 0) {
    shares_.erase(row.subject());
  } else {
    by_weight_.emplace(own.weight, row.subject());
  }
}

void removal_table::add(v1::RemovalRow row) {
  add_for_merge(std::move(row));
  shrink_to(rows_max_);
}

void removal_table::shrink_to(std::uint64_t weight) {
  while (weight_ > weight)
    end(next_above_limit());
}

void removal_table::add_for_merge(v1::RemovalRow row) {
  CAIRN_CHECK(newest_entry().value() <= row.index(), "the removal at {} is late", row.position());
  // Of several in a row the first counts, because the bucket had the most before it.
  if (row.streams().empty() && of_cluster_.empty()) head_.set_shortened_ms(row.time_ms());
  const std::uint64_t number = head_.last_number() + 1;
  head_.set_last_number(number);
  const row_ptr added = rows_.put(number, std::make_shared<v1::RemovalRow>(std::move(row)));
  index_row(number, *added, true);
  for (const v1::KeptStream& s : added->streams()) {
    for (auto it = sources_.lower_bound({s.id(), 0}); it != sources_.end() && it->first == s.id();
         ++it)
      extend_hold(it->second, number);
  }
}

std::uint64_t removal_table::next_above_limit() const {
  if (!routine_.empty() && streams_.rules() >= proto::k_cluster_version_replace)
    return *routine_.begin();
  const std::uint64_t oldest = shares_.at(by_weight_.rbegin()->second).rows.begin()->second;
  const v1::RemovalRow& row = *rows_.at(oldest);
  if (row.streams().empty() || streams_.rules() < proto::k_cluster_version_breaks) return oldest;
  // An undo takes the newest removal of a name, so an older one must not outlive it.
  auto first = by_name_.lower_bound({name_of_removal(row), 0});
  while (is_held(first->second))  // at least `oldest` is not
    ++first;
  return first->second;
}

void removal_table::count_hold(std::uint64_t number, const v1::UndoHold& by, bool adds) {
  if (by.is_merge() && recount(merged_[number], 1, adds) == 0) merged_.erase(number);
  const std::uint64_t holds = recount(hold_counts_[number], 1, adds);
  if (holds == 0) hold_counts_.erase(number);
  const row_ptr* const row = rows_.find(number);
  if (row == nullptr || holds != (adds ? 1 : 0)) return;
  queue_row(number, **row, !adds);
  const std::uint64_t bytes = memory_of_removal(**row);
  recount(memory_bytes_[0], bytes, !adds);
  recount(memory_bytes_[1], bytes, adds);
}

void removal_table::add_to_hold(v1::UndoHold& own, std::uint64_t number) {
  if (std::ranges::count(own.rows(), number) > 0) return;
  own.add_rows(number);
  count_hold(number, own, true);
}

// The first row has the source's floor, and that of its deletion has the rest. Those in between
// stay ordinary, so routine trims do not pile up behind a stalled undo.
void removal_table::extend_hold(std::uint64_t copy_id, std::uint64_t number) {
  if (holds_.at(copy_id).has_source() && !has_deleted_streams(*rows_.at(number))) return;
  v1::UndoHold& own = holds_.edit(copy_id);
  own.set_has_source(true);
  add_to_hold(own, number);
}

void removal_table::hold(std::uint64_t copy_id, const proto::undo_mark& mark) {
  auto row = first_from(mark.position);
  const auto is_meant = [&] {
    return row != all().end() && row->second->position() == mark.position;
  };
  if (holds_.contains(copy_id) || !is_meant()) return;
  const std::uint64_t first = row->first;
  v1::UndoHold& own = holds_.edit_or_add(copy_id);
  own.set_source_id(mark.source);
  own.set_written_ms(streams_.applied().timestamp_ms);
  own.set_is_merge(mark.holder.has_value());
  sources_.emplace(mark.source, copy_id);
  for (; is_meant(); ++row)  // a change of flags shares its position
    add_to_hold(own, row->first);
  if (const auto of_holder = rows_of(mark.holder.value_or(0)); !of_holder.empty())
    add_to_hold(own, of_holder.back().first.second);
  auto later = by_stream_.lower_bound({mark.source, first});
  // A merge also needs the places in the rows between.
  for (; own.is_merge() && later != by_stream_.end() && later->first.first == mark.source; ++later)
    add_to_hold(own, later->first.second);
  if (later == by_stream_.end() || later->first.first != mark.source) return;
  extend_hold(copy_id, later->first.second);
  extend_hold(copy_id, rows_of(mark.source).back().first.second);
}

void removal_table::note_written(std::uint64_t copy_id) {
  if (holds_.contains(copy_id))
    holds_.edit(copy_id).set_written_ms(streams_.applied().timestamp_ms);
}

// A merge brings back the records of all its rows, and a plain undo only those of the first. A
// topic's row is undone by the last partition that holds it.
void removal_table::note_undone(const stream_row& copy) {
  if (streams_.rules() < proto::k_cluster_version_proofs || !holds_.contains(copy.id)) return;
  const v1::UndoHold& own = holds_.at(copy.id);
  for (const std::uint64_t number : own.rows()) {
    const row_ptr* const row = rows_.find(number);
    if (row == nullptr || (*row)->streams().empty() || hold_counts_.at(number) > 1 ||
        (!own.is_merge() && number != own.rows(0)) ||
        name_of_removal(**row) != first_partition_of(copy.name))
      continue;
    auto undone = std::make_shared<v1::RemovalRow>(**row);
    undone->set_is_undone(true);
    index_row(number, **row, false);
    index_row(number, *rows_.put(number, std::move(undone)), true);
  }
}

void removal_table::release(std::uint64_t copy_id) {
  const auto gone = holds_.erase(copy_id);
  if (!gone) return;
  sources_.erase({gone->source_id(), copy_id});
  for (const std::uint64_t number : gone->rows())
    count_hold(number, *gone, false);
}

// Also renews what other undos hold: the end of a deletion's row would take the earlier ones along.
void removal_table::give_up(std::uint64_t copy_id) {
  if (!holds_.contains(copy_id)) return;
  const applied_point& now = streams_.applied();
  for (const std::uint64_t number : holds_.at(copy_id).rows()) {
    const row_ptr* const row = rows_.find(number);
    if (row == nullptr || (*row)->renewed_index() == now.entry.index.value()) continue;
    auto renewed = std::make_shared<v1::RemovalRow>(**row);
    renewed->set_renewed_index(now.entry.index.value());
    renewed->set_renewed_ms(now.timestamp_ms);
    index_row(number, **row, false);
    index_row(number, *rows_.put(number, std::move(renewed)), true);
  }
  release(copy_id);
}

void removal_table::report_deaths(const v1::RemovalRow& ended) {
  if (ended.streams().empty()) deaths_.report({}, death_kind::counted);
  for (const v1::KeptStream& s : ended.streams()) {
    death lost{stream_filter::of(s.id())};
    if (has_deleted_streams(ended)) {
      lost.end = s.last_position() + 1;
    } else if (auto now = floor_of(s.id())) {
      lost.first_offset = s.floor_offset();
      // Retention may have raised the floor in other ways meanwhile.
      const std::uint64_t offset = std::exchange(now->offset, s.floor_offset());
      if (*now == floor_before(s)) lost.end_offset = offset;
    }
    deaths_.report(lost, death_kind::counted);
  }
}

void removal_table::end(std::uint64_t number) {
  for (std::set<std::uint64_t> ending{number}; !ending.empty();) {
    number = ending.extract(ending.begin()).value();
    const row_ptr row = rows_.at(number);
    rows_.erase(number);
    index_row(number, *row, false);
    if (rows_.contains(number + 1)) after_ended_.insert(number + 1);
    report_deaths(*row);
    std::set<std::uint64_t> oldest;  // of what is left of its streams
    for (const v1::KeptStream& s : row->streams()) {
      for (const auto& other : rows_of(s.id())) {
        (has_deleted_streams(*row) ? ending : oldest).insert(other.first.second);
        if (!has_deleted_streams(*row)) break;
      }
    }
    for (const std::uint64_t next : oldest) {
      const auto is_last = [&](const auto& s) {
        return rows_of(s.id()).front().first.second == next;
      };
      const v1::RemovalRow& left = *rows_.at(next);
      if (left.kind() == v1::RemovalRow::GONE && !is_held(next) &&
          std::ranges::all_of(left.streams(), is_last))
        ending.insert(next);
    }
  }
}

void removal_table::end_through(log_index entry) {
  for (auto it = all().begin(); it != all().end() && it->second->index() <= entry.value();) {
    const std::uint64_t number = it->first;
    if (!is_merged(number)) end(number);
    it = all().upper_bound(number);
  }
}

void removal_table::end_named(const v1::NamedRemovals& named) {
  const auto is_due = [&](auto it) {
    return it != ordinary_.end() && it->first <= named.begun_through();
  };
  for (auto it = ordinary_.begin(); is_due(it);) {
    const auto place = *it;
    bool is_named = false;
    for (int i = 0; i + 1 < named.numbers_size(); i += 2)
      is_named |= named.numbers(i) <= place.second && place.second <= named.numbers(i + 1);
    if (is_named) end(place.second);
    it = ordinary_.upper_bound(place);
  }
}

void removal_table::end_for_space(std::span<const std::uint64_t> numbers) {
  head_.set_freed_at(streams_.applied().entry.index.value());
  for (const std::uint64_t number : numbers) {
    CAIRN_CHECK(!is_held(number), "an undo holds the removal {}", number);
    if (rows_.contains(number)) end(number);  // an earlier one may have taken it along
  }
}

void removal_table::end_lost(const std::function<bool(const v1::RemovalRow&)>& have_lost) {
  std::uint64_t last_entry = 0;
  for (const auto& [number, row] : all())
    last_entry = have_lost(*row) ? row->index() : last_entry;
  for (auto it = all().begin(); it != all().end() && it->second->index() <= last_entry;) {
    const std::uint64_t number = it->first;
    if (!is_held(number) || have_lost(*it->second)) end(number);
    it = all().upper_bound(number);
  }
}

void removal_table::count_memory(state_bytes& to) const {
  to[state_part::removals] += memory_bytes_[0];
  to[state_part::other] += memory_bytes_[1];
}

void removal_table::put_head(state_rows& to) const {
  // Also an empty one, because an older checkpoint may have other values.
  if (streams_.rules() >= proto::k_cluster_version_undo)
    to.add(row_subkind::removals, 0, head_.SerializeAsString());
}

bool removal_table::restore(row_type /*type*/, std::uint64_t /*number*/, std::string_view body) {
  return parse_row(body, head_) && head_.last_number() <= k_setting_max / 2 &&
         head_.shortened_ms() >= 0;
}

bool removal_table::format::load(std::uint64_t /*number*/, std::string_view body, row_ptr& row) {
  const auto made = std::make_shared<v1::RemovalRow>();
  row = made;
  return parse_row(body, *made) && v1::RemovalRow::Kind_IsValid(made->kind()) &&
         static_cast<std::uint64_t>(made->time_ms()) <= k_setting_max &&
         static_cast<std::uint64_t>(made->renewed_ms()) <= k_setting_max &&
         std::ranges::all_of(made->streams(), is_sound_stream);
}

status removal_table::finish_restore() {
  const applied_point& at = streams_.applied();
  std::uint64_t first_position = 0;
  rows_.adopt_or_drop("removals", [&](std::uint64_t number, const row_ptr& row) {
    if (number > head_.last_number() ||
        std::max(row->index(), row->renewed_index()) > at.entry.index.value())
      return false;
    if (row->streams().empty()) {
      if (row->first_position() < first_position ||
          row->first_position() > at.first_position.value())
        return false;
      first_position = row->first_position();
    }
    index_row(number, *row, true);
    return true;
  });
  holds_.adopt_or_drop("holds of undos", [this](std::uint64_t copy_id, const v1::UndoHold& one) {
    const stream_row* const copy = streams_.find(copy_id);
    if (copy == nullptr || !copy->importing || one.written_ms() < 0) return false;
    sources_.emplace(one.source_id(), copy_id);
    for (const std::uint64_t number : one.rows())
      count_hold(number, one, true);
    return true;
  });
  return {};
}

}  // namespace cairn::actors
