#include "apps/cairnd/departure.hpp"

#include "actors/type_ids.hpp"
#include "storage/base/log_line.hpp"

#include <algorithm>
#include <caf/scoped_actor.hpp>
#include <fmt/format.h>

namespace cairn::apps {
namespace {

std::string departure_failed(bool leaving, const std::string& why) {
  return leaving ? fmt::format(
                       "could not leave the cluster: {}. This node is stopping but is still a "
                       "member; remove it with 'cairn cluster remove' if it will not return.",
                       why)
                 : fmt::format(
                       "could not transfer leadership: {}. This node is stopping anyway; the other "
                       "nodes will elect a leader after the election timeout.",
                       why);
}

void hand_over(const node_config& config, node_actors& actors) {
  const auto report = actors.cluster_view()->get();
  if (!actors.cluster() || report->members.size() < 2) return;
  const bool leads = report->leader == config.node_id;
  const bool has_successor =
      std::ranges::count(report->members, false, &proto::cluster_member::standby) > 1;
  if (!config.leave && !(leads && has_successor)) return;
  actors::change_cluster wish;
  wish.what = config.leave ? actors::change_cluster::action::remove_member
                           : actors::change_cluster::action::move_leader;
  if (config.leave) wish.node = config.node_id;
  wish.log = actors.config().log.name;
  wish.timeout_ms = static_cast<std::uint32_t>(k_transfer_ms.count());
  caf::scoped_actor self{actors.system()};
  self->request(actors.cluster(), k_transfer_ms, std::move(wish))
      .receive(
          [&](const actors::cluster_change_done& done) {
            if (done.code != errc::none) {
              log_warning(log_component::node)
                  .field("code", to_string(done.code))
                  .say("{}", departure_failed(config.leave, done.detail));
            } else if (config.leave) {
              log_info(log_component::node).say("left the cluster");
              actors.config().retirement.begin(retirement_cause::removed, {});
            } else {
              log_info(log_component::node)
                  .field("peer", done.leader)
                  .say("transferred leadership to node {}", done.leader);
            }
          },
          [&](const caf::error&) {
            log_warning(log_component::node).say("{}", departure_failed(config.leave, "timed out"));
          });
}

}  // namespace

void depart_from_cluster(const node_config& config, node_actors& actors) {
  if (actors.config().retirement.is_retired() || !actors.membership()) return;
  // Closing a link may discard the notice, so wait for the answers. A member that misses it only
  // logs a warning.
  caf::scoped_actor self{actors.system()};
  auto notice = self->request(actors.membership(), k_transfer_ms / 4, caf::leave_atom_v);
  hand_over(config, actors);
  notice.receive([](caf::ok_atom) {}, [](const caf::error&) {});
}

}  // namespace cairn::apps
