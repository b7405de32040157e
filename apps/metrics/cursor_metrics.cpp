#include "apps/metrics/cursor_metrics.hpp"

#include "actors/state/kafka/group_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/streams/log_cursor_table.hpp"
#include "actors/streams/read/stream_reader.hpp"
#include "proto/cairn/v1/consumer.pb.h"
#include "storage/base/latest.hpp"

#include <algorithm>
#include <condition_variable>

namespace cairn::apps {
namespace {

/// Only so many names of each kind have a series: those that are furthest behind.
constexpr std::size_t k_cursor_names_max = 100;
constexpr std::uint32_t k_cursors_per_page = 1000;

/// The highest lag in milliseconds of the cursors with each name.
using cursor_lags = std::map<std::string, std::uint64_t>;

struct cursor_findings {
  cursor_lags of_streams;
  cursor_lags of_log;
};

void keep_furthest_behind(cursor_lags& lags) {
  if (lags.size() <= k_cursor_names_max) return;
  std::vector<std::pair<std::string, std::uint64_t>> all(lags.begin(), lags.end());
  std::ranges::stable_sort(all, std::greater{}, [](const auto& one) { return one.second; });
  all.resize(k_cursor_names_max);
  lags = cursor_lags(all.begin(), all.end());
}

/// Owner: its thread.
class cursor_search {
public:
  cursor_search(node_metric_sources from, net::backend& node, std::stop_token stop)
      : from_(std::move(from)), node_(node), stop_(std::move(stop)) {}

  /// Searches until it is stopped, with at most a fiftieth of a core unless that takes minutes.
  void run(latest<cursor_findings>& to) {
    using namespace std::chrono_literals;
    for (std::chrono::nanoseconds took{0};
         pause(std::clamp<std::chrono::nanoseconds>(50 * took, 1s, 5min));) {
      const auto begun = std::chrono::steady_clock::now();
      // A search that fails must not clear an alert.
      const auto before = to.get();
      to.set(cursor_findings{of_streams().value_or(before->of_streams),
                             of_log().value_or(before->of_log)});
      took = std::chrono::steady_clock::now() - begun;
    }
  }

private:
  using answer = std::shared_ptr<const v1::ConsumerReply>;

  /// False: it must stop.
  bool pause(std::chrono::nanoseconds time) {
    std::unique_lock lock(mutex_);
    stopping_.wait_for(lock, stop_, time, [] { return false; });
    return !stop_.stop_requested();
  }

  /// Null: it has failed, or must stop.
  answer ask(read_request request) {
    if (stop_.stop_requested()) return nullptr;
    request.now_ms = from_.admission->log_time_ms.load();
    const auto got = actors::stream_reader(from_.streams, from_.reader).read(request, false);
    if (got.code == errc::none) return got.as<consumers_reply>().consumers;
    return got.pack ? ask_with_bucket(std::move(request)) : nullptr;
  }

  /// As a client's read, so that another thread waits for the bucket.
  answer ask_with_bucket(read_request request) {
    std::optional<answer> reply;
    const auto port = node_.open_port([] {});
    port->read(std::move(request), [&reply](const net::outcome<read_reply>& got) {
      const auto* const good = std::get_if<read_reply>(&got);
      reply = good == nullptr ? nullptr : reply_as<consumers_reply>(*good).consumers;
    });
    while (!reply && pause(std::chrono::milliseconds(2))) {
      port->flush();
      port->poll();
    }
    return reply.value_or(nullptr);
  }

  /// Both return nothing if a page has failed.
  std::optional<cursor_lags> of_streams() {
    cursor_lags lags;
    stream_cursors_query query{.page = {.limit = k_cursors_per_page}};
    while (const answer page = ask({query})) {
      from_.streams->with_state([&](const actors::stream_state& state, const auto&) {
        for (const v1::StreamCursor& cursor : page->stream_cursors().cursors()) {
          const auto* const s = state.find(cursor.stream());
          // Groups have metrics of their own, and the node's marks have no reader.
          if (s == nullptr || cursor.name().starts_with('_') ||
              state.groups().commit_of(s->id, cursor.name()) != nullptr)
            continue;
          std::uint64_t& highest = lags[cursor.name()];
          highest = std::max(highest, cursor.lag_ms());
        }
      });
      keep_furthest_behind(lags);
      query.page.after = page->stream_cursors().next();
      if (query.page.after.empty()) return lags;
    }
    return std::nullopt;
  }

  std::optional<cursor_lags> of_log() {
    cursor_lags lags;
    log_cursors_query query;
    while (const answer page = ask({query})) {
      for (const v1::LogCursor& cursor : page->log_cursors().cursors())
        lags[cursor.name()] = cursor.lag_ms();
      keep_furthest_behind(lags);
      query.page.after = page->log_cursors().next();
      if (query.page.after.empty()) return lags;
    }
    return std::nullopt;
  }

  const node_metric_sources from_;
  net::backend& node_;
  const std::stop_token stop_;
  std::mutex mutex_;
  std::condition_variable_any stopping_;
};

void add_cursor_lags(const cursor_findings& found, metric_families& to) {
  if (found.of_streams.empty() && found.of_log.empty()) return;
  auto& family = add_family(to, "cairn_cursor_lag_seconds",
                            "Age of the oldest unread record, for the 100 worst names of each kind",
                            prometheus::MetricType::Gauge);
  for (const auto& [kind, lags] :
       {std::pair{"stream", &found.of_streams}, {"log", &found.of_log}}) {
    for (const auto& [name, lag_ms] : *lags)
      add_sample(family, {{"cursor", name}, {"kind", kind}}, static_cast<double>(lag_ms) / 1e3);
  }
}

}  // namespace

std::jthread watch_cursors(node_registry& registry, node_metric_sources from, net::backend& node) {
  const auto found = std::make_shared<latest<cursor_findings>>();
  registry.add_source([found](metric_families& to) { add_cursor_lags(*found->get(), to); });
  return std::jthread([found, from = std::move(from), &node](const std::stop_token& stop) {
    cursor_search(from, node, stop).run(*found);
  });
}

}  // namespace cairn::apps
