#include "net/http/request_log.hpp"

#include "net/http/status.hpp"
#include "storage/base/log_line.hpp"

namespace cairn::net {

namespace {

constexpr auto k_gateway = log_component::gateway;

/// True if the node failed to serve a valid request.
bool is_trouble(const exchange& x) {
  const bool refused = x.status == 429 || (x.status >= 500 && x.status != 501);
  return refused && !has_trait(x.route, k_vital);  // 503 is a regular answer of a probe
}

/// A browser hides this response from the page, so its developer can only find it in the log.
bool is_refused_page(const exchange& x) {
  return x.problem_code == "origin-not-allowed";
}

std::string_view consequence(const exchange& x) {
  switch (x.outcome) {
    case write_outcome::rejected:
      return "Nothing was stored. The client can retry.";
    case write_outcome::unknown:
      return "It may or may not be stored. The client can retry with the same idempotency key.";
    case write_outcome::not_a_write:
      break;
  }
  return "The client can retry, on this node or another.";
}

void add_facts(log_line&& line, exchange& x, const std::string& client,
               std::chrono::nanoseconds took, std::string_view message) {
  std::move(line)
      .field("request_id", x.trace_id())
      .field("method", to_string(x.method))
      .field("route", label_of(x.route))
      .field("stream", x.parameters.max_record_bytes == 0 ? std::string() : x.stream)
      .field("status", x.status)
      .field("code", x.problem_code)
      .field("took_us", std::chrono::duration_cast<std::chrono::microseconds>(took).count())
      .field("client", client)
      .say("{}", message);
}

}  // namespace

bool wants_line(const exchange& x) {
  return log_enabled(k_gateway, log_level::debug) || is_refused_page(x) ||
         (is_trouble(x) && log_enabled(k_gateway, log_level::warning));
}

void log_answer(exchange& x, const std::string& client, std::chrono::nanoseconds took) {
  if (is_trouble(x)) {
    const auto kind = std::hash<const route*>{}(x.route) * 1'000 + static_cast<unsigned>(x.status);
    add_facts(
        log_warning(k_gateway).sparsely(kind), x, client, took,
        fmt::format("{} {} was answered with {} {}: {}. {}", to_string(x.method), label_of(x.route),
                    x.status, reason_of(x.status), x.problem_detail, consequence(x)));
    return;
  }
  if (is_refused_page(x)) {
    return add_facts(log_info(k_gateway).sparsely(), x, client, took,
                     "refused a web page of another origin; to allow it, use --cors-origin");
  }
  add_facts(
      log_debug(k_gateway), x, client, took,
      fmt::format("{} {} was answered with {}", to_string(x.method), label_of(x.route), x.status));
}

void log_refusal(exchange& x, const std::string& client, const problem& what) {
  log_info(k_gateway)
      .sparsely()
      .field("request_id", x.trace_id())
      .field("status", what.status)
      .field("code", what.code)
      .field("client", client)
      .say("an invalid HTTP request was refused: {}. Closing the connection.", what.detail);
}

}  // namespace cairn::net
