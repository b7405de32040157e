#include "actors/peer/peer_plane.hpp"

#include "actors/peer/envelope_inspect.hpp"
#include "actors/peer/peer_scribe.hpp"
#include "actors/wire/body_compressor.hpp"

#include <algorithm>
#include <caf/actor_companion.hpp>
#include <caf/actor_registry.hpp>
#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/io/basp_broker.hpp>
#include <caf/io/middleman.hpp>
#include <caf/send.hpp>
#include <fmt/format.h>
#include <latch>
#include <mutex>
#include <set>
#include <unistd.h>

namespace cairn::actors {

namespace {

/// Overhead of an envelope: BASP header, forwarding byte, type id.
constexpr std::size_t k_around_envelope_bytes = k_basp_header_bytes + 4;
/// BASP identifies the published actor by this number; there is no such port.
constexpr std::uint16_t k_published_port = 1;
/// Kind, process id, host.
constexpr std::size_t k_caf_node_bytes = 25;
constexpr std::size_t k_caf_node_tag_bytes = 1;
constexpr std::size_t k_transport_bytes = k_caf_node_bytes + sizeof(std::uint64_t);

struct plane_settings : caf::actor_system_config {
  explicit plane_settings(const peer_plane_config& config) {
    plane_loop::load(*this, *config.home);
    set("caf.scheduler.policy", "sharing");
    set("caf.scheduler.max-threads", 1);
    set("caf.logger.console.verbosity", "quiet");
    set("caf.logger.file.verbosity", "quiet");
    set("caf.middleman.attach-utility-actors", true);
    // Deserialize on the reading thread: it only copies bytes, while another thread would cost a
    // wake-up.
    set("caf.middleman.workers", std::size_t{0});
    set("caf.middleman.heartbeat-interval", caf::timespan(config.heartbeat));
    set("caf.middleman.connection-timeout", caf::timespan(config.silence));
  }
};

template <class... Ts>
std::string serialized(caf::actor_system& system, const Ts&... values) {
  caf::byte_buffer out;
  caf::binary_serializer sink(system, out);
  const bool ok = (sink.apply(values) && ...);
  CAIRN_CHECK(ok, "cannot serialize a CAF node id");
  return {reinterpret_cast<const char*>(out.data()), out.size()};
}

/// Keeps an envelope's head and counts its bytes as queued until CAF releases it.
struct ticket {
  ticket(std::shared_ptr<peer_waiting> counted, std::size_t bytes, shared_bytes head)
      : waiting(std::move(counted)), size(bytes), kept(std::move(head)) {}
  ~ticket() { waiting->in_mailbox.fetch_sub(size, std::memory_order_relaxed); }
  ticket(const ticket&) = delete;
  ticket& operator=(const ticket&) = delete;

  std::shared_ptr<peer_waiting> waiting;
  std::size_t size;
  shared_bytes kept;
};

class plane;

/// A channel's reference to its plane, which may end first.
struct plane_inlet {
  std::mutex mutex;
  plane* owner = nullptr;  // guarded by mutex; null: the plane has ended
};

class channel : public peer_channel, public std::enable_shared_from_this<channel> {
public:
  channel(std::shared_ptr<plane_inlet> inlet, peer_attachment what, const peer_plane_config& limits)
      : inlet_(std::move(inlet)),
        what_(std::move(what)),
        compresses_(what_.compresses),
        frame_bytes_max_(what_.role == peer_role::observed ? limits.observer_frame_bytes_max
                                                           : limits.frame_bytes_max),
        waiting_bytes_max_(what_.role == peer_role::observer ? limits.observer_waiting_bytes_max
                                                             : limits.waiting_bytes_max) {}

  bool send(peer_envelope envelope) override;
  [[nodiscard]] peer_flow flow() const override { return waiting_->flow(); }
  void close(std::string reason) override;

private:
  friend class plane;

