#include "actors/log/log_actor.hpp"

#include "actors/log/reader_actor.hpp"
#include "actors/log/segment_actor.hpp"
#include "storage/base/log_line.hpp"
#include "storage/log/background_work.hpp"

#include <algorithm>
#include <caf/send.hpp>
#include <fmt/format.h>

namespace cairn::actors {

log_state::log_state(caf::event_based_actor* self, std::unique_ptr<log_store> store,
                     log_actor_config config)
    : self_(self),
      store_(std::move(store)),
      config_(std::move(config)),
      stats_(store_->env(), "log", store_->config().name, config_.parent) {}

caf::behavior log_state::make_behavior() {
  self_->set_down_handler([this](const caf::down_msg& down) { segment_down(down); });
  self_->set_exit_handler([this](const caf::exit_msg& end) {
    for (auto& [base, segment] : segments_)
      self_->send_exit(segment.actor, end.reason);
    config_.directory->clear();
    self_->quit(end.reason);
  });
  refresh_segments();
  opened_ = true;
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
      [this](apply_retention) {
        const auto busy = stats_.enter();
        apply_retention_now();
        refresh_segments();
        fence_if_needed();
        start_chores();
      },
      [this](const trim_log& decided) {
        const auto busy = stats_.enter();
        trim(decided);
        refresh_segments();
        fence_if_needed();
        start_chores();
      },
      [this](ask_log) {
        const auto busy = stats_.enter();
        return report();
      },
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
  }
  answer.room_bytes = store_->room_bytes();
  answer.room_frames = store_->room_frames();
  promise.deliver(std::move(answer));
  ++writes_;
  after_write();
}

void log_state::reserve(const reserve_room& request) {
  const auto busy = stats_.enter();
  auto promise = self_->make_response_promise<room_reserved>();
  room_reserved answer;
  if (const auto reserved = store_->reserve(request.bytes, request.free_space); !reserved) {
    answer.code = reserved.code();
    answer.detail = reserved.error().detail;
  }
  answer.room_bytes = store_->room_bytes();
  answer.room_frames = store_->room_frames();
  promise.deliver(std::move(answer));
  after_write();
}

void log_state::after_write() {
  if (refresh_segments()) {
    apply_retention_now();
    refresh_segments();
  }
  fence_if_needed();
  start_chores();
}

void log_state::trim(const trim_log& unused) {
  if (closed_) return;
  const auto trimmed = store_->trim(unused);
  if (!trimmed) return;
  events_.info(event_kind::segment)
      .sparsely()
      .field("what", "trimmed")
      .field("position", trimmed->lowest.value())
      .say("removed the segments below position {}", trimmed->lowest.value());
  if (raft_) self_->send(raft_, *trimmed);
}

void log_state::apply_retention_now() {
  trim({});  // a segment may be sealed by now
  const admission_control& admission = store_->admission();
  const auto begin = store_->find_expired(
      {.log_ms = admission.log_time_ms.load(), .settled_ms = admission.settled_time_ms.load()});
  if (begin && raft_) self_->send(raft_, trim_wanted{*begin});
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
  closed_ = true;
  const auto closed = store_->close();
  if (closed.ok()) return {};
  return {.code = closed.code(), .detail = closed.error().detail};
}

void log_state::fence_if_needed() {
  if (!store_->fenced() || fence_reported_) return;
  fence_reported_ = true;
  self_->send(config_.node, log_fenced{store_->fence_reason()});
}

// --- segments ------------------------------------------------------------------------------------

