#include "actors/streams/upkeep/eraser.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/removal_table.hpp"
#include "proto/cluster_version.hpp"
#include "storage/base/planted_bug.hpp"
#include "storage/files/paths.hpp"

namespace cairn::actors {
namespace {

/// True if the files have passed this round of compaction, and the state knows of every deletion
/// that made it skip a stream. After a restart, the state can be older than the files.
bool has_passed(const manifest& files, std::uint64_t round, const applied_point& at) {
  return files.round >= round && at.entry.index >= files.whole_at;
}

}  // namespace

// A cluster may restart more often than its deadline, and must still notice that it misses it.
void eraser::resume() {
  const cluster_erasure& all = files_.content().all_erased;
  const unix_ms delay_ms = std::max<unix_ms>(store_.env.now_ms() - all.lags_since_ms, 0);
  durably_erased_to_ = all.erased_to;
  ledger.resume(all.erased_to, all.lags_at, static_cast<std::uint64_t>(delay_ms), store_.now_ns());
}

bool eraser::is_due(const applied_point& at) const {
  return schedule_.is_due(files_.content().erased, at, store_.env.now_ms(), store_.now_ns());
}

bool eraser::waits_for_removals(const round& now) const {
  return store_.streams->with_state([&](const stream_state& state, const auto&) {
    return state.kept().has_any_through(now.removals.value_or(now.at.index));
  });
}

void eraser::look() {
  const std::uint64_t within_ms = store_.settings.erase_within_ms;
  if (within_ms != ledger.status().within_ms) {  // a new deadline begins like a start of the node
    schedule_ = erasure_schedule(within_ms);
    ledger.set_deadline(within_ms);
    round_.reset();
    failure_.clear();
    drops_seen_.reset();
  }
  const streams_summary now = store_.streams->summary();
  const applied_point& at = now.applied;
  if (!round_ && is_due(at)) {
    schedule_.begin(store_.now_ns());
    round_ =
        round{{at.entry.index, at.next_position, at.timestamp_ms}, files_.content().last_number};
    round_->compaction = now.round;
    if (now.kept_removals > 0) round_->last_number = UINT64_MAX;  // new files get kept records
    round_->clears_log =
        std::exchange(drops_seen_, files_.changes().drops) != files_.changes().drops;
    // Copied files show no sign of the deaths up to that entry, but a retried append may still
    // bring such a record into the log. So the next round must clear it too.
    if (files_.content().whole_at > at.entry.index) drops_seen_.reset();
    // An error text may quote a record that has died in the bucket, or before the last round.
    round_->clears_log |= now.last_error_entry > files_.content().erased.index;
  }
  // New files may still get replaced records, and compaction skips a stream that is then deleted.
  // So the search takes all files that exist when compaction has passed.
  if (round_ && !has_passed(files_.content(), round_->compaction, at)) {
    round_->removals.reset();
    round_->last_number = UINT64_MAX;
    round_->searched_to = 0;
  }
}

// After a failure, the next round starts anew. It then also covers what has died meanwhile.
result<pace> eraser::step() {
  CAIRN_CHECK(round_.has_value(), "no round is running");
  const auto made = advance(*round_);
  if (made && *made == progress::works) return is_urgent() ? pace::none : pace::reclaim;
  const std::uint64_t now_ns = store_.now_ns();
  round_->next_ns = now_ns + schedule_.wait_ns(now_ns);
  if (made && *made == progress::waits) return pace::none;
  const status settled =
      cleaner_.settle("erase dead records", made ? status() : made.error(), failure_);
  if (!settled) return settled.error();

  const round ended = std::move(*round_);
  round_.reset();
  CAIRN_CHECK(ended.at.index > files_.content().erased.index, "a later round has ended before");
  schedule_.end(store_.now_ns());
  if (made && ended.at.position != record_offset{}) {
    CAIRN_CHECK(ended.searched && ended.searched_to >= ended.at.position.value(),
                "a table is left");
    CAIRN_CHECK(files_.content().round >= ended.compaction, "compacted records are left");
    CAIRN_CHECK(files_.content().copied.empty(), "copied files may have dead records");
    CAIRN_CHECK(files_.is_committed() && !files_.has_obsolete(), "replaced files are left");
  }
  if (made) files_.apply({.erased = ended.at});
  if (!made && ended.clears_log) drops_seen_.reset();
  return pace::none;
}

result<eraser::progress> eraser::advance(round& now) {
  if (now.at.position == record_offset{}) return progress::done;
  if (!files_.content().copied.empty()) return progress::waits;
  if (!has_passed(files_.content(), now.compaction, store_.applied())) return progress::waits;
  // Also those since the round began: a deleted stream may have missed its compaction.
  if (!now.removals) now.removals = store_.applied().entry.index;
  if (waits_for_removals(now)) return progress::waits;
  now.last_number = std::min(now.last_number, files_.content().last_number);
  if (now.searched_to < now.at.position.value()) return clear_next_table(now);
  if (now.clears_log && !planted(77)) {
    if (auto cleared = clear_log(now); !cleared || *cleared != progress::done) return cleared;
  }
  if (store_.streams->log_recycles()) {
    store_.out.trim = cleaner_.released();  // makes the log follow the settings
    return progress::waits;
  }
  if (auto cleared = clear_states(now); !cleared || *cleared != progress::done) return cleared;
  if (!now.searched) return now.searched.error();
  if (!files_.is_committed() || files_.has_obsolete()) return progress::waits;
  // Otherwise a power cut could bring the files back.
  if (auto synced = files_.disk().sync(); !synced) return synced.error();
  return progress::done;
}

// Goes on until it has measured or rewritten one table.
result<eraser::progress> eraser::clear_next_table(round& now) {
  meter_.follow();
  const std::uint64_t end = now.at.position.value();
  bool worked = false;
  for (std::size_t i = files_.index_of(now.searched_to);
       !worked && i < files_.tables().size() && now.searched_to < end; ++i) {
    const std::size_t last = files_.tables().count_below(end) - 1;
    i = std::min(meter_.tables().next(i, &table_sums::may_have_dead), last);
    const auto table = files_.tables()[i];
    now.searched_to = table->info.end;
    const bool cleaned = table->info.cleaned;
    // A newer file was written without what is to be erased.
    if (cleaned ? table->info.number > now.last_number : now.clears_log) continue;
    status done = scrubber_.health(*table);
    worked = done && !meter_.is_current(i);
    if (worked) done = meter_.measure(*table);
    if (!done) done = error{errc::unavailable, done.error().detail};  // it was only a read
    const bool has_dead = !done || table->live_bytes < table->info.run_bytes;
    now.clears_log |= has_dead;
    if (done && has_dead && cleaned) {
      worked = true;
      done = rewrite(i, i + 1);
    }
    if (done.code() == errc::io_error) return done.error();
    if (!done && cleaned) now.searched = done;  // the other files need not wait for it
  }
  if (!worked && now.searched_to < end) {  // after the last checkpoint
    now.clears_log |= now.searched_to < files_.content().local_from;
    live_scan scan = store_.scan(std::exchange(now.searched_to, end), end);
    while (!now.clears_log && scan.next())
      now.clears_log = scan.totals().dead_bytes() > 0;
    if (!scan.outcome()) return error{errc::unavailable, scan.outcome().error().detail};
  }
  // The cleaner may have dropped the only sign of a death since the round began.
  now.clears_log |= drops_seen_ != files_.changes().drops;
  return progress::works;
}

result<eraser::progress> eraser::clear_log(round& now) {
  if (const auto edge = store_.log->edge_after(now.at.index)) {
    if (store_.applied().entry.index.next() < edge->index) return progress::waits;
    if (files_.saved().entry.index.next() < edge->index) {
      now.trim_asked_ns.reset();
      if (auto saved = checkpoints_.save(); !saved) return saved.error();
      return progress::works;
    }
    if (!now.sealed_ns) now.sealed_ns = store_.now_ns();
    // After a copy, the edge may lie in uncommitted entries of the old log, which no table has.
    const std::size_t first = files_.cleaned_count();
    const std::size_t end = files_.tables().count_below(edge->offset.value());
    if (end > first) {
      now.trim_asked_ns.reset();
      if (store_.now_ns() - *now.sealed_ns < schedule_.grace_ns() && !is_urgent())
        return progress::waits;
      if (auto moved = rewrite(first, end); !moved) return moved.error();
      return progress::works;
    }
  }
  // Ask the directory, because the log also forgets a segment whose file it cannot remove.
  const auto names = store_.env.list(store_.config.log_directory);
  if (!names) return error{errc::unavailable, names.error().detail};
  const bool remains = std::ranges::any_of(*names, [&](const storage::directory_entry& file) {
    const auto first = storage::parse_segment_file_name(file.name, storage::k_store_suffix);
    return first && *first <= now.at.index;
  });
  if (!remains) return progress::done;
  if (!now.trim_asked_ns) now.trim_asked_ns = store_.now_ns();
  store_.out.trim.emplace(cleaner_.released()).seal_through = now.at.index;
  return progress::waits;
}

// Rewrites about one segment's worth of these tables.
status eraser::rewrite(std::size_t first, std::size_t end) {
  const table_layout layout = cleaner_.layout();
  return cleaner_.rewrite(layout, layout.if_room({first, end}));
}

bool eraser::erases_error_texts() const {
  const streams_summary now = store_.streams->summary();
  return store_.settings.erase_within_ms != 0 && now.had_subscriptions &&
         now.rules >= proto::k_cluster_version_settings;
}

// Checkpoints have the error texts of records that have died since. A complete one replaces them.
result<eraser::progress> eraser::clear_states(round& now) {
  const auto& states = files_.content().states;
  if (!erases_error_texts() || states.empty() || states[0].number == now.state_number)
    return progress::done;
  if (checkpoints_.states_hold.postpones(store_.now_ns(), [this] { return is_urgent(); }))
    return progress::waits;
  if (files_.state_bytes() > store_.space().room_bytes)
    return error{errc::disk_full, "the disk has no room for a checkpoint"};
  if (auto saved = checkpoints_.save(true); !saved) return saved.error();
  CAIRN_CHECK(states.size() == 1, "a complete checkpoint has left other state files");
  now.state_number = states[0].number;
  return progress::works;
}

bool eraser::after_copy() {
  drops_seen_.reset();
  return erases_error_texts() && files_.state_bytes() <= store_.space().room_bytes;
}

// What a node says about itself, after its name.
std::string eraser::activity(bool bucket_lags, bool copying) const {
  constexpr std::uint64_t k_patience_ns = 40'000'000'000;  // longer than cleaner::log_hold
  if (round_ && (copying || !files_.content().copied.empty()))
    return "is copying records from another member";
  if (!failure_.empty()) return "cannot erase: " + failure_;
  if (!round_) return bucket_lags ? "waits for the leader to erase in the bucket" : k_erasure_rests;
  if (!has_passed(files_.content(), round_->compaction, store_.applied()))
    return "waits for its compaction";
  if (waits_for_removals(*round_)) return "keeps removed records for 'cairn undo'";
  if (round_->trim_asked_ns && store_.now_ns() - *round_->trim_asked_ns > k_patience_ns)
    return "has not removed the oldest files of its log";
  return "is rewriting its files";
}

// A recovery may go on from this node's log, and then gives the later positions to other records.
void eraser::hear(raft::node_id from, wire::erasure_report report) {
  report.all_erased_to = std::min(report.all_erased_to, store_.applied().next_position);
  ledger.hear(from, std::move(report), store_.now_ns());
}

void eraser::report(const erased_point& in_bucket, bool copying) {
  const streams_summary now = store_.streams->summary();
  const manifest& stored = files_.content();
  const erasure_status& all = ledger.status();
  const bool was_late = all.delay_ms > all.within_ms;
  const bool bucket_lags = in_bucket.index < stored.erased.index;
  const auto [own, receivers] =
      ledger.update({.erased = bucket_lags && !planted(80) ? in_bucket : stored.erased,
                     .applied = now.applied.entry.index,
                     .activity = activity(bucket_lags, copying),
                     .may_tell = now.rules >= proto::k_cluster_version_history},
                    store_.now_ns());
  for (const raft::node_id node : receivers)
    store_.out.messages.emplace_back(node, wire::encode_copy(wire::copy_request{.erasure = own}));
  CAIRN_CHECK(all.erased_to >= durably_erased_to_, "erasure has gone back");
  if (stored.all_erased.erased_to != all.erased_to || stored.all_erased.lags_at != all.lags_at) {
    const unix_ms since_ms = store_.env.now_ms() - static_cast<unix_ms>(all.delay_ms);
    files_.apply({.all_erased = {{all.erased_to, all.lags_at, std::max<unix_ms>(since_ms, 0)}}});
  }
  if (files_.is_committed()) durably_erased_to_ = all.erased_to;
  if (!was_late && all.delay_ms > all.within_ms)
    store_.tell(stream_event::kind::trouble,
                "erasure is overdue; GET /v1/log says what it waits for");
}

}  // namespace cairn::actors
