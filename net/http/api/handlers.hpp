#pragma once
// The handlers of the routes. Each has two functions: check_... validates the head and fills in
// x.parameters, and run_... answers. net/http/dispatch.hpp says when they are called.

#include "net/http/dispatch.hpp"
#include "net/http/query.hpp"
#include "net/http/request.hpp"
#include "net/service/writes.hpp"

#include <optional>
#include <span>
#include <string_view>

namespace cairn::net {

/// Keeps an idle event stream alive.
inline constexpr std::string_view k_event_comment = ":\n\n";

// append.cpp

/// For routes whose only Cairn-* headers are those of an identity.
[[nodiscard]] std::optional<problem> check_plain_append(exchange& x, check_input& in);
/// Writes a JSON array. @pre `receipts` is not empty.
void append_receipts_json(std::string& out, const std::vector<stream_receipt>& receipts);
void on_appended_many(exchange& x, const std::vector<stream_receipt>& receipts);
std::optional<problem> check_append_many(exchange& x, check_input& in);
void run_append_many(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_append(exchange& x, check_input& in);
void run_append(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_proglog_produce(exchange& x, check_input& in);
void run_proglog_produce(exchange& x, const request_head& head, std::string_view body);

// bulk.cpp
std::optional<problem> check_bulk(exchange& x, check_input& in);
/// Replaces check_bulk() on a node that has the route turned off.
std::optional<problem> refuse_bulk(exchange& x, check_input& in);
void run_bulk(exchange& x, const request_head& head, std::string_view body);

// streams.cpp
/// For routes whose only parameter is `consistency`.
std::optional<problem> check_description(exchange& x, check_input& in);
std::optional<problem> check_stream(exchange& x, check_input& in);
std::optional<problem> check_cursors(exchange& x, check_input& in);
std::optional<problem> check_list_streams(exchange& x, check_input& in);
std::optional<problem> check_list_defaults(exchange& x, check_input& in);
void run_describe_streams(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_change_stream(exchange& x, check_input& in);
void run_command(exchange& x, const proto::operation& kind, std::string_view body);
template <class Op>
void run_change(exchange& x, const request_head&, std::string_view body) {
  run_command(x, Op{}, body);
}

// read.cpp
[[nodiscard]] std::optional<problem> take_consistency(exchange& x, query_reader& query);
[[nodiscard]] std::optional<problem> take_stream_id(query_reader& query, std::uint64_t& id);
/// The header line Cairn-Stream-Id; none for 0.
[[nodiscard]] std::string stream_id_line(std::uint64_t id);
std::optional<problem> check_read_log(exchange& x, check_input& in);
std::optional<problem> check_read_range(exchange& x, check_input& in);
void run_read_range(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_read_record(exchange& x, check_input& in);
void run_read_record(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_proglog_consume(exchange& x, check_input& in);
void run_proglog_consume(exchange& x, const request_head& head, std::string_view body);

// last.cpp
std::optional<problem> check_read_last(exchange& x, check_input& in);
void run_read_last(exchange& x, const request_head& head, std::string_view body);

// backup.cpp
std::optional<problem> check_backup(exchange& x, check_input& in);
std::optional<problem> check_removed(exchange& x, check_input& in);
void run_backup(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_restore_break(exchange& x, check_input& in);
void run_restore_break(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_restore(exchange& x, check_input& in);
void run_restore(exchange& x, const request_head& head, std::string_view body);

// ui.cpp
/// True if GET / comes from a browser. proglog's clients name an offset and accept JSON.
[[nodiscard]] bool wants_front_page(check_input& in);
/// Redirects to the console.
void answer_front_page(exchange& x);
std::optional<problem> check_ui(exchange& x, check_input& in);
void run_ui(exchange& x, const request_head& head, std::string_view body);
void run_ui_without_slash(exchange& x, const request_head& head, std::string_view body);

// describe.cpp

std::optional<problem> check_describe_log(exchange& x, check_input& in);
void run_describe_log(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_inspection(exchange& x, check_input& in);
void run_describe_cluster(exchange& x, const request_head& head, std::string_view body);
void run_describe_node(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_recorder(exchange& x, check_input& in);
void run_recorder(exchange& x, const request_head& head, std::string_view body);
void run_describe_raft(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_actor(exchange& x, check_input& in);
void run_show_log_levels(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_set_log_level(exchange& x, check_input& in);
void run_set_log_level(exchange& x, const request_head& head, std::string_view body);
void run_list_actors(exchange& x, const request_head& head, std::string_view body);
void run_describe_actor(exchange& x, const request_head& head, std::string_view body);

// events.cpp
std::optional<problem> check_events(exchange& x, check_input& in);
void run_events(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_samples(exchange& x, check_input& in);
void run_samples(exchange& x, const request_head& head, std::string_view body);

// explain.cpp
void run_explain(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_trace(exchange& x, check_input& in);
void run_trace(exchange& x, const request_head& head, std::string_view body);

// change.cpp
std::optional<problem> check_change_with_body(exchange& x, check_input& in);
void run_add_member(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_remove_member(exchange& x, check_input& in);
void run_remove_member(exchange& x, const request_head& head, std::string_view body);

void run_move_leader(exchange& x, const request_head& head, std::string_view body);

// quotas.cpp
void run_list_quotas(exchange& x, const request_head& head, std::string_view body);
void run_patch_quota(exchange& x, const request_head& head, std::string_view body);
[[nodiscard]] std::optional<problem> check_usage(exchange& x, check_input& in);
void run_usage(exchange& x, const request_head& head, std::string_view body);

// access.cpp
[[nodiscard]] std::optional<problem> check_describe_policy(exchange& x, check_input& in);
[[nodiscard]] std::optional<problem> check_change_access(exchange& x, check_input& in);
[[nodiscard]] std::optional<problem> check_list_tokens(exchange& x, check_input& in);
[[nodiscard]] std::optional<problem> check_revoke_token(exchange& x, check_input& in);
[[nodiscard]] std::optional<problem> check_list_holdings(exchange& x, check_input& in);
[[nodiscard]] std::optional<problem> check_restore_access(exchange& x, check_input& in);
void run_restore_access(exchange& x, const request_head& head, std::string_view body);
void run_list_holdings(exchange& x, const request_head& head, std::string_view body);
void run_describe_policy(exchange& x, const request_head& head, std::string_view body);
void run_patch_policy(exchange& x, const request_head& head, std::string_view body);
void run_issue_token(exchange& x, const request_head& head, std::string_view body);
void run_list_tokens(exchange& x, const request_head& head, std::string_view body);
void run_revoke_token(exchange& x, const request_head& head, std::string_view body);
void run_whoami(exchange& x, const request_head& head, std::string_view body);

// removals.cpp
[[nodiscard]] std::optional<problem> check_list_removals(exchange& x, check_input& in);
void run_list_removals(exchange& x, const request_head& head, std::string_view body);

// settings.cpp
void run_describe_settings(exchange& x, const request_head& head, std::string_view body);
void run_patch_settings(exchange& x, const request_head& head, std::string_view body);

// history.cpp
void run_takeover(exchange& x, const request_head& head, std::string_view body);
void run_discard(exchange& x, const request_head& head, std::string_view body);

// health.cpp
std::optional<problem> check_health(exchange& x, check_input& in);
void run_livez(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_readyz(exchange& x, check_input& in);
void run_readyz(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_metrics(exchange& x, check_input& in);
void run_metrics(exchange& x, const request_head& head, std::string_view body);
void run_openapi(exchange& x, const request_head& head, std::string_view body);

/// The text of net/openapi.json, embedded at build time.
[[nodiscard]] std::string_view openapi_text();

}  // namespace cairn::net
