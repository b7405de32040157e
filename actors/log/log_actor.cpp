#include "actors/log/log_actor.hpp"

#include "actors/log/reader_actor.hpp"
#include "actors/log/segment_actor.hpp"
#include "actors/streams/files/pack_reader.hpp"
#include "storage/base/log_line.hpp"
#include "storage/base/plural.hpp"
#include "storage/log/background_work.hpp"

#include <algorithm>
#include <caf/send.hpp>
#include <fmt/format.h>

namespace cairn::actors {
namespace {

constexpr std::size_t k_pack_actors_max = 256;
/// Writes wait while files are removed, and a leader that waits for long steps down.
constexpr std::size_t k_trim_step_segments = 16;

segment_id id_of_pack(const storage::run_file_info& info) {
  return {true, record_offset(info.begin), info.number};
}

}  // namespace

log_state::log_state(caf::event_based_actor* self, std::unique_ptr<log_store> store,
                     log_actor_config config)
    : self_(self),
      store_(std::move(store)),
      config_(std::move(config)),
      stats_(store_->env(), "log", store_->config().name, config_.parent) {}

caf::behavior log_state::make_behavior() {
  self_->set_down_handler([this](const caf::down_msg& down) { segment_down(down); });
  self_->set_exit_handler([this](const caf::exit_msg& end) {
    for (auto& [id, segment] : segments_) {
      config_.directory->remove(id);
      self_->send_exit(segment.actor, end.reason);
    }
    self_->quit(end.reason);
  });
  match_segments();
  self_->send(config_.maintenance, watch_log{caf::actor{self_}});
  start_chores();
  return {
      [this](const persist& request) { write(request); },
      [this](const reserve_room& request) { reserve(request); },
      [this](load_entries& wanted) { return load(wanted); },
      [this](const attach_raft& attached) {
        const auto busy = stats_.enter();
        raft_ = attached.raft;
      },
      [this](chores_done) {
        const auto busy = stats_.enter();
        chores_running_ = false;
        start_chores();
      },
      [this](caf::flush_atom) -> caf::result<caf::ok_atom> {
        if (!trim_goes_on_) return caf::ok_atom_v;
        self_->make_response_promise().delegate(caf::actor{self_}, caf::flush_atom_v);
        return caf::delegated<caf::ok_atom>{};
      },
      [this](apply_retention) {
        const auto busy = stats_.enter();
        apply_retention_now();
        after_upkeep();
      },
      [this](const trim_log& decided) {
        const auto busy = stats_.enter();
        if (self_->current_sender() == self_->ctrl()) trim_goes_on_ = false;
        trim(decided);
        after_upkeep();
      },
      [this](segments_changed& changed) {
        const auto busy = stats_.enter();
        damaged_segments& known = changed.cleaned ? cleaned_damage_ : log_damage_;
        if (known != changed.damage) changed.where = k_all_segments;
        known = std::move(changed.damage);
        match_segments(changed.cleaned, changed.where);
      },
      [this](const sync_segments& request) { return sync(request); },
      [this](pack_read& wanted) -> caf::result<read_outcome> {
        const auto busy = stats_.enter();
        const caf::actor next = actor_of_pack(wanted.pack->info);
        self_->make_response_promise().delegate(next, std::move(wanted));
        return caf::delegated<read_outcome>{};
      },
      [this](ask_log asked) {
        const auto busy = stats_.enter();
        return asked.lists_segments ? report() : report_totals();
      },
      [this](caf::ping_atom) { retire_if_deleted(); },
      [this](close_log) { return close(); },
      [this](describe) {
        const auto busy = stats_.enter();
        return stats_.report(self_->id(), self_->mailbox().size(), state_line());
      },
  };
}

// --- for the RaftActor ---------------------------------------------------------------------------

void log_state::write(const persist& request) {
  const auto busy = stats_.enter();
  auto promise = self_->make_response_promise<persisted>();
  persisted answer;
  answer.ticket = request.batch->ticket;
  if (closed_) {
    answer.code = errc::unavailable;
    answer.detail = "the log is closed";
  } else if (const auto written = store_->write(*request.batch); !written) {
    answer.code = written.code();
    answer.detail = written.error().detail;
  } else {
    answer.times = store_->last_write();
    answer.segment = store_->log().active_base_index();
    retire_if_deleted();  // a sync also succeeds in a file without a name
  }
  answer.room_bytes = store_->room_bytes();
  answer.room_frames = store_->room_frames();
  answer.short_of_room = store_->short_of_room();
  promise.deliver(std::move(answer));
  ++writes_;
  if (request.batch->truncate_from || request.batch->install) match_segments();
  after_write();
}

void log_state::reserve(const reserve_room& request) {
  const auto busy = stats_.enter();
  auto promise = self_->make_response_promise<room_reserved>();
  room_reserved answer;
  if (const auto reserved = store_->reserve(request.bytes, request.use); !reserved) {
    answer.code = reserved.code();
    answer.detail = reserved.error().detail;
  }
  answer.room_bytes = store_->room_bytes();
  answer.room_frames = store_->room_frames();
  answer.short_of_room = store_->short_of_room();
  promise.deliver(std::move(answer));
  after_write();
}

void log_state::after_write() {
  if (refresh_segments()) {
    strand::hand_over();  // the answer must not wait for the disk
    apply_retention_now();
    refresh_segments();
  }
  fence_if_needed();
  start_chores();
}

void log_state::after_upkeep() {
  refresh_segments();
  fence_if_needed();
  start_chores();
}

void log_state::trim(const trim_log& unused) {
  if (closed_ || is_retired()) return;
  const log_index first = store_->log().first_index();
  const auto trimmed = store_->trim(unused, k_trim_step_segments);
  if (!trimmed) return;
  if (store_->log().first_index() != first && !std::exchange(trim_goes_on_, true))
    self_->send(self_, trim_log{});
  events_.info(event_kind::segment)
      .sparsely()
      .field("what", "trimmed")
      .field("position", trimmed->lowest.value())
      .say("removed the segments below position {}", trimmed->lowest.value());
  if (raft_) self_->send(raft_, *trimmed);
  strand::hand_over();  // callers go on to use the disk
}

void log_state::apply_retention_now() {
  if (is_retired()) return;
  trim({});  // a segment may be sealed by now
  const admission_control& admission = store_->admission();
  const std::uint64_t settings_changes = store_->streams()->settings_changes();
  const auto begin = store_->find_expired({.log_ms = admission.log_time_ms.load(),
                                           .settled_ms = admission.settled_time_ms.load(),
                                           .jumped_to_ms = admission.jumped_to_ms.load()});
  if (begin && raft_) self_->send(raft_, trim_wanted{*begin, settings_changes});
}

caf::result<caf::message> log_state::load(load_entries& wanted) {
  const auto busy = stats_.enter();
  ++loads_;
  const auto& request = wanted.request;
  if (request.first <= store_->publisher().published()) {
    const auto& reader = config_.readers[loads_ % config_.readers.size()];
    return self_->delegate(reader, std::move(wanted));
  }
  return caf::make_message(
      load_answer(request, store_->load(request.first, request.last, request.bytes_max)));
}

log_closed log_state::close() {
  const auto busy = stats_.enter();
  store_->admission().set_closing();
  if (closed_) return {};
  retire_if_deleted();
  closed_ = true;
  // The path may belong to another node by now.
  if (store_->log().is_deleted()) return {};
  const auto closed = store_->close();
  if (closed.ok()) return {};
  return {.code = closed.code(), .detail = closed.error().detail};
}

void log_state::fence_if_needed() {
  if (!store_->fenced() || fence_reported_) return;
  fence_reported_ = true;
  retire_if_deleted();
  self_->send(config_.node, log_fenced{store_->fence_reason()});
}

// Only this actor replaces the active segment, so a file that it has removed itself never counts.
void log_state::retire_if_deleted() {
  if (!closed_ && store_->log().is_deleted())
    store_->admission().retirement.begin(retirement_cause::deleted, {});
}

// --- segments ------------------------------------------------------------------------------------

bool log_state::refresh_segments() {
  const auto& log = store_->log();
  if (log.segment_count() == log_segments_ && log.active_base_index() == active_) return false;
  const bool rolled = log.active_base_index() > active_ && log.segment_count() > 0;
  match_segments(false, {active_offset_.value(), UINT64_MAX});
  match_segments(false, {0, log.start().next_offset.value()});
  if (!rolled) return false;
  const std::uint64_t position = active_offset_.value();
  events_.info(event_kind::segment)
      .sparsely()
      .field("what", "rolled")
      .field("base_offset", position)
      .field("segments", log_segments_)
      .say("started a new segment at position {}", position);
  return true;
}

std::map<segment_id, segment_facts> log_state::list_segments(bool cleaned,
                                                             segment_span where) const {
  std::map<segment_id, segment_facts> all;
  const auto& log = store_->log();
  for (auto i = log.segments_below(record_offset(where.first)); !cleaned && i < log.segment_count();
       ++i) {
    const segment_info segment = log.segment_at(i);
    if (segment.base_offset.value() > where.last) break;
    segment_facts& facts = all[{false, segment.base_offset, segment.base_index.value()}];
    // Storage seals in the background. A segment is closed once it takes no more writes.
    if (segment.base_index != log.active_base_index())
      facts = {true, segment.next_offset, segment.size_bytes};
  }
  const auto tables = store_->streams()->tables();
  for (auto i = tables->files.count_below(where.first); cleaned && i < tables->files.size(); ++i) {
    const storage::run_file_info& info = tables->files[i]->info;
    if (info.begin > where.last) break;
    if (!info.cleaned || info.file_bytes == 0) continue;
    all[{true, record_offset(info.begin), info.number}] = {true, record_offset(info.end),
                                                           info.file_bytes};
  }
  for (const storage::run_file_info& info : read_packs_) {
    if (!cleaned || info.begin < where.first || info.begin > where.last) continue;
    if (tables->history && tables->history->has(info))
      all[id_of_pack(info)] = {true, record_offset(info.end), info.file_bytes, {}, true};
  }
  for (auto& [id, facts] : all) {
    const damaged_segments& damage = id.cleaned ? cleaned_damage_ : log_damage_;
    if (damage.contains(id.number)) facts.health = damage.at(id.number);
  }
  return all;
}

void log_state::match_segments() {
  match_segments(true, k_all_segments);
  match_segments(false, k_all_segments);
}

void log_state::match_segments(bool cleaned, segment_span where) {
  if (!where) return;
  const auto now = list_segments(cleaned, where);
  for (const auto& [id, facts] : now) {
    const auto known = segments_.find(id);
    if (known == segments_.end()) {
      start_segment(id, facts, 0);
    } else if (std::exchange(known->second.facts, facts) != facts) {
      self_->send(known->second.actor, facts);
    }
  }
  // After the starts, so that the readers of a removed segment find its successor.
  const auto end = segments_.upper_bound({cleaned, record_offset(where.last), UINT64_MAX});
  for (auto next = segments_.lower_bound({cleaned, record_offset(where.first), 0}); next != end;) {
    const auto known = next++;
    if (now.contains(known->first)) continue;
    config_.directory->remove(known->first);
    self_->send_exit(known->second.actor, caf::exit_reason::user_shutdown);
    by_actor_.erase(known->second.actor.id());
    segments_.erase(known);
  }
  if (cleaned) return;
  active_offset_ = store_->reader()->active_offset();
  log_segments_ = store_->log().segment_count();
  active_ = store_->log().active_base_index();
  store_->admission().segment_count.store(log_segments_, std::memory_order_relaxed);
}

// There may be a million packs, so only those that were read lately have an actor.
caf::actor log_state::actor_of_pack(const storage::run_file_info& pack) {
  if (!segments_.contains(id_of_pack(pack))) {
    read_packs_.push_back(pack);
    segment_span where{pack.begin, pack.begin};
    where.add(read_packs_.front().begin);
    if (read_packs_.size() > k_pack_actors_max) read_packs_.pop_front();
    match_segments(true, where);
  }
  const auto found = segments_.find(id_of_pack(pack));
  return found == segments_.end() ? config_.bucket : found->second.actor;
}

void log_state::start_segment(const segment_id& id, const segment_facts& facts,
                              std::uint64_t restarts) {
  const std::string& log = store_->config().name;
  const std::string file = facts.is_pack ? fmt::format("{}/{:016x}.pack", log, id.number)
                           : id.cleaned  ? fmt::format("{}/{:010}.cleaned", log, id.number)
                                         : fmt::format("{}/{:020}", log, id.number);
  auto actor = self_->spawn<segment_actor, caf::monitored + caf::lazy_init>(
      segment_actor_config{.env = &store_->env(),
                           .name = file,
                           .parent = self_->id(),
                           .restarts = restarts,
                           .reads_max = store_->admission().segment_reads_max,
                           .reader = store_->reader(),
                           .readers = config_.readers,
                           .id = id,
                           .facts = facts,
                           .bucket = config_.bucket});
  config_.directory->put(id, actor);
  by_actor_[actor.id()] = id;
  self_->send(config_.node,
              actor_started{.who = actor, .kind = "segment", .name = file, .parent = self_->id()});
  segments_.insert_or_assign(id, child{std::move(actor), facts, restarts});
}

// The reader may learn that an actor has ended before this actor does.
caf::result<sync_segments> log_state::sync(const sync_segments& request) {
  const auto busy = stats_.enter();
  match_segments();
  if (!by_actor_.contains(request.ended)) return request;
  return awaiting_restart_.emplace_back(self_->make_response_promise());
}

void log_state::segment_down(const caf::down_msg& down) {
  if (const auto found = by_actor_.extract(down.source.id())) {  // otherwise it was removed
    const segment_id& id = found.mapped();
    const auto restarts = segments_.at(id).restarts + 1;
    events_.warning(event_kind::fault)
        .sparsely()
        .field("segment", id.number)
        .field("restarts", restarts)
        .say("restarting the actor of {}segment {}: {}", id.cleaned ? "cleaned " : "", id.number,
             caf::to_string(down.reason));
    store_->admission().segment_restarts.fetch_add(1, std::memory_order_relaxed);
    start_segment(id, segments_.at(id).facts, restarts);
  }
  for (caf::response_promise& promise : std::exchange(awaiting_restart_, {}))
    promise.deliver(sync_segments{});
}

// --- other messages ------------------------------------------------------------------------------

void log_state::start_chores() {
  if (chores_running_ || is_retired()) return;
  chores_running_ = !store_->log().background()->empty();
  store_->admission().log_has_chores.store(chores_running_, std::memory_order_release);
  if (chores_running_) self_->send(config_.maintenance, run_chores{});
}

log_report log_state::report() const {
  auto segments = store_->streams()->all_segments(store_->log().segments());
  std::uint64_t size_bytes = 0;
  for (const segment_info& segment : segments)
    size_bytes += segment.size_bytes;
  return {.range = store_->range(),
          .size_bytes = size_bytes,
          .term = store_->term(),
          .segments = std::move(segments),
          .streams = store_->streams()->summary(),
          .jumps = store_->streams()->jumps()};
}

// Only the dead bytes need a look at each segment. The more there are, the less often it is taken.
log_report log_state::report_totals() {
  constexpr std::uint64_t k_few_segments = 256;
  constexpr std::uint64_t k_pause_ns_per_segment = 1'000'000;
  const auto cleaned = store_->streams()->tables()->files.cleaned();
  const std::uint64_t count = cleaned.segments + store_->log().segment_count();
  const std::uint64_t bytes = cleaned.file_bytes + store_->log().size_bytes();
  const std::uint64_t now_ns = store_->env().monotonic_ns();
  if (count <= k_few_segments || now_ns - dead_bytes_ns_ >= count * k_pause_ns_per_segment) {
    dead_bytes_ = 0;
    dead_bytes_ns_ = now_ns;
    for (const segment_info& segment : report().segments)
      dead_bytes_ += segment.dead_bytes;
  }
  return {.range = store_->range(),
          .size_bytes = bytes,
          .term = store_->term(),
          .segments = {},
          .streams = store_->streams()->summary(),
          .unlisted = {count, std::min(dead_bytes_, bytes), cleaned.saved_bytes},
          .jumps = store_->streams()->jumps()};
}

std::string log_state::state_line() const {
  const auto range = store_->range();
  const auto* state = closed_ ? "closed" : store_->fenced() ? "fenced" : "open";
  return fmt::format("{} in term {}, positions [{}, {}) of {}, {} bytes in {}, {}, {}", state,
                     store_->term().value(), range.lowest.value(), range.next.value(),
                     store_->log().next_offset().value(), store_->log().size_bytes(),
                     plural(log_segments_, "segment"), plural(writes_, "write"),
                     plural(loads_, "load"));
}

}  // namespace cairn::actors
