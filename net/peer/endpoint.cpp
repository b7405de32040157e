#include "net/peer/endpoint.hpp"

#include "net/peer/endpoint_impl.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

#include <boost/asio/post.hpp>
#include <fmt/format.h>
#include <unistd.h>

namespace cairn::net {

namespace {

std::uint64_t random_number() {
  std::random_device device;
  return (std::uint64_t{device()} << 32) | device();
}

std::string named(const std::string& cluster) {
  return cluster.empty() ? std::string("no cluster yet") : fmt::format("cluster {}", cluster);
}

peer_origin origin_of(const peer_connection& c) {
  return {c.remote().substr(0, c.remote().rfind(':')), c.stream().certificate()};
}

}  // namespace

std::string name_of(const boost::asio::ip::tcp::endpoint& endpoint) {
  const auto host = endpoint.address().to_string();
  return endpoint.address().is_v6() ? fmt::format("[{}]:{}", host, endpoint.port())
                                    : fmt::format("{}:{}", host, endpoint.port());
}

void complete_address(peer_hello& hello, const std::string& remote) {
  const auto colon = hello.address.rfind(':');
  if (colon == std::string::npos) return;
  const auto host = hello.address.substr(0, colon);
  if (host == "0.0.0.0" || host == "[::]")
    hello.address = remote.substr(0, remote.rfind(':')) + hello.address.substr(colon);
}

peer_endpoint::impl::impl(peer_endpoint_config config)
    : config_(std::move(config)),
      stay_(boost::asio::make_work_guard(io_)),
      acceptor_(io_),
      pause_(io_),
      lookups_(io_),
      incarnation_(random_number()),
      random_(random_number()),
      table_(config_.self.node_id, config_.limits.settle),
      log_(config_.log) {
  if (config_.tls) tls_.emplace(config_.tls);
}

peer_endpoint::impl::~impl() = default;

status peer_endpoint::impl::open() {
  if (config_.listen_host.empty()) return {};
  boost::system::error_code ec;
  const auto address = boost::asio::ip::make_address(config_.listen_host, ec);
  if (ec) return invalid("cannot listen on '{}': expected an IP address", config_.listen_host);
  const tcp::endpoint endpoint(address, config_.listen_port);
  acceptor_.open(endpoint.protocol(), ec);
  if (!ec) acceptor_.set_option(tcp::acceptor::reuse_address(true), ec);
  if (!ec) acceptor_.bind(endpoint, ec);
  if (!ec) acceptor_.listen(boost::asio::socket_base::max_listen_connections, ec);
  if (!ec) port_ = acceptor_.local_endpoint(ec).port();
  if (ec) {
    return error{errc::unavailable,
                 fmt::format("cannot listen for peers on {} port {}: {}", config_.listen_host,
                             config_.listen_port, ec.message())};
  }
  if (config_.self.address.empty()) {
    config_.self.address = name_of(tcp::endpoint(address, port_));
  }
  // A configured host is combined with the actual port.
  auto& told = config_.self.address;
  if (told.ends_with(":0")) told.replace(told.size() - 1, 1, std::to_string(port_));
  accept_next();
  return {};
}

void peer_endpoint::impl::run() {
  io_.run();
}

void peer_endpoint::impl::stop() {
  stopped_ = true;
  boost::system::error_code ignored;
  acceptor_.close(ignored);
  pause_.cancel();
  for (auto& [key, t] : targets_) {
    t->timer.cancel();
    if (t->trying) end_attempt(t->trying);
  }
  targets_.clear();
  for (const auto& one : probes_)
    if (const auto running = one.lock()) running->cancel();
  report_first_dials();
  const auto open = std::exchange(half_open_, {});
  for (const auto& c : open)
    c->close();
  sessions_.clear();
  stay_.reset();
  io_.stop();
}

template <class F>
void peer_endpoint::impl::post(F work) {
  boost::asio::post(io_, std::move(work));
}

std::unique_ptr<peer_stream> peer_endpoint::impl::stream_of(peer_socket socket, bool dialled) {
  return tls_ ? tls_->wrap(std::move(socket), dialled) : make_plain_stream(std::move(socket));
}

std::string peer_endpoint::impl::objection_to_certificate(const peer_hello& hello,
                                                          const peer_connection& c) const {
  if (!tls_) return {};
  if (is_observer(hello)) {
    // Links are identified by id, so an observer must never be mistaken for a node that connects
    // later.
    return hello.node_id.starts_with("console-") ? "" : "an observer's id must begin with console-";
  }
  const certificate_facts shown = c.stream().certificate();
  const std::string cluster = config_.tls->current()->own.cluster;
  const bool same_cluster = is_observer(config_.self) || shown.cluster == cluster;
  if (same_cluster && shown.names_node(hello.node_id)) return {};
  return fmt::format("the certificate of '{}' does not name cairn://{}/node/{}",
                     clean_text(shown.subject, 128), cluster.empty() ? "CLUSTER" : cluster,
                     hello.node_id);
}

peer_endpoint::impl::objection peer_endpoint::impl::object_to(const peer_hello& hello,
                                                              const peer_connection& c) const {
  if (auto why = objection_to_certificate(hello, c); !why.empty()) return {peer_refusal::tls, why};
  if (is_observer(hello) && config_.refuse_observer) {
    auto why = config_.refuse_observer(origin_of(c));
    if (!why.empty()) return {peer_refusal::policy, std::move(why)};
  }
  if (const auto own = config_.cluster_id(); config_.guard && !hello.cluster_id.empty() &&
                                             hello.cluster_id != own &&
                                             config_.guard->replaces(hello)) {
    return {peer_refusal::replaced,
            fmt::format("node {} was recovered as cluster {}, which replaces cluster {}",
                        config_.self.node_id, own, hello.cluster_id)};
  }
  if (hello.node_id == config_.self.node_id) {
    return {peer_refusal::own_id,
            hello.incarnation == incarnation_
                ? fmt::format("this is node {} itself", hello.node_id)
                : fmt::format("another node has the id {}, at {}: choose a different --node-id",
                              hello.node_id, config_.self.address)};
  }
  if (is_observer(config_.self)) {
    if (is_observer(hello) || (hello.capabilities & k_peer_takes_observers) == 0) {
      return {
          peer_refusal::observer,
          fmt::format("node {} does not support observers: its version is older", hello.node_id)};
    }
    return {};
  }
  if (is_observer(hello)) return {};  // allowed for any cluster; see begin_observer()
  return object_to_cluster(hello);
}

peer_endpoint::impl::objection peer_endpoint::impl::object_to_cluster(
    const peer_hello& hello) const {
  const auto cluster = config_.cluster_id();
  if (cluster.empty() && hello.cluster_id.empty()) {
    return {peer_refusal::no_cluster,
            "neither node belongs to a cluster yet: both wait to join one. Check that --join names "
            "a member, and that this member is running"};
  }
  if (!cluster.empty() && !hello.cluster_id.empty() && cluster != hello.cluster_id) {
    return {peer_refusal::wrong_cluster,
            fmt::format("node {} belongs to {}, node {} to {}", hello.node_id,
                        named(hello.cluster_id), config_.self.node_id, named(cluster))};
  }
  if (config_.guard && cluster == hello.cluster_id && config_.guard->has_removed(hello)) {
    return {peer_refusal::removed,
            fmt::format("a later member has the id {}: node ids must be unique", hello.node_id)};
  }
  if (config_.refuse) {
    auto reason = config_.refuse(hello);
    if (!reason.empty()) return {peer_refusal::policy, std::move(reason)};
  }
  return {};
}

peer_endpoint::impl::objection peer_endpoint::impl::object_to_newcomer(const peer_hello& hello) {
  if (!config_.guard || !config_.guard->is_active()) return {};
  const auto member = targets_.find(hello.node_id);
  const bool is_member = member != targets_.end() && !member->second->node.empty();
  if (!is_member && !members_known_)
    return {peer_refusal::busy, fmt::format("node {} is starting", config_.self.node_id)};
  const newcomer_table::question asked{hello.node_id, hello.incarnation,
                                       is_member ? member->second->address : ""};
  const auto* const link = table_.find(hello.node_id);
  if (link != nullptr && link->data_id != hello.data_id) return {};  // link_table refuses it
  switch (newcomers_.judge(asked, hello.data_id, link, clock::now())) {
    case newcomer_table::verdict::admit:
      return {};
    case newcomer_table::verdict::copy:
      // The member may have moved since, and left an old process behind.
      if (config_.guard->progress().last_index < hello.members_index) {
        return {peer_refusal::busy, fmt::format("node {} lags, and may have an old address of {}",
                                                config_.self.node_id, hello.node_id)};
      }
      return {peer_refusal::copy,
              fmt::format("node {} runs at {}, and another process uses a copy of its data "
                          "directory",
                          hello.node_id, asked.address)};
    case newcomer_table::verdict::linked_else:
      return {peer_refusal::busy,
              fmt::format("the link to another process of node {} still answers", hello.node_id)};
    case newcomer_table::verdict::probe:
      probe_for(asked);
      break;
    case newcomer_table::verdict::wait:
      break;
  }
  return {peer_refusal::busy,
          fmt::format("checking whether node {} still runs at {}", hello.node_id, asked.address)};
}

void peer_endpoint::impl::probe_for(const newcomer_table::question& asked) {
  probe(asked.address, [this, asked](probe_answer answer) {
    auto& holder = answer.hello;
    // Addresses are reused, so another node or another cluster may answer.
    if (holder && (holder->node_id != asked.node || holder->cluster_id != config_.cluster_id()))
      holder.reset();
    const bool has_restarted = holder && holder->incarnation == asked.incarnation;
    newcomers_.found(asked, std::move(holder), clock::now());
    // The usual case. Do not let it wait for its next dial.
    if (const auto member = targets_.find(asked.node); has_restarted && member != targets_.end()) {
      member->second->failures = 0;
      schedule(asked.node, true);
    }
  });
}

void peer_endpoint::impl::probe(const std::string& address,
                                std::function<void(probe_answer)> done) {
  if (stopped_) return;
  const auto fresh = std::make_shared<address_probe>(
      io_, address_probe::settings{
               .self = own_hello(0, random_()),
               .silence = config_.limits.hello,
               .wrap = [this](peer_socket socket) { return stream_of(std::move(socket), true); },
               .is_certified =
                   [this](const peer_hello& hello, const peer_connection& c) {
                     return objection_to_certificate(hello, c).empty();
                   },
               .done = std::move(done)});
  probes_.remove_if([](const auto& one) { return one.expired(); });
  probes_.push_back(fresh);
  fresh->start(lookups_, address);
}

std::string peer_endpoint::impl::own_refusal(peer_refusal why, std::string reason) const {
  return encode_refusal({why, std::move(reason), config_.self.node_id, config_.cluster_id()});
}

peer_hello peer_endpoint::impl::own_hello(std::size_t lane, std::uint64_t session) const {
  peer_hello out = config_.self;
  out.lane = static_cast<std::uint8_t>(lane);
  out.incarnation = incarnation_;
  out.session = session;
  out.cluster_id = config_.cluster_id();
  if (config_.guard) {
    const member_progress own = config_.guard->progress();
    out.number = own.number;
    out.members_index = own.members_index;
  }
  out.transport = config_.transports.at(lane);
  return out;
}

void peer_endpoint::impl::hand_over(const peer_hello& hello, bool dialled,
                                    std::array<connection_ptr, k_peer_lane_count>& lanes,
                                    const std::array<std::string, k_peer_lane_count>& transports) {
  peer_link made;
  made.hello = hello;
  made.origin = origin_of(*lanes.front());
  made.dialled = dialled;
  made.transports = transports;
  bool whole = true;
  for (std::size_t i = 0; i < k_peer_lane_count; ++i) {
    made.descriptors.at(i) = lanes.at(i)->release();
    whole = whole && made.descriptors.at(i) >= 0;
  }
  if (!whole) {
    for (const int descriptor : made.descriptors)
      if (descriptor >= 0) ::close(descriptor);
    return wake_targets(hello.node_id);
  }
  if (is_observer(hello)) {
    observers_[hello.node_id] = {hello.session, hello.data_id};
    return config_.on_link(std::move(made));
  }
  observers_.erase(hello.node_id);
  table_.linked(hello.node_id,
                {hello.session, hello.incarnation, hello.data_id, clock::now(), hello.address});
  for (auto& [key, t] : targets_) {
    if (t->node != hello.node_id && t->met != hello.node_id) continue;
    t->linked_at = clock::now();
    t->was_busy = false;
    t->answered = true;
    if (!t->node.empty()) newcomers_.trust(t->node, hello.incarnation);
  }
  report_first_dials();
  config_.on_link(std::move(made));
}

void peer_endpoint::impl::refused(peer_refusal why, bool inbound, const std::string& line) {
  if (why == peer_refusal::none) return;
  // `crossed`, `already_linked` and empty lines occur in normal operation and are not logged.
  // A wrong address needs more than a line in this log, so on_dial_failed reports it.
  const bool is_told = why == peer_refusal::not_a_peer && !inbound && config_.on_dial_failed;
  if (why != peer_refusal::crossed && why != peer_refusal::already_linked && !is_told &&
      !line.empty())
    log_.add(why, inbound, clock::now(), line);
  if (config_.on_refused) config_.on_refused(why, inbound);
}

std::chrono::milliseconds peer_endpoint::impl::jittered(std::chrono::milliseconds span) {
  // Half of it is random, so that two nodes do not keep dialling each other at the same time.
  std::uniform_int_distribution<std::int64_t> part(span.count() / 2, span.count());
  return std::chrono::milliseconds(part(random_));
}

void peer_endpoint::impl::link_lost(const std::string& node, std::uint64_t session) {
  const auto observer = observers_.find(node);
  if (observer != observers_.end() && observer->second.session == session)
    observers_.erase(observer);
  if (!table_.lost(node, session)) return;
  for (auto& [key, t] : targets_) {
    if (t->node != node && t->met != node) continue;
    // A short-lived link counts as a failure, because its cause probably persists.
    const bool lived = clock::now() - t->linked_at > config_.limits.backoff_max;
    t->failures = lived ? 0 : t->failures + 1;
    schedule(key, true);
  }
}

// --- public interface ----------------------------------------------------------------------------

result<std::unique_ptr<peer_endpoint>> peer_endpoint::open(peer_endpoint_config config) {
  auto state = std::make_unique<impl>(std::move(config));
  auto opened = state->open();
  if (!opened) return opened.error();
  return std::unique_ptr<peer_endpoint>(new peer_endpoint(std::move(state)));
}

peer_endpoint::peer_endpoint(std::unique_ptr<impl> state) : impl_(std::move(state)) {}

void peer_endpoint::run() {
  impl_->thread = std::thread([this] { impl_->run(); });
}

std::uint16_t peer_endpoint::port() const {
  return impl_->port();
}

const std::string& peer_endpoint::address() const {
  return impl_->address();
}

void peer_endpoint::connect(const std::string& node, const std::string& address) {
  impl_->post([this, node, address] { impl_->connect(node, address); });
}

std::future<void> peer_endpoint::members_known() {
  std::promise<void> dialled;
  auto future = dialled.get_future();
  impl_->post(
      [this, promise = std::move(dialled)]() mutable { impl_->members_known(std::move(promise)); });
  return future;
}

void peer_endpoint::probe(const std::string& address, std::function<void(probe_answer)> done) {
  impl_->post([this, address, done = std::move(done)] { impl_->probe(address, done); });
}

void peer_endpoint::forget(const std::string& node_or_address) {
  impl_->post([this, node_or_address] { impl_->forget(node_or_address); });
}

void peer_endpoint::link_lost(const std::string& node, std::uint64_t session) {
  impl_->post([this, node, session] { impl_->link_lost(node, session); });
}

void peer_endpoint::stop() {
  if (!impl_->thread.joinable()) return;
  impl_->post([this] { impl_->stop(); });
  impl_->thread.join();
}

peer_endpoint::~peer_endpoint() {
  stop();
}

}  // namespace cairn::net
