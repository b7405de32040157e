#include "net/http/api/inspect_json.hpp"

#include "net/explain/actor_types.hpp"
#include "net/explain/to_json.hpp"
#include "net/text/scan.hpp"

#include <boost/json/serialize.hpp>

namespace cairn::net {

namespace {

void append_state(std::string& out, const v1::ActorState& actor) {
  members(out, actor, "id kind name parent? state mailbox processed restarts");
  if (actor.busy_ns() > 0) member(out, "busy_us", actor.busy_ns() / 1'000);
  const console::actor_type type = console::actor_type_of(actor.kind());
  member(out, "type", type.name);
  member(out, "purpose", type.purpose);
}

}  // namespace

void members(std::string& out, const google::protobuf::Message& message, std::string_view names) {
  while (!names.empty()) {
    const std::string_view word = take_until(names, " ");
    const std::string name(word.substr(0, word.find_first_of("?@")));
    const bool is_time = word.ends_with('@');
    const auto* field = message.GetDescriptor()->FindFieldByName(is_time ? name + "_ms" : name);
    CAIRN_CHECK(field != nullptr, "{} has no field {}", message.GetTypeName(), word);
    const auto& reflection = *message.GetReflection();
    if (is_time) {
      time_member(out, name, reflection.GetInt64(message, field));
    } else {
      append_json_key(out, name);
      const bool is_null = word.ends_with('?') && !reflection.HasField(message, field);
      out += is_null ? "null" : boost::json::serialize(console::to_json(message, field));
    }
  }
}

void append_members(std::string& out, const v1::InspectAnswer& answer) {
  const auto& cluster = answer.members();
  member(out, "cluster_id", cluster.cluster_id());
  member(out, "node", answer.node());
  members(out, cluster, "leader? cluster_version?");
  objects(out, "members", cluster.members(),
          "id state http grpc kafka peer version max_cluster_version? incarnation zone role "
          "standby linked since@ by");
}

void append_actors(std::string& out, const v1::InspectAnswer& answer) {
  member(out, "node", answer.node());
  list_member(out, "actors", answer.actors().actors(), [&](const v1::ActorState& actor) {
    append_state(out += '{', actor);
    out += '}';
  });
  if (answer.actors().more() > 0) member(out, "more", answer.actors().more());
}

void append_actor(std::string& out, const v1::InspectAnswer& answer) {
  if (answer.actors().actors().empty()) return;
  const auto& actor = answer.actors().actors(0);
  append_state(out, actor);
  member(out, "node", answer.node());
  members(out, actor, "events");
}

void append_node_facts(std::string& out, const v1::InspectAnswer& answer) {
  const auto& facts = answer.node_facts();
  member(out, "node", answer.node());
  members(out, facts, "cluster_id? version pid started@ now@ peer http grpc data_dir");
  member(out, "ready", facts.unready().empty());
  members(out, facts, "unready disk_bytes disk_free_bytes resident_bytes");
  members(out, facts, "memory_bytes_max state_bytes state_bytes_max");
  member(out, "cpu_ms", facts.cpu_ns() / 1'000'000);
  members(out, facts, "threads open_files flags");
  objects(out, "links", facts.links(), "node up address since@");
  member(out, "observers", facts.observers());
  objects(out, "clients", facts.clients(),
          "subject? address? protocol? connections requests_per_second bytes_per_second");
}

void append_raft(std::string& out, const v1::InspectAnswer& answer) {
  const auto& raft = answer.raft();
  member(out, "node", answer.node());
  members(out, raft,
          "number role voter term voted_for? leader? since@ leader_since@ first_index commit_index "
          "applied_index last_index durable_index next_offset applied_offset joint last_contact_ms "
          "election_timeout_ms heartbeat_ms fenced fence_reason? disk_full disk_full_reason? "
          "refuses? waiting_appends open_appends queued_bytes queued_bytes_max standby "
          "recent_syncs recent_sync_us recent_sync_bytes");
  objects(out, "peers", raft.peers(),
          "node number role state? match_index next_index match_offset in_flight_bytes "
          "in_flight_messages last_contact_ms active linked stuck_ms standby lag_ms lag_grows "
          "round_trip_us");
  objects(out, "elections", raft.elections(),
          "term time@ cause leader? previous? silence_ms detail");
  objects(out, "wrong_clocks", raft.wrong_clocks(), "node ahead_ms");
}

}  // namespace cairn::net
