#include "actors/replica/commit_notices.hpp"

#include <algorithm>

namespace cairn::actors {
namespace {

// A follower commits only as far as the append has verified its log.
bool includes_notice(const raft::message& append, const raft::message& notice) {
  const auto& body = std::get<raft::append_request>(append.body);
  const log_index commit = std::get<raft::commit_notice>(notice.body).commit;
  return append.term == notice.term &&
         std::min(body.commit, body.prev.index.plus(body.entries.size())) >= commit;
}

}  // namespace

void commit_notices::filter(std::vector<raft::message>& messages, std::uint64_t now_ns) {
  for (auto& [node, one] : followers_) {
    if (one.noticed_ns && now_ns >= *one.noticed_ns + k_hold_ns) one.needless = 0;
  }
  std::erase_if(messages, [&](const raft::message& m) { return !passes(m, now_ns); });
  for (auto& [node, one] : followers_) {
    if (one.held && one.needless < k_needless_min) {
      messages.push_back(*std::move(one.held));
      one.held.reset();
    }
  }
}

bool commit_notices::passes(const raft::message& m, std::uint64_t now_ns) {
  if (std::holds_alternative<raft::commit_notice>(m.body)) {
    follower& to = followers_[m.to];
    to.noticed_ns = to.noticed_ns.value_or(now_ns);
    to.held.reset();
    if (to.needless < k_needless_min) return true;
    to.held = m;
    return false;
  }
  if (!std::holds_alternative<raft::append_request>(m.body)) return true;
  follower& to = followers_[m.to];
  if (!to.noticed_ns || (to.held && !includes_notice(m, *to.held))) return true;
  if (now_ns < *to.noticed_ns + k_hold_ns && now_ns >= to.awaited_until_ns)
    to.needless = std::min(to.needless + 1, k_needless_min);
  to.noticed_ns.reset();
  to.held.reset();
  return true;
}

void commit_notices::awaited_by(raft::node_id node, std::uint64_t now_ns) {
  const auto found = followers_.find(node);
  if (found == followers_.end()) return;
  found->second.needless = 0;
  found->second.awaited_until_ns = now_ns + k_awaited_ns;
}

std::optional<std::uint64_t> commit_notices::due_ns() const {
  std::optional<std::uint64_t> due;
  for (const auto& [node, one] : followers_) {
    if (!one.held || !one.noticed_ns) continue;
    due = std::min(due.value_or(UINT64_MAX), *one.noticed_ns + k_hold_ns);
  }
  return due;
}

}  // namespace cairn::actors
