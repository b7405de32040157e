// Checkpoints, the manifest, and the order of background work.
#include "actors/streams/stream_store.hpp"

#include "actors/state/history_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/streams/files/pack_reader.hpp"

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_idle_look_ns = 1'000'000'000;
constexpr std::size_t k_state_files_max = 32;

}  // namespace

stream_store::stream_store(storage::env& env, const stream_store_config& config,
                           std::shared_ptr<applied_streams> streams,
                           std::shared_ptr<const storage::log_reader> log)
    : config_(config),
      files_(env, config.log_directory),
      streams_(std::move(streams)),
      log_(std::move(log)),
      reader_(streams_, log_),
      last_request_(env.random_u64()),
      packs_(std::make_shared<pack_reader>(env, config.history, files_.directory())) {}

stream_store::~stream_store() = default;

status stream_store::load(const std::function<bool(raft::log_position, bool)>& fits) {
  if (auto made = files_.env().make_directories(files_.directory()); !made) return made;
  // A killed process may have left a manifest whose name is not durable yet.
  if (auto synced = files_.env().sync_directory(files_.directory()); !synced) return synced;
  auto found = files_.read_manifest();
  if (!found) return found.error();
  auto state = files_.read_state(found->states);
  const status first_try = state ? status() : state.error();
  if (state.code() == errc::corruption) state = files_.read_state(found->states, true);
  if (!state) return state.error();
  const applied_point at = (*state)->applied();
  if (!fits(at.entry,
            std::ranges::any_of(found->tables, [](const auto& t) { return !t->info.cleaned; }))) {
    return error{errc::corruption,
                 fmt::format("{}: the checkpoint at entry {} does not match the log",
                             files_.directory(), at.entry.index.value())};
  }
  if (auto mended = files_.mend_manifest(); mended.code() == errc::io_error) return mended;
  if (!first_try) state_is_damaged(first_try.error());
  manifest_ = *std::move(found);
  saved_ = at;
  resume_erasure();
  CAIRN_CHECK(streams_->replace(*std::move(state), manifest_.tables),
              "entries were applied before the checkpoint was loaded");
  streams_->set_saved(saved_);
  files_.remove_others(manifest_);
  follow_packs();
  next_scrubbed_ = last_request_ % (manifest_.tables.size() + 1);  // a node may restart often
  return {};
}

status stream_store::reset() {
  files_.remove_others({});
  follow_packs();
  return files_.env().sync_directory(files_.directory());
}

void stream_store::tell(stream_event::kind what, std::string text) {
  out_.events.push_back({what, std::move(text)});
}

void stream_store::follow_settings() {
  const cluster_settings before = std::exchange(settings_, streams_->settings());
  if (before == settings_) return;
  out_.retention_due = true;
  capped_at_ = {};
  clean_at_ns_ = std::min(clean_at_ns_, now_ns());
  if (before.erase_within_ms == settings_.erase_within_ms) return;
  // A new deadline begins like a start of the node.
  schedule_ = erasure_schedule(settings_.erase_within_ms);
  ledger_.set_deadline(settings_.erase_within_ms);
  round_.reset();
  erase_failure_.clear();
  runs_dropped_ = true;
}

stream_effects stream_store::work() {
  follow_settings();
  if (fenced_.empty()) drive_copy();
  if (fenced_.empty() && now_ns() >= write_at_ns_) {
    status done = step();
    if (done.code() == errc::disk_full) {
      if (auto dropped = drop_second_copies(); !dropped) done = dropped;
    }
    if (done.code() == errc::io_error) {
      fenced_ = done.error().detail;
    } else if (!done) {
      write_at_ns_ = now_ns() + k_idle_look_ns;
      tell(stream_event::kind::trouble, "cannot save or clean the streams: " + done.error().detail);
    }
  }
  if (fenced_.empty() && !uncommitted_) release();
  if (fenced_.empty()) follow_packs();
  if (fenced_.empty()) report_erasure();
  out_.fenced = fenced_;
  out_.due_ns = now_ns() + std::min(k_idle_look_ns, schedule_.look_ns());
  // Readers wait for the packs that a takeover rebuilds.
  if (streams_->with_state(
          [](const auto& state, const auto&) { return state.history().head().takes_over(); }))
    out_.due_ns = std::min(out_.due_ns, now_ns() + k_idle_look_ns / 20);
  if (!why_unready().empty()) out_.due_ns = std::min(out_.due_ns, now_ns() + k_idle_look_ns / 5);
  if (fenced_.empty() && stored_erased_to_ != manifest_.all_erased_to)
    out_.due_ns = std::min(out_.due_ns, write_at_ns_);
  if (fenced_.empty() && round_)
    out_.due_ns = std::min(out_.due_ns, std::max(write_at_ns_, round_->next_ns));
  if (fenced_.empty())
    out_.due_ns =
        std::min(out_.due_ns, job_ ? job_->again_ns : std::max(write_at_ns_, clean_at_ns_));
  return std::exchange(out_, {});
}

