#include "actors/history/catalog_writer.hpp"

#include "actors/history/catalog.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/streams/read/stream_list.hpp"

namespace cairn::actors {
namespace {

/// Leaves room for the packs in the largest object.
constexpr std::uint64_t k_catalog_streams_bytes_max = 200 * k_mib_bytes;
/// A restore from the bucket undoes the deletions of at most this many intervals.
constexpr std::uint64_t k_intervals_per_stream_list = 60;

}  // namespace

std::optional<std::string> catalog_writer::changed_streams(const v1::HistoryRow& head) {
  const auto is_stored = [&] {
    return hash_ == head.streams_catalog().streams_hash() &&
           tenure_.found().catalogs.contains(name_of(head.streams_catalog()));
  };
  const std::uint64_t version = streams_.with_state(
      [](const stream_state& state, const auto&) { return stream_list_version(state); });
  const bool is_first = !version_;  // each leader stores it anew, which mends any damage
  if (std::exchange(version_, version) == version && is_stored()) return std::nullopt;
  std::string list = encode_stream_list(streams_);
  hash_ = checksum64(as_byte_span(list)) | 1U;
  return is_stored() && !is_first ? std::nullopt : std::optional(std::move(list));
}

bool catalog_writer::is_due(const v1::HistoryRow& head) {
  if (tenure_.needs_catalog()) return true;
  if (!head.has_catalog() || !tenure_.may_write()) return false;
  if (head.last_commit() > head.catalog().job()) return env_.monotonic_ns() >= packs_at_ns_;
  // The version alone would not let an idle log rest: a catalog's own entries expire, and change
  // it.
  if (const std::uint64_t now_ns = env_.monotonic_ns(); now_ns >= streams_at_ns_) {
    has_new_streams_ = changed_streams(head).has_value();
    streams_at_ns_ =
        now_ns + k_intervals_per_stream_list * head.catalog().interval_ms() * 1'000'000;
  }
  return has_new_streams_;
}

built_catalog catalog_writer::build(const v1::HistoryRow& head, const std::string& cluster_id) {
  CAIRN_CHECK(is_catalog(open_name(head)), "no job for a catalog is open");
  const std::uint64_t begun_ns = env_.monotonic_ns();
  v1::Catalog catalog;
  catalog.set_cluster_id(cluster_id);
  *catalog.mutable_lineage() = head.lineage();
  tenure_.address(catalog);
  const auto packs = streams_.with_state([](const stream_state& state, const auto&) {
    return state.history().packs_in(0, UINT64_MAX);
  });
  for (const pack_row& pack : packs)
    *catalog.add_packs() = *pack;

  v1::CatalogRow row;
  has_new_streams_ = false;
  if (auto list = changed_streams(head); !list) {
    catalog.set_streams_in(name_of(head.streams_catalog()));
  } else if (list->size() <= k_catalog_streams_bytes_max) {
    catalog.set_streams(*std::move(list));
    catalog.set_streams_in(open_name(head));
    row.set_streams_hash(hash_);
  }
  row.set_job(head.last_job());
  row.set_token(head.open_token());
  row.set_interval_ms(catalog.interval_ms());
  *row.mutable_answers() = catalog.answers();
  built_catalog built{std::move(row), encode_catalog(catalog)};

  const std::uint64_t now_ns = env_.monotonic_ns();
  const std::uint64_t pause_ns =
      std::max(catalog.interval_ms() * 1'000'000, 9 * (now_ns - begun_ns));
  packs_at_ns_ = now_ns + pause_ns;
  streams_at_ns_ = now_ns + k_intervals_per_stream_list * pause_ns;
  return built;
}

}  // namespace cairn::actors
