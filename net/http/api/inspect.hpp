#pragma once
// Routes that inspect this node, another node (?node=ID) or all nodes (?cluster=true). They query
// the same actor as the console.

#include "net/http/api/handlers.hpp"
#include "proto/cairn/v1/inspect.pb.h"

#include <functional>
#include <map>
#include <string>
#include <vector>

namespace cairn::net {

/// Timeout for a node's answer. It bounds the delay that a dead node causes.
inline constexpr std::chrono::milliseconds k_inspect_deadline{3'000};

/// Appends the members of one node's JSON object, including `node`. @pre `out` ends with the
/// object's `{` or with a member.
using inspect_writer = std::function<void(std::string& out, const v1::InspectAnswer& answer)>;

/// Parses ?node= into x.parameters. 400 if it is invalid.
[[nodiscard]] std::optional<problem> take_node(exchange& x, query_reader& query);
/// Parses ?node= and ?cluster= into x.parameters. 400 if one is invalid or both are given.
[[nodiscard]] std::optional<problem> take_scope(exchange& x, query_reader& query);

/// Queries the nodes in x.parameters and answers the request: `{...}` of one node, or
/// `{"nodes":[{"node":"n1",...},{"node":"n3","error":{problem}}]}` of all members.
void answer_inspection(exchange& x, v1::InspectRequest question, inspect_writer write);

struct cluster_answers {
  v1::MemberList members;
  /// For each member, in the order of the questions.
  std::map<std::string, std::vector<outcome<inspect_answer>>> by_node;
};
using cluster_writer = std::function<void(std::string& out, const cluster_answers& all)>;

/// Asks all members all questions in parallel, and answers with the object that `write` fills.
void answer_from_all(exchange& x, std::vector<v1::InspectRequest> questions, cluster_writer write);

}  // namespace cairn::net
