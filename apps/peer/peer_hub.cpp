#include "apps/peer/peer_hub.hpp"

#include "actors/events/actor_stats.hpp"
#include "actors/peer/peer_plane.hpp"
#include "actors/type_ids.hpp"
#include "apps/peer/console_changes.hpp"
#include "apps/peer/peer_hub_metrics.hpp"
#include "apps/peer/peer_hub_observers.hpp"
#include "net/auth/gatekeeper.hpp"
#include "net/peer/endpoint.hpp"
#include "proto/cairn/v1/inspect.pb.h"
#include "storage/base/invalid.hpp"
#include "storage/base/log_line.hpp"
#include "storage/base/repeat_limiter.hpp"

#include <array>
#include <atomic>
#include <caf/send.hpp>
#include <chrono>
#include <fmt/format.h>
#include <map>
#include <mutex>
#include <shared_mutex>
#include <unistd.h>
#include <variant>
#include <vector>

namespace cairn::apps {

namespace {

using actors::frame_event;
using actors::k_peer_lanes;
using actors::link_changed;
using actors::peer_channel;
using actors::peer_envelope;
using actors::peer_kind;
using actors::peer_lane;
using actors::peer_plane;
using actors::peer_role;

static_assert(k_peer_lanes == net::k_peer_lane_count);

std::size_t number_of(peer_lane lane) {
  return static_cast<std::size_t>(lane);
}

/// Why an observer may not do `what`; empty: it may.
std::string objection_to(const net::gatekeeper& keeper, const net::peer_origin& from,
                         net::caller& who, net::action what, std::string_view request,
                         std::string_view prefix = {}) {
  auto refused = keeper.authenticate({.door = "console",
                                      .address = from.host,
                                      .request = request,
                                      .certificate_name = from.certificate.subject,
                                      .certificate_expires_s = from.certificate.expires_s},
                                     who);
  if (!refused)
    refused = what == net::action::read ? who.require_all(what, prefix) : who.require(what);
  return refused ? refused->detail : "";
}

/// The same permissions as for the HTTP routes. A new kind of question must be added here.
std::pair<net::action, std::string_view> permission_for(const v1::InspectRequest& question) {
  using ask = v1::InspectRequest;
  switch (question.ask_case()) {
    case ask::kLogLevel:
      if (!question.log_level().component().empty()) return {net::action::admin, "log-level"};
      [[fallthrough]];
    case ask::kNodeFacts:
    case ask::kActors:
    case ask::kMembers:
    case ask::kRaft:
    case ask::kLogState:
    case ask::kEvents:
    case ask::kMetrics:
    case ask::kCatchUp:
    case ask::kRecorder:
      return {net::action::observe, "inspect"};
    case ask::kStreams:
      return {net::action::read, "streams"};
    case ask::kTrace:
      return {net::action::admin, "trace"};
    case ask::ASK_NOT_SET:
      break;
  }
  return {net::action::admin, "unknown"};  // a newer node may understand it
}

/// Threads: senders (any), the endpoint's (on_link), the planes' strands (deliver, ready, lost).
class hub : public node_peer_hub {
public:
  explicit hub(peer_hub_config config)
      : config_(std::move(config)), metrics_(config_.registry.get()) {
    if (!config_.threads) config_.threads = std::make_shared<actors::strand_pool>();
    if (!config_.log) {
      config_.log = [](std::string_view line) { log_info(log_component::peer).say("{}", line); };
    }
    if (!config_.cluster_id || config_.observes) config_.cluster_id = [] { return std::string(); };
  }
  ~hub() override { stop(); }
  hub(const hub&) = delete;
  hub& operator=(const hub&) = delete;

  status begin();

