#pragma once
// A node's links to other nodes. net/peer dials, accepts and exchanges hellos;
// actors/peer/peer_plane carries envelopes over CAF.

#include "actors/peer/peer_hub.hpp"
#include "actors/threads/strand.hpp"
#include "net/peer/identity_guard.hpp"
#include "storage/base/result.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <prometheus/registry.h>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::net {
class gatekeeper;
class tls_credentials;
}  // namespace cairn::net

namespace cairn::apps {

struct peer_hub_limits {
  /// Largest frame, including overhead. send() refuses larger ones, and a peer that announces one
  /// is disconnected.
  std::size_t frame_bytes = std::size_t{24} << 20;
  /// Queue per peer; when it is full, send() returns false.
  std::size_t control_bytes = std::size_t{4} << 20;
  std::size_t bulk_bytes = std::size_t{64} << 20;
  /// Limits for observers: their number, the largest frame, the queue per lane, and the unprocessed
  /// envelopes per observer (further ones are dropped).
  std::size_t observers = 8;
  std::size_t observer_frame_bytes = std::size_t{64} << 10;
  std::size_t observer_waiting_bytes = std::size_t{8} << 20;
  std::size_t observer_unread = 64;
  /// Connections with an unfinished hello.
  std::size_t half_open = 64;
  std::chrono::milliseconds dial{3'000};   ///< to establish a TCP connection
  std::chrono::milliseconds hello{5'000};  ///< to exchange hellos
  std::chrono::milliseconds backoff_min{100};
  std::chrono::milliseconds backoff_max{2'000};
  std::chrono::milliseconds heartbeat{1'000};
  std::chrono::milliseconds silence{5'000};  ///< without any frame or heartbeat: the link ends
};

/// The peer, as it describes itself.
struct peer_identity {
  std::string node_id;
  std::string data_id;     ///< of its data directory
  std::string cluster_id;  ///< empty: it wants to join
  std::string address;     ///< where it listens
  std::uint32_t cluster_version_max = 1;
};

struct peer_hub_config {
  /// This process is an observer, not a node (docs/internals/protocol/peer.md). It does not listen,
  /// makes up an id, and can only send `inspect` and receive `inspect_answer`. cluster_id,
  /// listen_host, listen_port, advertise and refuse are then ignored.
  bool observes = false;
  std::string node_id;
  std::string data_id;
  /// The cluster that this node belongs to; empty until it has joined. Called on any thread.
  std::function<std::string()> cluster_id;
  std::uint32_t cluster_version_max = 1;  ///< announced in the hello
  std::string listen_host = "127.0.0.1";
  std::uint16_t listen_port = 0;  ///< 0: any
  std::string advertise;          ///< "host:port" announced to others; empty: the listening address
  std::string zone;               ///< see net::is_distant()
  peer_hub_limits limits;
  std::shared_ptr<actors::strand_pool> threads;  ///< shared with the node's actors; null: its own
  std::shared_ptr<const net::tls_credentials> tls;  ///< null: plain text
  std::shared_ptr<const net::gatekeeper> keeper;    ///< null: observers may ask everything
  /// Returns a reason to refuse a peer with a valid hello (sent to it and logged), or an empty
  /// string. Called on the hub's thread.
  std::function<std::string(const peer_identity&)> refuse;
  std::shared_ptr<prometheus::Registry> registry;  ///< may be null
  /// Called when a dial of connect() failed, with the node (or the address if no node was named),
  /// the reason as in the metrics ("not-a-peer"), and as a sentence. Dialling continues until
  /// forget(). May be null. Called on the hub's thread.
  std::function<void(const std::string& target, std::string_view why, const std::string& reason)>
      on_dial_failed;
  std::function<void(std::string_view)> log;  ///< rate-limited; null: the process's log
  std::function<std::string()>
      http_url{};  ///< for clients at another port; any thread; may be null
  std::optional<net::identity_guard> guard{};
};

/// A link, as shown to operators.
struct peer_link_facts {
  std::string node;
  std::string address;  ///< of the other end, "host:port"; empty for an observer
  bool observer = false;
  bool up = false;                              ///< both lanes work
  std::chrono::system_clock::time_point since;  ///< when it was created
};

class node_peer_hub : public actors::peer_hub {
public:
  /// All links by node id, including observers and links that are not up yet. Thread-safe.
  [[nodiscard]] virtual std::vector<peer_link_facts> links() const = 0;
  /// The port that it listens on.
  [[nodiscard]] virtual std::uint16_t port() const = 0;
  /// The address announced to others: `advertise`, or that of the listener.
  [[nodiscard]] virtual const std::string& address() const = 0;
  /// Says that connect() was called for all members; a guard turns other nodes away until then.
  /// Blocks until each member is linked, has refused or is unreachable, but at most for `patience`.
  virtual void await_members(std::chrono::milliseconds patience) = 0;
  /// See peer_endpoint::probe().
  virtual void probe(const std::string& address, std::function<void(net::probe_answer)> done) = 0;
  /// Ends all links and threads and releases receivers and watchers. Later calls of any function do
  /// nothing. The destructor does the same.
  virtual void stop() = 0;
};

/// Starts a hub with three threads (dialling, two planes; a fourth with TLS) in addition to CAF's.
/// invalid_argument: listen_host is not an address, or an id is empty or too long; unavailable:
/// cannot listen. The process must ignore SIGPIPE, because CAF may write to closed pipes during
/// shutdown.
[[nodiscard]] result<std::unique_ptr<node_peer_hub>> make_peer_hub(peer_hub_config config);

}  // namespace cairn::apps
