// Decides which records and streams have expired. See docs/internals/adr/0025-the-logs-time.md.
#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/streams/topic_table.hpp"

namespace cairn::actors {
namespace {

/// Times that differ by more come from a wrong clock.
constexpr unix_ms k_wrong_time_ms = 60'000;

/// Intervals at which the leader commits the time. Each applies while records with a retention of
/// at least ten such intervals can expire.
constexpr std::array<unix_ms, 3> k_time_pauses_ms{500, 5000, 60'000};

/// After this many jumps in a row, further ones count as time that has passed.
constexpr std::size_t k_ahead_before_max = 256;

std::uint64_t all_but(std::uint64_t total, std::uint64_t kept) {
  return kept == 0 ? 0 : total - std::min(total, kept);
}

}  // namespace

void stream_state::follow(const log_control& control) {
  const bool spared_before = rules_ >= proto::k_cluster_version_settings;
  if (rules_ < proto::k_cluster_version_whole_copies &&
      control.rules >= proto::k_cluster_version_whole_copies)
    journal_->start_anew();  // each member has had its own
  rules_ = std::max(rules_, control.rules);
  identities_.use_rules(rules_);
  if (!spared_before && rules_ >= proto::k_cluster_version_settings) {
    topics_->spare_existing(*this);
    if (topics_->spares_any()) ++removals_;  // the cap must count again
  }
  if (control.begin > applied_.first_position) {
    applied_.first_position = control.begin;
    ++removals_;
  }
  const unix_ms before_ms = std::exchange(control_ms_, applied_.timestamp_ms);
  const unix_ms was_ahead_ms = before_ms - settled_ms_;
  // All clocks were ahead and have been corrected: continue at the pace of the log.
  const bool corrected = control.settled_ms < settled_ms_ - k_wrong_time_ms;
  settled_ms_ = corrected ? settled_ms_ + (control_ms_ - before_ms)
                          : std::max(settled_ms_, std::min(control.settled_ms, control_ms_));
  if (settled_ms_ >= before_ms) {
    ahead_since_ms_ = 0;
    ahead_before_.clear();
  }
  const bool jumped_again =
      ahead_since_ms_ != 0 && control_ms_ - settled_ms_ > was_ahead_ms + k_wrong_time_ms;
  if (jumped_again && rules_ >= proto::k_cluster_version_safeguards &&
      ahead_before_.size() < k_ahead_before_max)
    ahead_before_.emplace_back(std::exchange(ahead_since_ms_, 0), before_ms);
  if (ahead_since_ms_ == 0 && control_ms_ - settled_ms_ > k_wrong_time_ms)
    ahead_since_ms_ = settled_ms_;
}

// Records with timestamps in the future expire by the log's time, but only after those before them
// have expired by the clock.
std::uint64_t stream_state::oldest_kept_ms(std::uint64_t age_ms) const {
  const std::uint64_t by_clock = all_but(static_cast<std::uint64_t>(settled_ms_), age_ms);
  if (ahead_since_ms_ != 0 && by_clock > static_cast<std::uint64_t>(ahead_since_ms_))
    return all_but(static_cast<std::uint64_t>(control_ms_), age_ms);
  std::uint64_t oldest_ms = by_clock;
  for (const auto& [since_ms, until_ms] : ahead_before_) {
    if (by_clock <= static_cast<std::uint64_t>(since_ms)) break;
    oldest_ms = std::max(oldest_ms, all_but(static_cast<std::uint64_t>(until_ms), age_ms));
  }
  return oldest_ms;
}

storage::run_floor stream_state::floor_of(const stream& s) const {
  const std::uint64_t position =
      topics_->spared_from(s.id).value_or(applied_.first_position.value());
  if (!s.limited) return {.position = position};
  const stream_settings& keep = s.settings();
  const storage::run_floor& floor = s.limited->floor;
  const floor_steps::lag* const lag = keep.retention_bytes == 0 ? nullptr : steps_.find(s.id);
  const std::uint64_t bytes =
      lag != nullptr ? lag->kept_bytes : all_but(s.total_bytes, keep.retention_bytes);
  return {.offset = std::max(floor.offset, all_but(s.next_offset, keep.retention_records)),
          .bytes = std::max(floor.bytes, bytes),
          .time_ms = std::max(floor.time_ms, oldest_kept_ms(keep.retention_ms)),
          .position = position};
}

storage::run_floor stream_state::floor_of_events() const {
  return {.bytes = all_but(event_bytes_, k_event_bytes_max),
          .time_ms = all_but(static_cast<std::uint64_t>(applied_.timestamp_ms), k_event_age_ms),
          .position = applied_.first_position.value()};
}

void stream_state::watch_age(const stream& s) {
  const auto age_ms = static_cast<unix_ms>(s.settings().retention_ms);
  if (age_ms == 0 || s.next_offset == 0) return;
  std::size_t i = k_time_pauses_ms.size() - 1;
  while (i > 0 && age_ms < 10 * k_time_pauses_ms[i])
    --i;
  last_expiry_ms_[i] = std::max(last_expiry_ms_[i], s.last_append_ms + age_ms);
}

void stream_state::watch_size(const stream& s, std::uint64_t total_bytes) {
  const std::uint64_t limit = s.settings().retention_bytes;
  if (all_but(total_bytes, limit) == 0 || rules_ < proto::k_cluster_version_gaps) return;
  if (has_topic_row(s))
    steps_.raise(s.id, all_but(s.total_bytes, limit), total_bytes - limit, applied_.timestamp_ms);
}

bool stream_state::wants_time(unix_ms log_ms) const {
  if (steps_.is_due(log_ms)) return log_ms - control_ms_ >= k_time_pauses_ms[0];
  for (std::size_t i = 0; i < k_time_pauses_ms.size(); ++i) {
    // The ages of this class are below ten pauses of the next.
    const bool expired_ahead = ahead_since_ms_ != 0 && i + 1 < k_time_pauses_ms.size() &&
                               control_ms_ > last_expiry_ms_[i] &&
                               settled_ms_ - ahead_since_ms_ > 10 * k_time_pauses_ms[i + 1];
    if (last_expiry_ms_[i] != 0 && last_expiry_ms_[i] >= settled_ms_ && !expired_ahead)
      return log_ms - control_ms_ >= k_time_pauses_ms[i];
  }
  return false;
}

unix_ms stream_state::doubted_ms() const {
  return control_ms_ - settled_ms_ > k_wrong_time_ms ? control_ms_ - settled_ms_ : 0;
}

// A doubt begins with an entry: a wrong clock that has stamped nothing leaves no trace.
bool stream_state::doubt_has_changed(const expiry_time& now) const {
  if (now.log_ms <= now.settled_ms) return doubted_ms() != 0;
  return applied_.timestamp_ms > control_ms_ &&
         applied_.timestamp_ms - std::max(now.settled_ms, settled_ms_) >
             doubted_ms() + k_wrong_time_ms;
}

unix_ms stream_state::expiry_of(const stream& s, const expiry_time& now,
                                unix_ms leads_since_ms) const {
  const auto idle_ms = static_cast<unix_ms>(s.settings().expire_ms);
  const unix_ms by_protocol = s.durable ? durable_expiry_of(s, now, leads_since_ms) : 0;
  if (idle_ms == 0) return by_protocol;
  const unix_ms by_setting = now.settled_at(std::max(s.created_ms, s.last_append_ms)) + idle_ms;
  return by_protocol == 0 ? by_setting : std::min(by_protocol, by_setting);
}

void stream_state::queue_expiry(stream& s, unix_ms at_ms) {
  if (!s.limited) return;
  const std::pair queued(std::exchange(s.limited->queued_ms, at_ms), s.id);
  expiring_.erase(queued);
  postponed_.erase(queued);
  if (at_ms != 0) expiring_.emplace(at_ms, s.id);
}

void stream_state::note_read(std::string_view name, unix_ms settled_ms) {
  if (stream* const s = lookup(name); s != nullptr && s->durable) s->durable->read_ms = settled_ms;
}

// After the clock was set back, the places in postponed_ and the times of reads are too late. Each
// call corrects some streams. The others just do not expire yet.
void stream_state::correct_queues(unix_ms settled_ms) {
  constexpr int k_at_once = 4096;
  for (int i = 0; uncorrected_id_ && i < k_at_once; ++i, ++*uncorrected_id_) {
    uncorrected_id_ = by_id_.first_from(*uncorrected_id_);
    if (!uncorrected_id_) return;
    const stream& s = *by_id_.at(*uncorrected_id_);
    if (!s.limited || s.limited->queued_ms == 0) continue;
    expiring_.insert(postponed_.extract({s.limited->queued_ms, s.id}));
    if (s.durable) s.durable->read_ms = std::min(s.durable->read_ms, settled_ms);
  }
}

// Appends do not update a stream's place in the queue. It is moved here, when it turns out not to
// have expired yet. While timestamps are ahead, their place says nothing, so each is looked at
// once.
std::vector<expired_stream> stream_state::take_expired(const expiry_time& now,
                                                       unix_ms leads_since_ms) {
  constexpr int k_at_once = 2000;
  constexpr unix_ms k_again_ms = 5000;
  if (now.settled_ms < std::exchange(looked_ms_, now.settled_ms) - k_wrong_time_ms)
    uncorrected_id_ = 0;
  correct_queues(now.settled_ms);
  std::vector<expired_stream> expired;
  for (int i = 0; i < k_at_once; ++i) {
    const bool again = !postponed_.empty() && postponed_.begin()->first <= now.settled_ms;
    const auto& queue = again ? postponed_ : expiring_;
    if (queue.empty() || (queue.begin()->first > now.settled_ms && !now.is_ahead())) break;
    stream& s = *by_id_.at(queue.begin()->second);
    const unix_ms at_ms = expiry_of(s, now, leads_since_ms);
    const bool due = at_ms <= now.settled_ms;
    if (due) expired.push_back({s.name, std::max(now.settled_ms, expiry_of(s))});
    queue_expiry(s, 0);
    s.limited->queued_ms = due ? now.settled_ms + k_again_ms : at_ms;
    postponed_.emplace(s.limited->queued_ms, s.id);
  }
  return expired;
}

}  // namespace cairn::actors
