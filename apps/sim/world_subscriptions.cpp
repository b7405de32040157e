// The operator of subscriptions, and the checks that need a node or the end of the faults.
#include "actors/state/kafka/transaction_table.hpp"
#include "apps/sim/model/records.hpp"
#include "apps/sim/world.hpp"

#include <fmt/format.h>

namespace cairn::sim {
namespace {

/// After the faults, a record is finished or parked at least this often. It is shorter than the
/// wait of the last pulls, so a pull that sleeps while there is work fails the run.
constexpr std::uint64_t k_progress_ns = 30 * k_ns_per_s;

void draw_changeable(v1::SubscriptionSettings& to, testing::sim_random& random) {
  to.set_lease_ms(1000 + 500 * random.below(4));
  to.set_max_attempts(1 + random.below(3));
  to.set_retry_ms(50 * random.below(4));
  to.set_retry_max_ms(100 * random.below(5));
  to.set_dead_letter(random.one_in(3) ? "" : std::string(k_dead_stream));
}

v1::ConsumerCommand::Cursor draw_cursor(std::uint64_t end, testing::sim_random& random) {
  v1::ConsumerCommand::Cursor cursor;
  if (random.one_in(4)) return cursor;
  v1::LogCursorChange& to = *cursor.mutable_change();
  to.set_position(random.one_in(4) ? end + random.below(8) : random.below(2));
  if (random.coin()) to.set_expected(random.below(2));
  if (random.coin()) to.set_prefix("s/");
  return cursor;
}

/// Sets the start of a seek or of new settings. Most are near the end, and some are beyond it.
void draw_start(auto& to, std::uint64_t end, unix_ms now_ms, testing::sim_random& random) {
  const std::uint64_t choice = random.below(8);
  if (choice < 2) {
    to.set_from(choice == 0 ? v1::SubscriptionSettings::EARLIEST
                            : v1::SubscriptionSettings::LATEST);
  } else if (choice < 5) {
    to.set_from_position(end + 10 - random.below(std::min<std::uint64_t>(end + 11, 200)));
  } else {
    to.set_from_time_ms(now_ms + 500 - static_cast<unix_ms>(random.below(3000)));
  }
}

/// Only a prefix passes open records, and only from k_cluster_version_whole_copies.
bool can_advance(const actors::subscription& s, const actors::stream_state& state) {
  if (!s.is_behind()) return false;
  std::optional<std::uint64_t> open;
  if (!s.settings().has_stream()) {
    if (state.rules() >= proto::k_cluster_version_whole_copies) return true;
    open = state.transactions().first_open_under(s.settings().prefix());
  } else if (const auto* const only = state.find(s.settings().stream())) {
    open = state.transactions().first_open_position(only->id);
  }
  return s.position() < open.value_or(UINT64_MAX);
}

}  // namespace

void world::manage_subscription() {
  if (random_.coin()) redrive_dead_letters();
  const std::string name = fmt::format("sub/{}", random_.below(swarm_.subscriptions));
  const actors::subscription* const known = checker_->subscriptions().find({name});
  v1::ConsumerCommand c = proto::command_for({name, known && random_.coin() ? known->id : 0});
  const std::uint64_t choice = random_.below(checker_->has_redelivery() ? 23 : 16);
  if (known == nullptr || choice == 0) {
    c.clear_id();
    v1::SubscriptionSettings& settings = *c.mutable_create()->mutable_settings();
    draw_changeable(settings, random_);
    settings.set_prefix(std::array{"", "", "s/", "s/1", "d", "def"}[random_.below(6)]);
    if (random_.one_in(3)) {
      settings.clear_prefix();
      settings.set_stream(stream_name(random_.below(swarm_.streams)));
    }
    if (checker_->has_redelivery() && random_.coin())
      settings.set_due_header(std::string(k_due_header));
    if (checker_->has_redelivery() && random_.one_in(3)) {
      draw_start(settings, truth_.end().value(), checker_->log_ms(), random_);
    } else if (random_.one_in(3)) {
      settings.set_from(v1::SubscriptionSettings::LATEST);
    }
    if (random_.one_in(3)) settings.set_order(v1::SubscriptionSettings::NONE);
    if (checker_->has_spans() && choice % 4 != 0) settings.set_span_gaps(true);
  } else if (known->settings().paused() || choice == 1) {
    c.mutable_change()->mutable_settings()->set_paused(!known->settings().paused());
  } else if (choice == 2) {
    c.mutable_remove();
  } else if (choice < 5) {
    draw_changeable(*c.mutable_change()->mutable_settings(), random_);
    if (checker_->has_spans())
      c.mutable_change()->mutable_settings()->set_span_gaps(choice == 3 ||
                                                            !known->settings().span_gaps());
  } else if (choice == 5) {  // dead letters fit, fit only as pointers, or are refused
    settings_change limit;
    limit[4] = std::array<std::uint64_t, 3>{0, 200, 20}[random_.below(3)];
    return send_as_operator({.stream = k_dead_stream, .what = proto::op::configure{limit}});
  } else if (choice < 9) {
    *c.mutable_cursor() = draw_cursor(truth_.end().value(), random_);
  } else if (choice >= 16) {
    const auto act = [this, choice, key = subscription_key{name, known->id}] {
      if (phase_ == work_phase::wild)
        choice < 18 ? seek_subscription(key) : redrive_subscription(key);
    };
    // A second one meets the scans, counts and reads of the first.
    if (random_.coin()) time_.after(random_.below(150 * k_ns_per_ms), act);
    return act();
  } else {
    c.mutable_resume()->set_skip(random_.coin());
    if (random_.one_in(3))
      c.mutable_resume()->set_stream(stream_name(random_.below(swarm_.streams)));
  }
  send_about_subscription(c);
}

void world::seek_subscription(const subscription_key& key) {
  const auto to = std::make_shared<v1::SeekOptions>();
  draw_start(*to, truth_.end().value(), checker_->log_ms(), random_);
  on_machine(machine_for_worker(), 0, [this, query = seek_query{key, to}](machine& m) {
    m.consumers->read({query}, [this, &m](const actors::read_outcome& got) {
      if (got.code == errc::internal) return fail(k_world, "a seek fails: " + got.detail);
      if (got.code != errc::none || phase_ != work_phase::wild) return;
      m.consumers->send(got.as<consumers_reply>().consumers->seek(), [](const append_outcome&) {});
    });
  });
}

// As the service does it: one node reads the letters, and then writes what it has found.
void world::redrive_subscription(const subscription_key& key) {
  if (random_.one_in(4)) {
    const std::string cursor = proto::redrive_cursor_of(key.name);
    send_as_operator(
        {.stream = k_dead_stream, .what = proto::op::set_cursor{cursor, random_.below(6)}});
  }
  const redrive_query query{key, std::string(k_dead_stream),
                            static_cast<std::uint32_t>(1 + random_.below(8))};
  on_machine(machine_for_worker(), 0, [this, query, phase = phase_](machine& m) {
    m.consumers->read({query}, [this, &m, phase, of = query.of](const actors::read_outcome& got) {
      if (got.code == errc::internal) return fail(k_world, "a redrive fails: " + got.detail);
      if (got.code != errc::none || phase_ != phase) return;
      v1::ConsumerCommand c = proto::command_for(of);
      *c.mutable_redrive() = got.as<consumers_reply>().consumers->redrive();
      m.consumers->send(c, [](const append_outcome&) {});
    });
  });
}

bool world::redrive_dead_letters() {
  bool has_any = false;
  for (const auto& [name, s] : checker_->subscriptions().all()) {
    if (!checker_->has_redelivery() || s->describe(0).dead() == 0) continue;
    redrive_subscription({name, s->id});
    has_any = true;
  }
  return has_any;
}

void world::send_about_subscription(const v1::ConsumerCommand& c) {
  const std::string body = c.SerializeAsString();
  send_as_operator({.what = proto::op::consumer{body}, .subject = random_.below(3)});
}

void world::check_deliveries(std::uint64_t index) {
  if (checker_ && !checker_->broken().empty()) fail(index, checker_->broken());
}

void world::check_sleeping_pulls(std::uint64_t index) {
  const machine& m = *machines_[index];
  for (const work_query& look : m.consumers->sleeping()) {
    m.store->streams()->with_state([&](const actors::stream_state& state, const auto&) {
      const actors::subscription* const s = state.subscriptions().find(look.of);
      if (s != nullptr && look.worker &&
          s->offer_for(*look.worker) != actors::subscription::offer::ready_ranges)
        return;  // a suspect holds this worker back
      if (s == nullptr ||
          (!s->settings().paused() &&
           (can_advance(*s, state) || (!look.worker && !s->ranges().suspects().empty()) ||
            !s->ranges().in(v1::PendingRow::READY).empty())))
        fail(index, fmt::format("a pull of {} sleeps, although it has changed", look.of.name));
    });
  }
}

// First the poison stays. Then it is cured, and the operator resumes what is parked.
void world::drain_subscriptions() {
  if (!checker_) return;
  for (const work_phase phase : {work_phase::careful, work_phase::cured}) {
    phase_ = phase;
    note(k_world, "workers drain: phase", static_cast<std::uint64_t>(phase));
    if (phase == work_phase::careful) restart_workers();
    wait_until_drained();
    if (phase == work_phase::careful && redrive_dead_letters()) {
      const std::uint64_t sent_ns = time_.now_ns() + 200 * k_ns_per_ms;
      run_until("waits for redrives", [&] { return time_.now_ns() > sent_ns; });
    }
    if (!failure_.empty()) return;
  }
  for (const raft::node_id node : machines_[*leader()]->replica->members().members())
    check_no_lag(node.value() - 1);
  phase_ = work_phase::stopped;
  restart_workers();
}

void world::wait_until_drained() {
  const bool cured = phase_ == work_phase::cured;
  std::uint64_t end_ns = time_.now_ns() + k_progress_ns;
  std::uint64_t look_ns = 0;
  std::uint64_t nudge_ns = 0;
  std::uint64_t progress = 0;
  while (failure_.empty()) {
    if (!time_.run_one(end_ns)) return fail(k_world, "liveness: a subscription does not drain");
    if (time_.now_ns() < look_ns) continue;
    look_ns = time_.now_ns() + 20 * k_ns_per_ms;
    const bool drained = checker_->is_drained(!cured);
    check_deliveries(k_world);
    if (drained && (!cured || (calls_.empty() && converged()))) return;
    const bool nudges = time_.now_ns() >= nudge_ns;
    if (nudges) nudge_ns = time_.now_ns() + 500 * k_ns_per_ms;
    std::uint64_t ended = 0;
    for (const auto& [name, s] : checker_->subscriptions().all()) {
      const v1::Subscription about = s->describe(0);
      ended += about.done() + about.dead() + about.expired() + about.skipped() +
               (cured ? 0 : about.parked());
      v1::ConsumerCommand c = proto::command_for({name});
      // Nothing cures a due time that is none.
      if (cured && about.parked() > 0) c.mutable_resume()->set_skip(s->settings().has_due_header());
      if (s->settings().paused()) c.mutable_change()->mutable_settings()->set_paused(false);
      if (nudges && (c.has_resume() || c.has_change())) send_about_subscription(c);
    }
    if (ended > progress) end_ns = time_.now_ns() + k_progress_ns;
    progress = std::max(progress, ended);
  }
}

void world::check_no_lag(std::uint64_t index) {
  machine& m = *machines_[index];
  if (m.ruined) return;
  const actors::stream_reader reader(m.store->streams(), m.store->reader());
  const auto got = reader.read({.what = subscriptions_query{}, .now_ms = true_ms()}, false);
  if (got.code != errc::none) return fail(index, "cannot list subscriptions: " + got.detail);
  const auto& found = got.as<consumers_reply>().consumers->subscriptions().subscriptions();
  if (static_cast<std::size_t>(found.size()) != checker_->subscriptions().all().size())
    return fail(index, "its subscriptions differ from the model");
  for (const v1::Subscription& about : found) {
    if (!about.has_lag_records() || about.lag_records() + about.lag_ms() != 0 || about.has_oldest())
      fail(index, "a drained subscription lags: " + about.ShortDebugString());
  }
}

}  // namespace cairn::sim
