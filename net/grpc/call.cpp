#include "net/grpc/call.hpp"

#include "net/auth/token.hpp"
#include "net/service/names.hpp"
#include "storage/base/log_line.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <google/protobuf/message.h>
#include <google/protobuf/unknown_field_set.h>

namespace cairn::net::rpc {

namespace {

// Recurses as deep as the types are nested, whatever the client sends.
std::optional<failure> find_unknown(const google::protobuf::Message& message) {
  using google::protobuf::FieldDescriptor;
  const auto& values = *message.GetReflection();
  if (const auto& unknown = values.GetUnknownFields(message); !unknown.empty()) {
    return bad_argument(
        fmt::format("{}: unknown field {}", message.GetTypeName(), unknown.field(0).number()));
  }
  const auto& type = *message.GetDescriptor();
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor* const field = type.field(i);
    if (field->type() == FieldDescriptor::TYPE_ENUM && !field->is_repeated()) {
      const int value = values.GetEnumValue(message, field);
      if (field->enum_type()->FindValueByNumber(value) == nullptr)
        return bad_argument(fmt::format("{}: unknown value {}", field->full_name(), value));
    }
    if (field->type() != FieldDescriptor::TYPE_MESSAGE) continue;
    if (field->is_repeated()) {
      for (int n = 0; n < values.FieldSize(message, field); ++n) {
        if (auto wrong = find_unknown(values.GetRepeatedMessage(message, field, n))) return wrong;
      }
    } else if (values.HasField(message, field)) {
      if (auto wrong = find_unknown(values.GetMessage(message, field))) return wrong;
    }
  }
  return std::nullopt;
}

bool is_http_condition(std::string_view name) {
  return name == "if-match" || name == "if-none-match" || name == "if-unmodified-since" ||
         name.ends_with("expected-offset") || name.ends_with("expected-stream-id");
}

}  // namespace

call::call(call_owner& owner, call_context& shared, std::int32_t id)
    : request(shared.loop.service(), "grpc"),
      owner_(owner),
      context_(shared),
      id_(id),
      input_since_(service().now) {
  ++context_.calls;
}

call::~call() {
  cancel();
  if (!ended()) context_.count_call(method_, status_code::cancelled);
  drop_output();
  context_.call_shares.remove(counted_for_);
  --context_.calls;
}

// --- metadata ------------------------------------------------------------------------------------

void call::on_header(std::string_view name, std::string_view value) {
  constexpr std::size_t k_entry_bytes = 32;  // RFC 9113, 6.5.2
  // A token has a limit of its own: one that lists 200 groups is larger than all other metadata.
  const bool is_token =
      name == "authorization" && !authorization_ && value.size() <= k_token_bytes_max;
  metadata_bytes_ += name.size() + (is_token ? 0 : value.size()) + k_entry_bytes;
  if (name == "content-type") {
    const auto type = value.substr(0, value.find(';'));
    is_grpc_ = type == "application/grpc" || type == "application/grpc+proto";
  } else if (name == ":method") {
    is_post_ = value == "POST";
  } else if (metadata_bytes_ > k_grpc_metadata_bytes) {
    return;
  } else if (name == ":path") {
    method_ = find_method(value);
    if (method_ == nullptr) path_ = value;
    if (method_ != nullptr && method_->writes()) outcome = write_outcome::rejected;
  } else if (name == "grpc-timeout") {
    if (const auto timeout = parse_timeout(value)) {
      client_deadline_ = service().now + *timeout;
    } else {
      bad_header_ = bad_argument(fmt::format("invalid grpc-timeout '{}'", value));
    }
  } else if (name == "authorization") {
    if (authorization_) bad_header_ = bad_argument("the metadata 'authorization' is repeated");
    authorization_ = value;
  } else if (name == "traceparent") {
    take_traceparent(value);
  } else if (name == "cairn-stream") {
    if (!named_stream_.empty() || value.empty()) {
      bad_header_ = bad_argument("the metadata 'cairn-stream' is empty or repeated");
    }
    named_stream_ = value;
  } else if (name.starts_with("cairn-") || name == "idempotency-key") {
    // Refuse HTTP's conditions and keys, so that the client does not rely on them.
    bad_header_ = bad_argument(fmt::format("unknown metadata key '{}'", name));
  } else if (is_http_condition(name) && method_ != nullptr &&
             (method_->writes() || method_->path.ends_with("/Pull"))) {
    bad_header_ = bad_argument(fmt::format(
        "the metadata '{}' is not supported; conditions are fields of the request", name));
  }
}