// The log keeps all entries after the checkpoint. So a segment that was sealed after its records
// had expired needs another checkpoint, which an idle log would never write.
bool stream_store::holds_unused_segment() const {
  const record_offset unused = std::max(record_offset(cleaned_end()), saved_.dead_below);
  if (unused == record_offset{}) return false;
  const log_index needed = log_->segment_start(unused);
  return saved_.entry.index.next() < needed &&
         streams_->summary().applied.entry.index.next() >= needed;
}

bool stream_store::wants_checkpoint() const {
  return unwritten_ || state_damaged_ || streams_->checkpoint_due() ||
         saved_.next_position.value() < evacuate_to_ || room_is_due() || holds_unused_segment() ||
         holds_old_runs();
}

bool stream_store::is_idle() const {
  if (!fenced_.empty() || now_ns() < write_at_ns_ || job_ || round_) return false;
  if (uncommitted_ || trim_waits_ || !old_states_.empty() || !old_tables_.empty()) return false;
  if (settings_ != streams_->settings()) return false;
  // A disk that is nearly full gets no second copies.
  if (check_at_ns_ == 0 || (check_at_ns_ != UINT64_MAX && !short_of_space())) return false;
  return streams_->confirmed_to().value() <= manifest_.local_from && !wants_checkpoint() &&
         !schedule_.is_due(manifest_.erased, streams_->summary().applied, files_.env().now_ms(),
                           now_ns()) &&
         !cleaning_is_due();
}

status stream_store::step() {
  const bool wanted = wants_checkpoint();
  status saved = wanted ? save() : commit();
  if (saved.code() == errc::io_error) return saved;
  if (room_is_due()) {
    if (auto begun = begin_room(); !begun) return begun;
  }
  if (saved) saved = let_go_of_uploaded();
  if (saved.code() == errc::io_error) return saved;
  if (auto erased = erase(); !erased) return erased;
  // A fast writer must not get far beyond the cap while the cleaner rests.
  if (wanted && now_ns() < clean_at_ns_ && above_cap()) static_cast<void>(measure_next());
  // Clean even if the disk was too full for the checkpoint, because cleaning makes room.
  if (!job_ && now_ns() >= clean_at_ns_) {
    if (auto cleaned = clean(); !cleaned) return cleaned;
  }
  if (!saved) return saved;
  scrub();
  return merge_states();
}

status stream_store::save() {
  if (!fenced_.empty()) return error{errc::io_error, fenced_};
  if (unwritten_) {
    if (auto written = write_checkpoint(); !written) return written;
  }
  if (state_damaged_ || streams_->summary().applied.entry != saved_.entry) {
    unwritten_ = streams_->take_checkpoint(std::exchange(state_damaged_, false));
    if (auto written = write_checkpoint(); !written) return written;
  }
  return commit();
}

status stream_store::write_checkpoint() {
  state_file_info state{++manifest_.last_number, 0, unwritten_->at.entry.index};
  if (auto written = files_.write_state(state, unwritten_->rows); !written) return written;

  storage::run_file_info info = unwritten_->info;
  info.number = state.number;
  storage::block_writer runs(files_.env(), files_.path(info.name()));
  if (auto written = storage::write_run_file(runs, *unwritten_->table, info); !written) {
    old_states_.push_back(files_.path(state.name()));
    return written;
  }
  if (unwritten_->complete) {
    replace_states(state);
  } else {
    manifest_.states.push_back(state);
  }
  replace_tables(manifest_.tables.size(), manifest_.tables.size(),
                 info.log_bytes == 0 ? run_files{} : run_files{files_.open(info)});
  // The cleaner need not measure it.
  if (unwritten_->live_at_removals && info.log_bytes != 0 && info.begin >= manifest_.local_from) {
    facts_[info.number].removals = unwritten_->live_at_removals;
    facts_[info.number].live_runs = unwritten_->table->size();
  }
  saved_ = unwritten_->at;
  unwritten_.reset();
  ++counts_.checkpoints;
  if (!job_ && !manifest_.copied.empty() &&
      saved_.next_position.value() >= manifest_.copied.back()->info.end)
    drop_copied(0);
  return {};
}