bool log_state::refresh_segments() {
  const auto& log = store_->log();
  if (log.segment_count() == segments_.size() &&
      (segments_.empty() || log.active_base_index() == segments_.rbegin()->first)) {
    return false;
  }
  bool rolled = false;
  const auto now = log.segments();
  std::vector<log_index> gone;
  for (const auto& [base, segment] : segments_) {
    const auto found =
        std::lower_bound(now.begin(), now.end(), base,
                         [](const auto& known, log_index b) { return known.base_index < b; });
    if (found == now.end() || found->base_index != base) gone.push_back(base);
  }
  for (const auto base : gone)
    stop_segment(base);
  for (const auto& segment : now) {
    const auto known = segments_.find(segment.base_index);
    if (known == segments_.end()) {
      start_segment(segment, 0);
      rolled = true;
    } else if (&segment != &now.back() && !known->second.sealed) {
      known->second.sealed = true;
      self_->send(known->second.actor, segment_sealed{.next_offset = segment.next_offset,
                                                      .size_bytes = segment.size_bytes});
    }
  }
  store_->admission().segment_count.store(segments_.size(), std::memory_order_relaxed);
  if (rolled && opened_) {
    events_.info(event_kind::segment)
        .sparsely()
        .field("what", "rolled")
        .field("base_offset", now.back().base_offset.value())
        .field("segments", segments_.size())
        .say("started a new segment at position {}", now.back().base_offset.value());
  }
  return rolled;
}

void log_state::start_segment(const segment_info& segment, std::uint64_t restarts) {
  // Storage seals in the background. Report a segment as sealed once it takes no more writes.
  const bool sealed = segment.sealed || segment.base_index != store_->log().active_base_index();
  segment_actor_config config{.env = &store_->env(),
                              .log = store_->config().name,
                              .parent = self_->id(),
                              .restarts = restarts,
                              .admission = store_->shared_admission(),
                              .reader = store_->log().reader(),
                              .readers = config_.readers,
                              .segment = segment};
  config.segment.sealed = sealed;
  auto actor = self_->spawn<segment_actor, caf::monitored + caf::lazy_init>(std::move(config));
  config_.directory->put(segment.base_index, segment.base_offset, actor);
  self_->send(config_.node, actor_started{.who = actor,
                                          .kind = "segment",
                                          .name = fmt::format("{}/{:020}", store_->config().name,
                                                              segment.base_index.value()),
                                          .parent = self_->id()});
  segments_.insert_or_assign(segment.base_index, child{std::move(actor), sealed, restarts});
}

void log_state::stop_segment(log_index base_index) {
  const auto found = segments_.find(base_index);
  config_.directory->remove(base_index);
  self_->send_exit(found->second.actor, caf::exit_reason::user_shutdown);
  segments_.erase(found);
}

void log_state::segment_down(const caf::down_msg& down) {
  const auto found = std::find_if(segments_.begin(), segments_.end(), [&](const auto& known) {
    return known.second.actor == down.source;
  });
  if (found == segments_.end()) return;  // trimmed
  const auto base = found->first;
  const auto restarts = found->second.restarts + 1;
  const auto now = store_->log().segments();
  const auto segment =
      std::find_if(now.begin(), now.end(), [&](const auto& s) { return s.base_index == base; });
  segments_.erase(found);
  config_.directory->remove(base);
  if (segment == now.end()) return;
  events_.warning(event_kind::fault)
      .sparsely()
      .field("segment", base.value())
      .field("restarts", restarts)
      .say("restarting the actor of segment {}: {}", base.value(), caf::to_string(down.reason));
  store_->admission().segment_restarts.fetch_add(1, std::memory_order_relaxed);
  start_segment(*segment, restarts);
}

// --- other messages ------------------------------------------------------------------------------

void log_state::start_chores() {
  if (chores_running_ || store_->log().background()->empty()) return;
  chores_running_ = true;
  self_->send(config_.maintenance, run_chores{});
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
          .streams = store_->streams()->summary()};
}

std::string log_state::state_line() const {
  const auto range = store_->range();
  const auto* state = closed_ ? "closed" : store_->fenced() ? "fenced" : "open";
  return fmt::format(
      "{} in term {}, positions [{}, {}) of {}, {} bytes in {} segments, {} writes, {} loads",
      state, store_->term().value(), range.lowest.value(), range.next.value(),
      store_->log().next_offset().value(), store_->log().size_bytes(), segments_.size(), writes_,
      loads_);
}

}  // namespace cairn::actors
