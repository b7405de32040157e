// The handlers of /v1/subscriptions, /v1/log/cursors, /v1/cursors, /v1/groups and
// /v1/transactions. See handlers.hpp.
#pragma once

#include "net/http/api/handlers.hpp"

namespace cairn::net {

/// For a GET with or without a name in its path. Without one, takes `after` and `limit`.
std::optional<problem> check_consumers(exchange& x, check_input& in);
/// For a request with a small JSON body, or none.
std::optional<problem> check_consumer_change(exchange& x, check_input& in);
std::optional<problem> check_pending(exchange& x, check_input& in);
std::optional<problem> check_ack(exchange& x, check_input& in);

void run_describe_subscriptions(exchange& x, const request_head& head, std::string_view body);
void run_define_subscription(exchange& x, const request_head& head, std::string_view body);
void run_remove_subscription(exchange& x, const request_head& head, std::string_view body);
void run_pull(exchange& x, const request_head& head, std::string_view body);
void run_ack(exchange& x, const request_head& head, std::string_view body);
void run_pending(exchange& x, const request_head& head, std::string_view body);
void run_resume(exchange& x, const request_head& head, std::string_view body);
void run_seek(exchange& x, const request_head& head, std::string_view body);
void run_redrive(exchange& x, const request_head& head, std::string_view body);

void run_describe_log_cursors(exchange& x, const request_head& head, std::string_view body);
void run_set_log_cursor(exchange& x, const request_head& head, std::string_view body);
void run_remove_log_cursor(exchange& x, const request_head& head, std::string_view body);
void run_list_stream_cursors(exchange& x, const request_head& head, std::string_view body);

std::optional<problem> check_groups(exchange& x, check_input& in);
void run_describe_groups(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_change_group(exchange& x, check_input& in);
void run_reset_group(exchange& x, const request_head& head, std::string_view body);
void run_delete_group(exchange& x, const request_head& head, std::string_view body);

std::optional<problem> check_abort_transaction(exchange& x, check_input& in);
void run_list_transactions(exchange& x, const request_head& head, std::string_view body);
void run_abort_transaction(exchange& x, const request_head& head, std::string_view body);

}  // namespace cairn::net
