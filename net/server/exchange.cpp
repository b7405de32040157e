#include "net/server/exchange.hpp"

#include "net/http/json_out.hpp"
#include "net/http/status.hpp"
#include "net/http/trace_context.hpp"
#include "net/http/web_access.hpp"
#include "net/rules/stream_rules.hpp"
#include "net/trace/tracer.hpp"

#include <boost/beast/http/chunk_encode.hpp>
#include <fmt/format.h>

namespace cairn::net {

namespace {

template <class Buffers>
void append_buffers(std::string& out, const Buffers& buffers) {
  for (const boost::asio::const_buffer part : buffers)
    out.append(static_cast<const char*>(part.data()), part.size());
}

}  // namespace

std::uint64_t worker_context::next_span_id() {
  // splitmix64: span ids need to be unique, not unpredictable.
  for (;;) {
    span_seed += 0x9e3779b97f4a7c15U;
    std::uint64_t z = span_seed;
    z = (z ^ (z >> 30U)) * 0xbf58476d1ce4e5b9U;
    z = (z ^ (z >> 27U)) * 0x94d049bb133111ebU;
    z ^= z >> 31U;
    if (z != 0) return z;
  }
}

void recycle(std::string& buffer) {
  constexpr std::size_t k_kept_bytes = 2 * k_kib_bytes;
  buffer.clear();
  if (buffer.capacity() > k_kept_bytes) buffer.shrink_to_fit();
}

void exchange::begin(exchange_owner& owner, worker_context& context) {
  owner_ = &owner;
  context_ = &context;
  started = context.now;
}

void exchange::release() {
  cancel_pending();
  // Reuse the memory of small strings.
  std::string kept_out = std::move(out);
  std::string kept_stream = std::move(parameters.stream);
  std::string kept_trace = std::move(traceparent_);
  recycle(kept_out);
  kept_stream.clear();
  kept_trace.clear();
  *this = exchange{};
  out = std::move(kept_out);
  parameters.stream = std::move(kept_stream);
  traceparent_ = std::move(kept_trace);
}

void exchange::take_traceparent(std::string_view value) {
  if (is_traceparent(value)) traceparent_ = value;
}

completion<append_receipt> exchange::traced(completion<append_receipt> appended) {
  if (context_->tracer == nullptr) return appended;
  auto span = context_->tracer->watch({"http", parameters.stream, traceparent_, started}, appended);
  has_span_ = !span.empty();
  if (has_span_) traceparent_ = std::move(span);
  return appended;
}

void exchange::submit(std::span<proto::command> parts, completion<append_receipt> completed) {
  const steady_time due = context_->now + std::chrono::milliseconds(parameters.timeout_ms);
  // The node knows the outcome best. The gateway times out only if the node does not answer.
  deadline = due + context_->limits->backend_grace;
  if (parts[0].is<proto::op::append>()) completed = traced(std::move(completed));
  scope_identity(parts[0], who);
  pending = context_->port->write(parts, due, std::move(completed));
}

const std::string& exchange::trace_id() {
  if (!trace_id_.empty()) return trace_id_;
  if (traceparent_.empty()) {
    trace_id_ = fmt::format("{:016x}{:016x}", context_->next_span_id(), context_->next_span_id());
  } else {
    trace_id_ = trace_id_of(traceparent_);
  }
  return trace_id_;
}

void exchange::write_head(int answer_status, std::string_view content_type,
                          std::optional<std::uint64_t> length, std::string_view header_lines) {
  status = answer_status;
  out += status_line_of(answer_status);
  out += context_->common_lines;
  if (!parameters.stream.empty() && answer_status != 401 && answer_status != 403) {
    if (const auto next = context_->node->next_offset(parameters.stream)) {
      out += "Cairn-Next-Offset: ";
      append_number(out, next->value());
      out += "\r\n";
    }
  }
  if (has_span_) {
    out.append("traceparent: ").append(traceparent_).append("\r\n");
  } else if (!traceparent_.empty()) {
    out += "traceparent: ";
    append_child_traceparent(out, traceparent_, context_->next_span_id());
    out += "\r\n";
  }
  if (!granted_origin.empty()) append_cors_lines(out, granted_origin);
  if (has_trait(route, k_durable)) append_durable_lines(out, !granted_origin.empty());
  out += header_lines;
  if (!content_type.empty()) {
    out += "Content-Type: ";
    out += content_type;
    out += "\r\n";
  }
  if (answer_status == 204 || answer_status == 304) {
    // These responses have neither a body nor a length (RFC 9110, 8.6).
  } else if (length) {
    out += "Content-Length: ";
    append_number(out, *length);
    out += "\r\n";
  } else if (minor_version >= 1) {
    chunked_ = true;
    out += "Transfer-Encoding: chunked\r\n";
  } else {
    keep_alive = false;
  }
  if (!keep_alive || context_->draining) {
    keep_alive = false;
    out += "Connection: close\r\n";
  } else if (minor_version == 0) {
    out += "Connection: keep-alive\r\n";
  }
  out += "\r\n";
}

void exchange::answer(int answer_status, std::string_view content_type, std::string_view body,
                      std::string_view header_lines) {
  CAIRN_CHECK(status == 0, "a request is answered twice: {} after {}", answer_status, status);
  write_head(answer_status, content_type, body.size(), header_lines);
  if (method != http_method::head) out += body;
  waits = false;
  done = true;
  owner_->on_output(*this);
}

void exchange::fail(const problem& what) {
  cancel_pending();
  if (status != 0) return break_off();
  if (what.close) keep_alive = false;
  const write_outcome said =
      (what.status == 504 || what.may_be_stored) && outcome != write_outcome::not_a_write
          ? write_outcome::unknown
          : outcome;
  answered_outcome = said;
  problem_code = what.code;
  if (what.status == 429 || what.status >= 500) problem_detail = what.detail;
  answer(what.status, "application/problem+json", to_json(what, said, trace_id()),
         what.header_lines);
}

void exchange::begin_stream(int answer_status, std::string_view content_type,
                            std::string_view header_lines, std::optional<std::uint64_t> length) {
  CAIRN_CHECK(status == 0, "a request is answered twice: {} after {}", answer_status, status);
  write_head(answer_status, content_type, length, header_lines);
  if (method == http_method::head) {
    cancel_pending();
    waits = false;
    done = true;
  }
  owner_->on_output(*this);
}

void exchange::put(std::string_view piece) {
  if (done || piece.empty()) return;
  constexpr std::size_t k_framing_bytes = 32;
  out.reserve(out.size() + piece.size() + k_framing_bytes);
  if (chunked_) {
    append_buffers(out, boost::beast::http::make_chunk(boost::asio::buffer(piece)));
  } else {
    out += piece;
  }
  owner_->on_output(*this);
}

void exchange::finish_stream() {
  if (done) return;
  if (chunked_) append_buffers(out, boost::beast::http::make_chunk_last());
  waits = false;
  done = true;
  owner_->on_output(*this);
}

void exchange::break_off() {
  cancel_pending();
  owner_->on_broken(*this);
}

void exchange::cancel_pending() {
  if (pending != 0) context_->port->cancel(pending);
  settled();
}

void exchange::expire() {
  cancel_pending();
  if (stream && stream->handle_deadline(*this)) return;
  if (outcome != write_outcome::not_a_write) {
    return fail(failure{.code = errc::outcome_unknown,
                        .detail = "the request timed out; it may have succeeded"});
  }
  fail(failure{.code = errc::unavailable, .detail = "the node did not answer in time"});
}

}  // namespace cairn::net
