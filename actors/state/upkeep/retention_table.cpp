#include "actors/state/upkeep/retention_table.hpp"

#include "proto/cluster_version.hpp"

namespace cairn::actors {
namespace {

constexpr unix_ms k_count_pause_ms = 1000;
/// Counts read a stream again at this rate, or else this many times what is appended to it.
constexpr std::uint64_t k_recount_bytes_per_ms = 1024;
constexpr std::uint64_t k_recount_factor = 4;

bool has_size_limit(const stream_settings& settings) {
  return (settings.retention_records | settings.retention_bytes) != 0;
}

bool is_sound_count(const v1::RetentionCount& count) {
  constexpr int k_slices_max = 256;
  std::uint64_t end = count.end_offset();
  for (const auto& slice : count.slices()) {
    if (std::exchange(end, slice.first_offset()) <= slice.first_offset()) return false;
  }
  return count.before_offset() <= end && count.end_offset() <= count.next_offset() &&
         count.slices_size() <= k_slices_max;
}

/// False: it is within its limits, even if all records that were not counted are live.
bool may_be_over_limit(const stream_row& s, const v1::RetentionCount& count) {
  const auto exceeds = [&keep = s.settings()](std::uint64_t records, std::uint64_t bytes) {
    return all_but(records, keep.retention_records) > 0 || all_but(bytes, keep.retention_bytes) > 0;
  };
  if (!exceeds(s.next_offset - s.limited->floor.offset, s.total_bytes - s.limited->floor.bytes))
    return false;
  std::uint64_t records = s.next_offset - count.end_offset();
  // The size of the records behind an open transaction is not known.
  std::uint64_t bytes =
      s.total_bytes - (count.end_offset() == count.next_offset() ? count.total_bytes() : 0);
  for (const auto& slice : count.slices()) {
    records += slice.records();
    bytes += slice.bytes();
  }
  return exceeds(records, bytes);
}

}  // namespace

bool retention_table::needs_count(const stream_row& s) const {
  if (!has_size_limit(s.settings()) || streams_.rules() < proto::k_cluster_version_undo)
    return false;
  return s.is_counted() || s.settings().compact != 0 || s.importing ||
         compaction_.may_have_gaps(s.id) || transactions_.open_ranges().next(s.id);
}

void retention_table::admit(const stream_row& s) {
  if (s.is_counted() || !needs_count(s)) return;
  streams_.edit(s).limited->floor = streams_.floor_of(s);  // so nothing comes back
  start_over(s);
}

void retention_table::configured(const stream_row& s, const stream_settings& before) {
  if (!needs_count(s)) return remove(s);
  if (s.settings().compact != before.compact) entries_.edit_or_add(s.id).row.clear_count();
  start_over(s);
}

void retention_table::start_over(const stream_row& s) {
  streams_.set_counted(s, true);
  entry& e = entries_.edit_or_add(s.id);
  e.row.set_revision(streams_.applied().entry.index.value());
  e.row.set_since_offset(s.next_offset);
  e.row.clear_counted_ms();
  dequeue(s.id, e);
  requeue(s, e);
}

void retention_table::remove(const stream_row& s) {
  if (const auto gone = entries_.erase(s.id)) {
    dequeue(s.id, *gone);
    slices_ -= static_cast<std::uint64_t>(gone->slices);
    streams_.set_counted(s, false);
  }
}

bool retention_table::accept(const v1::RetentionCount& count) {
  const entry* const known = entries_.find(count.stream_id());
  if (known == nullptr || known->row.revision() != count.revision()) return false;
  const stream_row& s = *streams_.find(count.stream_id());
  if (!is_sound_count(count) || count.next_offset() > s.next_offset) return false;
  entry& e = entries_.edit(s.id);
  *e.row.mutable_count() = count;
  e.row.set_revision(streams_.applied().entry.index.value());
  e.row.set_counted_ms(std::clamp<unix_ms>(streams_.applied().timestamp_ms, 1, k_setting_max));
  dequeue(s.id, e);
  requeue(s, e);
  return true;
}

void retention_table::dequeue(std::uint64_t stream_id, const entry& e) {
  if (const auto at_ms = std::exchange(e.queued_ms, std::nullopt))
    queue_.erase({*at_ms, stream_id});
}

void retention_table::requeue(const stream_row& s, const entry& e) {
  const v1::RetentionCount& count = e.row.count();
  const int slices = count.slices_size();
  slices_ += static_cast<std::uint64_t>(slices - std::exchange(e.slices, slices));
  const bool has_news = e.row.counted_ms() == 0 || s.next_offset > count.end_offset();
  if (!e.queued_ms && !(has_news && may_be_over_limit(s, count))) return;
  // A Kafka consumer needs time to fetch the earliest offset that it was told.
  unix_ms pause_ms = s.settings().retention_bytes != 0 ? floor_steps::k_step_ms : k_count_pause_ms;
  if (k_recount_factor * (s.total_bytes - count.total_bytes()) < count.cost_bytes())
    pause_ms =
        std::max(pause_ms, static_cast<unix_ms>(count.cost_bytes() / k_recount_bytes_per_ms));
  const unix_ms due_ms = e.row.counted_ms() == 0 ? 0 : e.row.counted_ms() + pause_ms;
  if (e.queued_ms == due_ms) return;
  dequeue(s.id, e);
  queue_.emplace(due_ms, s.id);
  e.queued_ms = due_ms;
}

std::vector<std::shared_ptr<const retention_task>> retention_table::find_tasks(unix_ms log_ms) {
  constexpr int k_at_once = 128;
  std::vector<std::shared_ptr<const retention_task>> tasks;
  auto it = queue_.upper_bound(offered_);
  for (int i = 0; it != queue_.end() && it->first <= log_ms; ++i, ++it) {
    if (i == k_at_once) return tasks;
    offered_ = *it;
    const stream_row& s = *streams_.find(it->second);
    const v1::RetentionRow& row = entries_.at(s.id).row;
    const std::uint64_t stable = transactions_.stable_offset(s);
    const bool compacts = s.settings().compact != 0;
    // Records behind an open transaction may have replaced others before the limit was set.
    if (s.importing || (compacts && stable < row.since_offset()) ||
        (row.counted_ms() != 0 && stable <= row.count().end_offset()))
      continue;
    const compaction_offsets rounds = compaction_.of(s.id);
    tasks.push_back(std::make_shared<retention_task>(
        retention_task{.stream = s.name,
                       .stream_id = s.id,
                       .settings = s.settings(),
                       .row = row,
                       .total_bytes = s.total_bytes,
                       .floor = s.limited->floor.offset,
                       .keys_from = rounds.compacted_offset,
                       .keys_to = compacts ? stable : rounds.compact_to,
                       .stable = stable,
                       .next = s.next_offset}));
  }
  offered_ = {};
  return tasks;
}

bool retention_table::format::load(std::uint64_t /*number*/, std::string_view body, entry& e) {
  return parse_row(body, e.row) && is_sound_count(e.row.count()) &&
         static_cast<std::uint64_t>(e.row.counted_ms()) <= k_setting_max;
}

status retention_table::finish_restore() {
  entries_.adopt_or_drop("rows of retention", [this](std::uint64_t id, const entry& e) {
    const stream_row* const s = streams_.find(id);
    if (s == nullptr || !has_size_limit(s->settings())) return false;
    streams_.set_counted(*s, true);
    requeue(*s, e);
    return true;
  });
  return {};
}

}  // namespace cairn::actors
