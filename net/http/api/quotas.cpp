// Shows and sets quotas, and shows what takes the space.
#include "net/http/api/handlers.hpp"
#include "net/http/api/json_members.hpp"
#include "net/records/stream_bodies.hpp"
#include "net/service/groups.hpp"
#include "net/service/names.hpp"
#include "proto/cairn/v1/quota.pb.h"

namespace cairn::net {
namespace {

void append_quota(std::string& out, const quota_change& quota, std::optional<std::uint64_t> bytes) {
  member(out += '{', "prefix", quota.prefix);
  append_or_null(out += R"(,"bytes_max":)", quota.bytes_max);
  append_or_null(out += R"(,"bytes":)", bytes);
  out += '}';
}

/// A wider quota would tell what others store.
bool is_own_quota(const caller& who, std::string_view prefix) {
  // Partitions have the permissions of their topic.
  const std::string_view topic = first_partition_of(prefix);
  return std::ranges::any_of(
      std::array{action::read, action::append, action::manage}, [&](action what) {
        return topic == prefix ? who.may_all(what, prefix) : who.may(what, topic);
      });
}

// The change is stored, so a failed read only leaves out the bytes.
void answer_changed_quota(exchange& x, const quota_change& change) {
  x.read(quotas_query{}, [&x, change](const outcome<quotas_reply>& got) {
    std::optional<std::uint64_t> bytes;
    if (const auto* const reply = std::get_if<quotas_reply>(&got)) {
      const auto found = std::ranges::find(reply->quotas, change.prefix, &quota_info::prefix);
      if (found != reply->quotas.end()) bytes = found->bytes;
    }
    std::string out;
    append_quota(out, change, bytes);
    x.answer(200, k_json_type, out += '\n');
  });
}

}  // namespace

void run_list_quotas(exchange& x, const request_head&, std::string_view) {
  x.read(quotas_query{}, x.parameters.read.linearizable, [&x](const quotas_reply& reply) {
    std::vector<quota_info> shown = reply.quotas;
    if (!x.who.may(action::observe) && !x.who.may(action::admin))
      std::erase_if(shown,
                    [&x](const quota_info& one) { return !is_own_quota(x.who, one.prefix); });
    // An empty list would say that no quota applies, but a wider one may.
    if (auto refused = shown.empty() ? x.who.require(action::observe) : std::nullopt) {
      refused->detail +=
          ". Without it you see only quotas on your own prefixes, and there are none";
      return x.fail(*std::move(refused));
    }
    std::string out = "{";
    list_member(out, "quotas", shown, [&](const quota_info& one) {
      append_quota(out, {one.prefix, one.bytes_max}, one.bytes);
    });
    x.answer(200, k_json_type, out += "}\n");
  });
}

void run_patch_quota(exchange& x, const request_head&, std::string_view body) {
  const auto change = parse_quota_change(body);
  if (!change) return x.fail(change.error());
  if (auto wrong = check_selection(change->prefix)) return x.fail(*wrong);
  v1::Quota wanted;
  wanted.set_prefix(change->prefix);
  if (const auto bytes_max = change->bytes_max) wanted.set_bytes_max(*bytes_max);
  const std::string encoded = wanted.SerializeAsString();
  proto::command c{.what = proto::op::quota{encoded}};
  x.write({&c, 1}, [&x, done = *change](const append_receipt&) { answer_changed_quota(x, done); });
}

std::optional<problem> check_usage(exchange& x, check_input& in) {
  if (auto wrong = check_description(x, in)) return wrong;
  auto& query = x.parameters.read.what.emplace<usage_query>();
  query.prefix = in.query.take("prefix").value_or("");
  if (auto wrong = in.query.take_number("limit", 1, k_read_limit_max, query.limit)) return wrong;
  if (auto wrong = check_list_prefix(query.prefix)) return wrong;
  if (x.who.may(action::admin)) return std::nullopt;
  // Partitions have the permissions of their topic.
  const std::string_view topic = first_partition_of(query.prefix);
  return topic == query.prefix ? x.who.require_all(action::read, query.prefix)
                               : x.who.require(action::read, topic);
}

void run_usage(exchange& x, const request_head&, std::string_view) {
  const read_request& asked = x.parameters.read;
  x.read(std::get<usage_query>(asked.what), asked.linearizable, [&x](const usage_reply& reply) {
    std::string out = "{";
    member(out, "bytes", reply.all.bytes);
    member(out, "streams", reply.all.streams);
    member(out, "bucket_bytes", reply.all.bucket_bytes);
    list_member(out, "parts", reply.parts, [&](const usage_part& part) {
      member(out += '{', "name", part.name);
      member(out, "bytes", part.bytes);
      member(out, "streams", part.streams);
      member(out, "records", part.records);
      member(out, "bucket_bytes", part.bucket_bytes);
      out += '}';
    });
    x.answer(200, k_json_type, out += "}\n");
  });
}

}  // namespace cairn::net
