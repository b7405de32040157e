// Searches many packs at once. A stream that grows slowly has a few records in each of them, and
// following its runs one by one would wait for a request each time.
#include "actors/streams/read/run_search.hpp"

#include <bit>
#include <cmath>

namespace cairn::actors {
namespace {

using storage::run;

constexpr std::size_t k_probes_max = 64;
constexpr std::size_t k_page_packs_max = 1024;
/// Packs are searched on the chance that they have the stream only if it has a record for this
/// many.
constexpr std::uint64_t k_packs_per_record_max = 16;
/// Bounds the requests of a read in a bucket that was emptied.
constexpr std::size_t k_lost_in_a_row_max = 256;

/// What one pack has of a stream.
struct pack_part {
  std::size_t table = 0;
  status outcome{};
  std::vector<run> runs{};
  std::vector<shared_bytes> bytes{};
  bool is_lost = false;
};

void find_parts(const table_view& tables, const stream_view& s, const storage::run_floor& from,
                std::size_t count_max, std::span<pack_part> parts) {
  tables.in_parallel(parts.size(), [&](std::size_t i) {
    pack_part& part = parts[i];
    part.outcome = tables.find(part.table, s.id, from, count_max, false, part.runs);
    std::erase_if(part.runs, [&](const run& r) { return r.first_position() > s.last_position; });
  });
}

/// The packs of `chain`, and those after it that the page reaches if the stream has grown evenly.
std::vector<pack_part> packs_of_page(const table_view& tables, const stream_view& s,
                                     std::span<const std::size_t> chain, std::uint64_t offset,
                                     const read_page& page) {
  std::vector<pack_part> parts;
  for (const std::size_t table : chain) {
    if (table < tables.pack_count() && parts.size() < k_page_packs_max) parts.push_back({table});
  }
  const std::uint64_t end = s.info.bounds.next.value();
  const std::size_t last = tables.number_of(s.last_position);
  const std::size_t tables_left = last - chain.front() + 1;
  if ((end - offset) * k_packs_per_record_max < tables_left) return parts;
  const std::uint64_t record_bytes = std::max<std::uint64_t>(s.total_bytes / end, 1);
  const auto records = std::min<std::uint64_t>(page.max_records, page.max_bytes / record_bytes);
  const double wanted = std::ceil(static_cast<double>(records) / static_cast<double>(end - offset) *
                                  static_cast<double>(tables_left));
  for (std::size_t table = chain.back() + 1;
       table <= last && table < tables.pack_count() && parts.size() < k_page_packs_max &&
       static_cast<double>(table - chain.front()) < wanted;
       ++table)
    parts.push_back({table});
  return parts;
}

}  // namespace

// The probes lie on a grid, so the searches for later pages find them in the cache. They are few
// while they hit, as in a busy stream, and never more than the requests of a walk.
bool run_search::narrow_packs(const stream_view& s, const storage::run_floor& from,
                              std::uint64_t records_between, table_range& range) {
  const table_view tables(*s.tables);
  const std::size_t probes = std::min<std::uint64_t>(range.probes, records_between / 2);
  const std::size_t stride = std::bit_ceil((range.high - range.low) / (probes + 1) + 1);
  if (disk_ != disk_use::bucket || probes == 0 || stride >= range.stride) return false;
  range.stride = stride;
  std::vector<pack_part> parts{{range.high}};  // the walk needs it next if no probe is better
  for (std::size_t table = (range.high - 1) / stride * stride; table > range.low; table -= stride)
    parts.push_back({table});
  find_parts(tables, s, {}, 1, parts);
  const table_range before = range;
  for (const pack_part& part : std::span(parts).subspan(1)) {
    if (!part.outcome || part.runs.empty()) continue;  // the read may not need this pack
    if (!from.keeps(part.runs[0]) || part.runs[0].offset <= from.offset) {
      range.raise(tables, part.table, part.runs[0]);
      break;
    }
    range.high = part.table;
  }
  if (range.low == before.low && range.high == before.high)
    range.probes = std::min(4 * range.probes, k_probes_max);
  return range.high != before.high;
}

// The run that would name the next older table is gone, so each pack may be that one.
result<bool> run_search::search_below(const stream_view& s, const storage::run_floor& from,
                                      table_range& range, run_chain& chain) {
  const table_view tables(*s.tables);
  std::size_t lost = 0;
  for (std::size_t count = 1;; count = std::min(4 * count, k_probes_max)) {
    std::vector<pack_part> parts;
    while (range.high > range.low && parts.size() < count) {
      if (tables.needs_bucket(--range.high, from.time_ms)) parts.push_back({range.high});
    }
    if (parts.empty()) return false;
    if (auto may = enter(tables, parts[0].table); !may) return may.error();
    tables.in_parallel(parts.size(), [&](std::size_t i) {
      pack_part& part = parts[i];
      part.outcome = tables.first_in_pack(part.table, s.id, part.runs, part.is_lost);
    });
    for (const pack_part& part : parts) {
      if (!part.runs.empty()) {
        range.high = part.table;
        return true;
      }
      if (part.outcome) continue;
      if (chain.beyond || !chain.tables.empty()) chain = {{}, part.outcome};
      // After any other failure, the whole bucket is probably down.
      if (!part.is_lost || ++lost == k_lost_in_a_row_max) return chain.beyond.error();
    }
  }
}

status run_search::read_packs(const storage::log_reader& log, const stream_view& s,
                              std::span<const std::size_t> chain, const read_page& page) {
  const table_view tables(*s.tables);
  CAIRN_CHECK(chain.front() < tables.pack_count(), "table {} is not a pack", chain.front());
  if (auto may = enter(tables, chain.front()); !may) return may;
  auto& reply = reply_as<records_reply>(out_.reply);
  std::uint64_t next = reply.searched_to.value();
  std::vector<pack_part> parts = packs_of_page(tables, s, chain, next, page);
  // The search has just been in the first pack, and that often has the whole page.
  const auto has_all = find_page(s, {}, chain.front(), next, page);
  if (!has_all) return has_all.error();
  bool goes_on = take_runs(s, page, runs_, next) && *has_all;
  parts[0].runs.swap(runs_);
  const std::size_t count_max = std::min(rows_wanted(page), 64 * k_look_rows / parts.size());
  if (goes_on) find_parts(tables, s, {.offset = next}, count_max, std::span(parts).subspan(1));

  std::size_t used = 1;
  for (; goes_on && used < parts.size() && parts[used].outcome; ++used) {
    const bool is_whole = parts[used].runs.size() < count_max;
    goes_on = take_runs(s, page, parts[used].runs, next) && is_whole;
  }
  reply.searched_to = record_offset(next);
  parts.resize(used);
  std::erase_if(parts, [](const pack_part& part) { return part.runs.empty(); });
  tables.in_parallel(parts.size(), [&](std::size_t i) {
    parts[i].outcome = tables.read(log, parts[i].table, parts[i].runs, false, parts[i].bytes);
  });
  for (pack_part& part : parts) {
    add_frames(reply, part.runs, part.bytes, rules_);
    if (!part.outcome) return part.outcome;
  }
  return {};
}

}  // namespace cairn::actors