std::optional<failure> call::refusal() const {
  if (metadata_bytes_ > k_grpc_metadata_bytes) {
    return failure{errc::too_large, fmt::format("the metadata has {} bytes; the limit is {}",
                                                metadata_bytes_, k_grpc_metadata_bytes)};
  }
  if (method_ == nullptr) {
    return failure{errc::unsupported, fmt::format("unknown method '{}'", path_)};
  }
  // Unauthenticated health checks must not use up all calls.
  const std::size_t most = service().limits.grpc_calls / context_.loop.config().threads;
  if (context_.calls > ((method_->flags & method::anonymous) != 0 ? most / 4 * 3 : most)) {
    return failure{errc::overloaded, "too many calls are open on this node"};
  }
  return bad_header_;
}

std::optional<failure> call::claim_shares() {
  if (auto refused = owner_.claim_for(who)) return refused;
  const std::size_t most = service().limits.grpc_calls / context_.loop.config().threads;
  if (auto why = context_.call_shares.refusal(who.id(), 1, context_.calls - 1, most))
    return failure{errc::overloaded, *std::move(why)};
  held_for = counted_for_ = who.id();
  context_.call_shares.add(counted_for_);
  return std::nullopt;
}

void call::on_headers_end() {
  if (!is_post_ || !is_grpc_) {
    return fail("unsupported-media-type",
                bad_argument("this port serves gRPC: expected POST with application/grpc"));
  }
  if (check(refusal())) admit();
}

void call::admit() {
  const bool anonymous = (method_->flags & method::anonymous) != 0;
  const gatekeeper* const keeper = anonymous ? nullptr : service().config.keeper.get();
  if (authorization_ && key_wait_.holds(keeper, *authorization_)) return;
  const auto authorization = std::exchange(authorization_, {});  // not kept by long calls
  if (keeper != nullptr) {
    presented_identity from = owner_.identity("grpc");
    from.request = method_->path;
    if (authorization) from.authorization = *authorization;
    if (!check(keeper->authenticate(from, who))) return;
    if (const auto refused = claim_shares()) {
      outcome = write_outcome::rejected;
      return fail(*refused);
    }
  }
  owner_.count_request("grpc", who);
  queue = owner_.queue_of(who);
  may_be_shed = !method_->takes_many();  // a stream stops reading instead
  const auto needs = method_->needs;
  accepted_ = !needs || is_about_streams(*needs) || check(who.require(*needs));
  // What arrived during a wait for the key has counted for nobody.
  if (accepted_ && in_.size() > k_accounted_bytes &&
      check(who.require_some(method_->needs_for_memory())))
    static_cast<void>(check(account_input()));
  tidy_input();
}

metadata call::response_headers() const {
  metadata out{{":status", is_post_ && is_grpc_ ? "200" : "415"},
               {"content-type", "application/grpc"},
               {"grpc-accept-encoding", "identity"},
               {"cairn-node", service().node.node_id()}};
  if (!traceparent().empty()) out.emplace_back("traceparent", traceparent());
  return out;
}

// --- input ---------------------------------------------------------------------------------------

void call::on_data(std::string_view bytes) {
  if (ended()) return;
  if (in_.empty()) input_since_ = service().now;
  in_ += bytes;
  credit_bytes_ += bytes.size();
  // The stream is not known yet, but not every subject may use the shared memory.
  if (input_memory_.amount() == 0 && in_.size() > k_accounted_bytes &&
      !check(who.require_some(method_->needs_for_memory()))) {
    tidy_input();
  } else if (!check(account_input())) {
    tidy_input();
  }
}

std::optional<failure> call::account_input() {
  const std::size_t bytes = service().limits.counts_reserved ? in_.capacity() : in_.size();
  return input_memory_.set(context_.loop.usage().request_bytes, counted_for_,
                           in_.size() > k_accounted_bytes ? bytes : 0);
}

void call::tidy_input() {
  if (ended()) taken_ = in_.size();
  if (taken_ == 0) return;
  std::string(unread()).swap(in_);
  taken_ = 0;
  account_input();
  input_since_ = service().now;
}

