#pragma once
// Addresses, credentials, timeouts and retries of a client.

#include "storage/base/result.hpp"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

namespace cairn::net {

/// All parts are optional. Certificates and keys are PEM files. The client reads the files again
/// after a failure, so they can be renewed while it runs.
struct client_credentials {
  std::string ca_file;     ///< CAs that sign the nodes' certificates; empty: the system's
  std::string cert_file;   ///< this client's certificate
  std::string key_file;    ///< its key; empty: it is in `cert_file`
  std::string token;       ///< a bearer token
  std::string token_file;  ///< overrides `token`

  /// True if addresses without a scheme mean HTTPS. Only "http://" sends a token in plain text.
  [[nodiscard]] bool imply_tls() const {
    return !ca_file.empty() || !cert_file.empty() || !token.empty() || !token_file.empty();
  }
};

struct client_options {
  /// "https://host:port,..." of any members; one is enough. Scheme and port (8080) are optional.
  std::string servers = "127.0.0.1:8080";
  client_credentials credentials{};
  /// For the connection and its TLS handshake. Looking up a name has the system's timeout.
  std::chrono::milliseconds connect_timeout{3000};
  /// An attempt fails after this long without progress.
  std::chrono::milliseconds request_timeout{30'000};
  /// A call is repeated for this long after its first failure, if repeating is safe and may help.
  std::chrono::milliseconds retry_for{30'000};
  /// Minimum retry time in a cluster of several nodes, even if `retry_for` is 0.
  std::chrono::milliseconds failover_for{20'000};
  /// The first pause between attempts. It doubles, up to twenty times this value. Nodes may ask for
  /// longer pauses.
  std::chrono::milliseconds first_pause{50};
  /// False: reads go to the first of `servers` that answers, not to the followers in turn.
  bool spread_reads = true;
  /// Limit for a response, or for each record of a read.
  std::uint64_t max_answer_bytes = std::uint64_t{64} << 20U;
  /// Set it from any thread or a signal handler to end calls within 100 ms. May be null; must
  /// outlive the client.
  const std::atomic<bool>* interrupted = nullptr;
  /// Called before each retry, on the thread of the call. Return false to give up. May be empty.
  std::function<bool(const error& why)> on_retry{};
  /// Nodes of other clusters count as unreachable. Empty: the cluster of the first node that
  /// answers.
  std::string cluster_id{};
  /// Minimum retry time of reads once one has made progress, even if `retry_for` is 0. A node
  /// disconnects readers when it stops, when they stall, and when their token expires.
  std::chrono::milliseconds resume_for{0};
  /// A name of the whole cluster. Certificates may have it instead of the host in `servers`.
  std::string cluster_host{};
  /// Called when a call succeeds, but has passed over records. Empty: prints to standard error.
  std::function<void(const std::string& sentence)> on_warning{};
};

}  // namespace cairn::net
