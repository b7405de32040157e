#include "net/kafka/broker_watch.hpp"

namespace cairn::net::kafka {

void broker_watch::look(const broker_list& all, time_point now) {
  if (all.members.empty()) return;
  leads_ = all.coordinator == all.self || all.coordinator == 0;
  std::map<std::uint64_t, bool> is_standby;
  std::size_t stayed = 0;
  for (const broker& member : all.members) {
    is_standby[member.number] = member.is_standby;
    const auto known = is_standby_.find(member.number);
    const bool is_new = known == is_standby_.end();
    stayed += is_new ? 0U : 1U;
    if (member.is_standby || is_standby_.empty()) continue;
    if (is_new || known->second) grown_at_ = now;
    if (!is_new && known->second) stale_before_ = now;
  }
  if (stayed < is_standby_.size()) stale_before_ = grown_at_;
  is_standby_ = std::move(is_standby);
}

bool broker_watch::should_close(time_point opened_at, time_point busy_at, time_point now) const {
  constexpr std::chrono::minutes k_all_have_asked{10};
  constexpr std::chrono::seconds k_idle{1};
  if (opened_at >= stale_before_ || now > stale_before_ + k_all_have_asked) return false;
  // A producer without retries fails the requests that are on their way. So a busy one stays until
  // the leadership has moved, when it has to leave this node anyway.
  return now >= busy_at + k_idle || !leads_;
}

}  // namespace cairn::net::kafka
