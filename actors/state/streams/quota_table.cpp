#include "actors/state/streams/quota_table.hpp"

#include "proto/cairn/v1/quota.pb.h"

#include <fmt/format.h>

namespace cairn::actors {

std::vector<quota_info> quota_table::list() const {
  std::vector<quota_info> all;
  all.reserve(rows_.size());
  for (const auto& [prefix, one] : rows_.all()) {
    all.push_back({prefix, one.bytes_max});
    if (usage_.is_measured() && !one.uncounted_from) all.back().bytes = one.used_bytes();
  }
  return all;
}

// A prefix of the name is also a prefix of every text that sorts between them.
const quota_table::entry* quota_table::narrowest_of(std::string_view stream) const {
  std::string with_mark;  // so that `T~` is a prefix of partition 0 too
  if (has_topics_) stream = with_mark.append(stream) += k_partition_mark;
  const auto after = rows_.all().upper_bound(stream);
  const entry* found = after == rows_.all().begin() ? nullptr : &*std::prev(after);
  while (found != nullptr && !stream.starts_with(found->first))
    found = found->second.wider;
  return found;
}

std::optional<quota_info> quota_table::reached_by(std::string_view stream,
                                                  std::optional<quota_plea> plea) const {
  if (!any_is_reached()) return std::nullopt;
  for (const entry* at = narrowest_of(stream); at != nullptr; at = at->second.wider) {
    const quota& one = at->second;
    if (!one.reached_bytes) continue;
    if (plea && plea->kept_bytes <= one.bytes_max) {
      // There is room to delete every key, but not to fill the disk, nor anew after each restart.
      const std::uint64_t stopped_bytes =
          one.was_loaded_full && !plea->frees ? one.bytes_max : *one.reached_bytes;
      if (one.bytes <= 2 * stopped_bytes + k_mib_bytes) continue;
    }
    return quota_info{at->first, one.bytes_max, one.used_bytes()};
  }
  return std::nullopt;
}

bool quota_table::any_is_near() const {
  return usage_.is_measured() && std::ranges::any_of(rows_.all(), &quota::is_near, &entry::second);
}

bool quota_table::is_near(std::string_view stream) const {
  const entry* at = narrowest_of(stream);
  while (at != nullptr && !at->second.is_near())
    at = at->second.wider;
  return at != nullptr;
}

std::uint64_t quota_table::near_mark() const {
  std::uint64_t mark = 0;
  for (const auto& [prefix, one] : rows_.all())
    mark += one.is_near() ? one.row + 1 : 0;
  return mark;
}

tombstone_load quota_table::tombstones() const {
  tombstone_load most = tombstone_load::light;
  for (const auto& [prefix, one] : rows_.all()) {
    if (2 * one.tombstone_bytes < one.tombstone_room_bytes()) continue;
    if (one.reached_bytes && one.tombstone_bytes > one.tombstone_room_bytes())
      return tombstone_load::blocking;
    most = tombstone_load::heavy;
  }
  return most;
}

room_use quota_table::use_of(std::string_view body) const {
  const auto c = parse_command<v1::Quota>(body);
  const quota* const now = rows_.find(c.prefix());
  const bool changes = now == nullptr ? c.has_bytes_max() && rows_.size() < k_quotas_max
                                      : !c.has_bytes_max() || c.bytes_max() != now->bytes_max;
  return changes ? room_use::frees : room_use::minor;
}

append_outcome quota_table::apply(std::string_view body, std::uint64_t position) {
  if (streams_.rules() < proto::k_cluster_version_access)
    return {.code = errc::unavailable, .detail = "the cluster version is still rising; try again"};
  v1::Quota c;
  if (!parse_row(body, c) || c.prefix().find(k_partition_mark) < c.prefix().size() - 1)
    return {.code = errc::invalid_argument, .detail = "malformed quota"};
  if (!c.has_bytes_max()) {
    if (!rows_.erase(c.prefix())) return {.replayed = true};
    build_indexes();
  } else if (rows_.contains(c.prefix())) {
    rows_.edit(c.prefix()).bytes_max = c.bytes_max();
    rows_.at(c.prefix()).was_loaded_full = false;
    note_sum(rows_.at(c.prefix()));
  } else if (rows_.size() >= k_quotas_max) {
    return {.code = errc::limit_reached,
            .detail = fmt::format("{} prefixes already have a quota; remove some", k_quotas_max)};
  } else {
    rows_.put(c.prefix(), {.row = position, .bytes_max = c.bytes_max(), .uncounted_from = ""});
    build_indexes();
    count_some(*rows_.all().find(c.prefix()));  // so that most quotas hold at once
  }
  return {};
}

void quota_table::change_sums(std::string_view stream, std::uint64_t before_bytes,
                              std::uint64_t bytes, bool of_tombstones) {
  for (const entry* at = narrowest_of(stream); at != nullptr; at = at->second.wider) {
    const quota& one = at->second;
    if (one.uncounted_from && stream >= *one.uncounted_from) continue;
    // A sum that a bug has left too low must not stop every node, or wrap around.
    std::uint64_t& sum = of_tombstones ? one.tombstone_bytes : one.bytes;
    sum = std::max(sum + bytes, before_bytes) - before_bytes;
    note_sum(one);
  }
}

void quota_table::count_some() {
  CAIRN_CHECK(is_counting(), "all quotas are counted");
  count_some(*counting_.back());
}

void quota_table::count_some(const entry& of) {
  constexpr std::size_t k_streams_at_once = 512;
  const auto& [prefix, one] = of;
  const std::string_view shared = stem_of_prefix(prefix);
  const std::string from = std::exchange(one.uncounted_from, {}).value_or("");
  const auto& names = streams_.index().ordered();
  std::size_t seen = 0;
  for (auto it = names.lower_bound(std::max<std::string_view>(from, shared));
       it != names.end() && (*it)->name.starts_with(shared); ++it) {
    const stream_row& s = **it;
    if (++seen > k_streams_at_once) {
      one.uncounted_from = s.name;
      return;
    }
    // As narrowest_of() decides it.
    if (s.name != shared && !s.name.starts_with(prefix)) continue;
    one.bytes += usage_.of(s).bytes;
    one.tombstone_bytes += usage_.tombstone_bytes(s);
  }
  std::erase(counting_, &of);
  note_sum(one);
}

void quota_table::note_sum(const quota& one) {
  if (one.uncounted_from || one.used_bytes() < one.bytes_max) {
    if (!one.uncounted_from) one.was_loaded_full = false;
    if (std::exchange(one.reached_bytes, {})) --reached_;
    return;
  }
  if (!one.reached_bytes) ++reached_;
  // Tombstones that are there at first must not earn room for more.
  const bool goes_on = one.reached_bytes && usage_.is_measured();
  const std::uint64_t bytes = one.bytes - (goes_on ? 0 : std::min(one.tombstone_bytes, one.bytes));
  one.reached_bytes = std::max(std::min(one.reached_bytes.value_or(bytes), bytes), one.bytes_max);
}

void quota_table::build_indexes() {
  counting_.clear();
  reached_ = 0;
  has_topics_ = false;
  const entry* last = nullptr;
  for (const entry& one : rows_.all()) {
    while (last != nullptr && !one.first.starts_with(last->first))
      last = last->second.wider;
    one.second.wider = std::exchange(last, &one);
    if (one.second.uncounted_from) counting_.push_back(&one);
    if (one.second.reached_bytes) ++reached_;
    has_topics_ = has_topics_ || one.first.ends_with(k_partition_mark);
  }
}

status quota_table::finish_restore() {
  build_indexes();
  return {};
}

std::string quota_table::format::save(const std::string& prefix, const quota& one) {
  v1::Quota row;
  row.set_prefix(prefix);
  row.set_bytes_max(one.bytes_max);
  return row.SerializeAsString();
}

bool quota_table::format::load(std::uint64_t number, std::string_view body, std::string& prefix,
                               quota& one) {
  v1::Quota row;
  if (!parse_row(body, row) || !row.has_bytes_max()) return false;
  prefix = row.prefix();
  one = {
      .row = number, .bytes_max = row.bytes_max(), .uncounted_from = "", .was_loaded_full = true};
  return true;
}

}  // namespace cairn::actors
