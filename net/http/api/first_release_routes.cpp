#include "net/http/api/first_release_routes.hpp"

#include "net/http/api/handlers.hpp"
#include "net/http/api/inspect.hpp"
#include "net/http/api/inspect_json.hpp"
#include "net/http/api/json_members.hpp"
#include "net/http/api/routes.hpp"
#include "net/records/stream_bodies.hpp"
#include "net/service/catalog.hpp"
#include "net/service/writes.hpp"

#include <algorithm>
#include <vector>

namespace cairn::net {

namespace {

// An append that was refused for its condition or identity was told the range of the log.
void refuse_with_range(exchange& x, const failure& what) {
  const int status = status_of(what.code);
  if (status != 409 && status != 412 && status != 422) return x.fail(what);
  x.read(stream_query{x.stream}, [&x, told = what](const outcome<stream_reply>& got) mutable {
    if (const auto* const reply = std::get_if<stream_reply>(&got)) {
      const record_offset next =
          std::exchange(told.next_offset, {}).value_or(reply->info.bounds.next);
      told.bounds = {std::min(reply->info.bounds.lowest, next), next};
    }
    x.fail(told);
  });
}

// An append to an unknown log was refused, and did not create one.
void append_to_log(exchange& x, const request_head& head, std::string_view body) {
  if (x.stream == k_default_stream || x.service().node.next_offset(x.stream)) {
    x.old_words = std::make_unique<first_release_words>();
    x.on_failure = refuse_with_range;
    return run_append(x, head, body);
  }
  // This node may be behind. The read asks the leader, and fails if there is no such stream.
  x.read(stream_query{x.stream}, [&x](const stream_reply&) {
    x.fail(error{errc::unavailable, "this node has only just learned of the stream; try again"});
  });
}

void read_log_records(exchange& x, const request_head& head, std::string_view body) {
  const bool start_moves =
      std::holds_alternative<start_before_end>(x.parameters.read.page()->start);
  x.old_words = std::make_unique<first_release_words>(start_moves);
  run_read_range(x, head, body);
}

/// The offset at a position, if the stream has all positions up to the end. Otherwise it is lower.
std::uint64_t offset_at_position(record_offset position, const stream_info& stream,
                                 const log_description& log) {
  const std::uint64_t behind = log.bounds.next.since(std::min(position, log.bounds.next));
  return stream.bounds.next.value() -
         std::min(behind, stream.bounds.next.since(stream.bounds.lowest));
}

void append_log_settings(std::string& out, const stream_settings& own, const log_description& log,
                         const v1::LogState& limits) {
  const auto lower = [](std::uint64_t a, std::uint64_t b) {  // 0: no limit
    return a == 0 || b == 0 ? std::max(a, b) : std::min(a, b);
  };
  const auto voters = std::ranges::count(log.replicas, "voter", &replica_info::role);
  append_json_key(out, "settings");
  out += '{';
  member(out, "replication_factor", static_cast<std::uint64_t>(voters));
  member(out, "segment_bytes", limits.segment_bytes());
  member(out, "segment_ms", limits.segment_ms());
  member(out, "retention_bytes", lower(own.retention_bytes, limits.retention_bytes()));
  member(out, "retention_ms", lower(own.retention_ms, limits.retention_ms()));
  member(out, "max_record_bytes", own.max_record_bytes);
  member(out, "compression", "none");
  out += '}';
}

void append_log_storage(std::string& out, const stream_info& stream, const log_description& log) {
  member(out, "bytes", log.size_bytes);
  member(out, "term", log.term.value());
  append_json_key(out, "leader");
  append_or_null(out, log.leader);
  list_member(out, "segments", log.segments, [&](const segment_info& segment) {
    out += '{';
    member(out, "base_offset", offset_at_position(segment.base_offset, stream, log));
    member(out, "next_offset", offset_at_position(segment.next_offset, stream, log));
    member(out, "bytes", segment.size_bytes);
    member(out, "sealed", segment.sealed);
    out += '}';
  });
  list_member(out, "replicas", log.replicas, [&](const replica_info& replica) {
    std::optional<std::uint64_t> match;
    if (replica.match_offset) match = offset_at_position(*replica.match_offset, stream, log);
    out += '{';
    member(out, "node", replica.node);
    member(out, "role", replica.role);
    member(out, "state", replica.state);
    append_json_key(out, "match_offset");
    append_or_null(out, match);
    append_json_key(out, "lag");
    append_or_null(out, replica.lag);
    member(out, "healthy", replica.healthy);
    out += '}';
  });
}

void answer_log(exchange& x, const stream_info& stream, std::string_view more_members) {
  std::string out = "{";
  member(out, "log", stream.name);
  member(out, "lowest_offset", stream.bounds.lowest.value());
  member(out, "next_offset", stream.bounds.next.value());
  out.append(more_members).push_back('}');
  const bool as_list = x.route->pattern == "/v1/logs";
  x.answer(200, k_json_type, as_list ? R"({"logs":[)" + out + "]}\n" : out + '\n');
}

// Reads the stream before the log, so that no replica seems to have records that it lacks.
void describe_stream_and_log(exchange& x, const v1::LogState& limits) {
  x.read(stream_query{x.stream}, [&x, limits](const stream_reply& reply) {
    x.describe_log(true, [&x, limits, stream = reply.info](const log_description& log) {
      std::string members;
      append_log_settings(members, effective_settings(stream, x.service().node), log, limits);
      append_log_storage(members, stream, log);
      answer_log(x, stream, members);
    });
  });
}

// One answer had what GET /v1/streams/{stream} and GET /v1/log have. Each part needs the permission
// of its route.
void describe_as_log(exchange& x, const request_head&, std::string_view) {
  if (!x.who.may(action::observe)) {
    return x.read(stream_query{x.stream},
                  [&x](const stream_reply& reply) { answer_log(x, reply.info, {}); });
  }
  v1::InspectRequest question;
  question.mutable_log_state()->set_without_segments(true);
  x.inspect(std::move(question), k_inspect_deadline, [&x](const inspect_answer& answer) {
    describe_stream_and_log(x, answer.what->log_state());
  });
}

/// Only `default` had a Raft group.
template <check_function Check>
std::optional<problem> check_default_log(exchange& x, check_input& in) {
  const std::string name = std::exchange(x.stream, {});
  if (name != k_default_stream) {
    return problem(failure{errc::not_found, "unknown log '" + name + "'"}).with_fact("log", name);
  }
  if (x.who.may(action::read, name)) x.stream = name;  // the response then tells its end
  return Check(x, in);
}

void describe_log_raft(exchange& x, const request_head&, std::string_view) {
  v1::InspectRequest question;
  question.mutable_raft();
  answer_inspection(x, std::move(question), [](std::string& out, const v1::InspectAnswer& answer) {
    member(out, "log", k_default_stream);
    append_raft(out, answer);
    member(out, "quiesced", false);
  });
}

void move_log_leader(exchange& x, const request_head&, std::string_view body) {
  auto fields = parse_string_fields(body, {"node"});
  if (!fields) return x.fail(fields.error());
  const cluster_change change{.what = cluster_change::action::move_leader, .node = fields->front()};
  change_members(x, change, [&x](const cluster_changed& now) {
    std::string out = "{";
    member(out, "log", k_default_stream);
    member(out, "leader", now.leader);
    member(out, "term", now.term.value());
    x.answer(200, k_json_type, out + "}\n");
  });
}

std::optional<problem> refuse_for_logs(exchange&, check_input&) {
  return failure{errc::unsupported, "this is not supported for logs; see /v1/streams"};
}

}  // namespace

std::span<const route> routes_of_all_releases() {
  using enum http_method;
  using enum permission;
  static const std::vector<route> k_routes = [] {
    std::vector<route> all{
        {get, "/v1/logs/{log}/records", read, check_read_range, read_log_records, k_pipelined},
        {post, "/v1/logs/{log}/records", append, check_append, append_to_log,
         k_pipelined | k_any_body | k_if_stream},
        {get, "/v1/logs/{log}/records/{offset}", read, check_read_record, run_read_record,
         k_pipelined},
        {get, "/v1/logs", read, check_json_only, describe_as_log},
        {get, "/v1/logs/{log}", read, check_json_only, describe_as_log},
        {get, "/v1/logs/{log}/raft", observe, check_default_log<check_inspection>,
         describe_log_raft},
        {post, "/v1/logs/{log}/leader", admin, check_default_log<check_change_with_body>,
         move_log_leader},
        // These were announced, and answered 501.
        {put, "/v1/logs/{log}", manage, refuse_for_logs, nullptr},
        {patch, "/v1/logs/{log}", manage, refuse_for_logs, nullptr},
        {del, "/v1/logs/{log}", manage, refuse_for_logs, nullptr},
        {post, "/v1/logs/{log}/trim", manage, refuse_for_logs, nullptr},
        {get, "/v1/logs/{log}/backup", manage, refuse_for_logs, nullptr},
        {post, "/v1/logs/{log}/restore", manage, refuse_for_logs, nullptr},
    };
    for (route& row : all)
      row.traits |= k_names_log;
    all.insert(all.begin(), all_routes().begin(), all_routes().end());
    return all;
  }();
  return k_routes;
}

}  // namespace cairn::net
