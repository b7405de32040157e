#include "net/kafka/connection.hpp"

#include "net/text/wrong_port.hpp"
#include "storage/base/log_line.hpp"
#include "storage/base/text.hpp"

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

// Some clients retry for ever, and report nothing.
void log_unsupported(const request_header& header, const api* called, std::string_view address) {
  log_warning(log_component::gateway)
      .sparsely()
      .field("client", address)
      .field("client_id", clean_text(header.client_id, 80))
      .say("closing a Kafka connection: version {} of the API {} is not supported{}",
           header.version, called != nullptr ? called->name : std::to_string(header.key),
           called != nullptr ? fmt::format("; set the client to use one from {} to {}",
                                           called->offered.first, called->offered.last)
                             : "");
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
  // It grows only if the rest of the frame, and work on it, would fit too. Otherwise halves of
  // frames could fill the memory, and wait for each other.
  const std::size_t whole = std::max(capacity, in_.claimed().value_or(0));
  const std::size_t spare = whole - capacity + std::min(whole / 2, k_batch_bytes_max);
  if (counted > 0 && in_claim_.set(service_.usage.request_bytes, held_for, counted, spare))
    return false;
  in_.resize(capacity);
  return true;
}

bool connection::has_acceptable_size() {
  const bool may_be_large =
      is_known_ || !authorization.empty() || !identity("kafka").certificate_name.empty();
  // The key of Produce is 0. It may not have arrived yet.
  const bool may_produce =
      in_.held()
          .substr(0, frame_buffer::k_size_bytes + 2)
          .find_first_not_of('\0', frame_buffer::k_size_bytes) == std::string_view::npos;
  std::size_t limit = may_produce ? k_produce_bytes_max : k_request_bytes_max;
  // With little memory, a larger one would wait for it in vain.
  limit = std::min<std::size_t>(limit, service_.usage.request_bytes.limit() / 10 * 7);
  if (!may_be_large) limit = k_stranger_request_bytes_max;
  const std::size_t size = in_.claimed().value_or(0);
  if (size <= limit) return true;
  if (starts_like_http(in_.held())) {
    end({});  // pump() answers it
    return false;
  }
  end(starts_like_tls(in_.held())
          ? std::string(k_unexpected_tls)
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
  if (port.waiting.empty() && port.producing.has_room()) return true;
  if (port.producing.is_within_share(queue, std::max<std::uint64_t>(frame.size(), produced_bytes)))
    return true;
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
    if (from.ok()) {
      port.count_unsupported(called);
      log_unsupported(header, called, address());
    }
    end(from.ok() ? "" : "the header of a request is malformed");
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
  // Lists would be empty, and clients take a missing permission as final.
  if (const auto early = x.who.require_state()) {
    end(early->detail);
    return false;
  }
  held_for = x.who.id();
  is_known_ = true;
  return true;
}

void connection::take_request(std::string_view frame) {
  const auto turn = service_.usage.turn_to_decode(frame.size());
  // If memory is short, the request gets that of its frame.
  const bool hands_over = in_claim_.amount() > 0 && service_.usage.request_bytes.is_tight();
  if (hands_over) in_claim_.release();
  start_request(frame);
  in_.drop(frame);
  // Beyond its first frame, the buffer never holds more than k_small_bytes.
  if (hands_over) in_.resize(std::max(in_.held().size(), frame_buffer::k_small_bytes));
}

void connection::start_request(std::string_view frame) {
  std::unique_ptr<exchange> x = take_header(frame);
  if (!x || !authenticate(*x)) return;
  count_request("kafka", x->who);
  if (open_.empty()) queue = queue_of(x->who);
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
  constexpr std::size_t k_copies = 3;  // in the request, in a call or command, and in the reply
  if (!x->memory()->hold(from.elements() * called.element_bytes + k_copies * from.copied_bytes() +
                         x->client_id.size()))
    return end("the node's memory for requests is full");
  stall.request_arrived();
  x->start();
  if (produces) port.producing.add(queue, produced_bytes = x->held_bytes());
  open_.push_back(std::move(x));
}

// --- output --------------------------------------------------------------------------------------

bool connection::respond(exchange& x) {
  if (response_ && !out_.empty()) return false;
  if (out_.empty()) written_at_ = service_.now;
  response& next = response_ ? *response_ : response_.emplace(x, out_);
  if (!next.advance()) return false;
  response_.reset();
  return true;
}

void connection::finish_requests() {
  for (; !open_.empty(); open_.pop_front()) {
    exchange& x = *open_.front();
    busy_at_ = service_.now;
    if (!x.advance()) {
      if (ending_ || input_ended_) x.tick(true);
      return;
    }
    if (!respond(x)) return;
    if (x.called->kind != api_kind::produce) continue;
    port.producing.remove(queue, x.held_bytes());
    const std::size_t kept = producers.failure_bytes();
    if (failures_claim_.set(service_.usage.request_bytes, held_for,
                            kept > k_accounted_bytes ? kept : 0))
      end("the node has no memory to remember the failed batches of its producers");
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
    if (response_) wake();
  }
  update_unsent(moved);
  loop_.unsent().enforce();
}

void connection::update_unsent(bool moved) {
  const std::uint64_t gathered = open_.empty() ? 0 : open_.front()->reply_bytes();
  loop_.unsent().update(*this, out_.size() + gathered, moved);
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
    take_request(*frame);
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
  if (starts_like_http(in_.held())) refuse_http("Kafka");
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
  if (const auto refused = login.recheck()) end(refused->detail);
  if (open_.empty() && now > busy_at_ + k_idle_time) end({});
  if (open_.empty() && stall.is_suspect() && now > busy_at_ + stall_watch::k_patience)
    end("its producer may be waiting for a former coordinator, and will now look for the new one");
  if (port.brokers.should_close(opened_at_, open_.empty() ? busy_at_ : now, now))
    end("the cluster is moving to other nodes, and its client will now ask for them");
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
    if (x->called->kind == api_kind::produce) port.producing.remove(queue, x->held_bytes());
  }
  response_.reset();
  open_.clear();
  std::string().swap(out_);  // assignment would keep the memory
  failures_claim_.release();
  sent_ = 0;
  in_claim_.release();
  loop_.unsent().update(*this, 0, false);
  port.count_close();
}

}  // namespace cairn::net::kafka
