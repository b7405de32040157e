#include "net/http/dispatch.hpp"

#include "net/http/accept.hpp"
#include "net/http/conditions.hpp"
#include "net/http/hints.hpp"
#include "net/http/web_access.hpp"
#include "net/records/body_text.hpp"
#include "net/service/names.hpp"
#include "net/text/scan.hpp"
#include "net/text/spelling.hpp"
#include "proto/trace_words.hpp"
#include "storage/base/text.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace cairn::net {

namespace {

/// The path without the query, where a client may have put a token.
std::string_view path_of(const request_head& head) {
  return head.target.substr(0, head.target.find('?'));
}

/// A known path that differs from `path` in its start, in a slash at its end, or in the spelling
/// of its first or last word. Empty: none.
std::string similar_path(std::string_view path, std::span<const route> routes) {
  std::vector<std::string> words;
  for (const route& row : routes) {
    for (std::string_view rest = row.pattern; !rest.empty();) {
      const auto word = take_until(rest, "/");
      if (word.size() > 2 && word[0] != '{' && std::ranges::count(words, word) == 0)
        words.emplace_back(word);
    }
  }
  if (path.ends_with('/')) path.remove_suffix(1);
  for (const std::string_view start : {"/api/", "/v1/", "/v2/"}) {
    if (path.starts_with(start)) path.remove_prefix(start.size() - 1);
  }
  if (!path.starts_with('/')) return {};
  const auto corrected = [&](std::size_t slash) {
    const auto word = path.substr(slash + 1, path.substr(slash + 1).find('/'));
    const std::string meant = nearest_name(word, words);
    return std::string(path).replace(slash + 1, meant.empty() ? 0 : word.size(), meant);
  };
  request_target target;
  const auto matches = [&](const route& row) {
    return match_path(row.pattern, target).has_value();
  };
  for (const std::string& rest : {corrected(0), corrected(path.rfind('/'))}) {
    for (const std::string& guess : {"/v1" + rest, rest}) {
      if (!parse_target(guess, target) && std::ranges::any_of(routes, matches)) return guess;
    }
  }
  return {};
}

/// Sets `x.route` and `match`.
std::optional<problem> find_route(exchange& x, const request_head& head,
                                  const request_target& target, path_match& match) {
  const auto method = head.method == http_method::head ? http_method::get : head.method;
  for (const route& row : x.context().routes) {
    const auto found = row.method == method ? match_path(row.pattern, target) : std::nullopt;
    if (!found) continue;
    x.route = &row;
    match = *found;
    return std::nullopt;
  }
  if (method != http_method::get) x.outcome = write_outcome::rejected;
  std::vector<std::string_view> allowed;
  for (const route& row : x.context().routes) {
    if (!match_path(row.pattern, target)) continue;
    x.route = &row;  // for the metrics
    allowed.push_back(row.method == http_method::get ? "GET, HEAD" : to_string(row.method));
  }
  if (method == http_method::other) {
    return make_problem(501, to_string(errc::unsupported),
                        fmt::format("unknown method '{}'", head.method_text));
  }
  if (allowed.empty()) {
    if (const auto hint = hint_for_path(path_of(head)); !hint.empty()) {
      return make_problem(404, to_string(errc::not_found),
                          fmt::format("unknown path '{}'; {}", path_of(head), hint));
    }
    if (const auto meant = similar_path(path_of(head), x.context().routes); !meant.empty()) {
      return make_problem(404, to_string(errc::not_found),
                          fmt::format("unknown path '{}'; did you mean {}?", path_of(head), meant));
    }
    const bool of_stream = head.target.starts_with("/v1/streams/");
    return make_problem(
        404, to_string(errc::not_found),
        fmt::format("unknown path '{}'{}", path_of(head),
                    of_stream ? "; write a slash as %2F in a cursor name, and before 'records', "
                                "'cursors' or 'trim' in a stream name. "
                                "Durable Streams are at /v1/stream/"
                              : "; /openapi.json lists all paths"));
  }
  const std::string_view hint = hint_for_method(method, x.route->pattern);
  return make_problem(
             405, "method-not-allowed",
             fmt::format("{} is not allowed on {}: use {}{}{}", head.method_text, x.route->pattern,
                         fmt::join(allowed, ", "), hint.empty() ? "" : ". ", hint))
      .with_header("Allow", fmt::format("{}", fmt::join(allowed, ", ")));
}

std::optional<problem> authenticate(exchange& x, const request_head& head,
                                    presented_identity client) {
  const gatekeeper* const keeper = x.service().config.keeper.get();
  if (keeper == nullptr || x.route->needs == permission::open) return std::nullopt;
  const std::string asked = fmt::format("{} {}", head.method_text, path_of(head));
  client.request = asked;
  client.authorization = head.authorization.value_or("");
  return keeper->authenticate(client, x.who);
}

std::optional<action> action_of(permission needs) {
  switch (needs) {
    case permission::append:
      return action::append;
    case permission::read:
      return action::read;
    case permission::manage:
      return action::manage;
    case permission::observe:
      return action::observe;
    case permission::admin:
      return action::admin;
    case permission::subject:
    case permission::open:
      break;
  }
  return std::nullopt;
}

}  // namespace

