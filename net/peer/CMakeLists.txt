# The peer port: dialling, accepting and the hello. apps/peer uses the connections.
cairn_library(net_peer
  SRCS address_probe.cpp connection.cpp endpoint.cpp endpoint_accept.cpp endpoint_dial.cpp hello.cpp
    link_table.cpp name_lookups.cpp newcomer_table.cpp peer_tls.cpp
  DEPS cairn::base cairn::net_text cairn::net_tls cairn::asio fmt::fmt Threads::Threads
  PCH <boost/asio/io_context.hpp> <boost/asio/ip/tcp.hpp> <boost/asio/post.hpp>
    <boost/asio/steady_timer.hpp> <fmt/format.h> <functional> <list> <map> <memory> <random> <string>)
