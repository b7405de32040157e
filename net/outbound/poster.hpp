// Many POST requests at once, to servers that are not trusted.
//
// It uses no proxy and follows no redirect. Of an answer it keeps only the status and the fields.
// It reads a short body, so that the connection can be used again, and otherwise closes that.
#pragma once

#include "net/outbound/client.hpp"

#include <cstdint>
#include <functional>

namespace cairn::net::outbound {

struct post {
  std::string url{};
  field_list fields{};
  std::string body{};
  std::chrono::milliseconds timeout{15'000};  ///< until the head of the answer is complete
  /// Gets each IP address just before a socket is opened for it. An error prevents that. Kept
  /// connections are not checked again, so the result may depend only on the URL's host and port.
  std::function<status(const std::string& address)> check_address{};
};

struct post_result {
  std::uint64_t id = 0;
  /// Without a body. An error starts with the URL's origin, as for client::send().
  result<answer> got = answer{};
  bool connected = false;  ///< false: there was no connection to send the request on
};

/// One thread at a time, except for wake().
class poster {
public:
  /// `ca_file`: see `options`. unavailable: out of memory or file descriptors.
  [[nodiscard]] static result<std::unique_ptr<poster>> open(std::string ca_file,
                                                            std::size_t connections_max);
  ~poster();
  poster(const poster&) = delete;
  poster& operator=(const poster&) = delete;

  /// Returns an id, which run() reports exactly once unless it is cancelled. Requests beyond
  /// `connections_max` wait. invalid_argument: the URL or a field.
  [[nodiscard]] result<std::uint64_t> start(post what);
  void cancel(std::uint64_t id);

  /// Waits up to `wait` for the network or for wake(), and returns the requests that have ended.
  [[nodiscard]] std::vector<post_result> run(std::chrono::milliseconds wait);
  /// Ends the wait of the current or the next run(). Any thread; never blocks.
  void wake();

private:
  struct posting;
  struct state;
  explicit poster(std::unique_ptr<state> made);

  std::unique_ptr<state> state_;
};

}  // namespace cairn::net::outbound
