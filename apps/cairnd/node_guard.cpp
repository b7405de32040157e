#include "apps/cairnd/node_guard.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::apps {

net::identity_guard node_guard::for_hub(const node_identity& identity) {
  return {.is_active = [this] { return is_active(); },
          .standing = [this] { return standing(); },
          .progress = [this] { return progress(); },
          .has_removed = [this](const net::peer_hello& hello) { return has_removed(hello); },
          .replaces =
              [this, identity](const net::peer_hello& hello) {
                if (std::ranges::count(identity.replaced_clusters, hello.cluster_id) > 0)
                  return true;
                // The old cluster dials this node as its member, so this is no drill.
                if (hello.cluster_id == identity.recovered_from)
                  others_.saw(hello.address, hello.cluster_id);
                return false;
              },
          .on_disowned =
              [this](net::peer_refusal why, const std::string& node, const std::string& reason) {
                retirement_.begin(why == net::peer_refusal::copy      ? retirement_cause::copy
                                  : why == net::peer_refusal::removed ? retirement_cause::removed
                                                                      : retirement_cause::replaced,
                                  fmt::format("node {} says: {}", node, reason));
              }};
}

bool node_guard::is_active() const {
  return cluster_version_ >= proto::k_cluster_version_one_history;
}

void node_guard::watch(const node_actors& actors, std::string address) {
  sources_.set({actors.admission(), actors.cluster_view(), actors.raft_view(), std::move(address)});
}

void node_guard::log_opened(std::uint64_t number, const raft::boot_state& boot) {
  const log_index members = boot.configs.empty() ? boot.start.index : boot.configs.back().index;
  at_start_.set({number, members.value(), boot.last.value()});
}

net::member_progress node_guard::progress() const {
  const auto from = sources_.get();
  const auto now = from->raft ? from->raft->report.get() : nullptr;
  if (!now || !now->members) return *at_start_.get();
  return {now->self.value(), now->members_index.value(), now->last.value()};
}

// A removed node hears of that over a link, but gets none while a later member has its id. Numbers
// only rise, and an id is free only after a removal. So this holds even if this node lags.
bool node_guard::has_removed(const net::peer_hello& hello) const {
  const auto from = sources_.get();
  if (!from->cluster || hello.number == 0) return false;
  const auto report = from->cluster->get();
  return std::ranges::any_of(report->members, [&hello](const auto& member) {
    return member.node_id == hello.node_id && member.number > hello.number;
  });
}

// A process that has moved finds its address in its own log only after all entries that the member
// has acknowledged. So an old copy, which the leader fences instead, never makes another retire.
net::peer_standing node_guard::standing() const {
  const auto from = sources_.get();
  if (resigned_ || retirement_.is_retired() || (from->admission && from->admission->fenced()))
    return net::peer_standing::resigned;
  if (!from->cluster) return net::peer_standing::undecided;
  const auto report = from->cluster->get();
  const bool is_stored = std::ranges::any_of(report->members, [&](const auto& member) {
    return member.number == report->number && member.peer == from->address;
  });
  return is_stored ? net::peer_standing::member : net::peer_standing::undecided;
}

}  // namespace cairn::apps