// Merges the state files once the changes are as large as the oldest file, so that the cost is
// proportional to the changes.
status stream_store::merge_states() {
  const auto& states = manifest_.states;
  if (states.size() < 4) return {};
  if (states.size() < k_state_files_max && counts().state_bytes < 2 * states.front().bytes)
    return {};
  if (const auto free = files_.env().free_bytes(files_.directory());
      free && *free < counts().state_bytes && states.size() < k_state_files_max)
    return {};
  if (states_hold_.postpones(now_ns(), [&] { return states.size() >= 2 * k_state_files_max; }))
    return {};
  state_file_info merged{++manifest_.last_number, 0, states.back().index};
  storage::block_writer to(files_.env(), files_.path(merged.name()));
  state_rows rows;
  const status read = files_.read_rows(states, [&](std::uint64_t key, std::string_view value) {
    rows.add(key, value);
    if (rows.blocks.size() > 1) {
      to.add_block(rows.blocks.front());
      rows.blocks.erase(rows.blocks.begin());
    }
    return true;
  });
  if (!read) {
    state_is_damaged(read.error());
    return {};
  }
  to.add_block(rows.blocks.front());
  merged.bytes = to.size_bytes();
  if (auto written = to.finish(); !written) return written;
  replace_states(merged);
  return commit();
}

void stream_store::replace_states(const state_file_info& only) {
  for (const state_file_info& old : std::exchange(manifest_.states, {only}))
    old_states_.push_back(files_.path(old.name()));
  states_hold_.work_is_done();
  uncommitted_ = true;
}

void stream_store::replace_tables(std::size_t first, std::size_t end, const run_files& with) {
  run_files& tables = manifest_.tables;
  const auto gone = std::ranges::subrange(tables.begin() + static_cast<std::ptrdiff_t>(first),
                                          tables.begin() + static_cast<std::ptrdiff_t>(end));
  const auto is_cleaned = [](const auto& table) { return table->info.cleaned; };
  if (std::ranges::any_of(gone, is_cleaned) || std::ranges::any_of(with, is_cleaned))
    out_.cleaned_changed = true;
  std::uint64_t old_bytes = 0;
  std::uint64_t new_bytes = 0;
  for (const auto& old : gone) {
    old_bytes += old->info.run_bytes;
    facts_.erase(old->info.number);
    old_tables_.push_back(old);
  }
  for (const auto& table : with)
    new_bytes += table->info.run_bytes;
  runs_dropped_ |= !gone.empty() && new_bytes != old_bytes;
  tables.insert(tables.erase(gone.begin(), gone.end()), with.begin(), with.end());
  streams_->set_files(tables);
  capped_at_ = {};
  uncommitted_ = true;
}

status stream_store::commit() {
  if (!uncommitted_) return check_files();
  if (auto written = files_.write_manifest(manifest_); !written) return written;
  uncommitted_ = false;
  streams_->set_saved(saved_);
  check_at_ns_ = 0;
  return check_files();
}

// Releases files and log entries that the durable manifest no longer needs.
void stream_store::release() {
  if (caught_up_) out_.copied = copy_ended{*std::exchange(caught_up_, {}), true};
  std::erase_if(old_states_, [this](const std::string& path) { return files_.remove(path).ok(); });
  std::erase_if(old_tables_, [this](const auto& old) {
    return old.use_count() == 1 && files_.remove(old->path).ok();
  });
  const trim_log unused{
      std::max({record_offset(cleaned_end()), saved_.dead_below, streams_->released_early()}),
      saved_.entry.index.next()};
  const bool trims = unused != trimmed_ && (unused.begin.value() > 0 || cleaned_count() > 0);
  trim_waits_ = trims && keeps_log();
  if (trims && !trim_waits_) {
    trimmed_ = unused;
    out_.trim = {unused.begin, unused.first_kept, out_.trim.value_or(trim_log{}).seal_through};
  }

  std::uint64_t memory_bytes = 0;
  for (auto table = manifest_.tables.rbegin(); table != manifest_.tables.rend(); ++table) {
    memory_bytes += (*table)->memory_bytes();
    if (memory_bytes > config_.history.table_memory_bytes) (*table)->unload();
  }
}