  bool send(const std::string& node, peer_lane lane, peer_envelope envelope) override;
  void route(peer_kind kind, const std::string& log, caf::actor receiver) override;
  void watch(caf::actor who) override;
  void connect(const std::string& node, const std::string& address) override;
  void forget(const std::string& node) override;
  [[nodiscard]] actors::peer_flow flow(const std::string& node) const override;
  [[nodiscard]] std::uint16_t port() const override { return endpoint_->port(); }
  [[nodiscard]] const std::string& address() const override { return endpoint_->address(); }
  [[nodiscard]] std::vector<peer_link_facts> links() const override;
  void await_members(std::chrono::milliseconds patience) override {
    (void)endpoint_->members_known().wait_for(patience);
  }
  void probe(const std::string& address, std::function<void(net::probe_answer)> done) override {
    endpoint_->probe(address, std::move(done));
  }
  void stop() override;

private:
  struct link {
    std::string node;
    std::string address;
    net::peer_origin origin;
    std::uint64_t session = 0;
    std::uint32_t cluster_version_max = 1;
    bool dialled = false;
    peer_role role = peer_role::member;
    std::chrono::system_clock::time_point since = std::chrono::system_clock::now();
    std::atomic<bool> cut{false};  ///< by us, because of what the peer sent
    /// Envelopes of an observer that their receivers still process.
    std::shared_ptr<std::atomic<std::size_t>> unread =
        std::make_shared<std::atomic<std::size_t>>(0);
    console_changes changes;
    // Guarded by mutex_.
    std::array<std::shared_ptr<peer_channel>, k_peer_lanes> lanes;
    std::size_t ready = 0;
    bool up = false;
    bool over = false;
  };
  using link_ptr = std::shared_ptr<link>;
  using route_key = std::pair<peer_kind, std::string>;

  void make_planes();
  void on_link(net::peer_link made);
  void lane_ready(const link_ptr& which);
  void end_link(const link_ptr& which, const std::string& reason);
  void tell(const link& about, bool up, const std::string& reason);
  void note(link& about, frame_event what);
  enum class observer_line : std::uint8_t { connected, disconnected, cut };
  void say(observer_line kind, const std::string& line);
  [[nodiscard]] bool permit(const peer_envelope& question);
  [[nodiscard]] bool take_from_observer(peer_envelope& envelope);
  void deliver(caf::mailbox_element_ptr message);

  peer_hub_config config_;
  peer_hub_metrics metrics_;
  std::array<std::unique_ptr<peer_plane>, k_peer_lanes> planes_;
  std::unique_ptr<net::peer_endpoint> endpoint_;

  mutable std::shared_mutex mutex_;
  bool stopped_ = false;                   // guarded by mutex_
  std::map<std::string, link_ptr> links_;  // guarded by mutex_
  std::vector<caf::actor> watchers_;       // guarded by mutex_

  std::mutex lines_mutex_;
  repeat_limiter<std::monostate> observer_lines_{1};  // guarded by lines_mutex_

  std::shared_mutex routes_mutex_;
  std::map<route_key, caf::actor> routes_;  // guarded by routes_mutex_
};

// --- begin and end -------------------------------------------------------------------------------

void hub::make_planes() {
  actors::init_type_ids();
  const auto& limits = config_.limits;
  for (std::size_t i = 0; i < k_peer_lanes; ++i) {
    const bool bulk = i == number_of(peer_lane::bulk);
    actors::peer_plane_config plane;
    plane.home = &config_.threads->add(actors::strand::kind::quick);
    plane.heartbeat = limits.heartbeat;
    // A large frame on a slow connection looks like silence until its last byte. The control lane
    // detects a dead peer sooner.
    plane.silence = bulk ? 3 * limits.silence : limits.silence;
    plane.frame_bytes_max = limits.frame_bytes;
    plane.waiting_bytes_max = bulk ? limits.bulk_bytes : limits.control_bytes;
    plane.observer_frame_bytes_max = limits.observer_frame_bytes;
    plane.observer_waiting_bytes_max = limits.observer_waiting_bytes;
    plane.own_cluster = config_.cluster_id;
    plane.deliver = [this](caf::mailbox_element_ptr message) { deliver(std::move(message)); };
    plane.thread_cpu_ns = actors::thread_cpu_ns;
    plane.saved = [this](std::uint64_t bytes) { metrics_.count_saved(bytes); };
    planes_.at(i) = peer_plane::start(std::move(plane));
  }
}

status hub::begin() {
  make_planes();
  const auto& limits = config_.limits;
  net::peer_endpoint_config endpoint;
  if (!config_.observes) {
    endpoint.listen_host = config_.listen_host;
    endpoint.listen_port = config_.listen_port;
    endpoint.self.address = config_.advertise;
  }
  endpoint.self.capabilities =
      config_.observes ? net::k_peer_observer : net::k_peer_takes_observers | net::k_peer_expands;
  endpoint.self.zone = config_.zone;
  endpoint.limits.half_open = limits.half_open;
  endpoint.limits.observers = limits.observers;
  endpoint.limits.dial = limits.dial;
  endpoint.limits.hello = limits.hello;
  endpoint.limits.backoff_min = limits.backoff_min;
  endpoint.limits.backoff_max = limits.backoff_max;
  endpoint.limits.silence = 2 * limits.silence;
  endpoint.self.node_id = config_.node_id;
  endpoint.self.data_id = config_.data_id;
  endpoint.self.cluster_version_max = config_.cluster_version_max;
  for (std::size_t i = 0; i < k_peer_lanes; ++i)
    endpoint.transports.at(i) = planes_.at(i)->transport();
  endpoint.cluster_id = config_.cluster_id;
  endpoint.tls = config_.tls;
  if (config_.keeper) {
    endpoint.refuse_observer = [this](const net::peer_origin& from) {
      net::caller who;
      return objection_to(*config_.keeper, from, who, net::action::observe, "connect");
    };
  }
  if (config_.refuse) {
    endpoint.refuse = [this](const net::peer_hello& hello) {
      return config_.refuse({.node_id = hello.node_id,
                             .data_id = hello.data_id,
                             .cluster_id = hello.cluster_id,
                             .address = hello.address,
                             .cluster_version_max = hello.cluster_version_max});
    };
  }
  endpoint.on_link = [this](net::peer_link made) { on_link(std::move(made)); };
  endpoint.on_refused = [this](net::peer_refusal why, bool inbound) {
    metrics_.count_refused(net::to_string(why), inbound);
  };
  if (config_.on_dial_failed) {
    endpoint.on_dial_failed = [this](const std::string& target, net::peer_refusal why,
                                     const std::string& reason) {
      config_.on_dial_failed(target, net::to_string(why), reason);
    };
  }
  endpoint.guard = config_.guard;
  endpoint.log = config_.log;
  endpoint.http_url = config_.http_url;
  auto started = net::peer_endpoint::open(std::move(endpoint));
  if (!started) return started.error();
  endpoint_ = std::move(*started);
  endpoint_->run();
  return {};
}

void hub::stop() {
  std::map<std::string, link_ptr> links;
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(stopped_, true)) return;
    links.swap(links_);
    watchers_.clear();
  }
  if (endpoint_) endpoint_->stop();
  for (const auto& [node, l] : links)
    end_link(l, "this node is stopping");
  for (const auto& plane : planes_)
    if (plane) plane->stop();
  const std::lock_guard lock(routes_mutex_);
  routes_.clear();
}

