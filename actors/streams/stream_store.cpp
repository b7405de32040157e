#include "actors/streams/stream_store.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/history_table.hpp"

#include <ranges>

namespace cairn::actors {

stream_store::stream_store(storage::env& env, const stream_store_config& config,
                           std::shared_ptr<applied_streams> streams,
                           std::shared_ptr<const storage::log_reader> log)
    : store_{env, config, std::move(streams), std::move(log)} {
  files_.watch([this](std::size_t, const run_files& removed, const run_files& added) {
    for (const run_files* list : {&removed, &added}) {
      for (const auto& table : *list) {
        if (table->info.cleaned) store_.out.cleaned_changed.add(table->begin);
      }
    }
  });
  eraser_.look();
}

stream_store::~stream_store() = default;

status stream_store::load(const std::function<bool(raft::log_position, bool)>& fits) {
  const stream_files& disk = files_.disk();
  if (auto made = store_.env.make_directories(disk.directory()); !made) return made;
  // A killed process may have left a manifest whose name is not durable yet.
  if (auto synced = disk.sync(); !synced) return synced;
  auto found = files_.read();
  if (!found) return found.error();
  const raft::log_position last = found->state->applied().entry;
  const table_files& tables = found->content.tables;
  if (!fits(last, std::ranges::any_of(tables, [](const auto& t) { return !t->info.cleaned; })))
    return error{errc::corruption,
                 fmt::format("{}: the checkpoint at entry {} does not match the log",
                             disk.directory(), last.index.value())};
  files_.resume(*found);
  if (auto mended = files_.check_manifest(); !mended) return mended;
  scrubber_.after_read(found->intact);
  eraser_.resume();
  cleaner_.resume();
  CAIRN_CHECK(store_.streams->replace(std::move(found->state), tables),
              "entries were applied before the checkpoint was loaded");
  disk.remove_others(files_.content());
  packs_.follow();
  return {};
}

status stream_store::reset() {
  files_.disk().remove_others({});
  packs_.follow();
  return files_.disk().sync();
}

status stream_store::save() {
  if (store_.writable && store_.applied().entry != files_.saved().entry) catch_up_.drop_overtaken();
  if (auto saved = checkpoints_.save(); !saved) return saved;
  return store_.now_ns() < scrubber_.copies_due_ns() ? status() : scrubber_.keep_second_copies();
}

status stream_store::pass_round() {
  while (compactor_.due_ns() == 0) {
    if (auto stepped = compactor_.step(); !stepped) return stepped.error();
    if (files_.is_committed()) files_.remove_obsolete();
  }
  return {};
}

// Copies begin with the last one, and a standby is far away.
void stream_store::set_peers(std::vector<raft::node_id> peers) {
  std::ranges::stable_partition(peers,
                                [this](auto node) { return compactor_.ledger.is_standby(node); });
  store_.peers = std::move(peers);
}

stream_effects stream_store::work() {
  if (const cluster_settings now = store_.streams->settings(); now != store_.settings) {
    store_.settings = now;
    store_.out.retention_due = true;
    cleaner_.wake();
    planner_.end_rest();
  }
  eraser_.look();
  store_.appends.look(store_.streams->summary().applied_bytes, store_.now_ns());
  drive_copy();  // one that gives up leaves this turn to the others
  repair_.look();
  compactor_.look(repair_.is_stuck());
  const upkeep_facts last = take_turn();
  // Also after a failure, new files get their second copies before those that they replace go.
  if (store_.writable && files_.is_committed() && files_.has_obsolete() &&
      scrubber_.copies_due_ns() == 0)
    store_.fence_if(scrubber_.keep_second_copies());
  if (store_.writable && files_.is_committed()) release();
  packs_.follow();
  meter_.follow();
  if (store_.writable) usage_.step();
  if (store_.writable) eraser_.report(packs_.erased(), last.copying);
  if (store_.writable) {
    const unwanted_removals unwanted = compactor_.ledger.is_standby()
                                           ? unwanted_removals{}
                                           : undo_room_.unwanted(is_blocked_by_removals());
    compactor_.report(packs_.round(), last.copying, unwanted);
  }

  stream_effects out = std::exchange(store_.out, {});
  CAIRN_CHECK(
      !out.trim || out.trim->first_kept <= store_.streams->summary().saved.entry.index.next(),
      "the log would drop entries that no durable checkpoint has");
  if (!store_.writable) out.fenced = store_.writable.error().detail;
  out.due_ns = store_.writable ? due_ns(last) : store_.now_ns() + k_look_again_ns;
  return out;
}

upkeep_facts stream_store::facts() const {
  using job = upkeep_job;
  upkeep_facts now;
  now.now_ns = store_.now_ns();
  if (!store_.writable) return now;
  now.copying = catch_up_.is_running() || room_.is_running() || repair_.is_running();
  now.erasure_urgent_ns = eraser_.urgent_ns();
  const bool makes_room = !now.copying && room_.is_due();  // only saved runs can be replaced
  if (repair_.next_table() && !compactor_.mends()) now[job::repair] = 0;
  if (makes_room || cleaner_.needs_checkpoint() || checkpoints_.is_due()) now[job::checkpoint] = 0;
  if (repair_.needs_checkpoint()) now[job::checkpoint] = 0;
  if (!files_.is_committed()) now[job::commit] = 0;
  now[job::second_copies] = scrubber_.copies_due_ns();
  if (makes_room) now[job::make_room] = 0;
  if (store_.streams->confirmed_to().value() > files_.content().local_from) now[job::let_go] = 0;
  now[job::compact] = compactor_.due_ns();
  now[job::erase] = eraser_.due_ns();
  now[job::clean] = cleaner_.due_ns();
  now[job::scrub] = scrubber_.scrub_due_ns();
  if (checkpoints_.merge_is_due() && !compactor_.needs_past()) now[job::merge] = 0;
  return now;
}

upkeep_facts stream_store::take_turn() {
  status outcome;
  upkeep_facts now = facts();
  for (upkeep_job job{}; (job = planner_.next(now)) != upkeep_job::idle; now = facts()) {
    CAIRN_CHECK(store_.writable.ok(), "a job would run after a failed write");
    store_.is_urgent = now.now_ns >= now.erasure_urgent_ns;
    const std::uint64_t cleaned = files_.changes().cleaned;
    const result<pace> step = run(job, now);
    CAIRN_CHECK(!now.copying || files_.changes().cleaned == cleaned, "a copy has lost its table");
    if (!step) store_.fence_if(outcome = step.error());
    const bool is_paced = step && *step != pace::none;
    planner_.ended(step, is_paced ? store_.space() : disk_space{}, store_.now_ns());
  }
  if (outcome.code() == errc::disk_full) store_.fence_if(scrubber_.drop_second_copies());
  if (!outcome && store_.writable)
    store_.tell(stream_event::kind::trouble,
                "cannot save or clean the streams: " + outcome.error().detail);
  return now;
}

result<pace> stream_store::run(upkeep_job job, const upkeep_facts& now) {
  status done;
  switch (job) {
    case upkeep_job::repair:
      repair_.begin();
      break;
    case upkeep_job::checkpoint:
      store_.fence_if(done = save());
      // A fast writer must not get far beyond the cap while the cleaner rests.
      if (now.now_ns < planner_.ready_ns(upkeep_job::clean, now) && meter_.above_cap())
        meter_.advance();
      break;
    case upkeep_job::commit:
      done = files_.commit();
      break;
    case upkeep_job::second_copies:
      done = scrubber_.keep_second_copies();
      break;
    case upkeep_job::make_room:
      if (done = scrubber_.drop_second_copies(); !done) break;
      catch_up_.drop_copied();
      room_.begin(catch_up_.is_needed());
      break;
    case upkeep_job::let_go:
      done = let_go_of_uploaded();
      break;
    case upkeep_job::compact:
      return compactor_.step();
    case upkeep_job::erase:
      catch_up_.drop_overtaken();
      return eraser_.step();
    case upkeep_job::clean:
      return cleaner_.step(eraser_.needs_log_now());
    case upkeep_job::scrub:
      if (const auto* table = scrubber_.scrub()) meter_.forget(*table);
      break;
    case upkeep_job::merge:
      done = checkpoints_.merge();
      break;
    case upkeep_job::idle:
      break;
  }
  return done ? result<pace>(pace::none) : done.error();
}

// The checkpoint comes first, so that the node still knows the packs if it loses its log.
status stream_store::let_go_of_uploaded() {
  const std::uint64_t confirmed = store_.streams->confirmed_to().value();
  if (auto saved = save(); !saved) return saved;
  packs_.let_go_below(confirmed);
  return store_.writable ? files_.commit() : store_.writable;
}

// Releases the files and log entries that the durable manifest no longer needs, and memory.
void stream_store::release() {
  catch_up_.report();
  files_.remove_obsolete();
  if (!compactor_.needs_past()) cleaner_.release_log(eraser_.needs_log_now());
  files_.limit_memory(store_.config.history.table_memory_bytes);
}

// In each case the way out is to delete or trim streams, and that must help at once.
bool stream_store::is_blocked_by_removals() const {
  if (catch_up_.lacks_room() || compactor_.waits_for_removals()) return true;
  return scrubber_.has_found_damage() && std::ranges::any_of(files_.tables(), [&](const auto& t) {
           const errc outlook = repair_.outlook(*t).code();
           return meter_.would_heal(*t) && outlook != errc::none && outlook != errc::would_block &&
                  outlook != errc::unavailable;
         });
}

std::uint64_t stream_store::due_ns(const upkeep_facts& now) {
  std::uint64_t wait_ns = erasure_schedule(store_.settings.erase_within_ms).look_ns();
  if (!why_unready().empty()) wait_ns = std::min(wait_ns, k_look_again_ns / 5);
  // Readers wait for the packs that a takeover rebuilds.
  if (store_.streams->with_state(
          [](const auto& state, const auto&) { return state.history().head().takes_over(); }))
    wait_ns = std::min(wait_ns, k_look_again_ns / 20);
  const bool has_news = eraser_.durably_erased_to() != files_.content().all_erased.erased_to;
  if (has_news && !planner_.is_paused(now.now_ns)) wait_ns = 0;  // shown after the commit
  const copy_receiver* const copy = running_copy();
  return std::min({now.now_ns + wait_ns, planner_.wake_ns(now), usage_.due_ns(),
                   copy == nullptr ? k_never_ns : copy->due_ns()});
}

bool stream_store::is_idle() const {
  upkeep_facts now = facts();
  if (!store_.writable || now.copying || planner_.is_paused(now.now_ns)) return false;
  for (const auto job : {upkeep_job::checkpoint, upkeep_job::commit, upkeep_job::let_go}) {
    if (now[job] != k_never_ns) return false;
  }
  // A disk that is nearly full gets no second copies.
  const std::uint64_t copies_ns = now[upkeep_job::second_copies];
  if (copies_ns == 0 || (copies_ns != k_never_ns && !store_.space().is_short)) return false;
  return !files_.has_obsolete() && !store_.is_stale() &&
         store_.settings == store_.streams->settings() && compactor_.is_idle() &&
         eraser_.is_idle() && cleaner_.is_idle() && usage_.is_idle();
}

copy_receiver* stream_store::running_copy() {
  const std::array<copy_receiver*, 3> all{&catch_up_, &room_, &repair_};
  CAIRN_CHECK(std::ranges::count_if(all, &copy_receiver::is_running) <= 1, "two copies run");
  const auto* const found = std::ranges::find_if(all, &copy_receiver::is_running);
  return found == all.end() ? nullptr : *found;
}

void stream_store::drive_copy() {
  catch_up_.end_if_overtaken();
  if (copy_receiver* const copy = running_copy(); copy != nullptr && store_.writable) copy->drive();
}

void stream_store::after_catch_up() {
  packs_.follow(true);
  checkpoints_.start_over(eraser_.after_copy());
  usage_.start_over();
  meter_.start_over();
}

status stream_store::receive(raft::node_id from, peer_kind kind, const shared_bytes& head,
                             const shared_bytes& body) {
  if (!store_.writable) return {};
  if (kind != peer_kind::copy) {
    const auto answer = wire::decode_copy_answer(head, body);
    if (!answer) return answer.error();
    if (answer->id == round_ledger::question().id)
      compactor_.ledger.hear_answer(from, answer->round, answer->applied);
    const std::uint64_t changes = files_.changes().tables;
    if (copy_receiver* const copy = running_copy()) copy->receive(from, *answer);
    if (changes != files_.changes().tables) compactor_.start_over();
    return {};
  }
  const auto request = wire::decode_copy_request(head, body);
  if (!request) return request.error();
  if (const auto& report = request->erasure) {
    eraser_.hear(from, *report);
    return {};
  }
  if (const auto& report = request->compaction) {
    compactor_.ledger.hear(from, *report, store_.now_ns());
    return {};
  }
  if (!request->sizes) cleaner_.log_hold.asked(store_.now_ns());
  if (request->state != log_index{}) checkpoints_.states_hold.asked(store_.now_ns());
  const served_copy served = serve_copy(store_, scrubber_, *request);
  if (served.unreadable) static_cast<void>(repair(*served.unreadable));
  for (const wire::copy_answer& answer : served.answers)
    store_.out.messages.emplace_back(from, wire::encode_copy(answer));
  return {};
}

status stream_store::repair(record_offset position) {
  const std::size_t i = files_.index_of(position.value());
  if (i == files_.tables().size()) return {};
  storage::run_file& table = *files_.tables()[i];
  if (scrubber_.health(table) && meter_.measure(table, k_mib_bytes))
    scrubber_.after_read(table, table.verify());
  if (!scrubber_.health(table)) cleaner_.wake();  // the meter must see it before a deletion
  return repair_.outlook(table);
}

void stream_store::clean_past(record_offset position) {
  static_cast<void>(repair(position));
  cleaner_.clean_past(position);
}

std::string stream_store::why_unready() const {
  if (store_.is_stale()) {
    const std::string why = compactor_.why_not_mended();
    return "this node has missed a compaction, and " +
           (why.empty() ? "is replacing its files" : "cannot make up for it: " + why);
  }
  const bool lacks_packs = files_.content().local_from != 0 && store_.counts.history.lacks_target;
  return lacks_packs ? k_no_history_target : catch_up_.why_behind();
}

stream_store_counts stream_store::counts() const {
  stream_store_counts counts = store_.counts;
  counts.unready = why_unready();
  counts.erasure = eraser_.ledger.status();
  counts.erasure.erased_to = eraser_.durably_erased_to();
  counts.compaction = compactor_.ledger.status();
  counts.state_bytes = files_.state_bytes();
  const table_sums& tables = meter_.tables().total();
  counts.table_bytes += tables.file_bytes;
  counts.dead_bytes += tables.dead_bytes;
  counts.saved_bytes += tables.saved_bytes;
  counts.undo_bytes = meter_.used().undo_bytes;
  counts.damaged_files = damage().size();
  return counts;
}

damaged_segments stream_store::damage() const {
  damaged_segments all;
  if (!scrubber_.has_found_damage()) return all;
  for (const auto& table : files_.tables()) {
    if (!scrubber_.health(*table)) all[table->info.number] = segment_health::damaged;
    if (repair_.repairs(*table)) all[table->info.number] = segment_health::repairing;
  }
  return all;
}

}  // namespace cairn::actors
