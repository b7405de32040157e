// Lists quotas, and adds up what takes the space under a prefix.
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/files/pack_reader.hpp"
#include "actors/streams/read/run_search.hpp"

namespace cairn::actors {
namespace {

/// Takes streams in the order of their names. Its memory does not grow with their number.
class usage_ranking {
public:
  explicit usage_ranking(const usage_query& query) : query_(query) {}

  void add(const usage_part& stream) {
    while (!open_.empty() && !stream.name.starts_with(open_.back().name))
      close_last();
    const std::string_view name = part_of(stream.name);
    if (open_.empty() || open_.back().name != name) open_.push_back({std::string(name)});
    for (usage_part* const sum : {&open_.back(), &reply_.all}) {
      sum->bytes += stream.bytes;
      sum->records += stream.records;
      sum->bucket_bytes += stream.bucket_bytes;
      ++sum->streams;
    }
  }

  usage_reply finish() && {
    while (!open_.empty())
      close_last();
    std::ranges::sort_heap(reply_.parts, ranks_before);
    return std::move(reply_);
  }

private:
  static bool ranks_before(const usage_part& a, const usage_part& b) {
    return std::tie(b.bytes, b.bucket_bytes, a.name) < std::tie(a.bytes, a.bucket_bytes, b.name);
  }

  [[nodiscard]] std::string_view part_of(std::string_view stream) const {
    if (query_.prefix.contains(k_partition_mark)) return stream;
    const std::size_t slash = stream.find('/', query_.prefix.size());
    return slash == std::string_view::npos ? first_partition_of(stream)
                                           : stream.substr(0, slash + 1);
  }

  void close_last() {
    std::vector<usage_part>& best = reply_.parts;
    if (best.size() == query_.limit && ranks_before(open_.back(), best.front())) {
      std::ranges::pop_heap(best, ranks_before);
      best.pop_back();
    }
    if (best.size() < query_.limit) {
      best.push_back(std::move(open_.back()));
      std::ranges::push_heap(best, ranks_before);
    }
    open_.pop_back();
  }

  const usage_query& query_;
  usage_reply reply_;  // its parts are a heap, with the smallest on top
  // Other names sort between T and T~1, so a part stays open while names start with its own.
  std::vector<usage_part> open_;
};

/// The live bytes that streams have only in the bucket. It reads no pack, because the figures for
/// the disk must not wait for the bucket. So where a floor cuts those records, it takes them to be
/// of one size, and to have come evenly.
class bucket_estimate {
public:
  explicit bucket_estimate(const run_tables& tables) : local_from_(tables.local_from) {
    if (!tables.history) return;
    for (const auto& pack : tables.history->packs) {
      if (pack->info.begin >= local_from_ || pack->info.run_bytes == 0) continue;
      all_bytes_ += pack->info.run_bytes;
      first_ms_ = std::min(first_ms_, pack->info.first_ms);
      last_ms_ = std::max(last_ms_, pack->info.last_ms);
    }
  }

  [[nodiscard]] std::uint64_t of(const stream_state& state, const stream_row& s) const {
    const stream_usage moved = state.usage().moved(s);
    if (moved.bytes == 0) return 0;
    const storage::run_floor floor = state.floor_of(s);
    if (floor.position >= local_from_ || floor.position > s.last_position) return 0;
    const std::uint64_t end_ms =
        std::min(last_ms_, static_cast<std::uint64_t>(s.last_append_ms)) + 1;
    // Imported records are older than their stream.
    auto begin_ms = static_cast<std::uint64_t>(s.created_ms);
    if (begin_ms >= end_ms)
      begin_ms = first_ms_ == 0 ? end_ms - 1 : std::min(first_ms_, end_ms - 1);
    const std::uint64_t from_ms = std::max(floor.time_ms, floor.position == 0 ? 0 : first_ms_);
    const double share =
        std::min({share_from(floor.offset, 0, moved.records),
                  share_from(floor.bytes, 0, moved.bytes), share_from(from_ms, begin_ms, end_ms)});
    const std::uint64_t local_bytes = state.usage().of(s).bytes;
    const std::uint64_t compacted_bytes =
        state.compaction().stored_bytes(s.id).value_or(UINT64_MAX);
    return std::min({static_cast<std::uint64_t>(share * static_cast<double>(moved.bytes)),
                     compacted_bytes - std::min(compacted_bytes, local_bytes), all_bytes_});
  }

private:
  /// How much of [first, end) is at or above `from`.
  static double share_from(std::uint64_t from, std::uint64_t first, std::uint64_t end) {
    if (from <= first) return 1;
    return from >= end ? 0 : static_cast<double>(end - from) / static_cast<double>(end - first);
  }

  std::uint64_t local_from_;
  // Of the packs below it.
  std::uint64_t all_bytes_ = 0;
  std::uint64_t first_ms_ = UINT64_MAX;
  std::uint64_t last_ms_ = 0;
};

}  // namespace

status answer_query(const read_source& source, const quotas_query& /*query*/, read_outcome& out) {
  out.reply = quotas_reply{source.streams.with_state(
      [](const stream_state& state, const auto&) { return state.quotas().list(); })};
  return {};
}

status answer_query(const read_source& source, const usage_query& query, read_outcome& out) {
  const std::string_view shared = stem_of_prefix(query.prefix);
  usage_ranking ranking(query);
  const bucket_estimate in_bucket(*source.streams.tables());
  // It is reused, so that the lock sees no allocation.
  std::vector<usage_part> some(search_budget(k_look_rows / 4));
  for (std::string from(shared);; from = some.back().name + '\x01') {
    std::size_t count = 0;
    const auto look = [&](const stream_state& state, const auto& tables) {
      for (auto it = state.streams().lower_bound(from);
           count < some.size() && it != state.streams().end() && (*it)->name.starts_with(shared);
           ++it, ++count) {
        if (!state.usage().is_measured() && liveness(state).may_lack(**it, tables->local_from))
          return false;
        const stream_usage used = state.usage().of(**it);
        some[count].name = (*it)->name;
        some[count].bytes = used.bytes;
        some[count].records = used.records;
        some[count].bucket_bytes = in_bucket.of(state, **it);
      }
      return true;
    };
    if (!source.streams.with_state(look))
      return error{errc::unavailable,
                   "this node has just loaded its streams, and is measuring them"};
    for (const usage_part& stream : std::span(some).first(count)) {
      if (prefix_selects(query.prefix, stream.name)) ranking.add(stream);
    }
    if (count < some.size()) break;
    if (source.disk == disk_use::nothing) return error{errc::would_block, "the read may be slow"};
  }
  out.reply = std::move(ranking).finish();
  return {};
}

}  // namespace cairn::actors
