// What a target may hold. The whole input is tried as a manifest and as a name.
// Then it is read as a point and the pages of two backups. They get valid checksums, so that the
// planning of a restore sees them.
#include "apps/backup/restore.hpp"
#include "storage/base/checksum.hpp"
#include "storage/base/varint.hpp"
#include "storage/sim/sim_bucket.hpp"

namespace backup_archive_fuzzer {

using namespace cairn;

status ignore_page(const proto::backup_page&) {
  return {};
}

void try_whole(std::string_view input) {
  if (const auto named = backup::parcel::named(input, 0))
    CAIRN_CHECK(named->name() == input, "a parcel has another name");
  testing::sim_env world;
  testing::sim_bucket bucket(world);
  const auto store = bucket.open();
  backup::target& target = *store;
  std::string sealed;
  put_fixed(sealed, checksum64(as_byte_span(input)));
  CAIRN_CHECK(target.put("backup-0000000001", sealed.append(input)).ok(), "memory is full");
  if (backup::target::is_name(input))
    CAIRN_CHECK(target.put(std::string(input), "").ok(), "memory is full");
  if (const auto read = backup::newest_manifest(target)) static_cast<void>(read->is_ahead());
  static_cast<void>(backup::prune(target, {1, 2}, ignore_page));
}

/// Adds a backup that has the parcels of `made`, and the next two pages.
bool add_backup(varint_reader& from, backup::target& to, backup::manifest& made) {
  const auto streams = proto::decode_page({nullptr, as_byte_span(from.text())});
  const auto runs = proto::decode_page({nullptr, as_byte_span(from.text())});
  if (!streams || !runs) return false;
  ++made.number;
  made.has_kafka = !streams->runs.empty();
  made.position = streams->end;
  made.log_ms = made.taken_ms = streams->time_ms;
  made.cleaned_to = runs->cleaned_to;
  made.streams = {*backup::write_parcel(to, made, *streams, true)};
  made.records.push_back(*backup::write_parcel(to, made, *runs, false));
  CAIRN_CHECK(backup::write_manifest(to, made).ok(), "a backup is not stored");
  const auto read = backup::read_manifest(to, made.number);
  CAIRN_CHECK(read.ok() && read->position == made.position &&
                  read->parcels().size() == made.parcels().size(),
              "a manifest changes in a round trip");
  return true;
}

// A restore passes on exactly the planned records, in order, or it fails.
void try_restore(backup::target& from, const backup::restore_point& point) {
  const std::atomic<bool> stop = false;
  backup::pacer pace{stop};
  const auto plan = backup::plan_restore(from, point, "", pace);
  if (!plan) return;
  for (const auto& [first, ids] : plan->topics) {
    CAIRN_CHECK(plan->kafka.topics.at(first).partitions() == ids.size(), "a topic is not whole");
    for (const std::uint64_t id : ids) {
      CAIRN_CHECK(plan->streams.at(id).settings == plan->streams.at(first).settings,
                  "partitions have different settings");
    }
  }
  static_cast<void>(plan->topics_and_groups());
  std::map<std::uint64_t, std::uint64_t> next;
  for (const auto& [id, s] : plan->streams)
    next[id] = s.bounds.lowest.value();
  const status read =
      backup::read_planned(backup::runs_in(from), *plan, pace, [&](proto::saved_run& r) {
        CAIRN_CHECK(r.offset == next.at(r.stream), "a restore skips or repeats a record");
        next[r.stream] += r.count;
        return status();
      });
  for (const auto& [id, s] : plan->streams)
    CAIRN_CHECK(!read || next[id] == s.bounds.next.value(), "a restore ends early");
}

extern "C" int backup_archive_fuzz(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  try_whole(input);
  varint_reader from(input);
  const std::uint64_t point = from.number() & k_setting_max;
  testing::sim_env world;
  testing::sim_bucket bucket(world);
  const auto store = bucket.open();
  backup::target& target = *store;
  backup::manifest made;
  made.prefix = from.text();
  if (!add_backup(from, target, made)) return 0;
  add_backup(from, target, made);
  try_restore(target, {});
  try_restore(target, {.before_position = point});
  try_restore(target, {.time_ms = static_cast<unix_ms>(point)});
  CAIRN_CHECK(backup::prune(target, {1}, ignore_page).ok(), "an intact target is not pruned");
  try_restore(target, {.before_position = point});
  return 0;
}

}  // namespace backup_archive_fuzzer
