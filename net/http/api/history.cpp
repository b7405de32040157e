// An operator's decisions about the bucket. They go into the log, and the leader carries them out.
#include "net/http/api/handlers.hpp"
#include "net/records/stream_bodies.hpp"
#include "proto/cairn/v1/history.pb.h"

#include <fmt/format.h>

namespace cairn::net {
namespace {

void submit_history(exchange& x, const v1::HistoryCommand& wanted, int http_status) {
  const std::string encoded = wanted.SerializeAsString();
  proto::command c{.what = proto::op::history{encoded}};
  x.write({&c, 1}, [&x, http_status](const append_receipt& receipt) {
    x.answer(http_status, k_json_type,
             fmt::format("{{\"position\":{}}}\n", receipt.position.value()));
  });
}

}  // namespace

void run_takeover(exchange& x, const request_head&, std::string_view body) {
  const auto accepts_gaps = parse_flag_field(body.empty() ? "{}" : body, "accept_gaps");
  if (!accepts_gaps) return x.fail(accepts_gaps.error());
  v1::HistoryCommand wanted;
  wanted.mutable_takeover()->set_accepts_gaps(*accepts_gaps);
  submit_history(x, wanted, 202);
}

void run_discard(exchange& x, const request_head&, std::string_view body) {
  const auto count = parse_number_field(body, "unknown");
  if (!count) return x.fail(count.error());
  v1::HistoryCommand wanted;
  wanted.mutable_discard()->set_unknown_packs(*count);
  submit_history(x, wanted, 200);
}

}  // namespace cairn::net
