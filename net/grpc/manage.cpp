// Methods that describe or change streams and the cluster.
#include "net/grpc/methods.hpp"
#include "net/handlers/change.hpp"
#include "proto/cairn/v1/api.pb.h"
#include "proto/cairn/v1/inspect.pb.h"
#include "proto/log/v1/log.pb.h"

namespace cairn::net::rpc {

namespace {

v1::Stream stream_of(const log_description& log) {
  v1::Stream out;
  out.set_stream(log.log);
  out.set_lowest_offset(log.bounds.lowest.value());
  out.set_next_offset(log.bounds.next.value());
  out.set_bytes(log.size_bytes);
  out.mutable_settings()->set_retention_ms(log.settings.retention_ms);
  out.mutable_settings()->set_retention_bytes(log.settings.retention_bytes);
  out.mutable_settings()->set_max_record_bytes(log.settings.max_record_bytes);
  return out;
}

void with_members(call& c, std::function<void(const v1::MemberList&)> use) {
  v1::InspectRequest question;
  question.mutable_members();
  auto done = c.then<inspect_answer>(
      [use = std::move(use)](const inspect_answer& got) { use(got.what->members()); });
  c.await(c.context.port->inspect(std::move(question), c.context.limits.read_deadline,
                                  std::move(done)));
}

void change_cluster(call& c, cluster_change::action what, std::string node, std::string peer = {}) {
  const cluster_change change{.what = what,
                              .node = std::move(node),
                              .peer = std::move(peer),
                              .log = "default",
                              .deadline = c.write_deadline()};
  if (!c.check(check_cluster_change(change))) return;
  auto done = c.then<cluster_changed>([&c](const cluster_changed& now) {
    v1::ClusterChange out;
    out.set_changed(now.changed);
    out.set_leader(now.leader);
    out.set_term(now.term.value());
    c.answer(out);
  });
  c.await(c.context.port->change_cluster(change, std::move(done)), change.deadline);
}

}  // namespace

void get_stream(call& c) {
  v1::GetStreamRequest asked;
  if (!c.parse(c.take(), asked) || !c.use_stream(asked.stream())) return;
  auto done = c.then<log_description>([&c](const auto& log) { c.answer(stream_of(log)); });
  c.await(c.context.port->describe_log(c.stream, std::move(done)));
}

void list_streams(call& c) {
  v1::ListStreamsRequest asked;
  if (!c.parse(c.take(), asked)) return;
  c.await(c.context.port->list_logs(c.then<std::vector<log_description>>([&c](const auto& logs) {
    v1::ListStreamsResponse out;
    for (const log_description& log : logs) {
      if (c.who.may(action::read, log.log)) *out.add_streams() = stream_of(log);
    }
    c.answer(out);
  })));
}

void get_servers(call& c) {
  proglog::v1::GetServersRequest asked;
  if (!c.parse(c.take(), asked)) return;
  with_members(c, [&c](const v1::MemberList& list) {
    proglog::v1::GetServersResponse out;
    for (const v1::MemberState& member : list.members()) {
      if (member.state() == "left" || member.grpc().empty()) continue;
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
    out.set_node(c.context.node.node_id());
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
