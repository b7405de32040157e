#include "actors/streams/live/stream_holes.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/files/file_set.hpp"
#include "actors/streams/live/rewriter.hpp"

namespace cairn::actors {
namespace {

// Under retention by age or size, readers start at the first live run that they find.
std::uint64_t first_offset(const stream_state& state, const stream_state::stream& s,
                           std::uint64_t found) {
  const storage::run_floor floor = state.floor_of(s);
  return floor == storage::run_floor{.offset = floor.offset} ? floor.offset
                                                             : std::max(floor.offset, found);
}

/// Adds rows of `table` with their records, by position. Those with the same keep their order.
status add_sorted(const storage::run_file& table, const storage::packed_runs& rows, rewriter& to) {
  const std::vector<std::uint32_t> order = rows.order_by(storage::packed_runs::key::position);
  for (auto next = order.begin(); next != order.end();) {
    std::vector<storage::run> some;
    for (std::uint64_t size = 0; next != order.end() && size < k_mib_bytes; ++next)
      size += sizeof(storage::run) + some.emplace_back(rows[*next]).size;
    std::vector<shared_bytes> bytes;
    if (auto read = table.read(some, false, bytes); !read) return read;
    for (std::size_t i = 0; i < some.size(); ++i)
      to.add(some[i], bytes[i].text());
  }
  return {};
}

}  // namespace

std::optional<storage::run> end_of_stream(const stream_state& state, std::uint64_t id) {
  const auto* const s = state.find(id);
  if (s == nullptr) return std::nullopt;
  return storage::run{.stream = id,
                      .offset = s->next_offset,
                      .previous = s->last_position,
                      .bytes_before = s->total_bytes,
                      .time_ms = static_cast<std::uint64_t>(s->last_append_ms)};
}

bool end_gap_before(storage::run& gap, const storage::run& next) {
  if (next.offset <= gap.offset || next.offset >= gap.end_offset() ||
      next.previous < gap.first_position())
    return false;
  gap.gap_span = next.previous - gap.first_position() + 1;
  gap.position = next.previous;
  gap.count = next.offset - gap.offset;
  gap.removed_bytes = next.bytes_before - gap.bytes_before;
  gap.rest_bytes = next.previous_rest;
  gap.rest_count = next.previous_rest == 0 ? 0 : next.count + next.rest_count;
  gap.time_ms = std::min(gap.time_ms, next.time_ms);
  return true;
}

void hole_search::add(const stream_state& state, const storage::run& r, bool readable) {
  const auto* const s = state.find(r.stream);
  if (s == nullptr) return;  // an event
  const std::uint64_t first =
      r.previous < begin_ ? r.offset + r.cut : first_offset(state, *s, r.offset);
  std::uint64_t& next = next_.try_emplace(s->id, first).first->second;
  if (r.offset + r.cut > next) holes_[s->name] = r.offset + r.cut;
  next = std::max(next, r.end_offset());
  if (!readable) holes_[s->name] = next;
}

std::map<std::string, std::uint64_t> hole_search::finish(const stream_state& state,
                                                         std::uint64_t end) {
  for (const auto* const s : state.streams()) {
    if (s->last_position < begin_ || s->last_position >= end) continue;
    const auto seen = next_.find(s->id);
    const std::uint64_t next =
        seen == next_.end() ? first_offset(state, *s, s->next_offset) : seen->second;
    if (next < s->next_offset) holes_[s->name] = s->next_offset;
  }
  return std::move(holes_);
}

result<std::map<std::string, std::uint64_t>> find_holes(const applied_streams& streams,
                                                        record_offset in_log_from) {
  const std::uint64_t end = streams.summary().applied.next_position.value();
  const std::uint64_t local_from = streams.tables()->local_from;
  // If this node went on alone, it would take its new records for ones that are in the bucket.
  if (local_from > end)
    return error{errc::unavailable,
                 fmt::format("this node has not finished copying the log, and has none of its "
                             "records: it ends at position {}, and has left all below {} to the "
                             "bucket. Use another node, a backup, or 'cairn restore --history'",
                             end, local_from)};
  hole_search search(local_from);
  live_scan scan(streams, 0, end);
  scan.skip_kept();
  while (scan.next()) {
    streams.with_state([&](const stream_state& state, const auto&) {
      for (const live_run& r : scan.runs())
        search.add(state, r,
                   !r.range || scan.file() != nullptr || r.position >= in_log_from.value());
    });
  }
  if (!scan.outcome()) return scan.outcome().error();
  return streams.with_state(
      [&](const stream_state& state, const auto&) { return search.finish(state, end); });
}

status shorten_gaps(file_set& files, const stream_state& state) {
  const std::uint64_t end = state.applied().next_position.value();
  for (const auto& table : files.tables().all()) {
    const storage::run_file_info& info = table->info;
    if (info.end + info.gap_span <= end + 1) continue;
    const auto rows = table->rows_from(0);
    if (!rows) return rows.error();
    if (rows->empty() || rows->back().position < end) continue;
    // Backwards, because a gap row must come before the run that it now ends with.
    storage::packed_runs kept;
    for (std::size_t i = rows->size(); i-- > 0;) {
      storage::run r = (*rows)[i];
      if (r.position >= end) {
        const auto next = end_of_stream(state, r.stream);
        if (!next || !end_gap_before(r, *next)) continue;
      }
      if (r.position >= info.begin) kept.push_back(r);
    }
    rewriter to(files.disk(), files.new_number(), info.begin, info.compressed());
    if (auto added = add_sorted(*table, kept, to); !added) return added;
    const auto made = to.finish(info.end);
    if (!made) return made.error();
    files.apply({.removed = {table}, .added = {*made}});
  }
  // The numbers of lost rounds will be used again, and those rounds must not count as passed.
  if (const std::uint64_t round = state.compaction().round(); files.content().round > round)
    files.apply({.round = round});
  return files.commit();
}

}  // namespace cairn::actors
