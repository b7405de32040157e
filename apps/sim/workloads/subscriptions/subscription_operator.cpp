#include "apps/sim/workloads/subscriptions/subscription_operator.hpp"

#include "apps/sim/model/names.hpp"
#include "apps/sim/model/records.hpp"
#include "apps/sim/workloads/streams/stream_clients.hpp"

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

}  // namespace

void subscription_operator::draw(swarm& s, dice& d) {
  s.set(opt::subscribe_ms, d.between(200, 1000));
}

void subscription_operator::draw_creation(v1::SubscriptionSettings& settings,
                                          std::uint64_t choice) {
  draw_changeable(settings, random_);
  settings.set_prefix(std::array{"", "", "s/", "s/1", "d", "def"}[random_.below(6)]);
  if (random_.one_in(3)) {
    settings.clear_prefix();
    settings.set_stream(stream_name(random_.below(options_[opt::streams])));
  }
  if (checker_.has_redelivery() && random_.coin())
    settings.set_due_header(std::string(k_due_header));
  if (checker_.has_redelivery() && random_.one_in(3)) {
    draw_start(settings, cluster_.log.end().value(), checker_.log_ms(), random_);
  } else if (random_.one_in(3)) {
    settings.set_from(v1::SubscriptionSettings::LATEST);
  }
  if (random_.one_in(3)) settings.set_order(v1::SubscriptionSettings::NONE);
  if (checker_.has_spans() && choice % 4 != 0) settings.set_span_gaps(true);
}

void subscription_operator::manage() {
  if (random_.coin()) redrive_dead_letters();
  const std::string name = fmt::format("sub/{}", random_.below(options_[opt::subscriptions]));
  const actors::subscription* const known = checker_.subscriptions().find({name});
  v1::ConsumerCommand c = proto::command_for({name, known && random_.coin() ? known->id : 0});
  const std::uint64_t choice = random_.below(checker_.has_redelivery() ? 23 : 16);
  if (known == nullptr || choice == 0) {
    c.clear_id();
    draw_creation(*c.mutable_create()->mutable_settings(), choice);
  } else if (known->settings().paused() || choice == 1) {
    c.mutable_change()->mutable_settings()->set_paused(!known->settings().paused());
  } else if (choice == 2) {
    c.mutable_remove();
  } else if (choice < 5) {
    draw_changeable(*c.mutable_change()->mutable_settings(), random_);
    if (checker_.has_spans())
      c.mutable_change()->mutable_settings()->set_span_gaps(choice == 3 ||
                                                            !known->settings().span_gaps());
  } else if (choice == 5) {  // dead letters fit, fit only as pointers, or are refused
    settings_change limit;
    limit[number_of_setting(&stream_settings::max_record_bytes)] =
        std::array<std::uint64_t, 3>{0, 200, 20}[random_.below(3)];
    return send({.stream = k_dead_stream, .what = proto::op::configure{limit}});
  } else if (choice < 9) {
    *c.mutable_cursor() = draw_cursor(cluster_.log.end().value(), random_);
  } else if (choice >= 16) {
    const auto act = [this, choice, key = subscription_key{name, known->id}] {
      if (workers_.phase == work_phase::wild) choice < 18 ? seek(key) : redrive(key);
    };
    // A second one meets the scans, counts and reads of the first.
    if (random_.coin()) cluster_.after(random_.below(150 * k_ns_per_ms), act);
    return act();
  } else {
    c.mutable_resume()->set_skip(random_.coin());
    if (random_.one_in(3))
      c.mutable_resume()->set_stream(stream_name(random_.below(options_[opt::streams])));
  }
  command(c);
}

void subscription_operator::seek(const subscription_key& key) {
  const auto to = std::make_shared<v1::SeekOptions>();
  draw_start(*to, cluster_.log.end().value(), checker_.log_ms(), random_);
  node& n = workers_.choose_node();
  n.later(0, [this, &n, query = seek_query{key, to}] {
    // Drawn times are up to 3 s old. This delay makes some of them too old to stand for "now".
    constexpr unix_ms k_delay_ms = 4000;
    const read_request request{.what = query, .now_ms = checker_.log_ms() + k_delay_ms};
    n.consumers->read(request, [this, &n](const actors::read_outcome& got) {
      if (got.code == errc::internal) return cluster_.fail("a seek fails: " + got.detail);
      if (got.code != errc::none || workers_.phase != work_phase::wild) return;
      const v1::ConsumerReply& reply = *got.as<consumers_reply>().consumers;
      if (n.has_damaged_files() && !reply.warning().empty())
        checker_.saw_doubtful_seek(reply.seek());
      n.consumers->send(reply.seek(), [](const append_outcome&) {});
    });
  });
}

