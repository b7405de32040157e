// Routes that describe the log, the cluster, nodes and actors.
#include "net/handlers/describe_json.hpp"
#include "net/handlers/handlers.hpp"
#include "net/handlers/inspect.hpp"
#include "net/handlers/inspect_json.hpp"

#include <fmt/format.h>

namespace cairn::net {

std::optional<problem> check_json_only(exchange&, check_input& in) {
  std::size_t chosen = 0;
  return negotiate_or_refuse(in.head, {&k_json_type, 1}, chosen);
}

void run_describe_log(exchange& x, const request_head&, std::string_view) {
  x.deadline = x.context().now + x.context().limits->read_deadline;
  x.pending = x.context().port->describe_log([&x](const outcome<log_description>& got) {
    x.settled();
    if (const auto* failed = std::get_if<failure>(&got)) return x.fail(*failed);
    std::string text;
    append_log(text, std::get<log_description>(got));
    x.answer(200, k_json_type, text + '\n');
  });
}

std::optional<problem> check_inspection(exchange& x, check_input& in) {
  if (auto wrong = check_json_only(x, in)) return wrong;
  return take_scope(x, in.query);
}

void run_describe_cluster(exchange& x, const request_head&, std::string_view) {
  v1::InspectRequest question;
  question.mutable_members();
  answer_inspection(x, std::move(question), append_members);
}

void run_describe_node(exchange& x, const request_head&, std::string_view) {
  v1::InspectRequest question;
  question.mutable_node_facts();
  answer_inspection(x, std::move(question), append_node_facts);
}

void run_describe_raft(exchange& x, const request_head&, std::string_view) {
  v1::InspectRequest question;
  question.mutable_raft();
  answer_inspection(x, std::move(question), append_raft);
}

std::optional<problem> check_actor(exchange& x, check_input& in) {
  const auto id = parse_exact_u64(in.item);
  if (!id || *id == 0)
    return bad_argument(fmt::format("'{}' in the path is not an actor id", in.item));
  x.parameters.actor_id = *id;
  return check_inspection(x, in);
}

void run_list_actors(exchange& x, const request_head&, std::string_view) {
  v1::InspectRequest question;
  question.mutable_actors();
  answer_inspection(x, std::move(question), append_actors);
}

void run_describe_actor(exchange& x, const request_head&, std::string_view) {
  v1::InspectRequest question;
  question.mutable_actors()->set_actor(x.parameters.actor_id);
  answer_inspection(x, std::move(question), append_actor);
}

}  // namespace cairn::net
