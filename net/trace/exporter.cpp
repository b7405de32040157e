#include "net/trace/exporter.hpp"

#include "net/client/http_client.hpp"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <fmt/format.h>
#include <mutex>
#include <pthread.h>

namespace cairn::net {

namespace {

constexpr std::size_t k_batch_traces = 256;  // about 700 KB on three nodes
constexpr std::chrono::milliseconds k_batch_wait{500};
constexpr std::chrono::milliseconds k_export_timeout{5'000};
constexpr std::chrono::milliseconds k_interrupt_wait{150};  // see client_options::interrupted

}  // namespace

struct trace_exporter::state {
  trace_endpoint endpoint;
  std::string node;
  report done;
  std::atomic<bool> interrupted = false;

  std::mutex mutex;  // guards the rest, and calls of `done`
  std::condition_variable changed;
  std::deque<traced_append> queue;
  bool stopping = false;
  bool finished = false;

  /// Empty when the thread is to end.
  std::vector<traced_append> next_batch() {
    std::unique_lock lock(mutex);
    changed.wait(lock, [&] { return stopping || !queue.empty(); });
    changed.wait_for(lock, k_batch_wait,
                     [&] { return stopping || queue.size() >= k_batch_traces; });
    std::vector<traced_append> batch;
    for (; !interrupted && !queue.empty() && batch.size() < k_batch_traces; queue.pop_front())
      batch.push_back(std::move(queue.front()));
    finished = batch.empty();
    changed.notify_all();
    return batch;
  }

  status post(http_client& collector, const std::vector<traced_append>& batch) const {
    if (!collector.is_connected()) {
      if (auto connected = collector.connect(k_export_timeout); !connected) return connected;
    }
    const auto answer = collector.exchange({.method = "POST",
                                            .target = endpoint.path,
                                            .content_type = "application/json",
                                            .body = to_otlp(batch, node)});
    if (!answer) return answer.error();
    if (answer->status / 100 == 2) return {};
    return error{errc::unavailable, fmt::format("the collector answered {}", answer->status)};
  }

  void run() {
    client_options options;
    options.request_timeout = k_export_timeout;
    options.max_answer_bytes = 64 * 1024;
    options.interrupted = &interrupted;
    const auto access = client_access::load({}, {endpoint.server});
    std::optional<http_client> collector;
    if (access) collector.emplace(endpoint.server, "", options, *access);
    for (auto batch = next_batch(); !batch.empty(); batch = next_batch()) {
      const status sent = access ? post(*collector, batch) : access.error();
      const std::lock_guard lock(mutex);
      if (!interrupted) done(batch.size(), sent);
    }
  }
};

trace_exporter::trace_exporter(trace_endpoint endpoint, std::string node, report done)
    : state_(std::make_shared<state>()) {
  state_->endpoint = std::move(endpoint);
  state_->node = std::move(node);
  state_->done = std::move(done);
  thread_ = std::thread([shared = state_] { shared->run(); });
  pthread_setname_np(thread_.native_handle(), "cairn-otlp");
}

void trace_exporter::add(traced_append trace) {
  const std::lock_guard lock(state_->mutex);
  state_->queue.push_back(std::move(trace));
  const auto size = state_->queue.size();
  if (size == 1 || size == k_batch_traces) state_->changed.notify_all();
}

void trace_exporter::stop(steady_time deadline) {
  if (!thread_.joinable()) return;
  std::unique_lock lock(state_->mutex);
  const auto finished = [&] { return state_->finished; };
  state_->stopping = true;
  state_->changed.notify_all();
  state_->changed.wait_until(lock, deadline - k_interrupt_wait, finished);
  state_->interrupted = true;
  if (state_->changed.wait_for(lock, k_interrupt_wait, finished)) {
    thread_.join();
  } else {
    thread_.detach();  // looking up a name cannot be interrupted
  }
}

result<trace_endpoint> parse_trace_endpoint(const std::string& url) {
  const error wrong{errc::invalid_argument, "expected a URL such as http://localhost:4318"};
  const bool tls = url.starts_with("https://");
  const auto plain = [](char c) { return c > ' ' && c < '\x7f' && c != ',' && c != '@'; };
  if ((!tls && !url.starts_with("http://")) || !std::ranges::all_of(url, plain)) return wrong;
  const auto host = url.find("//") + 2;
  const auto path = std::min(url.find('/', host), url.size());
  std::string authority = url.substr(host, path - host);
  if (authority.find(':') == std::string::npos || authority.ends_with(']')) {
    authority += tls ? ":443" : ":80";
  }
  const auto servers = parse_servers(authority, tls);
  if (!servers) return wrong;
  return trace_endpoint{servers->front(), path + 1 < url.size() ? url.substr(path) : "/v1/traces"};
}

}  // namespace cairn::net
