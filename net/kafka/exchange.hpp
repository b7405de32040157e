// One Kafka request, from its arrival until its response is encoded.
//
// A handler fills in the reply, and calls the node as often as it likes. When no call is pending
// and nothing is left to do, the connection sends the reply. So a handler never answers by itself.
#pragma once

#include "net/kafka/broker_watch.hpp"
#include "net/kafka/produce_room.hpp"
#include "net/kafka/producer_order.hpp"
#include "net/kafka/server.hpp"
#include "net/kafka/stall_watch.hpp"
#include "net/kafka/wire.hpp"
#include "net/loop/event_loop.hpp"
#include "net/service/request.hpp"

namespace cairn::net::kafka {

class exchange;
class port_context;
class session;

enum class api_kind : std::uint8_t {
  ordinary,    ///< runs alone
  produce,     ///< runs beside others of its kind, so that they share a sync
  login,       ///< allowed before the client is known
  versions,    ///< likewise, and its response has the first header
  bare_login,  ///< a token without a header; not offered as an API
};

/// What the arrays of one request may cost; see api::element_bytes.
inline constexpr std::size_t k_elements_bytes_max = 64 * k_mib_bytes;

struct api {
  std::int16_t key = 0;
  const char* name = "";
  versions offered;
  int first_flexible = 0;
  std::unique_ptr<exchange> (*make)(session&) = nullptr;
  api_kind kind = api_kind::ordinary;
  /// The memory that one element of the request's arrays may cost until it is answered.
  std::size_t element_bytes = 640;
};

/// What a connection remembers between requests.
class session : public client_connection {
public:
  enum class login_step : std::uint8_t { handshake, token, bare_token };

  port_context& port;
  login_step expects = login_step::handshake;
  std::string mechanism;
  std::string authorization;  ///< "Bearer TOKEN" after a login
  caller login;               ///< without a subject before one
  producer_order producers;
  stall_watch stall;
  /// As its ApiVersions request says. Programs can rename other libraries, so those get no
  /// treatment by name.
  bool is_java = false;
  std::size_t fetches = 0;
  bool waits_for_room = false;       ///< it is in port_context::waiting
  queue_key queue = k_shared_queue;  ///< of its open requests
  std::uint64_t produced_bytes = 0;  ///< what its latest Produce request held, after decompression
  /// The group that this consumer must join again before it commits; see note_membership().
  std::optional<std::string> group_to_rejoin;

  /// Takes no more requests, and closes after the responses to the open ones. Logs `why`, unless it
  /// is empty.
  virtual void end(std::string_view why) = 0;
  /// exchange::reply_bytes() has grown.
  virtual void count_output() {}

protected:
  explicit session(port_context& home);
};

/// What the connections of one port share on one thread. Owner: that thread.
class port_context {
public:
  /// The arguments outlive it.
  port_context(event_loop& home, const port_settings& given, std::span<const api> table)
      : loop(home), settings(given), apis(table) {}
  virtual ~port_context() = default;

  virtual void count_close() = 0;
  /// A request with a version that is not offered. Null: no version of its API is.
  virtual void count_unsupported(const api* called) = 0;
  virtual void count_answer(const api& called, std::span<const error_code> errors) = 0;

  event_loop& loop;
  const port_settings& settings;
  const std::span<const api> apis;
  broker_watch brokers;
  bool is_supported = false;  ///< the cluster version is known to be high enough
  produce_room producing{settings.queue_bytes / 4 / loop.config().threads};
  /// Connections whose next Produce request waits for room, in the order of their arrival.
  std::vector<boost::intrusive_ptr<session>> waiting;
};

/// Owner: its session. Destruction cancels its calls; a write that was submitted still runs.
/// Completions may refer to the exchange and to parts of its reply. One may run at once.
class exchange {
public:
  explicit exchange(session& owner);
  virtual ~exchange();
  exchange(const exchange&) = delete;
  exchange& operator=(const exchange&) = delete;

