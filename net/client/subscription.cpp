#include "net/client/subscription.hpp"

#include "net/client/answers.hpp"
#include "net/client/calls.hpp"
#include "net/client/lease_json.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace cairn::net {

namespace {

template <class T>
void put_if_set(boost::json::object& object, std::string_view name, const std::optional<T>& value) {
  if (value) object[name] = *value;
}

boost::json::object subscription_object(const subscription_settings& settings) {
  boost::json::object body;
  put_if_set(body, "stream", settings.stream);
  put_if_set(body, "prefix", settings.prefix);
  if (settings.from_latest) body["from"] = *settings.from_latest ? "latest" : "earliest";
  put_if_set(body, "from_position", settings.from_position);
  put_if_set(body, "from_time", settings.from_time);
  put_if_set(body, "due_header", settings.due_header);
  put_if_set(body, "span_gaps", settings.span_gaps);
  if (settings.ordered) body["order"] = *settings.ordered ? "stream" : "none";
  put_if_set(body, "lease_ms", settings.lease_ms);
  put_if_set(body, "max_attempts", settings.max_attempts);
  put_if_set(body, "retry_ms", settings.retry_ms);
  put_if_set(body, "retry_max_ms", settings.retry_max_ms);
  put_if_set(body, "dead_letter", settings.dead_letter);
  put_if_set(body, "paused", settings.paused);
  boost::json::object webhook;
  put_if_set(webhook, "url", settings.webhook.url);
  put_if_set(webhook, "concurrency", settings.webhook.concurrency);
  put_if_set(webhook, "timeout_ms", settings.webhook.timeout_ms);
  if (settings.webhook.headers) {
    boost::json::object& headers = webhook["headers"].emplace_object();
    for (const auto& [name, value] : *settings.webhook.headers)
      headers[name] = value;
  }
  if (!webhook.empty()) body["webhook"] = std::move(webhook);
  if (settings.webhook.url == "") body["webhook"] = nullptr;
  return body;
}

std::optional<std::string> text_if_set(const boost::json::object& object, std::string_view name) {
  const auto* value = object.if_contains(name);
  if (value == nullptr || !value->is_string()) return std::nullopt;
  return text_of(object, name);
}

bool flag_of(const boost::json::object& object, std::string_view name) {
  const auto* value = object.if_contains(name);
  return value != nullptr && value->is_bool() && value->get_bool();
}

subscription_settings subscription_settings_of(const boost::json::object& told) {
  const auto& webhook = object_of(told, "webhook");
  std::vector<std::string> header_names;
  for (const auto& name : array_of(webhook, "header_names")) {
    if (name.is_string()) header_names.emplace_back(name.get_string().c_str());
  }
  const auto* const spans = told.if_contains("span_gaps");
  return {.stream = text_if_set(told, "stream"),
          .prefix = text_if_set(told, "prefix"),
          .from_latest = text_if_set(told, "from")
                             ? std::optional(text_of(told, "from") == "latest")
                             : std::nullopt,
          .ordered = text_of(told, "order") != "none",
          .lease_ms = number_of(told, "lease_ms"),
          .max_attempts = number_of(told, "max_attempts"),
          .retry_ms = number_of(told, "retry_ms"),
          .retry_max_ms = number_of(told, "retry_max_ms"),
          .dead_letter = text_if_set(told, "dead_letter"),
          .paused = flag_of(told, "paused"),
          .webhook = {text_if_set(webhook, "url"), number_of(webhook, "concurrency"),
                      number_of(webhook, "timeout_ms"), std::nullopt, std::move(header_names)},
          .from_position = number_of(told, "from_position"),
          .from_time = text_if_set(told, "from_time"),
          .due_header = text_if_set(told, "due_header"),
          .span_gaps = spans != nullptr && spans->is_bool() ? std::optional(spans->get_bool())
                                                            : std::nullopt};
}

subscription_summary subscription_of(const boost::json::object& told) {
  const auto count = [&](std::string_view name) { return number_of(told, name).value_or(0); };
  const auto& oldest = object_of(told, "oldest");
  return {.name = text_of(told, "name"),
          .id = count("id"),
          .settings = subscription_settings_of(object_of(told, "settings")),
          .position = count("position"),
          .lag_ms = count("lag_ms"),
          .lag_records = number_of(told, "lag_records"),
          .oldest_stream = text_of(oldest, "stream"),
          .oldest_offset = number_of(oldest, "offset").value_or(0),
          .leased = count("leased"),
          .delayed = count("delayed"),
          .parked = count("parked"),
          .done = count("done"),
          .dead = count("dead"),
          .skipped = count("skipped"),
          .expired = count("expired"),
          .blocked = flag_of(told, "blocked"),
          .last_error = text_of(told, "last_error"),
          .secret = text_of(told, "secret"),
          .json = boost::json::serialize(told),
          .warning = text_of(told, "warning")};
}

result<subscription_summary> take_subscription(cluster_link& link,
                                               const result<http_answer>& answer, bool of_write) {
  if (!answer) return answer.error();
  auto summary = subscription_of(answer_object(answer->body));
  if (summary.name.empty()) return invalid_answer(link, *answer, of_write);
  summary.created = answer->status == 201;
  return summary;
}

}  // namespace

subscription::subscription(log_client& client, std::string_view name)
    : link_(client.link_.get()), path_("/v1/subscriptions/" + url_escaped(name)) {}

