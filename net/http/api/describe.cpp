// Routes that describe the log, the cluster, nodes and actors.
#include "net/http/api/handlers.hpp"
#include "net/http/api/inspect.hpp"
#include "net/http/api/inspect_json.hpp"
#include "net/http/api/json_members.hpp"

#include <fmt/format.h>

namespace cairn::net {

namespace {

void append_waits(std::string& out, std::string_view name,
                  const std::vector<std::pair<std::string, std::string>>& waits) {
  list_member(out, name, waits, [&](const auto& wait) {
    out += '{';
    member(out, "node", wait.first);
    member(out, "reason", wait.second);
    out += '}';
  });
}

void append_erasure(std::string& out, const erasure_description& erasure) {
  member(out, "erase_within_ms", erasure.within_ms);
  member(out, "erased_to", erasure.erased_to.value());
  append_waits(out, "erasure_waits_for", erasure.waits);
}

void append_rounds(std::string& out, const compaction_description& compaction) {
  append_json_key(out, "compaction");
  out += '{';
  member(out, "round", compaction.round);
  member(out, "finished_round", compaction.finished_round);
  member(out, "delay_ms", compaction.delay_ms);
  member(out, "overdue", compaction.overdue);
  append_waits(out, "waits_for", compaction.waits);
  out += '}';
}

void append_history(std::string& out, const std::optional<history_description>& history) {
  append_json_key(out, "history");
  out += history ? "{" : "null";
  if (!history) return;
  member(out, "target", history->target);
  member(out, "next_position", history->next_position.value());
  member(out, "local_from", history->local_from.value());
  member(out, "packs", history->packs);
  member(out, "bytes", history->bytes);
  member(out, "record_bytes", history->record_bytes);
  member(out, "trash", history->trash);
  member(out, "cache_bytes", history->cache_bytes);
  member(out, "delay_ms", history->delay_ms);
  member(out, "writes", history->writes);
  member(out, "taking_over", history->taking_over);
  member(out, "unknown", history->unknown);
  member(out, "missing", history->missing);
  append_json_key(out, "foreign");
  append_or_null(out, history->foreign);
  append_json_key(out, "refusal");
  append_or_null(out, history->refusal);
  append_json_key(out, "trouble");
  append_or_null(out, history->trouble);
  out += '}';
}

void append_log(std::string& out, const log_description& log, bool lists_segments) {
  out += '{';
  member(out, "streams", log.streams);
  member(out, "streams_max", log.streams_max);
  member(out, "first_position", log.bounds.lowest.value());
  member(out, "next_position", log.bounds.next.value());
  member(out, "bytes", log.size_bytes);
  std::uint64_t live_bytes = log.size_bytes - log.unlisted.dead_bytes;
  std::uint64_t saved_bytes = log.unlisted.saved_bytes;
  for (const segment_info& segment : log.segments) {
    live_bytes -= segment.dead_bytes;
    saved_bytes += segment.saved_bytes;
  }
  member(out, "live_bytes", live_bytes);
  member(out, "saved_bytes", saved_bytes);
  append_erasure(out, log.erasure);
  append_rounds(out, log.compaction);
  append_history(out, log.history);
  member(out, "term", log.term.value());
  append_json_key(out, "leader");
  append_or_null(out, log.leader);
  if (lists_segments) {
    list_member(out, "segments", log.segments, [&](const segment_info& segment) {
      out += '{';
      member(out, "base_position", segment.base_offset.value());
      member(out, "next_position", segment.next_offset.value());
      member(out, "bytes", segment.size_bytes);
      member(out, "live_bytes", segment.size_bytes - segment.dead_bytes);
      member(out, "sealed", segment.sealed);
      member(out, "compressed", segment.compressed);
      out += '}';
    });
  } else {
    member(out, "segment_count", log.unlisted.count);
  }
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
    append_json_key(out, "lag_ms");
    append_or_null(out, replica.lag_ms);
    member(out, "healthy", replica.healthy);
    member(out, "standby", replica.standby);
    out += '}';
  });
  out += '}';
}

}  // namespace

std::optional<problem> check_describe_log(exchange& x, check_input& in) {
  const std::string_view lists = in.query.take("segments").value_or("true");
  if (lists != "true" && lists != "false") return bad_argument("segments: expected true or false");
  x.parameters.lists_segments = lists == "true";
  return check_json_only(x, in);
}

void run_describe_log(exchange& x, const request_head&, std::string_view) {
  x.describe_log(x.parameters.lists_segments, [&x](const log_description& log) {
    std::string text;
    append_log(text, log, x.parameters.lists_segments);
    x.answer(200, k_json_type, text + '\n');
  });
}

std::optional<problem> check_inspection(exchange& x, check_input& in) {
  if (auto wrong = check_json_only(x, in)) return wrong;
  return take_scope(x, in.query);
}

void run_describe_cluster(exchange& x, const request_head&, std::string_view) {
  answer_inspection(x, asking(&inspect_request::mutable_members), append_members);
}

void run_describe_node(exchange& x, const request_head&, std::string_view) {
  answer_inspection(x, asking(&inspect_request::mutable_node_facts), append_node_facts);
}

void run_describe_raft(exchange& x, const request_head&, std::string_view) {
  answer_inspection(x, asking(&inspect_request::mutable_raft), append_raft);
}

std::optional<problem> check_actor(exchange& x, check_input& in) {
  const auto id = parse_exact_u64(in.item);
  if (!id || *id == 0)
    return bad_argument(fmt::format("invalid actor id '{}' in the path", in.item));
  x.parameters.actor_id = *id;
  return check_inspection(x, in);
}

void run_list_actors(exchange& x, const request_head&, std::string_view) {
  answer_inspection(x, asking(&inspect_request::mutable_actors), append_actors);
}

void run_describe_actor(exchange& x, const request_head&, std::string_view) {
  v1::InspectRequest question;
  question.mutable_actors()->set_actor(x.parameters.actor_id);
  answer_inspection(x, std::move(question), append_actor);
}

}  // namespace cairn::net
