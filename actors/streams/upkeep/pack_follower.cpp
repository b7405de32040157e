#include "actors/streams/upkeep/pack_follower.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/history_table.hpp"

namespace cairn::actors {

// A majority has read what a sender has let go of, so a bucket that is only down holds up no copy.
bool pack_follower::must_keep_below(std::uint64_t position) const {
  const streams_summary now = store_.streams->summary();
  return now.rules >= proto::k_cluster_version_settings &&
         local_from() < std::min(position, now.applied.next_position.value()) &&
         (!store_.config.history.target || store_.streams->target_is_wrong());
}

void pack_follower::let_go_below(std::uint64_t position, log_index known_at) {
  if (position <= local_from()) return;
  store_.files.apply({.whole_at = known_at, .local_from = position});
  follow(true);
}

void pack_follower::follow(bool anew) {
  if (!store_.writable) return;
  std::optional<std::vector<pack_row>> rows;
  erased_point erased;
  store_.streams->with_state([&](const stream_state& state, const auto&) {
    const history_table& history = state.history();
    const v1::HistoryRow& head = history.head();
    erased = {log_index(head.erased_index()), record_offset(head.erased_position())};
    round_ = round_of_packs(state);
    counts_.trash = history.packs_in_trash();
    // After a recovery, the target may have packs although the state knows none.
    const bool is_unused =
        store_.config.history.target
            ? head.last_job() == 0 && state.rules() < proto::k_cluster_version_settings
            : history.end() == 0 && counts_.trash == 0 &&
                  (head.open_token() == 0 || head.open_is_catalog());
    if (is_unused) erased = {state.applied().entry.index, state.applied().next_position};
    if (std::exchange(shown_commit_, head.last_commit()) != head.last_commit() || anew)
      rows = history.packs_in(0, UINT64_MAX);
  });
  if (rows) show(*rows);
  if (storage::object_reader* const objects = packs_->objects()) {
    const storage::object_read_counts reads = objects->counts();
    counts_.reads = reads.requests;
    counts_.read_bytes = reads.bytes;
    counts_.read_failures = reads.failures;
    objects->cache().keep_free(2 * store_.reserve_bytes());
    counts_.cache_bytes = objects->cache().disk_bytes();
    if (erased.index == erased_.index || !objects->cache().is_tidy()) return;
    if (store_.streams->target_is_wrong()) return;  // the leader has erased in another place
    // Otherwise a power cut could bring back the cached bytes of a replaced pack.
    if (std::exchange(cache_changed_, false)) store_.writable = store_.files.disk().sync();
    if (!store_.writable) return;
  }
  erased_ = erased;
}

void pack_follower::show(std::span<const std::shared_ptr<const v1::PackRow>> rows) {
  const auto before = store_.streams->tables()->history;
  // They keep their directories. Like the rows, they are in the order of their positions.
  std::span<const std::shared_ptr<storage::run_file>> known;
  if (before) known = before->packs;

  auto shown = std::make_shared<pack_list>(pack_list{{}, packs_});
  std::set<std::uint64_t> tokens;
  counts_.packs = counts_.bytes = counts_.record_bytes = 0;
  for (const pack_row& row : rows) {
    counts_.packs += row->file_bytes() != 0 ? 1 : 0;
    counts_.bytes += row->file_bytes();
    counts_.record_bytes += row->run_bytes();
    tokens.insert(row->token());
    if (row->begin() >= local_from()) continue;
    while (!known.empty() && known.front()->info.end < row->end())
      known = known.subspan(1);
    const bool is_same = !known.empty() && known.front()->info.number == row->token() &&
                         known.front()->shift.bytes == row->bytes_shift();
    shown->packs.push_back(is_same ? known.front() : packs_->open(*row));
  }
  const std::uint64_t end = shown->packs.empty() ? 0 : shown->packs.back()->info.end;
  if (end < local_from()) shown->packs.push_back(packs_->open_unknown(end, local_from()));
  counts_.next_position = record_offset(rows.empty() ? 0 : rows.back()->end());
  counts_.lacks_target = counts_.packs != 0 && !store_.config.history.target;
  counts_.local_from = record_offset(local_from());
  CAIRN_CHECK(local_from() == 0 || shown->packs.back()->info.end >= local_from(),
              "a pack is missing");
  store_.streams->set_history(std::move(shown), local_from());
  store_.out.cleaned_changed.add(0);
  store_.out.cleaned_changed.add(local_from());
  if (packs_->objects() == nullptr) return;
  packs_->objects()->cache().keep_only(std::move(tokens));
  cache_changed_ = true;
}

}  // namespace cairn::actors