result<std::vector<subscription_summary>> subscription::list(log_client& client) {
  std::vector<subscription_summary> all;
  const status listed = for_each_listed(*client.link_, "/v1/subscriptions?", "subscriptions",
                                        [&](const boost::json::object& one) {
                                          all.push_back(subscription_of(one));
                                          return true;
                                        });
  if (!listed) return listed.error();
  return all;
}

result<subscription_summary> subscription::create(const subscription_settings& settings) {
  return take_subscription(*link_, tell_leader(*link_, "PUT", path_, subscription_object(settings)),
                           true);
}

result<subscription_summary> subscription::configure(const subscription_settings& settings) {
  return take_subscription(
      *link_, tell_leader(*link_, "PATCH", path_, subscription_object(settings)), true);
}

result<subscription_summary> subscription::describe() {
  return take_subscription(
      *link_, ask(*link_, node_choice::leader, path_ + "?consistency=linearizable"), false);
}

status subscription::remove() {
  return without_answer(tell_leader(*link_, "DELETE", path_));
}

result<std::vector<lease>> subscription::pull(const pull_call& call) {
  const std::string body =
      boost::json::serialize(boost::json::object{{"leases", call.leases},
                                                 {"records", call.records},
                                                 {"wait_ms", call.wait.count()},
                                                 {"worker", call.worker}});
  cluster_call request{
      .request = {"POST", path_ + "/pull", {}, "application/json", body, call.wait},
      .to = node_choice::leader};
  const auto answer = link_->run(request);
  if (!answer) return answer.error();
  auto leases = parse_leases(answer->body);
  if (!leases) return invalid_answer(*link_, *answer, true);
  return *std::move(leases);
}

// Repeating is safe: the first attempt that arrives ends the lease, and later ones find it lost.
result<ack_summary> subscription::ack(const std::vector<lease_ack>& acks) {
  const std::string body = fmt::format(R"({{"acks":{}}})", acks_array(acks));
  cluster_call request{.request = {"POST", path_ + "/ack", {}, "application/json", body},
                       .to = node_choice::leader};
  const auto answer = link_->run(request);
  if (!answer) return answer.error();
  const auto told = answer_object(answer->body);
  if (!told.contains("lost")) return invalid_answer(*link_, *answer, true);
  ack_summary summary{{}, request.was_in_doubt};
  for (const auto& id : array_of(told, "lost")) {
    if (!id.is_string()) return invalid_answer(*link_, *answer, true);
    summary.lost.emplace_back(id.get_string().c_str());
  }
  return summary;
}

result<std::vector<receipt>> subscription::ack_and_append(const std::vector<lease_ack>& acks,
                                                          const std::vector<append_part>& parts,
                                                          std::string_view idempotency_key,
                                                          bool retry_conflicts) {
  if (parts.empty())
    return link_->fail({}, {errc::invalid_argument, "nothing to append: use ack() instead"});
  const auto appends = appends_array(*link_, parts);
  if (!appends) return appends.error();
  return post_appends(*link_, path_ + "/ack",
                      fmt::format(R"({{"acks":{},"appends":{}}})", acks_array(acks), *appends),
                      idempotency_key, retry_conflicts);
}

status subscription::pending(std::string_view state,
                             const std::function<bool(const pending_row&)>& handler) {
  const std::string filter = state.empty() ? "" : fmt::format("state={}&", url_escaped(state));
  return for_each_listed(*link_, path_ + "/pending?" + filter, "rows",
                         [&](const boost::json::object& row) {
                           return handler({.stream = text_of(row, "stream"),
                                           .offset = number_of(row, "offset").value_or(0),
                                           .end_offset = number_of(row, "end_offset").value_or(0),
                                           .state = text_of(row, "state"),
                                           .attempt = number_of(row, "attempt").value_or(0),
                                           .worker = text_of(row, "worker"),
                                           .due = text_of(row, "due"),
                                           .last_error = text_of(row, "last_error"),
                                           .json = boost::json::serialize(row)});
                         });
}

result<std::uint64_t> subscription::resume(const resume_call& call) {
  boost::json::object body{{"skip", call.skip}};
  put_if_set(body, "stream", call.stream);
  const auto answer = tell_leader(*link_, "POST", path_ + "/resume", body);
  if (!answer) return answer.error();
  const auto rows = number_of(answer_object(answer->body), "resumed");
  if (!rows) return invalid_answer(*link_, *answer, true);
  return *rows;
}

result<subscription_summary> subscription::seek(const seek_call& to) {
  const auto body = subscription_object({.from_latest = to.from_latest,
                                         .from_position = to.from_position,
                                         .from_time = to.from_time});
  return take_subscription(*link_, tell_leader(*link_, "POST", path_ + "/seek", body), true);
}

result<redrive_summary> subscription::redrive(std::uint64_t limit) {
  const auto answer =
      tell_leader(*link_, "POST", path_ + "/redrive", boost::json::object{{"limit", limit}});
  if (!answer) return answer.error();
  const auto told = answer_object(answer->body);
  if (!told.contains("redriven")) return invalid_answer(*link_, *answer, true);
  const auto count = [&](std::string_view name) { return number_of(told, name).value_or(0); };
  redrive_summary all{count("redriven"), count("missing"), count("next_offset"),
                      count("end_offset")};
  for (const auto& offset : array_of(told, "missing_offsets")) {
    if (offset.is_int64())
      all.missing_offsets.push_back(static_cast<std::uint64_t>(offset.get_int64()));
  }
  if (told.contains("warning")) link_->warn(text_of(told, "warning"));
  return all;
}

}  // namespace cairn::net
