#include "net/kafka/connection.hpp"

#include "storage/base/log_line.hpp"

#include <ctime>

namespace cairn::net::kafka {
namespace {

constexpr std::size_t k_requests_per_pump = 64;

struct request_header {
  std::int16_t key = -1;
  std::int16_t version = 0;
  std::int32_t correlation_id = 0;
  std::string client_id;

  void fields(auto& f) { f(key)(version)(correlation_id)(client_id); }
};

/// Null: there is none.
const api* find_api(std::span<const api> all, std::int16_t key) {
  const auto found = std::ranges::find_if(
      all, [key](const api& one) { return one.key == key && one.kind != api_kind::bare_login; });
  return found == all.end() ? nullptr : &*found;
}

/// What a client has probably sent instead of a size.
std::string_view guess_protocol(std::string_view start) {
  if (start.starts_with("\x16\x03")) return "the client uses TLS, but this node does not";
  const bool is_word =
      std::ranges::all_of(start.substr(0, 3), [](char c) { return c >= 'A' && c <= 'Z'; });
  return is_word ? "the client speaks HTTP, but this is the Kafka port" : "";
}

}  // namespace

connection::connection(port_context& home)
    : session(home),
      service_(home.loop.service()),
      is_known_(!service_.config.keeper),
      opened_at_(service_.now),
      frame_at_(service_.now),
      busy_at_(service_.now),
      written_at_(service_.now) {}

void connection::end(std::string_view why) {
  if (!std::exchange(ending_, true) && !why.empty()) {
    log_info(log_component::gateway)
        .sparsely()
        .field("client", address())
        .say("closing a Kafka connection: {}", why);
  }
  wake();
}

// --- input ---------------------------------------------------------------------------------------

bool connection::resize_input(std::size_t capacity) {
  const std::uint64_t counted = capacity > k_accounted_bytes ? capacity : 0;
  if (counted == 0) in_claim_.release();
  if (counted > 0 && in_claim_.set(service_.usage.request_bytes, known_as_, counted)) return false;
  in_.resize(capacity);
  return true;
}

bool connection::has_acceptable_size() {
  const bool may_be_large =
      is_known_ || !authorization.empty() || !identity("kafka").certificate_name.empty();
  const std::size_t limit = may_be_large ? k_request_bytes_max : k_stranger_request_bytes_max;
  const std::size_t size = in_.claimed().value_or(0);
  if (size <= limit) return true;
  const std::string_view guess = guess_protocol(in_.held());
  end(!guess.empty() ? std::string(guess)
                     : fmt::format("a request of {} bytes is over the limit of {}{}", size, limit,
                                   may_be_large ? "" : " before a login"));
  return false;
}

// It also reads while a request waits, to notice when the client leaves.
void connection::take_input() {
  if (input_ended_ || ending_ || awaits_read()) return;
  // The size of a request that follows a login is judged after that.
  if (!open_.empty() && !is_known_) return;
  if (!has_acceptable_size()) return;
  // Without memory it tries again at the next tick.
  if (in_.wanted_capacity() > in_.capacity() && !resize_input(in_.wanted_capacity())) return;
  if (in_.held().empty()) frame_at_ = service_.now;
  const std::span<char> room = in_.room();
  if (room.empty()) return;
  const tls_step step = read(room);
  in_.received(step.bytes);
  if (step.state == tls_state::closed) {
    input_ended_ = true;
  } else if (step.bytes == room.size() || has_buffered_input()) {
    wake();
  } else {
    await(step.state == tls_state::done ? tls_state::wants_read : step.state);
  }
}

bool connection::may_start(std::string_view frame) {
  if (ending_ || waits_for_room || !out_.empty()) return false;
  const api* const next =
      frame.size() < 2 ? nullptr : find_api(port.apis, load_be<std::int16_t>(frame.data()));
  if (next == nullptr || next->kind != api_kind::produce) return open_.empty();
  if (!open_.empty() && (open_.back()->called != next || open_.size() == k_open_max)) return false;
  if (port.waiting.empty() && port.has_room_to_produce()) return true;
  waits_for_room = true;
  port.waiting.emplace_back(this);
  return false;
}

std::unique_ptr<exchange> connection::take_header(std::string_view& frame) {
  if (expects == login_step::bare_token) {
    const api& bare = *std::ranges::find(port.apis, api_kind::bare_login, &api::kind);
    auto x = bare.make(*this);
    x->called = &bare;
    return x;
  }
  request_header header;
  message_reader from(frame, 0, false, 0);
  const api* const called = from(header).ok() ? find_api(port.apis, header.key) : nullptr;
  const bool is_offered = called != nullptr && called->offered.has(header.version);
  if (called == nullptr || (!is_offered && called->kind != api_kind::versions)) {
    end(from.ok() ? fmt::format("version {} of the API {} is not supported", header.version,
                                called != nullptr ? called->name : std::to_string(header.key))
                  : "the header of a request is malformed");
    return nullptr;
  }
  frame = from.rest();
  auto x = called->make(*this);
  x->called = called;
  x->version = header.version;
  x->correlation_id = header.correlation_id;
  x->client_id = std::move(header.client_id);
  return x;
}

// For each request, so that the audit log names it, and a revoked token stops working.
bool connection::authenticate(exchange& x) {
  const bool needs_subject =
      x.called->kind == api_kind::ordinary || x.called->kind == api_kind::produce;
  if (!service_.config.keeper || !needs_subject) return true;
  presented_identity from = identity("kafka");
  from.request = x.called->name;
  from.authorization = authorization;
  auto refused = service_.config.keeper->authenticate(from, x.who);
  if (!refused) refused = claim_for(x.who);
  if (refused) {
    end(authorization.empty() && from.certificate_name.empty()
            ? "the client has not logged in; it needs SASL PLAIN or OAUTHBEARER, or a certificate"
            : refused->detail);
    return false;
  }
  known_as_ = x.who.id();
  is_known_ = true;
  return true;
}

void connection::start_request(std::string_view frame) {
  const std::size_t frame_bytes = frame.size();
  std::unique_ptr<exchange> x = take_header(frame);
  if (!x || !authenticate(*x)) return;
  const api& called = *x->called;
  // The body of a newer ApiVersions request cannot be known.
  const bool is_offered = called.offered.has(x->version);
  const std::size_t elements_max = k_elements_bytes_max / called.element_bytes;
  message_reader from(frame, is_offered ? x->version : 0,
                      is_offered && x->version >= called.first_flexible, elements_max);
  from.skip_tagged_fields();
  x->decode(from);
  if (from.elements() > elements_max)
    return end(fmt::format("a {} request has over {} elements", called.name, elements_max));
  if (!from.ok()) return end(fmt::format("a {} request is malformed", called.name));
  const bool produces = called.kind == api_kind::produce;
  if (!x->hold(from.elements() * called.element_bytes + (produces ? 0 : frame_bytes)))
    return end("the node's memory for requests is full");
  x->start();
  if (produces) port.producing_bytes += x->held_bytes();
  open_.push_back(std::move(x));
}

// --- output --------------------------------------------------------------------------------------

void connection::respond(exchange& x) {
  const api& called = *x.called;
  const int version = called.offered.has(x.version) ? x.version : 0;
  const std::size_t start = out_.size();
  if (start == 0) written_at_ = service_.now;
  out_.reserve(start + x.reply_bytes() + k_kib_bytes);
  out_.resize(start + frame_buffer::k_size_bytes);
  message_writer to(out_, version, version >= called.first_flexible);
  if (called.kind != api_kind::bare_login) to(x.correlation_id);
  if (called.kind != api_kind::versions) to.end_tagged_fields();
  x.encode(to);
  store_be(out_.data() + start,
           static_cast<std::uint32_t>(out_.size() - start - frame_buffer::k_size_bytes));
  port.count_answer(called, to.errors());
  if (x.is_silent) out_.resize(start);
}

void connection::finish_requests() {
  for (; !open_.empty(); open_.pop_front()) {
    exchange& x = *open_.front();
    busy_at_ = service_.now;
    if (!x.advance()) {
      if (ending_ || input_ended_) x.tick(true);
      return;
    }
    respond(x);
    if (x.called->kind == api_kind::produce) port.producing_bytes -= x.held_bytes();
  }
}

void connection::transmit() {
  const std::size_t before = sent_;
  while (sent_ < out_.size() && !awaits_write()) {
    const tls_step step = write(std::string_view(out_).substr(sent_));
    sent_ += step.bytes;
    if (step.state != tls_state::done) await(step.state);
    if (closed()) return;
  }
  const bool moved = sent_ > before;
  if (moved) written_at_ = service_.now;
  if (sent_ == out_.size()) {
    sent_ = 0;
    out_.clear();
    if (out_.capacity() > frame_buffer::k_small_bytes) out_.shrink_to_fit();
  }
  const std::uint64_t gathered = open_.empty() ? 0 : open_.front()->reply_bytes();
  loop_.unsent().update(*this, out_.size() + gathered, moved);
  loop_.unsent().enforce();
}

void connection::evict() {
  end("the node is short of memory, and this client has unread responses");
  close();
}

// --- the loop's calls ----------------------------------------------------------------------------

void connection::pump() {
  finish_requests();
  transmit();
  if (is_open()) take_input();
  for (std::size_t started = 0; is_open(); ++started) {
    const auto frame = in_.frame();
    if (!frame || !may_start(*frame) || !has_acceptable_size()) break;
    if (started == k_requests_per_pump) return wake();
    start_request(*frame);
    in_.drop(*frame);
    frame_at_ = service_.now;
    finish_requests();
    transmit();
    if (!awaits_read() && !input_ended_) wake();
  }
  if (!is_open()) return;
  if (!in_.frame() && open_.empty()) static_cast<void>(has_acceptable_size());
  if (input_ended_) finish_requests();
  transmit();
  if (!is_open() || !open_.empty() || !out_.empty()) return;
  if (!ending_ && !(input_ended_ && !in_.frame())) {
    if (in_.frame() && !waits_for_room) wake();
    return;
  }
  in_ = {};
  in_claim_.release();
  linger();
}

void connection::tick() {
  const steady_time now = service_.now;
  const gateway_limits& limits = service_.limits;
  const std::size_t held = in_.held().size();
  if (!out_.empty() && now > written_at_ + limits.write) {
    end("the client does not read its responses");
    return close();
  }
  const auto allowed = limits.body + std::chrono::seconds(held / limits.body_min_bytes_per_s);
  if (held > 0 && !in_.frame() && now > frame_at_ + allowed)
    end("a request took too long to arrive");
  if (is_stranger() && now > opened_at_ + limits.header)
    end("the client did not log in before the timeout");
  if (expires_s && std::time(nullptr) >= *expires_s) end("the client's token has expired");
  if (open_.empty() && now > busy_at_ + k_idle_time) end({});
  if (producers.is_overgrown()) end("too many batches of its producers have failed");
  for (const auto& x : open_)
    x->tick(false);
  if (in_.wanted_capacity() > in_.capacity() && held > 0) wake();
  // Unlike the bytes of a frame, its capacity has no deadline.
  const std::size_t enough = held == 0 ? 0 : std::max(held, frame_buffer::k_small_bytes);
  if (in_.capacity() > 4 * enough) static_cast<void>(resize_input(enough));
}

void connection::drain() {
  end({});
}

void connection::on_close() {
  for (const auto& x : open_) {
    if (x->called->kind == api_kind::produce) port.producing_bytes -= x->held_bytes();
  }
  open_.clear();
  out_ = {};
  sent_ = 0;
  in_claim_.release();
  loop_.unsent().update(*this, 0, false);
  port.count_close();
}

}  // namespace cairn::net::kafka
