#include "net/peer/address_probe.hpp"

#include <boost/asio/connect.hpp>

namespace cairn::net {

address_probe::address_probe(boost::asio::io_context& io, settings how)
    : io_(io), how_(std::move(how)), socket_(io), deadline_(io) {
  how_.self.capabilities |= k_peer_probe;
}

void address_probe::start(name_lookups& lookups, const std::string& address) {
  lookups.find(address, [self = shared_from_this()](const result<name_lookups::endpoints>& found) {
    if (self->over_) return;
    if (found.code() == errc::not_found) return self->finish({});
    self->await_silence();
    if (found) self->connect(*found);
  });
}

// Other failures prove nothing, so they count as silence. A member that runs dials meanwhile.
void address_probe::await_silence() {
  deadline_.expires_after(how_.silence);
  deadline_.async_wait([self = shared_from_this()](const boost::system::error_code& ec) {
    if (!ec) self->finish({});
  });
}

void address_probe::connect(const name_lookups::endpoints& found) {
  boost::asio::async_connect(
      socket_, found,
      [self = shared_from_this()](const boost::system::error_code& ec, const auto& /*where*/) {
        if (self->over_) return;
        if (ec == boost::asio::error::connection_refused) return self->finish({});
        if (!ec) self->greet();
      });
}

void address_probe::greet() {
  set_peer_socket_options(socket_, how_.silence);
  connection_ = std::make_shared<peer_connection>(io_, how_.wrap(std::move(socket_)), "");
  connection_->send(encode_hello(peer_frame_type::hello, how_.self),
                    [self = shared_from_this()](bool ok) {
                      if (!ok) return;
                      self->connection_->receive([self](const result<peer_frame>& frame) {
                        if (frame) self->finish(self->read(*frame));
                      });
                    });
}

probe_answer address_probe::read(const peer_frame& frame) const {
  if (frame.header.type == peer_frame_type::refusal) {
    const auto note = decode_refusal(frame.body);
    return {.refusal = note ? note->why : peer_refusal::none};
  }
  if (frame.header.type != peer_frame_type::welcome || frame.header.version != k_peer_version)
    return {};
  auto welcome = decode_hello(frame.body);
  if (!welcome || is_observer(*welcome) || !how_.is_certified(*welcome, *connection_)) return {};
  // A node can have several names, so the address may lead back to this process.
  if (welcome->incarnation == how_.self.incarnation) return {.refusal = peer_refusal::own_id};
  return {.hello = *std::move(welcome)};
}

void address_probe::finish(probe_answer answer) {
  if (over_) return;
  cancel();
  how_.done(std::move(answer));
}

void address_probe::cancel() {
  over_ = true;
  deadline_.cancel();
  boost::system::error_code ignored;
  socket_.close(ignored);
  if (connection_) connection_->close();
}

}  // namespace cairn::net
