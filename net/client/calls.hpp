#pragma once
// Steps that the calls of log_client and subscription share. Errors are those of cluster_link::run.

#include "net/client/cluster_link.hpp"
#include "net/client/log_client.hpp"

#include <boost/json/value.hpp>

namespace cairn::net {

/// 128 random bits in hex.
[[nodiscard]] std::string random_identity();

/// Records a response that makes no sense, and returns corruption.
error invalid_answer(cluster_link& link, const http_answer& answer, bool of_write = false);

result<http_answer> ask(cluster_link& link, node_choice to, std::string target);

/// Only PUT and PATCH are idempotent, so only they are retried after an unknown outcome.
result<http_answer> tell_leader(cluster_link& link, std::string_view method, std::string target,
                                const boost::json::value& body = {},
                                const stream_condition& only_if = {});

status without_answer(const result<http_answer>& answer);

/// The JSON array `appends`. invalid_argument: a record cannot be sent.
result<std::string> appends_array(cluster_link& link, const std::vector<append_part>& parts);

/// `place` stands in for `append.producer`.
[[nodiscard]] cluster_call call_to_append(const append_call& append,
                                          const std::optional<producer_place>& place);

result<receipt> take_receipt(cluster_link& link, const http_answer& answer,
                             const boost::json::object& told);

/// Posts a body with `appends` exactly once, and returns their receipts. An empty key is replaced
/// by a random one.
result<std::vector<receipt>> post_appends(cluster_link& link, std::string target,
                                          std::string_view body, std::string_view idempotency_key,
                                          bool retry_conflicts);

/// Passes each object of the array `name` to `take`, from all pages of a linearizable list, until
/// `take` returns false. `target` ends with '?' or '&'.
status for_each_listed(cluster_link& link, const std::string& target, std::string_view name,
                       const std::function<bool(const boost::json::object&)>& take);

}  // namespace cairn::net
