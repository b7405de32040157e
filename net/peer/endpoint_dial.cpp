#include "net/peer/endpoint_impl.hpp"
#include "net/text/host_port.hpp"

#include <algorithm>
#include <boost/asio/connect.hpp>
#include <fmt/format.h>

namespace cairn::net {

namespace {

/// `busy` is normal after a restart, and is logged only after this many dials in a row.
constexpr unsigned k_quiet_busy_dials = 4;

}  // namespace

void peer_endpoint::impl::connect(const std::string& node, const std::string& address) {
  if (stopped_ || node == config_.self.node_id) return;
  const auto& key = node.empty() ? address : node;
  auto& slot = targets_[key];
  if (slot && slot->address == address) return;
  if (!slot) slot = std::make_unique<target>(io_);
  slot->node = node;
  slot->address = address;
  slot->failures = 0;
  slot->answered = false;
  if (slot->trying) {  // it may use the old address
    end_attempt(slot->trying);
    slot->trying = nullptr;
  }
  schedule(key, true);
}

void peer_endpoint::impl::forget(const std::string& name) {
  const auto found = targets_.find(name);
  if (found == targets_.end()) return;
  found->second->timer.cancel();
  if (found->second->trying) end_attempt(found->second->trying);
  newcomers_.forget(name);
  targets_.erase(found);
}

void peer_endpoint::impl::members_known(std::promise<void> dialled) {
  members_known_ = true;
  first_dials_ = std::move(dialled);
  report_first_dials();
}

void peer_endpoint::impl::report_first_dials() {
  if (!first_dials_) return;
  for (const auto& [key, t] : targets_)
    if (!t->node.empty() && !t->answered && table_.find(t->node) == nullptr) return;
  first_dials_->set_value();
  first_dials_.reset();
}

bool peer_endpoint::impl::satisfied(const target& t) const {
  const auto& node = t.node.empty() ? t.met : t.node;
  return !node.empty() && table_.busy(node);
}

/// Schedules the next dial; immediately if `soon` and nothing has failed.
void peer_endpoint::impl::schedule(const std::string& key, bool soon) {
  const auto found = targets_.find(key);
  if (stopped_ || found == targets_.end()) return;
  auto& t = *found->second;
  if (t.trying || satisfied(t)) return;
  const auto& limits = config_.limits;
  std::chrono::milliseconds wait{0};
  if (!soon || t.failures > 0) {
    const unsigned doublings = std::min(t.failures, 10U);
    wait = jittered(std::min(limits.backoff_min * (1U << doublings), limits.backoff_max));
  }
  t.timer.expires_after(wait);
  t.timer.async_wait([this, key](const boost::system::error_code& ec) {
    if (!ec) dial(key);
  });
}

/// Called when a session of `node` has ended without a link.
void peer_endpoint::impl::wake_targets(const std::string& node) {
  for (auto& [key, t] : targets_)
    if (t->node == node || t->met == node) schedule(key, false);
}

void peer_endpoint::impl::dial(const std::string& key) {
  const auto found = targets_.find(key);
  if (stopped_ || found == targets_.end()) return;
  auto& t = *found->second;
  if (t.trying || satisfied(t)) return;
  auto a = std::make_shared<attempt>(io_);
  a->session = random_();
  a->node = t.node;
  t.trying = a;
  const host_and_port to(t.address);
  if (to.host.empty() || to.port.empty()) {
    return fail(key, a, peer_refusal::policy,
                fmt::format("invalid peer address '{}': expected host:port", t.address));
  }
  a->deadline.expires_after(config_.limits.dial);
  a->deadline.async_wait([this, key, a, address = t.address](const boost::system::error_code& ec) {
    if (ec || a->over) return;
    fail(key, a, peer_refusal::unreachable,
         fmt::format("cannot {} {} within {} ms", a->resolved ? "connect to" : "resolve",
                     a->resolved ? key : address, config_.limits.dial.count()));
  });
  lookups_.find(t.address, [this, key, a, address = t.address](const auto& answer) {
    if (a->over) return;
    if (answer) return resolved(key, a, *answer);
    fail(key, a, peer_refusal::unreachable,
         fmt::format("cannot resolve {}: {}", address, answer.error().detail));
  });
}

void peer_endpoint::impl::resolved(const std::string& key, const attempt_ptr& a,
                                   name_lookups::endpoints found) {
  a->resolved = true;
  // An address that never answers uses up the attempt, so each attempt begins with another one.
  const auto first = static_cast<std::ptrdiff_t>(targets_.at(key)->failures % found.size());
  std::ranges::rotate(found, found.begin() + first);
  boost::asio::async_connect(
      a->socket, found,
      [this, key, a](const boost::system::error_code& ec, const tcp::endpoint& where) {
        if (a->over) return;
        if (ec) {
          return fail(key, a, peer_refusal::unreachable,
                      fmt::format("cannot connect to {}: {}", key, ec.message()));
        }
        a->where = where;
        connected(key, a, 0);
      });
}

void peer_endpoint::impl::connected(const std::string& key, const attempt_ptr& a,
                                    std::size_t lane) {
  set_peer_socket_options(a->socket, config_.limits.silence);
  a->deadline.cancel();
  auto c = std::make_shared<peer_connection>(io_, stream_of(std::move(a->socket), true), key);
  a->lanes.at(lane) = c;
  if (lane == 0) {
    // The peer may have started a session while we were connecting.
    if (!a->node.empty() && table_.busy(a->node)) return fail(key, a, peer_refusal::none, {});
    if (!a->node.empty()) {
      table_.dial_begins(a->node);
      a->in_table = true;
    }
  }
  c->set_deadline(config_.limits.hello, [this, key, a] {
    if (a->over) return;
    fail(key, a, peer_refusal::too_slow,
         fmt::format("{} did not answer a hello within {} ms", key, config_.limits.hello.count()));
  });
  c->send(encode_hello(peer_frame_type::hello, own_hello(lane, a->session)),
          [this, key, a, lane](bool ok) {
            if (a->over) return;
            if (!ok) return on_answer(key, a, lane, error{errc::unavailable, "closed by the peer"});
            a->lanes.at(lane)->receive([this, key, a, lane](result<peer_frame> frame) {
              if (!a->over) on_answer(key, a, lane, std::move(frame));
            });
          });
}

void peer_endpoint::impl::dial_next_lane(const std::string& key, const attempt_ptr& a,
                                         std::size_t lane) {
  a->socket = peer_socket(io_);
  a->deadline.expires_after(config_.limits.dial);
  a->deadline.async_wait([this, key, a](const boost::system::error_code& ec) {
    if (ec || a->over) return;
    fail(key, a, peer_refusal::unreachable,
         fmt::format("cannot connect the second lane to {}", key));
  });
  a->socket.async_connect(a->where, [this, key, a, lane](const boost::system::error_code& ec) {
    if (a->over) return;
    if (ec) {
      return fail(key, a, peer_refusal::unreachable,
                  fmt::format("cannot connect the second lane to {}: {}", key, ec.message()));
    }
    connected(key, a, lane);
  });
}

void peer_endpoint::impl::on_answer(const std::string& key, const attempt_ptr& a, std::size_t lane,
                                    result<peer_frame> frame) {
  if (const auto why = a->lanes.at(lane)->stream().tls_failure(); !why.empty()) {
    return fail(key, a, peer_refusal::tls, fmt::format("no link to {}: TLS failed: {}", key, why));
  }
  if (frame.code() == errc::invalid_argument) {
    const bool is_http = a->lanes.at(lane)->unexpected().starts_with("HTTP/");
    return fail(
        key, a, peer_refusal::not_a_peer,
        fmt::format("no link to {}: {}; give the node's peer port, the address of its --peer", key,
                    is_http ? "this is an HTTP port, or one for another client protocol"
                            : frame.error().detail));
  }
  if (!frame) {
    return fail(key, a, peer_refusal::unreachable,
                fmt::format("no link to {}: {}{}", key, frame.error().detail,
                            tls_ ? "" : "; if it uses TLS, this side needs certificates too"));
  }
  if (frame->header.type == peer_frame_type::refusal) {
    auto note = decode_refusal(frame->body);
    if (!note) {
      return fail(key, a, peer_refusal::bad_hello,
                  fmt::format("no link to {}: {}", key, note.error().detail));
    }
    return on_refusal(key, a, lane, *note);
  }
  if (frame->header.version != k_peer_version || frame->header.type != peer_frame_type::welcome) {
    return fail(key, a, peer_refusal::version,
                fmt::format("no link to {}: it uses peer protocol version {}, this node {}", key,
                            frame->header.version, k_peer_version));
  }
  auto welcome = decode_hello(frame->body);
  if (!welcome || welcome->lane != lane || welcome->session != a->session) {
    return fail(key, a, peer_refusal::bad_hello,
                fmt::format("no link to {}: {}", key,
                            welcome ? "its answer is for another session"
                                    : welcome.error().detail.c_str()));
  }
  on_welcome(key, a, lane, std::move(*welcome));
}

/// Anybody may listen at an address that a member once had, and some refusals stop this
/// node. So they count only from the member itself, at its stored address.
void peer_endpoint::impl::on_refusal(const std::string& key, const attempt_ptr& a, std::size_t lane,
                                     const peer_refusal_note& note) {
  const std::string member = targets_.at(key)->node;
  const bool same_cluster = note.cluster_id == config_.cluster_id();
  const bool disowns = same_cluster
                           ? note.why == peer_refusal::copy || note.why == peer_refusal::removed
                           : note.why == peer_refusal::replaced;
  if (disowns && config_.guard && !member.empty() && note.node_id == member) {
    peer_hello sender;
    sender.node_id = member;
    if (objection_to_certificate(sender, *a->lanes.at(lane)).empty())
      config_.guard->on_disowned(note.why, member, note.reason);
  }
  fail(key, a, note.why,
       fmt::format("{} refused the link ({}): {}", key, to_string(note.why), note.reason));
}

void peer_endpoint::impl::on_welcome(const std::string& key, const attempt_ptr& a, std::size_t lane,
                                     peer_hello welcome) {
  auto& t = *targets_.at(key);
  a->transports.at(lane) = welcome.transport;
  if (lane + 1 == k_peer_lane_count) {
    const bool same = welcome.node_id == a->remote.node_id &&
                      welcome.incarnation == a->remote.incarnation &&
                      objection_to_certificate(a->remote, *a->lanes.at(lane)).empty();
    if (same) return attempt_done(key, a);
    return fail(key, a, peer_refusal::bad_hello,
                fmt::format("no link to {}: its lanes lead to different processes", key));
  }
  auto against = object_to(welcome, *a->lanes.at(lane));
  if (against.why == peer_refusal::none && is_observer(welcome))
    against = {peer_refusal::observer, "an observer answered instead of a node"};
  if (against.why == peer_refusal::none && !t.node.empty() && t.node != welcome.node_id) {
    against = {peer_refusal::unexpected_node,
               fmt::format("dialled node {} at {}, but node {} answered", t.node, t.address,
                           welcome.node_id)};
  }
  // Only the stored address vouches for a process.
  if (against.why == peer_refusal::none && t.node.empty() && !table_.busy(welcome.node_id))
    against = object_to_newcomer(welcome);
  if (against.why != peer_refusal::none) {
    a->lanes.at(lane)->send_and_close(own_refusal(against.why, against.reason));
    return fail(key, a, against.why, fmt::format("no link to {}: {}", key, against.reason));
  }
  if (t.node.empty()) {
    t.met = welcome.node_id;
    if (!table_.dial_goes_first(welcome.node_id)) return fail(key, a, peer_refusal::none, {});
    a->node = welcome.node_id;
    table_.dial_begins(a->node);
    a->in_table = true;
  }
  complete_address(welcome, name_of(a->where));
  a->remote = std::move(welcome);
  dial_next_lane(key, a, lane + 1);
}

void peer_endpoint::impl::attempt_done(const std::string& key, const attempt_ptr& a) {
  targets_.at(key)->trying = nullptr;
  a->over = true;
  a->deadline.cancel();
  if (a->in_table) table_.dial_ends(a->node);
  // This dial wins over a session that the peer has started meanwhile (link_table).
  const auto begun = std::find_if(sessions_.begin(), sessions_.end(),
                                  [&](const auto& x) { return x.first.first == a->node; });
  if (begun != sessions_.end()) {
    const auto ended = begun->first;
    end_session(ended);
  }
  hand_over(a->remote, true, a->lanes, a->transports);
}

/// Ends the attempt and retries later. peer_refusal::none: the attempt is no longer needed.
void peer_endpoint::impl::fail(const std::string& key, const attempt_ptr& a, peer_refusal why,
                               const std::string& line) {
  end_attempt(a);
  const auto found = targets_.find(key);
  if (found == targets_.end() || found->second->trying != a) return;
  auto& t = *found->second;
  t.trying = nullptr;
  const bool in_order = why == peer_refusal::none || why == peer_refusal::crossed ||
                        why == peer_refusal::already_linked;
  const bool is_busy = why == peer_refusal::busy;
  if (in_order) {
    t.failures = 1;  // another dial takes precedence: check soon whether it succeeded
  } else if (is_busy && !t.was_busy) {
    t.failures = 0;  // a probe usually takes one round trip
  } else {
    ++t.failures;
  }
  t.was_busy = is_busy;
  t.answered = t.answered || !(in_order || is_busy);
  refused(why, false, is_busy && t.failures < k_quiet_busy_dials ? "" : line);
  if (!in_order && config_.on_dial_failed) config_.on_dial_failed(key, why, line);
  report_first_dials();
  schedule(key, false);
}

void peer_endpoint::impl::end_attempt(const attempt_ptr& a) {
  if (a->over) return;
  a->over = true;
  a->deadline.cancel();
  boost::system::error_code ignored;
  a->socket.close(ignored);
  for (const auto& lane : a->lanes)
    if (lane) lane->close();
  if (a->in_table) table_.dial_ends(a->node);
}

/// The peer's dial replaces ours.
void peer_endpoint::impl::give_up_dial(const std::string& node) {
  for (auto& [key, t] : targets_) {
    if (!t->trying || t->trying->node != node) continue;
    end_attempt(t->trying);
    t->trying = nullptr;
  }
}

}  // namespace cairn::net
