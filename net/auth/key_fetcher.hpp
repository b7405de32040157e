#pragma once
// Keeps the keys of an identity provider up to date, on a thread of its own
// (docs/reference/security.md).
//
// Only a good answer replaces keys. The last one is saved, so that neither an outage of the
// provider nor a restart during one locks anybody out.

#include "net/auth/token.hpp"
#include "net/outbound/client.hpp"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <thread>

namespace cairn::net {

/// One request to the provider, as those who wait for it see it.
struct key_fetch {
  std::atomic<bool> done{false};  ///< set after its keys are in use, or when it has failed
  std::chrono::steady_clock::time_point wait_until;
};

/// Thread-safe. No call waits for the provider.
class key_fetcher {
public:
  /// Gets each new set of keys, one call at a time, and never after the destructor has returned.
  using receiver = std::function<void(const token_keys&)>;

  /// `ca_file` empty: the system's CAs. Does no I/O.
  key_fetcher(std::string url, const std::string& ca_file, receiver take);
  ~key_fetcher();
  key_fetcher(const key_fetcher&) = delete;
  key_fetcher& operator=(const key_fetcher&) = delete;

  /// Passes on the keys in the file `cache_path`, if they came from the same URL, and starts to
  /// fetch. New keys are synced to that file before they are used. Call it once.
  void start(std::string cache_path);

  /// For a token with an unknown key id: the fetch that is under way, or else a new one. Null if
  /// tokens have asked too often. `key`: a hash that differs between key ids.
  [[nodiscard]] std::shared_ptr<const key_fetch> fetch_now(std::size_t key);
  /// For a refused token: brings the next fetch forward, to ten seconds after the last one.
  void fetch_soon();

  /// True if the keys have changed since the last call. Fails while the latest fetch has failed.
  [[nodiscard]] result<bool> poll();

private:
  using clock = std::chrono::steady_clock;

  void run();
  [[nodiscard]] result<outbound::answer> download();
  /// Returns how long the keys are fresh.
  [[nodiscard]] result<std::chrono::seconds> refresh();
  void begin_fetch();

  const std::string url_;
  const receiver take_;
  std::atomic<bool> stopping_{false};

  // The thread's own, once it runs.
  outbound::client client_;
  std::string cache_path_;
  token_keys keys_;
  bool saved_ = false;  // the file has `keys_`

  std::mutex mutex_;  // guards the rest
  std::condition_variable wake_;
  std::shared_ptr<key_fetch> fetch_;  // wanted or under way, else null
  clock::time_point last_;            // when the latest fetch ended
  clock::time_point due_;
  clock::time_point asked_until_;  // each fetch_now() that starts a fetch adds ten seconds
  std::set<std::size_t> asked_for_;
  std::optional<error> failure_;
  bool changed_ = false;
  std::jthread thread_;
};

}  // namespace cairn::net
