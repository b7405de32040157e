#pragma once
// A second certificate for the client ports, usually from a public CA (docs/reference/security.md).

#include "storage/base/result.hpp"

#include <cstdint>
#include <memory>

struct ssl_st;

namespace cairn::net {

struct certified_key;

/// Immutable and thread-safe.
class public_certificate {
public:
  /// invalid_argument: it is not for a server, or is too weak.
  [[nodiscard]] static result<std::shared_ptr<const public_certificate>> make(certified_key from);
  ~public_certificate();

  /// The accepting connection `ssl` shows this certificate instead of the node's, if the client
  /// asks for a host that it names. If both name the host, the node's stays for a client that
  /// connects by IP address, or says that it trusts the node's CA. Must outlive the handshake.
  void offer_on(ssl_st* ssl) const;

  /// invalid_argument: it has expired, or is not valid yet.
  [[nodiscard]] status check_dates() const;
  /// Unix time at which the first certificate of the chain expires.
  [[nodiscard]] std::int64_t expires_s() const;

private:
  struct parts;
  explicit public_certificate(std::unique_ptr<parts> made);
  std::unique_ptr<parts> parts_;
};

}  // namespace cairn::net