// As the service does it: one node reads the letters, and then writes what it has found.
void subscription_operator::redrive(const subscription_key& key) {
  if (random_.one_in(4)) {
    const std::string cursor = proto::redrive_cursor_of(key.name);
    send({.stream = k_dead_stream, .what = proto::op::set_cursor{cursor, random_.below(6)}});
  }
  const redrive_query query{key, std::string(k_dead_stream),
                            static_cast<std::uint32_t>(1 + random_.below(8))};
  node& n = workers_.choose_node();
  n.later(0, [this, &n, query, phase = workers_.phase] {
    n.consumers->read({query}, [this, &n, phase, of = query.of](const actors::read_outcome& got) {
      if (got.code == errc::internal) return cluster_.fail("a redrive fails: " + got.detail);
      if (got.code != errc::none || workers_.phase != phase) return;
      v1::ConsumerCommand c = proto::command_for(of);
      *c.mutable_redrive() = got.as<consumers_reply>().consumers->redrive();
      n.consumers->send(c, [](const append_outcome&) {});
    });
  });
}

bool subscription_operator::redrive_dead_letters() {
  bool has_any = false;
  for (const auto& [name, s] : checker_.subscriptions().all()) {
    if (!checker_.has_redelivery() || s->describe(0).dead() == 0) continue;
    redrive({name, s->id});
    has_any = true;
  }
  return has_any;
}

void subscription_operator::command(const v1::ConsumerCommand& c) {
  const std::string body = c.SerializeAsString();
  send({.what = proto::op::consumer{body}, .subject = random_.below(3)});
}

void subscription_operator::settle() {
  for (const work_phase phase : {work_phase::careful, work_phase::cured}) {
    workers_.phase = phase;
    cluster_.note("workers drain: phase", static_cast<std::uint64_t>(phase));
    if (phase == work_phase::careful) workers_.restart();
    wait_until_drained();
    if (phase == work_phase::careful && redrive_dead_letters()) {
      const std::uint64_t sent_ns = cluster_.now_ns() + 200 * k_ns_per_ms;
      cluster_.run_until("waits for redrives", [&] { return cluster_.now_ns() > sent_ns; });
    }
    if (!cluster_.ok()) return;
  }
  for (const node* const member : cluster_.members_of(*cluster_.leader()))
    check_no_lag(*member);
  workers_.phase = work_phase::stopped;
  workers_.restart();
}

void subscription_operator::wait_until_drained() {
  const bool cured = workers_.phase == work_phase::cured;
  std::uint64_t end_ns = cluster_.now_ns() + k_progress_ns;
  std::uint64_t look_ns = 0;
  std::uint64_t nudge_ns = 0;
  std::uint64_t progress = 0;
  while (cluster_.ok()) {
    if (!cluster_.time.run_one(end_ns))
      return cluster_.fail("liveness: a subscription does not drain");
    if (cluster_.now_ns() < look_ns) continue;
    look_ns = cluster_.now_ns() + 20 * k_ns_per_ms;
    const bool drained = checker_.is_drained(!cured);
    if (drained && (!cured || (cluster_.is_at_rest()))) return;
    const bool nudges = cluster_.now_ns() >= nudge_ns;
    if (nudges) nudge_ns = cluster_.now_ns() + 500 * k_ns_per_ms;
    std::uint64_t ended = 0;
    for (const auto& [name, s] : checker_.subscriptions().all()) {
      const v1::Subscription about = s->describe(0);
      ended += about.done() + about.dead() + about.expired() + about.skipped() +
               (cured ? 0 : about.parked());
      v1::ConsumerCommand c = proto::command_for({name});
      // Nothing cures a due time that is none.
      if (cured && about.parked() > 0) c.mutable_resume()->set_skip(s->settings().has_due_header());
      if (s->settings().paused()) c.mutable_change()->mutable_settings()->set_paused(false);
      if (nudges && (c.has_resume() || c.has_change())) command(c);
    }
    if (ended > progress) end_ns = cluster_.now_ns() + k_progress_ns;
    progress = std::max(progress, ended);
  }
}

void subscription_operator::check_no_lag(const node& n) const {
  if (n.ruined) return;
  const actors::stream_reader reader(n.store->streams(), n.store->reader());
  const auto got =
      reader.read({.what = subscriptions_query{}, .now_ms = cluster_.true_ms()}, false);
  if (got.code != errc::none) return n.fail("cannot list subscriptions: " + got.detail);
  const auto& found = got.as<consumers_reply>().consumers->subscriptions().subscriptions();
  if (static_cast<std::size_t>(found.size()) != checker_.subscriptions().all().size())
    return n.fail("its subscriptions differ from the model");
  for (const v1::Subscription& about : found) {
    if (!about.has_lag_records() || about.lag_records() + about.lag_ms() != 0 || about.has_oldest())
      n.fail("a drained subscription lags: " + about.ShortDebugString());
  }
}

}  // namespace cairn::sim