// Verifies one run file at a time, and then the state files. The log has its own scrubber.
void stream_store::scrub() {
  const std::size_t steps = manifest_.tables.size() + 1;
  if (config_.scrub_interval_ns == 0 || now_ns() < scrub_at_ns_) return;
  constexpr std::uint64_t k_pause_ns_max = 600 * k_idle_look_ns;
  if (std::exchange(scrub_at_ns_,
                    now_ns() + std::min(k_pause_ns_max, config_.scrub_interval_ns / steps)) == 0)
    return;
  if (const std::size_t i = next_scrubbed_++ % steps; i + 1 < steps) {
    if (auto good = manifest_.tables[i]->verify(); !good)
      table_is_damaged(*manifest_.tables[i], good.error());
    facts_[manifest_.tables[i]->info.number].removals.reset();  // its events may have expired
    facts_[manifest_.tables[i]->info.number].checked = false;
    check_at_ns_ = 0;
    return;
  }
  if (auto good = files_.read_rows(manifest_.states, [](auto, auto) { return true; }); !good)
    state_is_damaged(good.error());
  for (state_file_info& state : manifest_.states)
    state.checked = false;
  check_at_ns_ = 0;
  const status mended = files_.mend_manifest();
  if (mended.code() == errc::corruption) uncommitted_ = true;
  if (mended.code() == errc::io_error) fenced_ = mended.error().detail;
}

void stream_store::state_is_damaged(const error& why) {
  if (why.code != errc::corruption || std::exchange(state_damaged_, true)) return;
  tell(stream_event::kind::damaged, why.detail + ". Writing it again from memory");
}

std::size_t stream_store::cleaned_count() const {
  const auto in_log =
      std::ranges::find_if(manifest_.tables, [](const auto& t) { return !t->info.cleaned; });
  return static_cast<std::size_t>(in_log - manifest_.tables.begin());
}

std::uint64_t stream_store::cleaned_end() const {
  const std::size_t count = cleaned_count();
  return count == 0 ? 0 : manifest_.tables[count - 1]->info.end;
}

// A little more than the log's reserve. Only the cleaner and checkpoints use this space.
std::uint64_t stream_store::kept_free_bytes() const {
  std::uint64_t bytes = config_.segment_bytes;
  for (const state_file_info& state : manifest_.states)
    bytes += state.bytes;
  return 4 * bytes;
}

bool stream_store::short_of_space() const {
  const auto free = files_.env().free_bytes(files_.directory());
  return free && *free < kept_free_bytes();
}

// Call it only if there is something to clean or trim.
bool stream_store::keeps_log() {
  return log_hold_.postpones(now_ns(), [this] {
    std::uint64_t live_bytes = 0;
    std::uint64_t held_bytes = 0;
    for (const auto& table : manifest_.tables) {
      live_bytes += table->info.disk_bytes() - table->dead_bytes();
      if (!table->info.cleaned) held_bytes += table->dead_bytes();
    }
    const std::uint64_t limit =
        std::max(4 * config_.segment_bytes, live_bytes / 4) + 2 * counts().state_bytes;
    return held_bytes > limit || short_of_space() || dead_above_cap() ||
           (round_ && round_->clears_log && schedule_.is_urgent(now_ns()));
  });
}

std::string stream_store::why_unready() const {
  if (manifest_.local_from != 0 && counts_.history.lacks_target) return k_no_history_target;
  const log_index applied = streams_->summary().applied.entry.index;
  if (applied >= std::max(offered_, manifest_.whole_at)) return {};
  if (applied < offered_ && !copy_trouble_.empty()) return copy_trouble_;
  if (applied < offered_)
    return "this node is far behind, and is copying the streams from the leader";
  return fmt::format(
      "this node is still catching up, and may lack records: it has applied entry {} of {}",
      applied.value(), manifest_.whole_at.value());
}

void stream_store::continue_alone() {
  if (job_ && !job_->damaged) end_job();
  drop_copied(0);
  offered_ = {};
  if (manifest_.whole_at <= streams_->summary().applied.entry.index) return;
  manifest_.whole_at = {};
  uncommitted_ = true;
}

stream_store_counts stream_store::counts() const {
  stream_store_counts counts = counts_;
  counts.unready = why_unready();
  counts.erasure = ledger_.status();
  counts.erasure.erased_to = stored_erased_to_;
  for (const state_file_info& state : manifest_.states)
    counts.state_bytes += state.bytes;
  for (const auto& table : manifest_.tables) {
    counts.table_bytes += table->info.file_bytes;
    counts.dead_bytes += table->dead_bytes();
    counts.saved_bytes += table->info.saved_bytes();
  }
  for (const auto& [number, facts] : facts_)
    counts.damaged_files += facts.damage.has_value();
  return counts;
}

damaged_segments stream_store::damage() const {
  damaged_segments all;
  for (const auto& [number, facts] : facts_) {
    if (facts.damage) all[number] = segment_health::damaged;
  }
  if (job_ && job_->damaged) all[job_->damaged->info.number] = segment_health::repairing;
  return all;
}

}  // namespace cairn::actors