// --- links ---------------------------------------------------------------------------------------

void hub::on_link(net::peer_link made) {
  auto fresh = std::make_shared<link>();
  fresh->node = made.hello.node_id;
  fresh->address = made.hello.address;
  fresh->origin = std::move(made.origin);
  fresh->session = made.hello.session;
  fresh->cluster_version_max = made.hello.cluster_version_max;
  fresh->dialled = made.dialled;
  if (config_.observes) fresh->role = peer_role::observed;
  if (net::is_observer(made.hello)) fresh->role = peer_role::observer;
  const bool compresses = fresh->role == peer_role::member &&
                          (made.hello.capabilities & net::k_peer_expands) != 0 &&
                          net::is_distant(made.hello, fresh->origin.host, config_.zone, address());
  link_ptr earlier;
  bool stopped = false;
  {
    const std::lock_guard lock(mutex_);
    stopped = stopped_;
    const auto found = links_.find(fresh->node);
    if (found != links_.end()) earlier = found->second;
  }
  if (earlier) end_link(earlier, "replaced by a new link");
  if (stopped) {
    for (const int descriptor : made.descriptors)
      ::close(descriptor);
    return;
  }
  // A lane may be lost before the other one is attached. lost() must then find the link, and
  // attaching must notice that the link has ended.
  const std::lock_guard lock(mutex_);
  links_[fresh->node] = fresh;
  for (std::size_t i = 0; i < k_peer_lanes; ++i) {
    fresh->lanes.at(i) = planes_.at(i)->attach(
        {.descriptor = made.descriptors.at(i),
         .dialled = made.dialled,
         .role = fresh->role,
         .node = fresh->node,
         .transport = made.transports.at(i),
         .compresses = compresses && i == number_of(peer_lane::bulk),
         .noted = [this, fresh](frame_event what) { note(*fresh, what); },
         .ready = [this, fresh] { lane_ready(fresh); },
         .lost = [this, fresh](const std::string& reason) { end_link(fresh, reason); }});
  }
}

void hub::lane_ready(const link_ptr& which) {
  {
    const std::lock_guard lock(mutex_);
    if (which->over || ++which->ready < k_peer_lanes) return;
    which->up = true;
    tell(*which, true, {});
  }
  if (which->role == peer_role::observer)
    return say(observer_line::connected, fmt::format("observer {} connected", which->node));
}

