#include "actors/streams/upkeep/scrubber.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/streams/stored_entry.hpp"
#include "storage/files/second_copy.hpp"
#include "storage/runs/table_mending.hpp"

namespace cairn::actors {

scrubber::scrubber(store_context& store) : store_(store) {
  files_.watch([this](std::size_t, const run_files& removed, const run_files& added) {
    for (const auto& table : removed) {
      damage_.erase(table->info.number);
      unchecked_.erase(table->info.number);
    }
    for (const auto& table : added)
      unchecked_[table->info.number] = table.get();
  });
}

void scrubber::set_checked(const storage::run_file& table, bool is_checked) {
  if (is_checked) {
    unchecked_.erase(table.info.number);
  } else if (files_.tables().place_of(table) < files_.tables().size()) {
    unchecked_[table.info.number] = &table;
  }
}

const storage::run_file* scrubber::scrub() {
  constexpr std::uint64_t k_pause_ns_max = 600'000'000'000;
  const std::size_t steps = files_.tables().size() + 1;
  const std::uint64_t pause_ns = std::min(k_pause_ns_max, store_.config.scrub_interval_ns / steps);
  if (std::exchange(scrub_at_ns_, store_.now_ns() + pause_ns) == 0) {
    next_scrubbed_ = store_.last_request % steps;  // random, because a node may restart often
    return nullptr;
  }
  const std::size_t i = next_scrubbed_++ % steps;
  const storage::run_file* const table = i + 1 < steps ? files_.tables()[i].get() : nullptr;
  if (table != nullptr) {
    after_read(*table, table->verify());
    set_checked(*table, false);
  } else {
    after_read(files_.disk().check_rows(files_.content().states));
    checked_states_.clear();
    store_.fence_if(files_.check_manifest());
  }
  check_at_ns_ = 0;
  return table;
}

// The newest tables come first, because they have no copy yet.
status scrubber::keep_second_copies() {
  constexpr std::uint64_t k_step_bytes = 16 * k_mib_bytes;
  CAIRN_CHECK(store_.writable.ok(), "a write has failed before");
  const auto known = std::exchange(checked_states_, {});
  for (const state_file_info& state : files_.content().states) {
    status kept;
    if (!known.contains(state.number))
      kept = files_.disk().keep_copy(state, store_.reserve_bytes());
    if (kept.code() == errc::io_error) return kept;
    after_read(kept);
    if (kept || kept.code() == errc::corruption) checked_states_.insert(state.number);
  }
  const bool again = checked_states_.size() < files_.content().states.size();
  std::uint64_t bytes = 0;
  for (auto next = unchecked_.begin(); next != unchecked_.end() && bytes < k_step_bytes;) {
    const storage::run_file* const table = (next++)->second;
    bytes += table->info.file_bytes - table->info.table_at() + 64 * k_kib_bytes;
    const auto mended = mend(*table);
    if (mended.code() == errc::io_error) return mended.error();
    if (mended.code() == errc::corruption) note_damage(*table, mended.error());
  }
  commits_seen_ = files_.changes().commits;
  check_at_ns_ = again || !unchecked_.empty() ? store_.now_ns() + k_look_again_ns : k_never_ns;
  return {};
}

status scrubber::drop_second_copies() {
  storage::env& env = store_.env;
  bool dropped = false;
  const auto drop_if = [&](const std::string& path, const auto& check) {
    const std::string copy = storage::copy_path(path);
    if (!store_.writable || !env.open(copy, storage::open_mode::read)) return;
    const status intact = check();
    if (intact && env.remove(copy)) dropped = true;
    store_.fence_if(intact);
  };
  for (const auto& table : files_.tables())
    drop_if(table->path, [&] { return storage::check_table(env, *table, store_.reserve_bytes()); });
  for (const state_file_info& state : files_.content().states)
    drop_if(files_.disk().path(state.name()), [&] {
      return files_.disk().check_rows({&state, 1});
    });
  if (dropped) check_again();
  return store_.writable;
}

void scrubber::check_again() {
  checked_states_.clear();
  for (const auto& table : files_.tables()) {
    if (health(*table)) unchecked_[table->info.number] = table.get();
  }
  check_at_ns_ = 0;
}

// True if the table was damaged and is good again.
result<bool> scrubber::mend(const storage::run_file& table) {
  const status checked = storage::check_table(store_.env, table, store_.reserve_bytes());
  status good = checked;
  if (checked.code() == errc::corruption) {
    auto runs = storage::recover_runs(store_.env, table);
    if (runs.code() == errc::corruption && !table.info.cleaned) {
      if (auto replayed = replay_runs(table)) runs = std::move(replayed);
    }
    good = runs ? storage::rewrite_table(store_.env, table, *runs) : runs.error();
    if (good) {
      store_.tell(stream_event::kind::damaged, checked.error().detail);
      store_.tell(stream_event::kind::repaired, "rebuilt the table of " + table.path);
      set_checked(table, false);  // its copy may be damaged too
      if (damage_.erase(table.info.number) != 0) changed_(table);
      return true;
    }
  }
  set_checked(table, good.code() != errc::disk_full);
  if (good.code() == errc::disk_full) check_at_ns_ = 0;
  if (good || checked.code() == errc::disk_full) return false;
  return good.error();
}

// Only the state knows which appends were refused. So this applies the log again, from the newest
// checkpoint before the table, or else from the first entry. Fails if those entries are gone.
result<storage::packed_runs> scrubber::replay_runs(const storage::run_file& table) const {
  const auto& states = files_.content().states;
  const auto newer = std::ranges::find_if(
      states, [&](const auto& state) { return state.number >= table.info.number; });
  const auto loaded = files_.disk().read_state({states.begin(), newer}, true);
  if (!loaded) return loaded.error();
  stream_state& state = **loaded;
  storage::packed_runs runs;
  for (applied_entry out; state.applied().next_position.value() < table.info.end;) {
    auto frames =
        store_.log->read_entries(state.applied().entry.index.next(), {.published_only = true});
    if (!frames) return frames.error();
    if (frames->empty()) return error{errc::not_found, "the log ends before the table"};
    for (storage::stored_frame& frame : *frames) {
      if (auto done = state.apply(entry_of(std::move(frame)), out); !done) return done.error();
      for (const storage::run& r : out.runs) {
        if (r.position >= table.begin && r.position < table.info.end) runs.push_back(r);
      }
    }
  }
  return runs;
}

void scrubber::after_read(const storage::run_file& table, const status& read) {
  if (read.code() != errc::corruption && read.code() != errc::io_error) return;
  if (!health(table) || !store_.writable) return;
  const auto mended = mend(table);
  if (!mended) store_.fence_if(mended.error());
  if (!mended || !*mended) return note_damage(table, read.error());
  // Damage seldom comes alone, and a read gives up after a few repairs.
  check_again();
  store_.fence_if(keep_second_copies());
}

void scrubber::after_read(const status& read) {
  if (read.code() != errc::corruption || states_are_damaged()) return;
  CAIRN_CHECK(!files_.content().states.empty(), "there is no state file");
  damaged_states_ = files_.content().states[0].number;
  store_.tell(stream_event::kind::damaged, read.error().detail + ". Writing it again from memory");
}

void scrubber::note_damage(const storage::run_file& table, error why) {
  if (!health(table)) return;
  if (store_.peers.empty()) why.detail += fmt::format(". {}", k_accept_loss_advice);
  store_.tell(stream_event::kind::damaged, why.detail);
  damage_.emplace(table.info.number, std::move(why));
  changed_(table);
}

}  // namespace cairn::actors