  session& client;
  const api* called = nullptr;
  int version = 0;
  std::int32_t correlation_id = 0;
  std::string client_id;
  caller who;
  bool is_silent = false;  ///< it gets no response

  // --- for handlers ------------------------------------------------------------------------------

  [[nodiscard]] const port_settings& settings() const { return client.port.settings; }
  [[nodiscard]] client_service& service() const { return client.port.loop.service(); }
  [[nodiscard]] const backend& node() const { return service().node; }

  /// See backend_port. `timeout_ms` is the client's, and is brought within the node's limits.
  void write(proto::command c, std::int64_t timeout_ms, completion<append_receipt> done);
  /// As in net::request, but `done` always takes the outcome.
  template <class Query, class Done>
  void read(Query query, bool linearizable, Done done) {
    read_as<typename Query::reply>({std::move(query), linearizable}, std::move(done));
  }
  template <class Query, class Done>
  void read(Query query, Done done) {
    read(std::move(query), false, std::move(done));
  }
  template <class Reply, class Done>
  void read_as(read_request question, Done done) {
    start_read(std::move(question), [done = std::move(done)](outcome<read_reply> got) mutable {
      done(outcome_as<Reply>(std::move(got)));
    });
  }
  void coordinate(const std::shared_ptr<const v1::GroupCall>& question,
                  std::chrono::milliseconds wait, completion<group_answer> done);
  /// Waits until this node has applied all that the leader has committed, so that "not there" is
  /// true. `next` runs as in then(), and gets the failure if there was no answer in `patience`.
  void catch_up(std::chrono::milliseconds patience,
                std::function<void(const std::optional<failure>&)> next);
  /// Runs `next` once no call is pending. @pre nothing else is to run then.
  void then(std::function<void()> next);
  /// Likewise, but other connections run first.
  void next_turn(std::function<void()> next);
  /// Likewise, but not before the next tick.
  void later(std::function<void()> next);
  /// Runs `step` for each number from `first` to below `end`. After every few it waits for their
  /// calls, and lets other connections run. It uses then().
  void in_turns(std::size_t first, std::size_t end, const std::function<void(std::size_t)>& step);
  /// Drops the pending calls, without running their completions.
  void cancel_calls();
  /// Of the request and its reply, until that is encoded. @pre `who` is set.
  [[nodiscard]] const std::shared_ptr<request_memory>& memory();
  [[nodiscard]] std::uint64_t held_bytes() const { return memory_ ? memory_->bytes() : 0; }

  // --- for the connection ------------------------------------------------------------------------

  virtual void decode(message_reader& from) = 0;
  /// Runs the handler. The request's bytes stay valid only during this call.
  virtual void start() = 0;
  /// Runs what is due. True: the reply is complete.
  [[nodiscard]] bool advance();
  virtual void encode(message_writer& to) = 0;
  /// About the size of the reply so far, or 0 if it holds no records.
  [[nodiscard]] virtual std::uint64_t reply_bytes() const { return 0; }
  /// Why its calls may no longer wait for others: see request::recheck().
  [[nodiscard]] virtual std::optional<failure> recheck() { return who.recheck(); }
  /// Fails the calls that are overdue. With `stops_waiting`, also those that wait for others.
  void tick(bool stops_waiting);

private:
  class node_call;
  template <class T, class Submit>
  void make_call(completion<T> done, bool waits, Submit submit);
  void start_read(read_request question, completion<read_reply> done);

  std::vector<std::unique_ptr<node_call>> calls_;  // ended ones stay until all have ended
  std::size_t pending_ = 0;
  std::function<void()> next_;
  bool sleeps_ = false;
  bool yields_ = false;
  std::shared_ptr<request_memory> memory_;
};

/// An exchange with its two messages.
template <class Request, class Reply>
class typed_exchange : public exchange {
public:
  using exchange::exchange;

  Request asked;
  Reply reply;

private:
  void decode(message_reader& from) final { from(asked); }
  void encode(message_writer& to) final { to(reply); }
};

}  // namespace cairn::net::kafka