/// Scripts may connect observers very often, so each kind of line is logged once in ten seconds.
void hub::say(observer_line kind, const std::string& line) {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  std::unique_lock lock(lines_mutex_);
  const auto [pass, suppressed] =
      observer_lines_.ask(static_cast<std::uint64_t>(kind), now / std::chrono::milliseconds(1));
  lock.unlock();
  if (!pass) return;
  config_.log(suppressed == 0 ? line
                              : fmt::format("{} ({} similar lines suppressed)", line, suppressed));
}

void hub::note(link& about, frame_event what) {
  if (what == frame_event::unknown_kind) return metrics_.count_dropped(peer_drop::unknown_kind);
  about.cut = true;
  metrics_.count_cut(about.role == peer_role::observer);
}

/// Losing one lane ends the link.
void hub::end_link(const link_ptr& which, const std::string& reason) {
  std::array<std::shared_ptr<peer_channel>, k_peer_lanes> lanes;
  bool was_up = false;
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(which->over, true)) return;
    was_up = std::exchange(which->up, false);
    const auto found = links_.find(which->node);
    if (found != links_.end() && found->second == which) links_.erase(found);
    if (was_up) tell(*which, false, reason);
    lanes.swap(which->lanes);
  }
  for (const auto& lane : lanes)
    if (lane) lane->close(reason);
  endpoint_->link_lost(which->node, which->session);
  if (which->role == peer_role::observer) {
    // Observers disconnect all the time; only links that we cut need a reason.
    return which->cut ? say(observer_line::cut,
                            fmt::format("disconnected observer {}: {}", which->node, reason))
                      : say(observer_line::disconnected,
                            fmt::format("observer {} disconnected", which->node));
  }
  if (was_up) return;  // the watchers report it
  config_.log(fmt::format("unfinished link to node {} at {} ended: {}", which->node, which->address,
                          reason));
}

/// @pre mutex_ is held, so that watchers see changes in order
void hub::tell(const link& about, bool up, const std::string& reason) {
  // Watchers are not told about observers.
  if (about.role == peer_role::observer) return metrics_.count_observers(up ? 1 : -1);
  metrics_.count_links(up ? 1 : -1);
  for (const auto& watcher : watchers_)
    caf::anon_send(watcher,
                   link_changed{about.node, up, about.address, reason, about.cluster_version_max});
}

// --- envelopes -----------------------------------------------------------------------------------

bool hub::send(const std::string& node, peer_lane lane, peer_envelope envelope) {
  std::shared_ptr<peer_channel> to;
  bool up = false;
  {
    const std::shared_lock lock(mutex_);
    const auto found = links_.find(node);
    if (found != links_.end() && may_carry(found->second->role, envelope.kind)) {
      // Use a lane even before the other one is ready, to answer messages that arrived on it.
      to = found->second->lanes.at(number_of(lane));
      up = found->second->up;
      if (envelope.kind == peer_kind::inspect_answer)
        found->second->changes.end(envelope.head.span());
    }
  }
  if (!to) {
    metrics_.count_dropped(peer_drop::no_link);
    return false;
  }
  if (envelope.sender.empty()) envelope.sender = config_.node_id;
  if (envelope.cluster_id.empty()) envelope.cluster_id = config_.cluster_id();
  const auto bytes = actors::peer_envelope_bytes(envelope);
  if (!to->send(std::move(envelope))) {
    const bool large = bytes == 0 || bytes + 4 > config_.limits.frame_bytes;
    metrics_.count_dropped(large ? peer_drop::too_large
                                 : (up ? peer_drop::no_room : peer_drop::no_link));
    return false;
  }
  metrics_.count_sent(number_of(lane), bytes);
  return true;
}

/// Checks each question of an observer, because the policy may change. Answers those it refuses.
bool hub::permit(const peer_envelope& question) {
  if (!config_.keeper) return true;
  link_ptr from;
  {
    const std::shared_lock lock(mutex_);
    const auto found = links_.find(question.sender);
    if (found == links_.end()) return false;
    from = found->second;
  }
  if (from->role != peer_role::observer) return true;  // that node has checked its client
  v1::InspectRequest asked;
  if (!asked.ParseFromArray(question.head.data(), static_cast<int>(question.head.size()))) {
    return false;
  }
  const auto [what, request] = permission_for(asked);
  net::caller who;
  v1::InspectAnswer refusal;
  refusal.set_detail(
      objection_to(*config_.keeper, from->origin, who, what, request, asked.streams().prefix()));
  if (who.audited() != nullptr) from->changes.begin(*who.audited(), asked);
  if (refusal.detail().empty()) return true;
  refusal.set_id(asked.id());
  refusal.set_node(config_.node_id);
  refusal.set_code(static_cast<std::uint32_t>(errc::unsupported));  // repeating is pointless
  peer_envelope answer;
  answer.kind = peer_kind::inspect_answer;
  answer.head = shared_bytes::copy_of(as_byte_span(refusal.SerializeAsString()));
  send(from->node, peer_lane::control, std::move(answer));
  return false;
}

