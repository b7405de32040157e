#include "net/http/exchange.hpp"

#include "net/auth/issued_token.hpp"
#include "net/http/status.hpp"
#include "net/http/web_access.hpp"
#include "net/text/json_out.hpp"
#include "net/text/trace_context.hpp"

#include <boost/beast/http/chunk_encode.hpp>
#include <ctime>
#include <fmt/chrono.h>
#include <fmt/format.h>

namespace cairn::net {

namespace {

template <class Buffers>
void append_buffers(std::string& out, const Buffers& buffers) {
  for (const boost::asio::const_buffer part : buffers)
    out.append(static_cast<const char*>(part.data()), part.size());
}

}  // namespace

void worker_context::refresh() {
  const std::time_t wall = std::time(nullptr);
  if (wall == date_second && !cluster_id.empty()) return;
  date_second = wall;
  common_lines = fmt::format("Cairn-Node: {}\r\nDate: {:%a, %d %b %Y %T} GMT\r\n",
                             service.node.node_id(), fmt::gmtime(wall));
  cluster_id = *config.cluster_id->get();
  if (!cluster_id.empty()) common_lines += fmt::format("Cairn-Cluster: {}\r\n", cluster_id);
}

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

void exchange::begin(exchange_owner& owner) {
  owner_ = &owner;
  started = service().now;
  context_->refresh();
}

void exchange::release() {
  cancel();
  // Reuse the memory of small strings.
  std::string kept_out = std::move(out);
  std::string kept_stream = std::move(stream);
  recycle(kept_out);
  kept_stream.clear();
  *this = exchange(*context_);
  out = std::move(kept_out);
  stream = std::move(kept_stream);
}

const std::string& exchange::trace_id() {
  if (!trace_id_.empty()) return trace_id_;
  if (traceparent().empty()) {
    trace_id_ = fmt::format("{:016x}{:016x}", context_->next_span_id(), context_->next_span_id());
  } else {
    trace_id_ = trace_id_of(traceparent());
  }
  return trace_id_;
}

void exchange::write_head(int answer_status, std::string_view content_type,
                          std::optional<std::uint64_t> length, std::string_view header_lines) {
  status = answer_status;
  out += status_line_of(answer_status);
  context_->refresh();
  out += context_->common_lines;
  if (const shared_retirement& retirement = context_->config.retirement; retirement.is_retired())
    out += fmt::format("Cairn-Retired: {}\r\n", to_string(retirement.facts().cause));
  if (!stream.empty() && answer_status != 401 && answer_status != 403) {
    if (const auto next = service().node.next_offset(stream)) {
      out += "Cairn-Next-Offset: ";
      append_number(out, parameters.readable_end.value_or(*next).value());
      out += "\r\n";
    }
  }
  if (has_span()) {
    out.append("traceparent: ").append(traceparent()).append("\r\n");
  } else if (!traceparent().empty()) {
    out += "traceparent: ";
    append_child_traceparent(out, traceparent(), context_->next_span_id());
    out += "\r\n";
  }
  if (!granted_origin.empty()) append_cors_lines(out, granted_origin);
  if (has_trait(route, k_durable)) append_durable_lines(out, !granted_origin.empty());
  // nginx holds back a response until its buffer is full. Durable Streams decide for themselves,
  // because nginx caches only what it buffers.
  if (!length && !has_trait(route, k_durable)) out += "X-Accel-Buffering: no\r\n";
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
  if (!keep_alive || service().draining) {
    keep_alive = false;
    out += "Connection: close\r\n";
  } else if (minor_version == 0) {
    out += "Connection: keep-alive\r\n";
  }
  out += "\r\n";
}

void exchange::answer(int answer_status, std::string_view content_type, std::string_view text,
                      std::string_view header_lines) {
  CAIRN_CHECK(status == 0, "a request is answered twice: {} after {}", answer_status, status);
  if (const auto words = std::move(old_words)) {
    const std::string lines = words->head(content_type, header_lines);
    return answer(answer_status, content_type, words->body(text), lines);
  }
  write_head(answer_status, content_type, text.size(), header_lines);
  if (method != http_method::head) out += text;
  waits = false;
  done = true;
  owner_->on_output(*this);
}

void exchange::fail(const problem& what) {
  cancel();
  audit_failure(what.code);
  if (status != 0) return break_off();
  if (what.close) keep_alive = false;
  if (what.is_outage()) close_if_leaderless();
  if (what.may_be_stored && outcome != write_outcome::not_a_write) outcome = write_outcome::unknown;
  problem_code = what.code;
  const bool names_log = has_trait(route, k_names_log) && !stream.empty();
  problem shown = names_log ? problem(what).with_fact("log", stream) : what;
  shown.detail = hide_secrets(what.detail);  // a client may have put a token anywhere
  if (what.status == 429 || what.status >= 500) problem_detail = shown.detail;
  answer(what.status, "application/problem+json", to_json(shown, outcome, trace_id()),
         what.header_lines);
}

void exchange::close_if_leaderless() {
  // Pipelined requests would lose their responses, and so become doubtful. The last one closes.
  if (!owner_->is_latest(*this)) return;
  if (service().node.leaderless_for().count() > 0 || excluded()) keep_alive = false;
}

void exchange::begin_stream(int answer_status, std::string_view content_type,
                            std::string_view header_lines, std::optional<std::uint64_t> length) {
  CAIRN_CHECK(status == 0, "a request is answered twice: {} after {}", answer_status, status);
  write_head(answer_status, content_type, length,
             old_words ? old_words->head(content_type, header_lines) : std::string(header_lines));
  if (method == http_method::head) {
    cancel();
    waits = false;
    done = true;
  }
  owner_->on_output(*this);
}

void exchange::put(std::string_view piece) {
  const std::string rewritten = old_words && !piece.empty() ? old_words->body(piece) : "";
  if (old_words) piece = rewritten;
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
  cancel();
  owner_->on_broken(*this);
}

void exchange::expire() {
  cancel();
  if (!body || !body->handle_deadline(*this)) fail(about(overdue()));
}

}  // namespace cairn::net
