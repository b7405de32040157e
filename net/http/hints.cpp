#include "net/http/hints.hpp"

#include "net/text/scan.hpp"

#include <algorithm>
#include <array>

namespace cairn::net {
namespace {

struct word_hint {
  std::string_view words;  ///< separated by spaces
  std::string_view text;
  std::string_view needs{};  ///< it is only for routes that take this parameter

  [[nodiscard]] bool has(std::string_view word) const {
    for (std::string_view rest = words; !rest.empty();) {
      if (take_until(rest, " ") == word) return true;
    }
    return false;
  }
};

// The first that fits is used.
constexpr auto k_parameter_hints = std::to_array<word_hint>({
    {"offset position start after from_offset", "use from=OFFSET", "create"},
    {"offset position start after from_position",
     "use from=POSITION; offsets belong to one stream, at /v1/streams/{stream}/records", "from"},
    {"since time timestamp start_time", "use from_time=TIME", "from_time"},
    {"cursor", "use from=cursor:NAME", "from"},
    {"last tail", "use from=-N", "from"},
    {"count n max size max_records page_size per_page", "use limit=N", "limit"},
    {"follow live watch", "send Accept: text/event-stream, or use wait_ms", "from"},
    {"format", "send Accept: application/json, application/x-ndjson or text/event-stream", "from"},
    {"key filter q search", "use where=key=K or where=value.FIELD=V", "from"},
    {"topic", "use prefix=TOPIC~", "prefix"},
    {"stream", "one stream is at /v1/streams/{stream}; for several use prefix", "prefix"},
    {"offset page cursor", "use after, with the value of `next` in the previous page", "after"},
    {"key", "send the header Cairn-Key", "split"},
    {"expected_offset offset", "send the header Cairn-Expected-Offset", "split"},
    {"idempotency_key", "appends take the header Idempotency-Key"},
    {"retry_conflicts", "appends take the header Cairn-Retry-Conflicts: true"},
    {"token access_token", "send the header Authorization: Bearer TOKEN"},
    {"from from_time offset", "records are at /v1/streams/{stream}/records"},
    {"wait_ms", "only reads take it here; a pull takes it in its JSON body"},
});

constexpr auto k_path_hints = std::to_array<word_hint>({
    {"health healthcheck ping",
     "/livez tells whether this node is alive, and /readyz whether it serves requests"},
    {"status info", "/v1/explain tells how the cluster is, and /v1/node describes this node"},
    {"version", "/v1/node has the version"},
    {"members nodes peers brokers leader", "/v1/cluster lists the members, and /v1/log the leader"},
    {"topics topic",
     "a topic's partitions are streams: see /v1/streams?prefix=TOPIC, and "
     "/v1/log/records?prefix=TOPIC~ for its records"},
    {"records messages", "use /v1/streams/{stream}/records, or /v1/log/records for all streams"},
    {"consumers consumer-groups queues", "see /v1/subscriptions, /v1/groups and /v1/cursors"},
    {"console dashboard index.html", "the console is at /ui/"},
});

struct method_hint {
  http_method method;
  std::string_view pattern;
  std::string_view text;
};

constexpr std::string_view k_append_hint = "To append, POST to /v1/streams/{stream}/records";
constexpr std::string_view k_trim_hint =
    "To remove the oldest records, POST {\"before_offset\":N} to /v1/streams/{stream}/trim";
constexpr auto k_method_hints = std::to_array<method_hint>({
    {http_method::post, "/v1/streams/{stream}", k_append_hint},
    {http_method::put, "/v1/streams/{stream}/records", k_append_hint},
    {http_method::del, "/v1/streams/{stream}/records", k_trim_hint},
    {http_method::del, "/v1/streams/{stream}/records/{offset}", k_trim_hint},
    {http_method::post, "/v1/streams", "To create one, PUT /v1/streams/{stream}"},
    {http_method::post, "/v1/subscriptions", "To create one, PUT /v1/subscriptions/{name}"},
    {http_method::post, "/v1/log/records", k_append_hint},
    {http_method::get, "/v1/cluster/members", "GET /v1/cluster lists the members"},
    {http_method::get, "/v1/log/leader", "GET /v1/log names the leader"},
});

}  // namespace

std::string_view hint_for_parameter(std::string_view name,
                                    std::span<const std::string_view> known) {
  for (const word_hint& hint : k_parameter_hints) {
    if (hint.has(name) && (hint.needs.empty() || std::ranges::count(known, hint.needs) > 0))
      return hint.text;
  }
  return {};
}

std::string_view hint_for_path(std::string_view path) {
  if (path.starts_with("/v1/subscriptions/") && path.ends_with("/nack"))
    return "POST to /v1/subscriptions/{name}/ack, with the action \"retry\"";
  for (const std::string_view start : {"/", "api/", "v1/"}) {
    if (path.starts_with(start)) path.remove_prefix(start.size());
  }
  const std::string_view word = take_until(path, "/");
  for (const word_hint& hint : k_path_hints) {
    if (hint.has(word)) return hint.text;
  }
  return {};
}

std::string_view hint_for_method(http_method method, std::string_view pattern) {
  for (const method_hint& hint : k_method_hints) {
    if (hint.method == method && hint.pattern == pattern) return hint.text;
  }
  return {};
}

}  // namespace cairn::net
