// The key that signs requests, kept fresh.
#pragma once

#include "apps/backup/s3/settings.hpp"
#include "net/outbound/client.hpp"

#include <chrono>
#include <mutex>
#include <thread>

namespace cairn::s3 {

/// Thread-safe, so that all stores of a program share one key. The only service that it asks is
/// STS, and only for a web identity.
class credentials {
public:
  using clock = std::chrono::steady_clock;
  /// How a caller asks STS, if it has to.
  struct patience {
    net::outbound::options network{};
    int attempts_max = 1;
  };

  /// `chosen` came from `lookup`. Does no I/O.
  credentials(settings chosen, variables lookup);
  ~credentials() { ending_ = true; }

  /// Blocks only without a valid key. Renews a temporary key on another thread, 15 minutes before
  /// it expires, or at half of a shorter life. unavailable, io_error.
  [[nodiscard]] result<access_key> current(const patience& how,
                                           clock::time_point now = clock::now());

  /// Call it when a server refuses the key. Reads its file again, or asks STS if `is_invalid`. The
  /// key stays if that fails. True: there is a new one. Errors as for current().
  [[nodiscard]] result<bool> replace(const access_key& refused, bool is_invalid,
                                     const patience& how);

  /// Where the key comes from, for messages.
  [[nodiscard]] std::string origin() const;
  /// The newest key, if any. Does no I/O.
  [[nodiscard]] std::optional<access_key> latest() const;
  [[nodiscard]] bool is_renewing() const { return is_renewing_; }

private:
  struct lease {
    access_key key;
    clock::time_point renew_at;  ///< Invariant: renew_at <= expires_at
    clock::time_point expires_at;
  };

  /// Both wait for STS. @pre mutex_ is not held.
  result<access_key> renew(const web_identity& identity, const patience& how,
                           clock::time_point now);
  result<lease> exchange(const web_identity& identity, const patience& how,
                         clock::time_point now) const;

  const settings settings_;
  const variables lookup_;
  std::atomic<bool> ending_ = false;
  std::atomic<bool> is_renewing_ = false;  // false: renewer_ no longer needs mutex_

  mutable std::mutex mutex_;  // guards the rest
  credential_source source_;
  std::optional<lease> lease_;
  std::jthread renewer_;  // last, so that it ends first
};

}  // namespace cairn::s3
