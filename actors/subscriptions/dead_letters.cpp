#include "actors/subscriptions/dead_letters.hpp"

#include "actors/state/subscriptions/subscription.hpp"
#include "proto/record_walk.hpp"
#include "storage/base/text.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

/// Bounds the records in memory, and still lets several share a sync.
constexpr int k_letters_at_once = 16;
/// A copy with its headers must stay within what a client may append, or no backup could restore
/// it.
constexpr std::size_t k_copied_bytes_max = 15 * k_mib_bytes;
constexpr std::size_t k_copied_headers_max = 64;
/// An ack waits this long for the bucket, and so does the next tick of its subscription.
constexpr std::chrono::milliseconds k_letter_patience{500};

/// The record with headers that say where it is from. Without a record, or if that cannot take the
/// headers, a pointer to it.
proto::encoded_records letter_for(const std::string& subscription, const v1::Grant& grant,
                                  const proto::record_view* record) {
  const std::string offset = std::to_string(grant.offset());
  const std::string attempts = std::to_string(grant.attempt());
  const std::array<proto::header_view, 5> origin{{{"dead-subscription", as_byte_span(subscription)},
                                                  {"dead-stream", as_byte_span(grant.stream())},
                                                  {"dead-offset", as_byte_span(offset)},
                                                  {"dead-attempts", as_byte_span(attempts)},
                                                  {"dead-error", as_byte_span(grant.error())}}};
  std::vector<proto::header_view> headers;
  if (record != nullptr) {
    // A dead letter that dies again names only its last origin.
    for (const proto::header_view& header : record->headers) {
      const bool replaced = std::ranges::any_of(
          origin, [&](const proto::header_view& own) { return iequals(own.name, header.name); });
      if (!replaced) headers.push_back(header);
      if (headers.size() > k_copied_headers_max) break;
    }
  }
  headers.insert(headers.end(), origin.begin(), origin.end());
  proto::batch_encoder encoder;
  if (record != nullptr) {
    encoder.append({record->value, record->key, headers, record->kind, record->content_type,
                    record->producer_time_ms, record->tombstone});
    if (headers.size() <= k_copied_headers_max && encoder.size_bytes() <= k_copied_bytes_max)
      return encoder.finish();
    return letter_for(subscription, grant, nullptr);
  }
  headers.push_back({"dead-pointer", as_byte_span(std::string_view("true"))});
  const std::string pointer =
      fmt::format(R"({{"stream":"{}","offset":{}}})", grant.stream(), offset);
  encoder.append({as_byte_span(pointer), std::nullopt, headers, proto::value_kind::json, {}});
  return encoder.finish();
}

/// True if the same append would be refused again.
bool is_refusal(const append_outcome& outcome) {
  const errc code = outcome.code;
  if (code == errc::overloaded) return outcome.index != log_index{};  // a share, not a full queue
  return code != errc::none && code != errc::lease_lost && code != errc::subscription_not_found &&
         code != errc::unavailable && code != errc::disk_full && code != errc::outcome_unknown;
}

class letter_writer : public std::enable_shared_from_this<letter_writer> {
public:
  letter_writer(log_access& log, v1::ConsumerAnswer answer, std::function<void()> done)
      : log_(log),
        of_{answer.subscription().name(), answer.subscription().id()},
        answer_(std::move(answer)),
        done_(std::move(done)) {}

  void go_on() {
    while (open_ < k_letters_at_once && next_ < answer_.dying_size())
      read(answer_.dying(next_++), true);
    if (log_.now_ns() > until_ns_) in_bucket_.clear();  // a tick has given them to another writer
    for (; open_ < k_letters_at_once && !in_bucket_.empty(); in_bucket_.pop_back()) {
      read(*in_bucket_.back(), false);
      if (!std::exchange(has_timer_, true))
        log_.after(k_letter_patience, [self = shared_from_this()] { self->tell(); });
    }
    if (open_ == 0) tell();
  }

private:
  void read(const v1::Grant& grant, bool skips_bucket) {
    ++open_;
    log_.read(read_of(grant, 1, skips_bucket),
              [self = shared_from_this(), &grant](const read_outcome& got) {
                self->take_record(grant, got);
              });
  }

  void tell() {
    if (done_) std::exchange(done_, nullptr)();
  }

  void one_ended() {
    --open_;
    go_on();
  }

  void take_record(const v1::Grant& grant, const read_outcome& got) {
    if (got.code == errc::corruption) return store(grant, nullptr);
    if (is_gone(got)) {
      v1::ConsumerCommand c = acks_with(ack_of(grant, v1::Ack::DONE));
      c.mutable_acknowledge()->set_expired(true);
      c.mutable_acknowledge()->mutable_acks(0)->set_next_offset(got.bounds.lowest.value());
      return send(c);
    }
    if (got.code == errc::would_block) in_bucket_.push_back(&grant);
    if (got.code != errc::none) return one_ended();
    proto::record_walk walk(got.as<records_reply>().frames, record_offset(grant.offset()));
    proto::record_view record;
    store(grant, walk.next(record) ? &record : nullptr);
  }

  void store(const v1::Grant& grant, const proto::record_view* record) {
    const proto::encoded_records letter = letter_for(of_.name, grant, record);
    v1::ConsumerCommand done = acks_with(ack_of(grant, v1::Ack::DONE));
    done.mutable_acknowledge()->set_with_dead_letter(true);
    const std::string acks = done.SerializeAsString();
    log_.write(
        {.stream = answer_.dead_letter(),
         .what = proto::op::append{letter.payload.span(), letter.record_count},
         .subject = answer_.owner(),
         .acks = acks},
        [self = shared_from_this(), &grant, copies = record != nullptr](const auto& outcome) {
          if (outcome.code == errc::too_large && copies) return self->store(grant, nullptr);
          if (!is_refusal(outcome)) return self->one_ended();
          v1::Ack ack = ack_of(grant, v1::Ack::DEAD);
          ack.set_error(proto::short_error(
              fmt::format("cannot store the dead letter: {}. The record failed with: {}",
                          outcome.detail, grant.error())));
          self->send(self->acks_with(std::move(ack)));
        });
  }

  [[nodiscard]] v1::ConsumerCommand acks_with(v1::Ack ack) const {
    v1::ConsumerCommand c = proto::command_for(of_);
    *c.mutable_acknowledge()->add_acks() = std::move(ack);
    return c;
  }

  void send(const v1::ConsumerCommand& c) {
    log_.send(c, [self = shared_from_this()](const append_outcome&) { self->one_ended(); });
  }

  log_access& log_;
  const subscription_key of_;
  const v1::ConsumerAnswer answer_;
  const std::uint64_t until_ns_ = log_.now_ns() + subscription::k_dying_ms * 1'000'000;
  std::function<void()> done_;               // null once it has run
  std::vector<const v1::Grant*> in_bucket_;  // they come last
  bool has_timer_ = false;
  int next_ = 0;
  int open_ = 0;
};

}  // namespace

void store_dead_letters(log_access& log, v1::ConsumerAnswer answer, std::function<void()> done) {
  std::make_shared<letter_writer>(log, std::move(answer), std::move(done))->go_on();
}

}  // namespace cairn::actors
