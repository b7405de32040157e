#include "net/handlers/describe_json.hpp"

#include "net/handlers/json_members.hpp"

namespace cairn::net {

void append_log(std::string& out, const log_description& log) {
  out += '{';
  member(out, "streams", log.streams);
  member(out, "streams_max", log.streams_max);
  member(out, "first_position", log.bounds.lowest.value());
  member(out, "next_position", log.bounds.next.value());
  member(out, "bytes", log.size_bytes);
  std::uint64_t live_bytes = log.size_bytes;
  for (const segment_info& segment : log.segments)
    live_bytes -= segment.dead_bytes;
  member(out, "live_bytes", live_bytes);
  member(out, "term", log.term.value());
  append_json_key(out, "leader");
  append_or_null(out, log.leader);
  list_member(out, "segments", log.segments, [&](const segment_info& segment) {
    out += '{';
    member(out, "base_position", segment.base_offset.value());
    member(out, "next_position", segment.next_offset.value());
    member(out, "bytes", segment.size_bytes);
    member(out, "live_bytes", segment.size_bytes - segment.dead_bytes);
    member(out, "sealed", segment.sealed);
    out += '}';
  });
  list_member(out, "replicas", log.replicas, [&](const replica_info& replica) {
    out += '{';
    member(out, "node", replica.node);
    member(out, "role", replica.role);
    member(out, "state", replica.state);
    append_json_key(out, "match_position");
    append_or_null(
        out, replica.match_offset ? std::optional(replica.match_offset->value()) : std::nullopt);
    append_json_key(out, "lag");
    append_or_null(out, replica.lag);
    member(out, "healthy", replica.healthy);
    out += '}';
  });
  out += '}';
}

}  // namespace cairn::net
