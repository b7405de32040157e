#pragma once
// Sends traces to an OTLP collector in batches, on its own thread. A batch is tried once.

#include "net/trace/spans.hpp"
#include "net/trace/tracer.hpp"

#include <thread>

namespace cairn::net {

class trace_exporter {
public:
  /// Called on the exporter's thread after each batch, but never after stop() has returned.
  using report = std::function<void(std::size_t traces, const status& sent)>;

  trace_exporter(trace_endpoint endpoint, std::string node, report done);
  ~trace_exporter() { stop({}); }

  /// Thread-safe. The caller bounds the number of traces that are not reported yet.
  void add(traced_append trace);
  /// Sends what is left, until `deadline`. Idempotent.
  void stop(steady_time deadline);

private:
  struct state;
  std::shared_ptr<state> state_;  // shared with the thread
  std::thread thread_;
};

}  // namespace cairn::net
