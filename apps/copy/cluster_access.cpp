#include "apps/copy/cluster_access.hpp"

#include "proto/breaks.hpp"
#include "proto/cairn/v1/cluster_backup.pb.h"
#include "proto/saved_consumers.hpp"

#include <fmt/format.h>
#include <thread>
#include <utility>

namespace cairn::copying {
namespace {

/// Reads pages until `take` fails, or `next` of a page is `end`.
template <class Query>
status read_pages(const cluster_access& cluster, Query query, std::uint64_t end,
                  std::uint64_t proto::backup_page::*next, const page_handler& take) {
  do {
    const auto bytes = cluster.read({.what = query, .linearizable = true});
    if (!bytes) return bytes.error();
    auto page = proto::decode_page(*bytes);
    if (!page) return page.error();
    const std::uint64_t from = std::exchange(query.from, (*page).*next);
    if (query.from <= from && query.from != end)
      return error{errc::corruption,
                   fmt::format("unexpected empty response at {}; try another node", from)};
    if (auto taken = take(*page); !taken) return taken;
  } while (query.from != end);
  return {};
}

}  // namespace

result<log_jumps> cluster_access::jumps() const {
  const auto bytes =
      read({.what = saved_streams_query{.consumers = std::string(proto::k_consumers_cluster)},
            .linearizable = true});
  if (bytes.code() == errc::invalid_argument) return log_jumps();  // a release without breaks
  const auto page = bytes ? proto::decode_page(*bytes) : bytes.error();
  const auto saved = page ? proto::attached<v1::SavedCluster>(*page) : page.error();
  if (!saved) return saved.error();
  return proto::jumps_of(saved->breaks());
}

status cluster_access::list_streams(const std::string& prefix, const page_handler& take) const {
  return read_pages(*this, saved_streams_query{prefix, 0, "", bucket}, 0,
                    &proto::backup_page::next_id, take);
}

status cluster_access::list_removals(const std::string& prefix, const page_handler& take) const {
  return read_pages(*this, removed_query{prefix}, 0, &proto::backup_page::next_id, take);
}

status cluster_access::read_runs(const std::string& prefix, std::uint64_t from, std::uint64_t to,
                                 const page_handler& take) const {
  if (from >= to) return {};
  return read_pages(*this, saved_runs_query{prefix, from, to, bucket}, to, &proto::backup_page::end,
                    take);
}

status cluster_access::read_ranges(
    std::vector<removed_place> all,
    const std::function<status(const removed_place&, const proto::compaction_mark&,
                               const proto::saved_run&)>& take) const {
  for (std::span places(all); !places.empty();) {
    const auto asked = places.first(std::min(places.size(), removed_query::k_places_max));
    const auto bytes =
        read({.what = removed_query{.places = {asked.begin(), asked.end()}}, .linearizable = true});
    const auto page = bytes ? proto::decode_page(*bytes) : bytes.error();
    if (!page) return page.error();
    error unexpected{errc::corruption, "unexpected response; try another node"};
    const std::uint64_t first = asked[0].offset;
    std::size_t i = 0;
    for (const proto::saved_run& r : page->runs) {
      i += asked[i].stream != r.stream ? 1 : 0;
      if (i >= std::min(asked.size(), page->marks.size()) || asked[i].stream != r.stream ||
          r.offset > asked[i].offset)
        return unexpected;
      if (r.offset + r.count <= asked[i].offset) continue;
      if (auto taken = take(asked[i], page->marks[i], r); !taken) return taken;
      asked[i].offset = r.offset + r.count;
    }
    if (asked[0].offset == first) return unexpected;
    while (!places.empty() && places[0].offset >= places[0].end)
      places = places.subspan(1);
  }
  return {};
}

status pacer::pass(const proto::backup_page& page) {
  using namespace std::chrono;
  const std::uint64_t before = bytes;
  for (const proto::saved_run& r : page.runs) {
    records += r.sparse ? proto::spread_of(r).count : r.count;
    bytes += r.bytes.size();
  }
  if (on_progress) on_progress(*this);
  if (bytes_per_s != 0)
    due = std::max(due + microseconds((bytes - before) * 1'000'000 / bytes_per_s),
                   steady_clock::now() - 100ms);
  while (!stop && steady_clock::now() < due)
    std::this_thread::sleep_until(std::min(due, steady_clock::now() + 50ms));
  return stop ? error{errc::unavailable, "interrupted"} : status();
}

}  // namespace cairn::copying
