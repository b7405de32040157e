// Finds a librdkafka producer that waits for a coordinator which Metadata no longer lists.
//
// After AddOffsetsToTxn, librdkafka 2.14 sends the offsets to the group coordinator in its cache.
// If it has dropped that broker, it waits until any of its connections closes (its issue 5511).
// That hits a producer which was idle during a failover, or whose coordinator was silent or
// removed. Closing this connection makes it look again, and does not affect its transaction.
// Programs rename the library, so this applies to every client. The others just connect again.
#pragma once

#include <chrono>
#include <utility>

namespace cairn::net::kafka {

/// Owner: one connection.
class stall_watch {
public:
  /// librdkafka does not look again in its first second.
  static constexpr std::chrono::seconds k_patience{3};

  /// A producer that starts on this connection has known no other coordinator.
  void producer_started() { may_be_stale_ = false; }
  void group_added() { is_suspect_ = std::exchange(may_be_stale_, false); }
  void request_arrived() { is_suspect_ = false; }

  /// True: close the connection once it has been idle for k_patience.
  [[nodiscard]] bool is_suspect() const { return is_suspect_; }

private:
  bool may_be_stale_ = true;
  bool is_suspect_ = false;
};

}  // namespace cairn::net::kafka
