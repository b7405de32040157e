// The calls of log_client for cursors on the whole log.
#include "net/client/answers.hpp"
#include "net/client/calls.hpp"

#include <boost/json/serialize.hpp>

namespace cairn::net {

namespace {

std::string log_cursor_path(std::string_view name) {
  return "/v1/log/cursors/" + url_escaped(name);
}

log_cursor_summary log_cursor_of(const boost::json::object& cursor) {
  return {text_of(cursor, "name"),        number_of(cursor, "position").value_or(0),
          text_of(cursor, "prefix"),      number_of(cursor, "lag_ms").value_or(0),
          boost::json::serialize(cursor), number_of(cursor, "expired_before").value_or(0)};
}

}  // namespace

result<std::vector<log_cursor_summary>> log_client::log_cursors() {
  std::vector<log_cursor_summary> all;
  const status listed =
      for_each_listed(*link_, "/v1/log/cursors?", "cursors", [&](const boost::json::object& one) {
        all.push_back(log_cursor_of(one));
        return true;
      });
  if (!listed) return listed.error();
  return all;
}

result<log_cursor_summary> log_client::log_cursor(std::string_view name) {
  const auto answer =
      ask(*link_, node_choice::leader, log_cursor_path(name) + "?consistency=linearizable");
  if (!answer) return answer.error();
  const auto cursor = answer_object(answer->body);
  if (!number_of(cursor, "position")) return invalid_answer(*link_, *answer);
  return log_cursor_of(cursor);
}

status log_client::set_log_cursor(std::string_view name, const log_cursor_change& change) {
  boost::json::object body{{"position", change.position}};
  if (change.prefix) body["prefix"] = *change.prefix;
  if (change.expected) body["expected"] = *change.expected;
  const auto answer = tell_leader(*link_, "PUT", log_cursor_path(name), body);
  if (answer) return {};
  const auto facts = failure();
  if (facts.outcome_unknown && answer.code() == errc::expected_offset_missed) {
    // The condition may have failed because an earlier attempt succeeded.
    const auto now = log_cursor(name);
    if (now && now->position == change.position &&
        now->prefix == change.prefix.value_or(now->prefix))
      return {};
  }
  return link_->fail(facts, answer.error());
}

status log_client::remove_log_cursor(std::string_view name) {
  return without_answer(tell_leader(*link_, "DELETE", log_cursor_path(name)));
}

}  // namespace cairn::net
