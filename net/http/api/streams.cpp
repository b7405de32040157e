// Lists, describes and manages streams, with their cursors, defaults and limits.
#include "net/http/api/handlers.hpp"
#include "net/http/api/json_members.hpp"
#include "net/records/json_text.hpp"
#include "net/records/stream_bodies.hpp"
#include "net/service/catalog.hpp"
#include "net/service/groups.hpp"
#include "net/service/names.hpp"
#include "net/service/writes.hpp"
#include "proto/json_path.hpp"
#include "proto/topics.hpp"

namespace cairn::net {
namespace {

namespace op = proto::op;

void append_settings(std::string& out, const stream_settings& settings) {
  append_json_key(out, "settings");
  out += '{';
  for (const stream_setting& setting : k_stream_settings) {
    if (setting.value == &stream_settings::compact) {
      member(out, setting.name, settings.compact != 0);
    } else {
      member(out, setting.name, settings.*setting.value);
    }
  }
  out += '}';
}

void append_stream(std::string& out, const stream_info& stream, const backend& node) {
  out += '{';
  member(out, "stream", stream.name);
  member(out, "stream_id", stream.stream_id);
  member(out, "lowest_offset", stream.bounds.lowest.value());
  member(out, "next_offset", stream.bounds.next.value());
  member(out, "bytes", stream.bytes);
  if (stream.live_bytes) member(out, "live_bytes", std::min(*stream.live_bytes, stream.bytes));
  if (stream.estimated) member(out, "estimated", true);
  member(out, "compacted_offset", stream.compacted_offset.value());
  member(out, "purged_offset", stream.purged_offset.value());
  if (stream.stable_offset < stream.bounds.next)
    member(out, "stable_offset", stream.stable_offset.value());
  if (stream.awaits_compact) member(out, "awaits_compact", true);
  time_member(out, "created", stream.created_ms);
  time_member(out, "last_append", stream.last_append_ms);
  if (const auto topic = node.topic_of(stream.stream_id); topic && topic->partitions > 1)
    member(out, "partitions", topic->partitions);
  if (!stream.durable.content_type.empty()) {
    member(out, "content_type", stream.durable.content_type);
    member(out, "closed", stream.durable.closed);
    const stream_expiry& expiry = stream.durable.expiry;
    if (expiry.ttl_s) member(out, "ttl_ms", *expiry.ttl_s * 1000);
    if (expiry.at_ms != 0) time_member(out, "expires", expiry.at_ms);
  }
  append_settings(out, effective_settings(stream, node));
  out += '}';
}

void append_cursor(std::string& out, std::string_view stream, const cursor_info& cursor) {
  out += '{';
  member(out, "stream", stream);
  member(out, "name", cursor.name);
  member(out, "offset", cursor.offset.value());
  out += '}';
}

void append_cursors(std::string& out, const cursors_query& asked, const cursors_reply& reply) {
  if (!asked.name.empty()) return append_cursor(out, asked.stream, reply.cursors.at(0));
  out += '{';
  member(out, "stream", asked.stream);
  list_member(out, "cursors", reply.cursors,
              [&](const cursor_info& cursor) { append_cursor(out, asked.stream, cursor); });
  out += '}';
}

void answer_description(exchange& x, int status, const read_reply& got) {
  const read_request& asked = x.parameters.read;
  const backend& node = x.service().node;
  std::string out;
  std::uint64_t stream_id = 0;
  if (asked.as<stream_query>() != nullptr) {
    const stream_info& stream = reply_as<stream_reply>(got).info;
    stream_id = stream.stream_id;
    append_stream(out, stream, node);
  } else if (const auto* list = asked.as<list_query>()) {
    const auto& reply = reply_as<list_reply>(got);
    out += '{';
    if (list->grouped)
      list_member(out, "groups", reply.groups,
                  [&](const std::string& group) { append_json_string(out, group); });
    list_member(out, "streams", reply.streams,
                [&](const stream_info& stream) { append_stream(out, stream, node); });
    if (!reply.resume_after.empty()) member(out, "next", reply.resume_after);
    out += '}';
  } else if (asked.as<defaults_query>() != nullptr) {
    out += '{';
    list_member(out, "defaults", reply_as<list_reply>(got).streams, [&](const stream_info& one) {
      out += '{';
      member(out, "prefix", one.name);
      append_settings(out, one.settings);
      out += '}';
    });
    out += '}';
  } else {
    const auto& reply = reply_as<cursors_reply>(got);
    stream_id = reply.stream_id;
    append_cursors(out, std::get<cursors_query>(asked.what), reply);
  }
  out += '\n';
  x.answer(status, k_json_type, out, stream_id_line(stream_id));
}

void answer_read(exchange& x, int status) {
  x.read_as<read_reply>(x.parameters.read, [&x, status](const outcome<read_reply>& got) {
    if (const auto* reply = std::get_if<read_reply>(&got))
      return answer_description(x, status, *reply);
    if (x.outcome == write_outcome::not_a_write) return x.fail(std::get<failure>(got));
    // The change succeeded, even though the stream cannot be described now.
    x.answer(status, k_json_type, fmt::format("{{\"stream\":\"{}\"}}\n", x.stream));
  });
}

void on_changed(exchange& x, const proto::operation& kind, const std::string& body,
                outcome<append_receipt> got) {
  if (auto* failed = std::get_if<failure>(&got)) {
    const bool of_cursor = !x.parameters.item.empty();
    if (of_cursor) failed->offset = std::exchange(failed->next_offset, {});
    return x.fail(*failed);
  }
  const auto& receipt = std::get<append_receipt>(got);
  if (std::holds_alternative<op::remove>(kind) || std::holds_alternative<op::remove_cursor>(kind))
    return x.answer(204, {}, {});
  if (x.stream.empty()) return x.answer(200, k_json_type, body + '\n');
  if (std::holds_alternative<op::set_cursor>(kind)) {
    std::string out;
    append_cursor(out, x.stream, {x.parameters.item, receipt.offset});
    return x.answer(200, k_json_type, out + '\n');
  }
  x.parameters.read = {stream_query{.stream = x.stream, .hurries = true}};
  answer_read(x, std::holds_alternative<op::create>(kind) && !receipt.replayed ? 201 : 200);
}

// The log's command for a topic has neither conditions nor all settings of a stream.
void create_partitioned(exchange& x, std::string_view body) {
  const auto count = parse_number_field(body, "partitions");
  if (!count) return x.fail(bad_argument(count.error().detail + "; PATCH sets a topic's settings"));
  if (*count < 1 || *count > k_partitions_max)
    return x.fail(bad_argument(fmt::format("partitions: expected 1 to {}", k_partitions_max)));
  if (x.expected || x.only_if.any())
    return x.fail(bad_argument("partitions: a topic cannot be created under a condition"));
  // As in CreateTopics. Names with two underscores are Kafka's own.
  if (const std::string_view name = proto::topic_of_stream(x.stream);
      name.size() > proto::k_topic_name_bytes_max || name.starts_with("__")) {
    return x.fail(bad_argument(fmt::format(
        "partitions: a topic's name can have at most {} characters, and cannot start with __",
        proto::k_topic_name_bytes_max)));
  }
  v1::KafkaCommand wanted;
  wanted.mutable_create_topic()->set_stream(x.stream);
  wanted.mutable_create_topic()->mutable_row()->set_partitions(static_cast<std::uint32_t>(*count));
  const std::string encoded = wanted.SerializeAsString();
  proto::command c{.what = op::kafka{encoded}};
  x.write({&c, 1}, [&x, count = *count](outcome<append_receipt> got) {
    auto* const failed = std::get_if<failure>(&got);
    const auto topic = x.service().node.topic_of(x.stream);
    const bool exists = failed != nullptr && failed->code == errc::already_exists && topic;
    if (exists && topic->partitions == count) {
      got = append_receipt{};
      std::get<append_receipt>(got).replayed = true;
    } else if (exists) {
      failed->detail += fmt::format(", and its number of partitions is {}", topic->partitions);
    }
    on_changed(x, op::create{}, {}, std::move(got));
  });
}

}  // namespace

std::optional<problem> check_description(exchange& x, check_input& in) {
  if (auto wrong = check_json_only(x, in)) return wrong;
  return take_consistency(x, in.query);
}

std::optional<problem> check_stream(exchange& x, check_input& in) {
  auto& query = x.parameters.read.what.emplace<stream_query>(
      stream_query{.stream = x.stream, .hurries = true});
  if (auto wrong = check_description(x, in)) return wrong;
  return take_stream_id(in.query, query.stream_id);
}

std::optional<problem> check_cursors(exchange& x, check_input& in) {
  auto& query =
      x.parameters.read.what.emplace<cursors_query>(cursors_query{x.stream, std::string(in.item)});
  if (auto wrong = check_description(x, in)) return wrong;
  if (auto wrong = take_stream_id(in.query, query.stream_id)) return wrong;
  return in.item.empty() ? std::nullopt : check_stream_name(in.item, "cursor");
}

std::optional<problem> check_list_streams(exchange& x, check_input& in) {
  if (auto wrong = check_description(x, in)) return wrong;
  auto& list = x.parameters.read.what.emplace<list_query>();
  list.prefix = in.query.take("prefix").value_or("");
  list.after = in.query.take("after").value_or("");
  list.shown = readable_by(x.who);
  const std::string_view delimiter = in.query.take("delimiter").value_or("");
  list.grouped = delimiter == "/";
  if (!list.grouped && !delimiter.empty())
    return bad_argument(
        fmt::format("query parameter 'delimiter' is '{}'; only '/' is supported", delimiter));
  std::uint64_t limit = k_read_limit_default;
  if (auto wrong = in.query.take_number("limit", 1, k_read_limit_max, limit)) return wrong;
  list.max_names = static_cast<std::uint32_t>(limit);
  return check_list_prefix(list.prefix);
}

std::optional<problem> check_list_defaults(exchange& x, check_input& in) {
  if (auto wrong = check_description(x, in)) return wrong;
  auto& list = x.parameters.read.what.emplace<defaults_query>();
  list.prefix = in.query.take("prefix").value_or("");
  if (auto wrong = check_prefix(list.prefix)) return wrong;
  return x.who.require_all(action::manage, list.prefix);
}

void run_describe_streams(exchange& x, const request_head&, std::string_view) {
  answer_read(x, 200);
}

// Accepts any content type: the body is always JSON, but `curl -d` labels it as a form.
std::optional<problem> check_change_stream(exchange& x, check_input& in) {
  if (x.method != http_method::del) x.body_limit_bytes = 4 * k_kib_bytes;
  x.parameters.item = in.item;
  // Clients send this with a condition, so that a node that would ignore the condition refuses.
  if (has_trait(x.route, k_if_offset)) static_cast<void>(in.query.take("conditional"));
  if (auto wrong = check_json_only(x, in)) return wrong;
  return take_timeout(x, in.query);
}

void run_command(exchange& x, const proto::operation& kind, std::string_view body) {
  proto::command c{.stream = x.stream, .what = kind, .expected = x.expected, .only_if = x.only_if};
  if (c.is<op::create>() && thread_json_checker().check(body) &&
      proto::find_json_path(body, "partitions"))
    return create_partitioned(x, body);
  if (c.is<op::set_cursor>()) c.what = op::set_cursor{x.parameters.item};
  if (c.is<op::remove_cursor>()) c.what = op::remove_cursor{x.parameters.item};
  std::string prefix;
  if (auto good = parse_command_body(body, c, prefix); !good)
    return x.fail(bad_argument(good.error().detail));
  auto wrong = check_command(c);
  if (!wrong && c.is<op::set_defaults>()) wrong = x.who.require_all(action::manage, prefix);
  if (wrong) return x.fail(*wrong);
  x.write({&c, 1}, [&x, kind, body = std::string(body)](outcome<append_receipt> got) {
    on_changed(x, kind, body, std::move(got));
  });
}

}  // namespace cairn::net
