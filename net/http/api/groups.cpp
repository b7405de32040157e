// /v1/groups: shows Kafka's consumer groups with their lag, and resets and deletes them.
#include "net/service/groups.hpp"

#include "net/http/api/consumers.hpp"
#include "net/http/api/json_members.hpp"
#include "net/records/stream_bodies.hpp"
#include "net/service/group_changes.hpp"
#include "net/text/base64.hpp"
#include "net/text/scan.hpp"

#include <deque>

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

void append_uncommitted(std::string& out, const v1::StoredGroup::Offset& one) {
  out += '{';
  member(out, "stream", one.stream());
  member(out, "next_offset", one.next_offset());
  member(out, "lag_records", one.lag_records());
  member(out, "lag_ms", one.lag_ms());
  out += '}';
}

/// Leaves the object open for its lists.
void begin_group(std::string& out, const v1::StoredGroup& group, bool with_details) {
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
  }
}

/// The offsets of a group can have hundreds of megabytes as JSON, so they are written in pieces.
class groups_response final : public body_stream {
public:
  groups_response(std::shared_ptr<const v1::StoredGroups> list, const groups_query& query)
      : list_(std::move(list)) {
    if (query.id.empty()) add(R"({"groups":[)");
    for (int i = 0; i < list_->groups_size(); ++i) {
      if (i > 0) add(",");
      add_group(list_->groups(i), query.wanted == groups_query::depth::lag);
    }
    if (!query.id.empty()) return;
    parts_.emplace_back([this](std::string& out) {
      out += ']';
      if (!list_->next().empty()) member(out, "next", proto::cursor_of_group(list_->next()));
      out += '}';
    });
  }

  void resume(exchange& x) override {
    std::string piece;
    for (; !parts_.empty() && piece.size() < x.context().unsent.piece_bytes(); parts_.pop_front())
      parts_.front()(piece);
    if (parts_.empty()) piece += '\n';
    if (x.status == 0 && parts_.empty()) return x.answer(200, k_json_type, piece);
    if (x.status == 0) x.begin_stream(200, k_json_type);
    x.put(piece);
    if (parts_.empty()) x.finish_stream();
  }

private:
  void add(const char* literal) {
    parts_.emplace_back([literal](std::string& out) { out += literal; });
  }

  template <class Iterator, class Append>
  void add_list(const char* opening, Iterator first, Iterator end, Append append) {
    add(opening);
    for (Iterator it = first; it != end; ++it) {
      if (it != first) add(",");
      parts_.emplace_back([append, row = *it](std::string& out) { append(out, *row); });
    }
    add("]");
  }

  void add_group(const v1::StoredGroup& group, bool with_details) {
    parts_.emplace_back(
        [&group, with_details](std::string& out) { begin_group(out, group, with_details); });
    if (!with_details) return add("}");
    const auto& members = group.generation().members();
    add_list(R"(,"members":[)", members.pointer_begin(), members.pointer_end(),
             append_group_member);
    // By partition, so that T~2 comes before T~10.
    std::vector<const v1::StoredGroup::Offset*> offsets(group.offsets().pointer_begin(),
                                                        group.offsets().pointer_end());
    std::ranges::sort(offsets, {}, [](const auto* one) {
      const std::string_view stream = one->stream();
      return std::tuple(first_partition_of(stream), stream.size(), stream);
    });
    add_list(R"(,"offsets":[)", offsets.begin(), offsets.end(), append_group_offset);
    if (const auto& rest = group.uncommitted(); !rest.empty())
      add_list(R"(,"uncommitted":[)", rest.pointer_begin(), rest.pointer_end(), append_uncommitted);
    add("}");
  }

  const std::shared_ptr<const v1::StoredGroups> list_;
  std::deque<std::function<void(std::string&)>> parts_;  // they point into list_
};

// An id is any bytes, and a path cannot hold all of them. The name of its cursors can stand for it.
std::optional<problem> take_group_id(check_input& in, std::string& id) {
  bool is_escaped = false;
  if (auto wrong = take_group_flag(in.query, "escaped", is_escaped)) return wrong;
  const auto given = is_escaped ? group_of_cursor(in.item) : std::string(in.item);
  if (!given) return bad_argument("with escaped=true, the path must have the `cursor` of a group");
  id = *given;
  return std::nullopt;
}

void append_moved_offset(std::string& out, const moved_offset& one) {
  const std::string_view stream = one.stream;
  const std::string_view first = first_partition_of(stream);
  member(out += '{', "topic", proto::topic_of_stream(first));
  member(out, "partition",
         first == stream ? 0 : parse_exact_u64(stream.substr(first.size() + 1)).value_or(0));
  member(out, "stream", stream);
  append_json_key(out, "old_offset");
  append_or_null(out, one.before);
  if (one.after) member(out, "offset", *one.after);
  out += '}';
}

group_change_ends group_change_answers(exchange& x) {
  const auto done = [&x](const std::vector<moved_offset>& offsets) {
    std::string out = "{";
    member(out, "group", x.parameters.item);
    list_member(out, "offsets", offsets, [&](const auto& one) { append_moved_offset(out, one); });
    x.answer(200, k_json_type, out += "}\n");
  };
  return {done, [&x](std::string detail) {
            x.fail(make_problem(409, "group-not-empty", std::move(detail)));
          }};
}

}  // namespace

std::optional<problem> check_groups(exchange& x, check_input& in) {
  if (auto wrong = in.item.empty() ? std::nullopt : x.who.require_some(action::read)) return wrong;
  if (auto wrong = check_consumers(x, in)) return wrong;
  bool with_details = true;
  if (auto wrong = take_group_flag(in.query, "details", with_details)) return wrong;
  auto& query = x.parameters.read.what.emplace<groups_query>();
  query.wanted = with_details ? groups_query::depth::lag : groups_query::depth::names;
  query.with_uncommitted = with_details;
  if (in.item.empty()) {
    query.page = x.parameters.consumers;
    const auto after = group_of_cursor(query.page.after);
    if (!after) return bad_argument("after: expected the value of `next` in the previous page");
    query.page.after = *after;
    return std::nullopt;
  }
  return take_group_id(in, query.id);
}

std::optional<problem> check_change_group(exchange& x, check_input& in) {
  if (auto wrong = x.who.require_some(action::read)) return wrong;
  if (auto wrong = check_consumer_change(x, in)) return wrong;
  return take_group_id(in, x.parameters.item);
}

void run_reset_group(exchange& x, const request_head&, std::string_view body) {
  const auto wanted = parse_group_reset(body);
  if (!wanted) return x.fail(wanted.error());
  reset_group(x, x.parameters.item, wanted->to, wanted->topic, group_change_answers(x));
}

void run_delete_group(exchange& x, const request_head&, std::string_view) {
  delete_group(x, x.parameters.item, group_change_answers(x));
}

void run_describe_groups(exchange& x, const request_head&, std::string_view) {
  const auto& query = std::get<groups_query>(x.parameters.read.what);
  describe_groups(x, query, x.parameters.read.linearizable, [&x, &query](const auto& list) {
    x.body = std::make_unique<groups_response>(list, query);
    x.body->resume(x);
  });
}

}  // namespace cairn::net
