#include "net/http/api/consumers.hpp"

#include "net/http/api/json_members.hpp"
#include "net/records/message_json.hpp"
#include "net/service/cursors.hpp"
#include "net/service/subscriptions.hpp"
#include "proto/record_walk.hpp"

namespace cairn::net {
namespace {

void answer_message(exchange& x, int status, const google::protobuf::Message& message) {
  std::string out;
  append_message(out, message);
  x.answer(status, k_json_type, out += '\n');
}

/// False: the request has been answered.
bool read_body(exchange& x, std::string_view body, google::protobuf::Message& to,
               raw_member* extra = nullptr) {
  const status good = read_message(body, to, extra);
  if (!good) x.fail(good.error());
  return good.ok();
}

std::optional<problem> take_page(exchange& x, query_reader& query) {
  std::uint64_t limit = k_read_limit_default;
  if (auto wrong = query.take_number("limit", 1, k_read_limit_max, limit)) return wrong;
  x.parameters.consumers = {std::string(query.take("after").value_or("")),
                            static_cast<std::uint32_t>(std::min(limit, k_consumers_page_max))};
  return std::nullopt;
}

void append_lease(std::string& out, const leased_records& lease) {
  out += '{';
  member(out, "lease", lease.lease);
  member(out, "stream", lease.stream);
  member(out, "stream_id", lease.stream_id);
  member(out, "attempt", lease.attempt);
  time_member(out, "expires", lease.expires_ms);
  append_json_key(out, "records");
  out += '[';
  record_formatter formatter;
  proto::record_walk walk(lease.frames);
  for (proto::record_view record; walk.next(record);) {
    if (out.back() != '[') out += ',';
    formatter.append_json(out, walk.offset(), walk.frame().timestamp_ms, record);
  }
  out += "]}";
}

/// As a JSON string, or in base64.
std::uint64_t quoted_bytes_max(std::string_view text) {
  std::uint64_t escapes = 0;
  for (const char c : text)
    escapes += static_cast<unsigned char>(c) < ' ' ? 5U : c == '"' || c == '\\' ? 1U : 0U;
  return text.size() + std::max<std::uint64_t>(escapes, text.size() / 3);
}

/// What append_lease() may write. Control characters take six times their size.
std::uint64_t lease_bytes_max(const leased_records& lease) {
  constexpr std::uint64_t k_names_bytes = 200;  // of the members of a lease or record, with numbers
  std::uint64_t bytes = k_names_bytes + lease.lease.size() + lease.stream.size();
  proto::record_walk walk(lease.frames);
  for (proto::record_view record; walk.next(record);) {
    const std::string_view value = as_text(record.value);
    bytes += record.kind == proto::value_kind::json   ? value.size()
             : record.kind == proto::value_kind::text ? quoted_bytes_max(value)
                                                      : value.size() / 3 * 4;
    bytes += k_names_bytes + quoted_bytes_max(record.content_type) +
             quoted_bytes_max(as_text(record.key.value_or(byte_span())));
    for (const proto::header_view& header : record.headers)  // each may be shown twice
      bytes += 2 * (k_names_bytes / 4 + quoted_bytes_max(header.name) +
                    quoted_bytes_max(as_text(header.value)));
  }
  return bytes;
}

/// Ends a waiting pull when the node stops, so that its worker moves to another one.
class waiting_pull final : public body_stream {
  void drain(exchange& x) override { x.fail(failure{errc::unavailable, "the node is stopping"}); }
};

/// Sends a large answer in pieces. Its last bytes wait until the kernel has all others, so a worker
/// has no complete answer unless that counts as sent.
class leases_response final : public body_stream {
public:
  leases_response(std::string text, std::shared_ptr<pull_answer> answer)
      : text_(std::move(text)), answer_(std::move(answer)) {}

