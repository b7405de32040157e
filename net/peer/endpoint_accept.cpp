#include "net/peer/endpoint_impl.hpp"
#include "net/text/wrong_port.hpp"
#include "net/tls/tls_stream.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::net {

namespace {

constexpr std::chrono::milliseconds k_pause{50};  // after running out of descriptors

}  // namespace

void peer_endpoint::impl::accept_next() {
  acceptor_.async_accept([this](const boost::system::error_code& ec, peer_socket socket) {
    if (stopped_ || ec == boost::asio::error::operation_aborted) return;
    if (!ec) {
      accepted(std::move(socket));
      return accept_next();
    }
    if (ec == boost::asio::error::connection_aborted) return accept_next();
    // Out of descriptors or memory: an immediate retry would spin.
    if (config_.log) config_.log(fmt::format("cannot accept: {}", ec.message()));
    pause_.expires_after(k_pause);
    pause_.async_wait([this](const boost::system::error_code& aborted) {
      if (!aborted && !stopped_) accept_next();
    });
  });
}

void peer_endpoint::impl::accepted(peer_socket socket) {
  boost::system::error_code ec;
  const auto remote = socket.remote_endpoint(ec);
  if (ec) return;
  if (!make_room()) {
    refused(peer_refusal::busy, true,
            fmt::format("closed {}: {} other connections have not finished their handshake",
                        name_of(remote), half_open_.size()));
    return;
  }
  set_peer_socket_options(socket, config_.limits.silence);
  auto c =
      std::make_shared<peer_connection>(io_, stream_of(std::move(socket), false), name_of(remote));
  half_open_.push_back(c);
  c->set_deadline(config_.limits.hello, [this, c = c.get()] {
    const auto self = c->shared_from_this();
    drop(self);
    refused(peer_refusal::too_slow, true,
            fmt::format("closed {}: no complete hello within {} ms", self->remote(),
                        config_.limits.hello.count()));
  });
  c->receive([this, c = c.get()](result<peer_frame> frame) {
    on_first_frame(c->shared_from_this(), std::move(frame));
  });
}

/// If there are too many unfinished connections, closes one that has sent no hello. A TLS handshake
/// takes several round trips, so choosing by age alone would let a flood evict real nodes. Prefers
/// the host with the most connections, then connections that have sent nothing, then the oldest.
bool peer_endpoint::impl::make_room() {
  if (half_open_.size() < config_.limits.half_open) return true;
  const auto host_of = [](const connection_ptr& c) {
    return std::string_view(c->remote()).substr(0, c->remote().rfind(':'));
  };
  std::map<std::string_view, std::size_t> counts;
  for (const auto& c : half_open_)
    ++counts[host_of(c)];
  const auto silent = std::ranges::max_element(half_open_, {}, [&](const connection_ptr& c) {
    return std::tuple(!c->heard(), counts[host_of(c)], !c->stream().has_begun_tls());
  });
  if (silent == half_open_.end() || (*silent)->heard()) return false;
  const auto c = *silent;
  half_open_.erase(silent);
  c->close();
  refused(peer_refusal::busy, true,
          fmt::format("closed {}, which has not sent a hello: more than {} unfinished connections",
                      c->remote(), config_.limits.half_open));
  return true;
}

/// Closes `c` and its session.
void peer_endpoint::impl::drop(const connection_ptr& c) {
  half_open_.remove(c);
  c->close();
  for (const auto& [key, s] : sessions_) {
    if (std::find(s.lanes.begin(), s.lanes.end(), c) != s.lanes.end()) {
      const auto ended = key;
      return end_session(ended);
    }
  }
}

void peer_endpoint::impl::turn_away(const connection_ptr& c, peer_refusal why, std::string reason,
                                    std::string_view who) {
  const auto line =
      fmt::format("refused {}{}{}: {}", who.empty() ? "" : "node ", who,
                  fmt::format(fmt::runtime(who.empty() ? "{}" : " at {}"), c->remote()), reason);
  // Every restart meets `busy`. The dialler logs it if it lasts.
  refused(why, true, why == peer_refusal::busy ? "" : line);
  half_open_.remove(c);
  c->send_and_close(own_refusal(why, std::move(reason)));
}

