#include "apps/backup/saved_cluster.hpp"

#include "proto/saved_consumers.hpp"

#include <fmt/format.h>

namespace cairn::backup {
namespace {

result<newest_rows> rows_of_backup(target& from, std::uint64_t number) {
  const auto backup = read_manifest(from, number);
  if (!backup) return backup.error();
  newest_rows found;
  bool has_passed = false;
  const auto take = [&](const proto::backup_page& page) -> status {
    has_passed = !page.streams.empty();
    if (page.runs.empty()) return {};
    const auto saved = proto::attached<v1::SavedCluster>(page);
    if (saved && saved->has_rows()) found = {saved->rows(), number, backup->taken_ms};
    return saved ? status() : saved.error();
  };
  // They are in the last page of the list, and only parcels with consumers follow it.
  for (auto p = backup->streams.rbegin();
       found.backup == 0 && !has_passed && p != backup->streams.rend(); ++p) {
    if (auto read = read_parcels(from, *backup, {&*p, 1}, take); !read) return read.error();
  }
  return found;
}

}  // namespace

result<v1::SavedCluster> read_cluster(const cluster_access& cluster) {
  const auto bytes = cluster.read(
      {.what = saved_streams_query{.consumers = std::string(proto::k_consumers_cluster)},
       .linearizable = true});
  if (bytes.code() == errc::invalid_argument) return v1::SavedCluster();
  const auto page = bytes ? proto::decode_page(*bytes) : bytes.error();
  return page ? proto::attached<v1::SavedCluster>(*page) : page.error();
}

void save_cluster(const v1::SavedCluster& from, proto::backup_page& to) {
  v1::SavedCluster stored;
  if (from.has_rows()) *stored.mutable_rows() = from.rows();
  if (from.has_breaks()) *stored.mutable_breaks() = from.breaks();
  if (stored.has_rows() || stored.has_breaks()) proto::attach(to, stored);
}

result<newest_rows> newest_cluster_rows(target& from) {
  const auto numbers = backup_numbers(from);
  if (!numbers) return numbers.error();
  if (numbers->empty()) return newest_rows{};
  const auto unusable = [&](std::string_view why) {
    return error{errc::corruption,
                 fmt::format("the newest backup has no usable rules and tokens: {}. To take those "
                             "of the one before, move 'backup-{:010}' out of the target",
                             why, numbers->back())};
  };
  auto newest = rows_of_backup(from, numbers->back());
  if (newest.code() == errc::corruption || newest.code() == errc::not_found)
    return unusable(newest.error().detail);
  if (!newest || newest->backup != 0) return newest;
  for (const std::uint64_t number : *numbers) {
    if (const auto older = rows_of_backup(from, number); older && older->backup != 0)
      return unusable("a 'cairn' or a node from before release 0.17.0 has taken part in it");
  }
  return newest;
}

}  // namespace cairn::backup