  const std::shared_ptr<plane_inlet> inlet_;
  peer_attachment what_;  // plane's strand
  const bool compresses_;
  std::atomic<std::size_t> queued_ = 0;  // envelopes that wait for the plane's strand
  const std::size_t frame_bytes_max_;
  const std::size_t waiting_bytes_max_;
  std::shared_ptr<peer_waiting> waiting_ = std::make_shared<peer_waiting>();
  caf::intrusive_ptr<peer_scribe> scribe_;  // plane's strand; null: not attached
  std::string closed_;   // plane's strand; the reason, if closed before it was attached
  bool over_ = false;    // plane's strand
  bool is_cut_ = false;  // plane's strand; it is about to be closed
  std::mutex mutex_;
  caf::actor remote_;  // guarded by mutex_; null: not connected
};

class plane : public peer_plane {
public:
  explicit plane(peer_plane_config config)
      : config_(std::move(config)), settings_(config_), system_(settings_) {}
  ~plane() override {
    stop();
    // If the registry held the last reference, destroying the actor would lock the registry twice.
    system_.registry().erase(published_.id());
  }
  plane(const plane&) = delete;
  plane& operator=(const plane&) = delete;

  void begin();
  [[nodiscard]] const std::string& transport() const override { return transport_; }
  [[nodiscard]] std::shared_ptr<peer_channel> attach(peer_attachment what) override;
  void stop() override;

  template <class F>
  void post(F work) {
    system_.middleman().backend().post(std::move(work));
  }
  void close_now(channel& c, const std::string& reason);
  void compress_and_send(const std::shared_ptr<channel>& c, const caf::actor& to,
                         peer_envelope envelope);

private:
  [[nodiscard]] bool expand(peer_envelope& envelope);
  void close_all(const std::shared_ptr<std::latch>& ended);
  void end_basp();
  void attach_now(const std::shared_ptr<channel>& c);
  [[nodiscard]] bool may_displace(const channel& fresh, caf::io::connection_handle earlier) const;
  void greeted(channel& c, const caf::node_id& node, caf::actor_id actor);
  void lost(const std::shared_ptr<channel>& c, const std::string& reason);
  void give_up(channel& c, const std::string& reason);
  [[nodiscard]] std::string handshake_of(const caf::node_id& node, caf::actor_id actor,
                                         bool server);
  [[nodiscard]] plane_loop& loop() {
    return dynamic_cast<plane_loop&>(system_.middleman().backend());
  }

