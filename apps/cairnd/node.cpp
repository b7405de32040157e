#include "apps/cairnd/node.hpp"

#include "actors/cluster/roster.hpp"
#include "actors/type_ids.hpp"
#include "apps/cairnd/applied_access.hpp"
#include "apps/cairnd/background_threads.hpp"
#include "apps/cairnd/backup_schedule.hpp"
#include "apps/cairnd/copy_check.hpp"
#include "apps/cairnd/departure.hpp"
#include "apps/cairnd/dev_node.hpp"
#include "apps/cairnd/disk_fit.hpp"
#include "apps/cairnd/end_signal.hpp"
#include "apps/cairnd/file_shares.hpp"
#include "apps/cairnd/first_release_start.hpp"
#include "apps/cairnd/memory_shares.hpp"
#include "apps/cairnd/node_guard.hpp"
#include "apps/cairnd/node_hub.hpp"
#include "apps/cairnd/node_lifecycle.hpp"
#include "apps/cairnd/node_parts.hpp"
#include "apps/cairnd/node_security.hpp"
#include "apps/cairnd/node_webhooks.hpp"
#include "apps/cairnd/retirement_keeper.hpp"
#include "apps/cairnd/service_manager.hpp"
#include "apps/config/version.hpp"
#include "apps/gateway/actor_backend.hpp"
#include "apps/logging/log_level_hook.hpp"
#include "apps/logging/node_log.hpp"
#include "apps/metrics/cursor_metrics.hpp"
#include "apps/metrics/node_log_metrics.hpp"
#include "apps/metrics/node_metrics.hpp"
#include "apps/metrics/node_sampler.hpp"
#include "apps/metrics/process_facts.hpp"
#include "apps/metrics/subscription_watch.hpp"
#include "apps/node/data_directory.hpp"
#include "apps/node/inspect_hooks.hpp"
#include "apps/node/node_actors.hpp"
#include "apps/node/recorder_dumps.hpp"
#include "apps/peer/peer_hub.hpp"
#include "net/http/api/first_release_routes.hpp"
#include "net/http/api/routes.hpp"
#include "net/http/http_protocol.hpp"
#include "storage/base/log_line.hpp"
#include "storage/files/retired_file.hpp"

#include <algorithm>
#include <caf/send.hpp>
#include <chrono>
#include <csignal>
#include <cstdlib>

