#pragma once
// The node's latest events, such as elections, membership changes and faults. Actors add them; the
// console and /v1/events read them.

#include "storage/base/ids.hpp"
#include "storage/base/log_line.hpp"
#include "storage/files/env.hpp"

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::actors {

enum class event_kind : std::uint8_t {
  node,          ///< started, stopping, ready or not
  election,      ///< a node stands for election, or a term has ended
  leader,        ///< new leader
  membership,    ///< new configuration
  reachability,  ///< alive, suspect, failed, left
  link,          ///< to another node, up or down
  segment,       ///< rolled, trimmed
  backpressure,  ///< appends are refused because a queue is full, or accepted again
  disk,          ///< full or not; damage found or repaired
  fault,         ///< failures: fenced log, corruption, restarted actor
  recorder,      ///< an operator fetched the recording
  subscription,  ///< blocked by the limit of rows, or no longer
};
[[nodiscard]] std::string_view to_string(event_kind kind);

enum class event_severity : std::uint8_t { info, warning, error };
[[nodiscard]] std::string_view to_string(event_severity severity);

struct node_event {
  std::uint64_t id = 0;  ///< 1, 2, 3, ...
  unix_ms time_ms = 0;
  event_kind kind = event_kind::node;
  event_severity severity = event_severity::info;
  std::string source;  ///< kind and name of the actor: "raft default"
  std::string text;    ///< one sentence
  std::vector<std::pair<std::string, std::string>> fields;
};

/// Thread-safe. Keeps at most `events_max` events of k_event_bytes_max each. A new event replaces
/// the oldest one of the most frequent kind, so that an unstable link does not displace last
/// night's election.
class node_events {
public:
  static constexpr std::size_t k_events_max = 1'024;
  static constexpr std::size_t k_event_bytes_max = 1'024;
  static constexpr std::size_t k_listeners_max = 128;

  struct page {
    std::vector<node_event> events;  ///< ascending
    std::uint64_t next = 0;          ///< continue after this one
    std::uint64_t lost = 0;  ///< number of missing events between `after` and the last of these
  };

  /// `clock` must outlive this. `boot` is a random id of this run of the node.
  node_events(storage::env& clock, std::uint64_t boot, std::size_t events_max = k_events_max);

  /// Adds an event. Truncates text and fields to k_event_bytes_max.
  void add(event_kind kind, event_severity severity, std::string source, std::string text,
           std::vector<std::pair<std::string, std::string>> fields = {});

  /// Returns at most `limit` events with an id above `after`, oldest first.
  [[nodiscard]] page after(std::uint64_t after, std::size_t limit) const;
  /// The latest events of a source, at most `limit`, oldest first.
  [[nodiscard]] std::vector<node_event> latest_of(std::string_view source, std::size_t limit) const;
  /// Id of the latest event; 0: none.
  [[nodiscard]] std::uint64_t last_id() const;
  [[nodiscard]] std::uint64_t boot() const { return boot_; }
  /// Number of events of a kind and severity so far, including dropped ones.
  [[nodiscard]] std::uint64_t count(event_kind kind, event_severity severity) const;

  /// Calls `wake` after each add(), on the adding thread. It must be fast and must not call
  /// functions of this object. Returns an id for unlisten(); 0: there are already k_listeners_max.
  [[nodiscard]] std::uint64_t listen(std::function<void()> wake);
  /// `wake` is not called after this returns.
  void unlisten(std::uint64_t listener);

private:
  void make_room();

  storage::env* clock_;
  const std::uint64_t boot_;
  const std::size_t events_max_;
  mutable std::mutex mutex_;
  std::deque<node_event> events_;              // guarded by mutex_; ids ascend
  std::map<event_kind, std::size_t> by_kind_;  // guarded by mutex_
  std::uint64_t last_id_ = 0;                  // guarded by mutex_
  std::map<std::pair<event_kind, event_severity>, std::uint64_t> counts_;  // guarded by mutex_
  std::mutex listeners_mutex_;
  std::map<std::uint64_t, std::function<void()>> listeners_;  // guarded by listeners_mutex_
  std::uint64_t last_listener_ = 0;                           // guarded by listeners_mutex_
};

/// Held by actors; null in tests that need no events.
using node_events_ptr = std::shared_ptr<node_events>;

/// The name of an actor in events: "raft default", or "cluster" if kind and name are the same.
[[nodiscard]] std::string source_name(const std::string& kind, const std::string& name);

/// Reports that something happened. One call makes both the event and the log line:
///
///   events_.warning(event_kind::link).field("node", id).say("lost the link to {}", id);
///
/// Use `sparsely()` for what can happen often. Thread-safe.
class event_source {
public:
  event_source(node_events_ptr events, log_component component, std::string name)
      : events_(std::move(events)), component_(component), name_(std::move(name)) {}

  log_line at(log_level level, event_kind kind) const;
  log_line info(event_kind kind) const { return at(log_level::info, kind); }
  log_line warning(event_kind kind) const { return at(log_level::warning, kind); }
  log_line error(event_kind kind) const { return at(log_level::error, kind); }

private:
  node_events_ptr events_;
  log_component component_;
  std::string name_;
};

/// Reports a message from another node that is invalid or not meant for this node.
void report_ignored_message(const event_source& events, std::string_view sender,
                            std::string_view why);

}  // namespace cairn::actors
