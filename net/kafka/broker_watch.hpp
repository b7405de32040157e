// Finds the connections whose clients may know only nodes that are about to leave.
//
// Clients ask for the brokers every five or ten minutes, and when a connection closes. Some, such
// as kafka-python, ask only the brokers that they know. If all of those leave in between, they are
// stranded. So connections from before the new nodes are closed while old ones can still answer.
#pragma once

#include "net/brokers.hpp"

#include <chrono>
#include <map>

namespace cairn::net::kafka {

/// Pure. Owner: one event loop.
class broker_watch {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// A move shows as a standby that becomes a voter, or as a removal after a node has joined.
  void look(const broker_list& all, time_point now);
  /// `busy_at`: when the connection last had a request.
  [[nodiscard]] bool should_close(time_point opened_at, time_point busy_at, time_point now) const;

private:
  std::map<std::uint64_t, bool> is_standby_;  // by the numbers of the members
  time_point grown_at_{};                     // when clients were last offered a new node
  time_point stale_before_{};
  bool leads_ = false;
};

}  // namespace cairn::net::kafka
