#pragma once
// One gRPC call, without HTTP/2. Its connection passes bytes in and out; its method takes and sends
// messages. The method runs only when all earlier output has been sent and no backend request is
// pending. This provides flow control in both directions.
//
// Owner: the connection's thread. A call that ends cancels its request.

#include "net/grpc/wire.hpp"
#include "net/loop/event_loop.hpp"
#include "net/service/pull_answer.hpp"

#include <functional>

namespace google::protobuf {
class Message;
}

namespace cairn::net::rpc {

class call;

/// A row of the table in methods.cpp.
struct method {
  enum flag : std::uint8_t {
    many_requests = 1,  ///< `run` is called whenever messages have arrived
    anonymous = 2,      ///< needs neither token nor certificate
    changes = 4,        ///< counts as a write, regardless of `needs`
    many_acks = 8,      ///< its message may be large, also from a subject that may only read
  };
  std::string_view path;
  void (*run)(call&) = nullptr;
  /// call::use_stream() checks actions on a stream. nullopt: any subject may call it.
  std::optional<action> needs{};
  std::uint8_t flags = 0;

  [[nodiscard]] bool takes_many() const { return (flags & many_requests) != 0; }
  /// What a subject needs for some stream, so that its input may use the shared memory.
  [[nodiscard]] action needs_for_memory() const {
    return (flags & many_acks) != 0 ? action::read : action::append;
  }
  [[nodiscard]] bool writes() const {
    return (flags & changes) != 0 || (needs && needs != action::read && needs != action::observe);
  }
};

/// Null if there is no such method.
[[nodiscard]] const method* find_method(std::string_view path);

/// What the calls of one thread share.
struct call_context {
  event_loop& loop;
  bool proglog_codes = false;  ///< log.v1 answers 404 instead of OUT_OF_RANGE
  std::function<void(const method*, status_code)> count_call{};
  std::function<void()> count_close{};  ///< of a connection
  std::size_t calls = 0;
  shared_limit call_shares{"open gRPC calls"};
};

/// The connection, as its calls see it.
class call_owner : public client_connection {
public:
  using client_connection::client_connection;
  /// How many bytes the client accepts on this call now.
  [[nodiscard]] virtual std::size_t window_bytes(std::int32_t id) const = 0;
  /// Ends a call without a status. It is destroyed later.
  virtual void reset(std::int32_t id) = 0;
};

class call final : public request, private unsent_output::holder {
public:
  call(call_owner& owner, call_context& shared, std::int32_t id);
  ~call() override;

  // --- for methods -------------------------------------------------------------------------------
  std::uint64_t max_record_bytes = 0;  ///< set by use_stream()
  /// If set, replaces the method from now on. Also runs on each tick.
  std::function<void(call&)> next;

  /// The next complete message. Valid until the method returns.
  [[nodiscard]] std::optional<std::string_view> peek() const;
  /// Removes that message. @pre peek() has one.
  std::string_view take();

  // These fail the call when they return false.
  [[nodiscard]] bool check(const status& done);
  [[nodiscard]] bool check(const std::optional<failure>& wrong);
  /// cairn.v1 refuses unknown fields and enum values, at any depth: they could be conditions of a
  /// newer client.
  [[nodiscard]] bool parse(std::string_view bytes, google::protobuf::Message& into,
                           std::size_t bytes_max = k_grpc_small_message_bytes);
  /// Sets `stream`: `name`, else the one in the metadata, else "default". Checks the
  /// permission and sets `max_record_bytes`, so long calls must repeat it for each step.
  [[nodiscard]] bool use_stream(std::string_view name = {});

  /// How many bytes of records to send at a time: less while many clients do not read.
  [[nodiscard]] std::uint64_t room_bytes() const;
  /// Sends messages that already have their length prefixes.
  void send_framed(std::string messages);
  /// Sends one message that has no prefix yet. With `pulled`, it may fail the call instead.
  void send_encoded(std::string message, std::shared_ptr<pull_answer> pulled = nullptr);
  void send(const google::protobuf::Message& response);
  /// Sends the only response and ends the call.
  void answer(const google::protobuf::Message& response);
  /// These end the call after its output. Only the first has an effect.
  void finish();
  void fail(const failure& what) override { fail(to_string(what.code), what); }

  // --- for the connection ------------------------------------------------------------------------
  void on_header(std::string_view name, std::string_view value);
  void on_headers_end();
  void on_data(std::string_view bytes);
  void on_input_end() { input_ended_ = true; }
  /// Runs the method if it can continue.
  void advance();
  /// Checks the deadlines.
  void tick();
  /// Bytes by which the client's window may grow; 0 while a message waits for the method.
  [[nodiscard]] std::size_t take_credit();
  [[nodiscard]] metadata response_headers() const;
  [[nodiscard]] bool has_output() const { return !out_.empty(); }
  [[nodiscard]] std::size_t take_output(mutable_byte_span to);
  [[nodiscard]] bool ended() const { return !trailers_.empty(); }
  [[nodiscard]] const metadata& trailers() const { return trailers_; }

private:
  [[nodiscard]] std::string_view unread() const { return std::string_view(in_).substr(taken_); }
  [[nodiscard]] std::optional<failure> refusal() const;
  [[nodiscard]] std::size_t message_bytes_max() const;
  /// True if it may stay open forever, and can be ended without leaving a write in doubt.
  [[nodiscard]] bool is_endless() const { return waits || (method_->takes_many() && !pending()); }
  /// Authenticates, unless the key of the token is being fetched: then tick() calls it again.
  void admit();
  void check_input();
  void tidy_input();
  std::optional<failure> account_input();
  [[nodiscard]] std::optional<failure> claim_shares();
  void end(status_code code, metadata trailers);
  void count_output();
  void drop_output();
  void evict() override;
  void fail(std::string_view reason, const failure& what);
  [[nodiscard]] steady_time write_deadline() const override;
  void on_answer() override { owner_.wake(); }

  call_owner& owner_;
  call_context& context_;
  const std::int32_t id_;
  const method* method_ = nullptr;
  std::string path_;
  std::optional<std::string> authorization_;
  key_wait key_wait_;
  std::string named_stream_;  // from the metadata cairn-stream
  std::optional<failure> bad_header_;
  std::size_t metadata_bytes_ = 0;
  bool is_post_ = false;
  bool is_grpc_ = false;
  bool accepted_ = false;
  bool has_run_ = false;
  subject_id counted_for_ = k_no_subject;             // in call_context::call_shares
  steady_time client_deadline_ = steady_time::max();  // from grpc-timeout

  std::string in_;
  std::size_t taken_ = 0;
  std::size_t credit_bytes_ = 0;
  client_limit::claim input_memory_;
  steady_time input_since_;  // start of the incomplete message
  bool input_ended_ = false;

  std::string out_;
  std::size_t sent_ = 0;
  std::shared_ptr<pull_answer> pulled_;  // while out_ has leases
  steady_time output_moved_{};
  metadata trailers_;
};

}  // namespace cairn::net::rpc
