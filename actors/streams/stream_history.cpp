// Follows the packs in the applied state: shows them to readers, and lets go of this node's own
// copy of their records. To the cleaner and to copies, those records then look dead.
#include "actors/state/history_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/streams/files/pack_reader.hpp"
#include "actors/streams/stream_store.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {

// The checkpoint comes first, so that the node still knows the packs if it loses its log.
status stream_store::let_go_of_uploaded() {
  const std::uint64_t confirmed = streams_->confirmed_to().value();
  if (confirmed <= manifest_.local_from) return {};
  if (auto saved = save(); !saved) return saved;
  let_go_below(confirmed);
  return commit();
}

// A majority has read what a sender has let go of, so a bucket that is only down holds up no copy.
bool stream_store::must_keep_below(std::uint64_t position) const {
  const streams_summary now = streams_->summary();
  return now.rules >= proto::k_cluster_version_settings &&
         manifest_.local_from < std::min(position, now.applied.next_position.value()) &&
         (!config_.history.target || streams_->target_is_wrong());
}

void stream_store::let_go_below(std::uint64_t position) {
  if (position <= manifest_.local_from) return;
  manifest_.local_from = position;
  uncommitted_ = true;
  for (const auto& table : manifest_.tables) {
    if (table->begin < position) facts_[table->info.number].removals.reset();
  }
  follow_packs();
}

void stream_store::follow_packs() {
  std::optional<std::vector<pack_row>> rows;
  erased_point erased;
  streams_->with_state([&](const stream_state& state, const auto&) {
    const history_table& history = state.history();
    const v1::HistoryRow& head = history.head();
    erased = {log_index(head.erased_index()), record_offset(head.erased_position())};
    counts_.history.trash = history.packs_in_trash();
    // After a recovery, the target may have packs although the state knows none.
    const bool is_unused =
        config_.history.target
            ? head.last_job() == 0 && state.rules() < proto::k_cluster_version_settings
            : history.end() == 0 && counts_.history.trash == 0 &&
                  (head.open_token() == 0 || head.open_is_catalog());
    if (is_unused) erased = {state.applied().entry.index, state.applied().next_position};
    const std::pair version(head.last_commit(), manifest_.local_from);
    if (std::exchange(packs_version_, version) != version) rows = history.packs_in(0, UINT64_MAX);
  });
  if (rows) show_packs(*rows);
  if (storage::object_reader* const objects = packs_->objects()) {
    const storage::object_read_counts reads = objects->counts();
    counts_.history.reads = reads.requests;
    counts_.history.read_bytes = reads.bytes;
    counts_.history.read_failures = reads.failures;
    objects->cache().keep_free(2 * kept_free_bytes());
    counts_.history.cache_bytes = objects->cache().disk_bytes();
    if (erased.index == bucket_erased_.index || !objects->cache().is_tidy()) return;
    if (streams_->target_is_wrong()) return;  // the leader has erased in another place
    // Otherwise a power cut could bring back the cached bytes of a replaced pack.
    if (std::exchange(cache_changed_, false)) {
      if (auto synced = files_.env().sync_directory(files_.directory()); !synced) {
        fenced_ = synced.error().detail;
        return;
      }
    }
  }
  bucket_erased_ = erased;
}

void stream_store::show_packs(std::span<const std::shared_ptr<const v1::PackRow>> rows) {
  const auto before = streams_->tables()->history;
  std::map<std::uint64_t, std::shared_ptr<storage::run_file>> known;  // they keep their directories
  for (const auto& pack : before ? before->packs : run_files{})
    known[pack->info.number] = pack;

  auto shown = std::make_shared<pack_list>(pack_list{{}, packs_});
  std::set<std::uint64_t> tokens;
  history_counts& counts = counts_.history;
  counts.packs = counts.bytes = counts.record_bytes = 0;
  for (const pack_row& row : rows) {
    counts.packs += row->file_bytes() != 0 ? 1 : 0;
    counts.bytes += row->file_bytes();
    counts.record_bytes += row->run_bytes();
    tokens.insert(row->token());
    if (row->begin() >= manifest_.local_from) continue;
    const auto found = known.find(row->token());
    const bool is_same = found != known.end() && found->second->shift.bytes == row->bytes_shift();
    shown->packs.push_back(is_same ? found->second : packs_->open(*row));
  }
  const std::uint64_t end = shown->packs.empty() ? 0 : shown->packs.back()->info.end;
  if (end < manifest_.local_from)
    shown->packs.push_back(packs_->open_unknown(end, manifest_.local_from));
  counts.next_position = record_offset(rows.empty() ? 0 : rows.back()->end());
  counts.lacks_target = counts.packs != 0 && !config_.history.target;
  counts.local_from = record_offset(manifest_.local_from);
  streams_->set_history(std::move(shown), manifest_.local_from);
  out_.cleaned_changed = true;
  if (packs_->objects() == nullptr) return;
  packs_->objects()->cache().keep_only(std::move(tokens));
  cache_changed_ = true;
}

erased_point stream_store::erased_here_and_in_bucket() const {
  const bool bucket_lags = bucket_erased_.index < manifest_.erased.index && !planted(80);
  return bucket_lags ? bucket_erased_ : manifest_.erased;
}

}  // namespace cairn::actors
