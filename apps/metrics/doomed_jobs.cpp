#include "apps/metrics/doomed_jobs.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/streams/applied_streams.hpp"

namespace cairn::apps {
namespace {

/// Applying waits for no more rows.
constexpr int k_doomed_look_rows = 512;

bool expires_before_due(const actors::stream_state& state, const actors::range& r,
                        std::uint64_t cluster_ms) {
  const actors::stream_state::stream& s = *state.find(r.stream);
  const auto is_short = [due_ms = std::max(r.rank, r.due_ms)](auto from_ms, std::uint64_t kept_ms) {
    return kept_ms != 0 && static_cast<std::uint64_t>(from_ms) + kept_ms < due_ms;
  };
  return is_short(r.time_ms, s.settings().retention_ms) ||
         is_short(s.last_append_ms, s.settings().expire_ms) ||
         (is_short(r.time_ms, cluster_ms) && !state.topics().spared_from(s.id));
}

}  // namespace

void doomed_jobs::update(const node_metric_sources& from, const std::string& subscription) {
  const std::uint64_t cluster_ms = from.streams->settings().retention_ms;
  std::optional<actors::range_table::queue::value_type> last;
  const auto look = [&](const actors::stream_state& state, const auto&) {
    const actors::subscription* const s = state.subscriptions().find({subscription});
    if (s == nullptr) return false;
    const actors::range_table::queue& delayed = s->ranges().in(v1::PendingRow::DELAYED);
    if (!last) {
      const decltype(seen_) now{delayed.size(), delayed.empty() ? 0 : delayed.rbegin()->first,
                                state.deaths(), cluster_ms};
      if (std::exchange(seen_, now) == now && rows_ == 0) return false;
      rows_ = 0;
    }
    auto it = last ? delayed.upper_bound(*last) : delayed.begin();
    for (int i = 0; i < k_doomed_look_rows && it != delayed.end(); ++i, last = *it++) {
      const actors::range& r = *s->ranges().find(it->second);
      if (expires_before_due(state, r, cluster_ms) && rows_++ == 0)
        stream_ = state.find(r.stream)->name;
    }
    return it != delayed.end();
  };
  while (from.streams->with_state(look)) {
  }
}

}  // namespace cairn::apps
