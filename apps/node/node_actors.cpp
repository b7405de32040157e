#include "apps/node/node_actors.hpp"

#include "actors/cluster/cluster_actor.hpp"
#include "actors/cluster/membership_actor.hpp"
#include "actors/cluster/roster.hpp"
#include "actors/coordinator/coordinator_actor.hpp"
#include "actors/inspect/trace_actor.hpp"
#include "actors/log/bucket_actor.hpp"
#include "actors/log/history_actor.hpp"
#include "actors/log/log_actor.hpp"
#include "actors/log/maintenance_actor.hpp"
#include "actors/log/raft_actor.hpp"
#include "actors/log/reader_actor.hpp"
#include "actors/log/streams_actor.hpp"
#include "actors/node/node_actor.hpp"
#include "actors/replica/survivor.hpp"
#include "actors/state/streams/stream_ids.hpp"
#include "actors/streams/recovery_writes.hpp"
#include "actors/streams/stream_store.hpp"
#include "actors/type_ids.hpp"
#include "actors/wire/envelope_parts.hpp"
#include "apps/peer/peer_hub.hpp"
#include "net/limits.hpp"
#include "net/records/append_body.hpp"
#include "proto/record_codec.hpp"
#include "storage/base/log_line.hpp"

#include <caf/scoped_actor.hpp>
#include <caf/send.hpp>
#include <fmt/format.h>

