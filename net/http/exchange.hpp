#pragma once
// One request and its response. A session writes responses in the order of the requests. Handlers
// reach the connection only through their exchange.
//
// Owner: the gateway thread of the connection. An exchange has a stable address until its response
// ends, and releasing it cancels its request.

#include "net/http/first_release_words.hpp"
#include "net/http/problem.hpp"
#include "net/http/request.hpp"
#include "net/http/route.hpp"
#include "net/http/router.hpp"
#include "net/loop/gateway.hpp"
#include "net/loop/unsent_output.hpp"
#include "net/records/append_body.hpp"
#include "net/records/record_cache.hpp"
#include "net/service/filter_scan.hpp"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace cairn::net {

class exchange;
struct event_filter;
class web_access;

inline constexpr std::string_view k_json_type = "application/json";
inline constexpr std::string_view k_bytes_type = "application/octet-stream";

/// What the handlers of one gateway thread share.
struct worker_context {
  const gateway_config& config;
  client_service& service;
  const std::span<const route> routes;
  const web_access& access;
  const unsent_output& unsent;
  record_cache records;
  std::function<void()> flush_metrics;
  std::string scratch{};       ///< reusable memory; its content is valid within one call only
  std::string common_lines{};  ///< Cairn-Node, Cairn-Cluster and Date, each with CRLF
  std::string cluster_id{};    ///< empty until the node has joined
  std::int64_t date_second = -1;
  std::uint64_t span_seed = 0;
  client_limit node_event_streams{"event streams", service.limits.node_event_streams};
  client_limit fork_bytes{"bytes of forks that are being created", service.limits.fork_bytes};

  /// Brings `common_lines` and `cluster_id` up to date. Cheap within one second.
  void refresh();
  /// A new span id, never 0.
  [[nodiscard]] std::uint64_t next_span_id();
};

/// A response that is produced in pieces.
class body_stream {
public:
  virtual ~body_stream() = default;
  /// Called when this response is next and the kernel has all earlier output. Write more, or
  /// request more from the node. Not called again until something was written.
  virtual void resume(exchange&) {}
  /// The gateway is stopping: answer or end soon instead of waiting.
  virtual void drain(exchange&) {}
  /// The node gets no more records: end the response, with the reason if its format allows.
  virtual void end_early(exchange& x, const failure& /*why*/) { drain(x); }
  /// The client does not read and is about to be disconnected. If a few more bytes can end the
  /// response properly and say how to resume, write them now.
  virtual void cut_short(exchange&) {}
  /// Called when `x.deadline` has passed, after the pending request was cancelled. Return false to
  /// fail the request.
  virtual bool handle_deadline(exchange&) { return false; }
  /// True while it waits for the node other than through `x`, so that resume() is useless.
  [[nodiscard]] virtual bool is_waiting() const { return false; }
  /// For a response that writes through requests of its own: see these functions of `request`.
  [[nodiscard]] virtual bool has_written() const { return false; }
  virtual void note_end_of_input() const {}
};

/// The session, as its exchanges see it.
class exchange_owner {
public:
  virtual ~exchange_owner() = default;
  /// `x.out` has grown or `x.done` was set.
  virtual void on_output(exchange& x) = 0;
  /// The response has begun but cannot be completed. Closes the connection so that the client
  /// notices.
  virtual void on_broken(exchange& x) = 0;
  /// See exchange::wait_for_cache().
  virtual void on_cache_wanted() = 0;
  /// True if no later request of the connection has begun to run.
  [[nodiscard]] virtual bool is_latest(const exchange& x) const = 0;
};

/// Parameters parsed from the request head, for the handler.
struct request_parameters {
  std::string item;  ///< the name of a cursor, a subscription, or a file of the browser console
  std::optional<record_offset> offset;
  read_request read;
  filter_ptr filter;
  read_format format = read_format::json;
  bool to_the_end = false;  ///< limit=all
  /// It has `wait_ms`, which our clients always send. They read on until `end_position`.
  bool pages_on = false;
  /// Replaces the stream's end in Cairn-Next-Offset, if an open transaction stops the read.
  std::optional<record_offset> readable_end;
  bool has_prefix = false;  ///< a read of the log names one
  bool lists_segments = true;
  bool dry_run = false;
  consumer_page consumers;
  content_class content;
  std::optional<proto::append_identity> identity;
  std::uint64_t timeout_ms = k_append_timeout_ms_default;
  std::uint64_t max_record_bytes = 0;
  std::uint64_t actor_id = 0;
  std::string node;                            ///< the node to ask; empty: this one
  bool whole_cluster = false;                  ///< ask all nodes
  std::shared_ptr<const event_filter> events;  ///< of /v1/events
  bool follows = false;                        ///< the response never ends
  bool front_page = false;                     ///< a browser asks for /
  std::string member;                          ///< node id or log component in the path
};