/// Observers can ask faster than actors answer. False: over the limit.
bool hub::take_from_observer(peer_envelope& envelope) {
  std::shared_ptr<std::atomic<std::size_t>> unread;
  {
    const std::shared_lock lock(mutex_);
    const auto found = links_.find(envelope.sender);
    if (found == links_.end()) return false;
    if (found->second->role != peer_role::observer) return true;
    unread = found->second->unread;
  }
  const auto before = unread->fetch_add(1, std::memory_order_relaxed);
  // The ticket decreases the count again.
  auto ticket = std::make_shared<unread_ticket>(std::move(unread), std::move(envelope.head));
  if (before >= config_.limits.observer_unread) return false;
  const auto head = ticket->kept.span();
  envelope.head = shared_bytes(std::move(ticket), head);
  return true;
}

void hub::deliver(caf::mailbox_element_ptr message) {
  auto& envelope = message->payload.get_mutable_as<peer_envelope>(0);
  if (envelope.kind == peer_kind::inspect && !take_from_observer(envelope))
    return metrics_.count_dropped(peer_drop::no_room);
  if (envelope.kind == peer_kind::inspect && !permit(envelope)) return;
  caf::actor receiver;
  {
    const std::shared_lock lock(routes_mutex_);
    const auto found = routes_.find({envelope.kind, envelope.log});
    if (found != routes_.end()) receiver = found->second;
  }
  if (!receiver) {
    metrics_.count_dropped(peer_drop::no_receiver);
    return;
  }
  // Without an execution unit, because the middleman must not run our actors.
  caf::actor_cast<caf::abstract_actor*>(receiver)->enqueue(std::move(message), nullptr);
}

void hub::route(peer_kind kind, const std::string& log, caf::actor receiver) {
  const std::lock_guard lock(routes_mutex_);
  if (receiver) {
    routes_[{kind, log}] = std::move(receiver);
  } else {
    routes_.erase({kind, log});
  }
}

void hub::watch(caf::actor who) {
  const std::lock_guard lock(mutex_);
  if (stopped_) return;
  for (const auto& [node, l] : links_)
    if (l->up)
      caf::anon_send(who, link_changed{node, true, l->address, {}, l->cluster_version_max});
  watchers_.push_back(std::move(who));
}

void hub::connect(const std::string& node, const std::string& address) {
  link_ptr found;
  {
    const std::shared_lock lock(mutex_);
    const auto i = links_.find(node);
    if (i != links_.end() && i->second->role == peer_role::observer) found = i->second;
  }
  if (found) end_link(found, "it uses the id of a node");
  endpoint_->connect(node, address);
}

std::vector<peer_link_facts> hub::links() const {
  std::vector<peer_link_facts> out;
  const std::shared_lock lock(mutex_);
  for (const auto& [node, l] : links_)
    out.push_back({node, l->address, l->role == peer_role::observer, l->up, l->since});
  return out;
}

actors::peer_flow hub::flow(const std::string& node) const {
  const std::shared_lock lock(mutex_);
  const auto found = links_.find(node);
  if (found == links_.end()) return {};
  const auto& lane = found->second->lanes.at(number_of(peer_lane::bulk));
  return lane ? lane->flow() : actors::peer_flow{};
}

void hub::forget(const std::string& node) {
  endpoint_->forget(node);
  link_ptr found;
  {
    const std::shared_lock lock(mutex_);
    const auto i = links_.find(node);
    if (i != links_.end()) found = i->second;
  }
  if (found) end_link(found, "no longer needed");
}

}  // namespace

result<std::unique_ptr<node_peer_hub>> make_peer_hub(peer_hub_config config) {
  for (const auto& [what, id] :
       {std::pair{"node id", &config.node_id}, std::pair{"data directory's id", &config.data_id}}) {
    if (id->empty() || id->size() > 128) {
      return invalid("the {} has {} bytes; expected 1 to 128", what, id->size());
    }
  }
  auto made = std::make_unique<hub>(std::move(config));
  auto begun = made->begin();
  if (!begun) return begun.error();
  return std::unique_ptr<node_peer_hub>(std::move(made));
}

}  // namespace cairn::apps
