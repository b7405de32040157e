// Connects the streams with their subscriptions and with the cursors on the log.
#include "actors/state/kafka/journal_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/streams/log_cursor_table.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"

namespace cairn::actors {
namespace {

/// A malformed body gives a command that does nothing, so that every replica refuses it alike.
v1::ConsumerCommand consumer_command(std::string_view body) {
  v1::ConsumerCommand c;
  if (!c.ParseFromArray(body.data(), static_cast<int>(body.size()))) c.Clear();
  return c;
}

}  // namespace

append_outcome stream_state::apply_consumer(std::string_view body, const context& at) {
  const v1::ConsumerCommand c = consumer_command(body);
  const auto has_error = [](const v1::Ack& ack) { return !ack.error().empty(); };
  if (c.has_restore() || std::ranges::any_of(c.acknowledge().acks(), has_error))
    last_error_entry_ = at.entry.index;
  // A redrive and the move of its cursor succeed or fail together.
  stream* const dead = c.has_redrive() ? lookup(c.redrive().stream_id()) : nullptr;
  const std::string mark = dead == nullptr ? "" : proto::redrive_cursor_of(c.name());
  if (dead != nullptr) {
    if (const status plain = check_plain_cursor(dead->name, mark); !plain)
      return {.code = plain.code(), .detail = plain.error().detail};
    if (auto refused = refuse_cursor(*dead, write_[0].subject);
        refused && !cursors_.contains({dead->id, mark}))
      return *std::move(refused);
  }
  v1::ConsumerAnswer answer;
  const consumer_step step{*this, at.position, static_cast<std::uint64_t>(at.entry.timestamp_ms),
                           answer};
  append_outcome outcome = c.has_cursor()
                               ? log_cursors_->apply(c, write_[0].subject, at.position, answer)
                               : subscriptions_->apply(c, write_[0].subject, step, at.out.changed);
  if (dead != nullptr && outcome.code == errc::none) {
    journal_->watch_cursor(dead->id, mark, [&] {
      put_cursor(*dead, mark, record_offset(answer.redrive().next_offset()), write_[0].subject);
    });
  }
  outcome.answer = answer.SerializeAsString();
  return outcome;
}

std::optional<append_outcome> stream_state::refuse_acks(std::string_view body) const {
  const status held = subscriptions_->check_all_held(consumer_command(body));
  if (held) return std::nullopt;
  return append_outcome{.code = held.code(), .detail = held.error().detail};
}

// Acks keep a promise: without them, finished work would be repeated.
room_use stream_state::use_of_consumer(std::string_view body) const {
  const v1::ConsumerCommand c = consumer_command(body);
  if (c.has_acknowledge()) return subscriptions_->ends_any(c) ? room_use::promise : room_use::minor;
  const bool removes = c.has_remove() || (c.has_cursor() && !c.cursor().has_change());
  return removes || c.has_change() ? room_use::minor : room_use::ordinary;
}

}  // namespace cairn::actors
