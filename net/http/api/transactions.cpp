// Lists Kafka's open transactions for operators, and aborts one.
#include "proto/transactions.hpp"

#include "net/http/api/consumers.hpp"
#include "net/http/api/json_members.hpp"
#include "net/records/stream_bodies.hpp"
#include "net/service/groups.hpp"

namespace cairn::net {
namespace {

/// Of one transaction. It keeps a page small enough to be sent in one piece.
constexpr std::size_t k_transaction_streams_max = 10;

void append_transaction(std::string& out, exchange& x, const v1::StoredTransaction& one) {
  member(out += '{', "id", proto::cursor_of_group(one.row().id()));
  member(out, "position", one.row().since_position());
  time_member(out, "started", one.row().since_ms());
  member(out, "age_ms", one.age_ms());
  member(out, "timeout_ms", one.row().timeout_ms());
  member(out, "epoch", one.row().epoch());
  member(out, "stream_count", one.partitions_size());
  std::vector<const v1::StoredTransaction::Partition*> shown;
  for (const auto& partition : one.partitions()) {
    if (shown.size() < k_transaction_streams_max && x.who.may(action::read, partition.stream()))
      shown.push_back(&partition);
  }
  list_member(out, "streams", shown, [&](const v1::StoredTransaction::Partition* partition) {
    member(out += '{', "stream", partition->stream());
    if (partition->has_first_offset()) member(out, "offset", partition->first_offset());
    out += '}';
  });
  out += '}';
}

}  // namespace

void run_list_transactions(exchange& x, const request_head&, std::string_view) {
  const transactions_query query{
      .only_open = true,
      .with_parts = true,
      .page = x.parameters.consumers,
      .memory = std::make_shared<request_memory>(x.service().usage, x.who.id())};
  x.read(query, x.parameters.read.linearizable, [&x](const transactions_reply& reply) {
    std::string out = "{";
    member(out, "open", reply.list->open_count());
    list_member(out, "transactions", reply.list->transactions(),
                [&](const v1::StoredTransaction& one) { append_transaction(out, x, one); });
    if (!reply.list->next().empty()) member(out, "next", reply.list->next());
    x.answer(200, k_json_type, out += "}\n");
  });
}

void run_abort_transaction(exchange& x, const request_head&, std::string_view body) {
  v1::TransactionCommand wanted;
  // An id is any bytes, so it is listed with escapes. Most ids can be given as they are, too.
  wanted.set_id(group_of_cursor(x.parameters.item).value_or(x.parameters.item));
  if (!proto::is_transaction_id(wanted.id()))
    return x.fail(
        bad_argument("invalid transactional id: use one that GET /v1/transactions lists"));
  wanted.mutable_abort();
  if (!body.empty() && !parse_string_fields(body, {})) {
    const auto position = parse_number_field(body, "position");
    if (!position) return x.fail(position.error());
    wanted.mutable_abort()->set_since_position(*position);
  }
  const std::string encoded = wanted.SerializeAsString();
  proto::command c{.what = proto::op::transaction{encoded}};
  x.write({&c, 1},
          [&x](const append_receipt&) { x.answer(200, k_json_type, "{\"aborted\":true}\n"); });
}

std::optional<problem> check_abort_transaction(exchange& x, check_input& in) {
  x.parameters.item = in.item;
  return check_change_with_body(x, in);
}

}  // namespace cairn::net
