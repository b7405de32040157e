// Lists the removals that can be undone.
#include "net/http/api/handlers.hpp"
#include "net/http/api/json_members.hpp"
#include "net/service/groups.hpp"

namespace cairn::net {

std::optional<problem> check_list_removals(exchange& x, check_input& in) {
  if (auto wrong = check_description(x, in)) return wrong;
  auto& list = x.parameters.read.what.emplace<removals_query>();
  if (!x.who.may(action::admin)) {  // it may ask an admin for the undo of its own
    list.subject = x.who.subject();
    if (list.subject.empty()) return x.who.require(action::admin);
  }
  list.prefix = in.query.take("prefix").value_or("");
  if (!in.query.take("after").value_or("").empty()) {
    if (auto wrong = in.query.take_number("after", 0, INT64_MAX, list.below)) return wrong;
  }
  if (auto wrong = in.query.take_number("limit", 1, k_read_limit_max, list.limit)) return wrong;
  return check_list_prefix(list.prefix);
}

void run_list_removals(exchange& x, const request_head&, std::string_view) {
  const read_request& asked = x.parameters.read;
  x.read(std::get<removals_query>(asked.what), asked.linearizable,
         [&x](const removals_reply& reply) {
           std::string out = "{";
           list_member(out, "removals", reply.removals, [&](const removal_info& one) {
             member(out += '{', "position", one.position);
             time_member(out, "time", one.time_ms);
             append_or_null(out += R"(,"subject":)", one.subject);
             member(out, "kind", one.kind);
             append_or_null(out += R"(,"stream":)", one.stream);
             if (!one.stream.empty()) {
               member(out, "stream_id", one.stream_id);
               member(out, "partitions", one.partitions);
             }
             time_member(out, "until", one.until_ms);
             member(out, "held", one.is_held);
             if (one.is_undone) member(out, "undone", true);
             out += '}';
           });
           if (reply.next) member(out, "next", *reply.next);
           x.answer(200, k_json_type, out += "}\n");
         });
}

}  // namespace cairn::net
