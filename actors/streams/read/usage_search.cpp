// Lists quotas, and adds up what takes the space under a prefix.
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
    return std::tie(b.bytes, a.name) < std::tie(a.bytes, b.name);
  }

  [[nodiscard]] std::string_view part_of(std::string_view stream) const {
    if (query_.prefix.find(k_partition_mark) != std::string::npos) return stream;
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

}  // namespace

status answer_query(const read_source& source, const quotas_query& /*query*/, read_outcome& out) {
  out.reply = quotas_reply{source.streams.with_state(
      [](const stream_state& state, const auto&) { return state.quotas().list(); })};
  return {};
}

status answer_query(const read_source& source, const usage_query& query, read_outcome& out) {
  const std::string_view shared = stem_of_prefix(query.prefix);
  usage_ranking ranking(query);
  std::vector<usage_part> some(k_look_rows / 4);  // reused, so that the lock sees no allocation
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