void peer_endpoint::impl::on_first_frame(const connection_ptr& c, result<peer_frame> frame) {
  if (!frame) {
    const bool is_foreign =
        frame.code() == errc::invalid_argument && !c->unexpected().starts_with("CAIRN");
    if ((is_foreign && starts_like_http(c->unexpected())) ||
        c->stream().tls_failure() == tls_stream::k_plain_http) {
      half_open_.remove(c);
      c->send_and_close(wrong_port_answer("peer", config_.http_url ? config_.http_url() : ""));
    } else {
      drop(c);
    }
    if (const auto why = c->stream().tls_failure(); !why.empty()) {
      refused(peer_refusal::tls, true, fmt::format("closed {}: TLS failed: {}", c->remote(), why));
    } else if (frame.code() == errc::invalid_argument) {
      refused(
          peer_refusal::not_a_peer, true,
          fmt::format("closed {}: {}", c->remote(),
                      starts_like_tls(c->unexpected()) ? k_unexpected_tls
                                                       : std::string_view(frame.error().detail)));
    }
    return;
  }
  if (frame->header.version != k_peer_version) {
    return turn_away(c, peer_refusal::version,
                     fmt::format("unsupported peer protocol version {}: expected {}",
                                 frame->header.version, k_peer_version));
  }
  if (frame->header.type != peer_frame_type::hello)
    return turn_away(c, peer_refusal::bad_hello, "the first frame is not a hello");
  auto hello = decode_hello(frame->body);
  if (!hello) return turn_away(c, peer_refusal::bad_hello, hello.error().detail);
  complete_address(*hello, c->remote());
  on_hello(c, std::move(*hello));
}

void peer_endpoint::impl::on_hello(const connection_ptr& c, peer_hello hello) {
  if ((hello.capabilities & k_peer_probe) != 0 && !is_observer(hello))
    return answer_probe(c, hello);
  auto against = object_to(hello, *c);
  if (against.why == peer_refusal::none && hello.lane == 0 && !is_observer(hello))
    against = object_to_newcomer(hello);
  if (against.why != peer_refusal::none)
    return turn_away(c, against.why, std::move(against.reason), hello.node_id);
  if (hello.lane != 0) return add_lane(c, std::move(hello));
  if (is_observer(hello)) return begin_observer(c, std::move(hello));
  begin_session(c, std::move(hello));
}

void peer_endpoint::impl::answer_probe(const connection_ptr& c, const peer_hello& hello) {
  if (auto why = objection_to_certificate(hello, *c); !why.empty())
    return turn_away(c, peer_refusal::tls, std::move(why), hello.node_id);
  auto welcome = own_hello(0, hello.session);
  const auto standing = config_.guard ? config_.guard->standing() : peer_standing::member;
  if (standing == peer_standing::undecided) welcome.capabilities |= k_peer_undecided;
  if (standing == peer_standing::resigned) welcome.capabilities |= k_peer_resigned;
  half_open_.remove(c);
  c->send_and_close(encode_hello(peer_frame_type::welcome, welcome));
}

/// Why the observer with this `hello` is refused; empty: it is accepted.
std::string peer_endpoint::impl::objection_to_observer(const peer_hello& hello) const {
  const auto& id = hello.node_id;
  std::size_t others = 0;
  bool taken = table_.busy(id) || targets_.count(id) != 0;
  for (const auto& [other, one] : observers_) {
    if (other != id) ++others;
    // A lost link of the same observer is replaced.
    if (other == id && one.data_id != hello.data_id) taken = true;
  }
  for (const auto& [key, s] : sessions_)
    if (key.first != id && is_observer(s.hello)) ++others;
  if (taken) return fmt::format("the id {} is in use; an observer must choose a unique one", id);
  if (others >= config_.limits.observers) {
    return fmt::format(
        "node {} already has {} observers, the maximum: close one or connect to another node",
        config_.self.node_id, others);
  }
  return {};
}

void peer_endpoint::impl::begin_observer(const connection_ptr& c, peer_hello hello) {
  auto against = objection_to_observer(hello);
  if (!against.empty())
    return turn_away(c, peer_refusal::observer, std::move(against), hello.node_id);
  open_session(c, std::move(hello));
}

