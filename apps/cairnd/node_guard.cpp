#include "apps/cairnd/node_guard.hpp"

#include "net/text/scan.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::apps {
namespace {

/// Part of the protocol: a number follows, and then a comma.
constexpr std::string_view k_reused_id_words = "this id now belongs to member ";

}  // namespace

net::identity_guard node_guard::for_hub(const node_identity& identity) {
  return {.is_active = [this] { return is_active(); },
          .standing = [this] { return standing(); },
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
                retirement_.begin(why == net::peer_refusal::copy ? retirement_cause::copy
                                                                 : retirement_cause::replaced,
                                  fmt::format("node {} says: {}", node, reason));
              }};
}

bool node_guard::is_active() const {
  return cluster_version_ >= proto::k_cluster_version_one_history;
}

void node_guard::watch(const node_actors& actors, std::string address) {
  sources_.set({actors.admission(), actors.cluster_view(), std::move(address)});
}

// Only while that member is linked: this node may lag, and need `peer` to catch up.
std::string node_guard::object_to_reused_id(const peer_identity& peer) const {
  const auto from = sources_.get();
  if (!from->cluster) return {};
  const auto report = from->cluster->get();
  for (const auto& member : report->members) {
    if (member.node_id == peer.node_id && member.data_id != peer.data_id && member.linked) {
      return fmt::format("{}{}, which has another data directory: node ids must be unique",
                         k_reused_id_words, member.number);
    }
  }
  return {};
}

// Numbers only rise, and an id is free only after a removal. A lower number comes from a node that
// lags.
void node_guard::dial_was_refused(const std::string& target, std::string_view reason) {
  const auto from = sources_.get();
  const auto at = reason.find(k_reused_id_words);
  if (at == std::string_view::npos || !from->cluster) return;
  reason.remove_prefix(at + k_reused_id_words.size());
  const std::uint64_t number = net::parse_exact_u64(net::take_until(reason, ",")).value_or(0);
  const auto report = from->cluster->get();
  const auto is_target = [&target](const auto& member) { return member.node_id == target; };
  if (number > report->number && std::ranges::any_of(report->members, is_target))
    retirement_.begin(retirement_cause::removed, "a later member has its id");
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
