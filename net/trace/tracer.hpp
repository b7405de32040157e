#pragma once
// Traces of sampled appends (docs/reference/diagnostics.md). A gateway only notes when an append
// begins and ends. Afterwards one thread asks the leader for the timestamps of the entry, and
// another sends the spans. If they fall behind, traces are dropped; an append never waits for them.

#include "net/backend.hpp"
#include "storage/base/result.hpp"

namespace prometheus {
class Registry;
}

namespace cairn::net {

/// Where traces go.
struct trace_endpoint {
  std::string url;
};

/// Parses http[s]://HOST[:PORT][/PATH]. The default path is /v1/traces. invalid_argument.
[[nodiscard]] result<trace_endpoint> parse_trace_endpoint(const std::string& url);

/// An append that is about to go to the backend.
struct append_origin {
  const char* door = "";  ///< a literal: "http", "grpc"
  std::string_view stream;
  std::string_view traceparent;  ///< valid or empty
  steady_time received;
};

class append_tracer {
public:
  /// `sample`: the share of appends without a traceparent to trace, 0 to 1. `node` and `registry`
  /// outlive the tracer, and the tracer outlives the completions that it watches. Reads the
  /// OTEL_EXPORTER_OTLP_ variables of the process.
  append_tracer(trace_endpoint endpoint, double sample, backend& node,
                prometheus::Registry& registry);
  ~append_tracer();

  /// If the append is sampled, wraps `done` and returns the traceparent of its span; else returns
  /// an empty string. Thread-safe.
  [[nodiscard]] std::string watch(const append_origin& from, completion<append_receipt>& done);

  /// Sends what is left, until `deadline`. Call it from the owner's thread; idempotent.
  void stop(steady_time deadline);

private:
  class impl;
  std::unique_ptr<impl> impl_;
};

}  // namespace cairn::net
