// The service cairn.v1.Consumers. net/service checks the values and the permissions.
#include "net/grpc/appends.hpp"
#include "net/grpc/methods.hpp"
#include "net/service/cursors.hpp"
#include "net/service/names.hpp"
#include "net/service/subscriptions.hpp"
#include "proto/cairn/v1/consumers_api.pb.h"
#include "proto/record_walk.hpp"

#include <fmt/format.h>

namespace cairn::net::rpc {
namespace {

/// Of an AcknowledgeRequest without its appends: room for 1,000 errors of 4 KiB.
constexpr std::size_t k_acks_bytes_max = 4 * k_mib_bytes;

template <class Request>
bool take_page(call& c, const Request& asked, consumer_page& page) {
  page.after = asked.after();
  if (asked.limit() != 0) page.limit = std::min<std::uint32_t>(asked.limit(), k_consumers_page_max);
  return c.check(proto::check_range("limit", asked.limit(), 0, k_read_limit_max));
}

template <class Query, class Lister>
void answer_list(call& c, Lister list) {
  v1::ListConsumersRequest asked;
  Query query;
  if (!c.parse(c.take(), asked) || !take_page(c, asked, query.page)) return;
  list(c, std::move(query), asked.linearizable(), [&c](const auto& found) { c.answer(found); });
}

template <class Remover>
void answer_removal(call& c, Remover remove) {
  v1::DeleteConsumerRequest asked;
  if (!c.parse(c.take(), asked)) return;
  remove(c, asked.name(), [&c] { c.answer(v1::DeleteConsumerResponse()); });
}

/// False if a frame is malformed.
bool put_lease(std::string& out, const leased_records& lease) {
  using leased = v1::LeasedRecords;
  std::string fields;
  std::string stored;
  proto::record_walk walk(lease.frames);
  for (byte_span record; walk.next(record);) {
    stored.clear();
    put_stored_record(stored, walk.offset(), walk.frame().timestamp_ms, as_text(record));
    put_bytes(fields, leased::kRecordsFieldNumber, stored);
  }
  if (!walk.ok()) return false;
  put_bytes(fields, leased::kLeaseFieldNumber, lease.lease);
  put_bytes(fields, leased::kStreamFieldNumber, lease.stream);
  put_number(fields, leased::kStreamIdFieldNumber, lease.stream_id);
  put_number(fields, leased::kAttemptFieldNumber, lease.attempt);
  put_number(fields, leased::kExpiresMsFieldNumber, static_cast<std::uint64_t>(lease.expires_ms));
  put_bytes(out, v1::PullResponse::kLeasesFieldNumber, fields);
  return true;
}

/// Runs before parsing, which allocates an object for each ack.
std::optional<failure> check_acks_size(std::string_view fields) {
  if (fields.size() > k_acks_bytes_max) {
    return failure{errc::too_large, fmt::format("acks: have {} bytes; the limit is {}",
                                                fields.size(), k_acks_bytes_max)};
  }
  std::uint64_t count = 0;
  for (wire_field field; take_field(fields, field);) {
    if (++count > proto::k_pull_leases_max + 1)  // one is the name
      return bad_argument(fmt::format("acks: expected 1 to {} elements", proto::k_pull_leases_max));
  }
  return std::nullopt;
}

}  // namespace

void create_subscription(call& c) {
  v1::SubscriptionRequest asked;
  if (!c.parse(c.take(), asked)) return;
  net::create_subscription(c, asked.name(), asked.settings(),
                           [&c](const v1::Subscription& about, bool created) {
                             v1::CreateSubscriptionResponse out;
                             *out.mutable_subscription() = about;
                             out.set_created(created);
                             c.answer(out);
                           });
}

void update_subscription(call& c) {
  v1::SubscriptionRequest asked;
  if (!c.parse(c.take(), asked)) return;
  change_subscription(c, asked.name(), asked.settings(),
                      [&c](const v1::Subscription& about, bool) { c.answer(about); });
}

void delete_subscription(call& c) {
  answer_removal(c, remove_subscription);
}

void get_subscription(call& c) {
  v1::GetConsumerRequest asked;
  // An empty name would ask for the list.
  if (!c.parse(c.take(), asked) || !c.check(check_stream_name(asked.name(), "subscription")))
    return;
  describe_subscriptions(
      c, {.name = asked.name()}, asked.linearizable(),
      [&c](const v1::SubscriptionList& found) { c.answer(found.subscriptions(0)); });
}

void list_subscriptions(call& c) {
  answer_list<subscriptions_query>(c, describe_subscriptions);
}

void pull(call& c) {
  v1::PullRequest asked;
  if (!c.parse(c.take(), asked)) return;
  c.waits = asked.options().wait_ms() > 0;
  pull_leases(c, asked.name(), asked.options(), [&c](const leases& got, const auto& answer) {
    std::string out;
    for (const leased_records& lease : got) {
      if (!put_lease(out, lease))
        return c.fail({errc::corruption, fmt::format("invalid record in '{}'", lease.stream)});
    }
    c.send_encoded(std::move(out), answer);
    c.finish();
  });
}

void acknowledge(call& c) {
  const std::string_view message = c.take();
  const std::string others = without_records(message);
  v1::AcknowledgeRequest asked;
  atomic_append results;
  if (!c.check(check_acks_size(others)) || !c.parse(others, asked, k_acks_bytes_max) ||
      !take_appends(c, message, results))
    return;
  ack_request what{.acks = {}, .appends = std::move(results.appends), .identity = results.identity};
  what.acks.mutable_acks()->Swap(asked.mutable_acks());
  net::acknowledge(c, asked.name(), std::move(what), [&c](const ack_result& got) {
    v1::AcknowledgeResponse out;
    for (const auto& [stream, receipt] : got.receipts)
      *out.add_appends() = response_of(stream, receipt);
    out.mutable_lost()->Add(got.lost.begin(), got.lost.end());
    c.answer(out);
  });
}

void list_pending(call& c) {
  using row = v1::PendingRow;
  v1::ListPendingRequest asked;
  pending_query query;
  if (!c.parse(c.take(), asked) || !take_page(c, asked, query.page)) return;
  const row::State state = asked.state();
  if (asked.has_state() && state != row::PARKED && state != row::DELAYED && state != row::LEASED)
    return c.fail(bad_argument("state: expected PARKED, DELAYED or LEASED"));
  query.of.name = asked.name();
  query.state = state;
  net::list_pending(c, std::move(query), asked.linearizable(),
                    [&c](const v1::PendingList& found) { c.answer(found); });
}

void resume(call& c) {
  v1::ResumeRequest asked;
  if (!c.parse(c.take(), asked)) return;
  resume_subscription(c, asked.name(), asked.options(), [&c](std::uint64_t rows) {
    v1::ResumeResponse out;
    out.set_resumed(rows);
    c.answer(out);
  });
}

void seek(call& c) {
  v1::SeekRequest asked;
  if (!c.parse(c.take(), asked)) return;
  seek_subscription(c, asked.name(), asked.options(),
                    [&c](const v1::Subscription& about, bool) { c.answer(about); });
}

void redrive(call& c) {
  v1::RedriveRequest asked;
  if (!c.parse(c.take(), asked)) return;
  redrive_subscription(c, asked.name(), asked.options(),
                       [&c](const v1::RedriveResult& done) { c.answer(done); });
}

void set_log_cursor(call& c) {
  v1::SetLogCursorRequest asked;
  if (!c.parse(c.take(), asked)) return;
  net::set_log_cursor(c, asked.name(), asked.change(),
                      [&c](const v1::LogCursor& cursor) { c.answer(cursor); });
}

void delete_log_cursor(call& c) {
  answer_removal(c, remove_log_cursor);
}

void get_log_cursor(call& c) {
  v1::GetConsumerRequest asked;
  if (!c.parse(c.take(), asked) || !c.check(check_stream_name(asked.name(), "cursor"))) return;
  describe_log_cursors(c, {.name = asked.name()}, asked.linearizable(),
                       [&c](const v1::LogCursorList& found) { c.answer(found.cursors(0)); });
}

void list_log_cursors(call& c) {
  answer_list<log_cursors_query>(c, describe_log_cursors);
}

void list_stream_cursors(call& c) {
  answer_list<stream_cursors_query>(c, net::list_stream_cursors);
}

}  // namespace cairn::net::rpc
