// Decides which records and streams have expired. See docs/adr/0025-the-logs-time.md.
#include "actors/state/stream_state.hpp"

namespace cairn::actors {
namespace {

/// Times that differ by more come from a wrong clock.
constexpr unix_ms k_wrong_time_ms = 60'000;

/// Intervals at which the leader commits the time. Each applies while records with a retention of
/// at least ten such intervals can expire.
constexpr std::array<unix_ms, 3> k_time_pauses_ms{500, 5000, 60'000};

std::uint64_t all_but(std::uint64_t total, std::uint64_t kept) {
  return kept == 0 ? 0 : total - std::min(total, kept);
}

}  // namespace

void stream_state::follow(const log_control& control) {
  if (control.begin > applied_.first_position) {
    applied_.first_position = control.begin;
    ++removals_;
  }
  const unix_ms before_ms = std::exchange(control_ms_, applied_.timestamp_ms);
  // All clocks were ahead and have been corrected: continue at the pace of the log.
  const bool corrected = control.settled_ms < settled_ms_ - k_wrong_time_ms;
  settled_ms_ = corrected ? settled_ms_ + (control_ms_ - before_ms)
                          : std::max(settled_ms_, std::min(control.settled_ms, control_ms_));
  if (settled_ms_ >= before_ms) ahead_since_ms_ = 0;
  if (ahead_since_ms_ == 0 && control_ms_ - settled_ms_ > k_wrong_time_ms)
    ahead_since_ms_ = settled_ms_;
}

// Records with timestamps in the future expire by the log's time, but only after those before them
// have expired by the clock.
std::uint64_t stream_state::oldest_kept_ms(std::uint64_t age_ms) const {
  const std::uint64_t by_clock = all_but(static_cast<std::uint64_t>(settled_ms_), age_ms);
  if (ahead_since_ms_ == 0 || by_clock <= static_cast<std::uint64_t>(ahead_since_ms_))
    return by_clock;
  return all_but(static_cast<std::uint64_t>(control_ms_), age_ms);
}

storage::run_floor stream_state::floor_of(const stream& s) const {
  if (!s.limited) return {.position = applied_.first_position.value()};
  const stream_settings& keep = s.limited->settings;
  const storage::run_floor& floor = s.limited->floor;
  return {.offset = std::max(floor.offset, all_but(s.next_offset, keep.retention_records)),
          .bytes = std::max(floor.bytes, all_but(s.total_bytes, keep.retention_bytes)),
          .time_ms = std::max(floor.time_ms, oldest_kept_ms(keep.retention_ms)),
          .position = applied_.first_position.value()};
}

std::optional<storage::run_floor> stream_state::floor_if_live(const storage::run& r) const {
  const stream* const s = find(r.stream);
  if (s == nullptr && r.stream != storage::k_event_stream) return std::nullopt;
  const storage::run_floor of_events{
      .bytes = all_but(event_bytes_, k_event_bytes_max),
      .time_ms = all_but(static_cast<std::uint64_t>(applied_.timestamp_ms), k_event_age_ms),
      .position = applied_.first_position.value()};
  const storage::run_floor floor = s == nullptr ? of_events : floor_of(*s);
  return floor.keeps(r) ? std::optional(floor) : std::nullopt;
}

void stream_state::watch_age(const stream& s) {
  const auto age_ms = static_cast<unix_ms>(s.limited ? s.limited->settings.retention_ms : 0);
  if (age_ms == 0 || s.next_offset == 0) return;
  std::size_t i = k_time_pauses_ms.size() - 1;
  while (i > 0 && age_ms < 10 * k_time_pauses_ms[i])
    --i;
  last_expiry_ms_[i] = std::max(last_expiry_ms_[i], s.last_append_ms + age_ms);
}

bool stream_state::wants_time(unix_ms log_ms) const {
  for (std::size_t i = 0; i < k_time_pauses_ms.size(); ++i) {
    if (last_expiry_ms_[i] != 0 && last_expiry_ms_[i] >= settled_ms_)
      return log_ms - control_ms_ >= k_time_pauses_ms[i];
  }
  return false;
}

unix_ms stream_state::expiry_of(const stream& s) const {
  const auto idle_ms = static_cast<unix_ms>(s.settings().expire_ms);
  const unix_ms by_protocol = s.durable ? durable_expiry_of(s) : 0;
  if (idle_ms == 0) return by_protocol;
  const unix_ms by_setting = std::max(s.created_ms, s.last_append_ms) + idle_ms;
  return by_protocol == 0 ? by_setting : std::min(by_protocol, by_setting);
}

void stream_state::queue_expiry(stream& s, unix_ms at_ms) {
  if (!s.limited) return;
  expiring_.erase({std::exchange(s.limited->queued_ms, at_ms), s.id});
  if (at_ms != 0) expiring_.emplace(at_ms, s.id);
}

// Appends do not update a stream's place in the queue. It is moved here, when it turns out not to
// have expired yet.
std::vector<std::string> stream_state::take_expired(unix_ms settled_ms) {
  constexpr int k_at_once = 2000;
  constexpr unix_ms k_again_ms = 5000;
  std::vector<std::string> names;
  for (int i = 0; i < k_at_once && !expiring_.empty() && expiring_.begin()->first <= settled_ms;
       ++i) {
    stream& s = *by_id_.at(expiring_.begin()->second);
    const bool due = expiry_of(s) <= settled_ms;
    if (due) names.push_back(s.name);
    queue_expiry(s, due ? settled_ms + k_again_ms : expiry_of(s));
  }
  return names;
}

}  // namespace cairn::actors
