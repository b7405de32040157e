#include "apps/cairnd/copy_check.hpp"

#include "actors/cluster/roster.hpp"
#include "storage/base/check.hpp"
#include "storage/base/log_line.hpp"

#include <chrono>
#include <fmt/format.h>
#include <future>

namespace cairn::apps {
namespace {

constexpr std::chrono::milliseconds k_copy_check_step{100};

/// Also probes an unchanged address, because a cloned VM may advertise that of its original.
/// Returns nullopt if `end` comes before the answer.
std::optional<net::probe_answer> probe_stored_address(const std::string& address,
                                                      node_peer_hub& hub, end_signal& end) {
  const auto promised = std::make_shared<std::promise<net::probe_answer>>();
  auto answer = promised->get_future();
  hub.probe(address, [promised](net::probe_answer got) { promised->set_value(std::move(got)); });
  while (answer.wait_for(k_copy_check_step) != std::future_status::ready) {
    if (!end.wait_for_wake(0)) return std::nullopt;
  }
  return answer.get();
}

}  // namespace

bool check_for_original(raft::node_id self, const raft::boot_state& boot, node_peer_hub& hub,
                        const shared_retirement& retirement, end_signal& end) {
  const auto& members = boot.configs.empty() ? boot.start_config : boot.configs.back().config;
  if (members.voters != raft::node_set{self} || members.members().size() < 2) return true;
  const auto context = actors::context_of(members);  // the ClusterActor reports a broken one
  if (!context || context->version < proto::k_cluster_version_one_history) return true;
  const proto::cluster_member* const stored = context->by_number(self.value());
  CAIRN_CHECK(stored != nullptr, "voter {} has no stored address", self.value());
  while (!retirement.is_retired()) {
    const auto answer = probe_stored_address(stored->peer, hub, end);
    if (!answer) return false;
    // Addresses are reused, so another node or another cluster may answer.
    const std::optional<net::peer_hello>& other = answer->hello;
    if (!other || other->data_id != stored->data_id || other->cluster_id != context->cluster_id)
      return true;
    switch (net::standing_of(*other)) {
      case net::peer_standing::resigned:
        return true;
      case net::peer_standing::member:
        retirement.begin(retirement_cause::copy,
                         fmt::format("node {} still runs at {}", stored->node_id, stored->peer));
        return true;
      case net::peer_standing::undecided:
        log_warning(log_component::cluster)
            .sparsely()
            .say(
                "another process with this node's data is starting at {}. This one waits, and "
                "retires if that start succeeds.",
                stored->peer);
        if (!end.wait_for_wake(static_cast<int>(k_copy_check_step.count()))) return false;
    }
  }
  return true;
}

}  // namespace cairn::apps
