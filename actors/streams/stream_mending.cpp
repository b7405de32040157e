// Keeps second copies of state files and run tables, and mends damaged tables without another
// member. See docs/adr/0028-two-copies.md.
#include "actors/state/stream_state.hpp"
#include "actors/streams/stored_entry.hpp"
#include "actors/streams/stream_store.hpp"
#include "storage/files/second_copy.hpp"
#include "storage/runs/table_mending.hpp"

namespace cairn::actors {

// Checks each file that is new, or has not been checked since the start. The newest come first,
// because they have no copy yet.
status stream_store::check_files() {
  constexpr std::uint64_t k_step_bytes = 16 * k_mib_bytes;
  constexpr std::uint64_t k_again_ns = 1'000'000'000;
  if (!fenced_.empty()) return error{errc::io_error, fenced_};
  if (now_ns() < check_at_ns_) return {};
  bool again = false;
  for (state_file_info& state : manifest_.states) {
    if (state.checked) continue;
    status kept = files_.keep_copy(state, kept_free_bytes());
    if (kept.code() == errc::io_error) return kept;
    if (!kept) state_is_damaged(kept.error());
    state.checked = kept || kept.code() == errc::corruption;
    again = again || !state.checked;
  }
  std::uint64_t bytes = 0;
  for (auto table = manifest_.tables.rbegin(); table != manifest_.tables.rend(); ++table) {
    table_facts& facts = facts_[(*table)->info.number];
    if (facts.checked) continue;
    if (bytes >= k_step_bytes) break;
    const storage::run_file_info& info = (*table)->info;
    bytes += info.file_bytes - info.table_at() + 64 * k_kib_bytes;
    const auto mended = mend_table(**table);
    if (mended.code() == errc::io_error) return mended.error();
    if (mended.code() == errc::corruption) note_damage(**table, mended.error());
    again = again || !facts.checked;
  }
  check_at_ns_ = again || bytes >= k_step_bytes ? now_ns() + k_again_ns : UINT64_MAX;
  return {};
}

// For a full disk. Spares the copies of damaged files. check_files() writes the others again once
// there is room.
status stream_store::drop_second_copies() {
  storage::env& env = files_.env();
  bool dropped = false;
  const auto drop_if = [&](const std::string& path, const auto& check) {
    const std::string copy = storage::copy_path(path);
    if (!env.open(copy, storage::open_mode::read)) return status();
    const status intact = check();
    if (intact && env.remove(copy)) dropped = true;
    return intact.code() == errc::io_error ? intact : status();
  };
  for (const auto& table : manifest_.tables) {
    const auto check = [&] { return storage::check_table(env, *table, kept_free_bytes()); };
    if (auto done = drop_if(table->path, check); !done) return done;
  }
  for (const state_file_info& state : manifest_.states) {
    const auto check = [&] {
      return files_.read_rows({&state, 1}, [](auto, auto) { return true; });
    };
    if (auto done = drop_if(files_.path(state.name()), check); !done) return done;
  }
  if (dropped) check_again();
  return {};
}

void stream_store::check_again() {
  for (state_file_info& state : manifest_.states)
    state.checked = false;
  for (auto& [number, facts] : facts_)
    facts.checked = facts.checked && facts.damage;
  check_at_ns_ = 0;
}

// True if the table was damaged and is good again.
result<bool> stream_store::mend_table(const storage::run_file& table) {
  table_facts& facts = facts_[table.info.number];
  status good = storage::check_table(files_.env(), table, kept_free_bytes());
  const bool damaged = good.code() == errc::corruption;
  if (damaged) {
    const error why = good.error();
    auto runs = storage::salvage_runs(files_.env(), table);
    if (runs.code() == errc::corruption && !table.info.cleaned) {
      if (auto replayed = replay_runs(table)) runs = std::move(replayed);
    }
    good = runs ? storage::rewrite_table(files_.env(), table, *runs) : runs.error();
    if (good) {
      tell(stream_event::kind::damaged, why.detail);
      tell(stream_event::kind::repaired, "rebuilt the table of " + table.path);
      if (!job_ || job_->damaged.get() != &table) facts.damage.reset();
      facts.checked = false;  // its copy may be damaged too
      check_at_ns_ = 0;
      return true;
    }
  }
  facts.checked = good.code() != errc::disk_full;
  if (!facts.checked) check_at_ns_ = 0;
  if (good || (!damaged && good.code() == errc::disk_full)) return false;
  return good.error();
}

// Only the state knows which appends were refused. So this applies the log again, from the newest
// checkpoint before the table, or else from the first entry. Fails if those entries are gone.
result<std::vector<storage::run>> stream_store::replay_runs(const storage::run_file& table) const {
  const auto newer = std::ranges::find_if(
      manifest_.states, [&](const auto& state) { return state.number >= table.info.number; });
  const auto loaded = files_.read_state({manifest_.states.begin(), newer}, true);
  if (!loaded) return loaded.error();
  stream_state& state = **loaded;
  std::vector<storage::run> runs;
  for (applied_entry out; state.applied().next_position.value() < table.info.end;) {
    auto frames = log_->read_entries(state.applied().entry.index.next(), {.published_only = true});
    if (!frames) return frames.error();
    if (frames->empty()) return error{errc::not_found, "the log ends before the table"};
    for (storage::stored_frame& frame : *frames) {
      if (auto done = state.apply(entry_of(std::move(frame)), out); !done) return done.error();
      std::ranges::copy_if(out.runs, std::back_inserter(runs), [&](const storage::run& r) {
        return r.position >= table.begin && r.position < table.info.end;
      });
    }
  }
  return runs;
}

void stream_store::table_is_damaged(const storage::run_file& table, const error& why) {
  if (why.code != errc::corruption && why.code != errc::io_error) return;
  if (facts_[table.info.number].damage || !fenced_.empty()) return;
  const auto mended = mend_table(table);
  if (mended.code() == errc::io_error) fenced_ = mended.error().detail;
  if (!mended || !*mended) return note_damage(table, why);
  // Damage seldom comes alone, and a read gives up after a few repairs.
  check_again();
  if (const status checked = check_files(); !checked) fenced_ = checked.error().detail;
}

void stream_store::note_damage(const storage::run_file& table, error why) {
  table_facts& facts = facts_[table.info.number];
  if (facts.damage) return;
  if (peers_.empty()) why.detail += fmt::format(". {}", k_accept_loss_advice);
  facts.removals.reset();
  tell(stream_event::kind::damaged, why.detail);
  facts.damage = std::move(why);
}

}  // namespace cairn::actors
