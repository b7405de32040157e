#include "actors/replica/standby_batches.hpp"

#include "actors/replica/commit_notices.hpp"

#include <algorithm>

namespace cairn::actors {
namespace {

raft::append_request& append_in(raft::message& m) {
  return std::get<raft::append_request>(m.body);
}

log_index last_index_of(const raft::append_request& append) {
  return append.prev.index.plus(append.entries.size());
}

}  // namespace

void standby_batches::set_standbys(const raft::node_set& nodes) {
  for (const raft::node_id node : nodes)
    batches_.try_emplace(node);
  for (auto& [node, one] : batches_)
    one.is_last = !raft::holds(nodes, node);
}

void standby_batches::batch::add(const raft::message& m) {
  const auto* const append = std::get_if<raft::append_request>(&m.body);
  if (append != nullptr && !append->entries.empty()) {
    // After a refusal, Raft sends them again.
    while (!uncommitted.empty() &&
           last_index_of(append_in(uncommitted.back())) > append->prev.index)
      uncommitted.pop_back();
    return uncommitted.push_back(m);
  }
  held.push_back(m);
  if (append == nullptr) {
    if (!std::holds_alternative<raft::commit_notice>(m.body)) due_ns = 0;
  } else if (!uncommitted.empty()) {
    // A probe must find lost entries even while nothing commits, but not miss those that wait here.
    const raft::log_position sent = append_in(uncommitted.front()).prev;
    if (sent.index < append->prev.index) append_in(held.back()).prev = sent;
  }
}

void standby_batches::batch::admit_committed(term_id term, log_index commit) {
  for (; !uncommitted.empty(); uncommitted.pop_front()) {
    if (uncommitted.front().term != term) continue;  // `commit` may count other entries
    raft::append_request& rest = append_in(uncommitted.front());
    CAIRN_CHECK(rest.commit <= commit, "the commit index has fallen to {}", commit.value());
    // A commit may need the node once it is no standby.
    const log_index last = is_last ? last_index_of(rest) : std::min(last_index_of(rest), commit);
    if (last <= rest.prev.index) return;
    raft::append_request& part = append_in(held.emplace_back(uncommitted.front()));
    part.commit = commit;
    part.entries.resize(last.value() - part.prev.index.value());
    for (const raft::entry& e : part.entries)
      bytes += e.size_bytes();
    rest.prev = {last, part.entries.back().term};
    rest.entries.erase(rest.entries.begin(), rest.entries.begin() + std::ssize(part.entries));
    if (!rest.entries.empty()) return;
  }
}

void standby_batches::filter(std::vector<raft::message>& messages, term_id term, log_index commit,
                             std::uint64_t now_ns) {
  for (auto& [node, one] : batches_) {
    one.admit_committed(term, commit);
    for (const raft::message& m : messages) {
      if (m.to != node) continue;
      one.add(m);
      one.admit_committed(term, commit);
    }
    const bool is_due = one.is_last || now_ns >= one.due_ns || now_ns < one.awaited_until_ns;
    std::erase_if(messages, [to = node](const raft::message& m) { return m.to == to; });
    if (one.held.empty() || (!is_due && one.bytes < k_full_bytes)) continue;
    std::ranges::move(one.held, std::back_inserter(messages));
    one.held.clear();
    one.bytes = 0;
    one.due_ns = now_ns + k_pause_ns;
  }
  std::erase_if(batches_, [](const auto& one) { return one.second.is_last; });
}

void standby_batches::awaited_by(raft::node_id node, std::uint64_t now_ns) {
  if (const auto found = batches_.find(node); found != batches_.end())
    found->second.awaited_until_ns = now_ns + commit_notices::k_awaited_ns;
}

std::optional<std::uint64_t> standby_batches::due_ns(std::optional<std::uint64_t> other_ns) const {
  for (const auto& [node, one] : batches_) {
    if (!one.held.empty()) other_ns = std::min(other_ns.value_or(UINT64_MAX), one.due_ns);
  }
  return other_ns;
}

}  // namespace cairn::actors