namespace cairn::apps {

namespace {

constexpr std::uint32_t k_heartbeat_ticks = 2;
/// An entry must fit into one frame between nodes. A larger one would block all further commits.
constexpr std::uint64_t k_entry_bytes_max = 20 * k_mib_bytes;
static_assert(k_entry_bytes_max + wire::k_head_bytes_max + 4 * actors::k_peer_name_bytes_max <
              peer_hub_limits{}.frame_bytes);
// The largest request of the gateway fits, including the overhead of its records.
static_assert(net::gateway_limits{}.body_bytes + net::append_body_options{}.max_records *
                                                     proto::batch_encoder::k_record_overhead_bytes <
              k_entry_bytes_max);

/// Random numbers for the Raft core.
class env_random : public raft::random_source {
public:
  explicit env_random(storage::env& env) : env_(env) {}
  std::uint64_t next() override { return env_.random_u64(); }

private:
  storage::env& env_;
};

/// An only voter and its copy each elect themselves. In one term, a learner would take their
/// entries for the same ones, and mix two histories. In different terms it stops serving.
void skip_terms(raft::hard_state& state, storage::env& env) {
  constexpr std::uint64_t k_skipped_max = 10'000;
  state.term = term_id(state.term.value() + 1 + env.random_u64() % k_skipped_max);
  state.vote = raft::k_nobody;
}

}  // namespace

actor_settings::actor_settings() {
  actors::init_type_ids();
  set("caf.scheduler.policy", "sharing");
  set("caf.scheduler.max-threads", 2);
  set("caf.logger.console.verbosity", "quiet");
  set("caf.logger.file.verbosity", "quiet");
  // Mailbox and timing metrics for our own actors only (docs/reference/metrics.md).
  set("caf.metrics-filters.actors.includes", std::vector<std::string>{"cairn.*"});
}

node_actors::node_actors(caf::actor_system& system, storage::env& env, node_actors_config config)
    : system_(system),
      env_(env),
      config_(std::move(config)),
      admission_(std::make_shared<actors::admission_control>(config_.limits, config_.retirement)),
      directory_(std::make_shared<actors::segment_directory>()) {
  if (!config_.observer) config_.observer = std::make_shared<actors::log_observer>();
  why_no_log_->set(fmt::format("node {} is not a member of a cluster yet", config_.node_id));
  node_ = system_.spawn<actors::node_actor>(
      actors::node_actor_config{.env = &env_,
                                .node_id = config_.node_id,
                                .on_fatal = config_.on_fatal,
                                .events = config_.events,
                                .retirement = config_.retirement});
  spawn_inspect();
}

node_actors::~node_actors() {
  (void)stop(std::chrono::seconds(5));
}

void node_actors::join(proto::cluster_member self, std::uint32_t version_max,
                       std::function<void(const actors::joined&)> done) {
  self.flags = actors::flags_of(config_.log);
  join_ = system_.spawn<actors::join_actor>(actors::join_actor_config{
      .env = &env_,
      .hub = config_.hub,
      .parent = node_.id(),
      .self = std::move(self),
      .addresses = config_.hints,
      .version_max = version_max,
      .on_done = std::move(done),
      .on_progress = [why = why_no_log_, start = why_no_log()](const std::string& step) {
        why->set(start + ": " + step);
      }});
  introduce(join_, "join", "join");
}

// Waits for the JoinActor to exit, because the ClusterActor takes over its routes.
void node_actors::end_join() {
  if (!join_) return;
  caf::anon_send_exit(join_, caf::exit_reason::user_shutdown);
  caf::scoped_actor(system_, true)->wait_for(std::exchange(join_, {}));
}

status node_actors::open_log(node_membership member, storage::recovery_report& report) {
  end_join();
  member_ = std::move(member);
  member_.self.flags = actors::flags_of(config_.log);
  why_no_log_->set("the log is being opened");
  for (;;) {
    std::vector<log_index> suspects;
    const status opened = open_and_spawn(report, suspects);
    if (opened) break;
    if (auto repaired = repair_log(suspects, opened.error()); !repaired) return repaired;
  }
  has_log_ = true;
  return {};
}

status node_actors::open_and_spawn(storage::recovery_report& report,
                                   std::vector<log_index>& suspects) {
  const auto open = [&] {
    return actors::log_store::open(env_, config_.log, admission_, config_.observer, report);
  };
  auto store = open();
  if (store && member_.recovering && !(*store)->blank()) {
    if (auto continued = continue_alone(**store); !continued) return continued;
    if (auto closed = (*store)->close(); !closed) return closed;
    store->reset();
    store = open();
  }
  if (!store) {
    suspects = {report.last_segment};
    return store.error();
  }
  if (auto begun = begin_group(**store); !begun) return begun;
  const auto scrub_ns = std::chrono::nanoseconds(config_.scrub_interval).count();
  auto streams = (*store)->load_streams(static_cast<std::uint64_t>(scrub_ns));
  auto boot = (*store)->boot_state();
  if (!boot || !streams) {
    suspects = (*store)->log().scrubber().take_suspects();
    return boot ? streams.error() : boot.error();
  }
  if (config_.await_members && !config_.retirement.is_retired()) {
    const auto& members = boot->configs.empty() ? boot->start_config : boot->configs.back().config;
    dial_members(members);
    if (members.voters == raft::node_set{raft::node_id(member_.self.number)} &&
        !members.learners.empty())
      skip_terms(boot->state, env_);
    config_.await_members(member_.self.number, *boot);
  }
  reader_ = (*store)->reader();
  streams_ = (*store)->streams();
  streams_->watch_access(config_.on_access);
  spawn(std::move(*store), *std::move(boot), *std::move(streams));
  return {};
}

void node_actors::dial_members(const raft::configuration& members) const {
  const auto context = actors::context_of(members);
  if (!context) return;  // a new node has none; the ClusterActor reports a broken one
  for (const auto& member : actors::current_members(members, *context)) {
    if (member.number != member_.self.number) config_.hub->connect(member.node_id, member.peer);
  }
}

// Number 1 created the cluster. Nodes that join get their log from the others.
status node_actors::begin_group(actors::log_store& store) const {
  if (!store.blank()) return {};
  if (!member_.fresh) {
    return error{
        errc::corruption,
        fmt::format("{}: the log is empty, but node {} is a member of cluster {}, so its data has "
                    "been lost. Run 'cairn cluster remove {}', empty the data directory and let "
                    "the node join again. If it was the only member, restore a backup",
                    config_.log.directory, config_.node_id, member_.cluster_id, config_.node_id)};
  }
  if (member_.self.number != 1) return {};
  return store.bootstrap(
      actors::bootstrap_configuration(member_.cluster_id, member_.self, member_.versions.known));
}

// Completes `cairnd recover`, which has given the data directory a new cluster id.
status node_actors::continue_alone(actors::log_store& store) const {
  const auto last = store.last_configuration();
  if (!last) return last.error();
  const auto old = actors::context_of(*last);
  if (!old) return old.error();
  if (old->cluster_id == member_.cluster_id) return {};  // done before a crash
  log_warning(log_component::cluster)
      .field("cluster_id", member_.cluster_id)
      .say(
          "continuing the log of cluster {} as the only member of a new cluster. Add nodes now: "
          "this is the only copy.",
          old->cluster_id);
  const auto streams = store.load_streams();
  if (!streams) return streams.error();
  const auto boot = store.boot_state();
  if (!boot) return boot.error();
  std::optional<actors::stable_ends> sure;
  if (member_.replaces && actors::has_doubtful_tail(*boot, raft::node_id(member_.self.number))) {
    sure = store.streams()->with_state(
        [](const auto& state, const auto&) { return actors::stable_ends_of(state); });
  }
  std::vector<append_outcome> outcomes;
  for (const raft::entry& e : streams->unapplied) {
    if (auto applied = store.streams()->apply(e, outcomes); !applied) return applied;
  }
  std::vector<append_item> first = store.streams()->with_state([&](const auto& state, const auto&) {
    return actors::recovery_writes(state, member_.replaces ? member_.cluster_id : "", sure,
                                   old->cluster_id);
  });
  if (old->version >= proto::k_cluster_version_restore)
    first.push_back(actors::id_gap_write(member_.cluster_id));
  return store.force_configuration(
      actors::recovery_configuration(*old, member_.cluster_id, member_.self), first);
}

template <class Actor, class... Args>
caf::actor node_actors::spawn_blocking(const char* kind, const std::string& name, Args... args) {
  caf::actor actor;
  if (config_.detached) {
    actor = system_.spawn<Actor, caf::detached>(std::move(args)...);
  } else {
    actor = system_.spawn<Actor>(std::move(args)...);
  }
  introduce(actor, kind, name);
  return actor;
}

template <class Actor, class... Args>
caf::actor node_actors::spawn_hosted(const char* kind, actors::strand::kind how, Args... args) {
  if (!config_.detached) return spawn_blocking<Actor>(kind, config_.log.name, std::move(args)...);
  if (!config_.threads) config_.threads = std::make_shared<actors::strand_pool>();
  caf::actor actor =
      hosts_.emplace_back(system_, config_.threads->add(how)).spawn<Actor>(std::move(args)...);
  introduce(actor, kind, config_.log.name);
  return actor;
}

void node_actors::introduce(const caf::actor& who, const char* kind, const std::string& name) {
  caf::anon_send(
      node_, actors::actor_started{.who = who, .kind = kind, .name = name, .parent = node_.id()});
}

caf::actor node_actors::spawn_reader(const std::string& name) {
  return spawn_blocking<actors::reader_actor>(
      "reader", name,
      actors::reader_actor_config{.env = &env_,
                                  .name = name,
                                  .parent = node_.id(),
                                  .observer = config_.observer,
                                  .reader = reader_,
                                  .streams = streams_});
}

// Without a target, reads of packs fail without waiting, so any reader can take them.
void node_actors::spawn_bucket() {
  bucket_ = any_reader();
  if (!config_.log.history.target) return;
  for (std::size_t i = 0; i < actors::bucket_state::k_readers; ++i)
    bucket_readers_.push_back(spawn_reader(fmt::format("bucket-reader-{}", i)));
  bucket_ = system_.spawn<actors::bucket_actor>(
      actors::bucket_actor_config{&env_, node_.id(), config_.log.name, bucket_readers_});
  introduce(bucket_, "bucket", config_.log.name);
}

void node_actors::spawn_history() {
  if (!config_.log.history.target) return;
  log_info(log_component::log).say("old records move to {}", config_.log.history.target->name());
  history_ = spawn_blocking<actors::history_actor>(
      "history", config_.log.name,
      std::make_unique<actors::history_keeper>(
          env_, actors::keeper_config(config_.log, member_.cluster_id), streams_, reader_),
      actors::history_actor_config{.env = &env_,
                                   .parent = node_.id(),
                                   .raft = raft_,
                                   .streams = streams_actor_,
                                   .log_name = config_.log.name,
                                   .self = raft::node_id(member_.self.number),
                                   .admission = admission_,
                                   .events = config_.events});
}

void node_actors::spawn(std::unique_ptr<actors::log_store> store, raft::boot_state boot,
                        actors::stream_boot streams) {
  for (std::uint32_t i = 0; i < config_.readers; ++i)
    readers_.push_back(spawn_reader(fmt::format("reader-{}", i)));
  spawn_bucket();
  maintenance_ = spawn_blocking<actors::maintenance_actor>(
      "maintenance", "maintenance",
      actors::maintenance_actor_config{.env = &env_,
                                       .parent = node_.id(),
                                       .work = store->log().background(),
                                       .retention_interval = config_.retention_interval});
  auto repair = repair_config(store->log().scrubber(), reader_);
  const auto publisher = store->publisher();
  log_ = spawn_hosted<actors::log_actor>("log", actors::strand::kind::blocking, std::move(store),
                                         actors::log_actor_config{.parent = node_.id(),
                                                                  .node = node_,
                                                                  .maintenance = maintenance_,
                                                                  .readers = readers_,
                                                                  .directory = directory_,
                                                                  .events = config_.events,
                                                                  .bucket = bucket_});
  streams_actor_ = spawn_blocking<actors::streams_actor>(
      "streams", config_.log.name, std::move(streams.store),
      actors::streams_actor_config{.env = &env_,
                                   .hub = config_.hub,
                                   .node = node_,
                                   .log = log_,
                                   .cluster_id = member_.cluster_id,
                                   .log_name = config_.log.name,
                                   .self = raft::node_id(member_.self.number),
                                   .admission = admission_,
                                   .events = config_.events});
  repair.streams = streams_actor_;
  repair.log = log_;
  repair_ = spawn_blocking<actors::repair_actor>("repair", config_.log.name, std::move(repair));
  spawn_raft(publisher, std::move(boot), std::move(streams.unapplied));
  caf::anon_send(raft_, actors::watch_raft{streams_actor_});
  caf::anon_send(raft_, actors::watch_raft{repair_});
  if (config_.hub != nullptr) {
    spawn_cluster();
    spawn_membership();
  }
  spawn_coordinator();
  spawn_history();
  spawn_tracer();
  if (!config_.detached) return;
  // Once the LogActor answers, reads can find its segments.
  caf::scoped_actor self{system_};
  self->request(log_, caf::infinite, actors::ask_log{})
      .receive([](const actors::log_report&) {}, [](const caf::error&) {});
  // Once the RaftActor answers, the entries known to be committed are visible.
  self->request(raft_, caf::infinite, actors::ask_raft{})
      .receive([](const actors::raft_report&) {}, [](const caf::error&) {});
}

void node_actors::spawn_raft(const storage::log_publisher& publisher, raft::boot_state boot,
                             std::vector<raft::entry> unapplied) {
  actors::raft_actor_config raft;
  raft.env = &env_;
  raft.hub = config_.hub;
  raft.parent = node_.id();
  raft.node = node_;
  raft.log = log_;
  raft.repair = repair_;
  raft.streams = streams_actor_;
  raft.unapplied = std::move(unapplied);
  raft.log_name = config_.log.name;
  raft.cluster_id = member_.cluster_id;
  raft.boot = std::move(boot);
  raft.random = std::make_shared<env_random>(env_);
  raft.admission = admission_;
  raft.observer = config_.observer;
  raft.view = raft_view_;
  raft.round_trips_us = [view = membership_view_] { return *view->round_trips_us.get(); };
  raft.node_id = config_.node_id;
  raft.events = config_.events;
  raft.publish = [publisher](log_index last) { return publisher.publish(last); };
  // Segments may exceed their size by this reserve.
  raft.replica.room_wanted_bytes =
      std::min(raft.replica.room_wanted_bytes, config_.log.log.segment_bytes / 8);
  // Two ticks per heartbeat, the fewest possible, because each tick wakes a thread.
  const auto tick = std::chrono::nanoseconds(config_.heartbeat) / k_heartbeat_ticks;
  raft.replica.tick_ns = static_cast<std::uint64_t>(tick.count());
  raft.replica.streams = streams_;
  raft.replica.starts_retired = config_.retirement.is_retired();
  raft.replica.clock_set_from_ms = actors::log_clock::k_year_2020_ms;
  auto& core = raft.replica.core;
  core.self = raft::node_id(member_.self.number);
  core.heartbeat_ticks = k_heartbeat_ticks;
  core.election_ticks =
      static_cast<std::uint32_t>(std::chrono::nanoseconds(config_.election) / tick);
  // Whoever raises the election timeout for slow disks must not meet these limits instead.
  core.disk_stall_ticks = std::max(core.disk_stall_ticks, 4 * core.election_ticks);
  core.commit_stall_ticks = 2 * core.disk_stall_ticks;
  core.entry_bytes_max = k_entry_bytes_max;
  core.uncommitted_bytes_max = core.unpersisted_bytes_max = raft.replica.forwarded_bytes_max =
      config_.limits.replication_bytes_max;
  if (config_.recorder.ring_bytes != 0) {
    recorder_ = std::make_shared<actors::flight_recorder>(
        config_.recorder.ring_bytes, actors::recorder_identity{.node = config_.node_id,
                                                               .cluster_id = member_.cluster_id,
                                                               .log = config_.log.name,
                                                               .version = config_.version,
                                                               .core = core,
                                                               .tick_ns = raft.replica.tick_ns});
    recorder_->set_time(env_.monotonic_ns(), env_.now_ms());
    raft.replica.recorder = recorder_;
    if (!config_.recorder.dumps.empty()) dumps_.emplace(config_.recorder.dumps, recorder_);
  }
  raft_ = spawn_hosted<actors::raft_actor>("raft", actors::strand::kind::quick, std::move(raft));
}

void node_actors::spawn_cluster() {
  const auto is_whole = [all = streams()](raft::node_id node) { return all->is_whole(node); };
  cluster_ = system_.spawn<actors::cluster_actor>(
      actors::cluster_actor_config{.env = &env_,
                                   .hub = config_.hub,
                                   .parent = node_.id(),
                                   .raft = raft_,
                                   .cluster_id = member_.cluster_id,
                                   .log = config_.log.name,
                                   .self = member_.self,
                                   .hints = config_.hints,
                                   .view = cluster_view_,
                                   .on_member = config_.on_member,
                                   .events = config_.events,
                                   .versions = member_.versions,
                                   .is_whole = is_whole,
                                   .retirement = config_.retirement});
  introduce(cluster_, "cluster", "cluster");
}

// The failure detector only informs operators: nothing happens when it marks a node as failed.
void node_actors::spawn_membership() {
  actors::membership_actor_config membership;
  membership.env = &env_;
  membership.hub = config_.hub;
  membership.parent = node_.id();
  membership.raft = raft_;
  membership.cluster_id = member_.cluster_id;
  membership.self = {.node_id = member_.self.node_id,
                     .number = member_.self.number,
                     .peer = member_.self.peer,
                     .http = member_.self.http,
                     .grpc = member_.self.grpc,
                     .version = config_.version,
                     .zone = member_.self.zone};
  membership.view = membership_view_;
  membership.events = config_.events;
  membership.outside = [view = cluster_view_, retirement = config_.retirement] {
    return retirement.is_retired() ? retirement.facts().what() : *view->unready.get();
  };
  membership_ = system_.spawn<actors::membership_actor>(std::move(membership));
  introduce(membership_, "membership", "membership");
}

void node_actors::spawn_coordinator() {
  coordinator_ = system_.spawn<actors::coordinator_actor>(
      actors::coordinator_actor_config{.env = &env_,
                                       .parent = node_.id(),
                                       .number = member_.self.number,
                                       .raft = raft_,
                                       .admission = admission_,
                                       .streams = streams_,
                                       .limits = {.bytes_max = config_.limits.group_bytes_max}});
  introduce(coordinator_, "coordinator", "coordinator");
}

void node_actors::spawn_inspect() {
  auto& inspect = config_.inspect;
  inspect.env = &env_;
  inspect.hub = config_.hub;
  inspect.parent = node_.id();
  inspect.node_id = config_.node_id;
  inspect.node = node_;
  inspect.log = config_.log.name;
  inspect.cluster = cluster_view_;
  inspect.membership = membership_view_;
  inspect.admission = admission_;
  inspect.segments = directory_;
  inspect.why_no_log = [why = why_no_log_] { return *why->get(); };
  inspect_ = system_.spawn<actors::inspect_actor>(inspect);
  introduce(inspect_, "inspect", "inspect");
}

void node_actors::spawn_tracer() {
  tracer_ =
      system_.spawn<actors::trace_actor>(actors::trace_actor_config{.env = &env_,
                                                                    .parent = node_.id(),
                                                                    .node_id = config_.node_id,
                                                                    .log = config_.log.name,
                                                                    .raft = raft_,
                                                                    .admission = admission_,
                                                                    .view = raft_view_});
  introduce(tracer_, "trace", config_.log.name);
  caf::anon_send(tracer_, actors::trace_through{inspect_});
  auto inspect = std::make_shared<actors::inspect_actor_config>(config_.inspect);
  inspect->cluster_id = member_.cluster_id;
  inspect->self.set_http(member_.self.http);
  inspect->raft = raft_;
  inspect->reader = any_reader();
  inspect->hooks.trace = actors::trace_hook(tracer_);
  inspect->hooks.recorder = recorder_hook(recorder_, env_, config_.events);
  caf::anon_send(inspect_, actors::inspect_log_opened{std::move(inspect)});
}

status node_actors::close(const caf::actor& writer, std::chrono::milliseconds deadline) {
  admission_->set_closing();
  status outcome;
  caf::scoped_actor self{system_};
  self->request(writer, deadline, actors::close_log{})
      .receive(
          [&](const actors::log_closed& closed) {
            if (closed.code != errc::none) outcome = error{closed.code, closed.detail};
          },
          [&](const caf::error& why) {
            outcome =
                error{errc::unavailable, fmt::format("closing the log took more than {} ms: {}",
                                                     deadline.count(), caf::to_string(why))};
          });
  return outcome;
}

status node_actors::stop(std::chrono::milliseconds deadline) {
  if (std::exchange(stopped_, true)) return {};
  status outcome = has_log_ ? close(raft_, deadline) : status();
  if (config_.log.history.target) config_.log.history.target->interrupt();
  if (has_log_ && outcome) outcome = close(streams_actor_, deadline);
  end_join();
  // Stop the root first, or it would treat the exit of the others as a failure.
  for (const auto& actor : {node_, cluster_, membership_, coordinator_, inspect_, tracer_, raft_,
                            log_, maintenance_, repair_, streams_actor_, history_, bucket_}) {
    if (actor) caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
  }
  for (const auto* const readers : {&readers_, &bucket_readers_}) {
    for (const auto& reader : *readers)
      caf::anon_send_exit(reader, caf::exit_reason::user_shutdown);
  }
  return outcome;
}

}  // namespace cairn::apps
