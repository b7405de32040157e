#include "apps/backup/consumers.hpp"

namespace cairn::backup {

result<std::string> saved_consumers::take(const proto::backup_page& page) {
  auto part = proto::attached<v1::SavedConsumers>(page);
  if (!part) return part.error();
  if (part->starts_over()) ranges.clear();
  for (const std::uint64_t id : part->removed())
    ranges.erase(id);
  for (v1::RangeRow& row : *part->mutable_ranges())
    ranges[row.id()].Swap(&row);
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
  std::erase_if(ranges, [&](const auto& row) { return !kept.contains(row.second.subscription()); });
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
  auto next = ranges.begin();
  do {
    for (; next != ranges.end() && part.ranges_size() < k_parcel_ranges; ++next)
      *part.add_ranges() = next->second;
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
  } while (next != ranges.end());
  return {};
}

}  // namespace cairn::backup