namespace cairn::apps {

namespace {

using std::chrono::milliseconds;
using clock = std::chrono::steady_clock;

constexpr const char* k_log_name = "default";

// Shutdown takes at most the sum of these and node_log's timeouts; we promise 10 s.
constexpr milliseconds k_drain_ms{4'000};
constexpr milliseconds k_close_ms{3'500};
/// At the start: time for the members to say that this node is a copy, or was replaced.
constexpr milliseconds k_first_dials_ms{1'000};
/// Interval for readiness checks and for retries of ports.json.
constexpr int k_look_ms = 1'000;
static_assert(k_transfer_ms + k_drain_ms + k_close_ms + node_log::k_end_patience +
                  node_log::k_give_up_patience <
              milliseconds(10'000));
/// Time to send the last traces; part of k_drain_ms.
constexpr milliseconds k_last_traces_ms{1'000};
/// After a failed write: time for pending responses.
constexpr milliseconds k_fenced_drain_ms{700};

int failed(const char* what, const error& why) {
  log_critical(log_component::node)
      .field("code", to_string(why.code))
      .say("{}: {}", what, why.detail);
  return why.code == errc::invalid_argument ? k_exit_bad_configuration : k_exit_failed;
}

/// A member ignores --bootstrap, so only a directory without a cluster shows the conflict.
result<data_directory> open_data(storage::env& env, const node_config& config, bool joins) {
  const auto how = joins || config.standby ? first_start::join
                   : config.bootstrap      ? first_start::bootstrap
                                           : first_start::alone;
  auto data =
      data_directory::open(env, config.data_dir, config.node_id, how, config.max_cluster_version);
  if (!data || data->identity().is_member() || !config.bootstrap) return data;
  return error{errc::invalid_argument,
               "--bootstrap and --standby: use one of them: a standby creates no cluster, but "
               "joins one with --join"};
}

node_actors_config actors_config(const node_config& config, const data_directory& data,
                                 node_peer_hub& hub, end_signal& end) {
  node_actors_config out;
  out.node_id = config.node_id;
  out.version = k_version;
  out.hub = &hub;
  for (const auto& address : config.join)
    out.hints.push_back(to_text(address));
  out.heartbeat = milliseconds(config.heartbeat_ms);
  out.election = milliseconds(config.election_ms);
  out.log.name = k_log_name;
  out.log.directory = data.log_path(k_log_name);
  out.log.log = config.log;
  out.log.retention = config.retention;
  out.log.history = config.history;
  out.log.backup_keep = config.backup.keep;
  out.log.backup_keep_days = config.backup.keep_days;
  out.log.undo_ms = config.undo_ms;
  out.log.transaction_timeout_max_ms = config.kafka.transaction_timeout_max_ms;
  out.log.flags_given = config.flags_given;
  out.limits = config.limits;
  out.readers = config.readers;
  out.retention_interval = milliseconds(config.retention_check_ms);
  out.scrub_interval = milliseconds(config.scrub_interval_ms);
  out.on_fatal = [&end](const std::string& reason) { end.fail(reason); };
  out.recorder = {config.recorder_bytes, config.data_dir};
  return out;
}

/// Exits without running destructors, for when other threads are stuck or in an unknown state.
[[noreturn]] void end_process(node_log& log, int code) {
  log.flush();
  std::quick_exit(code);
}

/// The parts of a running node, destroyed in reverse order. Exception: the hub's threads stop
/// before the actor system, which owns their receivers.
struct running_node {
  running_node(const node_config& its_config, node_log& its_log)
      : config(its_config), log(its_log) {}
  ~running_node() { stop(); }
  /// Idempotent.
  void stop() {
    background.join_all();
    ports = {};
    gateway.reset();
    tracer.reset();
    if (actors) (void)actors->stop(k_close_ms);
    if (hub) hub->stop();
  }
  running_node(const running_node&) = delete;
  running_node& operator=(const running_node&) = delete;

  const node_config& config;
  node_log& log;
  clock::time_point begun = clock::now();
  end_signal end{config.dev.on};  // timeout(1) sends two signals, and a directory must not stay
  std::jthread dev_input =
      config.dev.until_stdin_closes ? stop_when_stdin_closes(end) : std::jthread();
  shared_retirement retirement{[this] {
    if (security.keeper) security.keeper->retire(retirement.reason());
    end.wake();
  }};
  std::atomic<bool> has_entries = false;  ///< from now on, an empty log means lost data
  std::atomic<std::uint32_t> cluster_version = proto::k_cluster_version_first;
  std::unique_ptr<anchored_env> env = std::make_unique<anchored_env>();
  retirement_keeper retired_file{*env, config.data_dir, retirement};
  unix_ms started_ms = env->now_ms();
  std::shared_ptr<latest<std::string>> cluster_id = std::make_shared<latest<std::string>>();
  std::shared_ptr<latest<std::string>> http =
      std::make_shared<latest<std::string>>();  ///< where it listens
  latest<std::string> http_url;                 ///< as it is advertised
  cairn::actors::node_events_ptr events =
      std::make_shared<cairn::actors::node_events>(*env, env->random_u64());
  std::shared_ptr<node_registry> registry = std::make_shared<node_registry>();
  std::shared_ptr<node_sampler> sampler = std::make_shared<node_sampler>();
  std::shared_ptr<latest<std::vector<net::client_activity>>> clients =
      std::make_shared<latest<std::vector<net::client_activity>>>();
  subscription_watch subscriptions;
  node_lifecycle lifecycle{events, config.node_id, std::string(k_version)};
  node_security security;
  std::shared_ptr<cairn::actors::strand_pool> threads =
      std::make_shared<cairn::actors::strand_pool>();
  other_clusters others{*registry};
  node_guard guard{cluster_version, retirement, others};
  std::unique_ptr<node_peer_hub> hub;
  actor_settings settings;
  caf::actor_system system{settings};
  std::optional<node_actors> actors;
  std::optional<actor_backend> backend;
  std::optional<net::append_tracer> tracer;
  std::unique_ptr<net::gateway> gateway;
  client_ports ports;
  background_threads background;
  bool ports_written = false;
};

/// What the InspectActor needs to know about the process.
actors::inspect_actor_config inspect_of(const running_node& node,
                                        const proto::cluster_member& self) {
  actors::inspect_actor_config out;
  out.events = node.events;
  out.self = member_state_of(self);
  out.log_limits = log_limits_of(node.config);
  out.hooks.metrics = metrics_hook(node.registry);
  out.hooks.sample = [sampler = node.sampler](v1::Sample& sample) { sampler->take(sample); };
  out.hooks.log_level = log_level_hook();
  out.hooks.node_facts = process_facts_hook(
      {.data_dir = node.config.data_dir,
       .peer = node.hub->address(),
       .grpc = to_text(node.config.grpc),
       .http = node.http,
       .clients = node.clients,
       .started_ms = node.started_ms,
       .subscriptions = node.subscriptions.health,
       .transactions = node.subscriptions.transactions,
       .memory = std::bind_front(&node_sampler::describe_memory, node.sampler),
       .flags =
           [&node] {
             return flags_to_compare(node.config, node.security.webhooks.get(),
                                     node.security.keeper.get());
           },
       .observers =
           [hub = node.hub.get()] {
             const auto links = hub->links();
             return static_cast<std::uint32_t>(std::count_if(
                 links.begin(), links.end(), [](const auto& link) { return link.observer; }));
           }});
  return out;
}

void remember_log_begun(data_directory& data) {
  const auto begun = data.log_begun();
  if (begun) return;
  log_warning(log_component::node)
      .sparsely()
      .field("code", to_string(begun.code()))
      .say(
          "cannot write to the data directory: {}. The node retries; until it succeeds, it cannot "
          "detect the loss of its log. Check the directory's permissions and free space.",
          begun.error().detail);
}

void remember_version(running_node& node, data_directory& data) {
  const std::uint32_t version = node.cluster_version;
  if (const auto saved = data.raise_version(version); !saved) {
    log_warning(log_component::node)
        .sparsely()
        .field("code", to_string(saved.code()))
        .say(
            "cannot record cluster version {}: {}. The node retries. Check the data directory's "
            "permissions and free space.",
            version, saved.error().detail);
  }
  // The node may have been downgraded just before the version rose.
  const auto fits =
      actors::check_version(node.config.node_id, node.config.max_cluster_version, version);
  if (!fits) node.end.fail(fits.error().detail);
}

void update_directory(running_node& node, data_directory& data) {
  if (!node.ports_written)
    node.ports_written = write_ports(data, node.config, node.gateway->port(), node.hub->port());
  if (node.has_entries) remember_log_begun(data);
  remember_version(node, data);
}

actors::version_settings versions_of(running_node& node) {
  return {.known = node.cluster_version,
          .max = node.config.max_cluster_version,
          .on_raised = [&node](std::uint32_t version) {
            node.cluster_version = version;
            node.end.wake();
          }};
}

/// Has port 0 if the system is to choose one and has not done so yet.
listen_address http_address(const running_node& node) {
  return {node.config.http.host, node.gateway ? node.gateway->port() : node.config.http.port};
}

/// Stops what a retired node must not run, as far as it has started. Idempotent.
void follow_retirement(running_node& node) {
  if (!node.retirement.is_retired()) return;
  node.retired_file.save();
  node.lifecycle.retired(node.retirement.facts());
  for (const peer_link_facts& link : node.hub->links())
    node.hub->forget(link.node);  // unlike stop(), this tells the actors
  node.hub->stop();
  if (node.gateway) node.gateway->retire();
  node.background.stop_writers();
  // No leader will bring the rules up to date, and the policy file's owners do not need them.
  if (node.actors && node.actors->has_log() && node.actors->streams()->awaits_access())
    node.actors->streams()->trust_access();
}

std::span<const net::route> served_routes(const node_config& config) {
  if (config.serves_bulk) return net::routes_of_all_releases();
  static const auto k_routes = net::with_bulk_refused(net::routes_of_all_releases());
  return k_routes;
}

/// Idempotent. Called when the log is open, or earlier if the node has to wait for other nodes.
status start_gateway(running_node& node, const data_directory& data) {
  if (node.gateway) return {};
  auto http = gateway_of(node.config, node.registry);
  http.tls = node.security.tls;
  http.http_url = [&node] { return *node.http_url.get(); };
  http.keeper = node.security.keeper;
  http.webhooks = node.security.webhooks;
  http.cluster_id = node.cluster_id;
  http.retirement = node.retirement;
  http.excluded = {node.actors->cluster_view(), &node.actors->cluster_view()->unready};
  if (const auto& endpoint = node.config.trace_endpoint) {
    http.tracer =
        &node.tracer.emplace(*endpoint, node.config.trace_sample, *node.backend, *node.registry);
  }
  net::web_access_config web = node.config.web;
  if (!node.config.advertise_host.empty()) web.hosts.push_back(node.config.advertise_host);
  web.members = [own = node.http, view = node.actors->cluster_view()] {
    std::vector<std::string> addresses{*own->get()};  // not in the cluster's configuration yet
    const auto now = view->get();
    for (const auto& member : now->members)
      addresses.push_back(member.http);
    return addresses;
  };
  auto ports = node.ports.with_http(
      node.config, net::http_protocol(served_routes(node.config), std::move(web), *node.registry));
  if (!ports) return ports.error();
  auto gateway = net::gateway::start(std::move(http), *node.backend, *std::move(ports));
  if (!gateway) return gateway.error();
  node.gateway = *std::move(gateway);
  follow_retirement(node);
  log_ports(node.config);
  node.http->set(to_text(http_address(node)));
  node.http_url.set(node.config.scheme() + ("://" + advertised(node.config, http_address(node))));
  node.ports_written = write_ports(data, node.config, node.gateway->port(), node.hub->port());
  notify_service_manager();
  return {};
}

/// Reports the signal or failure that has interrupted the start, and returns the exit code.
int end_before_serving(running_node& node) {
  const auto failure = node.end.wait();
  node.lifecycle.stopping(failure);
  if (!failure) log_info(log_component::node).say("stopped");
  return failure ? k_exit_failed : k_exit_ok;
}

void start_actors(running_node& node, const data_directory& data) {
  auto parts = actors_config(node.config, data, *node.hub, node.end);
  parts.observer = make_log_metrics(*node.registry, k_log_name, node.sampler->syncs);
  parts.inspect = inspect_of(node, member_of(node.config, data, *node.hub, http_address(node)));
  parts.events = node.events;
  parts.threads = node.threads;
  parts.retirement = node.retirement;
  parts.on_member = [&node] {
    node.has_entries = true;
    node.end.wake();
  };
  parts.await_members = [&node](std::uint64_t number, const raft::boot_state& boot) {
    node.guard.log_opened(number, boot);
    node.hub->await_members(k_first_dials_ms);
    if (!check_for_original(raft::node_id(number), boot, *node.hub, node.retirement, node.end))
      end_process(node.log, end_before_serving(node));  // no write is in flight yet
  };
  parts.pause = [&node, &data](milliseconds time) {
    (void)start_gateway(node, data);  // an error is reported when the log is open
    return node.end.wait_for_wake(static_cast<int>(time.count()));
  };
  const auto keeper = node.security.keeper;
  if (keeper) parts.on_access = [keeper] { keeper->store_changed(); };
  node.actors.emplace(node.system, *node.env, std::move(parts));
  node.guard.watch(*node.actors, node.hub->address());
  if (keeper) keeper->use_store(applied_access_of(*node.actors));
  node.backend.emplace(*node.actors,
                       append_rules{node.config.max_record_bytes, node.config.auto_create});
}

/// Waits until this node is a member and returns nullopt. Otherwise returns the exit code.
std::optional<int> become_member(running_node& node, data_directory& data) {
  if (auto up = start_gateway(node, data); !up) return failed("cannot serve HTTP", up.error());
  log_info(log_component::node)
      .field("version", k_version)
      .say("cairnd {}: node {} is waiting to join a cluster, peers at {}, {}://{}", k_version,
           node.config.node_id, node.hub->address(), node.config.scheme(), *node.http->get());
  const auto answer = std::make_shared<latest<actors::joined>>();
  node.actors->join(member_of(node.config, data, *node.hub, http_address(node)),
                    node.config.max_cluster_version,
                    [answer, &end = node.end](const actors::joined& outcome) {
                      answer->set(outcome);
                      end.wake();
                    });
  if (!node.end.wait_for_wake()) return end_before_serving(node);
  const auto outcome = answer->get();
  if (outcome->code != errc::none) {
    failed("cannot join the cluster", {outcome->code, outcome->detail});
    return k_exit_bad_configuration;
  }
  // Store the number before acting as a member: the node must never return with another one.
  if (auto bound = data.bind(outcome->cluster_id, outcome->number); !bound) {
    return failed("cannot write to the data directory", bound.error());
  }
  node.cluster_version = outcome->version;
  remember_version(node, data);
  node.lifecycle.joined(outcome->cluster_id, outcome->number);
  node.cluster_id->set(outcome->cluster_id);
  return std::nullopt;
}

int end_node(running_node& node, const data_directory& data) {
  const auto failure = node.end.wait();
  const auto begun = clock::now();
  node.guard.resign();
  node.lifecycle.stopping(failure);
  node.background.begin_shutdown();
  if (!failure) depart_from_cluster(node.config, *node.actors);
  const auto drain = failure ? k_fenced_drain_ms : k_drain_ms;
  const auto drained = clock::now() + drain;
  node.gateway->stop(drain);
  if (node.tracer) node.tracer->stop(std::min(drained, clock::now() + k_last_traces_ms));
  if (!failure) node.background.webhooks = {};  // it has given its leases back meanwhile
  if (!node.env->is_gone()) data.remove_ports();
  node.retired_file.save();
  if (failure) {
    report_recorder_dump(node.config.data_dir, node.actors->recorder(), *failure);
    end_process(node.log, k_exit_failed);
  }
  if (const auto closed = node.actors->stop(k_close_ms); !closed) {
    log_critical(log_component::node)
        .field("code", to_string(closed.code()))
        .say("could not close the log: {}. {}.", closed.error().detail,
             node.env->is_gone() || storage::tells_of_missing_file(closed.error().detail)
                 ? "Check whether its data directory was deleted"
                 : "Acknowledged records are safe; the next start will scan the log to recover");
    end_process(node.log, k_exit_failed);
  }
  if (node.retirement.is_retired() && node.retirement.facts().cause == retirement_cause::deleted) {
    log_error(log_component::node)
        .say("stopped. Its data directory was deleted: records that only this node had are lost.");
    end_process(node.log, k_exit_ok);  // another node may be using the directory
  }
  const auto took = std::chrono::duration_cast<milliseconds>(clock::now() - begun);
  log_info(log_component::node)
      .field("took_ms", took.count())
      .field("next_offset", node.actors->reader()->end_offset().value())
      .say("stopped");
  return k_exit_ok;
}

void look_around(running_node& node, node_actors& actors, data_directory& data) {
  caf::anon_send(actors.log(), caf::ping_atom_v);  // has its directory been deleted?
  follow_retirement(node);
  guard_memory(*actors.streams());
  node.subscriptions.tick();
  if (node.guard.is_active())
    node.others.tick(*node.hub, *actors.cluster_view()->get(), actors.config().hints);
  node.clients->set(node.gateway->clients());
  node.lifecycle.check_settings(actors.streams()->report_settings());
  node.lifecycle.check_readiness(node.backend->unready_reasons());
  node.lifecycle.check_connections(node.gateway->connections(),
                                   node.config.http_limits.max_connections);
  if (!node.retirement.is_retired()) update_directory(node, data);
}

int serve(running_node& node, data_directory& data) {
  const auto& config = node.config;
  start_actors(node, data);
  if (!data.identity().is_member()) {
    if (const auto code = become_member(node, data)) return *code;
  }
  node_actors& actors = *node.actors;
  storage::recovery_report recovery;
  const node_membership member{
      data.identity().cluster_id, member_of(config, data, *node.hub, http_address(node)),
      data.identity().fresh,      versions_of(node),
      data.identity().recovering, data.identity().replaces()};
  if (auto opened = actors.open_log(member, recovery); !opened)
    return failed("cannot open the log", opened.error());
  guard_memory(*actors.streams());
  node.lifecycle.started(recovery, actors.reader()->end_offset().value());
  if (data.identity().number == 1 || member.recovering) {
    // This node has written the first configuration of its cluster.
    if (auto begun = data.log_begun(); !begun)
      return failed("cannot write to the data directory", begun.error());
  }
  node.sampler->sources.set({.env = node.env.get(),
                             .started_ms = node.started_ms,
                             .data_dir = config.data_dir,
                             .log = k_log_name,
                             .node_id = config.node_id,
                             .admission = actors.admission(),
                             .reader = actors.reader(),
                             .streams = actors.streams(),
                             .raft = actors.raft_view(),
                             .cluster = actors.cluster_view(),
                             .times = actors.observer().times(),
                             .events = node.events,
                             .system = &node.system,
                             .bucket = actors.config().log.history.target});
  add_node_metrics(*node.registry, *node.sampler->sources.get());
  add_node_log_metrics(*node.registry, node.log);
  node.registry->add_source([&node](metric_families& to) { node.retired_file.report(to); });
  node.subscriptions.start(*node.registry, *node.sampler->sources.get(), node.security.keeper);
  background_threads& jobs = node.background;
  jobs.cursor_watch = watch_cursors(*node.registry, *node.sampler->sources.get(), *node.backend);
  jobs.migrated_start = share_migrated_start(*node.env, data, *node.backend);
  if (!config.backup.target.empty())
    jobs.backups = start_backup_schedule(config, member.cluster_id, *node.backend, *node.registry);
  if (auto up = start_gateway(node, data); !up) return failed("cannot serve HTTP", up.error());
  caf::anon_send(actors.cluster(), actors::serves_clients{advertised(config, http_address(node))});
  const auto took = std::chrono::duration_cast<milliseconds>(clock::now() - node.begun);
  node.lifecycle.serving(config.scheme(), *node.http->get(), member.self.peer, config.data_dir,
                         took.count());
  if (config.dev.on)
    jobs.dev_addresses = print_addresses(config, http_address(node), actors, *node.backend);
  const auto push = [&node, &jobs] {
    keep_pushing(jobs.webhooks, node.config, node.security.webhooks, *node.backend, *node.registry);
  };
  for (push(); node.end.wait_for_wake(k_look_ms); push())
    look_around(node, actors, data);
  return end_node(node, data);
}

/// Lowers the limits in `config` to the files and memory that this process may use.
status fit_to_process(node_config& config) {
  raise_open_files_max();
  const auto wanted = config.http_limits.max_connections;
  if (auto fits = fit_to_open_files(config, process_open_files_max()); !fits) return fits;
  if (config.http_limits.max_connections < wanted) {
    log_warning(log_component::node)
        .field("open_files_max", process_open_files_max())
        .say(
            "serving at most {} clients at a time instead of {} (--max-connections), because this "
            "process may open only {} files. Raise the limit with 'ulimit -n' or LimitNOFILE=.",
            config.http_limits.max_connections, wanted, process_open_files_max());
  }
  fit_to_memory(config, process_memory_limit());
  return {};
}

}  // namespace

int run_node(const node_config& wanted, const client_protocols& protocols) {
  node_config config = wanted;
  const auto levels = parse_log_levels(config.log_level);
  if (!levels) return k_exit_bad_configuration;  // checked by read_command_line()
  node_log lines({.levels = *levels,
                  .format = config.log_format == "json" ? log_format::json : log_format::text,
                  .node_id = config.node_id});
  log_crashes();
  if (!config.dev.on) warn_of_unknown_variables();
  for (const std::string& warning : config.warnings)
    log_warning(log_component::node).say("{}", warning);
  std::signal(SIGPIPE, SIG_IGN);
  if (auto fits = fit_to_process(config); !fits) return failed("cannot start", fits.error());
  running_node node(config, lines);
  auto security = start_security(config, *node.registry, node.events);
  if (!security) return failed("cannot set up security", security.error());
  node.security = *std::move(security);

  const bool joins = !config.join.empty() || config.wait_to_be_added;
  auto data = open_data(*node.env, config, joins);
  if (!data) return failed("cannot use the data directory", data.error());
  node.env->anchor(config.data_dir);
  if (auto read = data->identity().is_member() ? node.retired_file.resume() : status(); !read)
    return failed("cannot use the data directory", read.error());
  if (node.security.keeper) node.security.keeper->start_fetching(data->path() + "/jwks.cache");
  fit_to_disk(config);
  data->remove_ports();  // may be left over from a killed process
  if (auto current = migrate_first_release(*node.env, *data, config, node.end); !current)
    return failed("cannot use the data directory", current.error());
  const auto identity = data->identity();
  if (identity.is_member() && joins) {
    log_info(log_component::node)
        .field("cluster_id", identity.cluster_id)
        .field("number", identity.number)
        .say("ignoring --join: node {} is already a member of cluster {}", config.node_id,
             identity.cluster_id);
  }
  const auto alone = [&node] { return node.actors->cluster_view()->get()->members.size() < 2; };
  if (auto key = use_own_webhook_key(config, node.security.webhooks.get(), *node.env, *data, alone);
      !key)
    return failed("cannot set up webhooks", key.error());
  node.cluster_id->set(identity.cluster_id);
  node.cluster_version = identity.cluster_version;
  auto hub =
      start_hub(config, *data, node.cluster_id, node.registry, node.security, node.cluster_version,
                node.threads, node.http_url, node.guard.for_hub(identity));
  if (!hub) return failed("cannot listen for other nodes (--peer)", hub.error());
  node.hub = *std::move(hub);
  follow_retirement(node);
  if (auto bound = node.ports.bind_grpc(config, protocols); !bound)
    return failed("cannot serve gRPC (--grpc)", bound.error());
  if (auto bound = node.ports.bind_kafka(config, protocols); !bound)
    return failed("cannot serve Kafka clients (--kafka)", bound.error());
  const int code = serve(node, *data);
  node.stop();  // while the data directory is still locked
  remember_version(node, *data);
  if (!node.env->is_gone()) data->remove_ports();
  return code;
}

}  // namespace cairn::apps
