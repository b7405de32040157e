// Durable Streams: PUT, POST and DELETE.
#include "net/http/durable/durable.hpp"
#include "net/http/durable/fork.hpp"
#include "net/records/durable_body.hpp"

#include <fmt/format.h>
#include <random>

namespace cairn::net {
namespace {

proto::append_identity unique_key() {
  thread_local const std::string prefix = [] {
    std::random_device random;
    return fmt::format("{} {} {} {} ", random(), random(), random(), random());
  }();
  thread_local std::uint64_t count = 0;
  return proto::identity_of_key(prefix + std::to_string(++count));
}

/// A PUT or POST. The protocol's clients repeat a request after any 5xx, which could store it
/// twice. So the node repeats the write itself, with an identity, until it knows the outcome.
class durable_writer final : public body_stream {
public:
  explicit durable_writer(exchange& x) : x_(x) {}

  void start(const request_head& head, std::string_view body) {
    if (auto wrong = fields_.parse(head)) return x_.fail(*wrong);
    if (!creates()) {
      if (fields_.content_type.empty() && !body.empty())
        return x_.fail(bad_argument("missing Content-Type: send the type of the stream"));
      x_.parameters.identity = fields_.producer ? *fields_.producer : unique_key();
      return take_body(body);
    }
    if (auto wrong = body.empty() ? std::nullopt : x_.who.require(action::append, x_.stream))
      return x_.fail(*wrong);
    if (const auto host = field_of(head, "Host")) {
      const bool secure = x_.context().config.tls || field_of(head, "X-Forwarded-Proto") == "https";
      origin_ = fmt::format("{}://{}", secure ? "https" : "http", *host);
    }
    if (fields_.source.empty()) {
      if (fields_.content_type.empty()) fields_.content_type = k_bytes_type;
      return take_body(body);
    }
    // A fork keeps the name of its source in use, so `read` alone is not enough.
    for (const action needed : {action::read, action::manage}) {
      if (auto wrong = x_.who.require(needed, fields_.source)) return x_.fail(*wrong);
    }
    fork_.emplace(x_, fields_, encoder_, [this, kept = std::string(body)] { take_body(kept); });
  }

  bool handle_deadline(exchange&) override {
    if (!first_attempt_) return false;
    if (std::exchange(pauses_, false)) {
      attempt();
    } else {
      on_failure(x_.overdue());
    }
    return true;
  }

private:
  [[nodiscard]] bool creates() const { return x_.method == http_method::put; }

  void take_body(std::string_view body) {
    const std::uint64_t limit = x_.service().node.max_record_bytes(x_.stream);
    if (auto good = encode_durable_body(body, fields_.content_type, limit, encoder_); !good)
      return x_.fail(good.error());
    records_ = encoder_.finish();
    if (!creates() && records_.record_count == 0 && !(body.empty() && fields_.closes))
      return x_.fail(bad_argument("nothing to append: the body is empty, or an empty array"));
    first_attempt_ = x_.service().now;
    attempt();
  }

  void attempt() {
    proto::command c{.stream = x_.stream,
                     .what = proto::op::append{records_.payload.span(), records_.record_count},
                     .identity = x_.parameters.identity};
    c.durable = {.creates = creates(),
                 .closes = fields_.closes,
                 .forks_at_end = fork_ && !fields_.fork_offset,
                 .content_type = fields_.content_type,
                 .seq = fields_.seq,
                 .expiry = fields_.expiry,
                 .fork = fork_ ? fork_->point() : fork_point{},
                 .first_offset = fork_ ? fork_->first_offset() : 0};
    x_.write({&c, 1}, [this](const outcome<append_receipt>& got) {
      if (const auto* failed = std::get_if<failure>(&got)) return on_failure(*failed);
      answer(std::get<append_receipt>(got));
    });
  }

  void on_failure(const failure& what) {
    const client_service& service = x_.service();
    may_be_stored_ |= what.code == errc::outcome_unknown;
    x_.outcome = may_be_stored_ ? write_outcome::unknown : write_outcome::rejected;
    problem told = durable_problem(what, x_.stream);
    const bool undecided = may_be_stored_ && (told.status >= 500 || told.status == 429);
    const auto patience = undecided ? service.limits.unknown_outcome
                                    : std::chrono::milliseconds(x_.parameters.timeout_ms);
    if ((undecided || what.code == errc::unavailable) && !service.draining &&
        !service.config.retirement.is_retired() && service.now < *first_attempt_ + patience) {
      pauses_ = true;
      x_.deadline = service.now + std::chrono::milliseconds(20);
      return;
    }
    if (undecided && !creates() && !fields_.producer && records_.record_count > 0) {
      told = make_problem(409, to_string(errc::outcome_unknown),
                          what.detail + "; the append may be stored, so read before you repeat it");
    }
    if (what.expected_seq && fields_.producer) {
      told.header_lines += fmt::format("Producer-Expected-Seq: {}\r\nProducer-Received-Seq: {}\r\n",
                                       *what.expected_seq, fields_.producer->seq);
    }
    x_.fail(told);
  }

  void answer(const append_receipt& receipt) {
    const durable_outcome& now = receipt.durable;
    std::string lines = end_lines({now.generation, now.end}, now.closed);
    if (creates()) {
      lines += fmt::format("Location: {}{}{}\r\n", origin_, k_durable_root, x_.stream);
      return x_.answer(receipt.replayed ? 200 : 201, fields_.content_type, {}, lines);
    }
    if (const auto& who = fields_.producer) {
      lines += fmt::format("Producer-Epoch: {}\r\nProducer-Seq: {}\r\n", who->epoch,
                           std::max(now.seq, who->seq));
    }
    x_.answer(fields_.producer && !receipt.replayed && receipt.count > 0 ? 200 : 204, {}, {},
              lines);
  }

  exchange& x_;
  durable_fields fields_;
  std::string origin_;
  proto::batch_encoder encoder_;
  std::optional<fork_copy> fork_;
  proto::encoded_records records_;
  std::optional<steady_time> first_attempt_;
  bool pauses_ = false;  // between two attempts
  bool may_be_stored_ = false;
};

}  // namespace

std::optional<problem> check_durable_write(exchange& x, check_input&) {
  if (x.method != http_method::del) x.body_limit_bytes = x.service().limits.body_bytes;
  return std::nullopt;
}

void run_durable_write(exchange& x, const request_head& head, std::string_view body) {
  x.body = std::make_unique<durable_writer>(x);
  static_cast<durable_writer&>(*x.body).start(head, body);
}

void run_durable_delete(exchange& x, const request_head& head, std::string_view) {
  if (auto wrong = durable_fields().parse(head)) return x.fail(*wrong);
  proto::command c{
      .stream = x.stream, .what = proto::op::remove{}, .durable = proto::durable_write{}};
  // Only a plain removal takes all partitions of a topic along. They cannot have forks.
  if (const auto topic = x.service().node.topic_of(x.stream); topic && topic->partitions > 1)
    c.durable.reset();
  x.write({&c, 1}, [&x](const append_receipt&) { x.answer(204, {}, {}); });
}

}  // namespace cairn::net