void peer_endpoint::impl::begin_session(const connection_ptr& c, peer_hello hello) {
  const auto verdict = table_.judge(hello, clock::now());
  if (verdict.refuse == peer_refusal::data_directory) {
    return turn_away(c, verdict.refuse,
                     fmt::format("another node with the id {} is linked: node ids must be unique",
                                 hello.node_id),
                     hello.node_id);
  }
  if (verdict.refuse != peer_refusal::none) {
    return turn_away(c, verdict.refuse,
                     verdict.refuse == peer_refusal::crossed
                         ? "both nodes dialled at the same time, and the other dial wins"
                         : "already linked",
                     hello.node_id);
  }
  if (verdict.give_up_dial) give_up_dial(hello.node_id);
  const auto node = hello.node_id;
  const auto session = hello.session;
  open_session(c, std::move(hello));
  table_.session_begins(node, session);
}

/// Accepts the first lane of a session.
void peer_endpoint::impl::open_session(const connection_ptr& c, peer_hello hello) {
  // A new session replaces an unfinished one.
  for (auto i = sessions_.begin(); i != sessions_.end(); ++i) {
    if (i->first.first == hello.node_id) {
      const auto ended = i->first;
      end_session(ended);
      break;
    }
  }
  const session_key key{hello.node_id, hello.session};
  auto& s = sessions_[key];
  s.hello = hello;
  s.lanes[0] = c;
  s.transports[0] = hello.transport;
  c->send(encode_hello(peer_frame_type::welcome, own_hello(0, hello.session)),
          [this, c = c.get()](bool ok) {
            const auto self = c->shared_from_this();
            if (!ok) return drop(self);
            // The dialler now connects the other lane or closes this one.
            self->watch([this, c] { lane_spoke(c->shared_from_this()); });
          });
}

/// The dialler has closed, possibly after sending a reason.
void peer_endpoint::impl::lane_spoke(const connection_ptr& c) {
  for (const auto& [key, s] : sessions_) {
    if (s.lanes[0] != c) continue;
    const auto ended = key;
    end_session(ended, c);
    break;
  }
  c->receive([this, c = c.get()](result<peer_frame> frame) {
    const auto self = c->shared_from_this();
    drop(self);
    if (!frame || frame->header.type != peer_frame_type::refusal) return;
    const auto note = decode_refusal(frame->body);
    if (!note) return;
    if (note->why == peer_refusal::busy) return;
    refused(note->why, true, fmt::format("{} refused the link: {}", self->remote(), note->reason));
  });
}

void peer_endpoint::impl::add_lane(const connection_ptr& c, peer_hello hello) {
  const session_key key{hello.node_id, hello.session};
  const auto found = sessions_.find(key);
  if (found == sessions_.end() || found->second.hello.incarnation != hello.incarnation ||
      is_observer(found->second.hello) != is_observer(hello) ||
      found->second.lanes[0]->stream().certificate().subject != c->stream().certificate().subject ||
      found->second.lanes.at(hello.lane)) {
    return turn_away(c, peer_refusal::bad_hello, "a lane of an unknown session", hello.node_id);
  }
  found->second.lanes.at(hello.lane) = c;
  found->second.transports.at(hello.lane) = hello.transport;
  c->send(encode_hello(peer_frame_type::welcome, own_hello(hello.lane, hello.session)),
          [this, c = c.get(), key](bool ok) {
            if (!ok) return drop(c->shared_from_this());
            session_done(key);
          });
}

void peer_endpoint::impl::session_done(const session_key& key) {
  const auto found = sessions_.find(key);
  if (found == sessions_.end()) return;
  auto s = std::move(found->second);
  sessions_.erase(found);
  table_.session_ends(key.first, key.second);
  for (const auto& lane : s.lanes)
    half_open_.remove(lane);
  hand_over(s.hello, false, s.lanes, s.transports);
}

/// Closes all lanes except `keep`.
void peer_endpoint::impl::end_session(const session_key& key, const connection_ptr& keep) {
  const auto found = sessions_.find(key);
  if (found == sessions_.end()) return;
  const auto lanes = std::move(found->second.lanes);
  sessions_.erase(found);
  table_.session_ends(key.first, key.second);
  for (const auto& lane : lanes) {
    if (!lane || lane == keep) continue;
    half_open_.remove(lane);
    lane->close();
  }
  wake_targets(key.first);
}

}  // namespace cairn::net