/// Empties a buffer, and frees its memory unless it is small.
void recycle(std::string& buffer);

/// `who` has the route's permission. Check other streams with `who.require()`.
class exchange final : public request {
public:
  explicit exchange(worker_context& context)
      : request(context.service, "http"), context_(&context) {}

  // --- the request -----------------------------------------------------------------------------
  const net::route* route = nullptr;
  http_method method = http_method::other;
  unsigned minor_version = 1;
  bool keep_alive = true;  ///< false: close the connection after the response
  request_parameters parameters;
  std::uint64_t body_limit_bytes = 0;  ///< 0: the request must not have a body
  std::string granted_origin;  ///< origin of a web page that may read the response; empty: none

  // --- the answer ------------------------------------------------------------------------------
  std::string out;    ///< output that the session has not taken yet
  bool done = false;  ///< `out` holds the end of the response
  int status = 0;     ///< 0 until the response has begun
  // Set for error responses, for the node's log.
  std::string problem_code;
  std::string problem_detail;  ///< only for 429 and 5xx, which describe the node, not the request
  std::unique_ptr<body_stream> body;
  client_limit::claim body_memory;                 ///< of client_usage::request_bytes
  std::unique_ptr<first_release_words> old_words;  ///< rewrites the response; usually null
  /// Gets the next failure instead of the client, and must end the response. Usually null.
  void (*on_failure)(exchange&, const failure&) = nullptr;

  /// Prepares the exchange for a request.
  void begin(exchange_owner& owner);
  /// Cancels pending backend requests and clears the exchange.
  void release();

  [[nodiscard]] worker_context& context() const { return *context_; }

  /// Identifies the request in log lines and problem documents. It is the trace id of the
  /// traceparent, or is generated on first use.
  [[nodiscard]] const std::string& trace_id();

  /// Answers with a body of known length. `header_lines` are complete lines.
  void answer(int answer_status, std::string_view content_type, std::string_view text,
              std::string_view header_lines = {});
  /// Answers with a problem document. Closes the connection if the response has already begun.
  void fail(const problem& what);
  void fail(const failure& what) override {
    if (auto* const instead = std::exchange(on_failure, nullptr)) return instead(*this, what);
    fail(problem(what));
  }
  /// The same for an error about the request's stream.
  void fail(const error& what) { fail(about({what.code, what.detail})); }

  /// Call it before a response that another node might have made better. If this node has no
  /// leader, the connection then ends: behind a TCP balancer, only a new one reaches another node.
  void close_if_leaderless();

  /// Begins a response that is written in pieces. Without a length it is chunked; in HTTP/1.0 it
  /// ends with the connection.
  void begin_stream(int answer_status, std::string_view content_type,
                    std::string_view header_lines = {}, std::optional<std::uint64_t> length = {});
  /// Writes a piece. @pre begin_stream() was called.
  void put(std::string_view piece);
  /// Ends an answer that begin_stream() began.
  void finish_stream();
  /// Aborts a response that has begun, and closes the connection.
  void break_off();
  /// Called from body_stream::resume(): the next call comes when the record cache has room.
  void wait_for_cache() { owner_->on_cache_wanted(); }

  /// Handles a passed deadline: cancels the pending request and usually fails the exchange.
  void expire();
  /// True if the session can ask `body` for more.
  [[nodiscard]] bool can_resume() const {
    return body && status != 0 && !pending() && !body->is_waiting();
  }

private:
  [[nodiscard]] steady_time write_deadline() const override {
    return service().now + std::chrono::milliseconds(parameters.timeout_ms);
  }
  void write_head(int answer_status, std::string_view content_type,
                  std::optional<std::uint64_t> length, std::string_view header_lines);

  exchange_owner* owner_ = nullptr;
  worker_context* context_;
  std::string trace_id_;
  bool chunked_ = false;
};

}  // namespace cairn::net
