#include "actors/streams/upkeep/cleaner.hpp"

#include "actors/streams/live/dead_search.hpp"
#include "actors/streams/live/rewriter.hpp"
#include "proto/cluster_version.hpp"

namespace cairn::actors {
namespace {

// Where the segment with this position ends. None while it is the active one.
std::optional<std::uint64_t> end_of_segment(const storage::log_reader& log, record_offset at) {
  const auto edge = log.edge_after(log.segment_start(at));
  return edge ? std::optional(edge->offset.value()) : std::nullopt;
}

}  // namespace

void cleaner::resume() {
  for (const auto& table : files_.tables()) {
    if (table->info.cleaned && files_.content().round > 0) compacted_to_ = table->info.end;
  }
}

// Compaction rewrites tables anywhere, but the log drops only its oldest segments, and only sealed
// ones. So the other tables in those have to move too, if that frees enough.
bool cleaner::should_free_compacted() const {
  if (compacted_to_ == 0) return false;
  const record_offset last(compacted_to_ - 1);
  const std::uint64_t held_bytes =
      store_.log->bytes_around(std::min(record_offset(files_.cleaned_end()), last), last.next());
  const std::uint64_t end = end_of_segment(*store_.log, last).value_or(UINT64_MAX);
  std::uint64_t moved_bytes =
      end > files_.saved().next_position.value() ? store_.streams->summary().unsaved_bytes : 0;
  moved_bytes +=
      meter_.tables().sum(files_.cleaned_count(), files_.tables().count_below(end)).log_kept_bytes;
  const std::uint64_t freed_bytes = held_bytes - std::min(held_bytes, moved_bytes);
  const disk_space space = store_.space();
  return freed_bytes > store_.file_bytes_max() / 64 &&
         (worth_rewriting((space.is_short ? 3 : 1) * freed_bytes, held_bytes) ||
          (space.is_short && freed_bytes >= store_.file_bytes_max())) &&
         std::min(moved_bytes, store_.file_bytes_max()) <= space.room_bytes;
}

result<pace> cleaner::step(bool hurries) {
  using enum rewrite_choice::aim;
  const std::uint64_t begun_ns = store_.now_ns();
  const bool has_more = meter_.advance();
  // While rounds follow each other, the last segment fills and goes by itself.
  const bool may_wait =
      compacted_to_ <= files_.cleaned_end() && begun_ns < compacted_ns_ + 3 * k_look_again_ns / 2;
  if (!may_wait && should_free_compacted())
    clean_past(record_offset(std::exchange(compacted_to_, 0) - 1));
  rewrite_choice choice = meter_.find_healed();
  const table_layout now = layout();
  if (!choice) choice = now.choose();
  if ((!choice || choice.why == compress) && !release_waits_) log_hold.work_is_done();
  if (choice && choice.why == free_log && keeps_log(hurries)) choice = now.choose(false);
  if (choice && (choice.why != compress || !release_waits_)) {
    if (auto done = rewrite(now, choice); !done) return done.error();
    if (store_.step_bytes() >= k_mib_bytes)
      return choice.why == compress ? pace::compress : pace::reclaim;
    return choice.why == compress ? pace::reclaim : pace::trickle;  // it has mostly waited
  }
  if (has_more) return meter_.above_cap() ? pace::reclaim : pace::search;  // the cap waits for it
  const std::uint64_t ended_ns = store_.now_ns();
  due_ns_ = ended_ns + std::max(k_look_again_ns, rest_after(pace::search, ended_ns - begun_ns));
  return pace::none;
}

table_layout cleaner::layout() const {
  table_layout now{.tables = meter_.tables(),
                   .in_log = files_.cleaned_count(),
                   .space = store_.space(),
                   .segment_bytes = store_.config.segment_bytes,
                   .file_bytes_max = store_.file_bytes_max(),
                   .cap_bytes = store_.settings.retention_bytes,
                   .span_ms = store_.span_ms(),
                   .expired_to = files_.saved().expired_below.value(),
                   .dead_to = files_.saved().kept_below.value(),
                   .sealed_to = store_.log->active_offset().value(),
                   .damaged_to = damaged_to_};
  if (store_.streams->summary().rules >= proto::k_cluster_version_history)
    now.old_ms = store_.ago(store_.config.history.compress_after_ms);
  return now;
}

status cleaner::rewrite(const table_layout& now, const rewrite_choice& choice,
                        const dead_search* dead) {
  CAIRN_CHECK(now.in_log == files_.cleaned_count(), "the choice is outdated");
  CAIRN_CHECK(choice.first < now.tables.size(), "there is no table {}", choice.first);
  if (!choice) {
    const status health = scrubber_.health(*files_.tables()[choice.first]);
    if (!health) return error{errc::unavailable, health.error().detail};
    return error{errc::disk_full, "the disk has no room for the live records of a segment"};
  }
  if (!store_.writable) return store_.writable;
  const auto old = files_.tables().slice(choice.first, choice.end);
  CAIRN_CHECK(old.back()->info.number == now.tables[choice.end - 1].number, "a table has changed");
  std::uint64_t step_bytes = store_.step_bytes();
  rewriter to(files_.disk(), files_.new_number(), old.front()->begin, now.compresses(choice),
              step_bytes);
  std::uint64_t old_bytes = 0;
  for (const auto& table : old) {
    old_bytes += table->info.disk_bytes();
    if (table->live_bytes == 0) continue;
    live_scan scan = store_.scan(table->begin, table->info.end);
    if (dead != nullptr) dead->filter(scan);
    while (to.add_step(scan, std::min(step_bytes, k_mib_bytes))) {
      // A file can take many seconds, in which a bulk load may begin or end.
      if (!store_.appends.look(store_.streams->summary().applied_bytes, store_.now_ns())) continue;
      step_bytes = store_.step_bytes();
      to.set_sync_bytes(step_bytes);
    }
    scrubber_.after_read(*table, scan.outcome());
    if (!scan.outcome()) return error{errc::unavailable, scan.outcome().error().detail};
  }
  const auto made = to.finish(old.back()->info.end);
  if (!made) return made.error();
  const storage::run_file_info& info = (*made)->info;
  if (dead != nullptr && store_.log->lowest_offset().value() < info.end) {
    compacted_to_ = std::max(compacted_to_, info.end);
    compacted_ns_ = store_.now_ns();
  }
  store_.counts.rewritten_bytes += info.file_bytes;
  store_.counts.freed_bytes += old_bytes - std::min(old_bytes, info.file_bytes);
  if (old_bytes > 0)
    store_.tell(stream_event::kind::cleaned,
                fmt::format("{} positions {} to {}: kept {} of {} bytes",
                            dead != nullptr     ? "compacted"
                            : info.compressed() ? "compressed"
                                                : "cleaned",
                            info.begin, info.end, info.file_bytes, old_bytes));
  files_.apply({.removed = old, .added = {*made}, .whole_at = store_.applied().entry.index});
  return files_.commit();
}

status cleaner::settle(std::string_view attempted, const status& outcome, std::string& last) {
  if (outcome.code() == errc::io_error) return outcome;
  if (outcome.code() == errc::disk_full) {
    if (auto dropped = scrubber_.drop_second_copies(); !dropped) return dropped;
  }
  const std::string before = std::exchange(last, outcome ? "" : outcome.error().detail);
  if (!outcome && last != before)
    store_.tell(stream_event::kind::trouble, fmt::format("cannot {}: {}", attempted, last));
  return {};
}

// The log drops only sealed segments, and an idle log would never seal the damaged one.
std::optional<std::uint64_t> cleaner::end_or_seal(record_offset position) {
  if (const auto end = end_of_segment(*store_.log, position)) return end;
  std::optional<trim_log>& trim = store_.out.trim;
  if (!trim) trim = released_;
  trim->seal_through = std::max(trim->seal_through, store_.log->segment_start(position));
  return std::nullopt;
}

void cleaner::clean_past(record_offset position) {
  const std::uint64_t applied = store_.applied().next_position.value();
  damaged_to_ = std::max(damaged_to_, std::min(end_or_seal(position).value_or(applied), applied));
  // An entry without records has the next record's position. That record may join the same segment.
  if (position.value() >= applied) awaited_ = std::max(position, awaited_.value_or(position));
}

void cleaner::release_log(bool hurries) {
  CAIRN_CHECK(files_.is_committed(), "the manifest on the disk may still need these entries");
  if (awaited_ && *awaited_ < store_.applied().next_position) {
    clean_past(*awaited_);
    awaited_.reset();
  }
  if (damaged_to_ > 0) {
    // Sealing can fail, and the damaged segment can grow until it is sealed.
    const record_offset last(damaged_to_ - 1);
    const auto end = end_or_seal(last);
    const bool in_log = store_.log->segment_start(last) != log_index{};
    if (in_log && end && *end <= store_.applied().next_position.value()) damaged_to_ = *end;
  }
  const trim_log unused{std::max({record_offset(files_.cleaned_end()), files_.saved().kept_below,
                                  store_.streams->released_early()}),
                        files_.saved().entry.index.next()};
  const bool grew = unused != released_ && (unused.begin.value() > 0 || files_.cleaned_count() > 0);
  release_waits_ = grew && keeps_log(hurries);
  if (!grew || release_waits_) return;
  CAIRN_CHECK(unused.first_kept >= released_.first_kept, "released entries are needed again");
  released_ = unused;
  std::optional<trim_log>& trim = store_.out.trim;
  trim = {unused.begin, unused.first_kept, trim.value_or(trim_log{}).seal_through};
}

// Call it only if there is something to clean or release.
bool cleaner::keeps_log(bool hurries) {
  return log_hold.postpones(store_.now_ns(), [&] {
    const table_layout now = layout();
    const table_sums& all = now.tables.total();
    const std::uint64_t limit =
        std::max(4 * now.segment_bytes, (all.disk_bytes - all.dead_bytes) / 4) +
        2 * files_.state_bytes();
    return hurries || all.log_dead_bytes > limit || now.space.is_short || now.dead_above_cap();
  });
}

}  // namespace cairn::actors