std::size_t call::message_bytes_max() const {
  const bool large = method_->needs == action::append || (method_->flags & method::many_acks) != 0;
  return large ? service().limits.body_bytes : k_grpc_small_message_bytes;
}

std::optional<std::string_view> call::peek() const {
  const std::string_view input = unread();
  if (input.size() < k_prefix_bytes || input.front() != 0) return std::nullopt;
  const std::size_t size = announced_bytes(input);
  if (size > message_bytes_max() || size > input.size() - k_prefix_bytes) return std::nullopt;
  return input.substr(k_prefix_bytes, size);
}

std::string_view call::take() {
  const std::string_view message = peek().value();
  taken_ += k_prefix_bytes + message.size();
  return message;
}

std::size_t call::take_credit() {
  // While the method is busy, the size of the next message has not been checked.
  const bool busy = pending() || has_output();
  if (!accepted_ || ended() || peek() || (busy && in_.size() > k_accounted_bytes)) return 0;
  return std::exchange(credit_bytes_, 0);
}

// The prefix is checked before the message arrives.
void call::check_input() {
  const std::string_view input = unread();
  if (const auto message = peek()) {
    if (!method_->takes_many() && input.size() > k_prefix_bytes + message->size()) {
      fail(bad_argument("expected one request message, found more"));
    }
  } else if (!input.empty() && input.front() != 0) {
    fail(failure{errc::unsupported, "compressed messages are not supported"});
  } else if (input.size() >= k_prefix_bytes && announced_bytes(input) > message_bytes_max()) {
    fail(failure{errc::too_large, fmt::format("the message has {} bytes; the limit is {}",
                                              announced_bytes(input), message_bytes_max())});
  } else if (input_ended_ && input.empty() && method_->takes_many()) {
    finish();
  } else if (input_ended_) {
    fail(bad_argument("the request message is missing or incomplete"));
  }
}

void call::advance() {
  if (!accepted_) return;
  if (service().draining && is_endless()) {
    fail(failure{errc::unavailable, "the node is stopping"});
  }
  if (!ended() && !pending() && !has_output()) {
    if (next) {
      next(*this);
    } else {
      check_input();
      if (!ended() && peek() && (method_->takes_many() || input_ended_)) {
        has_run_ = true;
        started = input_since_;
        const auto turn = service().usage.turn_to_decode(in_.size());
        // The token may have expired or been revoked while the message arrived.
        if (check(who.recheck())) method_->run(*this);
      }
    }
  }
  tidy_input();
}

void call::tick() {
  const steady_time now = service().now;
  const gateway_limits& limits = service().limits;
  if ((has_output() || ended()) && now > output_moved_ + limits.write) return evict();
  if (key_wait_.is_waiting() && !ended()) {
    admit();
    owner_.wake();
  }
  if (!accepted_ || ended()) return;
  if ((waits || !pending()) && !check(who.recheck())) return;
  if (waits && !check(excluded())) return;
  if (now > client_deadline_) return fail({errc::timeout, "the deadline of the call has passed"});
  if (now > deadline) return fail(overdue());
  if (pending() || has_output()) {
    input_since_ = now;  // the client may be waiting for its window
    return;
  }
  if (next) owner_.wake();
  const bool incomplete = method_->takes_many() ? !in_.empty() && !peek() : !has_run_;
  const auto allowed = limits.body + std::chrono::seconds(in_.size() / limits.body_min_bytes_per_s);
  if (incomplete && now > input_since_ + allowed) {
    fail({errc::timeout, "the request message did not arrive in time"});
  }
}

// --- for methods ---------------------------------------------------------------------------------

bool call::check(const status& done) {
  if (!done) fail(about({done.code(), done.error().detail}));
  return done.ok();
}

bool call::check(const std::optional<failure>& wrong) {
  if (wrong) fail(*wrong);
  return !wrong;
}

bool call::parse(std::string_view bytes, google::protobuf::Message& into, std::size_t bytes_max) {
  if (bytes.size() > bytes_max ||
      !into.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return check(error{errc::invalid_argument, "invalid " + into.GetTypeName()});
  }
  const auto wrong = method_->path.starts_with("/cairn.") ? find_unknown(into) : std::nullopt;
  return !wrong || check(about(*wrong));
}

