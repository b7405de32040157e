// Every route of the HTTP API. The busiest come first, because they are tried in this order.
#include "net/http/api/routes.hpp"

#include "net/http/api/consumers.hpp"
#include "net/http/api/handlers.hpp"
#include "net/http/durable/durable.hpp"

#include <array>

namespace cairn::net {
namespace route_table {

using enum http_method;
using enum permission;
namespace op = proto::op;

// tidy-ok: a table, not a function
constexpr auto k_routes = std::to_array<route>({
    {get, "/v1/streams/{stream}/records", read, check_read_range, run_read_range, k_pipelined},
    {post, "/v1/streams/{stream}/records", append, check_append, run_append,
     k_pipelined | k_any_body | k_if_stream},
    {get, "/v1/streams/{stream}/records/{offset}", read, check_read_record, run_read_record,
     k_pipelined},
    {get, "/", read, check_proglog_consume, run_proglog_consume, k_pipelined | k_names_log},
    {post, "/", append, check_proglog_produce, run_proglog_produce, k_pipelined | k_names_log},
    {post, "/v1/append", subject, check_append_many, run_append_many, k_pipelined},
    {post, "/v1/bulk", subject, check_bulk, run_bulk, k_pipelined},
    {get, "/v1/log/records", subject, check_read_log, run_read_range},
    {get, "/v1/log/last", subject, check_read_last, run_read_last},
    {post, "/v1/subscriptions/{name}/pull", subject, check_consumer_change, run_pull},
    {post, "/v1/subscriptions/{name}/ack", subject, check_ack, run_ack},

    {get, "/v1/stream/{path}", read, check_durable_read, run_durable_read, k_durable},
    {post, "/v1/stream/{path}", append, check_durable_write, run_durable_write,
     k_durable | k_any_body},
    {put, "/v1/stream/{path}", manage, check_durable_write, run_durable_write,
     k_durable | k_any_body | k_if_exists},
    {del, "/v1/stream/{path}", manage, check_durable_write, run_durable_delete, k_durable},

    {get, "/v1/streams", subject, check_list_streams, run_describe_streams},
    {get, "/v1/streams/{stream}", read, check_stream, run_describe_streams},
    {put, "/v1/streams/{stream}", manage, check_change_stream, run_change<op::create>,
     k_if_stream | k_if_exists},
    {patch, "/v1/streams/{stream}", manage, check_change_stream, run_change<op::configure>,
     k_if_stream},
    {del, "/v1/streams/{stream}", manage, check_change_stream, run_change<op::remove>, k_if_stream},
    {post, "/v1/streams/{stream}/trim", manage, check_change_stream, run_change<op::trim>,
     k_if_stream},
    {get, "/v1/streams/{stream}/cursors", read, check_cursors, run_describe_streams},
    {get, "/v1/streams/{stream}/cursors/{name}", read, check_cursors, run_describe_streams},
    {put, "/v1/streams/{stream}/cursors/{name}", read, check_change_stream,
     run_change<op::set_cursor>, k_if_stream_id | k_if_exists},
    {del, "/v1/streams/{stream}/cursors/{name}", read, check_change_stream,
     run_change<op::remove_cursor>, k_if_stream_id},
    {get, "/v1/defaults", subject, check_list_defaults, run_describe_streams},
    {put, "/v1/defaults", subject, check_change_stream, run_change<op::set_defaults>,
     k_always_exists},
    {put, "/v1/limits", admin, check_change_stream, run_change<op::set_streams_max>,
     k_always_exists},
    {get, "/v1/quotas", subject, check_description, run_list_quotas},
    {patch, "/v1/quotas", admin, check_change_with_body, run_patch_quota},
    {get, "/v1/usage", subject, check_usage, run_usage},
    {get, "/v1/backup/streams", admin, check_backup, run_backup},
    {get, "/v1/backup/records", admin, check_backup, run_backup},
    {get, "/v1/backup/removed", admin, check_removed, run_backup},
    {post, "/v1/restore", admin, check_restore, run_restore, k_any_body},

    {get, "/v1/subscriptions", subject, check_consumers, run_describe_subscriptions},
    {get, "/v1/subscriptions/{name}", subject, check_consumers, run_describe_subscriptions},
    {put, "/v1/subscriptions/{name}", subject, check_consumer_change, run_define_subscription,
     k_if_exists},
    {patch, "/v1/subscriptions/{name}", subject, check_consumer_change, run_define_subscription},
    {del, "/v1/subscriptions/{name}", subject, check_consumer_change, run_remove_subscription},
    {get, "/v1/subscriptions/{name}/pending", subject, check_pending, run_pending},
    {post, "/v1/subscriptions/{name}/resume", subject, check_consumer_change, run_resume},
    {post, "/v1/subscriptions/{name}/seek", subject, check_consumer_change, run_seek},
    {post, "/v1/subscriptions/{name}/redrive", subject, check_consumer_change, run_redrive},
    {get, "/v1/log/cursors", subject, check_consumers, run_describe_log_cursors},
    {get, "/v1/log/cursors/{name}", subject, check_consumers, run_describe_log_cursors},
    {put, "/v1/log/cursors/{name}", subject, check_consumer_change, run_set_log_cursor,
     k_if_exists},
    {del, "/v1/log/cursors/{name}", subject, check_consumer_change, run_remove_log_cursor},
    {get, "/v1/cursors", subject, check_consumers, run_list_stream_cursors},
    {get, "/v1/groups", subject, check_groups, run_describe_groups},
    {get, "/v1/groups/{id}", subject, check_groups, run_describe_groups},
    {del, "/v1/groups/{id}", subject, check_change_group, run_delete_group},
    {post, "/v1/groups/{id}/reset", subject, check_change_group, run_reset_group},
    {get, "/v1/transactions", observe, check_consumers, run_list_transactions},
    {post, "/v1/transactions/{id}/abort", admin, check_abort_transaction, run_abort_transaction},

    {get, "/v1/whoami", subject, check_json_only, run_whoami},
    // Their checks require an owner.
    {get, "/v1/policy", subject, check_describe_policy, run_describe_policy},
    {patch, "/v1/policy", subject, check_change_access, run_patch_policy},
    {get, "/v1/tokens", subject, check_list_tokens, run_list_tokens},
    {post, "/v1/tokens", subject, check_change_access, run_issue_token},
    {del, "/v1/tokens/{id}", subject, check_revoke_token, run_revoke_token},
    {post, "/v1/restore/access", subject, check_restore_access, run_restore_access, k_any_body},
    {post, "/v1/restore/break", subject, check_restore_break, run_restore_break, k_any_body},
    {get, "/v1/holdings", subject, check_list_holdings, run_list_holdings},

    // Every client needs the members to find the cluster.
    {get, "/v1/cluster", subject, check_inspection, run_describe_cluster},
    {post, "/v1/cluster/members", admin, check_change_with_body, run_add_member},
    {del, "/v1/cluster/members/{id}", admin, check_remove_member, run_remove_member},
    {get, "/v1/log", observe, check_describe_log, run_describe_log},
    {post, "/v1/log/leader", admin, check_change_with_body, run_move_leader},
    {get, "/v1/log/raft", observe, check_inspection, run_describe_raft},
    {post, "/v1/log/history/takeover", admin, check_change_with_body, run_takeover},
    {post, "/v1/log/history/discard", admin, check_change_with_body, run_discard},
    {get, "/v1/settings", observe, check_description, run_describe_settings},
    {patch, "/v1/settings", admin, check_change_with_body, run_patch_settings},
    {get, "/v1/removals", subject, check_list_removals, run_list_removals},

    {get, "/v1/actors", observe, check_inspection, run_list_actors},
    {get, "/v1/actors/{id}", observe, check_actor, run_describe_actor},
    {get, "/v1/node", observe, check_inspection, run_describe_node},
    {get, "/v1/log-levels", observe, check_inspection, run_show_log_levels},
    {put, "/v1/log-levels/{component}", admin, check_set_log_level, run_set_log_level,
     k_always_exists},
    {get, "/v1/recorder", observe, check_recorder, run_recorder},
    {get, "/v1/events", observe, check_events, run_events},
    {get, "/v1/explain", observe, check_json_only, run_explain},
    {get, "/v1/samples", observe, check_samples, run_samples},
    {post, "/v1/trace", admin, check_trace, run_trace},
    {get, "/metrics", observe, check_metrics, run_metrics, k_vital},

    {get, "/livez", open, check_health, run_livez, k_vital},
    {get, "/healthz", open, check_health, run_livez, k_vital},
    {get, "/readyz", open, check_readyz, run_readyz, k_vital},
    {get, "/openapi.json", open, check_json_only, run_openapi},
    {get, "/ui/", open, check_ui, run_ui},
    {get, "/ui/{file}", open, check_ui, run_ui},
    {get, "/ui", open, check_ui, run_ui_without_slash},
});

}  // namespace route_table

std::span<const route> all_routes() {
  return route_table::k_routes;
}

std::vector<route> with_bulk_refused(std::span<const route> routes) {
  std::vector<route> changed(routes.begin(), routes.end());
  for (route& row : changed) {
    if (row.check == check_bulk) row.check = refuse_bulk;
  }
  return changed;
}

}  // namespace cairn::net
