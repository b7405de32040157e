#include "actors/inspect/inspect_facts.hpp"

#include "storage/base/text.hpp"

#include <algorithm>

namespace cairn::actors {

void fill_actors(std::vector<actor_report>& reports, std::uint64_t after, v1::ActorList& out) {
  std::sort(reports.begin(), reports.end(),
            [](const auto& a, const auto& b) { return a.id < b.id; });
  out.mutable_actors()->Reserve(static_cast<int>(reports.size()));
  for (auto& report : reports) {
    if (report.id <= after) continue;
    auto& one = *out.add_actors();
    one.set_id(report.id);
    one.set_kind(std::move(report.kind));
    one.set_name(clean_text(report.name));
    one.set_parent(report.parent);
    one.set_state(std::move(report.state));
    one.set_mailbox(report.mailbox);
    one.set_processed(report.processed);
    one.set_restarts(report.restarts);
    one.set_busy_ns(report.busy_ns);
    for (auto& event : report.events)
      one.add_events(std::move(event));
  }
}

void fill_members(const cluster_report& cluster, const membership_report& gossip,
                  const v1::MemberState& self, v1::MemberList& out) {
  out.set_cluster_id(clean_text(cluster.cluster_id));
  out.set_leader(clean_text(cluster.leader));
  out.set_cluster_version(cluster.version);
  for (const auto& member : cluster.members) {
    auto& one = *out.add_members();
    if (member.node_id == self.id()) one = self;
    one.set_id(clean_text(member.node_id));
    one.set_number(member.number);
    one.set_role(clean_text(member.role));
    one.set_linked(member.linked);
    one.set_standby(member.standby);
    one.set_max_cluster_version(member.version_max);
    one.set_state(member.linked ? "alive" : "failed");
    if (const auto* heard = gossip.find(member.node_id); heard != nullptr) {
      one.set_state(swim::to_string(heard->state));
      one.set_version(heard->info.version);
      one.set_incarnation(heard->incarnation);
      one.set_since_ms(heard->since_ms);
      one.set_by(clean_text(heard->by));
    }
    one.set_http(member.http);
    one.set_grpc(member.grpc);
    one.mutable_kafka()->Assign(member.kafka.begin(), member.kafka.end());
    one.set_peer(member.peer);
    one.set_zone(member.zone);
  }
  if (out.members().empty()) *out.add_members() = self;
}

void fill_log(const log_report& report, const segment_directory* segments, v1::LogState& out) {
  out.set_lowest_offset(report.jumps.shown_limit(report.range.lowest).value());
  out.set_next_offset(report.range.next.value());
  out.set_size_bytes(report.size_bytes);
  out.set_term(report.term.value());
  out.set_streams(report.streams.streams);
  out.set_more_segments(report.unlisted.count);
  out.set_dead_bytes(report.unlisted.dead_bytes);
  for (const auto& segment : report.segments) {
    auto& one = *out.add_segments();
    one.set_base_offset(report.jumps.shown_limit(segment.base_offset).value());
    one.set_next_offset(report.jumps.shown_limit(segment.next_offset).value());
    one.set_size_bytes(segment.size_bytes);
    one.set_sealed(segment.sealed);
    one.set_cleaned(segment.base_index == log_index{});
    one.set_dead_bytes(segment.dead_bytes);
    out.set_dead_bytes(out.dead_bytes() + segment.dead_bytes);
    if (segments == nullptr) continue;
    const segment_id id{one.cleaned(), segment.base_offset, segment.base_index.value()};
    if (const auto actor = segments->at(id)) one.set_actor(actor.id());
  }
}

void fill_events(const node_events& events, std::uint64_t after, std::uint32_t limit,
                 v1::EventList& out) {
  const auto page = events.after(after, limit == 0 ? SIZE_MAX : limit);
  for (const auto& event : page.events) {
    auto& one = *out.add_events();
    one.set_id(event.id);
    one.set_time_ms(event.time_ms);
    one.set_kind(std::string(to_string(event.kind)));
    one.set_severity(std::string(to_string(event.severity)));
    one.set_source(clean_text(event.source));
    one.set_text(event.text);
    for (const auto& [name, value] : event.fields)
      (*one.mutable_fields())[clean_text(name)] = clean_text(value);
  }
  out.set_next(page.next);
  out.set_lost(page.lost);
  out.set_boot(events.boot());
  out.set_more(page.next < events.last_id());
}

}  // namespace cairn::actors
