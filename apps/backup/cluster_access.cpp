// Pages through the lists and runs of a cluster.
#include "apps/backup/take/backup.hpp"

#include <fmt/format.h>

namespace cairn::backup {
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

status cluster_access::list_streams(const std::string& prefix, const page_handler& take) const {
  return read_pages(*this, saved_streams_query{prefix, 0, "", bucket}, 0,
                    &proto::backup_page::next_id, take);
}

// Only a node that has consumers is asked for them, so this works with every release.
result<saved_consumers> cluster_access::list_all(const std::string& prefix, std::string_view place,
                                                 const page_handler& take) const {
  // Fifty times as many as the most ranges need.
  constexpr int k_pages_max = 6000;
  std::uint64_t from = 0;
  bool has_consumers = false;
  const status listed = list_streams(prefix, [&](proto::backup_page& page) {
    from = page.last_stream_id + 1;
    has_consumers = consumer_count(page) > 0;
    return take(page);
  });
  if (!listed) return listed.error();
  saved_consumers found;
  std::string next(has_consumers ? place : "");
  for (int pages = 0; !next.empty(); ++pages) {
    if (pages == k_pages_max)
      return error{errc::unavailable,
                   "subscriptions changed faster than the backup could read them; try again"};
    const auto bytes =
        read({.what = saved_streams_query{prefix, from, next, bucket}, .linearizable = true});
    if (!bytes) return bytes.error();
    auto page = proto::decode_page(*bytes);
    if (!page) return page.error();
    from = page->next_id != 0 ? page->next_id : page->last_stream_id + 1;
    auto continues = page->next_id != 0 ? result<std::string>(next) : found.take(*page);
    if (!continues) return continues.error();
    next = *std::move(continues);
    if (auto kept = keep_only_kafka(*page); !kept) return kept.error();
    if (auto taken = take(*page); !taken) return taken.error();
  }
  return found;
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

}  // namespace cairn::backup
