#pragma once
// Blocking HTTP/1.1 requests to one node. All waits and response sizes are limited.

#include "net/client/client_failure.hpp"
#include "net/client/client_socket.hpp"

#include <utility>
#include <vector>

namespace cairn::net {

class response_reader;

/// Receives each line without its newline. Return false to stop; this closes the connection.
using line_handler = std::function<bool(std::string_view)>;

struct http_answer;

struct http_request {
  std::string_view method = "GET";
  std::string target{};
  field_list fields{};
  std::string_view content_type{};  ///< empty: no body
  std::string_view body{};
  std::chrono::milliseconds silence{0};  ///< how long the node may wait before it answers
  line_handler on_line{};  ///< if set, receives the body of a 200 response as it arrives
  std::function<void(const http_answer&)> on_head{};  ///< of such a response, before its lines
};

struct http_answer {
  unsigned status = 0;
  std::string body;                              ///< empty if lines went to a line_handler
  std::optional<std::uint64_t> next_offset;      ///< Cairn-Next-Offset
  std::optional<std::uint64_t> resume_offset{};  ///< Cairn-Resume-Offset
  bool replayed = false;                         ///< Cairn-Replayed: true
  std::optional<std::uint32_t> retry_after_s;
  std::string cluster_id;       ///< Cairn-Cluster
  std::uint64_t stream_id = 0;  ///< Cairn-Stream-Id
  bool no_leader = false;       ///< Cairn-No-Leader: true
  bool fields_found = false;    ///< Cairn-Fields-Found: true
  std::string warning{};        ///< Cairn-Warning
  bool retired = false;         ///< Cairn-Retired
};

/// Not thread-safe. `options` and `access` must outlive it.
class http_client {
public:
  /// The node's certificate must name its host or `alias`.
  http_client(server_address server, std::string alias, const client_options& options,
              const client_access& access)
      : server_(std::move(server)), alias_(std::move(alias)), options_(options), access_(access) {}

  /// True if there is a connection that the node has not closed. @pre nothing is unanswered
  [[nodiscard]] bool is_connected();

  /// unavailable.
  status connect(std::chrono::milliseconds timeout);

  /// Also forgets the unanswered requests.
  void disconnect();

  /// Returns the response, with any status. unavailable: connection lost, timeout or interrupted;
  /// corruption: invalid or too large response. @pre connected, and nothing is unanswered
  result<http_answer> exchange(const http_request& request);

  /// The first half of exchange(), for pipelining. answer_to() reports its errors.
  /// @pre can_send_ahead(); the responses are small, because none is read meanwhile
  void send_ahead(const http_request& request);
  [[nodiscard]] bool can_send_ahead() {
    return unanswered_count_ > 0 ? sent_.ok() : is_connected();
  }
  /// The second half, for the oldest unanswered request.
  result<http_answer> answer_to(const http_request& request);
  [[nodiscard]] std::size_t unanswered_count() const { return unanswered_count_; }

  [[nodiscard]] const server_address& server() const { return server_; }
  [[nodiscard]] const std::string& alias() const { return alias_; }

private:
  using clock = std::chrono::steady_clock;

  status await(clock::time_point since, std::chrono::milliseconds timeout);
  status connect_to(const socket_address& address, std::chrono::milliseconds timeout);
  status send(std::string_view bytes);
  void send_request(std::string head, std::string_view body);
  result<http_answer> receive(const http_request& request);
  result<std::string_view> next_piece(response_reader& reader, std::chrono::milliseconds timeout);
  error close_after(const error& why);

  server_address server_;
  std::string alias_;
  const client_options& options_;
  const client_access& access_;
  client_socket socket_;
  std::vector<char> block_;
  std::string_view input_;  // unread part of `block_`
  std::size_t unanswered_count_ = 0;
  status sent_;  // of the latest unanswered request
};

}  // namespace cairn::net
