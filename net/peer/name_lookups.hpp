// Looks up host names, each on a thread of its own. getaddrinfo() blocks and cannot be cancelled,
// and Asio's resolver has one thread for all names. So the name of a stopped container would delay
// the connections to all other members, and the end of the program.
#pragma once

#include "storage/base/result.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace cairn::net {

/// Used only on the thread of `io`, and destroyed before `io`. Caches nothing.
class name_lookups {
public:
  using endpoints = std::vector<boost::asio::ip::tcp::endpoint>;
  /// Gets at least one endpoint, or the resolver's reason. not_found: the name has no address;
  /// unavailable: the lookup has failed.
  using callback = std::function<void(const result<endpoints>&)>;

  explicit name_lookups(boost::asio::io_context& io);
  /// Waits for no lookup. Their callbacks are never called.
  ~name_lookups();
  name_lookups(const name_lookups&) = delete;
  name_lookups& operator=(const name_lookups&) = delete;

  /// `address` is HOST:PORT. Calls `done` before it returns if HOST is an IP address. Callers share
  /// a lookup that is running, so a name that hangs costs one thread however often it is tried.
  void find(const std::string& address, callback done);

private:
  struct way_back;
  void finish(const std::string& address, const result<endpoints>& found);

  std::shared_ptr<way_back> way_back_;
  std::map<std::string, std::vector<callback>> waiting_;  ///< a thread runs for each key
};

}  // namespace cairn::net