  void resume(exchange& x) override {
    constexpr std::size_t k_last_bytes = 2;
    const std::string_view rest = std::string_view(text_).substr(sent_);
    const std::size_t size = std::min(rest.size() - k_last_bytes, x.context().unsent.piece_bytes());
    sent_ += size;
    if (size > 0) return x.put(rest.substr(0, size));
    answer_->sent();
    x.put(rest);
    x.finish_stream();
  }

private:
  const std::string text_;
  const std::shared_ptr<pull_answer> answer_;
  std::size_t sent_ = 0;
};

void answer_pull(exchange& x, const leases& got, const std::shared_ptr<pull_answer>& answer) {
  std::uint64_t bytes = 0;
  for (const leased_records& lease : got)
    bytes += lease_bytes_max(lease);
  if (const auto refused = answer->hold(bytes)) return x.fail(*refused);
  std::string out = "{";
  out.reserve(bytes);
  list_member(out, "leases", got, [&out](const auto& lease) { append_lease(out, lease); });
  out += "}\n";
  if (out.size() <= k_accounted_bytes) {  // the kernel takes it at once
    answer->sent();
    return x.answer(200, k_json_type, out);
  }
  x.waits = false;
  x.begin_stream(200, k_json_type, {}, out.size());
  x.body = std::make_unique<leases_response>(std::move(out), answer);
  x.body->resume(x);
}

}  // namespace

std::optional<problem> check_consumers(exchange& x, check_input& in) {
  x.parameters.item = in.item;
  if (auto wrong = check_json_only(x, in)) return wrong;
  if (auto wrong = take_consistency(x, in.query)) return wrong;
  return in.item.empty() ? take_page(x, in.query) : std::nullopt;
}

std::optional<problem> check_consumer_change(exchange& x, check_input& in) {
  if (auto wrong = check_change_stream(x, in)) return wrong;
  if (x.body_limit_bytes != 0) x.body_limit_bytes = k_accounted_bytes;
  return std::nullopt;
}

std::optional<problem> check_pending(exchange& x, check_input& in) {
  if (auto wrong = check_consumers(x, in)) return wrong;
  if (auto wrong = take_page(x, in.query)) return wrong;
  const auto state = in.query.take("state");
  const int number = state == "parked"    ? v1::PendingRow::PARKED
                     : state == "delayed" ? v1::PendingRow::DELAYED
                     : state == "leased"  ? v1::PendingRow::LEASED
                                          : 0;
  x.parameters.read.what = pending_query{{x.parameters.item}, number, x.parameters.consumers};
  if (!state || number != 0) return std::nullopt;
  return bad_argument(
      fmt::format("query parameter 'state' is '{}': expected parked, delayed or leased", *state));
}

std::optional<problem> check_ack(exchange& x, check_input& in) {
  x.parameters.item = in.item;
  if (auto wrong = x.who.require_some(action::read)) return wrong;  // before the body is held
  if (auto wrong = expect_json_body(x, in.head, x.service().limits.body_bytes)) return wrong;
  if (auto wrong = check_plain_append(x, in)) return wrong;
  return take_timeout(x, in.query);
}

void run_describe_subscriptions(exchange& x, const request_head&, std::string_view) {
  describe_subscriptions(x, {x.parameters.item, x.parameters.consumers},
                         x.parameters.read.linearizable, [&x](const v1::SubscriptionList& list) {
                           if (x.parameters.item.empty()) return answer_message(x, 200, list);
                           answer_message(x, 200, list.subscriptions(0));
                         });
}

void run_define_subscription(exchange& x, const request_head&, std::string_view body) {
  v1::SubscriptionSettings settings;
  if (!read_body(x, body, settings)) return;
  const auto define = x.method == http_method::put ? create_subscription : change_subscription;
  define(x, x.parameters.item, std::move(settings),
         [&x](const auto& about, bool created) { answer_message(x, created ? 201 : 200, about); });
}

void run_remove_subscription(exchange& x, const request_head&, std::string_view) {
  remove_subscription(x, x.parameters.item, [&x] { x.answer(204, {}, {}); });
}

void run_pull(exchange& x, const request_head&, std::string_view body) {
  v1::PullOptions options;
  if (!read_body(x, body, options)) return;
  // nginx asks with HTTP/1.0, and answers 504 after 60 s of silence.
  if (x.minor_version == 0 && options.wait_ms() <= k_read_wait_ms_max)
    options.set_wait_ms(std::min<std::uint64_t>(options.wait_ms(), 55'000));
  x.waits = options.wait_ms() > 0;
  if (x.waits) x.body = std::make_unique<waiting_pull>();
  pull_leases(x, x.parameters.item, options,
              [&x](const leases& got, const auto& answer) { answer_pull(x, got, answer); });
}

void run_ack(exchange& x, const request_head&, std::string_view body) {
  ack_request what{.acks = {}, .identity = x.parameters.identity};
  raw_member appends{"appends"};
  if (!read_body(x, body, what.acks, &appends)) return;
  if (!appends.array.empty()) {
    auto parsed = parse_appends(R"({"appends":)" + std::move(appends.array) + '}');
    if (!parsed) return x.fail(parsed.error());
    what.appends = *std::move(parsed);
  }
  acknowledge(x, x.parameters.item, std::move(what), [&x](const ack_result& got) {
    if (!got.receipts.empty()) return on_appended_many(x, got.receipts);
    std::string out = "{";
    list_member(out, "lost", got.lost, [&out](const auto& id) { append_json_string(out, id); });
    x.answer(200, k_json_type, out += "}\n");
  });
}

void run_pending(exchange& x, const request_head&, std::string_view) {
  list_pending(x, std::get<pending_query>(x.parameters.read.what), x.parameters.read.linearizable,
               [&x](const v1::PendingList& list) { answer_message(x, 200, list); });
}

void run_resume(exchange& x, const request_head&, std::string_view body) {
  v1::ResumeOptions which;
  if (!read_body(x, body, which)) return;
  resume_subscription(x, x.parameters.item, std::move(which), [&x](std::uint64_t rows) {
    x.answer(200, k_json_type, fmt::format("{{\"resumed\":{}}}\n", rows));
  });
}

void run_seek(exchange& x, const request_head&, std::string_view body) {
  v1::SeekOptions to;
  if (!read_body(x, body, to)) return;
  seek_subscription(x, x.parameters.item, std::move(to),
                    [&x](const v1::Subscription& about, bool) { answer_message(x, 200, about); });
}

void run_redrive(exchange& x, const request_head&, std::string_view body) {
  v1::RedriveOptions options;
  if (!read_body(x, body, options)) return;
  redrive_subscription(x, x.parameters.item, options,
                       [&x](const v1::RedriveResult& done) { answer_message(x, 200, done); });
}

void run_describe_log_cursors(exchange& x, const request_head&, std::string_view) {
  describe_log_cursors(x, {x.parameters.item, x.parameters.consumers},
                       x.parameters.read.linearizable, [&x](const v1::LogCursorList& list) {
                         if (x.parameters.item.empty()) return answer_message(x, 200, list);
                         answer_message(x, 200, list.cursors(0));
                       });
}

void run_set_log_cursor(exchange& x, const request_head&, std::string_view body) {
  v1::LogCursorChange change;
  if (!read_body(x, body, change)) return;
  set_log_cursor(x, x.parameters.item, std::move(change), [&x](const v1::LogCursor& cursor) {
    std::string out = "{";
    member(out, "name", cursor.name());
    member(out, "position", cursor.position());
    member(out, "prefix", cursor.prefix());
    x.answer(200, k_json_type, out += "}\n");
  });
}

void run_remove_log_cursor(exchange& x, const request_head&, std::string_view) {
  remove_log_cursor(x, x.parameters.item, [&x] { x.answer(204, {}, {}); });
}

void run_list_stream_cursors(exchange& x, const request_head&, std::string_view) {
  list_stream_cursors(x, {x.parameters.consumers}, x.parameters.read.linearizable,
                      [&x](const v1::StreamCursorList& list) { answer_message(x, 200, list); });
}

}  // namespace cairn::net
