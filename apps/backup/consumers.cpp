#include "apps/backup/consumers.hpp"

#include "apps/backup/kafka.hpp"

namespace cairn::backup {

std::generator<v1::RangeRow> saved_consumers::ranges() const {
  for (auto at = packed_ranges.first(); at; at = packed_ranges.after(at->id)) {
    v1::RangeRow row;
    const bool parsed = row.ParseFromArray(at->text.data(), static_cast<int>(at->text.size()));
    CAIRN_CHECK(parsed, "the range {} has changed in memory", at->id);
    co_yield std::move(row);
  }
}

result<std::string> saved_consumers::take(const proto::backup_page& page) {
  auto part = proto::attached<v1::SavedConsumers>(page);
  if (!part) return part.error();
  if (part->starts_over()) packed_ranges = {};
  for (const std::uint64_t id : part->removed())
    packed_ranges.set(id, {});
  for (const v1::RangeRow& row : part->ranges())
    packed_ranges.set(row.id(), row.SerializeAsString());
  for (const v1::SubscriptionRow& row : part->subscriptions())
    subscriptions[row.name()] = row;
  for (const v1::LogCursorRow& row : part->cursors())
    cursors[row.name()] = row;
  return part->next();
}

consumer_names saved_consumers::limit_to(std::string_view prefix) {
  consumer_names wider;
  std::set<std::uint64_t> kept;
  std::erase_if(subscriptions, [&](const auto& named) {
    const v1::SubscriptionSettings& settings = named.second.settings();
    if (proto::selector_of(settings).starts_with(prefix)) {
      kept.insert(named.second.id());
      return false;
    }
    if (settings.has_prefix() && prefix.starts_with(settings.prefix()))
      wider.subscriptions.insert(named.first);
    return true;
  });
  std::erase_if(cursors, [&](const auto& named) {
    if (named.second.prefix().starts_with(prefix)) return false;
    if (prefix.starts_with(named.second.prefix())) wider.cursors.insert(named.first);
    return true;
  });
  for (const v1::RangeRow& row : ranges()) {
    if (!kept.contains(row.subscription())) packed_ranges.set(row.id(), {});
  }
  return wider;
}

consumer_names saved_consumers::names() const {
  consumer_names all;
  for (const auto& [name, row] : subscriptions)
    all.subscriptions.insert(name);
  for (const auto& [name, row] : cursors)
    all.cursors.insert(name);
  return all;
}

status saved_consumers::write(target& to, manifest& backup, const proto::backup_page& last) const {
  constexpr int k_parcel_ranges = 8192;
  v1::SavedConsumers part;
  for (const auto& [name, row] : subscriptions)
    *part.add_subscriptions() = row;
  for (const auto& [name, row] : cursors)
    *part.add_cursors() = row;
  auto rows = ranges();
  auto next = rows.begin();
  do {
    for (; next != rows.end() && part.ranges_size() < k_parcel_ranges; ++next)
      *part.add_ranges() = *next;
    // Readers take the limits from the last parcel, also those that ignore the rest of this one.
    proto::backup_page page{.begin = last.end,
                            .end = last.end,
                            .time_ms = last.time_ms,
                            .last_stream_id = last.last_stream_id,
                            .streams_max = last.streams_max};
    proto::attach(page, part);
    part.Clear();
    const auto written = write_parcel(to, backup, page, true);
    if (!written) return written.error();
    backup.streams.push_back(*written);
  } while (next != rows.end());
  return {};
}

// Only a node that has consumers is asked for them, so this works with every release.
result<saved_consumers> list_all(const cluster_access& cluster, const std::string& prefix,
                                 std::string_view place, const page_handler& take) {
  // Fifty times as many as the most ranges need.
  constexpr int k_pages_max = 6000;
  std::uint64_t from = 0;
  bool has_consumers = false;
  const status listed = cluster.list_streams(prefix, [&](proto::backup_page& page) {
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
    const auto bytes = cluster.read(
        {.what = saved_streams_query{prefix, from, next, cluster.bucket}, .linearizable = true});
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

}  // namespace cairn::backup