std::optional<problem> negotiate_or_refuse(const request_head& head,
                                           std::span<const std::string_view> offers,
                                           std::size_t& chosen) {
  const auto best = negotiate(head.accept, offers);
  if (!best) {
    return make_problem(406, "not-acceptable",
                        fmt::format("the header Accept is '{}': expected one of {}", head.accept,
                                    fmt::join(offers, ", ")));
  }
  chosen = *best;
  return std::nullopt;
}

std::optional<problem> check_json_only(exchange&, check_input& in) {
  std::size_t chosen = 0;
  return negotiate_or_refuse(in.head, {&k_json_type, 1}, chosen);
}

std::optional<problem> expect_json_body(exchange& x, const request_head& head,
                                        std::uint64_t limit_bytes) {
  const std::string_view type = head.content_type.value_or("");
  if (const auto format = classify_content_type(type).format; format != body_format::json &&
                                                              format != body_format::records &&
                                                              format != body_format::unlabelled) {
    return make_problem(415, "unsupported-media-type",
                        fmt::format("the content type is '{}', expected {}", type, k_json_type));
  }
  x.body_limit_bytes = limit_bytes;
  return std::nullopt;
}

std::optional<problem> take_timeout(exchange& x, query_reader& query) {
  return query.take_number("timeout_ms", 1, k_append_timeout_ms_max, x.parameters.timeout_ms);
}

std::optional<problem> check_source(exchange& x, const request_head& head) {
  auto decision = x.context().access.decide(head);
  x.granted_origin = decision.granted_origin;
  const bool reads = head.method == http_method::get || head.method == http_method::head ||
                     head.method == http_method::options;
  if (decision.refused && !reads) x.outcome = write_outcome::rejected;
  return std::move(decision.refused);
}

std::optional<problem> check_request(exchange& x, const request_head& head,
                                     const request_target& target,
                                     const presented_identity& client) {
  if (is_preflight(head)) return std::nullopt;
  path_match match;
  if (auto wrong = find_route(x, head, target, match)) return wrong;
  const route& row = *x.route;
  if (row.method != http_method::get) x.outcome = write_outcome::rejected;
  if (head.cluster_id && *head.cluster_id != x.context().cluster_id) {
    return make_problem(
        421, "wrong-cluster",
        fmt::format("this node is not a member of the cluster '{}'", *head.cluster_id));
  }
  if (auto wrong = authenticate(x, head, client)) return wrong;
  std::string decoded;
  if (!match.path.empty())
    match.stream = percent_decode(match.path, decoded) ? std::string_view(decoded) : match.path;
  const std::string_view stream = match.stream.value_or(k_default_stream);
  // Only nodes write to a system stream, but clients may read and trim it.
  const bool system = stream == proto::k_trace_stream &&
                      (row.method == http_method::get || row.pattern.ends_with("/trim"));
  if (auto wrong = system ? std::nullopt : check_stream_name(stream)) return wrong;
  // Before the stream is looked up: a refusal must not reveal whether it exists.
  const auto needed = action_of(row.needs);
  if (auto wrong = needed ? x.who.require(*needed, stream) : std::nullopt) return wrong;
  if (match.stream || (needed && is_about_streams(*needed))) x.stream = stream;
  query_reader query;
  if (auto wrong = query.parse(target.query)) return wrong;
  check_input in{head, query, match.item};
  if (auto wrong = row.check(x, in)) return wrong;
  if (auto wrong = row.method == http_method::get ? std::nullopt : take_conditions(x, head))
    return wrong;
  return has_trait(&row, k_durable) ? std::nullopt : query.refuse_unknown();
}

void run_request(exchange& x, const request_head& head, std::string_view body) {
  // OPTIONS has no route, so only preflight requests get here.
  if (head.method == http_method::options) return x.answer(204, {}, {}, preflight_lines(head));
  if (body.empty() || has_trait(x.route, k_any_body)) return x.route->run(x, head, body);
  std::string memory;
  const auto json = json_as_utf8(body, memory);
  if (!json) return x.fail(json.error());
  x.route->run(x, head, *json);
}

}  // namespace cairn::net
