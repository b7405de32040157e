// GET /v1/groups and /v1/groups/{id}: Kafka's consumer groups with their lag.
#include "net/service/groups.hpp"

#include "net/http/api/consumers.hpp"
#include "net/http/api/json_members.hpp"
#include "net/text/base64.hpp"

namespace cairn::net {
namespace {

std::optional<problem> take_group_flag(query_reader& query, std::string_view name, bool& flag) {
  const auto text = query.take(name);
  if (!text) return std::nullopt;
  flag = *text == "true";
  if (flag || *text == "false") return std::nullopt;
  return bad_argument(
      fmt::format("query parameter '{}' is '{}': expected true or false", name, *text));
}

void append_group_member(std::string& out, const v1::GroupMember& one) {
  out += '{';
  member(out, "id", one.id());
  if (one.has_instance()) member(out, "instance_id", one.instance());
  member(out, "client_id", one.client_id());
  member(out, "client_host", one.client_host());
  out += '}';
}

void append_group_offset(std::string& out, const v1::StoredGroup::Offset& one) {
  out += '{';
  member(out, "stream", one.stream());
  member(out, "offset", one.offset());
  member(out, "next_offset", one.next_offset());
  if (is_utf8(one.text())) {
    member(out, "text", one.text());
  } else {
    std::string encoded;
    append_base64(encoded, as_byte_span(one.text()));
    member(out, "text_base64", encoded);
  }
  member(out, "lag_records", one.lag_records());
  member(out, "lag_ms", one.lag_ms());
  out += '}';
}

void append_group(std::string& out, const v1::StoredGroup& group, bool with_details) {
  const v1::Generation& generation = group.generation();
  out += '{';
  member(out, "id", group.id());
  member(out, "cursor", proto::cursor_of_group(group.id()));
  member(out, "state", std::string_view(group.member_count() > 0 ? "stable" : "empty"));
  member(out, "generation", std::max(generation.number(), 0));
  member(out, "protocol_type", generation.protocol_type());
  member(out, "protocol", generation.protocol());
  time_member(out, "last_used", group.used_ms());
  if (with_details) {
    std::uint64_t lag_records = 0;
    std::uint64_t lag_ms = 0;
    for (const v1::StoredGroup::Offset& one : group.offsets()) {
      lag_records += one.lag_records();
      lag_ms = std::max(lag_ms, one.lag_ms());
    }
    member(out, "lag_records", lag_records);
    member(out, "lag_ms", lag_ms);
    list_member(out, "members", generation.members(),
                [&out](const auto& one) { append_group_member(out, one); });
    // By partition, so that T~2 comes before T~10.
    std::vector<const v1::StoredGroup::Offset*> offsets(group.offsets().pointer_begin(),
                                                        group.offsets().pointer_end());
    std::ranges::sort(offsets, {}, [](const auto* one) {
      const std::string_view stream = one->stream();
      return std::tuple(first_partition_of(stream), stream.size(), stream);
    });
    list_member(out, "offsets", offsets,
                [&out](const auto* one) { append_group_offset(out, *one); });
  }
  out += '}';
}

}  // namespace

// An id is any bytes, and a path cannot hold all of them. The name of its cursors can stand for it.
std::optional<problem> check_groups(exchange& x, check_input& in) {
  if (auto wrong = in.item.empty() ? std::nullopt : x.who.require_some(action::read)) return wrong;
  if (auto wrong = check_consumers(x, in)) return wrong;
  bool with_details = true;
  if (auto wrong = take_group_flag(in.query, "details", with_details)) return wrong;
  auto& query = x.parameters.read.what.emplace<groups_query>();
  query.wanted = with_details ? groups_query::depth::lag : groups_query::depth::names;
  if (in.item.empty()) {
    query.page = x.parameters.consumers;
    const auto after = group_of_cursor(query.page.after);
    if (!after) return bad_argument("after: expected the value of `next` in the previous page");
    query.page.after = *after;
    return std::nullopt;
  }
  bool is_escaped = false;
  if (auto wrong = take_group_flag(in.query, "escaped", is_escaped)) return wrong;
  const auto id = is_escaped ? group_of_cursor(in.item) : std::string(in.item);
  if (!id) return bad_argument("with escaped=true, the path must have the `cursor` of a group");
  query.id = *id;
  return std::nullopt;
}

void run_describe_groups(exchange& x, const request_head&, std::string_view) {
  const auto& query = std::get<groups_query>(x.parameters.read.what);
  const bool with_details = query.wanted == groups_query::depth::lag;
  describe_groups(x, query, x.parameters.read.linearizable,
                  [&x, with_details, one = !query.id.empty()](const v1::StoredGroups& list) {
                    std::string out;
                    const auto add = [&](const auto& it) { append_group(out, it, with_details); };
                    if (one) {
                      add(list.groups(0));
                    } else {
                      out += '{';
                      list_member(out, "groups", list.groups(), add);
                      if (!list.next().empty())
                        member(out, "next", proto::cursor_of_group(list.next()));
                      out += '}';
                    }
                    x.answer(200, k_json_type, out += '\n');
                  });
}

}  // namespace cairn::net
