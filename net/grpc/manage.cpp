// Methods that describe or change the cluster.
#include "net/grpc/methods.hpp"
#include "net/service/writes.hpp"
#include "proto/cairn/v1/api.pb.h"
#include "proto/cairn/v1/inspect.pb.h"
#include "proto/log/v1/log.pb.h"

namespace cairn::net::rpc {

namespace {

void with_members(call& c, std::function<void(const v1::MemberList&)> use) {
  c.inspect(asking(&inspect_request::mutable_members), c.service().limits.read_deadline,
            [use = std::move(use)](const inspect_answer& got) { use(got.what->members()); });
}

void change_cluster(call& c, cluster_change::action what, std::string node, std::string peer = {}) {
  change_members(c, {what, std::move(node), std::move(peer)}, [&c](const cluster_changed& now) {
    v1::ClusterChange out;
    out.set_changed(now.changed);
    out.set_leader(now.leader);
    out.set_term(now.term.value());
    c.answer(out);
  });
}

}  // namespace

void get_servers(call& c) {
  proglog::v1::GetServersRequest asked;
  if (!c.parse(c.take(), asked)) return;
  with_members(c, [&c](const v1::MemberList& list) {
    proglog::v1::GetServersResponse out;
    for (const v1::MemberState& member : list.members()) {
      if (member.state() == "left" || member.grpc().empty()) continue;
      // Clients spread their reads over this list.
      if (member.standby() && member.id() != c.service().node.node_id()) continue;
      auto& one = *out.add_servers();
      one.set_id(member.id());
      one.set_rpc_addr(member.grpc());
      one.set_is_leader(member.id() == list.leader());
    }
    c.answer(out);
  });
}

void get_cluster(call& c) {
  v1::GetClusterRequest asked;
  if (!c.parse(c.take(), asked)) return;
  with_members(c, [&c](const v1::MemberList& list) {
    v1::Cluster out;
    out.set_cluster_id(list.cluster_id());
    out.set_node(c.service().node.node_id());
    out.set_leader(list.leader());
    for (const v1::MemberState& member : list.members()) {
      auto& one = *out.add_members();
      one.set_id(member.id());
      one.set_state(member.state());
      one.set_role(member.role());
      one.set_http(member.http());
      one.set_grpc(member.grpc());
      one.set_peer(member.peer());
      one.set_version(member.version());
      one.set_zone(member.zone());
      one.set_standby(member.standby());
    }
    c.answer(out);
  });
}

void add_member(call& c) {
  v1::AddMemberRequest asked;
  if (!c.parse(c.take(), asked)) return;
  change_cluster(c, cluster_change::action::add_member, asked.id(), asked.peer());
}

void remove_member(call& c) {
  v1::RemoveMemberRequest asked;
  if (!c.parse(c.take(), asked)) return;
  change_cluster(c, cluster_change::action::remove_member, asked.id());
}

void move_leader(call& c) {
  v1::MoveLeaderRequest asked;
  if (!c.parse(c.take(), asked)) return;
  change_cluster(c, cluster_change::action::move_leader, asked.node());
}

}  // namespace cairn::net::rpc
