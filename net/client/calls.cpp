#include "net/client/calls.hpp"

#include "net/client/answers.hpp"
#include "net/client/record_json.hpp"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace cairn::net {
namespace {

void add_condition(cluster_call& call, const stream_condition& only_if) {
  auto& fields = call.request.fields;
  if (only_if.expected_offset)
    fields.emplace_back("Cairn-Expected-Offset", std::to_string(*only_if.expected_offset));
  if (only_if.expected_stream_id)
    fields.emplace_back("Cairn-Expected-Stream-Id", std::to_string(*only_if.expected_stream_id));
}

}  // namespace

std::string random_identity() {
  std::random_device random;
  return fmt::format("{:08x}{:08x}{:08x}{:08x}", random(), random(), random(), random());
}

error invalid_answer(cluster_link& link, const http_answer& answer, bool of_write) {
  return link.fail(
      {client_phase::garbled, std::nullopt, of_write},
      {errc::corruption, "invalid response from the node: " + answer.body.substr(0, 200)});
}

result<http_answer> ask(cluster_link& link, node_choice to, std::string target) {
  cluster_call call{.request = {.target = std::move(target)}, .to = to};
  return link.run(call);
}

result<http_answer> tell_leader(cluster_link& link, std::string_view method, std::string target,
                                const boost::json::value& body, const stream_condition& only_if) {
  const auto text = body.is_null() ? std::string() : boost::json::serialize(body);
  cluster_call call{
      .request = {method, std::move(target), {}, text.empty() ? "" : "application/json", text},
      .to = node_choice::leader,
      .repeatable = method == "PUT" || method == "PATCH"};
  add_condition(call, only_if);
  // An older node would ignore the condition, but it refuses this parameter.
  if (!call.request.fields.empty()) call.request.target += "?conditional=true";
  return link.run(call);
}

status without_answer(const result<http_answer>& answer) {
  return answer ? status() : answer.error();
}

result<std::string> appends_array(cluster_link& link, const std::vector<append_part>& parts) {
  std::string body = "[";
  for (const append_part& part : parts) {
    if (&part != parts.data()) body += ',';
    body += R"({"stream":)" + boost::json::serialize(boost::json::string_view(part.stream));
    if (part.expected_offset)
      body += fmt::format(R"(,"expected_offset":{})", *part.expected_offset);
    if (part.expected_stream_id)
      body += fmt::format(R"(,"expected_stream_id":{})", *part.expected_stream_id);
    body += R"(,"records":[)";
    for (const client_record& record : part.records) {
      const auto object = to_record_object(record);
      if (!object)
        return link.fail({}, {object.code(), part.stream + ": " + object.error().detail});
      body.append(&record == part.records.data() ? "" : ",").append(*object);
    }
    body += "]}";
  }
  return body + ']';
}

cluster_call call_to_append(const append_call& append, const std::optional<producer_place>& place) {
  cluster_call call{
      .request = {"POST",
                  append.has_parts ? "/v1/append" : stream_path(append.stream) + "/records",
                  {},
                  append.content_type,
                  append.body},
      .to = node_choice::leader};
  auto& fields = call.request.fields;
  add_condition(call, {append.expected_offset, append.expected_stream_id});
  if (!append.idempotency_key.empty())
    fields.emplace_back("Idempotency-Key", append.idempotency_key);
  if (append.retry_conflicts) fields.emplace_back("Cairn-Retry-Conflicts", "true");
  if (place) {
    fields.emplace_back("Cairn-Producer-Id", place->id);
    fields.emplace_back("Cairn-Producer-Epoch", std::to_string(place->epoch));
    fields.emplace_back("Cairn-Producer-Seq", std::to_string(place->seq));
  }
  return call;
}

result<receipt> take_receipt(cluster_link& link, const http_answer& answer,
                             const boost::json::object& told) {
  const auto offset = number_of(told, "offset");
  const auto count = number_of(told, "count");
  if (!offset || !count) return invalid_answer(link, answer, true);
  link.saw_term(number_of(told, "term").value_or(0));
  return receipt{*offset, *count, answer.replayed, number_of(told, "stream_id").value_or(0)};
}

result<std::vector<receipt>> post_appends(cluster_link& link, std::string target,
                                          std::string_view body, std::string_view idempotency_key,
                                          bool retry_conflicts) {
  const auto key = idempotency_key.empty() ? random_identity() : std::string(idempotency_key);
  if (key.find_first_of("\r\n") != key.npos) {
    return link.fail({}, {errc::invalid_argument, fmt::format("line break in '{}'", key)});
  }
  cluster_call call{
      .request = {"POST", std::move(target), {{"Idempotency-Key", key}}, "application/json", body},
      .to = node_choice::leader};
  if (retry_conflicts) call.request.fields.emplace_back("Cairn-Retry-Conflicts", "true");
  auto answer = link.run(call);
  if (!answer) return answer.error();
  if (idempotency_key.empty()) answer->replayed = false;
  const auto document = answer_object(answer->body);
  std::vector<receipt> receipts;
  for (const auto& told : array_of(document, "appends")) {
    if (!told.is_object()) return invalid_answer(link, *answer, true);
    const auto one = take_receipt(link, *answer, told.get_object());
    if (!one) return one.error();
    receipts.push_back(*one);
  }
  if (receipts.empty()) return invalid_answer(link, *answer, true);
  return receipts;
}

status for_each_listed(cluster_link& link, const std::string& target, std::string_view name,
                       const std::function<bool(const boost::json::object&)>& take) {
  for (std::string after;;) {
    const auto answer = ask(link, node_choice::leader,
                            fmt::format("{}consistency=linearizable&limit=1000{}", target, after));
    if (!answer) return answer.error();
    const auto page = answer_object(answer->body);
    if (!page.contains(name)) return invalid_answer(link, *answer);
    for (const auto& item : array_of(page, name)) {
      if (!item.is_object()) return invalid_answer(link, *answer);
      if (!take(item.get_object())) return {};
    }
    const std::string next = text_of(page, "next");
    if (next.empty()) return {};
    after = "&after=" + url_escaped(next);
  }
}

}  // namespace cairn::net