  peer_plane_config config_;
  plane_settings settings_;
  caf::actor_system system_;
  caf::actor basp_handle_;
  caf::io::basp_broker* basp_ = nullptr;  // kept by basp_handle_
  caf::actor published_;
  caf::actor_companion* companion_ = nullptr;  // kept by published_
  std::string transport_;
  const std::shared_ptr<plane_inlet> inlet_ = std::make_shared<plane_inlet>();
  bool ended_ = false;                                       // plane's strand
  std::set<std::shared_ptr<channel>> open_;                  // plane's strand
  wire::body_compressor compressor_{config_.thread_cpu_ns};  // plane's strand
  std::atomic<std::size_t> queued_ = 0;                      // the sum of all channels
};

// --- channel -------------------------------------------------------------------------------------

bool channel::send(peer_envelope envelope) {
  const auto bytes = peer_envelope_bytes(envelope);
  if (bytes == 0 || bytes + 4 > frame_bytes_max_) return false;
  const auto size = static_cast<std::size_t>(bytes) + k_around_envelope_bytes;
  const auto before = waiting_->in_mailbox.fetch_add(size, std::memory_order_relaxed) +
                      waiting_->in_buffer.load(std::memory_order_relaxed);
  // From here on the ticket decreases the count.
  auto counted = std::make_shared<ticket>(waiting_, size, std::move(envelope.head));
  if (before + size > waiting_bytes_max_) return false;
  const auto head = counted->kept.span();
  envelope.head = shared_bytes(std::move(counted), head);
  caf::actor to;
  {
    const std::lock_guard lock(mutex_);
    to = remote_;
  }
  if (!to) return false;
  // A small one must not overtake those that are being compressed.
  if (!compresses_ || (queued_ == 0 && !wire::body_compressor::may_compress(envelope))) {
    caf::anon_send(to, std::move(envelope));
    return true;
  }
  const std::lock_guard lock(inlet_->mutex);
  if (inlet_->owner == nullptr) return false;
  inlet_->owner->compress_and_send(shared_from_this(), to, std::move(envelope));
  return true;
}

void channel::close(std::string reason) {
  const std::lock_guard lock(inlet_->mutex);
  if (inlet_->owner == nullptr) return;
  inlet_->owner->post([owner = inlet_->owner, self = shared_from_this(),
                       reason = std::move(reason)] { owner->close_now(*self, reason); });
}

// --- plane: compression --------------------------------------------------------------------------

void plane::compress_and_send(const std::shared_ptr<channel>& c, const caf::actor& to,
                              peer_envelope envelope) {
  ++c->queued_;
  ++queued_;
  post([this, c, to, envelope = std::move(envelope)]() mutable {
    if (!c->over_ && wire::body_compressor::may_compress(envelope)) {
      const std::uint64_t plain_bytes = peer_envelope_bytes(envelope);
      const shared_bytes counted = envelope.head;  // it holds the ticket
      const auto now = std::chrono::steady_clock::now().time_since_epoch();
      compressor_.compress(envelope, static_cast<std::uint64_t>(now / std::chrono::nanoseconds(1)));
      const auto both =
          std::make_shared<std::pair<shared_bytes, shared_bytes>>(counted, envelope.head);
      envelope.head = shared_bytes(both, both->second.span());
      if (config_.saved) config_.saved(plain_bytes - peer_envelope_bytes(envelope));
    }
    if (!c->over_) caf::anon_send(to, std::move(envelope));
    --c->queued_;
    if (--queued_ == 0) compressor_.forget();
  });
}

/// False: it is invalid, and its link ends.
bool plane::expand(peer_envelope& envelope) {
  const auto from = std::ranges::find_if(
      open_, [&](const auto& one) { return one->what_.node == envelope.sender; });
  // What follows an invalid envelope must not be taken without it.
  if (from != open_.end() && (*from)->is_cut_) return false;
  if (envelope.kind != peer_kind::compressed) return true;
  const status done = wire::expand(envelope, config_.frame_bytes_max);
  if (done || from == open_.end()) return done.ok();
  const std::shared_ptr<channel> c = *from;
  if (c->what_.noted) c->what_.noted(frame_event::cut);
  c->is_cut_ = true;
  // BASP is still reading from it.
  post([this, c, why = done.error().detail] { close_now(*c, "it sent " + why); });
  return false;
}

// --- plane: start and shutdown -------------------------------------------------------------------

void plane::begin() {
  auto& middleman = system_.middleman();
  basp_handle_ = middleman.named_broker<caf::io::basp_broker>("BASP");
  basp_ = static_cast<caf::io::basp_broker*>(caf::actor_cast<caf::abstract_actor*>(basp_handle_));
  published_ = system_.spawn<caf::actor_companion, caf::hidden>();
  companion_ =
      static_cast<caf::actor_companion*>(caf::actor_cast<caf::abstract_actor*>(published_));
  companion_->on_enqueue([this](caf::mailbox_element_ptr message) {
    if (message->payload.match_elements<peer_envelope>() &&
        expand(message->payload.get_mutable_as<peer_envelope>(0)))
      config_.deliver(std::move(message));
  });
  // BASP looks up receivers by number.
  system_.registry().put(published_.id(), caf::actor_cast<caf::strong_actor_ptr>(published_));
  const auto node = serialized(system_, system_.node());
  CAIRN_CHECK(node.size() == k_caf_node_bytes, "a CAF node id of {} bytes", node.size());
  transport_ = node + serialized(system_, std::uint64_t{published_.id()});
  const std::lock_guard lock(inlet_->mutex);
  inlet_->owner = this;
}

void plane::stop() {
  {
    const std::lock_guard lock(inlet_->mutex);
    if (std::exchange(inlet_->owner, nullptr) == nullptr) return;
  }
  companion_->on_enqueue(nullptr);
  const auto ended = std::make_shared<std::latch>(1);
  post([this, ended] {
    ended_ = true;
    close_all(ended);
  });
  ended->wait();
}

/// BASP closes a new connection only after it has processed it, so this may take several rounds of
/// the event loop.
void plane::close_all(const std::shared_ptr<std::latch>& ended) {
  const auto open = open_;
  for (const auto& c : open)
    close_now(*c, "this node is stopping");
  // After the events that closing has queued, see lost().
  post([this, ended] {
    post([this, ended] {
      post([this, ended] {
        if (!open_.empty()) return close_all(ended);
        end_basp();
        ended->count_down();
      });
    });
  });
}

/// Ends BASP like the middleman does, and also closes its mailbox. CAF 0.18.7 forgets this, because
/// abstract_broker::cleanup() skips scheduled_actor's cleanup. A later heartbeat tick would then
/// stay in the open mailbox. Its sender is the broker, so both would keep each other alive and
/// leak.
void plane::end_basp() {
  basp_->context(&loop());
  basp_->quit();
  basp_->finalize();
  basp_->caf::scheduled_actor::cleanup(caf::error{}, &loop());
}

// --- plane: attaching ----------------------------------------------------------------------------

std::string plane::handshake_of(const caf::node_id& node, caf::actor_id actor, bool server) {
  if (!server) return serialized(system_, node);
  const std::vector<std::string> applications{"generic-caf-app"};
  return serialized(system_, node, applications, std::uint64_t{actor}, std::set<std::string>{});
}

std::shared_ptr<peer_channel> plane::attach(peer_attachment what) {
  const int descriptor = what.descriptor;
  auto c = std::make_shared<channel>(inlet_, std::move(what), config_);
  const std::lock_guard lock(inlet_->mutex);
  if (inlet_->owner == nullptr) {
    ::close(descriptor);
    return c;
  }
  post([this, c] { attach_now(c); });
  return c;
}

void plane::give_up(channel& c, const std::string& reason) {
  ::close(c.what_.descriptor);
  c.over_ = true;
  if (c.what_.lost) c.what_.lost(reason);
}

/// A process that lost its link creates a new one over the same plane, which replaces the old one.
/// Observers must not replace the connection of another process this way.
bool plane::may_displace(const channel& fresh, caf::io::connection_handle earlier) const {
  if (fresh.what_.role != peer_role::observer) return true;
  return std::none_of(open_.begin(), open_.end(), [&](const auto& other) {
    return other->scribe_ && other->scribe_->hdl() == earlier &&
           other->what_.node != fresh.what_.node;
  });
}

void plane::attach_now(const std::shared_ptr<channel>& c) {
  if (ended_) return give_up(*c, "this node is stopping");
  if (!c->closed_.empty()) return give_up(*c, c->closed_);
  const auto& transport = c->what_.transport;
  if (transport.size() != k_transport_bytes ||
      transport.compare(0, k_caf_node_tag_bytes, transport_, 0, k_caf_node_tag_bytes) != 0) {
    return give_up(*c, "invalid transport field in the hello");
  }
  caf::node_id node;
  std::uint64_t actor = 0;
  caf::binary_deserializer source(system_, transport.data(), transport.size());
  if (!source.apply(node) || !source.apply(actor) || !node || node == system_.node() || actor == 0)
    return give_up(*c, "the transport field in the hello does not name another node");
  if (const auto earlier = basp_->instance.tbl().lookup_direct(node)) {
    if (!may_displace(*c, *earlier))
      return give_up(*c, "the transport field in the hello belongs to another link");
    basp_->connection_cleanup(*earlier, caf::sec::none);
    basp_->close(*earlier);
  }
  peer_frame_filter filter({.dialled = c->what_.dialled,
                            .handshake = handshake_of(node, actor, c->what_.dialled),
                            .published = published_.id(),
                            .message_data = caf::make_message_id().integer_value(),
                            .envelope_type = caf::first_custom_type_id,  // see type_ids.hpp
                            .frame_bytes_max = c->what_.role == peer_role::observer
                                                   ? config_.observer_frame_bytes_max
                                                   : config_.frame_bytes_max,
                            .role = c->what_.role,
                            .sender = c->what_.node,
                            .own_cluster = config_.own_cluster,
                            .noted = c->what_.noted});
  const std::weak_ptr<channel> weak = c;
  c->scribe_ = caf::make_counted<peer_scribe>(
      loop(), c->what_.descriptor, std::move(filter), c->waiting_,
      peer_scribe::events{.greeted =
                              [this, weak, node, actor](peer_scribe&) {
                                if (const auto kept = weak.lock()) greeted(*kept, node, actor);
                              },
                          .lost =
                              [this, weak](const std::string& reason) {
                                if (const auto kept = weak.lock()) lost(kept, reason);
                              }});
  open_.insert(c);
  // Sets the latest contact to now, or BASP's next tick would treat the connection as timed out.
  basp_->set_context(c->scribe_->hdl());
  caf::io::scribe_ptr scribe = c->scribe_;
  if (c->what_.dialled) {
    caf::anon_send(basp_handle_, caf::connect_atom_v, std::move(scribe), k_published_port);
  } else {
    caf::anon_send(basp_handle_, caf::publish_atom_v, std::move(scribe), k_published_port,
                   caf::actor_cast<caf::strong_actor_ptr>(published_), std::set<std::string>{});
  }
}

void plane::greeted(channel& c, const caf::node_id& node, caf::actor_id actor) {
  if (!basp_->instance.tbl().lookup_direct(node))
    return;                      // BASP refused the connection and closes it
  basp_->set_last_hop(nullptr);  // thread-local, and left over from whatever ran here before
  const auto proxy = basp_->instance.proxies().get_or_put(node, actor);
  {
    const std::lock_guard lock(c.mutex_);
    c.remote_ = caf::actor_cast<caf::actor>(proxy);
  }
  if (c.what_.ready) c.what_.ready();
}

void plane::lost(const std::shared_ptr<channel>& c, const std::string& reason) {
  if (std::exchange(c->over_, true)) return;
  {
    const std::lock_guard lock(c->mutex_);
    c->remote_ = nullptr;
  }
  open_.erase(c);
  // Keep the socket open until BASP has processed pending events with the same descriptor number.
  post([this, scribe = std::exchange(c->scribe_, nullptr)]() mutable {
    post([kept = std::move(scribe)] {});
  });
  auto tell = std::exchange(c->what_.lost, nullptr);
  c->what_.ready = nullptr;
  c->what_.noted = nullptr;
  if (tell) tell(reason);
}

void plane::close_now(channel& c, const std::string& reason) {
  if (c.over_) return;
  if (!c.scribe_) {  // not attached yet
    c.closed_ = reason;
    return;
  }
  const auto scribe = c.scribe_;  // keep a reference, because lost() releases the channel's
  basp_->connection_cleanup(scribe->hdl(), caf::sec::none);
  scribe->cut(reason);
}

}  // namespace

std::unique_ptr<peer_plane> peer_plane::start(peer_plane_config config) {
  auto made = std::make_unique<plane>(std::move(config));
  made->begin();
  return made;
}

}  // namespace cairn::actors
