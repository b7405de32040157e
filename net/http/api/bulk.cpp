// POST /v1/bulk: independent appends that share one HTTP request. Each item is a `request` of its
// own, so the service and the node treat it like a pipelined POST /v1/append.
#include "net/auth/issued_token.hpp"
#include "net/http/api/append_identity.hpp"
#include "net/http/api/handlers.hpp"
#include "net/records/bulk_body.hpp"
#include "storage/base/log_line.hpp"

#include <fmt/format.h>
#include <list>

namespace cairn::net {

namespace {

/// Memory for an item's state and for its problem document, which quotes little of the input.
constexpr std::uint64_t k_bulk_item_bytes = 2 * k_kib_bytes;
/// Memory for one receipt, in its item and again in the response.
constexpr std::uint64_t k_bulk_receipt_bytes = k_kib_bytes;

/// Runs the items, and answers when each has its result. The exchange owns it, so the items are
/// cancelled when the connection closes.
class bulk_response final : public body_stream {
public:
  bulk_response(exchange& x, client_limit::claim memory)
      : x_(x),
        memory_(std::move(memory)),
        write_deadline_(x.service().now + std::chrono::milliseconds(x.parameters.timeout_ms)) {}

  void start(const std::vector<result<bulk_item>>& items) {
    CAIRN_CHECK(!items.empty(), "a bulk request without items would never be answered");
    unanswered_ = items.size();
    x_.outcome = write_outcome::unknown;
    x_.deadline = write_deadline_ + x_.service().limits.backend_grace;
    for (const result<bulk_item>& item : items)
      requests_.emplace_back(*this).start(item);
  }

  bool handle_deadline(exchange&) override {
    for (item_request& one : requests_) {
      if (one.pending()) one.fail(one.overdue());
    }
    return true;
  }

  void note_end_of_input() const override {
    for (const item_request& one : requests_)
      one.note_end_of_input();
  }

  [[nodiscard]] bool has_written() const override { return true; }

private:
  class item_request final : public request {
  public:
    explicit item_request(bulk_response& whole)
        : request(whole.x_.service(), "http"), whole_(whole) {
      const exchange& x = whole.x_;
      who = x.who.snapshot();  // a plain copy would share the latest check and its audit state
      outcome = write_outcome::rejected;
      started = x.started;
      queue = x.queue;
      may_be_shed = x.may_be_shed;
      take_traceparent(x.traceparent());
    }
    ~item_request() override { cancel(); }

    void start(const result<bulk_item>& item) {
      if (!item) return fail({item.code(), item.error().detail});
      std::vector<proto::command> parts = commands_of(item->appends);
      if (item->idempotency_key && !parts.empty()) {
        // Quotes are removed as in the header, or a retry with that header would be stored again.
        std::string key;
        if (const auto wrong = parse_idempotency_key(*item->idempotency_key, key))
          return fail(bad_argument("idempotency_key: " + wrong->detail));
        parts[0].identity = proto::identity_of_key(key);
        parts[0].identity->retries_conflicts = item->retry_conflicts;
      }
      append_atomically(*this, parts, [this](const auto& receipts) { succeed(receipts); });
    }

    void fail(const failure& what) override {
      cancel();
      problem shown(what);
      audit_failure(shown.code);
      if (shown.may_be_stored) outcome = write_outcome::unknown;
      shown.detail = hide_secrets(shown.detail);
      log_trouble(shown);
      whole_.has_met_outage_ |= shown.is_outage();
      std::string text = to_json(shown, outcome, whole_.x_.trace_id());
      text.pop_back();  // the line end
      finish(text);
    }

    [[nodiscard]] const std::string& json() const { return json_; }

  private:
    [[nodiscard]] steady_time write_deadline() const override { return whole_.write_deadline_; }

    void succeed(const std::vector<stream_receipt>& receipts) {
      std::string& text = whole_.x_.context().scratch;
      text = receipts[0].receipt.replayed ? R"({"status":201,"replayed":true,"appends":)"
                                          : R"({"status":201,"replayed":false,"appends":)";
      append_receipts_json(text, receipts);
      text += '}';
      finish(text);
    }

    void finish(std::string_view text) {
      CAIRN_CHECK(json_.empty(), "an item of a bulk request is answered twice");
      json_ = text;
      if (--whole_.unanswered_ == 0) whole_.answer();
    }

    // The session logs such failures of other requests, but here it sees only the status 200.
    void log_trouble(const problem& what) const {
      if (what.status != 429 && (what.status < 500 || what.status == 501)) return;
      log_warning(log_component::gateway)
          .sparsely(static_cast<unsigned>(what.status))
          .field("request_id", whole_.x_.trace_id())
          .field("route", label_of(whole_.x_.route))
          .field("status", what.status)
          .field("code", what.code)
          .say("an item of POST /v1/bulk was answered with {}: {}", what.status, what.detail);
    }

    bulk_response& whole_;
    std::string json_;  // the result; empty until it is known
  };

  void answer() {
    std::string text = R"({"results":[)";
    for (const item_request& one : requests_)
      text.append(one.json()).push_back(',');
    text.back() = ']';
    text += "}\n";
    x_.deadline = steady_time::max();
    if (has_met_outage_) x_.close_if_leaderless();
    x_.answer(200, k_json_type, text);
  }

  exchange& x_;
  const client_limit::claim memory_;
  const steady_time write_deadline_;
  std::list<item_request> requests_;  // a pending request must keep its address
  std::size_t unanswered_ = 0;
  bool has_met_outage_ = false;
};

std::uint64_t memory_for_results(const std::vector<result<bulk_item>>& items) {
  std::uint64_t bytes = 0;
  for (const result<bulk_item>& item : items)
    bytes += k_bulk_item_bytes + (item ? item->appends.size() * k_bulk_receipt_bytes : 0);
  return bytes < k_accounted_bytes ? 0 : bytes;
}

}  // namespace

std::optional<problem> check_bulk(exchange& x, check_input& in) {
  if (in.head.cairn_fields.empty()) return check_append_many(x, in);
  return bad_argument(
      fmt::format("the header {} is not supported here; give each item its idempotency_key and "
                  "conditions in the body, or use /v1/append",
                  in.head.cairn_fields.front().name));
}

// The status is that of a release without the route, so clients need only one fallback.
std::optional<problem> refuse_bulk(exchange&, check_input&) {
  return failure{errc::not_found,
                 "this node runs with --bulk=false; send each item to /v1/append instead"};
}

void run_bulk(exchange& x, const request_head&, std::string_view body) {
  const auto items = parse_bulk(body);
  if (!items) return x.fail(items.error());
  // Once an item has run, it is too late to refuse the request for lack of memory.
  client_limit::claim memory;
  if (const auto refused =
          memory.set(x.service().usage.request_bytes, x.who.id(), memory_for_results(*items)))
    return x.fail(*refused);
  auto owned = std::make_unique<bulk_response>(x, std::move(memory));
  bulk_response& response = *owned;
  x.body = std::move(owned);
  response.start(*items);
}

}  // namespace cairn::net
