#include "apps/cairnd/node_lifecycle.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace cairn::apps {

using actors::event_kind;

node_lifecycle::node_lifecycle(actors::node_events_ptr events, std::string node_id,
                               std::string version)
    : events_(std::move(events), log_component::node, actors::source_name("node", node_id)),
      node_id_(std::move(node_id)),
      version_(std::move(version)) {}

log_line node_lifecycle::report(log_level level, std::string_view state) const {
  return events_.at(level, event_kind::node).field("state", state);
}

void node_lifecycle::started(const storage::recovery_report& recovery, std::uint64_t next_offset) {
  for (const auto& warning : recovery.warnings)
    events_.warning(event_kind::fault).say("recovery: {}", warning);
  auto event = report(recovery.clean ? log_level::info : log_level::warning, "started")
                   .field("version", version_)
                   .field("clean", recovery.clean)
                   .field("next_offset", next_offset);
  if (recovery.clean) return std::move(event).say("{} started", node_id_);
  std::move(event)
      .field("scanned_bytes", recovery.scanned_bytes)
      .field("torn_bytes", recovery.torn_bytes)
      .field("rebuilt_indexes", recovery.rebuilt_indexes)
      .field("removed_files", recovery.removed_files)
      .say("{} started and recovered from an unclean shutdown. {}", node_id_,
           recovery.warnings.empty() ? "All acknowledged records are intact; no action is needed."
                                     : "The warnings above say what it has changed.");
}

void node_lifecycle::joined(const std::string& cluster_id, std::uint64_t number) {
  report(log_level::info, "joined")
      .field("cluster_id", cluster_id)
      .field("number", number)
      .say("{} joined cluster {} as member {}", node_id_, cluster_id, number);
}

void node_lifecycle::serving(const char* scheme, const std::string& http, const std::string& peer,
                             const std::string& data_dir, std::int64_t took_ms) {
  report(log_level::info, "listening")
      .field("version", version_)
      .field("http", http)
      .field("peer", peer)
      .field("took_ms", took_ms)
      .say("cairnd {}: node {} serves {}://{}, peers at {}, data in {}", version_, node_id_, scheme,
           http, peer, data_dir);
}

void node_lifecycle::check_readiness(const std::vector<std::string>& unready,
                                     clock::time_point now) {
  constexpr std::chrono::seconds k_start_patience{30};
  constexpr std::chrono::seconds k_election_patience{2};
  if (!reported_ || reported_->empty())
    warn_from_ = now + (reported_ ? k_election_patience : k_start_patience);
  const bool warns = !unready.empty() && now >= warn_from_;
  const auto reasons = fmt::format("{}", fmt::join(unready, "; "));
  auto known = reasons;
  std::erase_if(known, [](char c) { return c >= '0' && c <= '9'; });
  if (std::exchange(has_warned_, warns) == warns && reported_ == known) return;
  reported_ = std::move(known);
  if (unready.empty()) return report(log_level::info, "ready").say("{} is ready", node_id_);
  report(warns ? log_level::warning : log_level::info, "not ready")
      .field("reason", reasons)
      .say("{} is not ready: {}", node_id_, reasons);
}

void node_lifecycle::check_connections(std::uint64_t connected, std::uint64_t connected_max) {
  // Hysteresis, so that single clients that come and go cause no events.
  const bool crowded = connected >= (crowded_ ? connected_max - connected_max / 8 : connected_max);
  if (std::exchange(crowded_, crowded) == crowded) return;
  if (!crowded)
    return report(log_level::info, "room").say("{} accepts new clients again", node_id_);
  report(log_level::warning, "crowded")
      .field("connections_max", connected_max)
      .say("{} refuses new clients: {} are connected, which is the limit", node_id_, connected_max);
}

void node_lifecycle::check_settings(const settings_report& now) {
  const cluster_settings before = std::exchange(settings_, now.values).value_or(now.values);
  for (const cluster_setting& one : k_cluster_settings) {
    if (before.*one.value == now.values.*one.value) continue;
    report(log_level::info, "settings")
        .field("setting", one.name)
        .say("{} has changed from {} to {}", one.name, before.*one.value, now.values.*one.value);
  }
  const auto known = std::exchange(conflicts_, conflicts_of(now));
  for (const settings_conflict& one : conflicts_) {
    if (std::ranges::count(known, one.what, &settings_conflict::what) != 0) continue;
    report(log_level::warning, "settings")
        .field("setting", k_cluster_settings.at(one.setting).name)
        .say("{}. {}.", one.what, one.advice);
  }
}

void node_lifecycle::retired(const retirement_facts& facts) {
  if (std::exchange(retired_, true)) return;
  report(facts.cause == retirement_cause::removed ? log_level::warning : log_level::error,
         "retired")
      .field("cause", to_string(facts.cause))
      .say("{}.", facts.reason());
}

void node_lifecycle::stopping(const std::optional<std::string>& failure) {
  if (!failure)
    return report(log_level::info, "ending")
        .say("{} is stopping: finishing pending requests", node_id_);
  report(log_level::critical, "ending")
      .field("reason", *failure)
      .say("{} is stopping after a failure: {}", node_id_, *failure);
}

}  // namespace cairn::apps
