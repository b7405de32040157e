// Erases dead records within a deadline, however few they are. A round rewrites the cleaned
// segments that have any. If a record has died at all, it also moves the whole log into cleaned
// segments, because refused and repeated appends leave copies there that no table lists. See
// docs/adr/0090-compression-and-erasure.md.
#include "actors/streams/stream_store.hpp"
#include "storage/base/planted_bug.hpp"
#include "storage/files/paths.hpp"

namespace cairn::actors {
namespace {

// What a node says about itself, after its name.
constexpr std::string_view k_erasing = "is rewriting its files";
constexpr std::string_view k_copying = "is copying records from another member";
constexpr std::string_view k_in_bucket = "waits for the leader to erase in the bucket";
/// Longer than the log is held for a member that copies.
constexpr std::uint64_t k_trim_patience_ns = 40'000'000'000;

}  // namespace

// A cluster may restart more often than its deadline, and must still notice that it misses it.
void stream_store::resume_erasure() {
  const unix_ms delay_ms = files_.env().now_ms() - manifest_.erasure_lags_since_ms;
  stored_erased_to_ = manifest_.all_erased_to;
  ledger_.resume(stored_erased_to_, manifest_.erasure_lags_at,
                 static_cast<std::uint64_t>(std::max<unix_ms>(delay_ms, 0)), now_ns());
}

// Only a failed write is an error. Any other must not keep the cleaner from its turn.
status stream_store::erase() {
  const std::uint64_t begun_ns = now_ns();
  if (!round_) {
    const applied_point at = streams_->summary().applied;
    if (!schedule_.is_due(manifest_.erased, at, files_.env().now_ms(), begun_ns)) return {};
    schedule_.begin(begun_ns);
    round_ = erase_round{.at = {at.entry.index, at.next_position, at.timestamp_ms},
                         .last_number = manifest_.last_number,
                         .clears_log = std::exchange(runs_dropped_, false)};
    // An error text may quote a record that has died in the bucket, or before the last round.
    round_->clears_log |= streams_->summary().last_error_entry > manifest_.erased.index;
  }
  if (begun_ns < round_->next_ns) return {};
  const auto progress = erase_step(*round_);
  if (progress.code() == errc::io_error) return progress.error();
  if (progress && *progress == erase_progress::done) return end_round({});
  if (progress.code() == errc::disk_full) {
    if (auto dropped = drop_second_copies(); !dropped) return dropped;
  }
  if (!progress) return end_round(progress.error().detail);
  const std::uint64_t ended_ns = now_ns();
  const std::uint64_t rest_ns = schedule_.is_urgent(ended_ns) ? 0 : 4 * (ended_ns - begun_ns);
  round_->next_ns =
      ended_ns + (*progress == erase_progress::waits ? schedule_.wait_ns(ended_ns) : rest_ns);
  return {};
}

// After a failure, the next round starts anew. It then also covers what has died meanwhile.
status stream_store::end_round(const std::string& failure) {
  CAIRN_CHECK(round_.has_value(), "no round is running");
  const erase_round round = *std::exchange(round_, {});
  schedule_.end(now_ns());
  const bool is_new = std::exchange(erase_failure_, failure) != failure;
  if (!failure.empty()) {
    runs_dropped_ |= round.clears_log;
    if (is_new) tell(stream_event::kind::trouble, "cannot erase dead records: " + failure);
    return {};
  }
  CAIRN_CHECK(round.at.index > manifest_.erased.index, "a round has ended before its predecessor");
  manifest_.erased = round.at;
  uncommitted_ |= manifest_.last_number != 0;  // without files, there is no manifest
  return {};
}

result<stream_store::erase_progress> stream_store::erase_step(erase_round& round) {
  if (round.at.position == record_offset{}) return erase_progress::done;
  if (!job_ && !manifest_.copied.empty() &&
      manifest_.copied.back()->info.end <= streams_->summary().applied.next_position.value())
    drop_copied(0);
  if (job_ || !manifest_.copied.empty()) return erase_progress::waits;
  if (round.searched_to < round.at.position.value()) {
    const status searched = erase_in_next_table(round);
    return searched ? result<erase_progress>(erase_progress::works) : searched.error();
  }
  if (round.clears_log && !planted(77)) {
    auto cleared = clear_log(round);
    if (!cleared || *cleared != erase_progress::done) return cleared;
  }
  if (streams_->log_recycles()) {
    out_.trim = trimmed_;  // makes the log follow the settings
    return erase_progress::waits;
  }
  if (auto cleared = clear_states(round); !cleared || *cleared != erase_progress::done)
    return cleared;
  if (round.skipped) return *round.skipped;
  if (uncommitted_ || !old_tables_.empty()) return erase_progress::waits;
  // Otherwise a power cut could bring the files back.
  if (auto synced = files_.env().sync_directory(files_.directory()); !synced) return synced.error();
  return erase_progress::done;
}

// Goes on until it has measured or rewritten one table.
status stream_store::erase_in_next_table(erase_round& round) {
  const streams_summary now = streams_->summary();
  const std::uint64_t end = round.at.position.value();
  auto i = static_cast<std::size_t>(
      std::ranges::partition_point(
          manifest_.tables, [&](const auto& t) { return t->info.end <= round.searched_to; }) -
      manifest_.tables.begin());
  bool worked = false;
  for (; !worked && i < manifest_.tables.size() && round.searched_to < end; ++i) {
    const auto table = manifest_.tables[i];
    round.searched_to = table->info.end;
    const bool cleaned = table->info.cleaned;
    // A newer file was written without what is to be erased.
    if (cleaned ? table->info.number > round.last_number : round.clears_log) continue;
    table_facts& facts = facts_[table->info.number];
    status done = facts.damage ? status(*facts.damage) : status();
    if (done && !facts.is_current(now) && table->live_bytes > 0) {
      worked = true;
      done = measure_at(*table, now);
    }
    if (!done) done = error{errc::unavailable, done.error().detail};  // it was only a read
    const bool has_dead = !done || table->live_bytes < table->info.run_bytes;
    round.clears_log |= has_dead;
    if (done && has_dead && cleaned) {
      worked = true;
      done = rewrite_if_room(i, i + 1);
    }
    if (done.code() == errc::io_error) return done;
    if (!done && cleaned) round.skipped = done.error();  // the other files need not wait for it
  }
  while (!worked && round.searched_to < end && !round.clears_log) {  // after the last checkpoint
    const auto live = reader_.read_live(round.searched_to, end, 0);
    if (!live) return error{errc::unavailable, live.error().detail};
    round.clears_log = live->dead_bytes > 0 || round.searched_to < manifest_.local_from;
    round.searched_to = live->next;
  }
  if (!worked) round.searched_to = std::max(round.searched_to, end);
  // The cleaner may have dropped the only sign of a death since the round began.
  round.clears_log |= runs_dropped_;
  return {};
}

result<stream_store::erase_progress> stream_store::clear_log(erase_round& round) {
  if (const auto edge = log_->edge_after(round.at.index)) {
    if (streams_->summary().applied.entry.index.next() < edge->index) return erase_progress::waits;
    if (saved_.entry.index.next() < edge->index) {
      round.trim_asked_ns.reset();
      if (auto saved = save(); !saved) return saved.error();
      return erase_progress::works;
    }
    if (!round.sealed_ns) round.sealed_ns = now_ns();
    // After a copy, the edge may lie in uncommitted entries of the old log, which no table has.
    if (const std::size_t first = cleaned_count();
        first < manifest_.tables.size() && manifest_.tables[first]->begin < edge->offset.value()) {
      round.trim_asked_ns.reset();
      if (now_ns() - *round.sealed_ns < schedule_.grace_ns() && !schedule_.is_urgent(now_ns()))
        return erase_progress::waits;
      return move_from_log(edge->offset.value());
    }
  }
  // Ask the directory, because the log also forgets a segment whose file it cannot remove.
  const auto names = files_.env().list(config_.log_directory);
  if (!names) return error{errc::unavailable, names.error().detail};
  const bool remains = std::ranges::any_of(*names, [&](const storage::directory_entry& file) {
    const auto first = storage::parse_segment_file_name(file.name, storage::k_store_suffix);
    return first && *first <= round.at.index;
  });
  if (!remains) return erase_progress::done;
  if (!round.trim_asked_ns) round.trim_asked_ns = now_ns();
  out_.trim = trim_log{trimmed_.begin, trimmed_.first_kept, round.at.index};
  return erase_progress::waits;
}

bool stream_store::erases_error_texts() const {
  const streams_summary now = streams_->summary();
  return settings_.erase_within_ms != 0 && now.had_subscriptions &&
         now.rules >= proto::k_cluster_version_settings;
}

// Checkpoints have the error texts of records that have died since. A complete one replaces them.
result<stream_store::erase_progress> stream_store::clear_states(erase_round& round) {
  if (!erases_error_texts() || manifest_.states.empty()) return erase_progress::done;
  if (manifest_.states.front().number == round.state_number)
    return old_states_.empty() ? erase_progress::done : erase_progress::waits;
  if (states_hold_.postpones(now_ns(), [this] { return schedule_.is_urgent(now_ns()); }))
    return erase_progress::waits;
  if (!has_room_for_state()) return error{errc::disk_full, "the disk has no room for a checkpoint"};
  state_damaged_ = true;
  if (auto saved = save(); !saved) return saved.error();
  round.state_number = manifest_.states.front().number;
  return erase_progress::works;
}

// Moves about one segment's worth of the tables that begin below `end`.
result<stream_store::erase_progress> stream_store::move_from_log(std::uint64_t end) {
  const std::size_t first = cleaned_count();
  std::size_t last = first;
  while (last < manifest_.tables.size() && manifest_.tables[last]->begin < end)
    ++last;
  CAIRN_CHECK(last > first, "no table has the positions below {}", end);
  last = fill_segment(first, last);
  if (last == first) {
    const auto& damage = facts_[manifest_.tables[first]->info.number].damage;
    return error{errc::unavailable, damage ? damage->detail : "a file is damaged"};
  }
  if (auto moved = rewrite_if_room(first, last); !moved) return moved.error();
  return erase_progress::works;
}

status stream_store::rewrite_if_room(std::size_t first, std::size_t end) {
  if (has_room_to_rewrite(first, end)) return rewrite(first, end);
  return error{errc::disk_full, "the disk has no room for the live records of a segment"};
}

std::string stream_store::erase_activity() const {
  if (round_ && (job_ || !manifest_.copied.empty())) return std::string(k_copying);
  if (!erase_failure_.empty()) return "cannot erase: " + erase_failure_;
  if (round_ && round_->trim_asked_ns && now_ns() - *round_->trim_asked_ns > k_trim_patience_ns)
    return "has not removed the oldest files of its log";
  if (!round_ && bucket_erased_.index < manifest_.erased.index) return std::string(k_in_bucket);
  return std::string(round_ ? k_erasing : k_erasure_rests);
}

void stream_store::report_erasure() {
  const streams_summary now = streams_->summary();
  const bool was_late = ledger_.status().delay_ms > settings_.erase_within_ms;
  auto [report, receivers] =
      ledger_.update({.erased = erased_here_and_in_bucket(),
                      .applied = now.applied.entry.index,
                      .activity = erase_activity(),
                      .may_tell = now.rules >= proto::k_cluster_version_history},
                     now_ns());
  for (const raft::node_id node : receivers)
    out_.messages.emplace_back(node, wire::encode_copy(wire::copy_request{.erasure = report}));
  const erasure_status& all = ledger_.status();
  if (manifest_.all_erased_to != all.erased_to || manifest_.erasure_lags_at != all.lags_at) {
    manifest_.all_erased_to = all.erased_to;
    manifest_.erasure_lags_at = all.lags_at;
    manifest_.erasure_lags_since_ms =
        std::max<unix_ms>(files_.env().now_ms() - static_cast<unix_ms>(all.delay_ms), 0);
    uncommitted_ |= manifest_.last_number != 0;
  }
  if (!uncommitted_) stored_erased_to_ = all.erased_to;
  if (!was_late && all.delay_ms > settings_.erase_within_ms)
    tell(stream_event::kind::trouble, "erasure is overdue; GET /v1/log says what it waits for");
}

}  // namespace cairn::actors