bool call::use_stream(std::string_view name) {
  if (!name.empty() || stream.empty()) {
    if (name.empty())
      name = named_stream_.empty() ? k_default_stream : std::string_view(named_stream_);
    // Before the lookup, so that a refusal does not reveal whether the stream exists.
    if (!check(check_stream_name(name)) || !check(who.require(method_->needs.value(), name)))
      return false;
    stream = name;
  } else if (!check(who.recheck())) {
    return false;
  }
  max_record_bytes = service().node.max_record_bytes(stream);
  return true;
}

steady_time call::write_deadline() const {
  const auto most_ms = client_deadline_ == steady_time::max() ? k_append_timeout_ms_default
                                                              : k_append_timeout_ms_max;
  return std::min(client_deadline_, service().now + std::chrono::milliseconds(most_ms));
}

// --- output --------------------------------------------------------------------------------------

std::uint64_t call::room_bytes() const {
  if (!context_.loop.unsent().is_tight()) return k_read_bytes_max;
  return std::clamp<std::uint64_t>(owner_.window_bytes(id_), k_kib_bytes, k_read_step_bytes);
}

void call::count_output() {
  output_moved_ = service().now;
  const bool is_paid = pulled_ && out_.size() > k_accounted_bytes;
  context_.loop.unsent().update(*this, is_paid ? 0 : out_.size(), true);
}

void call::send_framed(std::string messages) {
  CAIRN_CHECK(!has_output(), "{} sends before its earlier output has left", method_->path);
  if (messages.empty()) return;
  out_ = std::move(messages);
  count_output();
  context_.loop.unsent().enforce();
  owner_.wake();
}

void call::send_encoded(std::string message, std::shared_ptr<pull_answer> pulled) {
  std::string prefix;
  put_prefix(prefix, message.size());
  message.insert(0, prefix);
  if (pulled && !check(pulled->hold(message.size()))) return;
  if (pulled) message.shrink_to_fit();
  pulled_ = std::move(pulled);
  send_framed(std::move(message));
}

void call::send(const google::protobuf::Message& response) {
  std::string message;
  put_prefix(message, response.ByteSizeLong());
  response.AppendToString(&message);
  send_framed(std::move(message));
}

void call::answer(const google::protobuf::Message& response) {
  send(response);
  finish();
}

std::size_t call::take_output(mutable_byte_span to) {
  const std::size_t size = out_.copy(reinterpret_cast<char*>(to.data()), to.size(), sent_);
  if (size == 0) return 0;
  sent_ += size;
  count_output();
  if (sent_ == out_.size()) {
    if (pulled_) pulled_->sent();
    drop_output();
    if (!ended()) owner_.wake();
  }
  return size;
}

void call::drop_output() {
  if (!has_output()) return;
  context_.loop.unsent().update(*this, 0, false);
  std::string().swap(out_);
  pulled_.reset();
  sent_ = 0;
}

// A status cannot follow half a message, so the HTTP/2 stream is reset.
void call::evict() {
  drop_output();
  fail(failure{errc::overloaded, "the client stopped reading"});
  output_moved_ = service().now;
  owner_.reset(id_);
}

void call::end(status_code code, metadata trailers) {
  cancel();
  authorization_.reset();
  trailers_ = std::move(trailers);
  output_moved_ = service().now;
  context_.count_call(method_, code);
  owner_.wake();
}

void call::finish() {
  if (!ended()) end(status_code::ok, {{"grpc-status", "0"}});
}

void call::fail(std::string_view reason, const failure& what) {
  if (ended()) return;
  cancel();
  audit_failure(reason);
  if (what.may_be_stored() && outcome != write_outcome::not_a_write)
    outcome = write_outcome::unknown;
  auto code = code_of(what.code);
  if (code == status_code::unavailable && service().now > client_deadline_) {
    code = status_code::deadline_exceeded;
  }
  if (code == status_code::out_of_range && context_.proglog_codes &&
      method_->path.starts_with("/log.")) {
    code = status_code::proglog_out_of_range;
  }
  if (code == status_code::internal || code == status_code::data_loss ||
      what.code == errc::overloaded) {
    log_warning(log_component::gateway)
        .sparsely()
        .field("code", reason)
        .say("a gRPC call failed: {}", what.detail);
  }
  end(code, trailers_of(code, reason, what, outcome));
}

}  // namespace cairn::net::rpc
