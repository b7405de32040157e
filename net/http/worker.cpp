#include "net/http/worker.hpp"

#include "net/http/http_protocol.hpp"
#include "net/http/session.hpp"
#include "net/metric_family.hpp"
#include "storage/base/log_line.hpp"

#include <array>
#include <climits>
#include <random>
#include <sys/socket.h>
#include <unistd.h>

namespace cairn::net {

namespace {

constexpr std::string_view k_refusal_text =
    "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/problem+json\r\n"
    "Retry-After: 1\r\nConnection: close\r\nContent-Length: 135\r\n\r\n"
    "{\"type\":\"urn:cairn:problem:overloaded\",\"title\":\"Service Unavailable\",\"status\":503,"
    "\"detail\":\"too many connections\",\"code\":\"overloaded\"}\n";
constexpr std::size_t k_refusal_body = k_refusal_text.find("\r\n\r\n") + 4;
static_assert(k_refusal_text.size() - k_refusal_body == 135, "Content-Length of the refusal");

/// Responds without reading the request. If the client has already sent data, the
/// response may be lost. Under overload that is acceptable.
void turn_away(int descriptor) {
  [[maybe_unused]] const auto sent =
      ::send(descriptor, k_refusal_text.data(), k_refusal_text.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
  ::shutdown(descriptor, SHUT_WR);
  std::array<char, 4096> unread;
  [[maybe_unused]] const auto read = ::recv(descriptor, unread.data(), unread.size(), MSG_DONTWAIT);
}

std::string host_name() {
  std::array<char, HOST_NAME_MAX + 1> name{};
  return ::gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

prometheus::Gauge& request_memory_gauge(const event_loop& loop) {
  return family<prometheus::Gauge>(*loop.config().registry, "cairn_request_memory_bytes",
                                   "Memory that requests and large answers of all ports hold")
      .Add({});
}

}  // namespace

protocol_maker http_protocol(std::span<const route> routes, web_access_config web,
                             prometheus::Registry& registry) {
  return [routes, access = std::make_shared<const web_access>(std::move(web), host_name()),
          metrics = std::make_shared<http_metrics>(registry, routes)](event_loop& loop) {
    return std::make_unique<worker>(loop, routes, *access, *metrics);
  };
}

worker::worker(event_loop& loop, std::span<const route> routes, const web_access& access,
               http_metrics& shared)
    : context{.config = loop.config(),
              .service = loop.service(),
              .routes = routes,
              .access = access,
              .unsent = loop.unsent(),
              .records =
                  record_cache(loop.config().limits.record_cache_bytes / loop.config().threads),
              .flush_metrics =
                  [this, held = &request_memory_gauge(loop)] {
                    tick();
                    held->Set(static_cast<double>(loop_.usage().request_bytes.used()));
                  }},
      metrics(shared),
      loop_(loop) {
  std::random_device entropy;
  context.span_seed = (std::uint64_t{entropy()} << 32U) | entropy();
}

connection_ptr worker::connect(bool overflow) {
  metrics.count_connection();
  ++sessions;
  return new session(loop_, *this, overflow);
}

bool worker::takes_overflow(std::size_t extra, int descriptor) {
  const gateway_config& config = loop_.config();
  log_warning(log_component::gateway)
      .sparsely()
      .say(
          "{} clients are connected (--max-connections): new connections get 503 until some "
          "close. Probes and /metrics are still answered.",
          config.limits.max_connections);
  if (extra < config.limits.overflow_connections) return true;
  metrics.count_refused(refusal::too_many_connections);
  if (!config.tls) turn_away(descriptor);  // with TLS, an answer would need a handshake
  return false;
}

void worker::wait_for_cache(session& s) {
  cache_queue_.emplace_back(&s);
}

// Wakes one session per round, so that the next one sees how much room is left.
void worker::end_round() {
  for (bool woken = false;
       !woken && !cache_queue_.empty() && context.records.has_room(loop_.service().now);) {
    woken = cache_queue_.front()->on_cache_room();
    cache_queue_.pop_front();
  }
}

exchange* worker::take_exchange() {
  if (free_exchanges_.empty())
    return exchanges_.emplace_back(std::make_unique<exchange>(context)).get();
  exchange* const taken = free_exchanges_.back();
  free_exchanges_.pop_back();
  return taken;
}

void worker::give_back(exchange* used) {
  used->release();
  free_exchanges_.push_back(used);
}

}  // namespace cairn::net
