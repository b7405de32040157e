// Blocking HTTP requests to other services: buckets, identity providers, collectors.
//
// Only http and https are spoken. A redirect is an answer like any other, and is not followed.
// http_proxy, https_proxy, all_proxy and no_proxy work as they do for curl, but a request to
// loopback never goes through a proxy. No signal is used or raised.
#pragma once

#include "storage/base/result.hpp"

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::net::outbound {

using field_list = std::vector<std::pair<std::string, std::string>>;

/// Bounds all the fields of one answer together.
inline constexpr std::size_t k_answer_fields_bytes_max = 256 * 1024;
/// How often a wait looks at its `interrupted` flag.
inline constexpr std::chrono::milliseconds k_interrupt_check{20};

struct options {
  /// For the name lookup, the connection and the TLS handshake together.
  std::chrono::milliseconds connect_timeout{10'000};
  /// Once connected: the longest time in which no byte is sent or received.
  std::chrono::milliseconds stall_timeout{30'000};
  /// For the whole request. Zero means no limit.
  std::chrono::milliseconds total_timeout{60'000};
  /// For the body of an answer.
  std::size_t answer_bytes_max = 1024 * 1024;
  /// Any thread may set it to end a request, also during a name lookup. Must outlive the client.
  const std::atomic<bool>* interrupted = nullptr;
  /// PEM. If set, only its certificates are trusted; they need not be roots. Otherwise the
  /// system's are. This file and the next two are read again for each new connection.
  std::string ca_file{};
  std::string certificate_file{};  ///< PEM: an optional client certificate, with its chain
  std::string key_file{};          ///< PEM; empty if the key is in `certificate_file`
  /// Called by client::send() when bytes of an unfinished request have moved. May be empty.
  std::function<void()> on_progress{};
};

struct request {
  std::string method = "GET";
  std::string url{};  ///< its path is sent as written, also with "." and ".." in it
  /// Host, Accept, User-Agent and Content-Length are added unless they are here.
  field_list fields{};
  std::string_view body{};  ///< not copied
};

struct answer {
  int status = 0;
  field_list fields{};  ///< names in lower case, values without the space around them
  std::string body{};
  std::string redirect_url{};  ///< of a 3xx with a Location field, made absolute

  /// The first field of that name. @pre `name` is in lower case.
  [[nodiscard]] std::optional<std::string_view> field(std::string_view name) const;
};

/// invalid_argument if the name or the value cannot be sent. The error does not repeat the value.
[[nodiscard]] status check_field(std::string_view name, std::string_view value);

/// Keeps its connections for later requests. One thread at a time.
class client {
public:
  /// Does no I/O.
  explicit client(options chosen = {});
  client(client&&) noexcept;
  client& operator=(client&&) noexcept;
  ~client();

  /// Any status is an answer. If a kept connection turns out to be closed, the request is sent once
  /// more. An error starts with the URL's origin, and never has its password, path or query.
  /// - invalid_argument: the method, the URL, a field, or one of the PEM files. Nothing was sent.
  /// - unauthenticated: the server's certificate is not trusted. Nothing was sent.
  /// - too_large: the answer is over a limit.
  /// - timeout, unavailable: the server may have got the request. Trying again may help, unless
  ///   `interrupted` is set.
  [[nodiscard]] result<answer> send(const request& what);

  /// Changes apply from the next request on.
  [[nodiscard]] options& settings() { return options_; }

private:
  struct handles;

  options options_;
  std::unique_ptr<handles> handles_;
};

}  // namespace cairn::net::outbound
