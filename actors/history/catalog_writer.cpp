#include "actors/history/catalog_writer.hpp"

#include "actors/streams/read/stream_list.hpp"
#include "actors/streams/upkeep/budget.hpp"
#include "storage/base/running_checksum.hpp"

namespace cairn::actors {
namespace {

/// A restore from the bucket undoes the deletions of at most this many intervals.
constexpr std::uint64_t k_intervals_per_stream_list = 60;

}  // namespace

bool catalog_writer::is_stored(const v1::HistoryRow& head) const {
  return hash_ == head.streams_catalog().streams_hash() &&
         tenure_.found().catalogs.contains(name_of(head.streams_catalog())) &&
         !tenure_.found().damaged_catalogs.contains(name_of(head.streams_catalog()));
}

bool catalog_writer::has_changed_streams(const v1::HistoryRow& head, spooled_catalog* to) {
  const std::uint64_t version = node_.with_state(stream_list_version);
  const bool is_first = !version_;  // each leader stores it anew, which mends any damage
  if (std::exchange(version_, version) == version && is_stored(head)) return false;
  running_checksum checksum;
  encode_stream_list(*node_.streams, [&](std::string_view part) {
    checksum.add(part);
    if (to != nullptr) to->add_streams(part);
  });
  hash_ = checksum.value() | 1U;
  return !is_stored(head) || is_first;
}

bool catalog_writer::is_due(const v1::HistoryRow& head) {
  if (tenure_.needs_catalog()) return true;
  if (!head.has_catalog() || !tenure_.may_write()) return false;
  const std::set<std::string>& damaged = tenure_.found().damaged_catalogs;
  if (head.last_commit() > head.catalog().job() || damaged.contains(name_of(head.catalog())) ||
      damaged.contains(name_of(head.streams_catalog())))
    return node_.now_ns() >= packs_at_ns_;
  // The version alone would not let an idle log rest: a catalog's own entries expire, and change
  // it.
  if (const std::uint64_t now_ns = node_.now_ns(); now_ns >= streams_at_ns_) {
    has_new_streams_ = has_changed_streams(head, nullptr);
    streams_at_ns_ =
        now_ns + k_intervals_per_stream_list * head.catalog().interval_ms() * 1'000'000;
  }
  return has_new_streams_;
}

shared_bytes catalog_writer::build(const v1::HistoryRow& head, v1::CatalogRow& row,
                                   std::vector<std::string>& warnings) {
  CAIRN_CHECK(is_catalog(open_name(head)), "no job for a catalog is open");
  const std::uint64_t begun_ns = node_.now_ns();
  v1::Catalog catalog;
  catalog.set_cluster_id(node_.bucket.cluster_id());
  *catalog.mutable_lineage() = head.lineage();
  *catalog.mutable_tenures() = head.tenures();
  tenure_.address(catalog);
  for (const pack_row& pack : node_.packs_in(0, UINT64_MAX))
    *catalog.add_packs() = *pack;

  has_new_streams_ = false;
  const std::uint64_t listed_from = node_.streams->summary().applied.next_position.value();
  spooled_catalog with_streams(node_.spool_directory);
  const bool has_changed = has_changed_streams(head, &with_streams);
  catalog.set_cut(encode_cut(*node_.streams, node_.history(&history_table::end), listed_from));
  row.set_job(head.last_job());
  row.set_token(head.open_token());
  row.set_interval_ms(catalog.interval_ms());
  *row.mutable_answers() = catalog.answers();
  shared_bytes bytes;
  if (has_changed) {
    catalog.set_streams_in(open_name(head));
    if (auto whole = with_streams.finish(catalog)) {
      bytes = *std::move(whole);
      row.set_streams_hash(hash_);
    } else if (!is_stored(head)) {
      warnings.push_back(
          "the catalog lacks the list of streams, so a restore from the bucket would use an older "
          "one: " +
          whole.error().detail);
    }
  }
  if (bytes.empty()) {
    catalog.set_streams_in(is_stored(head) ? name_of(head.streams_catalog()) : "");
    bytes = shared_bytes::from(encode_catalog(catalog));
  }
  if (node_.streams->summary().rules >= proto::k_cluster_version_undo)
    row.set_file_bytes(bytes.size());

  const std::uint64_t now_ns = node_.now_ns();
  const std::uint64_t pause_ns =
      std::max(catalog.interval_ms() * 1'000'000, rest_after(pace::compress, now_ns - begun_ns));
  packs_at_ns_ = now_ns + pause_ns;
  streams_at_ns_ = now_ns + k_intervals_per_stream_list * pause_ns;
  return bytes;
}

}  // namespace cairn::actors
